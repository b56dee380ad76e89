package bridge

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/spool"
)

// sources reads several spools as one queue: all entries of the first spool, then those of the next.
type sources struct {
	list  []*source
	ready chan struct{} // signals that read may return entries again

	ctx     context.Context
	cancel  context.CancelFunc
	waiters sync.WaitGroup
}

// source is the consumer of one spool.
type source struct {
	*spool.Consumer
	index int         // in sources.list
	empty atomic.Bool // a goroutine waits for the next entry
}

func newSources(spools []*spool.Spool, config spool.ConsumerConfig) *sources {
	s := &sources{ready: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	for i, x := range spools {
		s.list = append(s.list, &source{Consumer: x.NewConsumer(config), index: i})
	}
	return s
}

// read returns the next entries and their source. If it returns none, ready will signal more, and the source is nil if all are empty.
func (s *sources) read(limit, maxBytes int) (*source, []spool.Entry, error) {
	for _, src := range s.list {
		if src.empty.Load() {
			continue
		}
		page, err := src.Lease(limit, maxBytes)
		if err != nil {
			return nil, nil, err
		}
		if len(page) > 0 {
			return src, page, nil
		}
		if src.More() { // the next source must not overtake it
			signal(s.ready)
			return src, nil, nil
		}
		s.watch(src)
	}
	return nil, nil, nil
}

// watch marks a source as empty until it has a new entry, and then signals ready.
func (s *sources) watch(src *source) {
	src.empty.Store(true)
	s.waiters.Go(func() {
		if src.Wait(s.ctx) == nil {
			src.empty.Store(false)
			signal(s.ready)
		}
	})
}

// retries returns how often an operator has retried dead letters.
func (s *sources) retries() (n int64) {
	for _, src := range s.list {
		n += src.Spool().Retries()
	}
	return n
}

func (s *sources) close() {
	s.cancel()
	s.waiters.Wait()
}
