package peer

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// turnDeliveries is the number of deliveries after which a mountpoint's batch ends, and it waits for its next turn.
const turnDeliveries = 5000

// parcel has arrivals from one link that wait for routeParcels.
type parcel struct {
	intake   *intake
	arrivals []arrival
	bytes    int64 // in pools.unrouted
}

// enqueue has arrivals routed in the background. It is called by the reader, and does not block.
func (r *intake) enqueue(list []arrival) {
	p, ch, bytes := r.p, r.channel, int64(0)
	for i := range list {
		bytes += list[i].size()
	}
	p.pools.unrouted.Charge(ledger.Mountpoint(ch.mountpoint), bytes)
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(ch.unrouted); n == 0 || ch.unrouted[n-1].intake != r {
		ch.unrouted = append(ch.unrouted, parcel{intake: r})
	}
	last := &ch.unrouted[len(ch.unrouted)-1]
	last.arrivals, last.bytes = append(last.arrivals, list...), last.bytes+bytes
	if !ch.routing {
		ch.routing = true
		p.node.Go(func() { p.routeParcels(ch) })
	}
}

// routeParcels routes the parcels of a channel until there are none, or the node stops.
func (p *Peer) routeParcels(ch *channel) {
	var matches router.Batch
	for {
		p.mu.Lock()
		parcels := ch.unrouted
		ch.unrouted, ch.routing = nil, len(parcels) > 0
		p.mu.Unlock()
		if len(parcels) == 0 {
			return
		}
		for _, x := range parcels {
			if pause := p.node.Pace(ch.mountpoint, int(x.bytes)); pause > 0 && !p.node.Sleep(p.node.Context, pause) {
				return
			}
			turn := func() { x.arrivals = x.intake.routeBatch(x.arrivals, &matches) }
			for len(x.arrivals) > 0 {
				if !x.intake.awaitDisk(&x.arrivals[0], &matches) {
					return
				}
				if p.node.InTenantTurn(p.node.Context, ch.mountpoint, turn) != nil {
					return // a later message would raise the mark above these
				}
				x.intake.pace.wait(p.node.Context.Done())
			}
			p.pools.unrouted.Release(ledger.Mountpoint(ch.mountpoint), x.bytes)
		}
	}
}

// waitsForDisk reports whether a session would have to drop an arrival, for lack of disk space. It is false once there
// is a newer link, which brings the message again. Below min_free_disk, defers applies instead.
func (r *intake) waitsForDisk(a *arrival, matches *router.Batch) bool {
	n := r.p.node
	if a.number.seq == 0 || !n.Registry.SharesDisk(a.m.Mountpoint) {
		return false
	}
	drops := false
	switch to := addressOf(a.share); to.Kind {
	case 0:
		drops = n.Router.ReceiverLacksDisk(a.m, a.share, matches)
	case Passed:
		c := n.Registry.Get(format.ParseSession(to.Session))
		drops = c != nil && c.PostponesForwarded(a.m)
	}
	return drops && !r.superseded()
}

func (r *intake) superseded() bool {
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	return r.conn.number != r.p.attached
}

// awaitDisk waits while waitsForDisk is true. The tenant's later messages stay with their sender. It returns false if the node stops.
func (r *intake) awaitDisk(a *arrival, matches *router.Batch) bool {
	n := r.p.node
	for r.waitsForDisk(a, matches) {
		if !r.warned {
			r.warned = true
			n.Log.Warn("cluster: a tenant's messages from another node wait there, because the disk is nearly full; free some space (see ledger show)",
				"node", r.p.Node(), "mountpoint", a.m.Mountpoint)
		}
		if !n.Sleep(n.Context, retryEvery) {
			return false
		}
	}
	return true
}

// routeBatch routes and commits the first arrivals, and returns the others. matches is scratch.
func (r *intake) routeBatch(list []arrival, matches *router.Batch) []arrival {
	n, now := r.p.node, time.Now()
	for count := 0; len(list) > 0 && count < maxBatch && max(r.batch.Deliveries(), len(r.batch.Store.Ops)) < turnDeliveries; count++ {
		a := list[0]
		if count > 0 && r.waitsForDisk(&a, matches) {
			break
		}
		if a.burst != nil {
			a.burst = new(a.burst.Cut(1 + turnDeliveries/max(1, n.Router.Fanout(a.m, matches))))
		}
		r.batch.Checked = a.number.seq != 0 && n.Registry.SharesDisk(a.m.Mountpoint) // by waitsForDisk
		if a.burst == nil || list[0].burst.Count == 0 {
			list[0], list = arrival{}, list[1:]
		} else {
			a.body = 0
		}
		if err := r.route(now, a); err != nil {
			r.conn.link.End(err)
		}
	}
	r.commit()
	return list
}

// offerEvery is the time between two attempts to find a member of a share group.
const offerEvery = 20 * time.Millisecond

// offered is a message for a share group of which no member is known here.
type offered struct {
	received
	number numbered
	since  time.Time
	done   func(error)
}

// offer gives messages to members of their share groups once these are known here, and then calls done. The last member may
// be between two nodes. After a second the group counts as ended. The window of the channel bounds these messages.
func (p *Peer) offer(ch *channel, list []offered) {
	if len(list) == 0 {
		return
	}
	for _, x := range list {
		p.pools.unrouted.Charge(ledger.Mountpoint(x.m.Mountpoint), int64(x.m.Size()))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	ch.offers = append(ch.offers, list...)
	if !ch.offering {
		ch.offering = true
		p.node.Go(func() { p.repeatOffers(ch) })
	}
}

// repeatOffers tries the offers of a channel until there are none, or the node stops.
func (p *Peer) repeatOffers(ch *channel) {
	var list []offered
	for p.node.Sleep(p.node.Context, offerEvery) {
		p.mu.Lock()
		list = append(list, ch.offers...)
		ch.offers, ch.offering = nil, len(list) > 0
		p.mu.Unlock()
		if len(list) == 0 {
			return
		}
		for page := range slices.Chunk(list, maxBatch) {
			if p.node.InTenantTurn(p.node.Context, ch.mountpoint, func() { p.tryOffers(ch, page) }) != nil {
				return
			}
		}
		list = slices.DeleteFunc(list, func(x offered) bool { return x.m == nil })
	}
}

// tryOffers routes offers in one batch, and clears those that have ended.
func (p *Peer) tryOffers(ch *channel, list []offered) {
	var b router.Batch
	var ended []func(error)
	var stored []numbered // with b, so that a retransmission would be a duplicate
	now := time.Now()
	for i, x := range list {
		awaited := b.Store.Dependencies()
		if p.node.Router.Receive(now, x.m, x.share, p, x.hops, &b) == 0 {
			if now.Sub(x.since) < local.Patience {
				continue
			}
			p.node.Metrics.DeliveriesMade.Inc(1)
			p.node.Drop(x.m, mqtt.DropSessionEnded)
		} else if b.Store.Dependencies() == awaited {
			stored = append(stored, x.number)
		}
		p.pools.unrouted.Release(ledger.Mountpoint(x.m.Mountpoint), int64(x.m.Size()))
		ended, list[i] = append(ended, x.done), offered{}
	}
	if len(ended) == 0 {
		return
	}
	b.Store.Admitted = true
	ch.marking.Lock()
	var changed [2]bool
	p.mu.Lock()
	for _, n := range stored {
		ch.release(n)
		changed[n.class] = !ch.failed // else the mark is above messages that are not stored
	}
	ch.saveMarks(changed, &b.Store)
	p.mu.Unlock()
	b.Submit(p.node.Router, p.node.Store, func(err error) {
		for _, done := range ended {
			done(err)
		}
	})
	ch.marking.Unlock()
	b.Flush(now, p.node.Router)
}
