package storage

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestRestartAfterFullDisk: the broker restarts only after a failure for lack of space, and only when
// there is space again.
func TestRestartAfterFullDisk(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var low, restarted atomic.Bool
			low.Store(true)
			go RestartAfterFullDisk(ctx, failedStore{&os.PathError{Op: "fsync", Err: cause}}, low.Load, func() { restarted.Store(true) })
			if <-time.After(time.Minute); restarted.Load() {
				t.Errorf("%v: restarted on a full disk", cause)
			}
			low.Store(false)
			if <-time.After(time.Minute); restarted.Load() != errors.Is(cause, syscall.ENOSPC) {
				t.Errorf("%v: restarted: %t", cause, restarted.Load())
			}
		})
	}
}

// failedStore is a store that has failed.
type failedStore struct{ err error }

func (failedStore) Failing() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

func (f failedStore) Failed() error { return f.err }
