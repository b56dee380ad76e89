package routes

import (
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/format"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/local"
	"github.com/lunemq/lunemq/cluster/table"
)

// Retained keeps the router's retained messages equal to those of the table. Safe for concurrent use.
type Retained struct {
	node  *local.Node
	table *table.Table

	following sync.Mutex // held while the router takes another node's change; before mu
	mu        sync.Mutex // a leaf
	changed   map[place]int
}

// place names a retained message.
type place struct{ mountpoint, topic string }

func (p place) key() string { return p.mountpoint + "\x00" + p.topic }

func placeOf(key string) (p place) {
	p.mountpoint, p.topic, _ = strings.Cut(key, "\x00")
	return p
}

// NewRetained returns Retained as a source and watcher of the table, and as the watcher of the router.
func NewRetained(n *local.Node, t *table.Table) *Retained {
	r := &Retained{node: n, table: t, changed: map[place]int{}}
	t.AddSource(r.take)
	t.Watch(r.watch)
	n.Router.Retained().Watch(r.note)
	return r
}

// note counts a change in the router.
func (r *Retained) note(mountpoint, topic string) {
	if strings.HasPrefix(topic, "$") {
		return
	}
	r.mu.Lock()
	r.changed[place{mountpoint, topic}]++
	r.mu.Unlock()
	r.node.Wake()
}

// Unpublished reports whether the router has changes that the table lacks.
func (r *Retained) Unpublished() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.changed) > 0
}

// NoteDeleted finds messages that the last run has deleted just before it crashed: the table has them, the router not.
// Messages of other nodes are stored in one commit with their records. It takes the table's lock.
func (r *Retained) NoteDeleted() {
	r.table.Lock()
	defer r.table.Unlock()
	for l := range r.table.Logs() {
		r.table.Each(l, table.Retained, 0, func(x gossip.Record) bool {
			if p := placeOf(x.Key); r.node.Router.Retained().Get(p.mountpoint, p.topic) == nil {
				r.note(p.mountpoint, p.topic)
			}
			return true
		})
	}
}

// take is a table.Source.
func (r *Retained) take() func(time.Time) {
	r.following.Lock()
	defer r.following.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	var changed map[place]int
	if len(r.changed) > 0 {
		changed, r.changed = r.changed, map[place]int{}
	}
	return func(time.Time) {
		for p, times := range changed {
			r.write(p, times == 1 && r.node.Started().IsZero())
		}
	}
}

// write gives the table the router's message, if they differ. Changes of the table reach the router under the table's
// lock, so a difference was made here. restored says that the last run made it; later changes of other nodes then win.
func (r *Retained) write(p place, restored bool) {
	t := r.table
	m, has := r.node.Router.Retained().Get(p.mountpoint, p.topic), t.Get(table.Retained, p.key())
	stamp := t.Stamp(0)
	if restored && has.Stamp.Clock > 0 {
		stamp.Clock = has.Stamp.Clock + 1
	}
	if m == nil {
		if has.Present {
			t.Delete(true, table.Retained, p.key(), stamp)
		}
	} else if value := format.AppendRetained(nil, m); !has.Present || string(has.Value) != string(value) {
		t.Put(true, table.Retained, p.key(), stamp, value)
	}
}

func (r *Retained) watch(changes []gossip.Change) {
	for _, x := range changes {
		switch {
		case x.Kind != table.Retained:
		case !x.Lost:
			r.apply(&x)
		default: // other nodes have a record that this node's disk has lost
			if x.Before = r.table.Get(x.Kind, x.Key); x.Before.Stamp.Clock < x.Now.Stamp.Clock {
				x.Now.Node = 0
				r.apply(&x)
			}
			r.write(placeOf(x.Key), false)
		}
	}
}

// apply gives the router another node's change, unless the router has a newer one.
func (r *Retained) apply(x *gossip.Change) {
	p, kept := placeOf(x.Key), r.node.Router.Retained()
	r.mu.Lock()
	_, newer := r.changed[p]
	r.mu.Unlock()
	if x.Now.Node == r.node.Self && x.Now.Present || newer || strings.HasPrefix(p.topic, "$") {
		return
	}
	if !x.Now.Present {
		r.follow(p, func() bool {
			m := kept.Get(p.mountpoint, p.topic)
			is := m != nil && string(format.AppendRetained(nil, m)) == string(x.Before.Value) && kept.DeleteIf(m)
			if is {
				r.table.Store(store.Op{Kind: store.DropRetained, Lazy: true, Message: m})
			}
			return is
		})
		return
	}
	m, err := format.ParseRetained(x.Now.Value)
	if err != nil {
		r.node.Log.Error("cluster: a retained message of another node cannot be read", "topic", p.topic, "err", err)
		return
	}
	m.Mountpoint, m.Topic = p.mountpoint, p.topic
	r.follow(p, func() bool {
		kept.PutRemote(m)
		return true
	})
	r.table.Store(store.Op{Kind: store.PutRetained, Lazy: true, Message: m})
}

// follow runs change, which reports whether it has changed the router, and takes back the note of that. The note of a
// client's change at the same moment stays.
func (r *Retained) follow(p place, change func() bool) {
	r.following.Lock()
	defer r.following.Unlock()
	if !change() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed[p]--; r.changed[p] == 0 {
		delete(r.changed, p)
	}
}
