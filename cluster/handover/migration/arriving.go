package migration

import "slices"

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
func (m *Machine) answered(s *session, x *Message) {
	a := s.Arrival
	if a == nil || a.ID != x.ID {
		return
	}
	switch x.Type {
	case Moved, Retry:
		m.ask(s, x.Node, a.From)
	case Ready:
		m.gather(s, x)
	case Marked:
		m.marked(s, x)
	case Queue:
		if s.stage != copying { // the link ended as the transfer completed, and the copy has been deleted
			return
		}
		s.stage = prepared
		m.save(s, Prepare).Message = *x
		m.send(s, a.From, Message{Type: Release, ID: a.ID, Number: x.Number, Paths: a.Paths})
	case Refused:
		m.drop(s)
		m.do(s, Refuse)
	case Released:
		m.own(s, x.Returns)
	}
}

// marked notes that the messages of a member have come to the old owner.
func (m *Machine) marked(s *session, x *Message) {
	if s.stage == gathering {
		s.Arrival.Paths[x.Member].mark(x)
		m.announce(s, x.Member)
	}
}

// gather has this node take part in routing for a session as the old owner describes it.
func (m *Machine) gather(s *session, x *Message) {
	a := s.Arrival
	s.stage, a.Former, a.Paths = gathering, slices.Clone(x.Former), Paths{}
	for _, n := range m.members {
		a.Paths[n] = x.Paths[n].after(Former{a.From, a.ID})
	}
	m.do(s, Subscribe).Message = *x
	if len(x.Returns) > 0 { // the paths stay as they are
		m.fetch(s)
		return
	}
	m.do(s, Timer).ID = a.ID
	m.announceAll(s)
}

// include adds paths for members that have joined since the Ready. Without one, a member would be awaited but not
// asked for its Line, and its messages would lose their order.
func (a *Arrival) include(members []Node) {
	for _, n := range members {
		if p := a.Paths[n]; p == nil {
			a.Paths[n] = p.after(Former{a.From, a.ID})
		}
	}
}

// awaits reports whether the queue has to wait for a member's Mark, so that its messages keep their order.
func (m *Machine) awaits(s *session, n Node) bool { return m.linked[n] && !s.Arrival.Paths[n].direct() }

func (m *Machine) fetch(s *session) {
	s.stage = copying
	m.send(s, s.Arrival.From, Message{Type: Fetch, ID: s.Arrival.ID})
}

// own makes this node the owner.
func (m *Machine) own(s *session, returns []uint64) {
	a, next := s.Arrival, s.Next
	s.Record = Record{ID: a.ID, Paths: Paths{}, Returns: slices.Clone(returns)}
	for _, n := range m.members {
		p := a.Paths[n]
		if p.direct() {
			p = Path{{Line: open}}
		} else if p == nil { // it has joined since
			p = p.after(Former{a.From, a.ID})
		}
		s.Paths[n] = p
	}
	again := func(f Former) bool { return f.Node == a.From || f.Node == m.self }
	s.Former = append(slices.DeleteFunc(a.Former, again), Former{a.From, a.ID})
	s.stage = asking
	s.prune(m.gone)
	// Else next has been forgotten, as this node will be: nothing that counts is on its way by it.
	returning := slices.ContainsFunc(s.Former, func(f Former) bool { return f.Node == next })
	if returning {
		s.Returns = append(s.Returns, a.ID)
	}
	m.save(s, Own)
	if returning { // behind what this node has passed on until now
		m.send(s, next, Message{Type: Mark, ID: a.ID, Owner: true})
	}
	for _, f := range s.Former {
		if f.Node != a.From { // which has all subscriptions
			m.send(s, f.Node, Message{Type: Subscribed, ID: f.ID})
		}
	}
	m.do(s, Admit)
	m.limitWait(s)
	m.announceAll(s)
}

// confirming returns the migration that members have to confirm, and the paths that follow from that. While the session
// leaves there is none: the next owner goes by the paths as they were.
func (m *Machine) confirming(s *session) (id uint64, p Paths) {
	switch a := s.Arrival; {
	case a != nil && s.stage == gathering:
		return a.ID, a.Paths
	case a != nil || s.Next != 0 || s.leaving.from != 0 || len(s.Returns) > 0:
		return 0, nil
	}
	return s.ID, s.Paths
}

// announce asks a member for what is missing: its Line, and then a Mark for each Leg.
func (m *Machine) announce(s *session, n Node) {
	id, paths := m.confirming(s)
	if p := paths[n]; p != nil && (s.Arrival == nil || !p.direct()) {
		m.send(s, n, Message{Type: Announce, ID: id, Node: p.missing(), Owner: s.Arrival == nil})
	}
}

func (m *Machine) announceAll(s *session) {
	for _, n := range m.members {
		m.announce(s, n)
	}
}

// line notes from which number on a member sends the session's messages here.
func (m *Machine) line(s *session, from Node, x *Message) {
	id, paths := m.confirming(s)
	p := paths[from]
	switch {
	case p == nil, x.ID != id, x.Owner != (s.Arrival == nil):
	case p[len(p)-1].By != Former{}:
		// A later message may have come by the other way already, or was not kept.
		p[len(p)-1].Line = max(x.Number, s.seen[from])
		paths[from] = append(p, Leg{Line: open})
		if x.Owner {
			m.save(s, Save)
		}
		m.announce(s, from)
	case x.Owner && p.direct():
		if delete(s.Paths, from); len(s.Paths) == 0 { // until then a restart only repeats the Announce
			m.finish(s)
		}
	}
}

// mark notes that messages have come: all that a node had passed on, or a member's up to a number. An earlier owner
// passes the Mark on.
func (m *Machine) mark(s *session, x *Message) {
	switch {
	case s.Next != 0:
		m.send(s, s.Next, *x)
	case x.Owner:
		if i := slices.Index(s.Returns, x.ID); i >= 0 {
			s.Returns = slices.Delete(slices.Clone(s.Returns), i, i+1)
			m.save(s, Save)
			m.announceAll(s)
		}
	case s.leaving.from != 0:
		if s.leaving.id == x.ID {
			m.send(s, s.leaving.from, Message{Type: Marked, ID: x.ID, Node: x.Node, Member: x.Member, Number: x.Number})
		}
	case m.owns(s):
		id, paths := m.confirming(s)
		if p := paths[x.Member]; p != nil && id == x.ID {
			p.mark(x)
			m.save(s, Save)
			m.announce(s, x.Member)
		}
	}
}
