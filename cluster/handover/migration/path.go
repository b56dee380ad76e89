package migration

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// Path says how the messages of a member reach a session, until the member has switched to the owner.
type Path struct {
	// By is the earlier owner that forwards them. If it is zero or the owner itself, they already count when they come
	// directly, and the member has only to confirm that it knows the owner.
	By Former `cbor:"1,keyasint,omitempty"`
	// Line, if not 0, is the number of the last message that counts by way of By. Some of these are still to come.
	Line uint64 `cbor:"2,keyasint,omitempty"`
	// Missed, if not 0, says that an earlier owner on the path was removed. The member recovers the messages that it had queued
	// for that node, and those below this number count. It is allMissed until a direct delivery has counted.
	Missed uint64 `cbor:"3,keyasint,omitempty"`
}

const allMissed = math.MaxUint64

// Paths has the members that have not switched yet.
type Paths map[Node]Path

// by returns the earlier owner whose delivery of a message counts, or zero for the direct one.
func (p Paths) by(origin Node, number uint64) Former {
	if x := p[origin]; x.Line == 0 || number <= x.Line {
		return x.By
	}
	return Former{}
}

// overtaken reports whether messages that count are on their way by earlier owners, although newer ones of the same member
// can reach the session on a shorter way.
func (r *Record) overtaken() bool {
	for _, p := range r.Paths {
		if p.Line != 0 {
			return true
		}
	}
	return r.Loop != 0
}

// switches reports whether members may switch now. While the session leaves, the next owner relies on the paths as they were.
func (s *session) switches() bool {
	return s.Next == 0 && s.Arrival == nil && s.leaving.from == 0 && s.Loop == 0
}

// announce asks a member for a Mark, unless it has switched. For one that has left the cluster, the owner sends the Mark itself:
// earlier owners may still have its messages.
func (m *Machine) announce(s *session, n Node) {
	p, pending := s.Paths[n]
	switch via := cmp.Or(p.By.Node, m.self); {
	case !pending || !s.switches():
	case m.gone(n):
		m.sendMark(s, m.self, via, Message{ID: s.ID, Run: m.run, Member: n, Number: math.MaxUint64, Recover: true})
	default:
		m.send(s, n, Message{Type: Announce, ID: s.ID, Run: m.run, Node: via, Recover: p.Missed != 0})
	}
}

func (m *Machine) announceAll(s *session) {
	for _, n := range slices.Sorted(maps.Keys(s.Paths)) {
		m.announce(s, n)
	}
}

// AnnounceAgain repeats the messages of type Announce for a session, for a caller that has discarded them.
func (m *Machine) AnnounceAgain(client string) []Effect {
	s := m.get(client)
	m.announceAll(s)
	return m.done(s)
}

// sendMark sends x as a Mark to the owner, by way of a node.
func (m *Machine) sendMark(s *session, owner, via Node, x Message) {
	x.Type = Mark
	m.send(s, via, x)
	m.out[len(m.out)-1].After = owner
}

// mark switches a member to the direct way. All its messages up to the number of the Mark have come on both ways. If a newer
// one has come on either, it counts by way of the earlier owner, and a second Mark completes the switch.
func (m *Machine) mark(s *session, x *Message) {
	p, pending := s.Paths[x.Member]
	if !pending || !s.switches() || x.ID != s.ID || x.Run != m.run || x.Number < p.Line || p.Missed != 0 && !x.Recover {
		return
	}
	if seen := s.seen[x.Member]; p.Line == 0 && seen > x.Number && p.By.Node != 0 && p.By.Node != m.self {
		reserved := s.overtaken()
		s.Paths[x.Member] = Path{By: p.By, Line: seen}
		m.save(s, Switch).Reserve = !reserved
		m.announce(s, x.Member)
		return
	}
	delete(s.Paths, x.Member)
	m.save(s, Switch)
	if len(s.Paths) == 0 {
		m.finish(s)
	} else {
		m.do(s, Timer)
	}
}

// returned notes that all messages are back that this node had forwarded before the session returned to it.
func (m *Machine) returned(s *session, x *Message) {
	if s.Loop != 0 && x.ID == s.ID {
		s.Loop = 0
		m.save(s, Switch)
		m.announceAll(s)
	}
}

// Expired says that a second has passed since a Timer. A member that has not switched by then may take long, so earlier owners
// stop forwarding the messages of the others.
func (m *Machine) Expired(client string) []Effect {
	s := m.get(client)
	if s.switches() && len(s.Paths) != s.reported {
		s.reported = len(s.Paths)
		for _, f := range s.Former {
			m.send(s, f.Node, Message{Type: Forget, ID: f.ID, Except: slices.Sorted(maps.Keys(s.Paths))})
		}
	}
	return m.done(s)
}

// Switching reports whether the messages of a member still come by way of an earlier owner, although this node has links to
// both. That normally ends within a few commits.
func (m *Machine) Switching(client string) bool {
	s := m.sessions[client]
	if s == nil || s.Next != 0 || s.leaving.from != 0 {
		return false
	}
	for n, p := range s.Paths {
		if m.linked[n] && m.linked[p.By.Node] {
			return true
		}
	}
	return false
}

// Detour returns an earlier owner without a link, by way of which the messages of a linked member have to come; 0 if there is none.
func (m *Machine) Detour(client string) Node {
	if s := m.sessions[client]; s != nil {
		for _, n := range m.members {
			if via := s.Paths[n].By.Node; m.linked[n] && via != 0 && !m.linked[via] {
				return via
			}
		}
	}
	return 0
}

// prune removes earlier owners that have left the cluster. What they had received does not come.
func (r *Record) prune(gone func(n Node) bool) {
	all := len(r.Former)
	r.Former = slices.DeleteFunc(r.Former, func(f Former) bool { return gone(f.Node) })
	if len(r.Former) == all {
		return
	}
	r.Loop = 0
	for n, p := range r.Paths {
		switch {
		case p.By.Node == 0 || !gone(p.By.Node):
		case p.Line != 0:
			r.Paths[n] = Path{Missed: p.Line + 1}
		default:
			r.Paths[n] = Path{Missed: allMissed}
		}
	}
}

// limitMissed is called for a direct delivery, before seen has it. The first one that counts ends the messages that the session has missed.
func (s *session) limitMissed(c *Delivery) {
	if p := s.Paths[c.Origin]; p.Missed == allMissed && p.By.Node == 0 && c.Number != 0 {
		s.Paths[c.Origin] = Path{Missed: max(s.seen[c.Origin]+1, c.Number)}
	}
}
