package lualib

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestHasher_Late: a hash that would not be ready before its deadline is not started, so that the
// next one may be. From time to time one is started anyway, since hashing may have been slow only
// for a moment.
func TestHasher_Late(t *testing.T) {
	h := newHasher(1, 5)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := h.hash(ctx, "x", h.salt()); err != nil || h.nsPerRound.Load() == 0 {
		t.Fatalf("got %v, and %d ns for a round", err, h.nsPerRound.Load())
	}
	h.nsPerRound.Store(int64(4 * time.Second)) // two minutes for 2^5 rounds
	refused := 0
	for ; refused < 1000; refused++ {
		_, err := h.hash(ctx, "x", h.salt())
		if err == nil {
			break
		}
		if !strings.Contains(err.Error(), "too many calls are waiting for a hash") {
			t.Fatal(err)
		}
	}
	if refused < 10 || refused == 1000 {
		t.Errorf("%d were refused", refused)
	}
	if _, err := h.hash(context.Background(), "x", h.salt()); err != nil {
		t.Errorf("who may wait for ever gets %v", err)
	}
}

func TestBcrypt_MountpointsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hasher{slots: make(chan struct{}, 1)}
		work := func(mountpoint string) {
			release, _ := h.awaitWorker(WithMountpoint(t.Context(), mountpoint))
			<-time.After(time.Second)
			release()
		}
		for range 20 {
			go work("acme")
		}
		synctest.Wait()
		began := time.Now()
		work("beta")
		if time.Since(began) > 3*time.Second {
			t.Errorf("the other mountpoint took %v", time.Since(began))
		}
		<-time.After(time.Minute)
	})
}
