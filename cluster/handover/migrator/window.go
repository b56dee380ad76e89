package migrator

import (
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// migrationsPerOwner is how many sessions migrate from one source to this node at a time. Thousands of clients may connect at
// once. Without a limit, their migrations would all be ahead of each message in stores and on links.
const migrationsPerOwner = 256

// source stands for the sessions of one mountpoint at another node. Each has its own limits, so no tenant waits for another.
type source struct {
	node       membership.Node
	mountpoint string
}

func (s *session) source(n membership.Node) source { return source{n, s.key.Mountpoint} }

// window limits the migrations from one source. Guarded by Migrator.mu.
type window struct {
	running  int
	answered time.Time  // last answer to a request
	waiting  []*session // in the order of their requests; some may have gone elsewhere since
}

// turn is the place of a session in a window.
type turn struct {
	owner membership.Node // 0 = the session has no place
	ask   *step           // the request that waits; nil = the migration runs
}

// ask adds the step of a request for the session, or has it wait. Called with the lock held.
func (s *session) ask(st step) {
	switch {
	case s.turn.owner != st.To:
		s.endTurn()
		w := s.migrator.windows[s.source(st.To)]
		w.waiting, s.turn = append(w.waiting, s), turn{st.To, &st}
		s.migrator.windows[s.source(st.To)] = w
		s.migrator.advance(s.source(st.To))
	case s.turn.ask != nil:
		s.turn.ask = &st
	default:
		s.push(st)
	}
}

// endTurn gives up the session's place, if it has one. Called with the lock held.
func (s *session) endTurn() {
	own := s.turn
	s.turn = (turn{})
	if own.owner != 0 && own.ask == nil {
		w := s.migrator.windows[s.source(own.owner)]
		w.running--
		s.migrator.windows[s.source(own.owner)] = w
		s.migrator.advance(s.source(own.owner))
	}
}

// advance begins waiting migrations while there is room. Called with the lock held.
func (m *Migrator) advance(owner source) {
	w := m.windows[owner]
	for ; w.running < migrationsPerOwner && len(w.waiting) > 0; w.waiting = w.waiting[1:] {
		if s := w.waiting[0]; s.turn.owner == owner.node && s.turn.ask != nil {
			s.push(*s.turn.ask)
			s.turn.ask = nil
			w.running++
		}
		w.waiting[0] = nil
	}
	m.windows[owner] = w
	if w.running == 0 {
		delete(m.windows, owner)
	}
}
