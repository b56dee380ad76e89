package wills

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/lease"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Wills are this node's part in the wills of the cluster. Callers hold the table's lock, unless a method says
// otherwise.
type Wills struct {
	node    *local.Node
	table   *table.Table
	members *members.Members
	lease   *lease.Lease
	// TakenOver reports whether a new connection of a client is taking its session from this node, with consent. The
	// old connection's will must precede it. Called with the table's lock held; set before the node starts.
	TakenOver func(name string) bool

	published map[string]struct{} // names of this node's records of kind table.PublishedWill
	dead      map[membership.Node]*deadNode
	restarts  restarts
	held      held
	refreshed time.Time

	mu      sync.Mutex                     // a leaf; guards changed
	changed map[mqtt.SessionKey]*mqtt.Will // nil = the client has no will any longer
}

// due is a will that this node has to publish.
type due struct {
	name  string
	epoch uint64       // of the client's ownership record
	clock gossip.Clock // see mqtt.Will.Clock
	will  *mqtt.Will
}

// stamped returns the will as it is published.
func (x *due) stamped() *mqtt.Will {
	will := *x.will
	will.Clock = uint64(x.clock)
	return &will
}

// back reports whether a will's client has connected again, even if that connection has ended too.
func (w *Wills) back(x *due) bool {
	c := w.table.Ownership(x.name)
	return c.Stamp.Node != 0 && c.Stamp.Epoch > x.epoch || x.clock != 0 && w.table.ConnectedElsewhere(x.name, x.clock)
}

// delivered is the value of a record of kind table.PublishedWill whose will was really published. That of a will that
// was only cancelled is empty.
const delivered = "\x01"

// willsPerTurn is how many wills are checked before the lock is released.
const willsPerTurn = 1000

// New returns Wills as a source and watcher of the table. It needs no lock.
func New(n *local.Node, t *table.Table, m *members.Members, l *lease.Lease) *Wills {
	w := &Wills{node: n, table: t, members: m, lease: l, published: map[string]struct{}{}, dead: map[membership.Node]*deadNode{},
		restarts: newRestarts(n.Self, t)}
	t.Each(gossip.Log{Node: n.Self, Durable: true}, table.PublishedWill, 0, func(r gossip.Record) bool {
		w.published[r.Key] = struct{}{}
		return true
	})
	t.AddSource(w.take)
	t.Watch(w.watch)
	return w
}

// Set notes the will of a client of this node, nil = none. It needs no lock and does not block.
func (w *Wills) Set(key mqtt.SessionKey, will *mqtt.Will) {
	if will != nil && will.Clock == 0 {
		will.Clock = uint64(w.table.Clock(time.Now()))
	}
	w.mu.Lock()
	if w.changed == nil {
		w.changed = map[mqtt.SessionKey]*mqtt.Will{}
	}
	w.changed[key] = will
	w.mu.Unlock()
	w.node.Wake()
}

// take is a table.Source.
func (w *Wills) take() func(time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed := w.changed
	w.changed = nil
	return func(time.Time) {
		for key, will := range changed {
			if name := format.SessionName(key); will != nil {
				w.table.Put(false, table.Will, name, gossip.Stamp{}, format.AppendWill(nil, will))
			} else if w.table.Of(w.node.Self, table.Will, name).Present {
				w.table.Delete(false, table.Will, name, gossip.Stamp{})
			}
		}
	}
}

// parse reads a record of kind table.Will. It returns nil if that is malformed or missing.
func parse(value []byte) *mqtt.Will {
	r := format.Read(value)
	if will := r.Will(); r.Complete() {
		return will
	}
	return nil
}

func (w *Wills) watch(changes []gossip.Change) {
	self := w.node.Self
	for i := range changes {
		switch x := &changes[i]; {
		case x.Kind == table.Session && x.Now.Present && x.Now.Node != self && w.held.byName[x.Key] != nil:
			name := x.Key
			w.node.Go(func() { w.Release(name) })
		case x.Kind != table.PublishedWill:
		case x.Lost && x.Now.Present: // this node's disk has lost it
			w.table.Put(true, table.PublishedWill, x.Key, x.Now.Stamp, x.Now.Value)
		case x.Now.Present && x.Now.Node == self:
			w.published[x.Key] = struct{}{}
		default:
			delete(w.published, x.Key)
			if c := w.table.Ownership(x.Key); x.Now.Present && c.Node == self && c.Stamp.Epoch == x.Now.Stamp.Epoch {
				w.node.Go(func() { w.node.Registry.DropWill(format.ParseSession(x.Key)) })
			}
		}
	}
	w.findRestarted(changes)
}

// Turn publishes wills that are due, and reports whether there is more to do now. everySecond is set once a second. It
// takes the lock.
func (w *Wills) Turn(now time.Time, everySecond bool) (more bool) {
	w.table.Lock()
	var list []due
	if w.members.View().Lease && w.lease.Held() || w.node.Config.QuorumlessWills {
		list, more = w.dueOfDead(now, everySecond)
		list = append(list, w.dueOfRestarted(now)...)
	}
	w.table.Unlock()
	for _, x := range list {
		w.table.Lock()
		back := w.back(&x) // while earlier wills were published
		w.table.Unlock()
		if back {
			continue
		}
		var b store.Batch
		flush := w.node.PublishWill(now, nil, x.stamped(), &b)
		w.table.Lock()
		w.table.Put(true, table.PublishedWill, x.name, w.table.Stamp(x.epoch), []byte(delivered))
		w.table.CommitWith(&b)
		w.table.Unlock()
		flush()
	}
	w.publishHeld(now)
	return more
}

// executors returns the nodes of which one publishes a will. While leases hold, all nodes agree on them.
func (w *Wills) executors() []membership.Node {
	v, nodes := w.members.View(), []membership.Node{w.node.Self}
	if !v.Lease {
		return append(nodes, w.members.Reachable()...)
	}
	for _, m := range v.Members {
		if m.Alive && m.ID != w.node.Self {
			nodes = append(nodes, m.ID)
		}
	}
	return nodes
}

// Published reports whether another node has dealt with the will of a client's last connection.
func (w *Wills) Published(name string) bool {
	return w.publishedSince(name, w.table.Get(table.Session, name).Stamp)
}

// publishedSince is Published for an ownership record. It also compares clocks, since epochs restart when a session is
// forgotten.
func (w *Wills) publishedSince(name string, claim gossip.Stamp) bool {
	by := w.table.Get(table.PublishedWill, name)
	return by.Present && by.Stamp.Epoch >= claim.Epoch && by.Stamp.Clock >= claim.Clock
}

// Cancel keeps all nodes from publishing the will of a client that is back, and waits for its session.
func (w *Wills) Cancel(name string, claim gossip.Stamp) {
	var value []byte
	if w.publishedSince(name, claim) {
		value = w.table.Get(table.PublishedWill, name).Value
	}
	w.table.Put(true, table.PublishedWill, name, w.table.Stamp(claim.Epoch), value)
	w.table.Apply()
}

// keepPublished is how long a record of kind table.PublishedWill stays at least. A node that is back has it by then.
const keepPublished = time.Hour

// Sweep deletes this node's records of wills that no node can publish again.
func (w *Wills) Sweep(now time.Time) {
	if !w.members.Current() { // the client's node may be the only one that has its ownership record
		return
	}
	for name := range w.published {
		by, c := w.table.Get(table.PublishedWill, name).Stamp, w.table.Ownership(name)
		old := by.Clock < w.table.ClockAt(now, now.Add(-keepPublished)) && !w.members.IsGone(c.Node)
		if old || c.Node != 0 && c.Stamp.Epoch > by.Epoch {
			w.table.Delete(true, table.PublishedWill, name, w.table.Stamp(by.Epoch))
		}
	}
}

// Records returns the number of this node's records of kind table.PublishedWill.
func (w *Wills) Records() int { return len(w.published) }
