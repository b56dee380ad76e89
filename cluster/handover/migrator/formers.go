package migrator

import (
	"context"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// notice is a message of type Subscribed that a former owner has not acknowledged. It has all subscriptions of its session, so further
// changes wait for it and share the next one. Guarded by Migrator.mu.
type notice struct {
	message *migration.Message
	done    chan struct{} // closed when it is acknowledged, or the session has gone
	next    *notice
}

type noticeKey struct {
	client string
	former membership.Node
}

// Subscribed is called with the client's lock held when a persistent session has other subscriptions.
func (m *Migrator) Subscribed(key mqtt.SessionKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sessions) == 0 {
		return
	}
	if s := m.sessions[format.SessionName(key)]; s != nil && !s.arriving && !s.subscribed && !s.state.Left {
		s.subscribed = true
		s.push(step{do: (*worker).notifyFormers})
	}
}

// notifyFormers has former owners learn the present subscriptions.
func (w *worker) notifyFormers() {
	w.session.locked(func() {
		w.session.subscribed = false
		if w.migrator.machine.Owns(w.session.name) {
			w.migrator.applyEffects(w.session.name, w.migrator.machine.Subscribed(w.session.name))
		}
	})
}

// addNotice sends a message of type Subscribed, as soon as the previous one is acknowledged. Called with the lock held.
func (s *session) addNotice(to membership.Node, msg migration.Message) {
	x := &notice{message: &msg, done: make(chan struct{})}
	switch pending := s.migrator.notices[noticeKey{s.name, to}]; {
	case pending == nil:
		s.sendNotice(to, x)
	case pending.next == nil:
		pending.next = x
	default:
		pending.next.message = &msg
	}
}

// sendNotice adds the step that sends a notice with the subscriptions of that moment. Called with the lock held.
func (s *session) sendNotice(to membership.Node, x *notice) {
	m, key, msg := s.migrator, noticeKey{s.name, to}, *x.message
	m.notices[key] = x
	s.push(step{do: func(w *worker) {
		p := m.members.Peer(to)
		rec, _ := w.migrations.Record(s.key)
		if p == nil || rec == nil || !m.Owns(s.name) {
			m.endNotice(key)
			return
		}
		msg.Number = m.table.Lookup(s.name).Stamp.Epoch
		msg.Body = migration.Payload{Session: format.AppendSession(nil, &store.Session{Subscriptions: rec.Subscriptions})}
		m.sendDurably(to, &msg, &w.batch)
		if w.commit() != nil { // waiting clients get no SUBACK, and subscribe again
			s.locked(func() { delete(m.notices, key) })
			return
		}
		p.AfterIn(s.key.Mountpoint, func() { m.endNotice(key) })
	}})
}

func (m *Migrator) endNotice(key noticeKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	x := m.notices[key]
	delete(m.notices, key)
	close(x.done)
	if x.next != nil {
		m.get(key.client).sendNotice(key.former, x.next)
	}
}

// FormerOwners returns the other nodes by way of which messages may still reach a session of this node.
func (m *Migrator) FormerOwners(key mqtt.SessionKey) []membership.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(m.machine.FormerOwners(format.SessionName(key)), func(n membership.Node) bool { return m.members.Peer(n) == nil })
}

// AwaitFormer waits until a former owner has stored the present subscriptions of a session, or has left the cluster. It returns the
// error of ctx or of the store.
func (m *Migrator) AwaitFormer(ctx context.Context, key mqtt.SessionKey, former membership.Node) error {
	name, last := format.SessionName(key), make(chan *notice, 1)
	var err error
	m.mu.Lock()
	m.get(name).push(step{do: func(w *worker) { // behind a pending notifyFormers
		err = w.settle()
		w.session.locked(func() {
			x := m.notices[noticeKey{name, former}]
			if x != nil && x.next != nil {
				x = x.next
			}
			last <- x
		})
	}})
	m.mu.Unlock()
	var done chan struct{}
	for {
		select {
		case x := <-last:
			if x == nil || err != nil {
				return err
			}
			done = x.done
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
