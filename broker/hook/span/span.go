package span

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Step is what has happened to a message. It is the first word of a span's name.
type Step string

// The steps, with the meaning of Span.Target.
const (
	Publish     Step = "publish"
	Script      Step = "script"  // the script
	Webhook     Step = "webhook" // the endpoint, without credentials
	Commit      Step = "commit"
	Forward     Step = "forward" // the sending node
	Queue       Step = "queue"   // the spool, if any
	Deliver     Step = "deliver"
	Acknowledge Step = "acknowledge"
	Sink        Step = "sink" // the sink
	Drop        Step = "drop" // the spool or the refusing rule, if any
)

// Span is a step that ends now. Its texts leave the broker, so they must not come from a payload or the text of an error.
type Span struct {
	Step     Step
	Began    time.Time // zero = it takes no time
	ClientID string    // of the publisher or the subscriber
	Target   string    // see Step
	Hook     string    // of Script and Webhook
	Result   string    // a word such as "accepted"
	Failure  string    // a word such as "queue_full"; "" = success

	// ID and Parent are set by this package. Parent is zero for the root of a trace.
	ID, Parent [8]byte
}

// Draw says whether Tracer.Gap has decided on a message already.
type Draw uint8

// Values of Draw.
const (
	Undrawn Draw = iota
	Selected
	Skipped
)

// Tracer samples messages and exports their spans. Its methods are called concurrently, also with the lock of a client. They
// must not block, or keep their arguments.
type Tracer interface {
	// Sample returns the trace of a new message and the publisher's span, if any, or nil if it is not traced.
	Sample(m *mqtt.Message, d Draw) *mqtt.Trace
	// Gap draws the number of messages before the next one that the ratio selects.
	Gap() int
	// Propagate may write m.Trace into the properties of a message that is about to be routed.
	Propagate(m *mqtt.Message)
	// Record takes a span of a message with a Trace. It returns false if it has discarded the span.
	Record(m *mqtt.Message, s Span) bool
}

// Hub has the Tracer of a machine. The zero value and nil have none. Safe for concurrent use.
type Hub struct{ tracer atomic.Pointer[Tracer] }

// Set replaces the Tracer; nil turns tracing off.
func (h *Hub) Set(t Tracer) {
	if t == nil {
		h.tracer.Store(nil)
		return
	}
	h.tracer.Store(&t)
}

// Tracer returns nil while tracing is off.
func (h *Hub) Tracer() Tracer {
	if h != nil {
		if t := h.tracer.Load(); t != nil {
			return *t
		}
	}
	return nil
}

// NewID returns a random identifier of a span, which is not zero.
func NewID() (id [8]byte) {
	binary.BigEndian.PutUint64(id[:], max(1, rand.Uint64()))
	return id
}

// Add reports a span if the message, which may be nil, is traced. It returns the span's ID, and whether it was taken.
func (h *Hub) Add(m *mqtt.Message, s Span) (id [8]byte, taken bool) {
	t := h.Tracer()
	if t == nil || m == nil || m.Trace == nil {
		return id, false
	}
	s.ID, s.Parent = NewID(), m.Trace.Span
	return s.ID, t.Record(m, s)
}

// Forwarded reports that a traced message has arrived from a node, and makes that the parent of its next spans. The caller
// must own m.
func (h *Hub) Forwarded(m *mqtt.Message, from string) {
	if id, taken := h.Add(m, Span{Step: Forward, Began: time.Unix(0, m.Trace.Routed), Target: from}); taken {
		m.Trace = &mqtt.Trace{ID: m.Trace.ID, Span: id, Routed: time.Now().UnixNano()}
	}
}

// FailureOf returns the Span.Failure for an error, which may be nil. It omits the text, which may quote a payload.
func FailureOf(err error) string {
	if err != nil {
		return "failed"
	}
	return ""
}

// ResultOf returns the Span.Result for the decision of a hook.
func ResultOf(d hook.Decision) string {
	switch d {
	case hook.OK:
		return "accepted"
	case hook.Deny:
		return "refused"
	}
	return "passed"
}
