package fair

import (
	"context"
	"sync"
	"sync/atomic"
)

// Gate makes the calls of a tenant wait until their memory fits into its share of Pool. One call can always be in progress, whatever its
// size. Safe for concurrent use.
type Gate struct {
	Pool  Pool
	turns Slots
	lanes sync.Map // of *lane, by mountpoint
}

type lane struct {
	inside atomic.Int64
	left   chan struct{} // has an element after a call has ended
}

// Enter reserves bytes() for a call, after the tenant's earlier calls have entered. Outside a tenant it does nothing. The caller must call
// leave once, unless Enter returns the error of ctx.
func (g *Gate) Enter(ctx context.Context, mountpoint string, bytes func() int64) (leave func(), err error) {
	memory := g.Pool.Hold(mountpoint)
	if memory == nil {
		return func() {}, nil
	}
	endTurn, err := g.turns.Take(ctx, mountpoint, 1)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	l := g.lane(mountpoint)
	for n := bytes(); memory.Reserve(n) != nil; {
		if l.inside.Load() == 0 {
			memory.Charge(n)
			break
		}
		select {
		case <-l.left:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	l.inside.Add(1)
	return func() {
		memory.Close()
		l.inside.Add(-1)
		select {
		case l.left <- struct{}{}:
		default:
		}
	}, nil
}

func (g *Gate) lane(mountpoint string) *lane {
	l, found := g.lanes.Load(mountpoint)
	if !found {
		l, _ = g.lanes.LoadOrStore(mountpoint, &lane{left: make(chan struct{}, 1)})
	}
	return l.(*lane)
}
