package bridge

import (
	"net"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// echoed reports whether the remote broker returns the bridge's messages to a subscription. Shared subscriptions
// cannot exclude them.
func (b *bridge) echoed(t *Topic, noEcho bool) bool {
	return !noEcho || t.Share != "" && b.spec.Version != int(mqtt.V5)
}

// checkPublish returns the error for a PUBLISH that violates the protocol. The bridge allows no
// topic aliases.
//
// Spec: MQTT 5.0 §3.3.2.1 [MQTT-3.3.2-2], §3.1.2.11.5 [MQTT-3.1.2-27]; MQTT 3.1.1 §4.8.
func checkPublish(p *packet.Publish) error {
	if p.HasTopicAlias {
		return mqtt.Errorf("bridge: publish", mqtt.TopicAliasInvalid, "topic alias %d, the bridge allows none", p.TopicAlias)
	}
	return topic.ValidateName(p.Topic, 0)
}

// publishLocal publishes a message of the remote broker. After an error the message is not acknowledged.
func (r *relay) publishLocal(p *packet.Publish) error {
	if !r.remote.skipped && r.b.handleIDAnswer(p) {
		r.b.proveBrokerID(r.remote)
		return nil
	}
	t, name := matchIn(r.b.topics, p.Topic)
	if name == "" && p.QoS > mqtt.AtMostOnce && r.rejects == nil {
		// Without incoming patterns there is no spool for it. Unacknowledged, it stays in the remote session.
		r.b.logOnce("bridge is leaving incoming messages unacknowledged", p.Topic, noIncoming)
		r.b.status.last.Record("an incoming message stays at the remote broker: " + noIncoming)
		return nil
	}
	q := *p
	q.Topic, q.SubscriptionIDs = name, nil
	if name == "" || strings.HasPrefix(name, unmatchedPrefix) { // a retry must not take the rest of such a name for a remote one
		q.Topic = unmatchedPrefix + p.Topic
	} else {
		q.Retain = p.Retain && t.Retain
	}
	q.Retain, q.Properties = q.Retain && r.localLimits.retain, r.b.addMark(p.Properties)
	why := ""
	switch {
	case name == "" && p.QoS == mqtt.AtMostOnce:
		why = unmatched
	case topic.ValidateName(q.Topic, 0) != nil:
		why = "its topic name is too long with the prefix"
	case r.remote.skipped:
		why = "it exceeds max_packet_size, and is too large for a dead letter"
	case p.QoS == mqtt.AtMostOnce && !r.localRoom():
		why = "the remote broker sends faster than messages can be routed"
	case r.b.hasMark(p.Properties) || (t != nil && r.b.echoed(t, r.link.noEcho) || r.b.isLoopback()) &&
		r.b.echoes.returned(p.Topic, p.Payload, time.Now()):
		r.b.history.looped.Add(1)
		r.acks.discarded(p)
		r.releaseInput()
		return nil
	}
	if why != "" {
		r.b.drop(p.Topic, why)
		r.b.status.last.Record("an incoming message was dropped: " + why)
		r.acks.discarded(p)
		r.releaseInput()
		return nil
	}
	if why := r.undeliverable(p, &q); why != "" {
		if !r.awaitLocal(r.rejects.room) {
			return net.ErrClosed
		}
		return r.rejects.add(&q, why)
	}
	if p.QoS > mqtt.AtMostOnce && !r.awaitLocal(r.localRoom) {
		return net.ErrClosed
	}
	if p.QoS == mqtt.ExactlyOnce && !p.Dup {
		// A new message. If the local session knows its identifier, that is from a session
		// which the remote broker has lost.
		r.local.send(&packet.Pubrel{PacketID: p.PacketID})
	}
	r.recordEcho(q.Topic, q.Payload, time.Now())
	r.acks.forwarded(p)
	r.local.send(&q)
	r.b.history.in[p.QoS].Add(1)
	return nil
}

// awaitLocal leaves the remote broker unread until the local one is ready. It returns false if the connection ends.
func (r *relay) awaitLocal(ready func() bool) bool {
	var written, stored <-chan struct{}
	if r.local != nil {
		written, stored = r.local.written, r.rejects.progress
	}
	for !ready() {
		r.remote.lastRead.set() // the silence is not its fault
		r.unread.Store(new(time.Now()))
		select {
		case <-written:
		case <-stored:
		case <-r.acks.drained:
		case <-time.After(retryRoom):
		case <-r.stop:
			return false
		}
	}
	return true
}

const retryRoom = 100 * time.Millisecond

// Reasons why an incoming message is not published.
const (
	reservedName = "its topic name is reserved for this broker; give the pattern a local prefix"
	unmatched    = "its topic matches no incoming pattern"
	noIncoming   = "the bridge has no incoming pattern"
)

// unmatchedPrefix precedes the remote topic name in a dead letter that has no local one. A retry applies the patterns again.
const unmatchedPrefix = "$lunemq-unmatched/"

// isReserved reports whether the bridge may not publish to a local topic name.
func (b *bridge) isReserved(name string) bool {
	return strings.HasPrefix(name, "$") && (isBrokerTopic(name) || b.set.host.IsReservedTopic(b.spec.mountpoint(), name))
}

// undeliverable returns why the local broker would refuse a message, or "".
func (r *relay) undeliverable(received, local *packet.Publish) string {
	switch l := r.localLimits; {
	case strings.HasPrefix(local.Topic, unmatchedPrefix):
		return unmatched
	case r.remote.invalid != nil:
		return "its properties were left out, because they are invalid: " + r.remote.invalid.Error()
	case local.QoS > l.qos:
		return "its QoS is above max_qos"
	case r.b.isReserved(local.Topic):
		return reservedName
	case topic.ValidateName(local.Topic, l.depth) != nil:
		return "its topic name has more than topic_max_depth levels"
	case l.packet > 0 && local.Size(mqtt.V5) > l.packet:
		return "it exceeds max_packet_size"
	case l.message > 0 && received.Size(r.remote.dec.Version) > l.message:
		return "it exceeds max_message_size"
	}
	host, mountpoint := r.b.set.host, r.b.spec.mountpoint()
	if most := host.TenantMessageSize(mountpoint); most > 0 && received.Size(r.remote.dec.Version) > most {
		return "it is larger than a tenant's message may be with this memory_limit"
	}
	return host.AboveLimit(&mqtt.Message{Mountpoint: mountpoint, Topic: local.Topic, Retain: local.Retain, Properties: local.Properties, Payload: local.Payload})
}
