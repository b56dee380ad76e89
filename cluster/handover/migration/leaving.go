package migration

import "slices"

// Receive takes a message of a node.
func (m *Machine) Receive(from Node, x *Message) []Effect {
	s := m.get(x.Client)
	switch x.Type {
	case Ask:
		m.refuse(s, s.waiting)
		s.waiting = request{from, x.ID}
		m.reportPinned(s)
	case Fetch:
		if s.leaving == (request{from, x.ID}) {
			m.send(s, from, Message{Type: Queue, ID: x.ID})
		}
	case Release:
		m.release(s, request{from, x.ID}, x)
	case Cancel:
		if s.leaving == (request{from, x.ID}) {
			m.abort(s)
		}
		if s.waiting == (request{from, x.ID}) {
			s.waiting = request{}
		}
	case Announce:
		m.sendMark(s, from, x.Node, Message{ID: x.ID, Run: x.Run, Member: m.self, Recover: x.Recover})
	case Mark, Return:
		switch {
		case s.Next != 0:
			m.send(s, s.Next, *x)
		case x.Type == Mark:
			m.mark(s, x)
		default:
			m.returned(s, x)
		}
	case Subscribed:
		if s.Next != 0 && s.ID == x.ID {
			m.do(s, Resubscribe).Message = *x
		}
	case Forget:
		switch {
		case s.Next == 0 || s.ID != x.ID:
		case len(x.Except) == 0:
			m.forget(s)
		default:
			s.Onward = x.Except
			m.save(s, Save)
		}
	default:
		m.answered(s, from, x)
	}
	return m.done(s)
}

// forget deletes what an earlier owner knows of a session.
func (m *Machine) forget(s *session) {
	s.Record = Record{Arrival: s.Arrival}
	m.save(s, Save)
	if s.stage == asking {
		m.do(s, Withdraw)
	}
}

// busy reports whether a request for the session has to wait: it is not known yet whether this node is the owner, or
// its queue waits for older messages.
func (s *session) busy() bool { return s.stage == prepared || s.overtaken() }

// answer agrees to prepare a migration, or names the node to ask.
func (m *Machine) answer(s *session, r request) {
	switch {
	case m.owns(s):
		m.refuse(s, s.leaving)
		s.leaving = r
		m.do(s, Disconnect)
		m.send(s, r.from, Message{Type: Ready, ID: r.id, Paths: s.Paths, Former: s.Former})
	case s.Next == 0 && s.Arrival != nil:
		m.send(s, r.from, Message{Type: Moved, ID: r.id, Node: s.Arrival.From})
	default:
		m.send(s, r.from, Message{Type: Moved, ID: r.id, Node: s.Next})
	}
}

// abort ends the preparation of a migration. Meanwhile the paths of the session have not changed.
func (m *Machine) abort(s *session) {
	s.leaving = request{}
	m.announceAll(s)
}

// release decides whether the session migrates.
func (m *Machine) release(s *session, r request, x *Message) {
	switch {
	case s.leaving == r:
		released := Message{Type: Released, Client: s.client, ID: r.id, Number: x.Number}
		s.leaving, s.Record = request{}, Record{ID: r.id, Next: r.from, Paths: s.Paths}
		e := m.save(s, Leave)
		e.To, e.Message = r.from, released
	case s.Next != r.from || s.ID != r.id: // else the answer is in the handoff queue
		m.send(s, r.from, Message{Type: Retry, ID: r.id, Node: m.self}) // behind a Released from before Abandon
	}
}

// Subscribed says that a session of this node has other subscriptions than before. Earlier owners need them as long as
// messages come by way of them.
func (m *Machine) Subscribed(client string) []Effect {
	s := m.get(client)
	for _, f := range s.Former {
		m.send(s, f.Node, Message{Type: Subscribed, ID: f.ID})
	}
	return m.Restart(client)
}

// Restart has the node that wants a session ask for it again, unless the migration is decided.
func (m *Machine) Restart(client string) []Effect {
	s := m.get(client)
	if s.leaving.from != 0 {
		m.restart(s, s.leaving)
		m.abort(s)
	}
	return m.done(s)
}

// FormerOwners returns the nodes by way of which messages may still reach a session of this node.
func (m *Machine) FormerOwners(client string) (nodes []Node) {
	if s := m.sessions[client]; s != nil {
		for _, f := range s.Former {
			nodes = append(nodes, f.Node)
		}
	}
	return nodes
}

// ReleasedTo returns the sessions whose messages this node forwards to n, sorted.
func (m *Machine) ReleasedTo(n Node) (clients []string) {
	for client, s := range m.sessions {
		if s.Next == n {
			clients = append(clients, client)
		}
	}
	slices.Sort(clients)
	return clients
}

// Remove says that a session of this node has expired or was deleted. Earlier owners forget it at once.
func (m *Machine) Remove(client string) []Effect {
	s := m.get(client)
	if m.owns(s) {
		m.restart(s, s.leaving)
		s.leaving, s.Record = request{}, Record{Former: s.Former}
		m.finish(s)
	}
	return m.done(s)
}

// End says that a client begins a new session at this node. What earlier owners pass on is not for the new one.
func (m *Machine) End(client string) []Effect {
	s := m.get(client)
	m.restart(s, s.leaving)
	s.Loop = 0
	for n := range s.Paths {
		s.Paths[n] = Path{}
	}
	m.save(s, Save)
	m.abort(s)
	return m.done(s)
}
