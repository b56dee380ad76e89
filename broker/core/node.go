package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
)

// Node is a node that runs on this machine, as services see it: the machine's own, or one that has failed over to it.
// Each failover has a Node of its own. Safe for concurrent use.
type Node struct {
	broker     *Broker
	services   *Services
	name       string
	failedOver bool
	spools     *spool.Set
	publisher  *conn.Trusted
	peers      atomic.Pointer[Peers]

	// These fields are guarded by services.mu.
	ready, paused, stopped bool
	configured             []string        // names of spools and schedules
	fed                    []router.Tap    // their taps
	runs                   map[string]*run // the latest of each service
}

// Peers are the other nodes of a cluster. It is an alias, so that the cluster can name the same type without importing
// this package.
type Peers = interface {
	// Others returns their names, sorted.
	Others() []string
	// Call runs Control.Serve on one of them. served is false if the service does not run there. An error that wraps
	// admin.ErrUnreachable means that there was no answer.
	Call(ctx context.Context, node, service string, request []byte) (answer []byte, served bool, err error)
	// Forward implements Node.Forward.
	Forward(ctx context.Context, from *spool.Spool, node, into string) error
}

// ErrNoService is the error of Node.Call if the service does not run on the other node. The request had no effect.
var ErrNoService = errors.New("the service does not run on that node")

// ErrServicePaused wraps ErrNoService if the other node has ended the service because it is leaving the cluster.
var ErrServicePaused = fmt.Errorf("%w while it is leaving the cluster", ErrNoService)

// openNode opens the spools of b, and connects them with its router.
func (b *Broker) openNode(s *Services, name string, failedOver bool) error {
	spools, err := spool.Open(b.Store, b.Ledger, name, s.wake)
	if err != nil {
		return err
	}
	spools.KeepOldest(true) // the shared settings are yet to come, and a failed-over node has the limits of another machine
	spools.DroppedTraced = func(m *mqtt.Message, spool, reason string) {
		b.Server.Spans.Add(m, span.Span{Step: span.Drop, Target: spool, Failure: reason})
	}
	spools.AwaitCommits = func(ctx context.Context, mountpoint string) {
		_ = b.Tenants.Of(mountpoint).AwaitCommits(ctx) // the last commit is also due after the end of ctx
	}
	n := &Node{broker: b, services: s, name: name, failedOver: failedOver, spools: spools, runs: map[string]*run{},
		publisher: conn.NewTrusted(b.Server, "service")}
	if err := s.add(n); err != nil {
		spools.Close()
		return err
	}
	b.Node, b.Services = n, s
	b.OnReady(func() {
		spools.KeepOldest(failedOver)
		if b.Cluster == nil {
			for _, p := range spools.Parcels() { // of a node that was in a cluster
				b.Go(func() { _ = spools.TakeBack(p) }) // the store reports its failure
			}
		}
		// A node that has started without its replicas cannot record any progress.
		n.update(func() { n.ready = !errors.Is(b.Store.Refuses(false), store.ErrFenced) })
	})
	return nil
}

// Name returns the nodename.
func (n *Node) Name() string { return n.name }

// FailedOver reports whether the node belongs to another machine.
func (n *Node) FailedOver() bool { return n.failedOver }

// Ledger returns the accounts of this node. A node that has failed over keeps its own, so its quotas do not shrink.
func (n *Node) Ledger() *ledger.Ledger { return n.broker.Ledger }

// MemoryPool returns a pool of Ledger whose limit is memory_limit divided by divisor.
func (n *Node) MemoryPool(name string, divisor int64) *ledger.Pool {
	return n.broker.memoryPool(name, divisor)
}

func (b *Broker) memoryPool(name string, divisor int64) *ledger.Pool {
	return b.Ledger.Pool(ledger.Budget{Name: name, Resource: ledger.Memory, Limit: func() int64 {
		_, limit := b.Pressure.Memory()
		return limit / divisor
	}})
}

// RequestMemory returns the pool for admin.Registry.Memory.
func (n *Node) RequestMemory() *ledger.Pool { return n.MemoryPool("admin_requests", 8) }

// Lifecycle returns the connections and events that Service.Clients sees.
func (n *Node) Lifecycle() *lifecycle.Journal { return n.broker.Registry.Lifecycle }

// Spool returns a spool or dead-letter spool of this node. It returns nil if none of that name is configured or stored.
func (n *Node) Spool(name string) *spool.Spool {
	s, _ := n.spools.Get(name).(*spool.Spool)
	return s
}

// Schedule is Spool for a schedule.
func (n *Node) Schedule(name string) *spool.Schedule {
	s, _ := n.spools.Get(name).(*spool.Schedule)
	return s
}

// Log is Spool for a log.
func (n *Node) Log(name string) *spool.Log { return n.spools.Log(name) }

// Logs returns the logs of this node that are configured or stored, by name.
func (n *Node) Logs() []*spool.Log { return n.spools.Logs() }

// Publish routes m on this node as a trusted publisher: limits apply, but no ACL and no hook. The caller sets
// m.Mountpoint and m.Publisher, and must not change m afterwards. Messages of one goroutine keep their order.
// m.Owner, if set, is charged for it instead of the principal that all services share.
//
// It blocks while the node has no lease or its store is busy, and for the turn of a tenant. Unless it returns an error, it calls done once, in
// any goroutine, with nil when a client would get its PUBACK. done must not block. The error is that of ctx,
// ErrNotServing, or a *conn.Refusal. After one with the cause conn.Unavailable the caller may try again later.
func (n *Node) Publish(ctx context.Context, m *mqtt.Message, done func(error)) error {
	if !n.broker.Server.Gate.Opened() {
		return ErrNotServing
	}
	m.ID, m.Origin, m.Received = 0, 0, 0
	return n.publisher.PublishConfirmed(ctx, m, done)
}

// dueDeliveries is the number of deliveries after which a commit of PublishDue ends.
const dueDeliveries = 5000

// dueAdmitted is their size in bytes for queues that may refuse. All are checked before the first is queued, so they may exceed a limit by as much.
const dueAdmitted = 256 << 10

// beginDue begins the turn of an account, which may be nil, at a time when the node could acknowledge a message.
func (n *Node) beginDue(ctx context.Context, account *tenancy.Account) error {
	s := n.broker.Server
	if err := s.Admission.Wait(ctx); err != nil {
		return err
	}
	for {
		if err := account.BeginTurn(ctx); err != nil {
			return err
		}
		err := s.Store.Refuses(true)
		if err == nil && s.Permits != nil {
			err = s.Permits(packet.TypePublish)
		}
		if err == nil && (s.Lease == nil || s.Lease.Held()) {
			return nil
		}
		account.EndTurn()
		if err == nil {
			err = s.Lease.Wait(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// duePage decides which entries of a lane share a commit of PublishDue.
type duePage struct {
	*Broker
	mountpoint string
	tenant     bool
	matches    *router.Batch

	deliveries       int
	growth, admitted int64             // bytes; see dueAdmitted
	noDisk           error             // why the page has ended
	blocked          bool              // an entry is blocked, and finding that out may have taken long
	revoked          map[uint64]func() // by the number of an entry that has no room; see conn.Server.Revocation
}

// judge is the argument of spool.Lane.Release. An entry that would be dropped needs no room.
func (p *duePage) judge(e spool.Entry) spool.Verdict {
	if p.deliveries >= dueDeliveries || p.admitted >= dueAdmitted || p.blocked {
		return spool.Verdict{Stop: true}
	}
	if p.Server.AwaitsRecords(e.Message) {
		p.blocked = true
		return spool.Verdict{Blocked: fmt.Errorf("message %s: this node has not received the cluster's users and roles yet", e.ID)}
	}
	if len(p.revoked) > 0 && p.revoke(e) {
		return spool.Verdict{}
	}
	growth, noDisk := p.checkDisk(e.Message)
	var blocked error
	if noDisk == nil {
		blocked = p.checkReceivers(e.Message)
	}
	switch {
	case noDisk == nil && blocked == nil:
		p.growth += growth
	case p.revoke(e):
	case noDisk != nil:
		p.noDisk = noDisk
		return spool.Verdict{Stop: true}
	default:
		p.blocked = true
		return spool.Verdict{Blocked: fmt.Errorf("message %s: %w", e.ID, blocked)}
	}
	return spool.Verdict{}
}

// revoke reports whether the publisher of an entry has lost its permission. That decision is final.
func (p *duePage) revoke(e spool.Entry) bool {
	drop := p.Server.Revocation(e.Message)
	if drop != nil {
		p.revoked[e.Number] = drop
	}
	return drop != nil
}

// checkDisk returns the bytes that a message adds to a tenant's share of a disk that is short, and an error if the page then exceeds it.
func (p *duePage) checkDisk(m *mqtt.Message) (growth int64, err error) {
	if !p.tenant || !p.Ledger.DiskIsShort(p.mountpoint) {
		return 0, nil
	}
	growth = int64(max(0, p.Router.RecordedBytes(m)-m.Size())) // the space of the entry becomes free
	return growth, p.Ledger.CheckDisk(p.mountpoint, ledger.Mountpoint(p.mountpoint), p.growth+growth)
}

// checkReceivers counts the deliveries of a message. It returns an error if its publisher would be refused for their number or for a queue.
func (p *duePage) checkReceivers(m *mqtt.Message) error {
	checked := p.tenant && m.QoS > mqtt.AtMostOnce
	if checked {
		if err := p.Server.CheckFanout(m, p.matches); err != nil {
			return err
		}
	}
	receivers := p.Router.Fanout(m, p.matches)
	p.deliveries += receivers
	if !checked {
		return nil
	}
	err := p.Server.CheckQueues(m, p.matches)
	if p.matches.Admitted() {
		p.admitted += int64(receivers * m.Size())
		p.matches = new(router.Batch)
	}
	return err
}

// PublishDue publishes some of the entries of a lane, in the commit that removes them, and returns
// their number. Those that their publisher may no longer publish are dropped. Expiry intervals begin now.
// It waits for the commits of the lane's tenant. It returns an error while the node could not acknowledge a client's message,
// or while the next message would take the tenant beyond its share of the disk. A message whose publisher would be refused for a queue or
// for the number of its receivers is blocked, see spool.Lane.Blocked.
func (n *Node) PublishDue(ctx context.Context, lane *spool.Lane) (int, error) {
	b := n.broker
	account := b.Tenants.Of(lane.Mountpoint)
	err := n.beginDue(ctx, account)
	if err != nil {
		return 0, err
	}
	endTurn := sync.OnceFunc(account.EndTurn)
	defer endTurn()
	page := &duePage{Broker: b, mountpoint: lane.Mountpoint, tenant: account != nil, matches: new(router.Batch), revoked: map[uint64]func(){}}
	published := 0
	var pause time.Duration
	err = lane.Release(time.Now(), page.judge, func(due []spool.Entry, removal *store.Batch) error {
		now, batch := time.Now(), router.Batch{Store: *removal, Checked: page.tenant}
		for i := range due {
			if drop := page.revoked[due[i].Number]; drop != nil {
				drop()
				continue
			}
			m := *due[i].Message
			if !b.Server.Redeem(&m) {
				continue
			}
			m.ID = 0
			if !m.Expires.IsZero() {
				m.Expires = m.Expires.Add(now.Sub(due[i].Due))
			}
			pause = b.Server.Pace(m.Mountpoint, m.Size())
			b.Router.PublishViaHandoff(now, &m, &batch)
			published++
		}
		// Only this store is awaited: a slow node must not hold back the next messages.
		committed := make(chan error, 1)
		batch.Store.Then(func(err error) { committed <- err })
		batch.Submit(b.Router, b.Store, func(error) {})
		endTurn()
		batch.Flush(now, b.Router)
		return <-committed
	})
	endTurn()
	retry.Sleep(ctx, pause)
	if published == 0 {
		return 0, cmp.Or(err, page.noDisk)
	}
	return published, err
}

// Dial opens the connection of a trusted client for a plugin that speaks MQTT 5.0 itself, for example to keep a
// persistent session. name is shown as its listener. hooks narrow what the client may do: they implement interfaces of
// package hook, replace all plugins, and must not block. Dial fails before the node is ready.
func (n *Node) Dial(name, mountpoint string, hooks any) (net.Conn, error) {
	return n.broker.DialTrusted(name, mountpoint, hooks)
}

// Session returns the subscriptions of a session of this node, and the number of its queued and in-flight messages.
func (n *Node) Session(key mqtt.SessionKey) (subscriptions []mqtt.Subscription, messages int) {
	c := n.broker.Registry.Get(key)
	if c == nil {
		return nil, 0
	}
	info, _ := c.Info(true)
	for _, s := range info.Subscriptions {
		subscriptions = append(subscriptions, s)
	}
	return subscriptions, info.Queued + info.Inflight
}

// Retained returns the retained messages that match a valid filter, in the order of their topics. They are read-only.
// One that changes meanwhile may be missed.
func (n *Node) Retained(mountpoint, filter string) iter.Seq[*mqtt.Message] {
	return func(yield func(*mqtt.Message) bool) {
		var page []*mqtt.Message
		var cursor retain.Cursor
		for more := true; more; {
			page, cursor, more = n.broker.Router.Retained().Page(time.Now(), mountpoint, filter, cursor, 256, page[:0])
			for _, m := range page {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// RetainedMessage returns the retained message of a topic name, or nil. It is read-only. It does not block, and may be
// called while a message is routed.
func (n *Node) RetainedMessage(mountpoint, topic string) *mqtt.Message {
	if m := n.broker.Router.Retained().Get(mountpoint, topic); m != nil && (m.Expires.IsZero() || !m.Expired(time.Now())) {
		return m
	}
	return nil
}

// MayRetain reports whether there is room for a retained message. It does not block.
func (n *Node) MayRetain(m *mqtt.Message) bool { return n.broker.Router.Retained().Refuses(m) == nil }

// NextRetainedBranch walks one level of the tree of retained topics, see retain.Store.NextBranch. It does not block.
func (n *Node) NextRetainedBranch(mountpoint, prefix string, behind *string, limit int) (b retain.Branch, ok bool) {
	return n.broker.Router.Retained().NextBranch(time.Now(), mountpoint, prefix, behind, limit)
}

// statePrefix begins the names of the records of SaveState.
const statePrefix = "N"

// LoadState returns what SaveState has stored, or nil. It may block for the disk.
func (n *Node) LoadState(key string) ([]byte, error) {
	return store.ReadRecord(n.broker.Store, statePrefix+key)
}

// SaveState keeps a small value in the store of this node, and returns the result of the commit. An empty value
// deletes it. key should begin with the name of the plugin. The value fails over with the node, but does not move when
// the node leaves, and is not restored from a backup. The caller must not change it afterwards.
func (n *Node) SaveState(key string, value []byte) error {
	b := store.Batch{Sync: true}
	if len(value) == 0 {
		b.DropRecord(statePrefix + key)
	} else {
		b.PinRecord(statePrefix+key, value)
	}
	done := make(chan error, 1)
	b.Submit(n.broker.Store, func(err error) { done <- err })
	return <-done
}

// Others returns the sorted names of the other members of the cluster, including unreachable ones.
func (n *Node) Others() []string {
	if p := n.peers.Load(); p != nil {
		return (*p).Others()
	}
	return nil
}

// Call sends a request to Service.Serve on another node, wherever that runs, and returns its answer. The error is
// ErrNoService, that of ctx, or has the text of the other side's error. If it wraps admin.ErrUnreachable, the request
// may or may not have had an effect.
func (n *Node) Call(ctx context.Context, node, service string, request []byte) ([]byte, error) {
	p := n.peers.Load()
	if p == nil {
		return nil, fmt.Errorf("%w: this node has no cluster", admin.ErrUnreachable)
	}
	answer, served, err := (*p).Call(ctx, node, service, request)
	if err == nil && !served {
		return nil, ErrNoService
	}
	if err != nil && strings.HasSuffix(err.Error(), ErrServicePaused.Error()) { // only its text crosses the link
		return nil, ErrServicePaused
	}
	return answer, err
}

// Forward moves the oldest entries of a spool, about 2 MB at most, to the end of the spool named into on another node. The limits of that
// spool apply. It is called from Service.Run, for one spool at a time, instead of consuming it.
//
// Each entry arrives once and in order, also if either node fails. After an error, some entries may have left the spool and not
// arrived yet. They are sent in the background, or return to the end of this node's spool named into if the other node is removed.
func (n *Node) Forward(ctx context.Context, from *spool.Spool, node, into string) error {
	p := n.peers.Load()
	if p == nil {
		return fmt.Errorf("%w: this node has no cluster", admin.ErrUnreachable)
	}
	return (*p).Forward(ctx, from, node, into)
}

// CallBytes returns about the memory that a call with a request or answer of a size needs on each of the two nodes: a goroutine,
// and the data in its encoded and its decoded form.
func (*Node) CallBytes(size int) int64 { return 8<<10 + 3*int64(size) }

// ChargeCall charges CallBytes to the principal for which Service.Serve works, until the answer is sent. ctx is that of Serve.
// Nothing is refused: the calling node must bound its calls, for example by reserving as much.
func (n *Node) ChargeCall(ctx context.Context, who mqtt.Principal, size int) {
	hold := n.Ledger().Pool(ledger.Budget{Name: "served_calls", Resource: ledger.Memory}).Hold(who)
	hold.Charge(n.CallBytes(size))
	context.AfterFunc(ctx, hold.Close)
}

// tapLocked configures the spools of all services, and connects them with the router.
func (n *Node) tapLocked() error {
	if n.stopped { // its spools are fed until its last client has gone
		return nil
	}
	var taps, observers []router.Tap
	var interceptors []router.Interceptor
	var clients []lifecycle.Observer
	var names []string
	downstream := func(m *mqtt.Message) error { return n.broker.Router.TapRefuses(m, &router.Batch{}) }
	for _, name := range slices.Sorted(maps.Keys(n.services.byName)) {
		x := n.services.byName[name]
		names = append(names, x.names()...)
		for _, c := range x.Spools {
			s, err := n.spools.Configure(&c)
			if err != nil {
				return err
			}
			taps = append(taps, router.Tap{Mountpoint: c.Mountpoint, Filters: c.Filters, Accept: c.Accept, To: s})
		}
		interceptors = append(interceptors, x.Interceptors...)
		if x.Clients != nil {
			clients = append(clients, x.Clients(n))
		}
		for _, c := range x.Logs {
			s, err := n.spools.ConfigureLog(&c)
			if err != nil {
				return err
			}
			taps = append(taps, router.Tap{Mountpoint: c.Mountpoint, Filters: c.Filters, To: s})
		}
		for _, o := range x.Observers {
			observers = append(observers, router.Tap{Mountpoint: o.Mountpoint, Filters: []string{o.Filter}, Observe: o.Observe})
		}
		for _, c := range x.Schedules {
			s, err := n.spools.ConfigureSchedule(c, downstream)
			if err != nil {
				return err
			}
			taps = append(taps, router.Tap{Prefix: c.Prefix, Closed: c.Closed, To: s})
		}
	}
	if n.services.reloads > 0 && n.fed != nil {
		taps, names = n.fed, append(names, n.configured...)
		slices.Sort(names)
		names = slices.Compact(names)
	}
	n.fed = taps
	n.broker.Router.SetTaps(slices.Concat(taps, observers), interceptors...)
	n.Lifecycle().Observe(clients)
	n.setFeedsLocked()
	for _, name := range n.configured {
		if !slices.Contains(names, name) {
			n.spools.Unconfigure(name)
		}
	}
	n.configured = names
	return nil
}

// update changes the state of the node, and starts or ends its services accordingly.
func (n *Node) update(change func()) {
	n.services.mu.Lock()
	defer n.services.mu.Unlock()
	change()
	n.runLocked()
}

// runLocked ends the runs that are out of date, and starts those that are missing.
func (n *Node) runLocked() {
	active := func(x *service) bool { return n.ready && !n.stopped && (!n.paused || x.RunsWhileLeaving) }
	for name, r := range n.runs {
		next := n.services.byName[name]
		if !active(r.service) || next == nil || next != r.service && n.services.reloads == 0 || r.service.retired {
			r.cancel()
		}
	}
	if n.services.reloads > 0 { // a service must not run before its spools are fed
		return
	}
	for name, x := range n.services.byName {
		if previous := n.runs[name]; active(x) && !x.retired && (previous == nil || previous.ctx.Err() != nil) {
			n.runs[name] = n.start(x, previous)
		}
	}
}

// start runs a service once the previous run, which may be nil, is done.
func (n *Node) start(x *service, previous *run) *run {
	r := &run{service: x, began: make(chan struct{}), done: make(chan struct{})}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	n.broker.Go(func() {
		defer close(r.done)
		if previous != nil {
			<-previous.done
		}
		close(r.began)
		if x.Clients != nil {
			n.broker.Registry.TrackConnected()
		}
		if x.Run != nil && r.ctx.Err() == nil {
			x.Run(r.ctx, n)
		}
		<-r.ctx.Done()
		r.serving.Wait()
	})
	return r
}

// Control is the access of the cluster to a Node.
type Control struct{ node *Node }

// Control returns the access of the cluster to the node of b.
func (b *Broker) Control() Control { return Control{b.Node} }

// Spools returns all spools of the node.
func (c Control) Spools() *spool.Set { return c.node.spools }

// Connect sets the other nodes, before the node is ready.
func (c Control) Connect(p Peers) { c.node.peers.Store(&p) }

// Pause ends the services of the node, except those with Service.RunsWhileLeaving, and waits for them, or returns the error of ctx. Their spools are still fed.
func (c Control) Pause(ctx context.Context) error {
	n := c.node
	var ending []*run
	n.update(func() { n.paused, ending = true, slices.Collect(maps.Values(n.runs)) })
	return awaitRuns(ctx, slices.DeleteFunc(ending, func(r *run) bool { return r.service.RunsWhileLeaving }))
}

// Resume undoes Pause.
func (c Control) Resume() { c.node.update(func() { c.node.paused = false }) }

// Serve answers a Node.Call of another node. served is false if the service does not run. err is then nil or ErrServicePaused.
func (c Control) Serve(ctx context.Context, from, service string, request []byte) (answer []byte, served bool, err error) {
	n := c.node
	n.services.mu.Lock()
	r := n.runs[service]
	if r == nil || r.ctx.Err() != nil || r.service.Serve == nil {
		if r != nil && n.paused && !r.service.RunsWhileLeaving {
			err = ErrServicePaused
		}
		n.services.mu.Unlock()
		return nil, false, err
	}
	r.serving.Add(1) // runs are cancelled under the lock, so Wait has not been called
	n.services.mu.Unlock()
	defer r.serving.Done()
	ctx, cancel := context.WithCancel(ctx) // the caller ends it when the answer is sent
	defer context.AfterFunc(r.ctx, cancel)()
	select {
	case <-r.began:
	case <-ctx.Done():
		return nil, false, nil
	}
	answer, err = r.service.Serve(ctx, n, from, request)
	return answer, true, err
}

type nodeKey struct{}

// WithNode returns the context for a command with admin.Command.PerNode that is about n.
func WithNode(ctx context.Context, n *Node) context.Context {
	return context.WithValue(ctx, nodeKey{}, n)
}

// NodeOf returns the node that a command is about: that of WithNode, or else that of b.
func (b *Broker) NodeOf(ctx context.Context) *Node {
	if n, ok := ctx.Value(nodeKey{}).(*Node); ok {
		return n
	}
	return b.Node
}
