package stream

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
)

// retryInterval is the time between two requests to a node that fails, and between two looks at the list of nodes.
const retryInterval = 500 * time.Millisecond

// merger reads a stream from all nodes, in the order of arrival. It holds one page of each node at most. Owned by one
// goroutine.
type merger struct {
	node *broker.Node
	// query is the template of the requests. From is the position behind what next has returned. With Wait the merger
	// follows the stream; without, it ends when all nodes have been read.
	query request
	// patience is how long entries wait for a node that may have earlier ones.
	patience time.Duration
	gap      func() // is called when retention has overtaken the position

	ctx     context.Context // of the requests
	cancel  context.CancelFunc
	calls   sync.WaitGroup
	answers chan answer
	sources []*source
	listed  time.Time // when sources was last compared with the members
	taken   []step    // the next result
}

// source is one node.
type source struct {
	name  string
	steps []step // the rest of its last page
	// more is set unless the node had no further entries. Those that it has are above horizon.
	more    bool
	horizon uint64
	asking  bool
	since   time.Time // of the first request that has no page yet; zero = none
	retry   time.Time // the earliest time for the next request
}

type answer struct {
	from *source
	page *page
	err  error
}

func newMerger(n *broker.Node, query request, patience time.Duration, gap func()) *merger {
	m := &merger{node: n, query: query, patience: patience, gap: gap, answers: make(chan answer),
		sources: []*source{{name: n.Name(), more: true}}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// close ends the requests, and waits for them.
func (m *merger) close() {
	m.cancel()
	m.calls.Wait()
}

// next waits for the next steps, which are valid until the next call. A merger that does not follow the stream returns
// io.EOF at the end; missing then tells which nodes it has given up.
func (m *merger) next(ctx context.Context) ([]step, error) {
	clear(m.taken)
	m.taken = m.taken[:0]
	for {
		if err := m.collect(); err != nil {
			return nil, err
		}
		now := time.Now()
		m.list(now)
		m.take(now)
		m.ask(now)
		if len(m.taken) > 0 {
			return m.taken, nil
		}
		if !m.query.Wait && !slices.ContainsFunc(m.sources, func(s *source) bool { return len(s.steps) > 0 || m.awaits(s, now) }) {
			return nil, io.EOF
		}
		select {
		case a := <-m.answers:
			if err := m.receive(a); err != nil {
				return nil, err
			}
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// missing returns the nodes that may have further entries, and are no longer awaited.
func (m *merger) missing(now time.Time) (names []string) {
	for _, s := range m.sources {
		if s.more && !m.awaits(s, now) {
			names = append(names, s.name)
		}
	}
	return names
}

// list makes the sources follow the members of the cluster.
func (m *merger) list(now time.Time) {
	if now.Sub(m.listed) < retryInterval {
		return
	}
	m.listed = now
	others, before := m.node.Others(), len(m.sources)
	m.sources = slices.DeleteFunc(m.sources, func(s *source) bool {
		return s.name != m.node.Name() && len(s.steps) == 0 && !slices.Contains(others, s.name)
	})
	if len(m.sources) < before && !m.query.Wait { // its partitions may be on a node that has been read to its end
		for _, s := range m.sources {
			s.more, s.horizon = true, 0
		}
	}
	for _, name := range others {
		if !slices.ContainsFunc(m.sources, func(s *source) bool { return s.name == name }) {
			m.sources = append(m.sources, &source{name: name, more: true})
		}
	}
}

// ask requests a page from each node whose last one is used up.
func (m *merger) ask(now time.Time) {
	for _, s := range m.sources {
		if s.asking || len(s.steps) > 0 || !s.more && !m.query.Wait || now.Before(s.retry) {
			continue
		}
		if s.asking = true; s.since.IsZero() {
			s.since = now
		}
		r := m.query
		r.From, r.Wait = r.From.clone(), r.Wait && !s.more
		m.calls.Go(func() {
			p, err := fetchPage(m.ctx, m.node, s.name, &r)
			select {
			case m.answers <- answer{s, p, err}:
			case <-m.ctx.Done():
			}
		})
	}
}

// collect receives the answers that have arrived.
func (m *merger) collect() error {
	for {
		select {
		case a := <-m.answers:
			if err := m.receive(a); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// receive takes an answer. It returns an error only if this node's store has failed.
func (m *merger) receive(a answer) error {
	s := a.from
	if s.asking = false; a.err != nil && s.name == m.node.Name() {
		return fmt.Errorf("stream %s: %w", m.query.Stream, a.err)
	} else if a.err != nil {
		s.retry = time.Now().Add(retryInterval)
		return nil
	}
	s.steps, s.more, s.horizon, s.since = a.page.steps(), a.page.More, a.page.Horizon, time.Time{}
	for _, x := range a.page.Parts {
		if x.Removed && m.query.From.misses(x.ID, x.From) {
			m.gap()
		}
		m.advance(step{partition: x.ID, number: x.From})
	}
	return nil
}

// advance adds a step to the result, unless another node has supplied that part of the partition.
func (m *merger) advance(x step) {
	if m.query.From.advance(x.partition, x.number) {
		m.taken = append(m.taken, x)
	}
}

// awaits reports whether entries above the horizon of a node must wait for its next page.
func (m *merger) awaits(s *source, now time.Time) bool {
	return s.more && (s.since.IsZero() || now.Sub(s.since) < m.patience || s.name == m.node.Name())
}

// take adds the steps to the result before which no node can have an earlier entry.
func (m *merger) take(now time.Time) {
	for {
		var first *source
		limit := uint64(math.MaxUint64)
		for _, s := range m.sources {
			for len(s.steps) > 0 && s.steps[0].entry == nil {
				m.advance(s.steps[0])
				s.steps = s.steps[1:]
			}
			switch {
			case len(s.steps) == 0:
				if s.steps = nil; m.awaits(s, now) {
					limit = min(limit, s.horizon)
				}
			case first == nil || s.steps[0].number < first.steps[0].number:
				first = s
			}
		}
		if first == nil || first.steps[0].number > limit {
			return
		}
		m.advance(first.steps[0])
		first.steps = first.steps[1:]
	}
}
