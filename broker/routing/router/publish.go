package router

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// Batch collects the messages of one publisher between two Flush calls: changes for the store, and
// subscribers to flush. Owned by one goroutine and reused.
type Batch struct {
	Store store.Batch
	// NoAck is set if no publisher waits for an acknowledgement of the next messages.
	NoAck bool
	// Checked is set if the next messages would have waited for room, and have no publisher to refuse. A queue that has lost its room
	// since, for example to the other receivers, takes them all the same.
	Checked bool
	// Stamp is that of the next message and of those derived from it, if they are retained in a cluster.
	Stamp Stamp
	// Connection keeps the Pins of the publisher; nil if it has no connection.
	Connection interface{ Pins() *Pins }

	replicated  bool // the Replicator has writes that must be committed before Store
	unchecked   bool // the limits of retained messages were not checked for the next messages
	changes     []change
	flushList   []Subscriber
	result      subtrie.Result[Subscriber]
	matched     matched // key of result, together with topic
	topic       []byte  // a copy
	ahead       *ahead
	mergedIndex map[mergeKey]int // of a delivery in merged
	merged      []mergedDelivery
	remote      []subtrie.Match[Subscriber] // scratch
	tapped      subtrie.Result[*Tap]        // scratch
	counts      counts
	admission   admission

	policy *Policy // of the publisher, nil = the router's
	// onDelivery, if set, is called for each delivery instead of making it (dry run, PublishViaHandoff).
	onDelivery func(Subscriber, mqtt.Delivery)
}

var batches = sync.Pool{New: func() any { return new(Batch) }}

// BorrowBatch returns an empty batch for a caller without one of its own. Its lists may have room already, which saves garbage
// in proportion to the receivers. The caller calls Release.
func BorrowBatch() *Batch { return batches.Get().(*Batch) }

// Release ends the use of a batch of BorrowBatch. It must have been flushed, unless nothing was routed.
func (b *Batch) Release() {
	b.result.Reset()
	*b = Batch{result: b.result, flushList: b.flushList}
	batches.Put(b)
}

// Shrink frees the memory that the batch keeps for its next messages, which grows with the receivers of earlier ones. It must
// have been submitted and flushed.
func (b *Batch) Shrink() {
	b.Store.Ops = nil
	*b = Batch{Store: b.Store, Connection: b.Connection, policy: b.policy}
}

// Deliveries returns the number of deliveries in the batch so far.
func (b *Batch) Deliveries() int { return int(b.counts.deliveries) }

// mergedDelivery is a delivery to one subscriber that may stand for several subscriptions.
type mergedDelivery struct {
	to Subscriber
	d  mqtt.Delivery
}

// mergeKey is equal for the matching subscriptions that share one delivery.
type mergeKey struct {
	to Subscriber
	id uint32 // subscription identifier, 0 = none
}

// counts are added to the metrics once per batch.
type counts struct{ received, routed, unrouted, deliveries int64 }

// Publish routes m and returns the number of deliveries. m must not change afterwards.
func (r *Router) Publish(now time.Time, m *mqtt.Message, b *Batch) (deliveries int) {
	return r.PublishBurst(now, packet.Single(m), b)
}

// PublishBurst routes the messages of a burst and returns the number of deliveries. The batch collects the
// subscribers to flush. A message that a Tap stores counts as a delivery in the result, but not in the metrics.
//
// Spec: MQTT 5.0 §3.3.4 [MQTT-3.3.4-2].
func (r *Router) PublishBurst(now time.Time, burst *packet.Burst, b *Batch) (deliveries int) {
	if m := burst.Template; m.Publisher.Mountpoint != "" && m.Publisher.Mountpoint != m.Mountpoint && r.Account != nil {
		return r.publishAcross(now, burst, b)
	}
	return r.publishBurst(now, burst, b)
}

// acrossCluster is the least time for which a message counts in publishAcross in a cluster. Links and other nodes know only the mountpoint
// that it is in, so they cannot tell its tenant to pause.
const acrossCluster = time.Second

// publishAcross routes messages that a hook or script has moved out of their publisher's mountpoint. What they store also counts as
// commits of the publisher's tenant, if it has one. Otherwise it would escape all limits on its work.
func (r *Router) publishAcross(now time.Time, burst *packet.Burst, b *Batch) (deliveries int) {
	m, before := burst.Template, len(b.Store.Ops)
	deliveries = r.publishBurst(now, burst, b)
	a, added := r.Account(m.Publisher.Mountpoint), store.Batch{Ops: b.Store.Ops[before:]}
	leaves := r.replicates(m.Topic) && (m.Retain || burst.QoS > mqtt.AtMostOnce && deliveries > 0)
	if a == nil || added.Empty() && !leaves {
		return deliveries
	}
	cost, least := int64(max(added.Size(), m.Size())+deliveries*tenancy.AppendCost), time.Duration(0)
	if r.cluster != nil {
		least = acrossCluster
	}
	if leaves && m.Retain {
		cost += tenancy.RecordCost(m.Size())
	}
	a.Spend(now, cost)
	if done := a.ChargeCommit(cost, least); added.Empty() {
		done(nil)
	} else {
		b.Store.Then(done)
	}
	return deliveries
}

func (r *Router) publishBurst(now time.Time, burst *packet.Burst, b *Batch) (deliveries int) {
	if r.hasSections(burst.Template.Mountpoint) {
		defer r.routing.enter(burst.Template.Mountpoint).leave()
	}
	if r.cluster != nil { // before the taps, whose copies of the messages are also those of the subscribers
		r.cluster.setID(burst) // after enter, so that Barrier waits for all messages that have one
	}
	tapped := 0
	if t := r.taps.Load(); t.mayMatch(burst.Template.Topic) {
		admitted := b.admission // not for derived messages
		b.admission = admission{}
		r.derive(t.interceptors, now, burst, b)
		var diverted bool
		if tapped, diverted = t.take(now, burst, b); diverted {
			b.count(burst.Count, 0, tapped)
			return tapped
		}
		b.admission = admitted
	}
	r.match(burst.Template, b)
	if burst.Template.Retain {
		r.retain(burst.Message(0), b)
	}
	burst.Shared = len(b.result.Plain)+len(b.result.Groups) > 1
	deliveries = r.plain(now, burst, b)
	if len(b.result.Groups) > 1 {
		burst.Message(0) // one copy for all groups
	}
	for i := range b.result.Groups {
		deliveries += r.share(now, *burst, &b.result.Groups[i], b)
	}
	b.admission = admission{}
	r.awaitRemovals(burst.Template, b)
	b.count(burst.Count, deliveries, tapped)
	return deliveries + tapped
}

// Fanout returns the approximate number of deliveries of m.
func (r *Router) Fanout(m *mqtt.Message, b *Batch) int {
	r.match(m, b)
	return len(b.result.Plain) + len(b.result.Groups)
}

// FanoutExceeds reports whether Fanout is above n, which must be positive. Its time and memory are limited by n.
func (r *Router) FanoutExceeds(m *mqtt.Message, n int, b *Batch) bool {
	now := matched{r, m.Mountpoint, subtrie.Of(r.subs).Changes(), false}
	if b.matched == now && string(b.topic) == m.Topic {
		return len(b.result.Plain)+len(b.result.Groups) > n
	}
	b.result.Reset()
	if !subtrie.Of(r.subs).MatchAtMost(m.Mountpoint, m.Topic, n, &b.result) {
		b.matched = matched{}
		return true
	}
	b.matched, b.topic = now, append(b.topic[:0], m.Topic...)
	return false
}

// RemoteFanout returns the most subscriptions for m that one other node has, as far as Route.Subscriptions counts them.
func (r *Router) RemoteFanout(m *mqtt.Message, b *Batch) (most int) {
	if r.cluster == nil {
		return 0
	}
	r.match(m, b)
	byNode := map[Subscriber]int{}
	for i := range b.result.Plain {
		if x := &b.result.Plain[i]; x.Options.Flags&subtrie.Remote != 0 && x.Options.ID != 0 {
			byNode[x.Subscriber] += int(x.Options.ID)
			most = max(most, byNode[x.Subscriber])
		}
	}
	return most
}

// Groups returns the number of share groups that m matches.
func (r *Router) Groups(m *mqtt.Message, b *Batch) int {
	r.match(m, b)
	return len(b.result.Groups)
}

// Candidates returns the number of subscribers that routing m may have to look at: Fanout, but with all members of share groups.
func (r *Router) Candidates(m *mqtt.Message, b *Batch) int {
	r.match(m, b)
	n := len(b.result.Plain)
	for i := range b.result.Groups {
		n += b.result.Groups[i].Members.Len()
	}
	return n
}

// matched identifies the contents of Batch.result, together with Batch.topic.
type matched struct {
	by         *Router // nil = no result
	mountpoint string
	changes    uint64 // of the routing table
	local      bool   // without other nodes
}

// match finds the subscriptions for m, unless the batch has them from the previous message.
func (r *Router) match(m *mqtt.Message, b *Batch) {
	now := matched{r, m.Mountpoint, subtrie.Of(r.subs).Changes(), false}
	if b.matched == now && string(b.topic) == m.Topic {
		return
	}
	if !b.takeAhead(now, m.Topic) {
		b.result.Reset()
		subtrie.Of(r.subs).Match(m.Mountpoint, m.Topic, &b.result)
		b.topic = append(b.topic[:0], m.Topic...)
	}
	b.matched = now
}

// plain delivers a burst to matching subscriptions that are not shared. It returns the number of deliveries.
//
// Spec: MQTT 5.0 §4.6 [MQTT-4.6.0-5].
func (r *Router) plain(now time.Time, burst *packet.Burst, b *Batch) (deliveries int) {
	several := b.result.Filters > 1
	if several && (!r.each || b.tooWide()) {
		return r.merge(now, burst, b.result.Plain, b)
	}
	if several && burst.Count > 1 { // a session gets all deliveries of a message before the next message
		for rest := *burst; rest.Count > 0; {
			one := rest.Cut(1)
			deliveries += r.plain(now, &one, b)
		}
		return deliveries
	}
	for i := range b.result.Plain {
		x := &b.result.Plain[i]
		if several && x.Options.Flags&subtrie.Remote != 0 { // another node always gets one delivery
			b.remote = append(b.remote, *x)
		} else if d, ok := delivery(burst.Template, *x); ok {
			d.Separate = several && d.SubscriptionID != 0
			deliveries += b.deliver(now, burst, x.Subscriber, d, mqtt.Offline)
		}
	}
	if len(b.remote) > 0 {
		deliveries += r.merge(now, burst, b.remote, b)
		clear(b.remote)
		b.remote = b.remote[:0]
	}
	return deliveries
}

// count adds routed messages to the metrics. There are fewer deliveries than messages if a share group has
// lost its last member meanwhile.
func (b *Batch) count(messages, deliveries, tapped int) {
	routed := min(messages, deliveries+tapped)
	b.counts.received += int64(messages)
	b.counts.routed += int64(routed)
	b.counts.unrouted += int64(messages - routed)
	b.counts.deliveries += int64(deliveries)
}

// AddFlush adds a subscriber to those that Flush flushes.
func (b *Batch) AddFlush(s Subscriber) { b.flushList = append(b.flushList, s) }

// deliver delivers messages of a burst to one subscriber until it is less ready than least. It returns
// their number.
func (b *Batch) deliver(now time.Time, burst *packet.Burst, s Subscriber, d mqtt.Delivery,
	least mqtt.Readiness) int {
	if d.QoS > mqtt.AtMostOnce && burst.Template.QoS == mqtt.AtMostOnce && b.tooWide() {
		d.QoS = mqtt.AtMostOnce
	}
	if b.onDelivery != nil {
		b.onDelivery(s, d)
		return burst.Count
	}
	if d.QoS > mqtt.AtMostOnce && (b.admission.granted && !b.admission.full[s] || b.Checked && dropsForDisk(s, burst.Template, d)) {
		if q, ok := s.(admitter); ok {
			if q.DeliverAdmitted(now, burst.Message(0), d, &b.Store) {
				b.AddFlush(s)
			}
			return 1
		}
	}
	n, flush := s.Deliver(now, burst, d, least, &b.Store)
	if flush {
		b.flushList = append(b.flushList, s)
	}
	return n
}

// tooWide reports whether the last message that was matched exceeds Router.MaxReceivers.
func (b *Batch) tooWide() bool {
	r := b.matched.by
	return r != nil && r.MaxReceivers != nil && len(b.result.Plain)+len(b.result.Groups) > r.MaxReceivers(b.matched.mountpoint)
}

// delivery applies the options of a subscription. ok is false if No Local excludes the message.
//
// Spec: MQTT 5.0 §3.8.3.1 [MQTT-3.8.3-3], [MQTT-3.3.1-12], [MQTT-3.3.1-13].
func delivery(m *mqtt.Message, x subtrie.Match[Subscriber]) (d mqtt.Delivery, ok bool) {
	o := x.Options
	if o.NoLocal() && x.Subscriber.Key() == m.Publisher {
		return d, false
	}
	d = mqtt.Delivery{QoS: min(m.QoS, o.QoS), Retain: m.Retain && o.RetainAsPublished(), SubscriptionID: o.ID}
	if o.UpgradeQoS() {
		d.QoS = o.QoS
	}
	if o.Flags&subtrie.Remote != 0 {
		d.SubscriptionID, d.Persistent = 0, o.Flags&subtrie.Persistent != 0
	}
	return d, true
}

// merge makes one delivery per subscriber and subscription identifier, with the highest QoS of the
// subscriptions that it stands for. A PUBLISH with several identifiers would be valid too, but Node-RED
// discards it.
//
// Spec: MQTT 5.0 §3.3.4 [MQTT-3.3.4-2], [MQTT-3.3.4-3], [MQTT-3.3.4-5].
func (r *Router) merge(now time.Time, burst *packet.Burst, list []subtrie.Match[Subscriber], b *Batch) (deliveries int) {
	if b.mergedIndex == nil {
		b.mergedIndex = map[mergeKey]int{}
	}
	b.merged = b.merged[:0]
	identified, once := false, b.tooWide() // once keeps one of the identifiers of a subscriber
	for _, x := range list {
		d, ok := delivery(burst.Template, x)
		if !ok {
			continue
		}
		key := mergeKey{x.Subscriber, d.SubscriptionID}
		if once {
			key.id = 0
		}
		identified = identified || key.id != 0
		i, again := b.mergedIndex[key]
		if !again {
			b.mergedIndex[key] = len(b.merged)
			b.merged = append(b.merged, mergedDelivery{x.Subscriber, d})
			continue
		}
		have := &b.merged[i].d
		have.QoS = max(have.QoS, d.QoS)
		have.Retain = have.Retain || d.Retain
		have.Persistent = have.Persistent || d.Persistent
	}
	if identified {
		b.markSeparate()
	}
	if identified && burst.Count > 1 { // a session gets all deliveries of a message before the next message
		for rest := *burst; rest.Count > 0; {
			one := rest.Cut(1)
			deliveries += b.deliverMerged(now, &one)
		}
	} else {
		deliveries = b.deliverMerged(now, burst)
	}
	clear(b.mergedIndex)
	clear(b.merged)
	return deliveries
}

// markSeparate sets Delivery.Separate for the subscribers that have several deliveries in merged.
func (b *Batch) markSeparate() {
	clear(b.mergedIndex)
	for i := range b.merged {
		key := mergeKey{to: b.merged[i].to}
		if first, again := b.mergedIndex[key]; again {
			b.merged[first].d.Separate, b.merged[i].d.Separate = true, true
		} else {
			b.mergedIndex[key] = i
		}
	}
}

// deliverMerged makes the deliveries that merge has collected, and returns their number.
func (b *Batch) deliverMerged(now time.Time, burst *packet.Burst) (deliveries int) {
	for _, x := range b.merged {
		deliveries += b.deliver(now, burst, x.to, x.d, mqtt.Offline)
	}
	return deliveries
}

// Receivers returns the subscribers to flush. It is valid until Flush.
func (b *Batch) Receivers() []Subscriber { return b.flushList }

// Flush flushes the subscribers and updates the metrics. The caller submits the changes for the
// store.
func (b *Batch) Flush(now time.Time, r *Router) { b.Postpone(now, r, nil) }

// Postponer flushes subscribers later. Postpone returns false if it does not.
type Postponer interface {
	Postpone(s interface{ Flush(now time.Time) }, divided bool) bool
}

// Postpone is like Flush, but first offers each subscriber to later, which may be nil.
func (b *Batch) Postpone(now time.Time, r *Router, later Postponer) {
	divided := len(b.flushList) > 1 && b.counts.deliveries <= b.counts.received
	for i, s := range b.flushList {
		if later == nil || !later.Postpone(s, divided) {
			s.Flush(now)
		}
		b.flushList[i] = nil
	}
	b.flushList = b.flushList[:0]
	b.dropAhead()
	b.addMetrics(r)
}

// addMetrics adds the counts to the metrics.
func (b *Batch) addMetrics(r *Router) {
	c := &b.counts
	if c.received > 0 || c.deliveries > 0 {
		r.metrics.MessagesReceived.Inc(c.received)
		r.metrics.MessagesRouted.Inc(c.routed)
		r.metrics.MessagesUnrouted.Inc(c.unrouted)
		r.metrics.DeliveriesMade.Inc(c.deliveries)
		r.metrics.QueueMessageIn.Inc(c.deliveries)
		r.metrics.RouterMatchesLocal.Inc(c.deliveries)
		*c = counts{}
	}
}
