package fair

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/limits/ledger"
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
	waits  atomic.Bool   // a call of Enter has found no room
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
	defer l.waits.Store(false)
	for n := bytes(); ; {
		if leave := l.enter(memory, n); leave != nil {
			return leave, nil
		}
		l.waits.Store(true)
		select {
		case <-l.left:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// TryEnter is Enter for a caller that cannot wait. It returns nil if there is no room, or another call is waiting for it.
func (g *Gate) TryEnter(mountpoint string, bytes int) (leave func()) {
	memory := g.Pool.Hold(mountpoint)
	if memory == nil {
		return func() {}
	}
	if l := g.lane(mountpoint); !l.waits.Load() {
		return l.enter(memory, int64(bytes))
	}
	return nil
}

// enter reserves n bytes, or charges them if no other call is inside. It returns nil if there is no room.
func (l *lane) enter(memory *ledger.Hold, n int64) (leave func()) {
	switch {
	case memory.Reserve(n) == nil:
		l.inside.Add(1)
	case l.inside.CompareAndSwap(0, 1):
		memory.Charge(n)
	default:
		return nil
	}
	return func() {
		memory.Close()
		l.inside.Add(-1)
		select {
		case l.left <- struct{}{}:
		default:
		}
	}
}

func (g *Gate) lane(mountpoint string) *lane {
	l, found := g.lanes.Load(mountpoint)
	if !found {
		l, _ = g.lanes.LoadOrStore(mountpoint, &lane{left: make(chan struct{}, 1)})
	}
	return l.(*lane)
}
