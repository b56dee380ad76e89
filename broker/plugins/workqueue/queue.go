package workqueue

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/tasks"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// spoolName returns the name of a queue's spool and service, which is also the prefix of its settings.
func spoolName(name string) string { return "queue." + name }

// active are the settings that a queue uses. Immutable.
type active struct {
	Settings
	definition string
	// valid ends when the definition changes or the queue is removed.
	valid  context.Context
	cancel context.CancelFunc
}

// queue is a work queue on this machine. It outlives changes of its settings. Safe for concurrent use.
type queue struct {
	name     string
	host     *broker.Host
	log      *slog.Logger
	ctx      context.Context // ends when it is removed
	cancel   context.CancelFunc
	pools    *tasks.Group // the goroutines of the pools of all queues
	settings atomic.Pointer[active]
	counts   struct{ completed, expired atomic.Int64 }
	// unconfigured is set while the service lacks the settings. Only Reload uses it.
	unconfigured bool

	mu    sync.Mutex // guards parts and their pools; before a pool's lock
	parts map[*broker.Node]*part
}

// part is a queue on one node.
type part struct {
	queue      *queue
	node       *broker.Node
	dispatcher *dispatcher
	pool       *pool // nil without subscribers
}

// configure applies new settings. Subscribers are authorized again if the definition has changed.
func (q *queue) configure(s Settings) error {
	old, next := q.settings.Load(), &active{Settings: s, definition: s.definition()}
	if old != nil && old.definition == next.definition {
		next.valid, next.cancel = old.valid, old.cancel
	} else {
		next.valid, next.cancel = context.WithCancel(q.ctx)
		if old != nil {
			defer old.cancel()
		}
	}
	q.settings.Store(next)
	return q.host.SetService(spoolName(q.name), broker.Service{
		Spools: []spool.Config{{Name: spoolName(q.name), MaxBytes: int64(s.MaxBytes), DropOldest: s.WhenFull == "drop_oldest",
			Mountpoint: s.Mountpoint, Filters: s.Topics, Fair: true}},
		Run: q.run, Serve: q.serve,
	})
}

// stop ends the pools and their subscribers.
func (q *queue) stop() {
	q.mu.Lock()
	q.cancel()
	parts := slices.Collect(maps.Values(q.parts))
	q.mu.Unlock()
	for _, p := range parts {
		p.dispatcher.releaseMemory()
	}
}

// run is broker.Service.Run.
func (q *queue) run(ctx context.Context, n *broker.Node) {
	p := q.part(n)
	var comparing sync.WaitGroup
	if !n.FailedOver() { // a failed-over node has the settings of this machine
		comparing.Go(func() { p.compareDefinitions(ctx) })
	}
	p.dispatcher.run(ctx, n.Spool(spoolName(q.name)))
	comparing.Wait()
}

// part returns the queue on a node.
func (q *queue) part(n *broker.Node) *part {
	q.mu.Lock()
	p := q.parts[n]
	q.mu.Unlock()
	if p != nil {
		return p
	}
	present := q.host.Nodes()
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.parts, func(other *broker.Node, _ *part) bool { return other != n && !slices.Contains(present, other) })
	if q.parts[n] == nil {
		q.parts[n] = &part{queue: q, node: n, dispatcher: newDispatcher(q, n)}
	}
	return q.parts[n]
}

// forbidden returns a topic filter of the queue that a client may not receive, or "". Some ACLs grant every subscription
// and check only messages. That is not enough for a queue: a subscriber that may receive nothing would have all jobs loaded in vain.
func (q *queue) forbidden(c *hook.Client, settings *active) string {
	for _, filter := range append([]string{prefix + q.name}, settings.Topics...) {
		if !c.MayReceive(filter) {
			return filter
		}
	}
	return ""
}

// subscribe adds a subscriber that is authorized for some settings.
func (p *part) subscribe(c *hook.Client, settings *active) (broker.FeedReader, error) {
	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ctx.Err() != nil {
		return nil, errChanged
	}
	memory, err := q.host.ReserveFeedReader(c.Principal, subscriberBytes)
	if err != nil {
		return nil, err
	}
	if p.pool == nil {
		started := newPool(p)
		p.pool = started
		defer q.pools.Go(func() { started.run(q.ctx) })
	}
	x := &subscriber{pool: p.pool, id: rand.Uint64(), client: c, clientID: logs.Shorten(c.Key.ClientID, maxQuotedID), settings: settings,
		wake: make(chan struct{}, 1),
		jobs: map[uint64]*delivery{}, memory: memory, messages: q.host.FeedMessages().Hold(c.Principal)}
	p.pool.mu.Lock()
	defer p.pool.mu.Unlock()
	p.pool.subscribers[x.id] = x
	return x, nil
}

// retire removes the pool if it has had no subscribers for a while, and reports whether it is so.
func (p *part) retire(x *pool, now time.Time) bool {
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.subscribers) == 0 && now.Sub(x.vacated) >= linger {
		p.pool = nil
	}
	return p.pool == nil
}

// subscribers returns their number.
func (p *part) subscribers() int {
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	if p.pool == nil {
		return 0
	}
	p.pool.mu.Lock()
	defer p.pool.mu.Unlock()
	return len(p.pool.subscribers)
}

// compareInterval is how often a node compares a queue with the other nodes.
const compareInterval = 30 * time.Second

// compareDefinitions raises an alarm while another node lacks the queue or defines it differently, until ctx ends. It must
// see that twice in a row, since nodes start and reload one after another.
func (p *part) compareDefinitions(ctx context.Context) {
	alarms, name := p.queue.host.Alarms, p.queue.name
	defer alarms.Clear(AlarmDiffers, name)
	for before := ""; ; {
		retry.Sleep(ctx, compareInterval)
		if ctx.Err() != nil {
			return
		}
		now := p.difference(ctx)
		if now == "" {
			alarms.Clear(AlarmDiffers, name)
		} else if now == before {
			alarms.Raise(AlarmDiffers, name, now)
		}
		before = now
	}
}

// difference describes the first difference to a reachable node, or returns "".
func (p *part) difference(ctx context.Context) string {
	for _, node := range p.node.Others() {
		call, cancel := context.WithTimeout(ctx, callTimeout)
		a, err := p.call(call, node, &request{})
		cancel()
		switch {
		case errors.Is(err, broker.ErrServicePaused):
		case errors.Is(err, broker.ErrNoService):
			return "the queue does not run on " + node + ", so messages published there do not become jobs"
		case err == nil && a.Definition != p.queue.settings.Load().definition:
			return "on " + node + " the queue has the topics " + a.Definition + ", so its jobs are not given to subscribers of this node"
		}
	}
	return ""
}
