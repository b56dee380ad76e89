package epoll

import (
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// groupShare is the time that the connections of one group (engine.Grouped) get in one turn.
const groupShare = 5 * time.Millisecond

// groups is what the groups have used of a turn. Owned by the goroutine that runs the loop.
type groups struct {
	used     map[sync.Locker]time.Duration
	deferred []*conn // they are still marked as scheduled
}

// serveInGroup serves a connection, or leaves it for the next turn if its group has had its share. A group that is alone
// loses nothing, because that turn begins at once.
func (l *loop) serveInGroup(c *conn, now time.Time) {
	g, group := &l.groups, engine.GroupOf(c.h)
	if group != nil && g.used[group] >= groupShare {
		g.deferred = append(g.deferred, c)
		return
	}
	if c.turn.scheduled = false; group == nil || len(l.work) == 1 {
		c.serve(now)
		return
	}
	if g.used == nil {
		g.used = map[sync.Locker]time.Duration{}
	}
	began := time.Since(l.s.base)
	c.serve(now)
	g.used[group] += time.Since(l.s.base) - began
}

// endGroups ends a turn. The connections that had to wait come first in the next one.
func (l *loop) endGroups() {
	if g := &l.groups; len(g.used) > 0 {
		l.next = slices.Insert(l.next, 0, g.deferred...)
		clear(g.used)
		clear(g.deferred)
		g.deferred = g.deferred[:0]
	}
}
