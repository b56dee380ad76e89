package migrator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// Migrator is this node's part in all migrations. Sessions are named as by format.SessionName. Safe for concurrent
// use.
type Migrator struct {
	// Wills is wills.Wills. Set before Start.
	Wills interface {
		AwaitExpected(client string)
		Flush(client string) bool
		Discard(mqtt.SessionKey)
	}
	// RoutesStale is routes.Remote.Stale. Set before Start.
	RoutesStale func() bool
	// Opened is closed when clients can register. Set before Start.
	Opened <-chan struct{}
	// RemovalPending is recovery.Recovery.RemovalPending. Set before Start.
	RemovalPending func() bool

	// Drain takes the subscriptions of a session of an earlier generation that is here, or was. It calls withdraw
	// when they are in the store and the routing table, to remove their previous subscriber. Of a session that was
	// here, old has only the generation. Set before Start.
	Drain func(client string, old table.Facts, subs []mqtt.Subscription, withdraw func())

	node       *local.Node
	table      *table.Table
	members    *members.Members
	calls      *call.Calls
	transfers  *transfer.Transfers
	copying    transfer.Turns // of large queues
	forwarding transfer.Turns // of a tenant's remainders
	memory     *ledger.Pool   // see HoldMemory
	recording  *ledger.Pool   // of session.recorded
	departures fair.Gate      // see reservation
	stopping   atomic.Bool
	revision   atomic.Int64 // of the membership that the state machine has
	holds      atomic.Int64 // sessions that were replaced, and still take messages

	mu       sync.Mutex
	machine  *migration.Machine
	sessions map[string]*session            // those that are migrating, or have migrated recently
	marks    map[markKey]*migration.Message // those that wait, with their successors; see beginMark
	notices  map[noticeKey]*notice
	storms   map[transfer.Lane]*storm
	windows  map[transfer.Lane]window
	// remainders has the backlogs that this node stores for sessions that have left, by the ID of the migration.
	remainders map[uint64]*remainder
	// orphans has the messages for the sessions of removed nodes, by session.
	orphans map[string][]*remainder
	lost    lostSessions
	// releasing is the number of remainders that were taken from orphans, and are being forwarded.
	releasing int
	released  map[string]*orphanQueue // by tenant; "" = all other mountpoints
	// appended is the number of the last entry that was appended to any of these.
	appended uint64
	// admitted has the clients between the answer of Connect and Attached, which closes the channel.
	admitted map[string]chan struct{}
}

// New reads what the store has of migrations. It must be called before sessions are restored.
func New(n *local.Node, tb *table.Table, peers *members.Members, calls *call.Calls, transfers *transfer.Transfers) (*Migrator, error) {
	m := &Migrator{node: n, table: tb, members: peers, calls: calls, transfers: transfers, sessions: map[string]*session{},
		storms: map[transfer.Lane]*storm{}, windows: map[transfer.Lane]window{}, admitted: map[string]chan struct{}{},
		remainders: map[uint64]*remainder{}, orphans: map[string][]*remainder{}, notices: map[noticeKey]*notice{},
		appended: uint64(membership.FirstSeq(n.Incarnation)), marks: map[markKey]*migration.Message{}, released: map[string]*orphanQueue{},
		memory: n.MemoryPool("migrations", 8), recording: n.MemoryPool("migration_messages", 8)}
	m.departures.Pool = transfer.TenantPool(n, "migration_records", 32)
	records, err := readRecords(n)
	if err != nil {
		return nil, err
	}
	m.machine = migration.New(n.Self, n.LastID(), m.has, records)
	for client := range records {
		m.get(client)
	}
	if err := errors.Join(m.readBacklogs(), m.readRemainders()); err != nil {
		return nil, err
	}
	tb.Watch(m.watch)
	transfers.SetPool(transfer.TenantPool(n, "migration_pages", 32))
	transfers.Hold(transfer.Backlog, m.servePage)
	calls.Handle(call.Wanted, m.serveWanted)
	calls.Handle(call.Fit, m.serveFit)
	calls.Handle(call.Queue, m.sendQueue)
	return m, nil
}

// HoldMemory charges the tenant of a session with bytes that are kept for it outside the registry. It returns nil if there is no tenant.
func (m *Migrator) HoldMemory(client string, bytes int64) *ledger.Hold {
	mountpoint := format.ParseSession(client).Mountpoint
	if m.node.Registry.Tenants.Of(mountpoint) == nil {
		return nil
	}
	hold := m.memory.Hold(ledger.Mountpoint(mountpoint))
	hold.Charge(bytes)
	return hold
}

// goroutineBytes is about the memory of a goroutine that waits for a backlog.
const goroutineBytes = 8 << 10

// has reports whether a session is here and belongs to this node. Called with the lock held.
func (m *Migrator) has(client string) bool {
	s := m.sessions[client]
	return (s == nil || !s.arriving && s.replacing == 0) && m.node.Registry.Get(format.ParseSession(client)) != nil
}

// get returns a session, which it adds if necessary. Called with the lock held.
func (m *Migrator) get(client string) *session {
	s := m.sessions[client]
	if s == nil {
		s = &session{migrator: m, name: client, key: format.ParseSession(client)}
		m.sessions[client] = s
	}
	return s
}

// knows reports whether a session is here, on its way here, or has left recently.
func (m *Migrator) knows(client string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.Owns(client) || m.machine.State(client).Known
}

// Owns reports whether a session belongs to this node, even if it is about to migrate.
func (m *Migrator) Owns(client string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.Owns(client)
}

// Stays reports whether a session belongs to this node, and no other node wants it.
func (m *Migrator) Stays(client string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.Owns(client) && !m.machine.State(client).Wanted
}

// Left reports whether a session has migrated to another node, and its messages still come here.
func (m *Migrator) Left(client string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.State(client).Left
}

// Yielding reports whether another node has asked for a client's session.
func (m *Migrator) Yielding(client string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[client]
	return s != nil && s.state.Wanted
}

// Count returns the number of sessions that are migrating, have migrated recently or have a backlog here, and the number
// of those that other nodes want now, or whose messages are about to switch to them.
func (m *Migrator) Count() (all, wanted int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.sessions {
		if s.state.Wanted || s.state.Left && (s.working || time.Since(s.left) < local.Patience) {
			wanted++
		}
	}
	return len(m.sessions) + len(m.remainders), wanted
}

// Stopping has this node begin no further migrations to other nodes. A migration that a stop interrupts leaves its
// client waiting.
func (m *Migrator) Stopping() { m.stopping.Store(true) }

// event gives the state machine an event about one client, or about all if client is "".
func (m *Migrator) event(client string, f func(machine *migration.Machine) []migration.Effect) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applyEffects(client, f(m.machine))
}

// applyEffects begins to carry out the effects of such an event. Called with the lock held.
func (m *Migrator) applyEffects(client string, effects []migration.Effect) {
	for i := range effects {
		m.get(effects[i].Client).add(&effects[i])
	}
	if client != "" {
		m.get(client).follow()
		return
	}
	for _, s := range m.sessions {
		s.follow()
	}
}

// Members is called with the nodes of the cluster when they change.
func (m *Migrator) Members(nodes []membership.Node) {
	m.event("", func(machine *migration.Machine) []migration.Effect { return machine.Members(nodes) })
}

// Removing is migration.Machine.Removing.
func (m *Migrator) Removing(n membership.Node) {
	m.event("", func(machine *migration.Machine) []migration.Effect { return machine.Removing(n) })
}

// Revision returns that of the last SetRevision.
func (m *Migrator) Revision() int64 { return m.revision.Load() }

// SetRevision is called with the revision of the membership, after Members has been called for it.
func (m *Migrator) SetRevision(revision int64) { m.revision.Store(revision) }

// Link is called when a link has opened or ended.
func (m *Migrator) Link(n membership.Node, open bool) {
	m.event("", func(machine *migration.Machine) []migration.Effect {
		if open {
			return machine.Linked(n)
		}
		return machine.Severed(n)
	})
}

// ErrNewer refuses a connection for a newer one of the same client.
var ErrNewer = errors.New("cluster: superseded by a newer connection of the client")

// Wait is a connection that waits for its session.
type Wait struct {
	session  *session
	then     func(error)
	began    time.Time
	resumes  bool
	bypassed bool
	named    membership.Node // the owner that Connect or Follow has last asked
	followed gossip.Stamp    // of the last ownership record that absent has followed
}

// Connect brings the session of a client here. owner is the node that has claimed it, 0 = none. then is called once,
// from any goroutine. Without an error the registry has the session, if there is one, and keeps it until Attached. The
// result is nil if then has been called already. A client has one Wait at a time. resumes is set for a connection without clean start, to
// which the quota of its tenant applies.
func (m *Migrator) Connect(client string, owner membership.Node, resumes bool, then func(error)) *Wait {
	m.mu.Lock()
	if m.sessions[client] == nil && (owner == 0 || owner == m.node.Self) {
		m.admitted[client] = make(chan struct{})
		m.mu.Unlock()
		then(nil)
		return nil
	}
	defer m.mu.Unlock()
	s := m.get(client)
	s.wait = &Wait{session: s, then: then, began: time.Now(), resumes: resumes, named: owner}
	m.applyEffects(client, m.machine.Connect(client, owner))
	return s.wait
}

// Attached is called when a connection that was admitted has its session, or has failed.
func (m *Migrator) Attached(client string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.admitted[client]; c != nil {
		close(c)
		delete(m.admitted, client)
	}
	if s := m.sessions[client]; s != nil {
		s.follow()
	}
}

// Progress describes a Wait.
type Progress struct {
	Over  bool            // then has been called
	Owner membership.Node // that is asked for the session; 0 = this node has to do the rest
	// Answered is when that node last answered about any session. It may have thousands to move before this one.
	Answered time.Time
	Pinned   bool // see migration.State
	Copying  bool // likewise
	// HoldsShared says that Discard could lose messages for share groups, until Owner has answered.
	HoldsShared bool
}

// Progress returns how far the migration is.
func (w *Wait) Progress() Progress {
	s, m := w.session, w.session.migrator
	m.mu.Lock()
	defer m.mu.Unlock()
	return Progress{s.wait != w, s.state.From, m.windows[s.lane(s.state.From)].answered, s.state.Pinned, s.state.Copying, s.holdsShared()}
}

// Follow asks the node of a newer ownership record, if the node that was asked is unreachable. That node may have failed
// just after it had released the session.
func (w *Wait) Follow() {
	s, m := w.session, w.session.migrator
	c := m.table.Lookup(s.name)
	owner := m.Owner(c)
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.wait == w && owner != 0 && owner != w.named && owner != s.state.From {
		m.applyEffects(s.name, m.machine.Redirect(s.name, owner))
		if s.state.From == owner {
			w.named = owner
		}
	}
}

// Refuse ends the wait with an error, and the migration unless it is prepared.
func (w *Wait) Refuse(err error) {
	w.session.locked(func() { w.refuseLocked(err) })
}

func (w *Wait) refuseLocked(err error) {
	if s, m := w.session, w.session.migrator; s.wait == w {
		s.wait = nil
		m.applyEffects(s.name, m.machine.Cancel(s.name))
		m.node.Go(func() { w.then(err) })
	}
}

// Receive takes a frame of kind link.Migration. The message waits until this node has reached its marks and its revision.
// An Ask for a session that has expired waits until that has ended.
func (m *Migrator) Receive(from membership.Node, frame []byte) error {
	msg, err := migration.ParseMessage(frame)
	if err != nil {
		return err
	}
	marks, revision := table.Marks(msg.Payload().Marks), msg.Payload().Revision
	if msg.Type == migration.Announce && !msg.Recover && (msg.Node == m.node.Self || m.members.Peer(msg.Node) != nil) {
		revision = 0 // the Mark can be sent
	}
	key := format.ParseSession(msg.Client)
	overdue := msg.Type == migration.Ask && m.node.Registry.Overdue(time.Now(), key)
	if len(marks) == 0 && m.revision.Load() >= revision && !overdue {
		m.message(from, msg)
		return nil
	}
	m.node.Go(func() {
		if overdue {
			m.node.Registry.Expire(time.Now(), key)
		}
		if msg.Type == migration.Announce && !m.awaitRevision(m.node.Context, revision) { // nothing would repeat it
			return
		}
		if msg.Type == migration.Ready && !m.awaitMembers(msg) {
			return
		}
		ctx, cancel := context.WithTimeout(m.node.Context, time.Minute) // the next link repeats it
		defer cancel()
		if !m.awaitRevision(ctx, revision) {
			return
		}
		await := m.table.Await
		if msg.Type == migration.Release { // its only effect is a commit
			await = m.table.SubmitAhead
		}
		err := await(ctx, from, marks)
		if msg.Type != migration.Announce || err == nil && m.awaitLiveRoutes(ctx, from, msg.Payload().Volatile) {
			m.message(from, msg)
		}
	})
	return nil
}

// awaitRevision waits until this node knows the members of a revision. It returns false if ctx ends first.
func (m *Migrator) awaitRevision(ctx context.Context, revision int64) bool {
	for m.revision.Load() < revision {
		if !m.node.Sleep(ctx, retryFetch) {
			return false
		}
	}
	return true
}

// awaitMembers is awaitRevision for a Ready. If that takes long, it refuses the client, which can continue at another node.
func (m *Migrator) awaitMembers(ready *migration.Message) bool {
	ctx, cancel := context.WithTimeout(m.node.Context, m.node.Config.TakeoverTimeout+m.node.Replication.FailoverAfter)
	defer cancel()
	if m.awaitRevision(ctx, ready.Payload().Revision) {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[ready.Client]
	if s == nil || s.wait == nil || !m.machine.Asks(ready.Client, ready.ID) {
		return true // no client waits for it
	}
	s.wait.refuseLocked(errUnknownMembers)
	return false
}

var errUnknownMembers = fmt.Errorf("cluster: %w, or cannot come here: this node has not learned of a change of the members; "+
	"restore its connection to etcd", registry.ErrUnreachable)

// awaitLiveRoutes waits until the router has the live routes of a node, up to a position in its volatile log. It returns false
// if ctx ends first.
func (m *Migrator) awaitLiveRoutes(ctx context.Context, of membership.Node, upTo gossip.Seq) bool {
	if m.table.ReachVolatile(ctx, of, upTo) != nil {
		return false
	}
	for {
		m.table.Lock()
		active := !m.members.IsGone(of) && !m.RoutesStale()
		m.table.Unlock()
		if active || !m.node.Sleep(ctx, retryFetch) {
			return active
		}
	}
}

// message takes a message of package migration, also one of this node.
func (m *Migrator) message(from membership.Node, msg *migration.Message) {
	if msg.Type == migration.Ask {
		if c := m.node.Registry.Get(format.ParseSession(msg.Client)); c != nil && m.stopping.Load() && c.Persistent() {
			return // the next incarnation is asked again
		} else if c != nil && (m.superseded(c, msg) || m.overtaken(msg)) {
			refusal := migration.Message{Type: migration.Refused, Client: msg.Client, ID: msg.ID}
			m.members.Peer(from).Send(link.Migration, refusal.Marshal())
			return
		}
	}
	if msg.Type == migration.Mark {
		m.receiveMark(from, msg, nil)
		return
	}
	m.event(msg.Client, func(machine *migration.Machine) []migration.Effect {
		owner := transfer.Lane{Node: from, Mountpoint: format.ParseSession(msg.Client).Mountpoint}
		if w, asked := m.windows[owner]; asked && (msg.Type == migration.Ready || msg.Type == migration.Moved) {
			w.answered = time.Now()
			m.windows[owner] = w
		}
		return machine.Receive(from, msg)
	})
}

// overtaken reports whether an Ask was held up in its link, and a later one is being served.
func (m *Migrator) overtaken(ask *migration.Message) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.get(ask.Client)
	if s.state.Wanted && ask.Number < s.asked {
		return true
	}
	s.asked = ask.Number
	return false
}

// heldUp is far more than the cluster clocks of linked nodes differ.
const heldUp = 500 * time.Millisecond

// superseded reports whether a client has connected here since the connection of an Ask began to wait: while the link was
// down, or while the Ask was held up in it.
func (m *Migrator) superseded(c *registry.Client, ask *migration.Message) bool {
	i, ok := c.Info(false)
	if !ok || !i.Online {
		return false
	}
	age := time.Since(i.Started) // negative if the clock was set back
	return age >= 0 && age < ask.Payload().Waited || m.table.Lookup(ask.Client).Connected.Sub(gossip.Clock(ask.Number)) > heldUp
}

// Owner returns the node to ask for a session with an ownership record, 0 if there is no session. One without expiry
// has ended with the link to its node.
func (m *Migrator) Owner(c table.Ownership) membership.Node {
	if p := m.members.Peer(c.Node); c.Node != m.node.Self && (p == nil || c.Volatile && !p.Up()) {
		return 0
	}
	return c.Node
}
