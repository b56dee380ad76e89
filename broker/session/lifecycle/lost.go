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
	"github.com/lunemq/lunemq/broker/retry"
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

// ended is a connection whose hooks are called late.
type ended struct {
	*Connection
	reason string
}

// maxUnsure limits the bytes of the connections that wait for a lease: about 100,000 with ordinary names. The hooks of further ones
// are called as if the node had one.
const maxUnsure = 36 << 20

// postpone returns true if the node has no lease, so that the client may be at another node for a long time already. Its hooks are then
// called again when the lease is back, or by the next incarnation.
func (j *Journal) postpone(c *Connection, reason string) bool {
	if j.Cluster == nil || reason == hook.NodeLost || c.record == "" || !j.deps.Chain().ReportsLost() || j.Cluster.HasLease() && !j.fenced() {
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.started || j.unsureBytes >= maxUnsure {
		return j.fenced()
	}
	c.holds.Add(1)
	if j.unsure == nil {
		j.workers.Go(j.reportUnsure)
	}
	j.unsure = append(j.unsure, ended{c, reason})
	j.unsureBytes += c.Bytes()
	return true
}

// catchUp is the time after a new lease in which a node learns of the connections of the others.
const catchUp = 2 * time.Second

// reportUnsure makes the calls that postpone has promised.
func (j *Journal) reportUnsure() {
	for await(j.ctx, j.Cluster.HasLease) && retry.SleepUnless(j.ctx.Done(), catchUp) {
		j.mu.Lock()
		list := j.unsure
		if len(list) == 0 {
			j.unsure = nil
			j.mu.Unlock()
			return
		}
		j.unsure, j.unsureBytes = []ended{}, 0
		j.mu.Unlock()
		j.reportLost(list)
	}
}

// reportLost calls the disconnect hooks late.
func (j *Journal) reportLost(list []ended) {
	if !await(j.ctx, func() bool { return j.Cluster == nil || j.Cluster.CaughtUp() && j.Cluster.HasLease() }) {
		return
	}
	for page := range slices.Chunk(list, maxLostCalls) {
		var waiting atomic.Int32
		for _, c := range page {
			if j.ctx.Err() != nil || j.fenced() {
				return
			}
			j.callHooks(c.Connection, c.reason, &waiting)
			j.Release(c.Connection)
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
func (j *Journal) callHooks(c *Connection, reason string, waiting *atomic.Int32) {
	j.late.Lock()
	defer j.late.Unlock()
	elsewhere := j.Cluster != nil && j.Cluster.ConnectedElsewhere(c)
	call := &lostCall{c.Key, make(chan struct{})}
	j.calling.Store(call)
	defer close(call.done)
	d := hook.Disconnect{Reason: reason, Connection: c.Number, Late: true}
	if reason == hook.NodeLost {
		d.Stale = elsewhere || j.deps.Reconnected(c.Key)
	} else if elsewhere || j.deps.Online(c.Key) { // the hooks have had a stale call
		return
	}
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
