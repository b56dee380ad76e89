package migrator

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// defaultPageSize is about how many bytes of a queue are read and committed at a time, see local.Parts.QueuePage.
const defaultPageSize = 256 << 10

func (t *Migrator) pageSize() int { return cmp.Or(t.node.QueuePage, defaultPageSize) }

// page is a part of a queue.
type page struct {
	entries []store.Entry
	inbound []uint16 // packet identifiers of QoS 2 messages from the client; only in the last page
	more    bool
}

// eachPage calls f with the messages of a queue above the number after and up to upTo. There is at least one page.
func (t *Migrator) eachPage(key mqtt.SessionKey, after, upTo uint64, f func(p *page) error) error {
	for more := true; more; {
		p, size := &page{}, 0
		inbound, err := t.node.Store.Queue(key, after, func(e store.Entry) bool {
			if p.more = e.Number <= upTo && size >= t.pageSize(); p.more || e.Number > upTo {
				return false
			}
			size, after, p.entries = size+e.Message.Size(), e.Number, append(p.entries, e)
			return true
		})
		if more = p.more; !more {
			p.inbound = inbound
		}
		if err == nil {
			err = f(p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errNotLeaving = errors.New("the session is no longer migrating there")

// A queue is small if copying it needs up to smallQueue bytes of memory. Of the others, largeQueues are copied from a source at a time.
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
	Last    uint64   `cbor:"1,keyasint,omitempty"` // number of the last message of the whole queue
	Inbound []uint16 `cbor:"2,keyasint,omitempty"` // see page.inbound
	Entries [][]byte `cbor:"3,keyasint,omitempty"` // see format.AppendEntry
	// Backlog has the parts of the queue that are not in the answer. Each page has the same.
	Backlog *migration.Backlog `cbor:"4,keyasint,omitempty"`
}

// sendQueue handles call.Queue. Of a long queue it sends the head, and the messages that have come since the Ask.
func (t *Migrator) sendQueue(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
	var q queueRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	id, client := q.ID, q.Client
	key := format.ParseSession(client)
	all := t.node.Registry.Migrations().Extent(key)
	if q.OnlySmall && all.AllBytes > smallQueue {
		return errLarge
	}
	_, ok := t.node.Registry.Migrations().Stored(key, ctx.Done())
	r := &remainder{Client: client, ID: id, UpTo: all.Last, wake: make(chan struct{}, 1)}
	var backlog *migration.Backlog
	t.mu.Lock()
	s := t.sessions[client]
	if x := t.machine.State(client); ok && x.To == from && x.ID == id {
		for _, n := range s.notes {
			if r.UpTo = min(r.UpTo, n.Queued.Number-1); n.Queued.Number <= all.Last {
				all.Messages, all.Bytes = all.Messages-1, all.Bytes-n.Message.Size()
			}
		}
		backlog, r.Epoch = s.backlog, s.epoch
	} else {
		ok = false
	}
	t.mu.Unlock()
	if !ok {
		return errNotLeaving
	}
	if err := t.node.Commit(&store.Batch{}); err != nil { // the client's last acknowledgements
		return err
	}
	r.After = r.UpTo
	if !all.LIFO && all.Bytes > t.pageSize() {
		if err := t.cut(key, r, &all); err != nil {
			return err
		}
	}
	if r.After < r.UpTo {
		backlog = backlog.Split(migration.Former{Node: t.node.Self, ID: id}, r.After, r.UpTo, all.Messages, all.Bytes)
		s.locked(func() {
			if ok = t.machine.State(client).ID == id; ok { // a later migration may have overtaken this one
				s.staying = r
			}
		})
		if !ok {
			return errNotLeaving
		}
	}
	sent := false
	send := func(p *page) error {
		if q.OnlySmall && !sent && len(p.inbound)*inboundBytes > smallQueue {
			return errLarge
		}
		sent = true
		out := queuePage{Last: all.Last, Inbound: p.inbound, Entries: make([][]byte, len(p.entries)), Backlog: backlog}
		for i := range p.entries {
			out.Entries[i] = format.AppendEntry(nil, &p.entries[i])
		}
		_, err := w.Write(wire.Marshal(out))
		return err
	}
	if r.After == r.UpTo {
		return t.eachPage(key, 0, all.Last, send)
	}
	if err := t.eachPage(key, 0, r.After, send); err != nil || r.UpTo == all.Last {
		return err
	}
	return t.eachPage(key, r.UpTo, all.Last, send)
}

// cut sets r.After to the end of the queue's head, which has the messages in flight and one page. It subtracts that page
// from all. r.After stays as it is if the head reaches r.UpTo.
func (t *Migrator) cut(key mqtt.SessionKey, r *remainder, all *registry.Extent) error {
	size := 0
	_, err := t.node.Store.Queue(key, all.Sent, func(e store.Entry) bool {
		switch {
		case e.Number > r.UpTo:
			return false
		case size >= t.pageSize():
			r.After = e.Number - 1
			return false
		}
		size += e.Message.Size()
		all.Messages--
		return true
	})
	all.Bytes -= size
	return err
}

// fetch copies the queue of a session that comes here.
func (w *worker) fetch(from membership.Node, id uint64) {
	t := w.t
	if w.session.client == nil { // subscribe has failed
		return
	}
	last, err := w.copyQueue(from, queueRequest{Client: w.session.name, ID: id, OnlySmall: true})
	if err != nil && err.Error() == errLarge.Error() {
		leave := t.awaitTurn(t.copying, w.session.source(from), largeQueues)
		last, err = w.copyQueue(from, queueRequest{Client: w.session.name, ID: id})
		leave()
	}
	switch {
	case err == nil:
		t.message(from, &migration.Message{Type: migration.Queue, Client: w.session.name, ID: id, Number: last})
	case !errors.Is(err, call.ErrNoLink) && err.Error() != errNotLeaving.Error(): // else the migration restarts
		w.fail(err)
	}
}

// copyQueue stores the answer to a request, and returns the number of the queue's last message.
func (w *worker) copyQueue(from membership.Node, q queueRequest) (last uint64, err error) {
	err = w.t.calls.Call(w.t.node.Context, from, call.Queue, wire.Marshal(q), func(part []byte) error {
		var p queuePage
		if err := wire.Unmarshal(part, &p); err != nil {
			return err
		}
		last, w.session.offered = p.Last, p.Backlog
		return w.storePage(&p)
	})
	return last, err
}

// storePage commits a page to the draft of the session.
func (w *worker) storePage(p *queuePage) error {
	key, bytes := w.session.key, 0
	for _, x := range p.Entries {
		bytes += len(x)
	}
	if err := w.migrations.MayStore(key, bytes); err != nil {
		return err
	}
	for i, id := range p.Inbound {
		w.b.Add(store.Op{Kind: store.PutInbound, Key: key, PacketID: id})
		if (i+1)%inboundPage == 0 {
			if err := w.commit(); err != nil {
				return err
			}
		}
	}
	for _, x := range p.Entries {
		r := format.Read(x)
		e := r.Entry()
		if err := r.End(); err != nil {
			return cmp.Or(err, w.commit())
		}
		w.b.Add(store.Op{Kind: store.Append, Key: key, Entry: e})
	}
	return w.commit()
}
