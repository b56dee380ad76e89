package tracing

import (
	"context"
	"fmt"
	"slices"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// maxHeader is the length in bytes above which traceparent and tracestate are ignored.
const maxHeader = 512

// header is a traceparent as a propagation.TextMapCarrier.
type header string

func (header) Set(_, _ string) {}
func (header) Keys() []string  { return nil }

func (h header) Get(key string) string {
	if key == "traceparent" {
		return string(h)
	}
	return ""
}

// traceparentOf returns the trace and the span that the publisher has named, and its flag "sampled". It returns nil if the
// property is missing, invalid or repeated.
//
// Spec: W3C Trace Context §3.2.
func traceparentOf(m *mqtt.Message) (parent *mqtt.Trace, sampled bool) {
	text, count := packet.FindUserProperty(m.Properties, "traceparent")
	if count != 1 || len(text) > maxHeader {
		return nil, false
	}
	c := trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), header(text)))
	if !c.IsValid() {
		return nil, false
	}
	return &mqtt.Trace{ID: c.TraceID(), Span: c.SpanID()}, c.IsSampled()
}

// continuesTrace reports whether the traceparent of a traced message names its trace.
func continuesTrace(m *mqtt.Message) bool {
	parent, _ := traceparentOf(m)
	return parent != nil && parent.ID == m.Trace.ID
}

// tracestateOf returns the publisher's tracestate of a traced message. It is empty if that is invalid.
func tracestateOf(m *mqtt.Message) (state trace.TraceState) {
	if text, count := packet.FindUserProperty(m.Properties, "tracestate"); count == 1 && len(text) <= maxHeader && continuesTrace(m) {
		state, _ = trace.ParseTraceState(string(text))
	}
	return state
}

// setTraceparent makes m.Trace the last user property. It removes the tracestate of another trace.
func setTraceparent(m *mqtt.Message) {
	all, err := packet.DecodeProperties(m.Properties)
	if err != nil {
		return
	}
	continues := continuesTrace(m)
	others := slices.DeleteFunc(all.UserProperties, func(u mqtt.UserProperty) bool {
		return u.Key == "traceparent" || u.Key == "tracestate" && !continues
	})
	all.UserProperties = append(others, mqtt.UserProperty{Key: "traceparent", Value: fmt.Sprintf("00-%x-%x-01", m.Trace.ID, m.Trace.Span)})
	m.Properties = all.Append(nil)
}
