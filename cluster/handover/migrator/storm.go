package migrator

import (
	"cmp"
	"time"

	"github.com/lunemq/lunemq/cluster/handover/transfer"
)

// In a reconnect storm, the clients that wait for CONNACK go first. The members switch to the new owners afterwards, which is a
// third of the work. Until then their messages come by way of the old owner, which must have replicas.
const (
	// defaultStormSize is the number of migrations in one lane at a time that make a storm.
	defaultStormSize = 128
	// stormOver is the time without an eighth of so many after which the storm has ended.
	stormOver = 250 * time.Millisecond
	// longestPostponement is how long a switch waits for that.
	longestPostponement = 5 * time.Second
	// Every switchInterval, up to migrationsPerOwner postponed switches begin.
	switchInterval = 50 * time.Millisecond
)

// storm has the postponed switches of one lane. Guarded by Migrator.mu.
type storm struct {
	seen    time.Time
	waiting []postponement // oldest first
}

type postponement struct {
	session *session
	since   time.Time
}

// postponeInStorm postpones the switch to a session that has just arrived, if there is a storm. Called with the lock held.
func (s *session) postponeInStorm() {
	m, from, now := s.migrator, s.lane(s.turn.owner), time.Now()
	x, running, size := m.storms[from], m.windows[from].running, cmp.Or(m.node.StormSize, defaultStormSize)
	if x == nil && running >= size && m.node.HasReplicas(from.Node) {
		x = &storm{}
		m.storms[from] = x
		m.node.Go(func() { m.resumeSwitches(from) })
	}
	s.postponed = x != nil
	if !s.postponed {
		return
	}
	if running >= size/8 {
		x.seen = now
	}
	x.waiting = append(x.waiting, postponement{s, now})
}

// ResumeSwitch has the members switch to a session now, if that was postponed. It does not block.
func (m *Migrator) ResumeSwitch(client string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.sessions[client]; s != nil {
		s.resumeSwitch()
	}
}

// resumeSwitch is ResumeSwitch. Called with the lock held.
func (s *session) resumeSwitch() {
	if s.postponed {
		s.postponed = false
		s.migrator.applyEffects(s.name, s.migrator.machine.AnnounceAgain(s.name))
	}
	for _, f := range s.onResume {
		s.migrator.node.Go(f)
	}
	s.onResume = nil
}

// resumeSwitches runs until no switch of a storm is postponed.
func (m *Migrator) resumeSwitches(from transfer.Lane) {
	for more := true; more && m.node.Sleep(m.node.Context, switchInterval); {
		m.mu.Lock()
		x := m.storms[from]
		list, over := x.waiting, time.Since(x.seen) >= stormOver
		for n := 0; len(list) > 0 && (over && n < migrationsPerOwner || time.Since(list[0].since) >= longestPostponement); n++ {
			list[0].session.resumeSwitch()
			list[0], list = postponement{}, list[1:]
		}
		x.waiting, more = list, len(list) > 0
		if !more {
			delete(m.storms, from)
		}
		m.mu.Unlock()
	}
}
