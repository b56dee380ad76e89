package conn

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// ackCollector collects the deliveries for on_message_acked in the reader of a connection. It implements
// session.AckObserver.
type ackCollector Conn

// Acknowledged is called with the lock held, while the reader takes packets.
func (c *ackCollector) Acknowledged(it *mqtt.Queued) {
	if in := c.reader; in.chain.ObservesAck(it.Message.Topic) {
		in.acked = append(in.acked, hook.Ack{Client: c.info, Message: it.Message, QoS: it.Delivery.QoS, Retain: it.Delivery.Retain})
	}
}

// reportAcks calls on_message_acked for the collected deliveries. If a plugin may take long, a worker does so, and
// further input is parked. Called without the lock.
func (in *reader) reportAcks() {
	list, chain := in.acked, in.chain
	report := func(time.Time) {
		for i := range list {
			chain.OnMessageAcked(&list[i])
		}
	}
	if slices.ContainsFunc(list, func(a hook.Ack) bool { return chain.BlocksAck(a.Message.Topic, len(a.Message.Payload)) }) {
		in.acked = nil
		in.runOnWorker(report)
		return
	}
	report(time.Time{})
	clear(list)
	in.acked = list[:0]
	if cap(list) > maxReplies {
		in.acked = nil
	}
}
