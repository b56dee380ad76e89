package migrator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// remainder is a queue outside of its session: the backlog of one that has left, late messages, or orphans. The exported
// fields are its record. It and the queue have the name key().ClientID.
type remainder struct {
	Client string       `cbor:"1,keyasint,omitempty"`
	ID     uint64       `cbor:"2,keyasint,omitempty"` // of the migration
	Epoch  gossip.Clock `cbor:"3,keyasint,omitempty"` // see session.epoch
	// The entries above After and up to UpTo count. The next owner has copied the others.
	UpTo uint64 `cbor:"4,keyasint,omitempty"`
	// Orphaned is when the first entry of orphans was stored, in seconds since 1970; 0 for a backlog.
	Orphaned int64 `cbor:"8,keyasint,omitempty"`
	// Bytes is the size that the backlog had at first. What is left of it stays charged to its tenant, also after a restart.
	Bytes  int64        `cbor:"9,keyasint,omitempty"`
	charge *ledger.Hold // nil unless it is a backlog
	memory *ledger.Hold // nil unless it has a tenant's orphans

	// Guarded by Migrator.mu:
	After uint64 `cbor:"5,keyasint,omitempty"`
	// Released is set when no node fetches the entries any more.
	Released bool `cbor:"6,keyasint,omitempty"`
	Ended    bool `cbor:"7,keyasint,omitempty"` // the session has ended
	unwanted int  // checks in a row in which no node wanted the entries
	// claimed is the greatest number that a Fetched has named, even if its commit is still in progress.
	claimed  uint64
	served   struct{ through, bytes uint64 } // the last page, until it is confirmed
	pending  int                             // appended entries that are not committed
	created  bool                            // the queue and its record are committed
	restored bool                            // an earlier incarnation has created it

	wake chan struct{} // has an element when Released was set
}

func (r *remainder) key() mqtt.SessionKey {
	return mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: fmt.Sprintf("%s%016x", store.BacklogPrefix, r.ID)}
}

// trim adds the deletion of the entries up to a number to b.
func (r *remainder) trim(upTo uint64, b *store.Batch) {
	b.Add(store.Op{Kind: store.Trim, Lazy: true, Key: r.key(), Entry: store.Entry{Queued: mqtt.Queued{Number: upTo}}})
}

// delete adds the deletion of the queue and its record to b.
func (r *remainder) delete(b *store.Batch) {
	b.Add(store.Op{Kind: store.DeleteSession, Lazy: true, Key: r.key()})
	b.DropRecord(r.key().ClientID)
}

// appendTo adds a further message of a remainder to b. Called with the lock held.
func (m *Migrator) appendTo(r *remainder, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) {
	if !r.created {
		b.AddSession(&store.Session{Key: r.key(), Expiry: store.Forever})
		b.PinRecord(r.key().ClientID, wire.Marshal(r))
	}
	m.appended++
	r.pending++
	b.Add(store.Op{Kind: store.Append, Key: r.key(), Entry: store.Entry{Queued: mqtt.Queued{Number: m.appended, Message: msg, Delivery: d}}})
	b.Sync, b.Admitted = true, true // the message is acknowledged, and only changes its place
	b.Then(func(err error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		r.pending--
		r.created = r.created || err == nil
	})
}

// awaitAppends waits until the entries of a remainder are committed. It returns an error if the node stops.
func (m *Migrator) awaitAppends(r *remainder) error {
	for {
		m.mu.Lock()
		stored := r.pending == 0
		m.mu.Unlock()
		if stored {
			return nil
		}
		if !m.node.Sleep(m.node.Context, time.Millisecond) {
			return m.node.Context.Err()
		}
	}
}

// readRemainders reads the records of the remainders.
func (m *Migrator) readRemainders() error {
	return m.node.EachRecord(store.BacklogPrefix, func(_ string, value []byte) error {
		r := &remainder{created: true, restored: true, wake: make(chan struct{}, 1)}
		err := wire.Unmarshal(value, r)
		if r.Orphaned != 0 {
			m.orphans[r.Client] = append(m.orphans[r.Client], r)
		} else {
			m.remainders[r.ID] = r
			r.charge = m.node.Registry.Migrations().HoldQueue(format.ParseSession(r.Client))
			r.charge.Charge(r.Bytes)
		}
		return err
	})
}

// leaveBacklog adds to the decision of a migration what becomes of the session's backlog: the next owner has its list, and
// the entries that were not copied become a remainder. Called with the client's lock held.
func (w *worker) leaveBacklog(id uint64) {
	s, m := w.session, w.migrator
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.backlog != nil {
		s.saveBacklog(nil, &w.batch)
	}
	r := s.staying
	s.backlog, s.staying = nil, nil
	if r == nil || r.ID != id {
		return
	}
	w.batch.Add(store.Op{Kind: store.MoveQueue, Key: s.key, Session: &store.Session{Key: r.key(), Expiry: store.Forever}})
	w.batch.PinRecord(r.key().ClientID, wire.Marshal(r))
	w.migrator.node.Report(local.Event{Kind: local.BacklogKept, Session: s.key})
	m.remainders[id] = r
	r.charge.Charge(r.Bytes)
	w.batch.Then(func(error) { m.node.Go(func() { m.keep(r) }) }) // it may be released already
}

// servePage is the transfer.Holder of remainders. One that is released or unknown is empty: its entries are forwarded.
func (m *Migrator) servePage(_ membership.Node, q transfer.Request) (*transfer.Page, error) {
	var b store.Batch
	m.mu.Lock()
	r := m.remainders[q.ID]
	if r != nil && !r.Released {
		r.After, r.unwanted = max(r.After, q.After), 0
		r.trim(q.After, &b)
		if r.served.through <= q.After {
			r.charge.Release(min(int64(r.served.bytes), r.charge.Size()))
			r.served.bytes = 0
		}
	} else {
		r = nil
	}
	m.mu.Unlock()
	if err := m.node.Commit(&b); err != nil { // also if b is empty: this incarnation may have been replaced
		return nil, err
	}
	if r == nil {
		return &transfer.Page{Through: q.UpTo}, nil
	}
	if err := m.awaitAppends(r); err != nil {
		return nil, err
	}
	p, err := m.transfers.ReadToSend(m.node.Context, format.ParseSession(r.Client).Mountpoint, r.key(), q.After, q.UpTo)
	if err != nil {
		return nil, err
	}
	p.Inbound = nil // the session has taken them along
	m.mu.Lock()
	defer m.mu.Unlock()
	r.served.through, r.served.bytes = p.Through, uint64(p.Entries.Size())
	return p, nil
}

// wantedRequest is the request of call.Wanted, which the holder of a remainder sends.
type wantedRequest struct {
	Client string `cbor:"1,keyasint,omitempty"`
	ID     uint64 `cbor:"2,keyasint,omitempty"` // of the migration that has left the remainder
}

var errWanted = errors.New("the backlog is wanted")

// serveWanted handles call.Wanted. The answer is errWanted if a session of this node lists the remainder, or is migrating and may take
// the list along.
func (m *Migrator) serveWanted(_ context.Context, _ membership.Node, request []byte, _ io.Writer) error {
	var q wantedRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	lists := func(segment migration.Segment) bool { return segment.Holder.ID == q.ID }
	if s := m.sessions[q.Client]; s != nil && (s.state.Known || slices.ContainsFunc(s.backlog.Holders(), lists)) {
		return errWanted
	}
	return nil
}

// fetched handles a migration.Fetched: it releases the remainder with the commit of b.
func (m *Migrator) fetched(msg *migration.Message, b *store.Batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.remainders[msg.ID]
	if s := m.sessions[msg.Client]; r == nil && s != nil && s.staying != nil && s.staying.ID == msg.ID {
		// The next owner has replaced the session before this node has stored its decision, which will include this.
		s.staying.After, s.staying.Released, s.staying.Ended = max(s.staying.After, msg.Number), true, msg.Ended
	}
	if r == nil || r.Released {
		return
	}
	r.claimed = max(r.claimed, msg.Number)
	next := *r
	next.After, next.Released, next.Ended = max(r.After, r.claimed), true, msg.Ended
	b.PinRecord(r.key().ClientID, wire.Marshal(&next))
	b.Sync = true
	b.Then(func(err error) {
		if err != nil {
			return
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		r.After = max(r.After, next.After)
		if !r.Released {
			r.Released, r.Ended = true, next.Ended
			r.wake <- struct{}{}
		}
	})
}

// A remainder is released without a message of its owner if, orphanChecks times in a row, all members answer and none
// wants it. The owner was then lost with its disk, or this node has rejoined or was restored from a backup.
const (
	orphanInterval = 10 * time.Second
	orphanChecks   = 3
)

// keep waits until a remainder is released. Then it forwards the entries that were not fetched, and deletes it.
func (m *Migrator) keep(r *remainder) {
	defer m.HoldMemory(r.Client, goroutineBytes).Close()
	for {
		m.mu.Lock()
		released, unwanted := r.Released, r.unwanted
		m.mu.Unlock()
		switch {
		case released:
			if m.forward(r) == nil || !m.node.Sleep(m.node.Context, retryStore) {
				return
			}
			continue
		case unwanted >= orphanChecks:
			m.node.Log.Warn("cluster: no node fetches the backlog that this node stores for a session; forwarding it",
				"client_id", format.ParseSession(r.Client).ClientID)
			var b store.Batch
			m.fetched(&migration.Message{ID: r.ID}, &b)
			m.node.Committed(m.node.Commit(&b))
		}
		select {
		case <-r.wake:
		case <-m.node.Context.Done():
			return
		case <-time.After(orphanInterval):
			orphaned := m.orphaned(r)
			m.mu.Lock()
			r.unwanted++
			if !orphaned {
				r.unwanted = 0
			}
			m.mu.Unlock()
		}
	}
}

// orphaned reports whether all members answer that they do not want a remainder.
func (m *Migrator) orphaned(r *remainder) bool {
	view, nodes := m.node.Directory.View(), []membership.Node{m.node.Self}
	for _, member := range view.Members {
		if member.ID == m.node.Self {
			continue
		}
		nodes = append(nodes, member.ID)
		if !m.members.Linked(member.ID) {
			return false
		}
	}
	ctx, cancel := context.WithTimeout(m.node.Context, orphanInterval)
	defer cancel()
	request := wire.Marshal(wantedRequest{Client: r.Client, ID: r.ID})
	return view.Reachable && errors.Join(call.Each(nodes, func(n membership.Node) error {
		return m.calls.Call(ctx, n, call.Wanted, request, nil)
	})...) == nil
}

// forward passes the entries of a released remainder to the client's present session, and deletes the remainder. If the
// session has ended, only the messages for share groups are passed on, to other members.
func (m *Migrator) forward(r *remainder) error {
	if err := m.awaitAppends(r); err != nil {
		return err
	}
	m.mu.Lock()
	after, ended := r.After, r.Ended
	m.mu.Unlock()
	if after < r.UpTo {
		// The Fetched may have overtaken the gossip. The session would then still be a member of its groups on its last node.
		if ended && !m.node.Sleep(m.node.Context, local.Patience) {
			return m.node.Context.Err()
		}
		if mountpoint := format.ParseSession(r.Client).Mountpoint; m.node.Registry.Tenants.Of(mountpoint) != nil {
			lane := transfer.Lane{Node: m.node.Self, Mountpoint: mountpoint}
			if ended { // it must not wait behind those that wait for a link
				lane.Node = 0
			}
			defer m.forwarding.Await(lane, largeQueues)()
		}
		err := m.transfers.Each(r.key(), after, r.UpTo, func(p *transfer.Page) error { return m.forwardEntries(r, ended, p.Entries) })
		if err != nil {
			return err
		}
	}
	var b store.Batch
	r.delete(&b)
	if err := m.node.Commit(&b); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r.charge.Close()
	delete(m.remainders, r.ID)
	return nil
}

// forwardEntries passes on some entries for forward in one commit, once there is room.
func (m *Migrator) forwardEntries(r *remainder, ended bool, entries transfer.Entries) error {
	if len(entries) == 0 {
		return nil
	}
	if ended && slices.ContainsFunc(entries, func(e store.Entry) bool { return e.Delivery.Share != nil }) && !m.awaitWithdrawal(r.Client) {
		return m.node.Context.Err()
	}
	if !ended && m.awaitRoom(r.Client, r.Epoch) != nil || m.node.Context.Err() != nil {
		return m.node.Context.Err()
	}
	r.charge.Release(min(int64(entries.Size()), r.charge.Size())) // first, so that the receivers have the room
	var b store.Batch
	var shared []mqtt.Queued
	for _, e := range entries {
		if !ended {
			if r.Orphaned == 0 && m.KeepOrphan(r.Client, r.Epoch, e.Message, e.Delivery, &b) {
				continue
			}
			e.Delivery.Separate = e.Delivery.SubscriptionID != 0 // the queue has an entry for each identifier
			m.Salvage(time.Now(), r.Client, r.Epoch, migration.Delivery{}, e.Message, e.Delivery, &b)
		} else if e.Delivery.Share != nil {
			shared = append(shared, e.Queued)
		}
	}
	if ended && shared == nil {
		return nil
	}
	flush := m.node.Registry.Migrations().PassOnShared(time.Now(), format.ParseSession(r.Client), shared, &b)
	defer flush()
	r.trim(entries[len(entries)-1].Number, &b)
	b.Admitted = true // a disk that is nearly full would otherwise commit only the trim
	return m.node.Commit(&b)
}

// awaitWithdrawal waits until a session that has left is no longer a member of share groups here. Messages for that member
// would follow the session, and end with it. It returns false if the node stops.
func (m *Migrator) awaitWithdrawal(client string) bool {
	for {
		m.mu.Lock()
		s := m.sessions[client]
		withdrawn := s == nil || !s.state.Left && !s.working
		m.mu.Unlock()
		if withdrawn || !m.node.Sleep(m.node.Context, retryFetch) {
			return withdrawn
		}
	}
}

// awaitRoom waits until the handoff queue for the owner of a session has room, or its generation has ended. It fails if the node stops.
func (m *Migrator) awaitRoom(client string, generation gossip.Clock) error {
	for {
		claim := m.table.Lookup(client)
		owner := m.members.Peer(claim.Node)
		if hasEnded(claim, generation) || owner == nil || owner.HasRoom(format.ParseSession(client).Mountpoint) ||
			!m.node.Sleep(m.node.Context, retryFetch) {
			return m.node.Context.Err()
		}
	}
}
