package router

import (
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Interceptor extends the routing of the messages that are published on this node, in any mountpoint, and whose topic
// names begin with Prefix. Its functions may be nil. They are called concurrently, and must not block. Immutable.
type Interceptor struct {
	Prefix string
	// Derive returns a further message to publish, or nil. That is routed first and in the same batch, but never makes the
	// publisher fail: where there is no room for it, it is dropped like a QoS 0 message. Its topic name must not have the
	// Prefix of an interceptor. message returns the original, which is read-only; topic is valid only during the call.
	Derive func(topic string, message func() *mqtt.Message) *mqtt.Message
	// Will returns the payload with which a will is published. m is read-only.
	Will func(now time.Time, m *mqtt.Message) []byte
}

// Derives reports whether an interceptor may derive a message from one with a topic name.
func (r *Router) Derives(topic string) bool {
	t := r.taps.Load()
	return t != nil && slices.ContainsFunc(t.interceptors, func(x Interceptor) bool { return x.Derive != nil && strings.HasPrefix(topic, x.Prefix) })
}

// derive routes the messages that interceptors derive from those of a burst.
func (r *Router) derive(list []Interceptor, now time.Time, burst *packet.Burst, b *Batch) {
	for _, x := range list {
		if x.Derive == nil || !strings.HasPrefix(burst.Template.Topic, x.Prefix) {
			continue
		}
		i := 0
		for message := func() *mqtt.Message { return burst.Message(i) }; i < burst.Count; i++ {
			if m := x.Derive(burst.Template.Topic, message); m != nil && (r.AdmitDerived == nil || r.AdmitDerived(m, b)) {
				noAck, onDelivery := b.NoAck, b.onDelivery // which is about the original
				m.ID, b.NoAck, b.onDelivery = 0, true, nil
				r.Publish(now, m, b)
				b.NoAck, b.onDelivery = noAck, onDelivery
			}
		}
	}
}

// AmendWill returns a will as interceptors want it to be published. It does not change m.
func (r *Router) AmendWill(now time.Time, m *mqtt.Message) *mqtt.Message {
	if t := r.taps.Load(); t != nil {
		for _, x := range t.interceptors {
			if x.Will != nil && strings.HasPrefix(m.Topic, x.Prefix) {
				amended := *m
				amended.Payload, m = x.Will(now, m), &amended
			}
		}
	}
	return m
}
