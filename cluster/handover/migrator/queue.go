package migrator

import (
	"context"
	"errors"
	"io"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

var errNotLeaving = errors.New("the session is no longer migrating there")

// A queue is small if copying it needs up to smallQueue bytes of memory. Of the others, largeQueues are copied in a lane at a time.
const (
	smallQueue  = 64 << 10
	largeQueues = 4
	// inboundBytes is about the memory of an inbound packet identifier in a commit, and inboundPage their number in one.
	inboundBytes = 256
	inboundPage  = 1000
)

var errLarge = errors.New("the queue is large")

// queueRequest is the request of call.Queue.
type queueRequest struct {
	Client string `cbor:"1,keyasint,omitempty"`
	ID     uint64 `cbor:"2,keyasint,omitempty"` // of the migration
	// OnlySmall asks for errLarge instead of a queue that needs more than smallQueue.
	OnlySmall bool `cbor:"3,keyasint,omitempty"`
}

// queuePage is one part of the answer to call.Queue.
type queuePage struct {
	Last uint64        `cbor:"1,keyasint,omitempty"` // number of the last message of the whole queue
	Page transfer.Page `cbor:"2,keyasint"`
	// Backlog has the parts of the queue that are not in the answer. Each page has the same.
	Backlog *migration.Backlog `cbor:"3,keyasint,omitempty"`
}

// sendQueue handles call.Queue. Of a long queue it sends the head, and the messages that have come since the Ask.
func (m *Migrator) sendQueue(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
	var q queueRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	id, client := q.ID, q.Client
	key := format.ParseSession(client)
	all := m.node.Registry.Migrations().Extent(key)
	if q.OnlySmall && all.AllBytes > smallQueue {
		return errLarge
	}
	_, ok := m.node.Registry.Migrations().Stored(key, ctx.Done())
	r := &remainder{Client: client, ID: id, UpTo: all.Last, wake: make(chan struct{}, 1)}
	var backlog *migration.Backlog
	m.mu.Lock()
	s := m.sessions[client]
	if state := m.machine.State(client); ok && state.To == from && state.ID == id {
		for _, n := range s.recorded {
			r.UpTo = min(r.UpTo, n.Queued.Number-1)
			if n.Queued.Number <= all.Last {
				all.Messages, all.Bytes = all.Messages-1, all.Bytes-n.Message.Size()
			}
		}
		backlog, r.Epoch = s.backlog, s.epoch
	} else {
		ok = false
	}
	m.mu.Unlock()
	if !ok {
		return errNotLeaving
	}
	if err := m.node.Commit(&store.Batch{}); err != nil { // the client's last acknowledgements
		return err
	}
	r.After = r.UpTo
	if !all.LIFO && all.Bytes > m.transfers.PageSize() {
		head, err := m.transfers.ReadToSend(ctx, key.Mountpoint, key, all.Sent, r.UpTo) // behind the messages in flight
		if err != nil {
			return err
		}
		head.Release()
		r.After = head.Through
		all.Messages, all.Bytes = all.Messages-len(head.Entries), all.Bytes-head.Entries.Size()
	}
	if r.After < r.UpTo {
		r.Bytes, r.charge = int64(max(0, all.Bytes)), m.node.Registry.Migrations().HoldQueue(key)
		backlog = backlog.Split(migration.Former{Node: m.node.Self, ID: id}, r.After, r.UpTo, all.Messages, all.Bytes)
		s.locked(func() {
			ok = m.machine.State(client).ID == id
			if ok { // a later migration may have overtaken this one
				s.staying = r
			}
		})
		if !ok {
			return errNotLeaving
		}
	}
	sent := false
	send := func(p *transfer.Page) error {
		if q.OnlySmall && !sent && len(p.Inbound)*inboundBytes > smallQueue {
			return errLarge
		}
		sent = true
		_, err := w.Write(wire.Marshal(queuePage{Last: all.Last, Page: *p, Backlog: backlog}))
		return err
	}
	if r.After == r.UpTo {
		return m.transfers.Send(ctx, key, 0, all.Last, send)
	}
	if err := m.transfers.Send(ctx, key, 0, r.After, send); err != nil || r.UpTo == all.Last {
		return err
	}
	return m.transfers.Send(ctx, key, r.UpTo, all.Last, send)
}

// fetch copies the queue of a session that comes here.
func (w *worker) fetch(from membership.Node, id uint64) {
	m := w.migrator
	if w.session.client == nil { // subscribe has failed
		return
	}
	if q := w.session.emptyQueue; q != nil {
		m.message(from, q)
		return
	}
	var resumes bool
	w.session.locked(func() { resumes = w.session.wait != nil && w.session.wait.resumes })
	if err := w.migrations.MayBringQueue(w.session.key); err != nil && resumes {
		w.fail(err)
		return
	}
	last, err := w.copyQueue(from, queueRequest{Client: w.session.name, ID: id, OnlySmall: true})
	if err != nil && err.Error() == errLarge.Error() {
		leave := m.copying.Await(w.session.lane(from), largeQueues)
		last, err = w.copyQueue(from, queueRequest{Client: w.session.name, ID: id})
		leave()
	}
	switch {
	case err == nil:
		m.message(from, &migration.Message{Type: migration.Queue, Client: w.session.name, ID: id, Number: last})
	case !errors.Is(err, call.ErrNoLink) && err.Error() != errNotLeaving.Error(): // else the migration restarts
		w.fail(err)
	}
}

// copyQueue stores the answer to a request, and returns the number of the queue's last message.
func (w *worker) copyQueue(from membership.Node, q queueRequest) (last uint64, err error) {
	err = w.migrator.transfers.Receive(w.migrator.node.Context, w.session.lane(from), call.Queue, wire.Marshal(q), func(part []byte) error {
		var p queuePage
		if err := wire.Unmarshal(part, &p); err != nil {
			return err
		}
		last, w.session.offered = p.Last, p.Backlog
		return w.storePage(&p.Page)
	})
	return last, err
}

// awaitTenant waits until the commits of the session's tenant have room, or the node stops.
func (w *worker) awaitTenant() {
	n := w.migrator.node
	_ = n.InTenantTurn(n.Context, w.session.key.Mountpoint, func() {})
}

// storePage commits a page to the draft of the session.
func (w *worker) storePage(p *transfer.Page) error {
	key := w.session.key
	if p.Entries.Size() > smallQueue {
		w.awaitTenant()
	}
	if err := w.migrations.MayStore(key, p.Entries.Size()); err != nil {
		return err
	}
	for i, id := range p.Inbound {
		w.batch.Add(store.Op{Kind: store.PutInbound, Key: key, PacketID: id})
		if (i+1)%inboundPage == 0 {
			if err := w.commit(); err != nil {
				return err
			}
		}
	}
	for _, e := range p.Entries {
		w.batch.Add(store.Op{Kind: store.Append, Key: key, Entry: e})
		w.noteCopied(e)
	}
	return w.commit()
}

// noteCopied is called for each entry of the copy of a queue.
func (w *worker) noteCopied(e store.Entry) {
	if e.Delivery.Share != nil {
		w.session.locked(func() { w.session.copiedShared = true })
	}
}
