package workqueue

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
)

const (
	// maxWants limits the subscribers of one take.
	maxWants = 256
	// headStart is how long after a node of a cluster has got new jobs only idle subscribers take them, one each.
	// Otherwise the nearest subscriber would fill its prefetch while those at other nodes have nothing to do.
	headStart = 20 * time.Millisecond
	// linger is how long a pool without subscribers goes on, to report its last results.
	linger = time.Minute
)

// pool has the subscribers of a queue on one node, and gets jobs for them from the dispatchers of all nodes. Safe for
// concurrent use.
type pool struct {
	part *part
	id   uint64
	wake chan struct{} // for run

	mu          sync.Mutex // a leaf
	subscribers map[uint64]*subscriber
	sources     map[string]*source // by node
	vacated     time.Time          // when a subscriber has last left
	changes     uint64             // counts the changes of subscribers and their jobs
	serial      uint64             // of the last take that has begun
	deliveries  uint64             // the last delivery.token
}

// source is a dispatcher, as a pool sees it. Guarded by the pool's lock.
type source struct {
	node   string
	cancel context.CancelFunc
	poll   chan struct{} // wakes watch
	send   chan struct{} // wakes report

	ready   time.Time // since when it may have jobs; zero while watch waits for that
	version uint64
	// withheld is pool.changes at the last take if that has left jobs which other subscribers could have, otherwise 0.
	withheld uint64
	taken    uint64 // serial of the last take that has returned
	listed   uint64 // the last report.Settled that it has received
	held     map[*delivery]struct{}
	results  []result
}

func newPool(p *part) *pool {
	return &pool{part: p, id: rand.Uint64() | 1, wake: make(chan struct{}, 1), subscribers: map[uint64]*subscriber{},
		sources: map[string]*source{}, changes: 2} // see source.withheld
}

// changedLocked tells run that subscribers may want other jobs than before.
func (p *pool) changedLocked() {
	p.changes++
	signal(p.wake)
}

// run takes jobs until ctx ends, or the pool has had no subscribers for a while.
func (p *pool) run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for tick := time.Now(); ctx.Err() == nil; {
		now := time.Now()
		if !now.Before(tick) {
			if p.part.retire(p, now) {
				return
			}
			tick = now.Add(p.maintain(ctx, now, &calls))
		}
		s, r, later := p.nextTake(now)
		if s != nil {
			p.take(ctx, s, r)
			continue
		}
		select {
		case <-p.wake:
		case <-at(earliest(later, tick)):
		case <-ctx.Done():
		}
	}
}

// maintain follows the members of the cluster and applies ack_timeout. It returns the time until it is due again.
func (p *pool) maintain(ctx context.Context, now time.Time, calls *sync.WaitGroup) time.Duration {
	nodes := append([]string{p.part.node.Name()}, p.part.node.Others()...)
	timeout, next := p.part.queue.settings.Load().AckTimeout, heartbeat
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, s := range p.sources {
		if !slices.Contains(nodes, node) {
			s.cancel()
			delete(p.sources, node)
		}
	}
	for _, node := range nodes {
		if p.sources[node] == nil {
			ctx, cancel := context.WithCancel(ctx)
			s := &source{node: node, cancel: cancel, poll: make(chan struct{}, 1), send: make(chan struct{}, 1), held: map[*delivery]struct{}{}}
			p.sources[node] = s
			calls.Go(func() { p.watch(ctx, s) })
			calls.Go(func() { p.report(ctx, s) })
		}
	}
	for _, x := range p.subscribers {
		if x.starved { // others may have freed memory
			x.starved = false
			p.changedLocked()
		}
	}
	if timeout == 0 {
		return next
	}
	for _, s := range p.sources {
		for x := range s.held {
			switch {
			case now.Sub(x.began) < timeout:
			case x.stage == broker.FeedDeciding: // its answer must count, or a slow hook would be asked for ever
			case x.stage == broker.FeedWaiting: // no attempt: the worker has never seen it
				p.settleLocked(x, unsent, "")
			default:
				p.settleLocked(x, timedOut, fmt.Sprintf("client %q did not acknowledge it within %v", x.to.clientID, timeout))
				x.to.countLocked(x, -1) // the worker may never answer, and must get other repeated jobs
				x.grant = grant{}
				p.changedLocked()
			}
		}
	}
	return max(min(next, timeout/2), retryPause)
}

// settleLocked has the result of a delivery reported.
func (p *pool) settleLocked(x *delivery, o outcome, reason string) {
	s := x.from
	delete(s.held, x)
	s.results = append(s.results, result{Number: x.number, Serial: x.serial, Outcome: o, Reason: reason})
	signal(s.send)
}

// nextTake returns the next call for jobs. If there is none, later may be the time at which there will be one.
func (p *pool) nextTake(now time.Time) (_ *source, _ *request, later time.Time) {
	settings := p.part.queue.settings.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	var sources []*source
	for _, s := range p.sources {
		if !s.ready.IsZero() || s.withheld != 0 && s.withheld != p.changes {
			sources = append(sources, s)
		}
	}
	if len(sources) == 0 {
		return nil, nil, later
	}
	changes := p.changes
	waiting, first := p.rankLocked(settings)
	slices.SortFunc(sources, func(a, b *source) int { return cmp.Compare(a.taken, b.taken) }) // they take turns
	for _, s := range sources {
		early := len(p.sources) > 1 && now.Sub(s.ready) < headStart
		var wants []want
		for _, x := range first {
			w := want{Subscriber: x.id, User: x.messages.Principal(), Room: x.roomLocked(settings), Load: len(x.jobs), Repeats: x.repeats > 0, Last: x.last > 0}
			if early && w.Load > 0 {
				later = earliest(later, s.ready.Add(headStart))
				break
			}
			if early {
				w.Room = 1
			}
			wants = append(wants, w)
		}
		if len(wants) > 0 {
			p.serial++
			s.withheld = changes
			if len(wants) < waiting && early {
				s.withheld-- // the others have not been considered
			}
			return s, &request{Pool: p.id, Definition: settings.definition, Take: &take{p.serial, wants}}, later
		}
	}
	return nil, nil, later
}

// rankLocked returns the number of subscribers that have room, and the candidates among them, those with the fewest jobs first.
// It sorts without the lock, for which the event loops of all tenants wait in subscriber.Done.
func (p *pool) rankLocked(settings *active) (waiting int, first []*subscriber) {
	type rank struct {
		of     *subscriber
		load   int
		served uint64
	}
	var ranks []rank
	for _, x := range p.subscribers {
		if x.roomLocked(settings) > 0 {
			ranks = append(ranks, rank{x, len(x.jobs), x.served})
		}
	}
	p.mu.Unlock()
	defer p.mu.Lock()
	slices.SortFunc(ranks, func(a, b rank) int { return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.served, b.served)) })
	sorted := make([]*subscriber, len(ranks))
	for i, r := range ranks {
		sorted[i] = r.of
	}
	return len(sorted), candidates(sorted)
}

// candidates returns the first maxWants subscribers, and the first one of as many further users. So the subscribers of a user
// that has no memory left do not keep jobs from the others.
func candidates(waiting []*subscriber) (list []*subscriber) {
	if len(waiting) <= maxWants {
		return waiting
	}
	seen := map[mqtt.Principal]bool{}
	for _, x := range waiting {
		if user := x.messages.Principal(); len(list) < maxWants || len(list) < 2*maxWants && !seen[user] {
			list, seen[user] = append(list, x), true
		}
	}
	return list
}

// take makes a call for jobs, and gives them to the subscribers.
func (p *pool) take(ctx context.Context, s *source, r *request) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	a, err := p.part.call(ctx, s.node, r)
	cancel()
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	s.taken = r.Take.Serial
	if err != nil {
		a = &answer{}
	}
	if !a.Withheld {
		s.withheld = 0
	}
	if !a.More {
		s.ready, s.version = time.Time{}, a.Version
		signal(s.poll)
	} else if s.ready.IsZero() {
		s.ready = now
	}
	var deadline time.Time
	if timeout := p.part.queue.settings.Load().AckTimeout; timeout > 0 {
		deadline = now.Add(timeout)
	}
	for i, g := range a.Grants {
		p.deliveries++
		x := &delivery{from: s, to: p.subscribers[g.Subscriber], token: p.deliveries, number: a.entries[i].Number, serial: s.taken,
			grant: g, began: now, bytes: jobBytes(&a.entries[i])}
		if x.to != nil && !x.to.stopped && !x.to.starved {
			x.to.starved = x.to.messages.Admit(x.bytes) != nil
		}
		if x.to == nil || x.to.stopped || x.to.starved {
			p.settleLocked(x, unsent, "")
			continue
		}
		s.held[x] = struct{}{}
		x.to.addLocked(x, broker.FeedMessage{Message: labelled(&a.entries[i], g.Attempt), Number: x.token, Advance: x.advance, Deadline: deadline})
	}
}

// watch waits for jobs at a source whenever it has none, until ctx ends.
func (p *pool) watch(ctx context.Context, s *source) {
	for first := true; ctx.Err() == nil; first = false {
		p.mu.Lock()
		ready, version := !s.ready.IsZero(), s.version
		p.mu.Unlock()
		if ready {
			select {
			case <-s.poll:
			case <-ctx.Done():
			}
			continue
		}
		if version == 0 && !first { // a call has failed
			retry.Sleep(ctx, retryPause)
		}
		call, cancel := context.WithTimeout(ctx, longPoll+callTimeout)
		a, err := p.part.call(call, s.node, &request{Definition: p.part.queue.settings.Load().definition, Wait: &version})
		cancel()
		p.mu.Lock()
		if err != nil {
			s.version, s.withheld = 0, 0
		} else if a.Version != version && s.ready.IsZero() {
			s.ready = time.Now()
			signal(p.wake)
		}
		p.mu.Unlock()
	}
}

// report sends the results to a source, and the heartbeats, until ctx ends. Then it returns the jobs that are left.
func (p *pool) report(ctx context.Context, s *source) {
	for due := time.Now().Add(heartbeat); ctx.Err() == nil; {
		select {
		case <-s.send:
		case <-at(due):
		case <-ctx.Done():
			continue
		}
		list := !time.Now().Before(due)
		if !p.sendReport(ctx, s, list) {
			retry.Sleep(ctx, retryPause)
			signal(s.send)
		} else if list {
			due = time.Now().Add(heartbeat)
		}
	}
	p.mu.Lock()
	for x := range s.held {
		p.settleLocked(x, unsent, "")
	}
	p.mu.Unlock()
	p.sendReport(context.WithoutCancel(ctx), s, false) // otherwise the leases expire
}

// sendReport sends the results so far, and with list also the jobs that the pool has. It reports whether that has succeeded.
func (p *pool) sendReport(ctx context.Context, s *source, list bool) bool {
	p.mu.Lock()
	r := &report{Results: s.results} // others only append
	if list && (len(s.held) > 0 || s.listed != s.taken) {
		r.Settled = s.taken
		for x := range s.held {
			r.Held = append(r.Held, x.number)
		}
	}
	p.mu.Unlock()
	if len(r.Results) == 0 && r.Settled == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := p.part.call(ctx, s.node, &request{Pool: p.id, Report: r}); err != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.results, s.listed = slices.Clone(s.results[len(r.Results):]), max(s.listed, r.Settled)
	return true
}
