package recovery

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// drain stands in for a session that was replaced, until no member has messages for it. It implements
// router.Subscriber.
//
// Its record is named by 8 random bytes and the session, and has: generation | forked 1 | session.
type drain struct {
	r          *Recovery
	record     string
	name       string
	generation gossip.Clock
	subs       []mqtt.Subscription
	memory     *ledger.Hold

	// Guarded by Recovery.mu, and not stored:
	forked  bool                       // the present owner has yet to learn that the client was here
	lines   map[membership.Node]uint64 // of members that know the present generation
	flushed map[membership.Node]bool
	retry   map[membership.Node]time.Time // when a member that has failed is asked again
}

// addDrain is migrator.Migrator.Drain.
func (r *Recovery) addDrain(name string, old table.Facts, subs []mqtt.Subscription, withdraw func()) {
	now := r.table.Lookup(name)
	began := max(now.Generation, now.Cleared)
	if now.Node == 0 { // a fence, whose new session may be about to begin
		began = now.Time()
	}
	d := &drain{r: r, record: string(binary.BigEndian.AppendUint64(nil, rand.Uint64())) + name, name: name,
		generation: old.Generation, subs: subs, forked: old.Connected > began}
	value := format.AppendFlag(binary.AppendUvarint(nil, uint64(d.generation)), d.forked)
	var b store.Batch
	b.PinRecord(format.Drain+d.record, format.AppendSession(value, &store.Session{Subscriptions: subs}))
	r.node.Committed(r.node.Commit(&b))
	d.subscribe()
	withdraw()
	d.start() // publishes them again: other nodes know them by client and filter
}

// Start restores the drains of the last incarnation. It is called before the first link.
func (r *Recovery) Start() error {
	return r.node.EachRecord(format.Drain, func(record string, value []byte) error {
		in := format.Read(value)
		d := &drain{r: r, record: record, name: record[min(8, len(record)):], generation: gossip.Clock(in.Uvarint()),
			forked: in.Byte() != 0}
		d.subs = in.Session(d.Key()).Subscriptions
		d.start()
		return in.End()
	})
}

func (d *drain) start() {
	r := d.r
	d.memory = r.migrator.HoldMemory(d.name, d.bytes())
	d.subscribe()
	r.mu.Lock()
	defer r.mu.Unlock()
	d.lines, d.flushed = map[membership.Node]uint64{}, map[membership.Node]bool{}
	d.retry = map[membership.Node]time.Time{}
	r.drains[d] = struct{}{}
	r.node.Wake()
}

// bytes returns about the memory of the drain and of its routes.
func (d *drain) bytes() int64 {
	const drainBytes, routeBytes = 1 << 10, 200
	n := drainBytes + 2*len(d.name)
	for _, sub := range d.subs {
		n += routeBytes + len(sub.ShareName) + len(sub.Filter)
	}
	return int64(n)
}

func (d *drain) subscribe() {
	for _, sub := range d.subs {
		d.r.node.Router.Subscribe(d.Key().Mountpoint, sub, d, true)
	}
}

func (d *drain) Key() mqtt.SessionKey      { return format.ParseSession(d.name) }
func (d *drain) Persistent() bool          { return true }
func (d *drain) Readiness() mqtt.Readiness { return mqtt.Offline }
func (d *drain) Flush(time.Time)           {}

// Deliver implements router.Subscriber.
func (d *drain) Deliver(now time.Time, run *packet.Burst, how mqtt.Delivery, _ mqtt.Readiness,
	b *store.Batch) (n int, flush bool) {
	r := d.r
	r.node.Metrics.DeliveriesHandedOver.Inc(int64(run.Count))
	for i := 0; i < run.Count && how.QoS > mqtt.AtMostOnce; i++ {
		m := run.Message(i)
		c := r.migrator.DeliveryOf(m, how)
		r.mu.Lock()
		line, known := d.lines[c.Origin]
		r.mu.Unlock()
		if !known || c.Number <= line {
			r.migrator.Salvage(now, d.name, d.generation, c, m, how, b)
		}
	}
	return run.Count, false
}

// Drains returns the number of drains.
func (r *Recovery) Drains() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.drains)
}

// Draining reports whether a session has a drain. Its time grows with their number.
func (r *Recovery) Draining(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for d := range r.drains {
		if d.name == name {
			return true
		}
	}
	return false
}

// flushKey names the drains that share a request to a member. Each tenant has its own, because it can stall its channel of the link.
type flushKey struct {
	member membership.Node
	tenant string // "" = all other mountpoints
}

// Turn asks the members for what the drains still wait for, and ends those that are done. It also releases the tiebreaker
// when that is possible. It does not block.
func (r *Recovery) Turn() {
	r.startRelease()
	if r.Drains() == 0 {
		return
	}
	nodes := r.nodes()
	r.mu.Lock()
	defer r.mu.Unlock()
	waiting := map[flushKey][]*drain{}
	for d := range r.drains {
		done := true
		for _, n := range nodes {
			done = done && d.flushed[n]
			if !d.flushed[n] && !time.Now().Before(d.retry[n]) {
				key := flushKey{n, fair.Tenant(d.memory)}
				waiting[key] = append(waiting[key], d)
			}
		}
		if done {
			delete(r.drains, d)
			r.node.Go(d.end)
		}
	}
	for key, list := range waiting {
		if n := key.member; !r.flushing[key] && (n == r.node.Self || r.members.Peer(n).Up()) {
			r.flushing[key] = true
			r.node.Go(func() { r.flush(key, nodes, list) })
		}
	}
}

// flush asks a member for its line and its earlier messages. The turn of this node itself also reports forks.
func (r *Recovery) flush(key flushKey, nodes []membership.Node, list []*drain) {
	n := key.member
	ctx, cancel := context.WithTimeout(r.node.Context, time.Minute)
	defer cancel()
	each := func(f func(d *drain)) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, d := range list {
			f(d)
		}
	}
	// Messages may reach the present generation only by way of its earlier owners, so a line needs their records. Each
	// earlier owner has its own records, and the present owner has those of all earlier owners.
	owners, mountpoints := map[*drain]membership.Node{}, map[string]bool{}
	for _, d := range list {
		owners[d], mountpoints[d.Key().Mountpoint] = r.table.Lookup(d.name).Node, true
	}
	silent := slices.DeleteFunc(slices.Clone(nodes), func(n membership.Node) bool {
		p := r.members.Peer(n)
		return p == nil || p.Status().LinkIncarnation != 0
	})
	complete := func(d *drain) bool { return len(silent) < 2 || !slices.Contains(silent, owners[d]) }
	err := call.ErrNoLink
	if slices.ContainsFunc(list, complete) { // else the calls would cost commits for as long as the links are down
		silent = r.CatchUp(ctx, nodes)
		err = r.line(ctx, n, r.table.Marks(nodes...), slices.Sorted(maps.Keys(mountpoints)), func(a lineAnswer) {
			each(func(d *drain) {
				if _, known := d.lines[n]; !known && complete(d) {
					d.lines[n] = a.Line
				}
			})
		})
	}
	if n == r.node.Self {
		for _, d := range list {
			d.reportFork(ctx)
		}
	}
	pause := 20*time.Millisecond + time.Duration(len(list))*10*time.Microsecond // messages may come twice meanwhile
	again := false
	each(func(d *drain) {
		d.flushed[n] = err == nil && complete(d) && !(n == r.node.Self && d.forked)
		again, d.retry[n] = again || !d.flushed[n], time.Now().Add(pause)
	})
	if again {
		time.AfterFunc(pause, r.node.Wake)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.flushing, key)
	r.node.Wake()
}

// reportFork tells the present owner that the client was here, if that is still to be done.
func (d *drain) reportFork(ctx context.Context) {
	r := d.r
	r.mu.Lock()
	forked := d.forked
	r.mu.Unlock()
	if !forked {
		return
	}
	owner := r.migrator.Owner(r.table.Lookup(d.name))
	if owner == 0 || r.calls.Call(ctx, owner, call.Fork, wire.Marshal(forkRequest{d.name}), nil) == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		d.forked = false
	}
}

var errMoving = errors.New("the session is migrating")

// serveFork handles call.Fork. The request names a session. Its client was at another generation.
func (r *Recovery) serveFork(_ context.Context, from membership.Node, request []byte, _ io.Writer) error {
	var q forkRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	name := q.Session
	key := format.ParseSession(name)
	r.table.Lock()
	c := r.table.Ownership(name)
	stays := c.Node == r.node.Self && r.migrator.Stays(name)
	c.NotPresent = true
	if stays {
		r.table.PutOwnership(name, c.Stamp.Epoch, !c.Volatile, &c.Facts)
	}
	r.table.Unlock()
	if !stays {
		return errMoving
	}
	if r.node.Registry.Disconnect(time.Now(), key, mqtt.ImplementationSpecificError, false) {
		r.node.Log.Warn("cluster: a client was connected to both sides of a partition; disconnecting it so that it reconnects",
			"client_id", key.ClientID, "node", r.node.NameOf(from))
	}
	return nil
}

// end removes a drain. Other nodes know subscriptions by client and filter, so those of a session that is here are
// published again.
func (d *drain) end() {
	n, key := d.r.node, d.Key()
	for _, sub := range d.subs {
		n.Router.Unsubscribe(key.Mountpoint, sub, d)
	}
	d.memory.Close()
	n.Registry.Migrations().Resubscribe(key)
	var b store.Batch
	b.DropRecord(format.Drain + d.record)
	b.Submit(n.Store, n.Committed)
}
