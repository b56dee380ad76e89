package wills

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Lifecycle returns the cluster for the node's lifecycle.Journal. Like a held will, an event that waits keeps its client's
// ownership record, and Flush sends it ahead of the client's next connection.
func (w *Wills) Lifecycle() lifecycle.Cluster { return events{w} }

// events implements lifecycle.Cluster.
type events struct{ wills *Wills }

func (e events) NextNumber(after uint64) uint64 {
	return uint64(e.wills.table.NextMicros(time.Now(), int64(after)))
}

func (events) ClockOf(number uint64) uint64 { return uint64(gossip.ClockOfMicros(int64(number))) }

func (e events) HasLease() bool { return e.wills.lease.Held() }

func (e events) CaughtUp() bool {
	w := e.wills
	w.table.Lock()
	defer w.table.Unlock()
	started := w.node.Started()
	age := time.Since(started)
	return !started.IsZero() && (age >= holdMost || age >= holdLeast && w.members.Current())
}

func (e events) ReachesAll() bool { return e.wills.reachesAll() }

func (e events) ConnectedElsewhere(c *lifecycle.Connection) bool {
	t := e.wills.table
	t.Lock()
	defer t.Unlock()
	return t.ConnectedElsewhere(format.SessionName(c.Key), gossip.Clock(e.ClockOf(c.Number)))
}

func (e events) Routed(mountpoint string) { e.wills.countsOf(mountpoint).published.Add(1) }

func (e events) Reported(key mqtt.SessionKey) { e.wills.node.Registry.Coordinator.Ended(key) }
