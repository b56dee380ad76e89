package peer

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Remove empties and deletes the handoff queue of a node that is no member any longer. A message for a share group goes
// to another member of it, unless keep returns true. take gets the others in order, with their Address if any. Both add
// to b what they keep.
// Each message leaves the queue in that commit, so the next incarnation can continue. last is committed with the deletion of the
// queue. Called without a lock, once no sender has the peer.
func (p *Peer) Remove(last *store.Batch, take func(m *mqtt.Message, to Address, b *router.Batch),
	keep func(*mqtt.Message, mqtt.Delivery, *store.Batch) bool) {
	p.Detach()
	if !p.awaitLogged() {
		return
	}
	now := time.Now()
	var list []item
	p.mu.Lock()
	p.removed = true
	for _, ch := range p.channels {
		ch.out.Unacknowledged(func(x *item) bool {
			list = append(list, *x)
			return true
		})
	}
	p.mu.Unlock()
	p.redirect(list, take, keep)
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
}

// RenameQueues adds to b what gives each handoff queue with messages to a node that does not exist, and deletes the other queues.
// It returns these nodes by the former ones. No Peer may use the store.
func RenameQueues(st store.Reader, b *store.Batch) (renamed map[membership.Node]membership.Node, err error) {
	var queues []mqtt.SessionKey
	if err := st.Sessions(func(s *store.Session) bool {
		if store.IsHandoffQueue(s.Key) {
			queues = append(queues, s.Key)
		}
		return true
	}); err != nil {
		return nil, err
	}
	renamed = map[membership.Node]membership.Node{}
	for _, key := range queues {
		empty := true
		if _, err := st.Queue(key, 0, func(store.Entry) bool {
			empty = false
			return false
		}); err != nil {
			return nil, err
		}
		was, class, valid := parseLogName(key.ClientID)
		if empty || !valid {
			b.Add(store.Op{Kind: store.DeleteSession, Key: key})
			continue
		}
		if renamed[was] == 0 {
			renamed[was] = membership.NewNode()
			b.PinRecord(format.NodeName(format.Peer, renamed[was]), nil)
		}
		to := mqtt.SessionKey{Mountpoint: key.Mountpoint, ClientID: logName(renamed[was], class)}
		b.Add(store.Op{Kind: store.MoveQueue, Key: key, Session: &store.Session{Key: to, Expiry: store.Forever}})
		b.Admitted = true // the messages only change their place
	}
	return renamed, nil
}

// redirect finds new receivers for messages, in order, and waits for the commits.
func (p *Peer) redirect(list []item, take func(*mqtt.Message, Address, *router.Batch),
	keep func(*mqtt.Message, mqtt.Delivery, *store.Batch) bool) {
	now := time.Now()
	for len(list) > 0 {
		b := router.Batch{Store: store.Batch{Admitted: true}} // it removes as much as it adds
		var flushes []func()
		bytes := 0
		for count := 0; len(list) > 0 && count < maxBatch && bytes < commitBytes && len(b.Store.Ops) < turnDeliveries; count, list = count+1, list[1:] {
			x := list[0]
			bytes += x.Message.m.Size()
			b.Store.Add(store.Op{Kind: store.Complete, Key: p.logs[x.Class], Entry: store.Entry{Queued: mqtt.Queued{Number: uint64(x.Seq)}}})
			m := *x.Message.m
			m.QoS, m.Retain = x.Message.d.QoS, x.Message.d.Retain
			if to := addressOf(x.Message.d.Share); to.Kind != 0 || x.Message.d.Share == nil {
				take(&m, to, &b)
				continue
			}
			p.node.Metrics.DeliveriesHandedOver.Inc(1)
			d := x.Message.d
			d.SubscriptionID = 0 // it has the number of hops
			if keep(&m, d, &b.Store) {
				continue
			}
			shared := []mqtt.Queued{{Message: &m, Delivery: d}}
			flushes = append(flushes, p.node.Registry.Migrations().PassOnShared(now, mqtt.SessionKey{Mountpoint: m.Mountpoint}, shared, &b.Store))
		}
		stored := make(chan struct{})
		b.Store.Then(func(error) { close(stored) })
		b.Submit(p.node.Router, p.node.Store, p.node.Committed)
		b.Flush(now, p.node.Router)
		for _, flush := range flushes {
			flush()
		}
		<-stored // a message can become one for each session of that node
	}
}

// awaitLogged waits for the commits that add to the handoff queue. A message that was redirected ahead of its commit would be
// routed again after a crash. It returns false if the node stops.
func (p *Peer) awaitLogged() bool {
	for p.logging.Load() > 0 {
		if !p.node.Sleep(p.node.Context, time.Millisecond) {
			return false
		}
	}
	return true
}
