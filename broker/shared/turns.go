package shared

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

// turns are named locks that are granted in the order of the requests. The zero value is ready for use.
type turns struct {
	mu     sync.Mutex
	queues map[string][]chan struct{} // the first one is closed, and has the turn
}

// take waits for a turn. release may be called repeatedly.
func (t *turns) take(ctx context.Context, name string) (release func(), err error) {
	mine := make(chan struct{})
	t.mu.Lock()
	if t.queues == nil {
		t.queues = map[string][]chan struct{}{}
	}
	t.queues[name] = append(t.queues[name], mine)
	if len(t.queues[name]) == 1 {
		close(mine)
	}
	t.mu.Unlock()
	release = sync.OnceFunc(func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		i := slices.Index(t.queues[name], mine)
		queue := slices.Delete(t.queues[name], i, i+1)
		t.queues[name] = queue
		if len(queue) == 0 {
			delete(t.queues, name)
		} else if i == 0 {
			close(queue[0])
		}
	})
	select {
	case <-mine:
	case <-ctx.Done():
	}
	if err := ctx.Err(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// Turns other than those of transactions, whose names contain U+0000.
const (
	commitTurn   = "commit"
	transferTurn = "transfer" // local: one large answer to a pull at a time
)

// turnWait is the time in the queue of one member after which a writer asks the next one.
const turnWait = time.Minute

// takeTurn waits for a turn in the cluster, which ends with release or after limit. It returns without one if ctx ends.
func (s *Sync) takeTurn(ctx context.Context, name string, limit time.Duration) (release func()) {
	others, _ := s.config.Network.Others()
	members := slices.Sorted(slices.Values(append(others, s.config.Name)))
	for _, m := range members {
		ctx, cancel := context.WithCancel(ctx)
		silence, granted := time.AfterFunc(stragglerWait, cancel), make(chan struct{})
		grant := sync.OnceFunc(func() { silence.Stop(); close(granted) })
		if !s.spawn(func() {
			defer cancel()
			defer context.AfterFunc(s.ctx, cancel)()
			_ = s.call(ctx, m, request{Kind: requestTurn, Limit: limit}, name, func() { silence.Reset(turnWait) },
				func([]byte) error { grant(); return nil }) // after an error the next member is asked
		}) {
			cancel()
		}
		select {
		case <-granted:
			return cancel
		case <-ctx.Done():
		}
	}
	return func() {}
}

// grantTurn answers takeTurn. The turn lasts as long as the call.
func (s *Sync) grantTurn(ctx context.Context, name string, limit time.Duration, emit func([]byte) error) error {
	release, err := s.turns.take(ctx, name)
	if err != nil {
		return err
	}
	defer release()
	defer time.AfterFunc(limit, release).Stop() // emit may block
	if err = emit([]byte{requestTurn}); err == nil {
		retry.Sleep(ctx, limit)
	}
	return err
}
