package registry

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Deps are the dependencies of the registry.
type Deps struct {
	Store   store.Store
	Metrics *metric.Broker
	// Chain returns the active hook chain.
	Chain func() *hook.Chain
	// Unsubscribe removes one subscription from the routing table. Called with
	// the client's lock held.
	Unsubscribe func(c *Client, sub mqtt.Subscription)
	// Subscribe updates a subscription after the session has become
	// persistent or clean. nil = not in a cluster.
	// Called with the client's lock held.
	Subscribe func(c *Client, sub mqtt.Subscription)
	// Subscribes is router.Router.Subscribes. Called with the client's lock held.
	Subscribes func(c *Client, m *mqtt.Message) bool
	// HoldRoute is router.Router.HoldRoute. nil = not in a cluster.
	HoldRoute func(c *Client, sub mqtt.Subscription, b *store.Batch)
	// Lifecycle is told when connections begin and end; nil = none.
	Lifecycle *lifecycle.Journal
	// Coordinator is nil outside a cluster.
	Coordinator Coordinator
	// Part returns the part of the packet identifiers with which this node
	// begins, counted from 0. It must not block; unused without a Coordinator.
	Part func() (part, parts int)
	// ClusterShares is nil outside a cluster.
	ClusterShares ClusterShares
	// Elsewhere returns a client whose session is on another node, nil if there is none.
	// It must not block; nil = not in a cluster.
	Elsewhere func(key mqtt.SessionKey) Recipient
	// SuppressWills reports whether the will is suppressed when the client connects to another node
	// (suppress_lwt_on_session_takeover). It must not block; nil = false.
	SuppressWills func() bool
	// Publish routes a will and adds to b, which removes its record, what must be stored. The
	// caller calls flush once b is submitted. Called without any lock.
	Publish func(now time.Time, info *hook.Client, w *mqtt.Will, b *store.Batch) (flush func())
	// Redistribute gives messages of share groups that from will not deliver to other members, in order,
	// and adds to b what must be stored. It returns the messages that no member takes. The caller calls
	// flush once b is submitted. For postpone, see router.Router.Redistribute. Called without any lock.
	Redistribute func(now time.Time, from *Client, postpone postponeFunc, items []mqtt.Queued,
		b *store.Batch) (left []mqtt.Queued, flush func())
	// Members returns the clients of this node that are members of a share group. Called without any lock; nil = none.
	Members func(mountpoint string, share mqtt.Share) []*Client
	// HasConnected is router.Router.HasConnected. Called without any lock; nil = no group has members.
	HasConnected func(mountpoint string, share mqtt.Share) bool
	// MayPostpone is router.Router.MayPostpone. Called without any lock; it may be nil.
	MayPostpone func(mountpoint string, share mqtt.Share) bool
	// RemoteTakers is Registry.Takers for the members on other nodes. It may wait for a second. Called without any lock; nil = not
	// in a cluster.
	RemoteTakers func(mountpoint string, share mqtt.Share, permanently bool) (connected, ready bool)
	// HighMemory reports whether the messages in flight of offline clients should be kept only in
	// the store; nil = never.
	HighMemory func() bool
	// QueueRoom returns how many bytes the queued messages of a mountpoint may still take, -1 = unlimited. It is called
	// for each stored message; nil = room is never short.
	QueueRoom func(mountpoint string) int64
	// DiskIsReserved reports whether little disk space is free besides what is reserved for the quotas of tenants; nil = never.
	DiskIsReserved func() bool
	// SessionRoom is QueueRoom for the memory of all sessions.
	SessionRoom func() int64
	// Memory returns max_session_memory and memory_limit in bytes, 0 = unlimited; nil = both are unlimited.
	Memory func() (sessions, limit int64)
	// Pace is the method of conn.Server; nil = no pauses.
	Pace func(mountpoint string, bytes int) time.Duration
	// MightReceive reports whether a session whose client has not connected since the start may receive a topic
	// on any listener. Called with the client's lock held; nil = it may.
	MightReceive func(key mqtt.SessionKey, username string, grants *acl.Grants, topic string) bool
	// Tenants has the limits of mountpoints; nil = none.
	Tenants *tenancy.Accounts
	// Ledger is charged for sessions and their messages; nil = a new one.
	Ledger *ledger.Ledger
	// OnDrop is called for each drop. It must not block.
	OnDrop func(key mqtt.SessionKey, m *mqtt.Message, r mqtt.DropReason)
}

// shards is the number of locks for the map of clients.
const shards = 64

// Registry holds all clients. Safe for concurrent use. Lock order: client, shard, timers.
type Registry struct {
	Deps
	WillReserve WillReserve

	seed   maphash.Seed
	shard  [shards]shard
	timers timers
	// reached is the highest message number of all removed sessions. New
	// sessions start after it, so that no number is used twice.
	reached         atomic.Uint64
	reservations    atomic.Uint64 // counts connections
	pools           pools
	census          census
	overdue         sync.Map // of *Client, see EachLocked
	evictions       evictions
	tenantEvictions sync.Map // of *evictions, by mountpoint
	fullQueues      fullQueues
	edits           fair.Slots // of queues
	disconnects     disconnectLog
	// abandoned is set once Detach must do nothing, see Abandon.
	abandoned context.Context // see Abandoned
	abandon   context.CancelFunc
	passes    passes
	passing   tenancy.Semaphore // see reservePage
	ending    tenancy.Semaphore // tenancy.Account.Ending for all other mountpoints
	backlogs  groupBacklogs
	ended     sync.Map      // of struct{}, by the name of each endedBacklog that is being passed on
	leaving   sync.Map      // the latest *leaving of a *session.State, until it is complete
	leavings  atomic.Int64  // how many are not complete
	closed    chan struct{} // closed by Close
	close     sync.Once
}

type shard struct {
	mu      sync.RWMutex
	clients map[mqtt.SessionKey]*Client
	most    int // largest length of clients since it was made, or the one that it was made for
	// unsubmitted has the clients for which expectBatch was called.
	unsubmitted map[mqtt.SessionKey]unsubmitted
	willWrites  map[*Client]willWrites
}

// New returns an empty registry. The caller calls Close.
func New(d Deps) *Registry {
	r := &Registry{Deps: d, seed: maphash.MakeSeed(), closed: make(chan struct{}),
		passing: make(tenancy.Semaphore, commonPages), ending: make(tenancy.Semaphore, commonPages),
		passes: passes{next: map[passKey]passRequest{}, full: map[groupKey]time.Time{}, rechecks: map[*Client]*recheck{}}}
	r.abandoned, r.abandon = context.WithCancel(context.Background())
	r.openPools()
	r.WillReserve.open(r)
	r.fullQueues.added = make(chan struct{}, 1)
	for i := range r.shard {
		r.shard[i].clients = map[mqtt.SessionKey]*Client{}
		r.shard[i].unsubmitted = map[mqtt.SessionKey]unsubmitted{}
		r.shard[i].willWrites = map[*Client]willWrites{}
	}
	return r
}

// Close stops the timers and the work on backlogs. It does not change clients.
func (r *Registry) Close() {
	r.timers.close()
	r.close.Do(func() { close(r.closed) })
}

// Abandon is like Close, for a node that is about to close connections whose clients have not left. From
// now on Detach does nothing, so that no will is published and the stored sessions stay as they are.
func (r *Registry) Abandon() {
	r.abandon()
	r.Close()
}

// Abandoned returns a context that ends with Abandon. Work that the next broker on the store repeats need not be finished then.
func (r *Registry) Abandoned() context.Context { return r.abandoned }

// at returns the shard of a key.
func (r *Registry) at(key mqtt.SessionKey) *shard {
	return &r.shard[maphash.Comparable(r.seed, key)%shards]
}

// Get returns the client of a key, nil if there is none.
func (r *Registry) Get(key mqtt.SessionKey) *Client {
	s := r.at(key)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.clients[key]
}

// locked returns the client of a key with its lock held, and creates it if there is none. Before that it waits for
// the batches of an earlier one, see expectBatch.
func (r *Registry) locked(key mqtt.SessionKey) (c *Client, isNew bool) {
	s := r.at(key)
	for {
		s.mu.Lock()
		if c = s.clients[key]; c == nil {
			if u, pending := s.unsubmitted[key]; pending {
				if u.done == nil {
					u.done = make(chan struct{})
					s.unsubmitted[key] = u
				}
				s.mu.Unlock()
				<-u.done
				continue
			}
			c = new(Client)
			c.key, c.reg = key, r
			c.Lock()
			s.clients[key] = c
			s.most = max(s.most, len(s.clients))
			s.mu.Unlock()
			c.countSession(1)
			return c, true
		}
		s.mu.Unlock()
		c.Lock()
		if !c.dead {
			return c, c.st == nil
		}
		c.Unlock()
	}
}

// forget removes a client. Called with its lock held.
func (r *Registry) forget(c *Client) {
	if c.pending == nil || !c.pending.left { // else another node has the session
		if x := c.transit(); x != nil {
			c.pending.transit = nil
			defer x.Ended(false)
		}
	}
	c.charge(0)
	c.countSession(-1)
	c.dead = true
	for n := c.st.Number(); ; {
		if old := r.reached.Load(); old >= n || r.reached.CompareAndSwap(old, n) {
			break
		}
	}
	r.stopTimer(c)
	s := r.at(c.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.clients, c.key)
	if n := len(s.clients); 8*(n+1) < s.most { // Go's maps never shrink
		s.resize(n)
	}
}

// resize moves the clients to a map with room for n. Called with the lock held.
func (s *shard) resize(n int) {
	clients := make(map[mqtt.SessionKey]*Client, n)
	maps.Copy(clients, s.clients)
	s.clients, s.most = clients, n
}

// Presize makes room for a total of n clients, which is cheaper than growing step by step.
func (r *Registry) Presize(n int) {
	for i := range r.shard {
		s := &r.shard[i]
		s.mu.Lock()
		if n/shards > 2*s.most {
			s.resize(n / shards)
		}
		s.mu.Unlock()
	}
}

// Each calls f for every client until f returns false. No lock is held during f. Clients that are
// added or removed meanwhile may be missed or seen.
func (r *Registry) Each(f func(*Client) bool) {
	var page []*Client
	for i := range r.shard {
		s := &r.shard[i]
		s.mu.RLock()
		page = slices.AppendSeq(page[:0], maps.Values(s.clients))
		s.mu.RUnlock()
		for _, c := range page {
			if !f(c) {
				return
			}
		}
	}
}

// EachByTenant calls f for every client, and waits for all calls. Each tenant has its own goroutine, so f may do work whose duration
// the tenant controls, such as a disconnect. Otherwise it is like Each.
func (r *Registry) EachByTenant(f func(*Client)) {
	groups := map[*tenancy.Account][]*Client{}
	r.Each(func(c *Client) bool {
		a := r.Tenants.Of(c.key.Mountpoint)
		groups[a] = append(groups[a], c)
		return true
	})
	var running sync.WaitGroup
	for _, clients := range groups {
		running.Go(func() {
			for _, c := range clients {
				f(c)
			}
		})
	}
	running.Wait()
}

// Len returns the number of clients, connected or not.
func (r *Registry) Len() (n int) {
	for i := range r.shard {
		s := &r.shard[i]
		s.mu.RLock()
		n += len(s.clients)
		s.mu.RUnlock()
	}
	return n
}

// Lost counts n deliveries that the store could not save.
func (r *Registry) Lost(n int) { r.CountDrops(mqtt.DropStoreFailed, n) }

// SpillsNow reports whether all messages of offline clients should be kept only in the store.
func (r *Registry) SpillsNow() bool { return r.HighMemory != nil && r.HighMemory() }

// SpillAll removes the messages of all offline clients from memory.
func (r *Registry) SpillAll() {
	r.Each(func(c *Client) bool {
		c.Spill()
		return true
	})
}

// CountDrops counts n dropped deliveries by reason, and under VerneMQ's metric names.
func (r *Registry) CountDrops(reason mqtt.DropReason, n int) {
	r.Metrics.Dropped(int(reason)).Inc(int64(n))
	switch reason {
	case mqtt.DropQueueFull, mqtt.DropUserFull, mqtt.DropTenantFull, mqtt.DropOutputFull:
		r.Metrics.QueueMessageDrop.Inc(int64(n))
	case mqtt.DropExpired:
		r.Metrics.QueueMessageExpired.Inc(int64(n))
	case mqtt.DropSessionEnded, mqtt.DropOffline:
		r.Metrics.QueueMessageUnhandled.Inc(int64(n))
	}
}

// Dropped counts a dropped delivery, and passes it to hooks and log. Called without any client's lock.
func (r *Registry) Dropped(key mqtt.SessionKey, m *mqtt.Message, reason mqtt.DropReason) {
	r.CountDrops(reason, 1)
	if reason != mqtt.DropSessionEnded { // the key may have a new session
		r.countDrop(key)
	}
	if a := r.Tenants.Of(key.Mountpoint); a != nil {
		a.Dropped.Add(1)
	}
	if ch := r.Chain(); ch.HasOnMessageDrop() {
		ch.OnMessageDrop(&hook.Drop{Key: key, Message: m, Reason: reason})
	}
	if r.OnDrop != nil {
		r.OnDrop(key, m, reason)
	}
}
