package table

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// The kinds of records. Values are part of the protocol. A name is that of format.SessionName.
//
//	kind             log       key                          value
//	LiveRoute        volatile  mountpoint 0 share 0 filter  QoS, members online or subscriptions; for sessions without expiry
//	PersistentRoute  durable   the same                     the same, for persistent sessions
//	Subscription     durable   see SubscriptionKey          options; read if the session's node is removed
//	Claim            durable   name                         none: the node is creating that session; or the epoch of its fence
//	Retained         durable   mountpoint 0 topic           the message
//	Session          both      name                         see Ownership
const (
	LiveRoute       gossip.Kind = 1
	PersistentRoute gossip.Kind = 2
	Subscription    gossip.Kind = 3
	Claim           gossip.Kind = 5
	Retained                    = gossip.Shared | 2
	Session                     = gossip.Shared | 4
)

// SubscriptionKey returns the key of a record of kind Subscription. filter is as the client has sent it.
func SubscriptionKey(session mqtt.SessionKey, filter string) string {
	return format.SessionName(session) + "\x00" + format.Abbreviate(filter, session.ClientID)
}

// ParseSubscriptionKey undoes SubscriptionKey, and returns the name of the session.
func ParseSubscriptionKey(key string) (name, filter string) {
	name, filter, _ = strings.CutLast(key, "\x00")
	return name, format.Expand(filter, format.ParseSession(name).ClientID)
}

// Source takes what has changed at this node, without the table's lock. It returns a function that writes the records,
// which is called with the lock held.
type Source func() (write func(now time.Time))

// Table is this node's replica of the records. Callers hold its lock, unless a method says otherwise.
type Table struct {
	*gossip.Table
	node *local.Node

	// AwaitPeers returns when all linked peers have stored what their links have taken, after a time limit, or when this node stops.
	// It is set before the node starts, and called without the lock.
	AwaitPeers func()

	// Set before the node starts:
	sources  []Source
	watchers []func([]gossip.Change)

	publishing sync.Mutex // held from the first Source until mu is taken, so that records keep their order
	mu         sync.Mutex
	disk       *records
	waiting    []func(error) // for the next commit
	closed     bool
	later      []func()
	awaited    []*awaited
	withdrawn  map[string]withdrawn
	requested  time.Time // see RequestMissing
}

// Open reads the records from the store. If the node runs alone, it raises n.Incarnation above the incarnations in the
// store.
func Open(n *local.Node) (*Table, error) {
	disk, err := openRecords(n.Store)
	if err != nil {
		return nil, err
	}
	disk.cached = func(writer membership.Node) bool { return writer != n.Self && n.HasReplicas(writer) }
	if n.MemoryPool != nil {
		disk.unsent = unsent{self: n.Self, tenants: n.Registry.Tenants, logs: map[gossip.Log][]unsentRecord{}, taken: costs{}}
		disk.unstored = newUnstored(n.Self, n.Registry.Tenants)
		disk.meter = meter{n.MemoryPool("cluster_records", 2).Replicated(), n.MemoryPool("cluster_tombstones", 8).Replicated()}
		disk.chargeStored()
	}
	if n.Replication.Standalone { // the directory has not counted the incarnations on other machines
		n.Incarnation = max(n.Incarnation, disk.Logs()[gossip.Log{Node: n.Self, Durable: true}].Have.Incarnation()+1)
	}
	c := gossip.Config{Self: n.Self, Incarnation: n.Incarnation, Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		ForgetAfter: n.Config.ForgetAfter,
		Inherited:   func(k gossip.Kind) bool { return k == Retained },
		Retains: func(k gossip.Kind, key string) bool {
			return k == Session && n.Registry.Get(format.ParseSession(key)) != nil
		}}
	return &Table{Table: gossip.New(time.Now(), c, disk), node: n, disk: disk, withdrawn: map[string]withdrawn{}}, nil
}

// AddSource registers a Source. Its records follow those of earlier sources.
func (t *Table) AddSource(s Source) { t.sources = append(t.sources, s) }

// Watch registers a function that Apply calls with the changes, also if there are none.
func (t *Table) Watch(f func([]gossip.Change)) { t.watchers = append(t.watchers, f) }

// Start lets changes reach the store. Until then other nodes may still refuse this incarnation. It takes the lock.
func (t *Table) Start() {
	t.Lock()
	defer t.Unlock()
	t.disk.started = true
}

// Close stores the volatile logs of other nodes for the next start. It takes the lock.
func (t *Table) Close() {
	t.Lock()
	defer t.Unlock()
	t.disk.saveVolatileLogs(t.Table, t.commit)
	t.closed = true
	t.Save()
}

// Save submits the changes that Apply has left in memory.
func (t *Table) Save() {
	t.disk.urgent = t.disk.urgent || len(t.disk.pages)+len(t.disk.marks) > 0
	t.commit()
}

// Checkpoint is Save, and tells gossip when the records are in stable storage. It is called once a second.
func (t *Table) Checkpoint() {
	if stored := t.Storing(); stored != nil {
		t.AfterCommit(func(err error) {
			if err == nil {
				t.node.Go(func() {
					t.Lock()
					defer t.Unlock()
					stored()
				})
			}
		})
	}
	t.Save()
}

// Sync returns when the present records are in stable storage, or ctx ends. It always commits, so success also shows that this
// incarnation had no successor at the time of the call. It takes the lock.
func (t *Table) Sync(ctx context.Context) error {
	stored := make(chan error, 1)
	t.Lock()
	t.Save()
	t.Unlock()
	b := store.Batch{Sync: true}
	b.Submit(t.node.Store, func(err error) { stored <- err })
	select {
	case err := <-stored:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RunInheritance calls Inherit until the node stops, with one commit in progress at a time. Unless that is urgent, it rests in between.
func (t *Table) RunInheritance() {
	for t.Until(t.node.Context, t.Inheriting) == nil {
		began, stored := time.Now(), make(chan error, 1)
		t.Lock()
		urgent := t.Inherit()
		t.AfterCommit(func(err error) { stored <- err })
		t.Apply()
		t.Unlock()
		t.node.Wake()
		rest := time.Second
		select {
		case err := <-stored:
			if err == nil && urgent {
				rest = 0
			} else if err == nil {
				rest = tenancy.BackgroundRest(began)
			}
		case <-t.node.Context.Done():
		}
		if !t.node.Sleep(t.node.Context, rest) || t.node.Stopped() {
			return
		}
	}
}

// Lock takes the lock.
func (t *Table) Lock() { t.mu.Lock() }

// Unlock releases the lock, and then calls the functions of Later.
func (t *Table) Unlock() {
	later := t.later
	t.later = nil
	t.mu.Unlock()
	for _, f := range later {
		f()
	}
}

// Later has Unlock call f.
func (t *Table) Later(f func()) { t.later = append(t.later, f) }

// Publish writes the records of all sources. It takes the lock.
func (t *Table) Publish() {
	t.publishing.Lock()
	writes := make([]func(time.Time), len(t.sources))
	for i, take := range slices.Backward(t.sources) { // so that no record is newer than those before it
		writes[i] = take()
	}
	t.Lock()
	t.publishing.Unlock()
	defer t.Unlock()
	now := time.Now()
	for _, write := range writes {
		write(now)
	}
	t.Apply()
}

// Apply passes the changes since the last call to the watchers, and submits them to the store unless all of them can
// wait for Save.
func (t *Table) Apply() {
	changes := t.Changes()
	for i := range changes {
		switch x := &changes[i]; {
		case x.Kind == Session && !x.Lost:
			t.noteWithdrawn(x)
		case x.Lost && x.Kind&gossip.Shared == 0:
			t.rewrite(x)
		}
	}
	for _, f := range t.watchers {
		f(changes)
	}
	t.commit()
	t.awaited = slices.DeleteFunc(t.awaited, (*awaited).end)
}

// rewrite replaces a record of this node that other nodes have and its disk has lost.
func (t *Table) rewrite(x *gossip.Change) {
	if e := t.Of(t.node.Self, x.Kind, x.Key); e.Present {
		t.Put(true, x.Kind, x.Key, gossip.Stamp{}, e.Value)
	} else {
		t.Delete(true, x.Kind, x.Key, gossip.Stamp{})
	}
}

// Stamp returns a stamp of this node.
func (t *Table) Stamp(epoch uint64) gossip.Stamp {
	return gossip.Stamp{Epoch: epoch, Clock: t.Clock(time.Now()), Node: t.node.Self}
}

// Logs returns the marks of all logs.
func (t *Table) Logs() map[gossip.Log]gossip.Marks { return t.disk.Logs() }

// Fingerprint returns a hash of how much of each durable log this node has.
func (t *Table) Fingerprint() uint64 { return t.disk.Fingerprint() }

// Each calls f with the present records of a kind in a log, behind a number, until f returns false. f changes nothing.
func (t *Table) Each(l gossip.Log, k gossip.Kind, after gossip.Seq, f func(gossip.Record) bool) {
	t.disk.Present(l, k, after, f)
}

// Scan is Each for a node's whole durable log. It takes the lock, and releases it after every thousand records.
func (t *Table) Scan(n membership.Node, k gossip.Kind, f func(gossip.Record)) {
	for after, more := gossip.Seq(0), true; more; {
		count := 0
		t.Lock()
		t.Each(gossip.Log{Node: n, Durable: true}, k, after, func(r gossip.Record) bool {
			f(r)
			after, count = r.Seq, count+1
			return count < 1000
		})
		t.Unlock()
		more = count == 1000
	}
}

// Store adds a change to the commit that has the records.
func (t *Table) Store(op store.Op) { t.disk.b.Add(op) }

// AfterCommit calls done with the result of the commit that has the present records, once that is in stable storage.
// done must not block.
func (t *Table) AfterCommit(done func(error)) { t.waiting = append(t.waiting, done) }

var errNotStarted = errors.New("cluster: this node stopped before it joined the cluster")

func (t *Table) commit() {
	t.ReleaseSent()
	switch b := &t.disk.b; {
	case t.disk.started && (t.disk.urgent || len(b.Ops)+len(t.waiting) > 0):
		t.disk.completeBatch()
		t.disk.unstored.charge(b)
		t.disk.costs.charge(b)
		for _, done := range t.waiting {
			b.Then(done)
		}
		b.Sync, t.waiting = len(t.waiting) > 0, nil
		b.Indivisible = true // a restart would take an omitted record for a change of this node
		b.Submit(t.node.Store, t.node.Committed)
		t.resetBatch()
	case t.closed:
		for _, done := range t.waiting {
			done(errNotStarted)
		}
		t.waiting = nil
	}
}

// maxSpareOps is the largest capacity that the empty batch keeps. The first commit can have a change for each session.
const maxSpareOps = 1 << 13

func (t *Table) resetBatch() {
	t.disk.b.Reset()
	if cap(t.disk.b.Ops) > maxSpareOps {
		t.disk.b.Ops = nil
	}
}

// RequestMissing asks the other nodes for the records that this one lacks, at most ten times per second.
func (t *Table) RequestMissing(now time.Time) {
	if now.Sub(t.requested) >= 100*time.Millisecond {
		t.requested = now
		t.Refresh()
		t.node.Wake()
	}
}

// Marks say how much of some nodes' durable logs a node has.
type Marks map[membership.Node]gossip.Seq

// Marks returns how much of their durable logs this node has. It takes the lock.
func (t *Table) Marks(nodes ...membership.Node) Marks {
	t.Lock()
	defer t.Unlock()
	m := Marks{}
	for _, n := range nodes {
		m[n] = t.Have(gossip.Log{Node: n, Durable: true})
	}
	return m
}

// awaited is a call of Until.
type awaited struct {
	holds func() bool
	done  chan struct{}
}

// end ends the call if its condition holds, and reports whether it has.
func (a *awaited) end() bool {
	holds := a.holds()
	if holds {
		close(a.done)
	}
	return holds
}

// Await waits until this node has applied and stored the records that the node from has. It takes the lock.
func (t *Table) Await(ctx context.Context, from membership.Node, m Marks) error {
	if err := t.Reach(ctx, from, m); err != nil {
		return err
	}
	return t.Sync(ctx)
}

// SubmitAhead is Await for a caller that commits next. It only submits the records: commits are ordered.
func (t *Table) SubmitAhead(ctx context.Context, from membership.Node, m Marks) error {
	err := t.Reach(ctx, from, m)
	t.Lock()
	defer t.Unlock()
	t.Save()
	return err
}

// Reach is Await without the wait for the store.
func (t *Table) Reach(ctx context.Context, from membership.Node, m Marks) error {
	logs := make(map[gossip.Log]gossip.Seq, len(m))
	for n, upTo := range m {
		logs[gossip.Log{Node: n, Durable: true}] = upTo
	}
	return t.reach(ctx, from, logs)
}

// VolatileMark returns the end of this node's volatile log. It takes the lock.
func (t *Table) VolatileMark() gossip.Seq {
	t.Lock()
	defer t.Unlock()
	return t.Have(gossip.Log{Node: t.node.Self})
}

// ReachVolatile is Reach for the VolatileMark of the node from.
func (t *Table) ReachVolatile(ctx context.Context, from membership.Node, upTo gossip.Seq) error {
	return t.reach(ctx, from, map[gossip.Log]gossip.Seq{{Node: from}: upTo})
}

func (t *Table) reach(ctx context.Context, from membership.Node, logs map[gossip.Log]gossip.Seq) error {
	asked := false
	return t.Until(ctx, func() bool {
		complete := true
		for log, upTo := range logs {
			missing := t.Keeps(log.Node) && t.Have(log) < upTo
			if missing && !asked {
				t.Fetch(time.Now(), from, log, upTo)
				t.node.Wake()
			}
			complete = complete && !missing
		}
		asked = true
		return complete
	})
}

// Until waits until a condition holds, or ctx ends. It takes the lock, under which it tests the condition now and after each Apply.
func (t *Table) Until(ctx context.Context, holds func() bool) error {
	t.Lock()
	if holds() {
		t.Unlock()
		return nil
	}
	a := &awaited{holds, make(chan struct{})}
	t.awaited = append(t.awaited, a)
	t.Unlock()
	select {
	case <-a.done:
		return nil
	case <-ctx.Done():
		t.Lock()
		defer t.Unlock()
		t.awaited = slices.DeleteFunc(t.awaited, func(x *awaited) bool { return x == a })
		return ctx.Err()
	}
}
