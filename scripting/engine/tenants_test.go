package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

func TestNotifications_TenantsTakeTurns(t *testing.T) {
	var l queue
	pool, calls, position := new(ledger.Ledger).Pool(ledger.Budget{}), 0, -1
	for range 2 * queueLength {
		l.put(notification{func() { calls++ }, pool.Hold(ledger.Mountpoint("acme"))})
	}
	memory := pool.Hold(ledger.Mountpoint("beta"))
	memory.Charge(1)
	l.put(notification{func() { position = calls }, memory})
	if l.serve(); position != 1 || calls != queueLength || pool.Used() != 0 {
		t.Errorf("the other tenant came after %d of %d calls, and %d bytes are charged", position, calls, pool.Used())
	}
}

func TestPool_TenantDoesNotFillTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(1, 10, func() (*instance, error) { return new(instance), nil })
		use := func(tenant string) error {
			in, err := p.takeInTurn(tenant, 5*time.Second)
			if err == nil {
				<-time.After(time.Second)
				p.put(in)
			}
			return err
		}
		for range 100 {
			go func() { _ = use("acme") }()
		}
		synctest.Wait()
		if err := use("beta"); err != nil {
			t.Error(err)
		}
		<-time.After(time.Minute)
	})
}

func TestPool_TenantLeavesAState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(4, 10, func() (*instance, error) { return new(instance), nil })
		for i, tenant := range []string{"acme", "acme", "acme", "acme", "beta"} {
			if _, _, err := p.takeShare(tenant, time.Second); (err != nil) != (i == 3) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}
