package lifecycle

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// readLost queues the ends of the stored connections, ahead of all new events.
func (j *Journal) readLost() error {
	err := j.deps.Store.Records(store.ConnectionPrefix, func(name string, value []byte) bool {
		c := &Connection{record: name}
		if name == numberRecord {
			c.Number, _ = strconv.ParseUint(string(value), 10, 64) // the clock stands in for it
		} else if json.Unmarshal(value, c) == nil {
			j.lost = append(j.lost, c)
		}
		j.number = max(j.number, c.Number)
		return true
	})
	slices.SortFunc(j.lost, func(a, b *Connection) int { return cmp.Compare(a.Number, b.Number) })
	for _, c := range j.lost {
		c.holds.Store(1)
		if c.Observed {
			c.holds.Add(1)
		}
		j.Disconnected(time.Now(), c, hook.NodeLost)
	}
	return err
}

// Plugins have bounded queues, so at most maxLostCalls calls about lost connections wait there. A plugin that has stopped
// never ends its calls: they are given up after lostPatience.
const (
	maxLostCalls = 256
	lostPatience = 2 * time.Minute
)

// reportLost calls the disconnect hooks for lost connections.
func (j *Journal) reportLost(list []*Connection) {
	if !await(j.ctx, func() bool { return j.Cluster == nil || j.Cluster.CaughtUp() && j.Cluster.HasLease() }) {
		return
	}
	for page := range slices.Chunk(list, maxLostCalls) {
		var waiting atomic.Int32
		for _, c := range page {
			if j.ctx.Err() != nil || j.fenced() {
				return
			}
			j.callHooks(c, &waiting)
			j.Release(c)
		}
		j.awaitFor(lostPatience, func() bool { return waiting.Load() == 0 })
	}
}

// lostCall is a call of the disconnect hooks for a lost connection.
type lostCall struct {
	key  mqtt.SessionKey
	done chan struct{}
}

// callHooks reports a lost connection. waiting counts the calls that plugins have queued.
func (j *Journal) callHooks(c *Connection, waiting *atomic.Int32) {
	elsewhere := j.Cluster != nil && j.Cluster.ConnectedElsewhere(c)
	call := &lostCall{c.Key, make(chan struct{})}
	j.calling.Store(call)
	defer close(call.done)
	d := hook.Disconnect{Reason: hook.NodeLost, Connection: c.Number, Stale: elsewhere || j.deps.Reconnected(c.Key)}
	d.Holder = func() func() {
		waiting.Add(1)
		c.holds.Add(1)
		return func() {
			j.Release(c)
			waiting.Add(-1)
		}
	}
	j.deps.Chain().ReportLost(c.Key, c.Expiry > 0, d)
}

// AwaitLostCall waits while hooks, which do not block, are being told that a client was lost. A new connection calls it without
// locks, after Deps.Reconnected has become true and before its own hooks. So a call is either ahead of those, or stale. j may be nil.
func (j *Journal) AwaitLostCall(key mqtt.SessionKey) {
	if j == nil {
		return
	}
	if call := j.calling.Load(); call != nil && call.key == key {
		<-call.done
	}
}
