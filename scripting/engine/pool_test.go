package engine

import (
	"sync"
	"testing"
)

// TestPool_PreferredStateHasOneOwner: a processor's last state may have been taken or moved by another one.
func TestPool_PreferredStateHasOneOwner(t *testing.T) {
	const states = 3
	p := newPool(states, 0, func() (*instance, error) { return &instance{}, nil })
	if err := p.prefill(states); err != nil {
		t.Fatal(err)
	}
	var taken sync.Map
	var callers sync.WaitGroup
	for _, take := range []func() *instance{p.ready, p.ready, p.ready, p.grab} {
		callers.Go(func() {
			for range 20_000 {
				in := take()
				if in == nil {
					continue
				}
				_, twice := taken.LoadOrStore(in, true)
				if twice {
					t.Error("two calls have one state")
				}
				taken.Delete(in)
				p.put(in)
			}
		})
	}
	callers.Wait()
	for range states {
		if p.ready() == nil {
			t.Fatal("a state was lost")
		}
	}
}
