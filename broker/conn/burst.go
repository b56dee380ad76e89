package conn

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
)

// publishBursts authorizes and routes the PUBLISH packets that p begins with, without decoding each of them. It
// returns their length. It stops at the first packet that needs session.Machine.Receive: one with DUP, RETAIN
// or properties, one that is refused, and one about which a plugin must know more than the topic name. Called
// without the lock.
func (in *reader) publishBursts(now time.Time, p []byte) (n int) {
	if in.oneByOne {
		in.matchAhead(p)
		return 0
	}
	if in.conn.client.Load() == nil || in.conn.srv.Trace.On() || !in.conn.srv.Gate.Opened() {
		return 0
	}
	var topics [router.MaxAhead]string
	for {
		found := in.burstTopics(p[n:], topics[:])
		if found > 1 {
			in.conn.srv.Router.MatchAhead(in.conn.info.Key.Mountpoint, topics[:found], &in.batch)
		}
		for _, name := range topics[:found] {
			size := in.publishBurst(now, name, p[n:])
			if n += size; size == 0 {
				return n
			}
		}
		if found == 0 {
			return n
		}
	}
}

// burstTopics is packet.Topics, up to the first topic of which a plugin must see each message.
func (in *reader) burstTopics(p []byte, list []string) (found int) {
	if !in.chain.SelectsTopics() {
		return packet.Topics(p, list)
	}
	if packet.Topics(p, list[:1]) == 0 || in.chain.SelectsPublish(list[0]) { // do not scan ahead for each such message
		return 0
	}
	found = packet.Topics(p, list)
	if i := slices.IndexFunc(list[1:found], in.chain.SelectsPublish); i >= 0 {
		return i + 1
	}
	return found
}

// matchAhead finds the subscriptions for the next packets together although they are routed one by one. It is called
// for each packet, with the input from that packet on.
func (in *reader) matchAhead(p []byte) {
	if in.matchedAhead > 0 {
		in.matchedAhead--
		return
	}
	var topics [router.MaxAhead]string
	if found := packet.Topics(p, topics[:]); found > 1 {
		in.conn.srv.Router.MatchAhead(in.conn.info.Key.Mountpoint, topics[:found], &in.batch)
		in.matchedAhead = found - 1
	}
}

// publishBurst is publishBursts for consecutive packets to one topic, which is that of the first.
func (in *reader) publishBurst(now time.Time, name string, p []byte) (size int) {
	qos := mqtt.QoS(p[0] >> 1 & 3)
	in.burst = packet.FindBurst(p, in.dec.Version, name, qos)
	if in.burst.Count == 0 {
		return 0
	}
	if in.conn.routesSingly() {
		in.burst = in.burst.Cut(1)
	}
	in.template = mqtt.Message{Mountpoint: in.conn.info.Key.Mountpoint, Topic: name, Publisher: in.conn.info.Key, QoS: qos}
	in.burst.Template = &in.template
	slot, ok := in.acceptBurst(now)
	if !ok {
		in.oneByOne = true // scanning the packets again for each one would take quadratic time
		return 0
	}
	size = len(in.burst.Packets)
	in.hooks.Permitted(in.burst.Count)
	in.received.publish += int64(in.burst.Count)
	in.bytesRead += size
	in.route(now, slot, qos)
	in.paceMessages(now)
	return size
}

// acceptBurst decides whether the burst may be routed, and shortens it if it would cause too many deliveries.
// slot is that of the first response.
func (in *reader) acceptBurst(now time.Time) (slot session.Slot, ok bool) {
	burst, m := &in.burst, &in.template
	if !in.conn.srv.mayAcknowledge(burst.QoS) || special(m) || in.chain.BlocksPublish(m.Topic, burst.Largest) || !in.chain.PermitsTopic(in.conn.info, m.Topic, &in.hooks) ||
		in.conn.srv.Unstorable(burst.QoS, func() bool { return true }, m, &in.batch) != nil {
		return 0, false
	}
	if n := in.conn.srv.Router.Fanout(m, &in.batch); n > 1 {
		*burst = burst.Cut(1 + maxDeliveries/n)
	}
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	if in.conn.ended || in.conn.inputPaused() || in.batchFull() {
		return 0, false
	}
	if slot, ok = in.conn.m.PublishBurst(now, burst); ok && in.next != nil {
		in.consumeReservation()
	}
	return slot, ok
}
