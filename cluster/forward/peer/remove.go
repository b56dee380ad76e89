package peer

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// removal is the state of a peer from the call of Remove on.
type removal struct {
	take func(*mqtt.Message, Address, *router.Batch)
	keep func(*mqtt.Message, mqtt.Delivery, *store.Batch) bool

	// Guarded by Peer.mu.
	late []item // see pushLate; without sequence numbers
	busy bool   // a goroutine will redirect them
}

// Remove empties and deletes the handoff queue of a node that is no member any longer. A message for a share group goes
// to another member of it, unless keep returns true. take gets the others in order, with their Address if any. Both add
// to b what they keep.
// Each message leaves the queue in that commit, so the next incarnation can continue. last is committed with the deletion of the
// queue. take and keep are also called, never concurrently, for messages that the peer is given afterwards. Called without a lock.
func (p *Peer) Remove(last *store.Batch, take func(m *mqtt.Message, to Address, b *router.Batch),
	keep func(*mqtt.Message, mqtt.Delivery, *store.Batch) bool) {
	p.Detach()
	now := time.Now()
	var list []item
	p.mu.Lock()
	p.removal = &removal{take: take, keep: keep, busy: true}
	for _, ch := range p.channels {
		ch.out.Unacknowledged(func(x *item) bool {
			list = append(list, *x)
			return true
		})
	}
	p.mu.Unlock()
	p.redirect(list)
	last.DropRecord(format.NodeName(format.Peer, p.ID))
	for _, key := range p.logs {
		last.Add(store.Op{Kind: store.DeleteSession, Lazy: true, Key: key})
	}
	last.Submit(p.node.Store, p.node.Committed)
	p.mu.Lock()
	all := p.channels
	for _, ch := range all {
		for k, upTo := range ch.out.Marks() {
			ch.out.Acknowledged(now, stream.Class(k), upTo)
		}
	}
	p.mu.Unlock()
	for _, ch := range all {
		ch.passFences()
	}
	p.redirectLate()
}

// redirect finds new receivers for messages, in order, and waits for the commits.
func (p *Peer) redirect(list []item) {
	now := time.Now()
	for len(list) > 0 {
		b := router.Batch{Store: store.Batch{Admitted: true}} // it removes as much as it adds
		var flushes []func()
		var late []*outgoing
		bytes := 0
		for count := 0; len(list) > 0 && count < maxBatch && bytes < commitBytes && len(b.Store.Ops) < turnDeliveries; count, list = count+1, list[1:] {
			x := list[0]
			bytes += x.Message.m.Size()
			if x.Seq == 0 {
				late = append(late, x.Message)
			} else {
				b.Store.Add(store.Op{Kind: store.Complete, Key: p.logs[x.Class], Entry: store.Entry{Queued: mqtt.Queued{Number: uint64(x.Seq)}}})
			}
			m := *x.Message.m
			m.QoS, m.Retain = x.Message.d.QoS, x.Message.d.Retain
			if to := addressOf(x.Message.d.Share); to.Kind != 0 || x.Message.d.Share == nil {
				p.removal.take(&m, to, &b)
				continue
			}
			p.node.Metrics.DeliveriesHandedOver.Inc(1)
			d := x.Message.d
			d.SubscriptionID = 0 // it has the number of hops
			if p.removal.keep(&m, d, &b.Store) {
				continue
			}
			shared := []mqtt.Queued{{Message: &m, Delivery: d}}
			flushes = append(flushes, p.node.Registry.Migrations().PassOnShared(now, mqtt.SessionKey{Mountpoint: m.Mountpoint}, shared, &b.Store))
		}
		stored := make(chan struct{})
		b.Store.Then(func(error) { close(stored) })
		b.Submit(p.node.Router, p.node.Store, func(err error) {
			p.node.Committed(err)
			for _, x := range late {
				x.release(err)
			}
		})
		b.Flush(now, p.node.Router)
		for _, flush := range flushes {
			flush()
		}
		<-stored // a message can become one for each session of that node
	}
}

// pushLate takes a message of QoS 1 or 2 from a sender that had found the peer before it was removed. There is no handoff queue any
// longer, so b waits until the message has been redirected. Called with the lock held.
func (p *Peer) pushLate(x *outgoing, b *store.Batch) {
	done := b.AddDependency()
	stop := context.AfterFunc(p.node.Context, func() { done(context.Canceled) }) // a node that stops starts no goroutine
	x.awaited = func(err error) {
		if stop() {
			done(err)
		}
	}
	r := p.removal
	r.late = append(r.late, item{Message: x})
	if !r.busy {
		r.busy = true
		p.node.Go(p.redirectLate)
	}
}

// redirectLate redirects the messages of pushLate until none is left. The caller has set removal.busy.
func (p *Peer) redirectLate() {
	for {
		p.mu.Lock()
		list := p.removal.late
		p.removal.late, p.removal.busy = nil, len(list) > 0
		p.mu.Unlock()
		if len(list) == 0 {
			return
		}
		p.redirect(list)
	}
}
