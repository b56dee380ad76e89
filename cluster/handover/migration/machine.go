package migration

import (
	"maps"
	"slices"
)

// Machine is a node's part in all migrations. Owned by the holder of one lock.
type Machine struct {
	outbox
	has      func(client string) bool
	run      uint64 // identifies this incarnation
	lastID   uint64
	members  []Node
	removing []Node // those of members that are being removed
	sessions map[string]*session
}

// session is one that is migrating, or has migrated recently.
type session struct {
	Record
	client string
	// What follows is lost with a restart, as is an Arrival that is not prepared.
	stage    stage
	leaving  request         // the migration that the owner has agreed to prepare
	waiting  request         // a request that waits
	seen     map[Node]uint64 // the greatest number of each member's messages that have come
	pinned   uint64          // the last request of this node that was answered with Pinned
	reported int             // len(Paths) when earlier owners were last told
}

// request is a node's wish for a session.
type request struct {
	from Node
	id   uint64
}

// stage says how far an Arrival is.
type stage uint8

const (
	asking stage = iota
	copying
	prepared // everything is stored; the old owner decides
)

// New returns the Machine of an incarnation. has reports whether a client's session is stored here and is this node's.
// From firstID on, the machine numbers migrations: no other incarnation of any node may use the same numbers.
func New(self Node, firstID uint64, has func(client string) bool, records map[string]Record) *Machine {
	m := &Machine{has: has, run: firstID, lastID: firstID, sessions: map[string]*session{}}
	m.self, m.linked = self, map[Node]bool{self: true}
	for client, r := range records {
		s := m.get(client)
		s.Record = r
		if r.Arrival != nil {
			s.stage = prepared
		}
	}
	return m
}

func (m *Machine) get(client string) *session {
	s := m.sessions[client]
	if s == nil {
		s = &session{client: client, seen: map[Node]uint64{}}
		m.sessions[client] = s
	}
	return s
}

func (m *Machine) owns(s *session) bool {
	return s.Next == 0 && (s.ID != 0 || s.leaving.from != 0 || m.has(s.client))
}

// done returns the effects of an event, with what had to wait for it. It forgets the session if that is at rest.
func (m *Machine) done(s *session) []Effect {
	if r := s.waiting; r.from != 0 && !s.busy() {
		s.waiting = request{}
		m.answer(s, r)
	}
	if s.Idle() && s.leaving.from|s.waiting.from == 0 {
		delete(m.sessions, s.client)
	}
	out := m.out
	m.out = nil
	return out
}

// each calls f for all sessions that are migrating.
func (m *Machine) each(f func(s *session)) (out []Effect) {
	for _, client := range slices.Sorted(maps.Keys(m.sessions)) {
		s := m.sessions[client]
		f(s)
		out = append(out, m.done(s)...)
	}
	return out
}

// Members says which nodes belong to the cluster, this one included. A node that joins must not serve clients
// before it has the subscriptions of the others, and all but one of them know it; one that leaves must have no Record with Next.
func (m *Machine) Members(nodes []Node) []Effect {
	joined := slices.ContainsFunc(nodes, m.gone)
	m.members = slices.Clone(nodes)
	m.removing = slices.DeleteFunc(m.removing, m.gone)
	return m.each(func(s *session) {
		if joined && s.leaving.from != 0 { // the next owner may not know the new member, see Payload.Revision
			m.restart(s, s.leaving)
			s.leaving = request{}
		}
		if s.Next != 0 && m.gone(s.Next) {
			m.forget(s)
		}
		if s.Former != nil {
			s.prune(m.forwardsNothing)
			m.finish(s)
		}
		if a := s.Arrival; a != nil && m.gone(a.From) {
			m.ask(s, 0, a.From)
		}
		m.send(s, s.Loop, Message{Type: Return, ID: s.ID}) // a restart may have lost it
		m.announceAll(s)
	})
}

func (m *Machine) gone(n Node) bool { return !slices.Contains(m.members, n) }

// Removing says that a node is no member any longer, although Members still has it and messages are still queued for it.
// Those that came by way of it count directly from now on.
func (m *Machine) Removing(n Node) []Effect {
	m.removing = append(m.removing, n)
	if m.members == nil { // the first call of Members does the rest
		return nil
	}
	return m.each(func(s *session) {
		if slices.ContainsFunc(s.Former, func(f Former) bool { return f.Node == n }) {
			s.prune(m.forwardsNothing)
			m.finish(s)
			m.announceAll(s)
		}
	})
}

func (m *Machine) forwardsNothing(n Node) bool { return m.gone(n) || slices.Contains(m.removing, n) }

// Linked says that a link has opened.
func (m *Machine) Linked(n Node) []Effect {
	m.linked[n] = true
	return m.each(func(s *session) {
		switch a := s.Arrival; {
		case a == nil:
			m.announce(s, n)
		case a.From != n:
		case s.stage == prepared:
			m.send(s, n, Message{Type: Release, ID: a.ID})
		default:
			m.ask(s, n, n)
		}
	})
}

// Severed says that a link has ended. What was sent and is not logged may be lost.
func (m *Machine) Severed(n Node) []Effect {
	delete(m.linked, n)
	return m.each(func(s *session) {
		if s.waiting.from == n {
			s.waiting = request{}
		}
		if s.leaving.from == n {
			m.abort(s)
		}
		if a := s.Arrival; a != nil && a.From == n && s.stage != prepared {
			m.withdraw(s) // until the owner can be asked again
		}
	})
}

// State says how far a session is that is migrating, or has migrated recently.
type State struct {
	Known    bool // else all deliveries of messages count
	From     Node // the node that is asked for the session; 0 = it is not on its way here
	Pinned   bool // From cannot release it before messages of other nodes have arrived there
	Copying  bool // the session is on its way here and takes part in routing, but keeps no message
	Prepared bool // all of it is stored here
	Left     bool // another node has the session, and its messages still come here: Take is to be called
	Came     bool // the session has come here recently
	Wanted   bool // a client waits at another node: until that ends, the session and its will stay as they are
	Reserved bool // the place of the last Effect.Reserve still takes messages
	// To may copy the queue, by the migration ID. Both are 0 if no node may.
	To Node
	ID uint64
}

// State returns the state of a session, zero for one that is not migrating.
func (m *Machine) State(client string) State {
	s := m.sessions[client]
	if s == nil {
		return State{}
	}
	x := State{Known: true, Left: s.Next != 0, Came: s.ID != 0 && s.Next == 0,
		Reserved: s.overtaken(), Wanted: s.leaving.from|s.waiting.from != 0, To: s.leaving.from, ID: s.leaving.id}
	if a := s.Arrival; a != nil {
		x.From, x.Copying, x.Prepared = a.From, s.stage != asking, s.stage == prepared
		x.Pinned = s.pinned == a.ID && s.stage == asking
	}
	return x
}

// Owns reports whether a session is this node's.
func (m *Machine) Owns(client string) bool {
	s := m.sessions[client]
	return s != nil && m.owns(s) || s == nil && m.has(client)
}

// Take says what to do with a delivery of a message that matches the subscriptions of a session that is here, or was.
// The session is to keep it if to is this node, and no node if to is 0. Otherwise the delivery is to be passed on to
// that node through the handoff queue. Take sets its By for that.
func (m *Machine) Take(client string, c *Delivery) (to Node) {
	s, direct := m.sessions[client], c.By == Former{}
	if s == nil {
		if m.has(client) && (direct || c.Number == 0) {
			return m.self
		}
		return 0
	}
	if direct {
		s.limitMissed(c)
	}
	s.seen[c.Origin] = max(s.seen[c.Origin], c.Number)
	by := s.Paths.by(c.Origin, c.Number)
	missed := !direct && c.By == Recovered(c.By.Node) && (c.By.Node == by.Node || c.Number < s.Paths[c.Origin].Missed)
	switch {
	case s.Next != 0:
		if c.Number != 0 && s.Onward != nil && !slices.Contains(s.Onward, c.Origin) {
			return 0
		}
		if direct {
			c.By = s.By(m.self, c.Origin, c.Number)
		}
		if !direct || c.By.Node == m.self || c.Number == 0 {
			return s.Next
		}
	case m.owns(s) && (c.Number == 0 || c.By == by || missed || direct && by.Node == m.self):
		return m.self
	case s.Arrival != nil && c.Number == 0: // it was on its way when the session had left
		return s.Arrival.From
	}
	return 0
}

// Late reports whether a delivery that counts, and that the node from has forwarded, belongs in the place of the last
// Effect.Reserve instead of at the end of the queue.
func (m *Machine) Late(client string, from Node, c Delivery) bool {
	s := m.sessions[client]
	if s == nil || c.Number == 0 || !s.overtaken() {
		return false
	}
	return s.Loop == 0 || from == s.Former[len(s.Former)-1].Node // a loop ends with the previous owner
}
