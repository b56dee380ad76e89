package fair

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 100 }})
		g := Gate{Pool: func(mountpoint string) *ledger.Hold { return pool.Hold(ledger.Mountpoint(mountpoint)) }}
		for i, step := range []struct {
			tenant string
			bytes  int64
			waits  time.Duration
			fails  bool
		}{{"acme", 40, 0, false}, {"acme", 40, 0, false}, {"acme", 40, 2 * time.Second, true}, {"acme", 500, time.Second, false}, {"beta", 1, 0, false}} {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			leave, err := g.Enter(ctx, step.tenant, func() int64 { return step.bytes })
			cancel()
			if time.Since(began) != step.waits || (err != nil) != step.fails {
				t.Errorf("call %d: %v after %v", i, err, time.Since(began))
			}
			if err == nil {
				time.AfterFunc(3*time.Second, leave)
			}
		}
		<-time.After(time.Minute)
		if pool.Used() != 0 {
			t.Errorf("%d bytes are still charged", pool.Used())
		}
	})
}

func TestGate_TryEnter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := Gate{Pool: All(new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 100 }}))}
		alone := g.TryEnter("acme", 500)
		if alone == nil || g.TryEnter("acme", 40) != nil {
			t.Fatal("want room for one large call, and no other")
		}
		alone()
		first := g.TryEnter("acme", 40)
		go func() {
			leave, _ := g.Enter(t.Context(), "acme", func() int64 { return 80 })
			leave()
		}()
		synctest.Wait()
		if g.TryEnter("acme", 1) != nil {
			t.Error("a call has overtaken one that waits")
		}
		first()
		synctest.Wait()
		if g.TryEnter("acme", 1) == nil {
			t.Error("the empty gate refuses")
		}
	})
}
