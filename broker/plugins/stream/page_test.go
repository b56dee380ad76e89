package stream

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/spool"
)

func TestScanSlots_OtherMountpointDoesNotWaitBehindAllReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScanSlots()
		for range maxScans {
			s.all <- struct{}{}
		}
		scan := func(ctx context.Context, mountpoint string) error {
			_, err := s.scan(ctx, new(spool.Log), &request{Reader: ledger.Mountpoint(mountpoint)})
			return err
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var finished atomic.Int64
		for range 100 {
			go func() { _ = scan(ctx, "acme"); finished.Add(1) }()
		}
		synctest.Wait()
		served := make(chan error, 1)
		go func() { served <- scan(ctx, "beta") }()
		synctest.Wait()
		go func() { s.all <- struct{}{} }() // a scan that never ends waits behind it
		synctest.Wait()
		<-s.all
		synctest.Wait()
		if err, waiting := <-served, 100-finished.Load(); err != nil || waiting == 0 {
			t.Errorf("served with %v while %d other readers wait", err, waiting)
		}
	})
}

func TestScanSlots_MountpointLeavesAProcessor(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		s := newScanSlots()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for i, mountpoint := range []string{"acme", "beta", "acme"} {
			if _, err := s.awaitTurn(ctx, &request{Reader: ledger.Mountpoint(mountpoint)}); (err != nil) != (i == 2) {
				t.Errorf("scan %d: %v", i, err)
			}
		}
	})
}
