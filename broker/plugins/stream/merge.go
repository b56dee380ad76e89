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
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/retry"
)

// retryInterval is the time between two requests to a node that fails, and between two looks at the list of nodes.
const retryInterval = 500 * time.Millisecond

// minPause is the first wait for memory. It doubles up to retryInterval.
const minPause = 2 * time.Millisecond

// merger reads a stream from all nodes, in the order of arrival. It holds one page of each node at most. Owned by one
// goroutine.
type merger struct {
	node *broker.Node
	// query is the template of the requests. From is the position behind what next has returned. With Wait the merger
	// follows the stream; without, it ends when all nodes have been read.
	query request
	// resumed is the stored position of a subscription. The merger leaves out what that has acknowledged. Immutable.
	resumed position
	// patience is how long entries wait for a node that may have earlier ones.
	patience time.Duration
	gap      func()            // is called when retention has overtaken the position
	thinned  map[uint64]uint64 // by partition, the last part.Thinned that was reported as a gap

	scans  *scanSlots // plugin.scans
	pool   *ledger.Pool
	memory *ledger.Hold // the pages, from their request until the caller of next releases them
	spent  int64        // bytes of the pages that have ended during this call of next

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
	bytes int64  // of that page in merger.memory
	needs int64  // its page.Needs
	// more is set unless the node had no further entries. Those that it has are above horizon.
	more    bool
	horizon uint64
	asking  bool
	since   time.Time // of the first request that has no page yet; zero = none
	retry   time.Time // the earliest time for the next request
}

type answer struct {
	from     *source
	reserved int64 // bytes
	page     *page
	err      error
}

func (p *plugin) newMerger(n *broker.Node, query request, patience time.Duration, gap func()) *merger {
	m := &merger{node: n, query: query, patience: patience, gap: gap, answers: make(chan answer),
		sources: []*source{{name: n.Name(), more: true}}, thinned: map[uint64]uint64{}, scans: p.scans, pool: p.host.FeedMessages()}
	m.memory = m.pool.Hold(query.Reader).Prepaid(2 * smallPage * int64(1+len(n.Others()))) // see readerBytes
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// close ends the requests, and waits for them.
func (m *merger) close() {
	m.cancel()
	m.calls.Wait()
	m.memory.Close()
}

// next waits for the next steps. A merger that does not follow the stream returns
// io.EOF at the end; missing then tells which nodes it has given up.
//
// The caller releases m.spent from m.memory once it has finished with these steps and all earlier ones. There may be no steps.
func (m *merger) next(ctx context.Context) ([]step, error) {
	m.taken, m.spent = nil, 0
	var backoff retry.Backoff
	for {
		if err := m.collect(); err != nil {
			return nil, err
		}
		now := time.Now()
		m.list(now)
		m.take(now)
		wait := retryInterval
		if !m.ask(now) && len(m.taken) == 0 {
			m.dropPages()
			wait = backoff.Next(minPause, retryInterval)
		}
		if steps := m.taken; len(steps) > 0 || m.spent > 0 {
			m.taken = nil
			return steps, nil
		}
		if !m.query.Wait && !slices.ContainsFunc(m.sources, func(s *source) bool { return len(s.steps) > 0 || m.awaits(s, now) }) {
			return nil, io.EOF
		}
		select {
		case a := <-m.answers:
			if err := m.receive(a); err != nil {
				return nil, err
			}
		case <-time.After(wait):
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

// dropPages gives up the rest of each page, which is read again later. Otherwise readers could wait for each other forever, each
// with the page of one node and without memory for that of another.
func (m *merger) dropPages() {
	for _, s := range m.sources {
		if len(s.steps) > 0 {
			s.more, s.horizon = true, 0
			m.endPage(s)
		}
	}
}

func (m *merger) endPage(s *source) { m.spent, s.bytes, s.steps = m.spent+s.bytes, 0, nil }

// reservation returns the bytes to reserve for a page of a size. A small page needs none: it is part of readerBytes.
func (s *source) reservation(size int64) int64 {
	size = max(size, s.needs)
	if s.more && size > smallPage {
		return size
	}
	return 0
}

// reserve reserves the next page of all the sources, and returns the size for source.reservation, or 0 if there is no memory.
func (m *merger) reserve(sources []*source) int64 {
	if m.memory.Size() > smallPage*int64(len(m.sources)-len(sources)) && m.pool.Check(m.memory.Principal(), smallPage) != nil {
		return 0
	}
	for _, size := range [...]int64{pageBytes, smallPage} {
		var sum int64
		for _, s := range sources {
			sum += s.reservation(size)
		}
		if m.memory.Admit(sum) == nil {
			return size
		}
	}
	return 0
}

// ask requests a page from each node whose last one is used up. It returns false if there is no memory for them.
func (m *merger) ask(now time.Time) bool {
	due := slices.DeleteFunc(slices.Clone(m.sources), func(s *source) bool {
		return s.asking || len(s.steps) > 0 || !s.more && !m.query.Wait || now.Before(s.retry)
	})
	if len(due) == 0 {
		return true
	}
	size := m.reserve(due)
	if size == 0 {
		return false
	}
	for _, s := range due {
		s.asking = true
		if s.since.IsZero() {
			s.since = now
		}
		r, reserved := m.query, s.reservation(size)
		r.From, r.Wait, r.Room = r.From.clone(), r.Wait && !s.more, max(reserved, smallPage)
		m.calls.Go(func() {
			p, err := fetchPage(m.ctx, m.scans, m.node, s.name, &r)
			select {
			case m.answers <- answer{s, reserved, p, err}:
			case <-m.ctx.Done():
			}
		})
	}
	return true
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
	defer m.memory.Release(a.reserved)
	if !slices.Contains(m.sources, s) { // it has left, and another node has its partitions
		return nil
	}
	s.asking = false
	if a.err != nil && s.name == m.node.Name() {
		return fmt.Errorf("stream %s: %w", m.query.Stream, a.err)
	} else if a.err != nil {
		s.retry = time.Now().Add(retryInterval)
		return nil
	}
	s.steps, s.more, s.horizon, s.since = a.page.steps(), a.page.More, a.page.Horizon, time.Time{}
	s.bytes, s.needs = a.page.bytes(), a.page.Needs
	m.memory.Charge(s.bytes)
	for _, x := range a.page.Parts {
		if x.Removed && m.query.From.misses(x.ID, x.From) || x.Thinned > max(m.query.From.began, m.thinned[x.ID]) {
			m.thinned[x.ID] = x.Thinned
			m.gap()
		}
		m.advance(step{partition: x.ID, number: x.From})
	}
	return nil
}

// advance adds a step to the result, unless another node has supplied that part of the partition.
func (m *merger) advance(x step) {
	if !m.query.From.advance(x.partition, x.number) {
		return
	}
	if x.entry != nil && m.resumed.skip(x.partition, x.number-1) >= x.number {
		x.entry = nil
	}
	m.taken = append(m.taken, x)
	if to := m.resumed.skip(x.partition, x.number); to > x.number {
		m.advance(step{partition: x.partition, number: to})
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
				m.endPage(s)
				if m.awaits(s, now) {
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
