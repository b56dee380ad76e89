package wills

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// A will is held for holdLeast, in which the ownership records of a silent node arrive through the others. After a halt
// or restart it is held until this node has the records of the others, for holdMost at most. The same applies without a
// lease, when subscriptions may be unknown.
const (
	holdLeast = 2 * time.Second
	holdMost  = 10 * time.Second
)

// silentAfter is how long a healthy link may be silent.
const silentAfter = link.Beat * 3 / 2

// heldWill is the will of a connection that has ended here while its client may have connected to another node unnoticed.
// Its record is named by 8 random bytes and the session, and has: epoch | clock | will.
type heldWill struct {
	due
	record string
	at     time.Time
	ended  gossip.Clock // at, unless behind is set: then the connection may have ended much earlier
	behind bool         // this node was halted or has restarted
	info   *hook.Client // nil after a restart
	once   sync.Once
	// connected and generation are those of the ownership record when the connection ended; 0 after a restart.
	connected, generation gossip.Clock
}

// held has the held wills.
type held struct {
	queue  []*heldWill // oldest first
	byName map[string][]*heldWill
}

func (h *held) add(x *heldWill) {
	if h.byName == nil {
		h.byName = map[string][]*heldWill{}
	}
	h.queue, h.byName[x.name] = append(h.queue, x), append(h.byName[x.name], x)
}

func (h *held) done(x *heldWill) {
	if h.byName[x.name] = slices.DeleteFunc(h.byName[x.name], func(o *heldWill) bool { return o == x }); len(h.byName[x.name]) == 0 {
		delete(h.byName, x.name)
	}
}

// Start restores the held wills of the last incarnation. It takes the lock.
func (w *Wills) Start() error {
	w.table.Lock()
	defer w.table.Unlock()
	return w.node.EachRecord(format.HeldWill, func(record string, value []byte) error {
		in := format.Read(value)
		x := &heldWill{record: record, at: time.Now(), behind: true}
		x.name, x.epoch, x.clock = record[min(8, len(record)):], in.Uvarint(), gossip.Clock(in.Uvarint())
		if x.will = in.Will(); in.Complete() && x.will != nil {
			w.held.add(x)
		}
		return in.End()
	})
}

// silence returns since when this node may have missed ownership records of other nodes, or the zero time if it hears
// them all. relayed reports whether one of the silent nodes may still reach this one through another.
func (w *Wills) silence(now time.Time) (since time.Time, relayed bool) {
	for n, p := range w.members.Peers() {
		s := p.Status()
		if s.Takes && now.Sub(s.Heard) <= silentAfter {
			continue
		}
		if since.IsZero() || s.Heard.Before(since) {
			since = s.Heard
		}
		relayed = relayed || !w.members.IsGone(n)
	}
	return since, relayed
}

// Publish is registry.Deps.Publish for the clients of this node. It takes the lock.
func (w *Wills) Publish(now time.Time, info *hook.Client, will *mqtt.Will, b *store.Batch) (flush func()) {
	key := will.Message.Publisher
	if info != nil {
		key = info.Key
	}
	x := &heldWill{due: due{name: format.SessionName(key), will: will}, at: time.Now(), info: info}
	w.table.Lock()
	c := w.table.Ownership(x.name)
	x.epoch, x.connected, x.generation = c.Stamp.Epoch, c.Connected, c.Generation
	superseded := w.table.ConnectedElsewhere(x.name, gossip.Clock(will.Clock))
	since, relayed := w.silence(x.at)
	if halted, resumed := w.node.LastHalt(x.at); x.at.Sub(resumed) <= holdLeast {
		if x.behind = true; since.IsZero() || halted.Before(since) {
			since = halted
		}
	}
	if !since.IsZero() {
		x.clock = max(gossip.Clock(will.Clock), w.table.ClockAt(x.at, since))
	}
	hold := !superseded && (relayed || x.behind || !w.lease.Held()) && !w.node.Stopped() && !w.TakenOver(x.name)
	if hold {
		if !x.behind {
			x.ended = w.table.Clock(x.at)
		}
		x.record = string(binary.BigEndian.AppendUint64(nil, rand.Uint64())) + x.name
		b.PutRecord(format.HeldWill+x.record, format.AppendWill(wire.AppendUvarints(nil, x.epoch, uint64(x.clock)), will))
		w.held.add(x)
		w.refresh(x.at)
	}
	w.table.Unlock()
	if superseded || hold {
		return func() {}
	}
	return w.node.PublishWill(now, info, x.stamped(), b)
}

// refresh asks the other nodes for the records that this one lacks, at most ten times per second.
func (w *Wills) refresh(now time.Time) {
	if now.Sub(w.refreshed) >= 100*time.Millisecond {
		w.refreshed = now
		w.table.Refresh()
		w.node.Wake()
	}
}

// Release publishes the held wills of a client that connects again; at this node, ahead of its new connection. The
// caller holds no lock.
func (w *Wills) Release(name string) {
	w.table.Lock()
	list := slices.Clone(w.held.byName[name])
	w.table.Unlock()
	for _, x := range list {
		w.release(time.Now(), x)
	}
}

// Close publishes the held wills, since no other node would. It takes the lock.
func (w *Wills) Close() {
	w.table.Lock()
	list := w.held.queue
	w.held.queue = nil
	w.table.Unlock()
	for _, x := range list {
		w.release(time.Now(), x)
	}
}

// publishHeld releases the wills that were held long enough. It takes the lock.
func (w *Wills) publishHeld(now time.Time) {
	var list []*heldWill
	w.table.Lock()
	for len(w.held.queue) > 0 {
		x := w.held.queue[0]
		stale := x.behind && !w.members.Current() || !w.lease.Held()
		if age := now.Sub(x.at); age < holdLeast || stale && age < holdMost {
			break
		}
		w.held.queue[0], w.held.queue, list = nil, w.held.queue[1:], append(list, x)
	}
	w.table.Unlock()
	for _, x := range list {
		w.release(now, x)
	}
}

// release publishes a held will, unless another node has done so or the client had a new connection before the old one
// ended. If the client has connected since, the will is not retained. It returns when that is done, also by another
// goroutine. It takes the lock.
func (w *Wills) release(now time.Time, x *heldWill) {
	flush := func() {}
	x.once.Do(func() {
		w.table.Lock()
		by := w.table.Get(table.PublishedWill, x.name)
		will, obsolete := x.stamped(), by.Present && by.Stamp.Epoch >= x.epoch
		if w.back(&x.due) {
			// The session may have migrated ahead of its client, or without it.
			c := w.table.Ownership(x.name)
			migrated := c.Node != 0 && x.connected != 0 && c.Connected == x.connected && c.Generation == x.generation
			if !migrated || x.clock == 0 {
				m := *will.Message
				m.Retain, will.Message = false, &m
			}
			// Cancel does not count, nor does the record of an earlier session with the same epochs.
			published := obsolete && string(by.Value) == delivered && by.Stamp.Clock >= gossip.Clock(x.will.Clock)
			obsolete = published || x.ended == 0 || !migrated && !w.table.ConnectedElsewhere(x.name, x.ended)
		} else if string(by.Value) != delivered && x.ended != 0 && by.Stamp.Clock > x.ended {
			obsolete = false // the client has tried another node only after the end of its connection
		}
		w.table.Unlock()
		var b store.Batch
		if !obsolete {
			flush = w.node.PublishWill(now, x.info, will, &b)
		}
		b.DropRecord(format.HeldWill + x.record)
		b.Submit(w.node.Store, w.node.Committed)
		w.table.Lock()
		defer w.table.Unlock()
		w.held.done(x)
	})
	flush()
}
