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

// source is a spool with the position of its reader.
type source struct {
	spool *spool.Spool
	index int         // in sources.list
	read  uint64      // number of the last entry that was read
	empty atomic.Bool // a goroutine waits for the next entry
}

func newSources(spools []*spool.Spool) *sources {
	s := &sources{ready: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	for i, x := range spools {
		s.list = append(s.list, &source{spool: x, index: i})
	}
	return s
}

// read returns the next entries and their source. If it returns none, ready will signal more.
func (s *sources) read(limit, maxBytes int) (*source, []spool.Entry, error) {
	for _, src := range s.list {
		if src.empty.Load() {
			continue
		}
		page, err := src.spool.Read(src.read, limit, maxBytes)
		if err != nil {
			return nil, nil, err
		}
		if len(page) > 0 {
			src.read = page[len(page)-1].Number
			return src, page, nil
		}
		src.empty.Store(true)
		after := src.read
		s.waiters.Go(func() {
			if src.spool.Wait(s.ctx, after) == nil {
				src.empty.Store(false)
				signal(s.ready)
			}
		})
	}
	return nil, nil, nil
}

// rewind makes read return all entries again that have not been trimmed. They are those of the last read, whose
// source is therefore not marked as empty.
func (s *sources) rewind() {
	for _, src := range s.list {
		src.read = 0
	}
}

func (s *sources) close() {
	s.cancel()
	s.waiters.Wait()
}
