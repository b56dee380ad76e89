package migration

import (
	"cmp"
	"maps"
	"slices"
)

// Connect says that a client has connected here. owner is the node that has its session, as far as is known. The
// answer is Admit, Refuse or Absent.
func (m *Machine) Connect(client string, owner Node) []Effect {
	s := m.get(client)
	switch {
	case m.owns(s):
		m.refuse(s, s.leaving)
		m.refuse(s, s.waiting)
		s.waiting = request{}
		m.abort(s)
		m.do(s, Admit)
	case s.Arrival == nil:
		m.ask(s, owner, owner)
	}
	return m.done(s)
}

// Abandon forgets a session that is here, or was, because another one has replaced it without consent. A migration to
// this node continues.
func (m *Machine) Abandon(client string) []Effect {
	s := m.get(client)
	m.refuse(s, s.leaving)
	m.refuse(s, s.waiting)
	s.leaving, s.waiting, s.Record = request{}, request{}, Record{Arrival: s.Arrival}
	m.save(s, Save)
	return m.done(s)
}

// Discard is Abandon for the node at which a clean start fences the session. It also ends the migration to this node. The
// caller deletes what has been copied.
func (m *Machine) Discard(client string) []Effect {
	s := m.get(client)
	if a := s.Arrival; a != nil && s.stage != prepared {
		m.send(s, a.From, Message{Type: Cancel, ID: a.ID})
	}
	s.Arrival, s.stage = nil, asking
	return m.Abandon(client)
}

// Cancel says that the client has gone before it was admitted. A session that is prepared comes all the same.
func (m *Machine) Cancel(client string) []Effect {
	s := m.get(client)
	if a := s.Arrival; a != nil && s.stage != prepared {
		m.send(s, a.From, Message{Type: Cancel, ID: a.ID})
		m.drop(s)
	}
	return m.done(s)
}

// Redirect says that owner has the session by now. It has an effect only while the node that is asked has no link.
func (m *Machine) Redirect(client string, owner Node) []Effect {
	s := m.get(client)
	if a := s.Arrival; a != nil && s.stage == asking && !m.linked[a.From] && owner != m.self && m.linked[owner] {
		m.ask(s, owner, a.From)
	}
	return m.done(s)
}

// Asks reports whether a migration to this node is still wanted.
func (m *Machine) Asks(client string, id uint64) bool {
	s := m.sessions[client]
	return s != nil && s.Arrival != nil && s.Arrival.ID == id
}

// ask begins a migration, or restarts it.
func (m *Machine) ask(s *session, owner, asked Node) {
	m.drop(s)
	if owner == m.self || owner == 0 {
		owner = s.Next
	}
	if owner == 0 {
		m.do(s, Absent).To = asked
		return
	}
	m.lastID++
	s.Arrival = &Arrival{ID: m.lastID, From: owner}
	m.send(s, owner, Message{Type: Ask, ID: m.lastID})
}

// answered takes what the old owner answers.
func (m *Machine) answered(s *session, from Node, x *Message) {
	a := s.Arrival
	if a == nil || a.ID != x.ID {
		if x.Type == Ready { // the first Cancel may have had no link, and the owner would hold the session for ever
			m.send(s, from, Message{Type: Cancel, ID: x.ID})
		}
		return
	}
	switch x.Type {
	case Moved, Retry:
		m.ask(s, x.Node, a.From)
	case Ready:
		s.stage, a.Paths, a.Former = copying, m.withMembers(x.Paths), x.Former
		m.do(s, Subscribe).Message = *x
		m.send(s, a.From, Message{Type: Fetch, ID: a.ID})
	case Pinned:
		s.pinned = x.ID
	case Queue:
		if s.stage != copying { // the link ended as the transfer completed, and the copy has been deleted
			return
		}
		s.stage = prepared
		e := m.save(s, Prepare)
		e.Message, e.Reserve = *x, s.loop() != 0
		m.send(s, a.From, Message{Type: Release, ID: a.ID, Number: x.Number})
	case Refused:
		m.drop(s)
		m.do(s, Refuse)
	case Released:
		m.own(s)
	}
}

// withMembers returns a copy of paths that has all members. Nodes that have left the cluster stay in it.
func (m *Machine) withMembers(paths Paths) Paths {
	all := Paths{}
	for _, n := range m.members {
		all[n] = Path{}
	}
	maps.Copy(all, paths)
	return all
}

// loop returns Record.Loop for a session that is about to arrive.
func (s *session) loop() Node {
	a := s.Arrival
	if s.Next != a.From && !slices.ContainsFunc(a.Former, func(f Former) bool { return f.Node == s.Next }) {
		return 0 // this node forwards nothing that counts
	}
	for _, p := range a.Paths {
		if p.By.Node != 0 {
			return s.Next
		}
	}
	return 0
}

// own makes this node the owner. The messages of all members continue to come by way of earlier owners.
func (m *Machine) own(s *session) {
	a := s.Arrival
	previous := Former{a.From, a.ID}
	s.Record = Record{ID: a.ID, Paths: Paths{}, Loop: s.loop()}
	for n, p := range m.withMembers(a.Paths) {
		s.Paths[n] = Path{By: cmp.Or(p.By, previous), Missed: p.Missed}
	}
	again := func(f Former) bool { return f.Node == a.From || f.Node == m.self }
	s.Former = append(slices.DeleteFunc(slices.Clone(a.Former), again), previous)
	s.stage, s.reported = asking, 0
	s.prune(m.forwardsNothing)
	m.save(s, Own)
	m.do(s, Admit)
	m.send(s, s.Loop, Message{Type: Return, ID: s.ID})
	for _, f := range s.Former {
		if f != previous { // which has all subscriptions
			m.send(s, f.Node, Message{Type: Subscribed, ID: f.ID})
		}
	}
	m.reportPinned(s)
	m.announceAll(s)
}
