package stream

import (
	"context"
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
		for range 100 {
			go func() { _ = scan(ctx, "acme") }()
		}
		synctest.Wait()
		served := make(chan error, 1)
		go func() { served <- scan(ctx, "beta") }()
		synctest.Wait()
		go func() { s.all <- struct{}{} }() // a scan that never ends waits behind it
		synctest.Wait()
		<-s.all
		synctest.Wait()
		own, _ := s.byMountpoint.Load("acme")
		if err, waiting := <-served, len(own.(chan struct{})); err != nil || waiting == 0 {
			t.Errorf("served with %v while %d other readers wait", err, waiting)
		}
	})
}
