package migrator

import (
	"time"

	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
)

// migrationsPerOwner is how many sessions migrate to this node in one transfer.Lane at a time. Thousands of clients may connect at
// once. Without a limit, their migrations would all be ahead of each message in stores and on links.
const migrationsPerOwner = 256

func (s *session) lane(n membership.Node) transfer.Lane {
	return transfer.Lane{Node: n, Mountpoint: s.key.Mountpoint}
}

// window limits the migrations in one lane. Guarded by Migrator.mu.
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
		w := s.migrator.windows[s.lane(st.To)]
		w.waiting, s.turn = append(w.waiting, s), turn{st.To, &st}
		s.migrator.windows[s.lane(st.To)] = w
		s.migrator.advance(s.lane(st.To))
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
		w := s.migrator.windows[s.lane(own.owner)]
		w.running--
		s.migrator.windows[s.lane(own.owner)] = w
		s.migrator.advance(s.lane(own.owner))
	}
}

// advance begins waiting migrations while there is room. Called with the lock held.
func (m *Migrator) advance(owner transfer.Lane) {
	w := m.windows[owner]
	for ; w.running < migrationsPerOwner && len(w.waiting) > 0; w.waiting = w.waiting[1:] {
		if s := w.waiting[0]; s.turn.owner == owner.Node && s.turn.ask != nil {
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
