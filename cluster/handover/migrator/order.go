package migrator

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	mqttsession "github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// receiveMark adds the step for a Mark or Return. done, if not nil, is called when its effects are stored.
func (m *Migrator) receiveMark(from membership.Node, msg *migration.Message, done func(error)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.get(msg.Client).push(step{do: func(w *worker) { w.mark(from, msg, done) }})
}

// mark gives the state machine a Mark or Return. That changes which deliveries count and where they go, so the session takes
// none until its queue and the order of commits agree with it.
func (w *worker) mark(from membership.Node, msg *migration.Message, done func(error)) {
	m, s := w.migrator, w.session
	_ = w.commit()        // settle reports an error
	if !m.knows(s.name) { // this node passes on nothing more, and the owner must not wait for it
		m.sendDurably(m.table.Lookup(s.name).Node, msg, &w.batch)
	}
	receive := func(last uint64) (gap *mqttsession.Gap) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if slices.ContainsFunc(s.steps, func(st *step) bool { return st.do == nil && st.Do.Entry() }) { // older records go first
			s.push(step{do: func(w *worker) { w.mark(from, msg, done) }})
			return nil
		}
		effects := m.machine.Receive(from, msg)
		if len(effects) > 0 && effects[0].Do == migration.Switch {
			gap, effects = w.submitSwitch(&effects[0], last), effects[1:]
		}
		m.applyEffects(s.name, effects)
		if done != nil {
			s.push(step{do: func(w *worker) { done(w.settle()) }})
		}
		return gap
	}
	if !w.migrations.OpenGap(s.key, m.node.Limits(), receive) {
		receive(0)
	}
}

// submitSwitch submits a migration.Switch, and returns the gap in the queue if that has changed. last is the number of the
// session's newest message. Called with both locks held.
func (w *worker) submitSwitch(e *migration.Effect, last uint64) (gap *mqttsession.Gap) {
	m, s, b := w.migrator, w.session, store.Batch{Sync: true, Admitted: true}
	b.PinRecord(format.Migration+s.name, e.Record.Append(nil))
	if e.Reserve {
		s.backlog = m.reserve(s.backlog, last)
		s.saveBacklog(s.backlog, &b)
		s.startFetching()
		gap = gapOf(s.backlog)
	}
	stored := make(chan error, 1)
	b.Submit(m.node.Store, func(err error) { stored <- err })
	s.push(step{do: func(w *worker) { w.report(<-stored) }})
	return gap
}

// reserve returns a backlog with a new place for late messages.
func (m *Migrator) reserve(backlog *migration.Backlog, last uint64) *migration.Backlog {
	return backlog.Reserve(migration.Former{Node: m.node.Self, ID: rand.Uint64()}, last)
}

// keepLate adds a message for the reserved place of a queue to b. r describes the remainder for that place, which may exist
// already. Called with the client's lock held.
func (m *Migrator) keepLate(r *remainder, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.remainders[r.ID] == nil {
		r.UpTo, r.wake = migration.LateEnd, make(chan struct{}, 1)
		m.remainders[r.ID] = r
		m.node.Go(func() { m.keep(r) })
		m.node.Report(local.Event{Kind: local.OrderRestored, Session: format.ParseSession(r.Client)})
	}
	m.appendTo(m.remainders[r.ID], msg, d, b)
}

// Switching is migration.Machine.Switching.
func (m *Migrator) Switching(client string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.Switching(client)
}

// Detour is migration.Machine.Detour.
func (m *Migrator) Detour(client string) membership.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.Detour(client)
}

// warnIfPinned logs if a place that was just reserved stays open for long. Called with the lock held.
func (s *session) warnIfPinned() {
	n, place := s.migrator.node, s.backlog.Reserved()
	time.AfterFunc(n.Config.TakeoverTimeout, func() {
		var open bool
		s.locked(func() { open = s.state.Reserved && s.backlog.Reserved() == place })
		if open && !n.Stopped() {
			n.Log.Warn("cluster: a node or link has failed just after a session migrated; its messages of QoS 1 and 2 wait for older ones",
				"client_id", s.key.ClientID, "remedy", "restore the nodes and links that cluster show reports as down")
		}
	})
}

// AfterSwitch calls then, from any goroutine, when the messages of all reachable members come directly to a session that has
// migrated here, after limit at the latest. In a storm that counts from when the switch begins, see ResumeSwitch.
func (m *Migrator) AfterSwitch(client string, limit time.Duration, then func()) {
	m.mu.Lock()
	if !m.machine.Switching(client) {
		m.mu.Unlock()
		then()
		return
	}
	defer m.mu.Unlock()
	s := m.get(client)
	if s.postponed {
		s.onResume = append(s.onResume, func() { m.AfterSwitch(client, limit, then) })
		return
	}
	if s.switched == nil {
		s.switched = make(chan struct{})
	}
	switched := s.switched
	go func() { // also after the node has stopped
		select {
		case <-switched:
		case <-time.After(limit):
		case <-m.node.Context.Done():
		}
		then()
	}()
}

// decision is a result of migration.Machine.Take.
type decision struct {
	migration.Delivery
	to membership.Node
}

// decisions has the latest ones about direct deliveries while a session returns to this node. It then has two subscribers: one
// that forwards, and one that arrives. Both must treat a message alike, also if the session arrives between the two.
type decisions struct {
	newer, older map[migration.Delivery]decision
}

// keptDecisions is far above the number of messages that are routed at the same time.
const keptDecisions = 4096

// decide is migration.Machine.Take for a message that the router delivers. Called with the lock held.
func (s *session) decide(c migration.Delivery) decision {
	kept := &s.decided
	if d, is := kept.newer[c]; is {
		return d
	} else if d, is := kept.older[c]; is {
		return d
	}
	d := decision{Delivery: c}
	d.to = s.migrator.machine.Take(s.name, &d.Delivery)
	if s.state.Left && s.state.Prepared && c.Number != 0 {
		if kept.newer == nil || len(kept.newer) == keptDecisions {
			kept.newer, kept.older = map[migration.Delivery]decision{}, kept.newer
		}
		kept.newer[c] = d
	}
	return d
}

// forgetDecisions waits until a session that has returned forwards no further message.
func (w *worker) forgetDecisions() {
	if s := w.session; s.former != nil {
		w.migrator.node.Router.Barrier(s.key.Mountpoint)
		s.locked(func() { s.decided = decisions{} })
	}
}
