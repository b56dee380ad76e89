package core

import (
	"cmp"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// dropLog logs dropped messages, with at most one line per reason and interval. Each line contains
// the number of drops since the previous one. Safe for concurrent use.
type dropLog struct {
	log      *slog.Logger
	peer     func(mqtt.SessionKey) string
	byReason [mqtt.DropReasons]logs.Limit
}

// dropInterval is the minimum time between two lines with the same reason.
const dropInterval = 10 * time.Second

// add logs one drop, or counts it for the next line.
func (d *dropLog) add(key mqtt.SessionKey, topic string, r mqtt.DropReason, limit string) {
	d.byReason[r].Log(1, dropInterval, func(more int64) { d.write(r, key, topic, limit, more) })
}

// flush logs all counted drops. No message may be dropped after it.
func (d *dropLog) flush() {
	for r := range d.byReason {
		d.byReason[r].Flush()
	}
}

// write logs one drop, and the number of others since the previous line. Drops that are part of
// normal operation are logged at debug level: expired messages, QoS 0 for offline clients, ended
// sessions, messages that an ACL filters out.
func (d *dropLog) write(r mqtt.DropReason, key mqtt.SessionKey, topic, limit string, more int64) {
	log := d.log.Warn
	if r == mqtt.DropExpired || r == mqtt.DropOffline || r == mqtt.DropSessionEnded || r == mqtt.DropNoPermission {
		log = d.log.Debug
	}
	log("message dropped", "reason", r.String(), "client_id", key.ClientID, logs.Mountpoint(key.Mountpoint), "peer", d.peer(key),
		"topic", topic, "rule", explainDrop(r, limit), "more_since_last_line", more)
}

// dropped passes one drop to trace, journal and log.
func (b *Broker) dropped(key mqtt.SessionKey, m *mqtt.Message, r mqtt.DropReason) {
	now := time.Now()
	if b.Server.Trace.On() {
		b.Server.Trace.Dropped(now, key, m, r)
	}
	if m.Trace != nil {
		b.Server.Spans.Add(m, span.Span{Step: span.Drop, ClientID: key.ClientID, Failure: r.String()})
	}
	limit := b.limitReached(key, m, r)
	if r != mqtt.DropHook { // recorded with its rule where the plugin was called
		b.Server.Journal.Add(trace.Refusal{At: now, Key: key, What: "deliver", Topic: m.Topic, Answer: droppedFor(r),
			Reason: whyDropped[r], Limit: limit})
	}
	b.drops.add(key, m.Topic, r, limit)
}

// droppedFor returns the answer in the journal for a dropped message.
func droppedFor(r mqtt.DropReason) string { return "dropped: " + r.String() }

// limitReached returns the limit for which a message is dropped, with its value: "max_queue_bytes = 64MB".
// It returns "" if none was reached or the client has gone.
func (b *Broker) limitReached(key mqtt.SessionKey, m *mqtt.Message, r mqtt.DropReason) string {
	name, limit := "", 0
	switch r {
	case mqtt.DropOutputFull:
		name, limit = "max_output_bytes", int(b.settings.Load().Session.MaxOutputBytes)
	case mqtt.DropQueueFull:
		if c := b.Registry.Get(key); c != nil {
			name, limit = c.QueueLimit(m.Size())
		}
	}
	if name == "" {
		return ""
	}
	return name + " = " + formatLimit(name, limit)
}

// formatLimit returns the value of a limit as it is written in the configuration.
func formatLimit(name string, limit int) string {
	if strings.HasSuffix(name, "_bytes") {
		return value.ByteSize(limit).String()
	}
	return strconv.Itoa(limit)
}

// WhyDropped returns the reason of a drop for operators: the limit that the client has reached, with its
// value, or else what the reason means.
func (b *Broker) WhyDropped(key mqtt.SessionKey, m *mqtt.Message, r mqtt.DropReason) string {
	return cmp.Or(b.limitReached(key, m, r), whyDropped[r])
}

// explainDrop returns the reason of a drop for operators.
func explainDrop(r mqtt.DropReason, limit string) string {
	if limit == "" {
		return whyDropped[r]
	}
	return whyDropped[r] + ": " + limit
}

// peerOf returns the address of a client, "" if it is unknown.
func (b *Broker) peerOf(key mqtt.SessionKey) string {
	if c := b.Registry.Get(key); c != nil {
		return c.Peer()
	}
	return ""
}

// whyDropped explains each reason to an operator.
var whyDropped = [mqtt.DropReasons]string{
	mqtt.DropQueueFull:      "the client's queue was full",
	mqtt.DropExpired:        "its message expiry interval has elapsed",
	mqtt.DropSessionEnded:   "the client's session ended before it was sent",
	mqtt.DropNoPermission:   "the client has no permission to receive it, or no longer to publish it as a will or delayed message",
	mqtt.DropTooLarge:       "it exceeds the client's maximum packet size",
	mqtt.DropOutputFull:     "the client reads too slowly for QoS 0",
	mqtt.DropOffline:        "QoS 0 messages are not queued for offline clients",
	mqtt.DropOperator:       "an operator deleted it",
	mqtt.DropStoreFailed:    "the store could not save it",
	mqtt.DropClientRejected: "the client acknowledged it with an error",
	mqtt.DropHook:           "a plugin refused it in on_deliver, a script failed there, or a bridge would return it to its source; explain last shows which",
	mqtt.DropLinkDown:       "the client's node cannot be reached, and QoS 0 messages are not queued for it",
	mqtt.DropLinkFull:       "the queue to the client's node has reached cluster.spill_limit, or the tenant its share of that or of memory",
	mqtt.DropTenantFull:     "the queues of the client's tenant have reached its max_queued_bytes",
	mqtt.DropUserFull: "the client's queue has reached its fair share of memory_limit; or " +
		"min_free_disk (or memory_limit, without a store on disk) is nearly reached and the sessions of this user or its tenant hold much, compared with the room that is left; or memory is low and they hold a quarter of memory_limit in shared subscriptions or lifo queues",
}
