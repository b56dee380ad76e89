package span

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Publication is the open span of a message that is being authorized and routed. It is nil for a message that is not traced,
// and its methods then do nothing. Owned by one goroutine.
type Publication struct {
	hub     *Hub
	tracer  Tracer
	message *mqtt.Message
	span    Span
	ops     int // of the batch before the message was routed
}

// Start samples a message that the caller owns, unless it has a trace already. It returns the result of Begin, or nil.
func (h *Hub) Start(now time.Time, m *mqtt.Message) *Publication {
	if t := h.Tracer(); t != nil && m.Trace == nil {
		if parent := t.Sample(m, Undrawn); parent != nil {
			return h.Begin(t, now, m, parent)
		}
	}
	return nil
}

// Begin opens the span of a message for which t.Sample has returned parent. It sets m.Trace. The caller calls End.
func (h *Hub) Begin(t Tracer, began time.Time, m *mqtt.Message, parent *mqtt.Trace) *Publication {
	m.Trace = &mqtt.Trace{ID: parent.ID, Span: NewID(), Routed: began.UnixNano()}
	return &Publication{hub: h, tracer: t, message: m,
		span: Span{Step: Publish, Began: began, ClientID: m.Publisher.ClientID, Result: "not_routed", ID: m.Trace.Span, Parent: parent.Span}}
}

// Authorized makes the last change to the message, before it is checked for storage and routed with b.
func (p *Publication) Authorized(b *store.Batch) {
	if p != nil {
		p.authorized(len(b.Ops))
	}
}

func (p *Publication) authorized(ops int) {
	m := p.message
	m.Trace, p.ops = &mqtt.Trace{ID: m.Trace.ID, Span: p.span.ID, Routed: time.Now().UnixNano()}, ops
	p.tracer.Propagate(m)
}

// Routed notes the number of deliveries. If they have added to b, its commit becomes a span.
func (p *Publication) Routed(deliveries int, b *store.Batch) {
	if p == nil {
		return
	}
	p.span.Result = "routed"
	if deliveries == 0 {
		p.span.Result = "no_subscribers"
	}
	if len(b.Ops) > p.ops {
		p.hub.Committing(p.message, b)
	}
}

// End reports the span.
func (p *Publication) End() {
	if p != nil {
		p.tracer.Record(p.message, p.span)
	}
}

// Committing reports the time from now until b is committed. b must not be empty.
func (h *Hub) Committing(m *mqtt.Message, b *store.Batch) {
	began := time.Now()
	b.Then(func(err error) { h.Add(m, Span{Step: Commit, Began: began, Failure: FailureOf(err)}) })
}
