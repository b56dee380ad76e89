package wills

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// A will is held for holdLeast, in which the ownership records of a silent node arrive through the others. After a halt
// or start it also waits until this node has the records of all others, for holdMost at most.
const (
	holdLeast = 2 * time.Second
	holdMost  = 10 * time.Second
)

// Held wills may take maxHeld bytes of memory, each its message and heldOverhead. Clients with a will are refused in a
// mountpoint that has reached its share of that.
const (
	maxHeld      = 64 << 20
	heldOverhead = 512
)

// willsPerTurn is how many wills the cluster's loop publishes before it does other work.
const willsPerTurn = 1000

// held has the wills that are due and have to wait.
type held struct {
	queues map[string][]*due // by mountpoint, oldest first; some may be released already
	turns  []string          // the keys of queues, the next one first
	byName map[string][]*due
}

// size returns what a will counts for. Those of an earlier incarnation are in memory anyway.
func (pending *due) size() int {
	if pending.info == nil {
		return 0
	}
	return pending.will.Message.Size() + pending.clientBytes + heldOverhead
}

var errTooMany = errors.New("cluster: too many wills are waiting on this node; the client can retry, or connect to another node")

// Admit returns an error if a new connection with a will must be refused. Called with the table's lock held.
func (w *Wills) Admit(mountpoint string) error {
	if len(w.held.queues)+len(w.discards.byName) > 0 && w.memory.Check(ledger.Mountpoint(mountpoint), heldOverhead) != nil {
		return errTooMany
	}
	return nil
}

func (h *held) add(pending *due) {
	if h.byName == nil {
		h.byName, h.queues = map[string][]*due{}, map[string][]*due{}
	}
	mountpoint := pending.key.Mountpoint
	if h.queues[mountpoint] == nil {
		h.turns = append(h.turns, mountpoint)
	}
	h.queues[mountpoint] = append(h.queues[mountpoint], pending)
	h.byName[pending.name] = append(h.byName[pending.name], pending)
}

// pop removes the oldest will of the next mountpoint in which that will is ready. It returns nil if there is none.
func (h *held) pop(ready func(*due) bool) *due {
	for range h.turns {
		mountpoint := h.turns[0]
		queue := h.queues[mountpoint]
		pending := queue[0]
		h.turns = append(h.turns[1:], mountpoint)
		if !ready(pending) {
			continue
		}
		queue[0], h.queues[mountpoint] = nil, queue[1:]
		if len(queue) == 1 {
			delete(h.queues, mountpoint)
			h.turns = h.turns[:len(h.turns)-1]
		}
		pending.memory.Close()
		return pending
	}
	return nil
}

func (h *held) remove(pending *due) {
	pending.released = true
	h.byName[pending.name] = slices.DeleteFunc(h.byName[pending.name], func(o *due) bool { return o == pending })
	if len(h.byName[pending.name]) == 0 {
		delete(h.byName, pending.name)
	}
	if len(h.byName) == 0 {
		for len(h.turns) > 0 {
			h.pop(func(*due) bool { return true })
		}
		*h = held{}
	}
}

// Holds reports whether a will of a client is held, waits, or is left to the next incarnation. Called with the table's lock held.
func (w *Wills) Holds(name string) bool {
	return w.held.byName[name] != nil || w.node.WaitingWill(format.ParseSession(name)) != nil || w.leftToSuccessor(name)
}

// Held returns the number of clients whose wills are held, or wait for their tenant's turn.
func (w *Wills) Held() (n int) {
	for _, c := range w.counts.Range {
		n += int(c.(*counts).waiting.Load())
	}
	w.table.Lock()
	defer w.table.Unlock()
	return n + len(w.held.byName)
}

// watch notes connections to other nodes, whose ownership records may be forgotten before the will is released.
func (w *Wills) watch(changes []gossip.Change) {
	for i := range changes {
		if c := &changes[i]; c.Kind == table.Session {
			for _, pending := range w.held.byName[c.Key] {
				pending.superseded = w.superseded(pending)
			}
			if c.Now.Present && c.Now.Node == w.node.Self { // a request would be for the will of this connection
				for _, d := range slices.Clone(w.discards.byName[c.Key]) {
					w.discards.remove(d)
				}
			}
		}
	}
}

// Release publishes the held wills of a client ahead of its next connection.
func (w *Wills) Release(name string) {
	w.table.Lock()
	list := slices.Clone(w.held.byName[name])
	w.table.Unlock()
	for _, pending := range list {
		w.release(pending)
	}
}

// Turn publishes the wills that were held long enough, and reports whether there may be more.
func (w *Wills) Turn(now time.Time) (more bool) {
	for range willsPerTurn {
		pending := w.next(now)
		if pending == nil {
			return false
		}
		w.release(pending)
	}
	return true
}

// Close publishes the wills that wait only for holdLeast. The next incarnation has the others.
func (w *Wills) Close() {
	for !w.node.Started().IsZero() && w.Turn(time.Now().Add(holdLeast)) {
	}
	if w.node.Registry.Lifecycle.HasObservers() { // the last events have only just been published
		ctx, cancel := context.WithTimeout(w.node.Context, local.Patience)
		defer cancel()
		for mountpoint := range w.counts.Range {
			w.awaitPeers(ctx, mountpoint.(string))
		}
	}
}

// next removes and returns a held will whose wait is over, or nil. Mountpoints take turns.
func (w *Wills) next(now time.Time) *due {
	w.table.Lock()
	defer w.table.Unlock()
	w.discards.expire(now)
	return w.held.pop(func(pending *due) bool {
		age := min(now.Sub(pending.at), now.Sub(w.node.Started()))
		waits := age < holdLeast || pending.behind && age < holdMost && (!w.members.Current() || w.awaitsCluster(pending)) ||
			!w.canPublish(pending.key) || w.node.AwaitsRecords(pending.will.Message) || pending.ticket.Held()
		pending.admitted = !waits || pending.requested
		return !waits || pending.released
	})
}

// release publishes or discards a held will. It returns when that is done, also by another goroutine.
func (w *Wills) release(pending *due) {
	for pending.ticket.Held() { // the deletion of the record must not overtake it
		if !w.node.Sleep(w.node.Context, 100*time.Microsecond) {
			return
		}
	}
	flush := func() {}
	pending.once.Do(func() {
		b := store.Batch{Sync: true}
		b.DropRecord(pending.record)
		w.table.Lock()
		superseded := w.superseded(pending)
		if superseded {
			w.discard(pending, &b)
		}
		discard, admitted := superseded || w.outdated(pending), pending.admitted
		w.table.Unlock()
		if !discard && !w.fenced() {
			flush = w.publish(time.Now(), pending, admitted, &b)
		}
		removed := b.AddDependency()
		b.Submit(w.node.Store, func(err error) {
			w.node.Committed(err)
			if err == nil {
				w.node.Registry.Coordinator.Ended(pending.key) // its ownership record may have stayed for the will
			}
		})
		w.table.Lock()
		w.held.remove(pending)
		w.table.Unlock()
		removed(nil)
	})
	flush()
}
