package migrator

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// session is one that is migrating, or has migrated recently. It implements registry.Transit.
type session struct {
	migrator *Migrator
	name     string
	key      mqtt.SessionKey

	// Guarded by Migrator.mu:
	state        migration.State // as of the last event
	steps        []*step
	turn         turn
	working      bool  // a goroutine carries out steps
	wait         *Wait // nil = no connection waits
	arriving     bool  // the registry's session is on its way here
	granted      bool  // its owner has released that session, so the copy will not be deleted
	copiedShared bool  // the last copy of its queue to this node has messages for share groups
	reportedBusy bool  // the registry was told that the session is busy
	subscribed   bool  // a step for changed subscriptions is pending
	failed       bool  // a commit of a step has failed
	replacing    int   // steps of replace.go that are pending
	// generation is that of the session that has left, or is about to.
	generation          gossip.Clock
	recordingDeliveries bool // another node wants the session, so its deliveries are recorded
	recorded            []recordedDelivery
	recordedMemory      *ledger.Hold     // nil outside a tenant
	last                recordedDelivery // of the message that the session takes now, without Queued
	// backlog has the parts of the queue that earlier owners store; nil = none. A change replaces the pointer.
	backlog  *migration.Backlog
	fetching bool       // a goroutine fetches the backlog
	staying  *remainder // what stays here if the session leaves by the migration that has last copied the queue
	// epoch is above the session's generation and its last clean start, as of its last Ready.
	epoch     gossip.Clock
	left      time.Time // when the session was last released
	asked     uint64    // Number of the latest Ask
	counted   bool      // by local.Node.CountMigrated
	postponed bool      // the members are not asked to switch yet
	onResume  []func()  // called when they are
	decided   decisions
	switched  chan struct{} // closed when migration.Machine.Switching ends; nil = not awaited

	reservation *reservation // nil unless a large record is leaving

	// What steps keep for later ones. Owned by the goroutine that carries out steps:
	attached   bool                // the registry's client has the session as its Transit
	claim      table.Ownership     // of the old owner, while the session arrives
	emptyQueue *migration.Message  // the answer to Fetch, if the Ready implies it
	offered    *migration.Backlog  // what the old owner has not copied, until the session is prepared
	client     *registry.Client    // that arrives
	former     *registry.Client    // the subscriber for a session that has left,
	subs       []mqtt.Subscription // and its subscriptions
	subsEpoch  uint64              // see resubscribe
}

// Epoch returns the generation to give to Salvage for a message that is for a session as it is now. Any later clean start discards the message.
func Epoch(f table.Facts) gossip.Clock { return max(f.Generation, f.Cleared) + 1 }

// recordedDelivery is a message that the session has queued while it was leaving, with the path on which it came.
type recordedDelivery struct {
	mqtt.Queued
	migration.Delivery
	afterRelease bool // it came after the state machine had given the session away, so By is set for the next owner
}

// step is an effect, or other work that has to keep its order with effects.
type step struct {
	*migration.Effect        // nil if do is set
	record            []byte // of an entry; nil = it is deleted
	do                func(w *worker)
	wait              *Wait // that of the session when the step was added
}

// add adds the step for an effect. Called with the lock held.
func (s *session) add(e *migration.Effect) {
	if e.Do == migration.Own {
		s.granted = true
		s.postponeInStorm()
	}
	if s.postponed && e.Do == migration.Send && e.Message.Type == migration.Announce {
		return
	}
	if e.Do == migration.Send && e.Message.Type == migration.Subscribed {
		s.addNotice(e.To, e.Message)
		return
	}
	st := step{Effect: new(*e)}
	st.Message.Paths, st.Record = maps.Clone(e.Message.Paths), migration.Record{}
	st.Message.Former = slices.Clone(e.Message.Former)
	if e.Do.Entry() && !e.Record.Idle() {
		st.record = e.Record.Append(nil)
	}
	if e.Do == migration.Leave {
		s.left = time.Now()
	}
	if e.Do == migration.Disconnect {
		s.stopRecording()
		s.recordingDeliveries = true
	}
	if e.Do == migration.Send && e.Message.Type == migration.Ask {
		s.ask(st)
	} else {
		s.push(st)
	}
}

// push adds a step. Called with the lock held.
func (s *session) push(st step) {
	st.wait = s.wait
	s.steps = append(s.steps, &st)
	if !s.working {
		s.working = true
		s.migrator.node.Go(s.work)
	}
}

// follow adds the steps for a new state, and forgets a session that is at rest. Called with the lock held.
func (s *session) follow() {
	machine := s.migrator.machine
	state := machine.State(s.name)
	if state.From != s.turn.owner || state.Pinned { // a pinned session may wait until a fault ends
		s.endTurn()
	}
	if s.state.Copying && !state.Copying && !state.Came {
		s.push(step{do: (*worker).cancelArrival})
	}
	if s.state.Left && !state.Left {
		s.push(step{do: (*worker).removeFormer})
	}
	if s.state.Wanted && !state.Wanted && !state.Left {
		s.stopRecording()
	}
	if r := s.reservation; r != nil && r.id != state.ID {
		r.cancel()
		s.reservation = nil
	}
	if state.Came != s.counted {
		s.counted = state.Came
		s.migrator.node.CountMigrated(state.Came)
	}
	if s.switched != nil && !machine.Switching(s.name) {
		close(s.switched)
		s.switched = nil
	}
	s.state = state
	if s.reportedBusy && !s.busy() {
		s.reportedBusy = false
		s.push(step{do: (*worker).attach}) // the session may end again
	}
	switch {
	case s.working || state.Known || s.busy() || s.backlog != nil:
	case s.attached:
		s.push(step{do: (*worker).detach})
	default:
		s.stopRecording()
		delete(s.migrator.sessions, s.name)
	}
}

// busy reports whether the session must not end: a client waits for it, it has left, or this node has yet to claim it.
// Called with the lock held.
func (s *session) busy() bool {
	return s.frozen() || s.wait != nil || s.migrator.admitted[s.name] != nil
}

// holdsShared reports whether the copy of an arriving session may be the only one of messages for share groups. Only the old
// owner knows whether it has deleted its own, so they can be neither dropped nor passed on. Called with the lock held.
func (s *session) holdsShared() bool { return s.state.Prepared && s.copiedShared }

// worker carries out the steps of a session, one after the other.
type worker struct {
	migrator   *Migrator
	session    *session
	migrations registry.Migrations
	batch      store.Batch // what the next commit stores
}

func (s *session) worker() *worker {
	return &worker{migrator: s.migrator, session: s, migrations: s.migrator.node.Registry.Migrations()}
}

var commitStep = &step{do: func(w *worker) { _ = w.commit() }}

// work carries out steps until there are none. Entries share a commit, unless a step between them needs one.
func (s *session) work() {
	for w, m := s.worker(), s.migrator; ; {
		m.mu.Lock()
		if len(s.steps) == 0 && w.batch.Empty() {
			s.working, s.steps = false, nil
			s.follow()
			m.mu.Unlock()
			return
		}
		st := commitStep
		if len(s.steps) > 0 {
			st, s.steps = s.steps[0], s.steps[1:]
		}
		m.mu.Unlock()
		w.execute(st)
	}
}

// locked calls f with the lock held.
func (s *session) locked(f func()) {
	s.migrator.mu.Lock()
	defer s.migrator.mu.Unlock()
	f()
}

// commit stores the batch, and waits for it.
func (w *worker) commit() error {
	if w.batch.Empty() {
		return nil
	}
	err := w.migrator.node.Commit(&w.batch)
	w.batch.Reset()
	w.report(err)
	return err
}

// settle is commit, but it also fails if the store has ended with the commit of an earlier step.
func (w *worker) settle() error {
	var failed bool
	err := w.commit()
	w.session.locked(func() { failed = w.session.failed })
	if err == nil && failed {
		err = w.migrator.node.Commit(&store.Batch{})
	}
	return err
}

// report records and logs the error of a commit.
func (w *worker) report(err error) {
	if err != nil {
		w.session.locked(func() { w.session.failed = true })
	}
	if err != nil && !errors.Is(err, store.ErrFenced) {
		w.migrator.node.Log.Error("cluster: cannot store a change of a migrating session", "client_id", w.session.key.ClientID, "err", err)
	}
}

func (w *worker) execute(st *step) {
	if st.do != nil {
		st.do(w)
		return
	}
	if log := w.migrator.node.Log; log.Enabled(w.migrator.node.Context, slog.LevelDebug) {
		log.Debug("cluster: migration step", "client_id", w.session.key.ClientID, "step", st.Do, "to", st.To, "message", st.Message.Type,
			"move", st.Message.ID, "node", st.Message.Node, "number", st.Message.Number)
	}
	if st.Do.Entry() {
		w.setRecord(format.Migration, st.record)
	}
	switch st.Do {
	case migration.Send:
		w.send(st)
	case migration.Disconnect:
		w.migrator.Wills.AwaitExpected(w.session.name)
		w.disconnect()
	case migration.Leave:
		w.leave(st)
	case migration.Resubscribe:
		w.resubscribe(&st.Message)
	case migration.Subscribe:
		w.subscribe(&st.Message)
	case migration.Prepare:
		w.prepare(st.Effect)
	case migration.Drop: // in the same commit, since the session would be taken for this node's after a restart
		w.cancelArrival()
	case migration.Own:
		w.own()
	case migration.Admit:
		w.admit(st.wait)
	case migration.Refuse:
		w.answer(st.wait, ErrNewer)
	case migration.Absent:
		w.absent(st.wait, st.To)
	case migration.Timer:
		m, name := w.migrator, w.session.name
		time.AfterFunc(time.Second, func() {
			m.event(name, func(machine *migration.Machine) []migration.Effect { return machine.Expired(name) })
		})
	}
}

// attach makes the session the Transit of its client.
func (w *worker) attach() {
	w.session.attached = true
	w.migrations.SetTransit(w.session.key, w.session)
}

func (w *worker) detach() {
	w.session.attached = false
	w.migrations.SetTransit(w.session.key, nil)
}

// send sends a message of package migration. One that is not logged follows the commit of the entries before it.
func (w *worker) send(st *step) {
	m, msg := w.migrator, &st.Message
	var p migration.Payload
	switch {
	case st.After != 0:
		m.node.Go(func() { m.sendMark(st.After, st.To, msg) })
		return
	case msg.Type.Logged():
		m.sendDurably(st.To, msg, &w.batch)
		return
	case w.commit() != nil:
		return
	case msg.Type == migration.Fetch:
		w.fetch(st.To, msg.ID)
		return
	case msg.Type == migration.Ask:
		if !w.describeAsk(msg, &p) {
			return
		}
	case msg.Type == migration.Ready:
		if !m.Wills.Flush(w.session.name) || !w.describe(st, &p) {
			return
		}
		if len(msg.Former) > 0 { // the next owner relays the records of earlier owners with its ownership record
			nodes := []membership.Node{m.node.Self}
			for _, f := range msg.Former {
				nodes = append(nodes, f.Node)
			}
			p.Marks = m.table.Marks(nodes...)
		}
	case msg.Type == migration.Moved && msg.Node == 0:
		if !m.Wills.Flush(w.session.name) {
			return
		}
		c := m.table.Lookup(w.session.name)
		if c.Node == m.node.Self && !c.Volatile && m.node.Commit(&store.Batch{}) != nil { // the end of the session is not committed
			return
		}
		if c.Stamp.Node != 0 { // the other node may not know this ownership record yet
			p.Marks = m.table.Marks(c.Stamp.Node)
		}
	case msg.Type == migration.Release: // a member that joins learns the new routes from either of the two nodes
		m.table.Publish()
		p.Marks = m.table.Marks(m.node.Self)
	case msg.Type == migration.Announce && st.To != m.node.Self:
		m.table.Publish()
		p.Marks, p.Volatile, p.Revision = m.table.Marks(m.node.Self), m.table.VolatileMark(), m.revision.Load()
		if msg.Recover { // SetRevision may be yet to come
			p.Revision = m.node.Directory.View().Revision
		}
	}
	if st.To == m.node.Self {
		m.message(st.To, msg)
	} else {
		msg.Body = p
		m.members.Peer(st.To).Send(link.Migration, msg.Marshal())
	}
}

// sendDurably adds a message of package migration to b. It arrives behind the messages that were passed on before.
func (m *Migrator) sendDurably(to membership.Node, msg *migration.Message, b *store.Batch) {
	envelope := &mqtt.Message{Mountpoint: format.ParseSession(msg.Client).Mountpoint, Topic: "session", QoS: mqtt.ExactlyOnce, Payload: msg.Marshal()}
	m.members.Pass(time.Now(), to, peer.Address{Kind: peer.Control, Session: msg.Client}, envelope, mqtt.Delivery{QoS: envelope.QoS}, b)
}

// markKey is equal for the Marks of a session that wait for the same nodes, and answer the same incarnation of an owner.
type markKey struct {
	client                 string
	owner, earlier, member membership.Node
	run                    uint64
	recover                bool
}

// markBytes is about the memory of a waiting Mark and its successor, without their names.
const markBytes = 2 << 10

// beginMark reports whether no Mark with that key is waiting. Otherwise msg is to follow it, unless that of a later migration does:
// the owner ignores all others.
func (m *Migrator) beginMark(key markKey, msg *migration.Message) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, waits := m.marks[key]
	if !waits {
		m.marks[key] = nil
	} else if next == nil || int64(msg.ID-next.ID) >= 0 { // the IDs of a node grow, and may wrap around
		m.marks[key] = msg
	}
	return !waits
}

// endMark returns the Mark that is to follow, or nil.
func (m *Migrator) endMark(key markKey) *migration.Message {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer delete(m.marks, key)
	return m.marks[key]
}

// sendMark sends a Mark when the new owner and the earlier one have acknowledged all messages that were routed before.
func (m *Migrator) sendMark(owner, earlier membership.Node, msg *migration.Message) {
	key := markKey{msg.Client, owner, earlier, msg.Member, msg.Run, msg.Recover}
	if !m.beginMark(key, msg) {
		return
	}
	memory := m.HoldMemory(msg.Client, int64(markBytes+2*len(msg.Client)))
	for msg.Recover && m.RemovalPending() {
		if !m.node.Sleep(m.node.Context, retryFetch) {
			return
		}
	}
	mountpoint := format.ParseSession(msg.Client).Mountpoint
	msg.Number = max(msg.Number, m.node.Line(mountpoint)) // it is set for a member that has left
	after := func(n membership.Node, f func()) {
		if p := m.members.Peer(n); p != nil {
			p.AfterIn(mountpoint, f)
		} else {
			f()
		}
	}
	after(owner, func() {
		after(earlier, func() {
			memory.Close()
			if next := m.endMark(key); next != nil {
				defer m.node.Go(func() { m.sendMark(owner, earlier, next) })
			}
			if earlier == m.node.Self {
				m.message(earlier, msg)
				return
			}
			var b store.Batch
			m.sendDurably(earlier, msg, &b)
			b.Submit(m.node.Store, m.node.Committed)
		})
	})
}

// route adds subscriptions to the routing table, or removes them.
func (w *worker) route(c *registry.Client, subs []mqtt.Subscription, add bool) {
	for _, sub := range subs {
		if add {
			w.migrator.node.Router.Subscribe(w.session.key.Mountpoint, sub, c, true)
		} else {
			w.migrator.node.Router.Unsubscribe(w.session.key.Mountpoint, sub, c)
		}
	}
}

// subscriptionsPerTurn is how many subscriptions of a tenant's session are published at a time.
const subscriptionsPerTurn = 64

// inTurns calls add with parts of subs. Their records precede the messages of all tenants on a link, so a tenant's large session
// pauses for them as its SUBSCRIBE packets did.
func (w *worker) inTurns(subs []mqtt.Subscription, add func([]mqtt.Subscription)) {
	n, mountpoint := w.migrator.node, w.session.key.Mountpoint
	for len(subs) > subscriptionsPerTurn && n.Registry.Tenants.Of(mountpoint) != nil && !n.Stopped() {
		_ = n.InTenantTurn(n.Context, mountpoint, func() { // it fails only if the node has stopped
			add(subs[:subscriptionsPerTurn])
			w.migrator.table.Publish()
			subs = subs[subscriptionsPerTurn:]
		})
	}
	add(subs)
}
