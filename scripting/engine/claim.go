package engine

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/scripting/resources"
)

var errGone = errors.New("scripting: the state was discarded")

// claimRetry is the time between two searches of the free states during a claim.
const claimRetry = 5 * time.Millisecond

// wish is a request for one particular state. It comes before the calls that wait for any state.
type wish struct {
	port    *resources.Port
	settled atomic.Bool
	granted chan grant // capacity 1
}

type grant struct {
	in   *instance
	from *pool
}

// handToClaim gives a state that is being returned to the first claim that waits for it, if there is one.
func (p *pool) handToClaim(in *instance) bool {
	if list := p.wishes.Load(); list != nil {
		for _, w := range *list {
			if w.port == in.Port() && w.settled.CompareAndSwap(false, true) {
				w.granted <- grant{in, p}
				return true
			}
		}
	}
	return false
}

// setWish adds a wish to the pool, or removes it.
func (p *pool) setWish(w *wish, present bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var list []*wish
	if old := p.wishes.Load(); old != nil {
		list = slices.DeleteFunc(slices.Clone(*old), func(x *wish) bool { return x == w })
	}
	if present {
		list = append(list, w)
	}
	p.wishes.Store(&list)
}

// claim takes the state with a port from one of the pools, and waits for it up to timeout. Errors: errGone, errTimeout.
func claim(port *resources.Port, timeout time.Duration, pools ...*pool) (*instance, *pool, error) {
	w := &wish{port: port, granted: make(chan grant, 1)}
	for _, p := range pools {
		p.setWish(w, true)
		defer p.setWish(w, false)
	}
	// The search is repeated, because a state that is returned just now may pass both handToClaim and the search.
	for deadline := time.Now().Add(timeout); ; {
		for _, p := range pools {
			for i := range p.free {
				if in := p.free[i].Load(); in != nil && in.Port() == port && p.free[i].CompareAndSwap(in, nil) {
					return in, p, nil
				}
			}
		}
		if gone := port.Closed(); (gone || time.Now().After(deadline)) && w.settled.CompareAndSwap(false, true) {
			if gone {
				return nil, nil, errGone
			}
			return nil, nil, errTimeout
		}
		select {
		case g := <-w.granted:
			return g.in, g.from, nil
		case <-time.After(claimRetry):
		}
	}
}
