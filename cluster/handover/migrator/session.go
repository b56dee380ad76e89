package migrator

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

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
	t    *Migrator
	name string
	key  mqtt.SessionKey

	// Guarded by Migrator.mu:
	state      migration.State // as of the last event
	steps      []step
	turn       turn
	working    bool  // a goroutine carries out steps
	wait       *Wait // nil = no connection waits
	arriving   bool  // the registry's session is on its way here
	held       bool  // the registry was told that the session is busy
	subscribed bool  // a step for changed subscriptions is pending
	failed     bool  // a commit of a step has failed
	replacing  int   // steps of replace.go that are pending
	// generation is that of the session that has left, or is about to.
	generation gossip.Clock
	noting     bool // another node wants the session, so notes are taken
	notes      []note
	last       note // of the message that the session takes now, without Queued
	// backlog has the parts of the queue that earlier owners store; nil = none. A change replaces the pointer.
	backlog  *migration.Backlog
	fetching bool       // a goroutine fetches the backlog
	staying  *remainder // what stays here if the session leaves by the migration that has last copied the queue
	// epoch is above the session's generation and its last clean start, as of its last Ready.
	epoch    gossip.Clock
	left     time.Time // when the session was last released
	asked    uint64    // Number of the latest Ask
	counted  bool      // by local.Node.CountMigrated
	decided  decisions
	switched chan struct{} // closed when migration.Machine.Switching ends; nil = not awaited

	// What steps keep for later ones. Owned by the goroutine that carries out steps:
	attached bool                // the registry's client has the session as its Transit
	claim    table.Ownership     // of the old owner, while the session arrives
	offered  *migration.Backlog  // what the old owner has not copied, until the session is prepared
	client   *registry.Client    // that arrives
	former   *registry.Client    // the subscriber for a session that has left,
	subs     []mqtt.Subscription // and its subscriptions
}

// epochOf returns session.epoch for an ownership record.
func epochOf(c table.Ownership) gossip.Clock { return max(c.Generation, c.Cleared) + 1 }

// note says how a queued message has come.
type note struct {
	mqtt.Queued
	migration.Delivery
	passed bool // it came after the state machine had given the session away, so By is set for the next owner
}

// step is an effect, or other work that has to keep its order with effects.
type step struct {
	migration.Effect
	record []byte // of an entry; nil = it is deleted
	do     func(w *worker)
}

// add adds the step for an effect. Called with the lock held.
func (s *session) add(e *migration.Effect) {
	x := step{Effect: *e}
	x.Message.Paths, x.Record = maps.Clone(e.Message.Paths), migration.Record{}
	x.Message.Former = slices.Clone(e.Message.Former)
	if e.Do.Entry() && !e.Record.Idle() {
		x.record = e.Record.Append(nil)
	}
	if e.Do == migration.Leave {
		s.left = time.Now()
	}
	if e.Do == migration.Disconnect {
		s.noting, s.notes = true, nil
	}
	if e.Do == migration.Send && e.Message.Type == migration.Ask {
		s.ask(x)
	} else {
		s.push(x)
	}
}

// push adds a step. Called with the lock held.
func (s *session) push(x step) {
	s.steps = append(s.steps, x)
	if !s.working {
		s.working = true
		s.t.node.Go(s.work)
	}
}

// follow adds the steps for a new state, and forgets a session that is at rest. Called with the lock held.
func (s *session) follow() {
	m := s.t.machine
	x := m.State(s.name)
	if x.From != s.turn.owner {
		s.endTurn()
	}
	if s.state.Copying && !x.Copying && !x.Came {
		s.push(step{do: (*worker).cancelArrival})
	}
	if s.state.Left && !x.Left {
		s.push(step{do: (*worker).removeFormer})
	}
	if s.state.Wanted && !x.Wanted && !x.Left {
		s.noting, s.notes = false, nil
	}
	if x.Came != s.counted {
		s.counted = x.Came
		s.t.node.CountMigrated(x.Came)
	}
	if s.switched != nil && !m.Switching(s.name) {
		close(s.switched)
		s.switched = nil
	}
	if s.state = x; s.held && !s.busy() {
		s.held = false
		s.push(step{do: (*worker).attach}) // the session may end again
	}
	switch {
	case s.working || x.Known || s.busy() || s.backlog != nil:
	case s.attached:
		s.push(step{do: (*worker).detach})
	default:
		delete(s.t.sessions, s.name)
	}
}

// busy reports whether a client waits for the session, or it has left. Called with the lock held.
func (s *session) busy() bool {
	return s.state.Wanted || s.state.Left || s.replacing > 0 || s.wait != nil || s.t.admitted[s.name] != nil
}

// worker carries out the steps of a session, one after the other.
type worker struct {
	t          *Migrator
	session    *session
	migrations registry.Migrations
	b          store.Batch // what the next commit stores
}

func (s *session) worker() *worker {
	return &worker{t: s.t, session: s, migrations: s.t.node.Registry.Migrations()}
}

// work carries out steps until there are none. Entries share a commit, unless a step between them needs one.
func (s *session) work() {
	for w, t := s.worker(), s.t; ; {
		t.mu.Lock()
		if len(s.steps) == 0 && w.b.Empty() {
			s.working, s.steps = false, nil
			s.follow()
			t.mu.Unlock()
			return
		}
		x := step{do: func(w *worker) { _ = w.commit() }}
		if len(s.steps) > 0 {
			x, s.steps = s.steps[0], s.steps[1:]
		}
		t.mu.Unlock()
		w.carry(&x)
	}
}

// locked calls f with the lock held.
func (s *session) locked(f func()) {
	s.t.mu.Lock()
	defer s.t.mu.Unlock()
	f()
}

// commit stores the batch, and waits for it.
func (w *worker) commit() error {
	if w.b.Empty() {
		return nil
	}
	err := w.t.node.Commit(&w.b)
	w.b.Reset()
	w.report(err)
	return err
}

// settle is commit, but it also fails if the store has ended with the commit of an earlier step.
func (w *worker) settle() error {
	var failed bool
	err := w.commit()
	if w.session.locked(func() { failed = w.session.failed }); err == nil && failed {
		err = w.t.node.Commit(&store.Batch{})
	}
	return err
}

// report records and logs the error of a commit.
func (w *worker) report(err error) {
	if err != nil {
		w.session.locked(func() { w.session.failed = true })
	}
	if err != nil && !errors.Is(err, store.ErrFenced) {
		w.t.node.Log.Error("cluster: cannot store a change of a migrating session", "client_id", w.session.key.ClientID, "err", err)
	}
}

func (w *worker) carry(x *step) {
	if x.do != nil {
		x.do(w)
		return
	}
	if log := w.t.node.Log; log.Enabled(w.t.node.Context, slog.LevelDebug) {
		log.Debug("cluster: migration step", "client_id", w.session.key.ClientID, "step", x.Do, "to", x.To, "message", x.Message.Type,
			"move", x.Message.ID, "node", x.Message.Node, "number", x.Message.Number)
	}
	if x.Do.Entry() {
		w.setRecord(format.Migration, x.record)
	}
	switch x.Do {
	case migration.Send:
		w.send(x)
	case migration.Disconnect:
		w.disconnect()
	case migration.Leave:
		w.leave(x)
	case migration.Resubscribe:
		w.resubscribe(x.Message.Payload().Session)
	case migration.Subscribe:
		w.subscribe(&x.Message)
	case migration.Prepare:
		w.prepare(&x.Effect)
	case migration.Drop: // in the same commit, since the session would be taken for this node's after a restart
		w.cancelArrival()
	case migration.Own:
		w.own()
	case migration.Admit:
		w.admit()
	case migration.Refuse:
		w.answer(ErrNewer)
	case migration.Absent:
		w.absent(x.To)
	case migration.Timer:
		t, name := w.t, w.session.name
		time.AfterFunc(time.Second, func() {
			t.event(name, func(m *migration.Machine) []migration.Effect { return m.Expired(name) })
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
func (w *worker) send(x *step) {
	t, m := w.t, &x.Message
	var p migration.Payload
	switch {
	case x.After != 0:
		t.node.Go(func() { t.sendMark(x.After, x.To, m) })
		return
	case m.Type == migration.Subscribed:
		if rec, _ := w.migrations.Record(w.session.key); rec != nil {
			m.Body = migration.Payload{Session: format.AppendSession(nil, &store.Session{Subscriptions: rec.Subscriptions})}
			t.log(x.To, m, &w.b)
		}
		return
	case m.Type.Logged():
		t.log(x.To, m, &w.b)
		return
	case w.commit() != nil:
		return
	case m.Type == migration.Fetch:
		w.fetch(x.To, m.ID)
		return
	case m.Type == migration.Ask:
		t.table.Lock()
		m.Number = uint64(t.table.Clock(time.Now()))
		t.table.Unlock()
		w.session.locked(func() {
			if w.session.wait != nil {
				p.Waited = time.Since(w.session.wait.began)
			}
		})
	case m.Type == migration.Ready:
		t.FlushWills(w.session.name)
		if !w.describe(m, &p) {
			return
		}
		if len(m.Former) > 0 { // the next owner relays the records of earlier owners with its ownership record
			nodes := []membership.Node{t.node.Self}
			for _, f := range m.Former {
				nodes = append(nodes, f.Node)
			}
			p.Marks = t.table.Marks(nodes...)
		}
	case m.Type == migration.Moved && m.Node == 0:
		t.FlushWills(w.session.name)
		c := t.table.Lookup(w.session.name)
		if c.Node == t.node.Self && !c.Volatile && t.node.Commit(&store.Batch{}) != nil { // the end of the session is not committed
			return
		}
		if c.Stamp.Node != 0 { // the other node may not know this ownership record yet
			p.Marks = t.table.Marks(c.Stamp.Node)
		}
	case m.Type == migration.Announce && x.To != t.node.Self:
		t.table.Publish()
		p.Marks, p.Volatile = t.table.Marks(t.node.Self), t.table.VolatileMark()
	}
	if x.To == t.node.Self {
		t.message(x.To, m)
	} else {
		m.Body = p
		t.members.Peer(x.To).Send(link.Migration, m.Marshal())
	}
}

// log adds a message of package migration to b. It arrives behind the messages that were passed on before.
func (t *Migrator) log(to membership.Node, m *migration.Message, b *store.Batch) {
	if p := t.members.Peer(to); p != nil {
		x := &mqtt.Message{Topic: "session", QoS: mqtt.ExactlyOnce, Payload: m.Marshal()}
		p.Pass(time.Now(), peer.Address{Kind: peer.Control, Session: m.Client}, x, mqtt.Delivery{QoS: x.QoS}, b)
	}
}

// sendMark sends a Mark when the new owner and the earlier one have acknowledged all messages that were routed before.
func (t *Migrator) sendMark(owner, earlier membership.Node, m *migration.Message) {
	m.Number = max(m.Number, t.node.Line()) // it is set for a member that has left
	after := func(n membership.Node, f func()) {
		if p := t.members.Peer(n); p != nil {
			p.AfterIn(format.ParseSession(m.Client).Mountpoint, f)
		} else {
			f()
		}
	}
	after(owner, func() {
		after(earlier, func() {
			if earlier == t.node.Self {
				t.message(earlier, m)
				return
			}
			var b store.Batch
			t.log(earlier, m, &b)
			b.Submit(t.node.Store, t.node.Committed)
		})
	})
}

// route adds subscriptions to the routing table, or removes them.
func (w *worker) route(c *registry.Client, subs []mqtt.Subscription, add bool) {
	for _, sub := range subs {
		if add {
			w.t.node.Router.Subscribe(w.session.key.Mountpoint, sub, c, true)
		} else {
			w.t.node.Router.Unsubscribe(w.session.key.Mountpoint, sub, c)
		}
	}
}
