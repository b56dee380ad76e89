package mqtt

import "encoding/binary"

// Trace is the position of a sampled message in a distributed trace. Immutable.
//
// Spec: W3C Trace Context §3.2.2.
type Trace struct {
	ID   [16]byte
	Span [8]byte // the parent of the message's next spans
	// Routed is when the message was last routed, in nanoseconds since 1970. Its wait in a queue or for a link begins then.
	Routed int64
}

// TraceSize is the number of bytes that Trace.Append appends.
const TraceSize = 32

// Append appends the form in which t is stored and sent to other nodes.
func (t *Trace) Append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(append(append(b, t.ID[:]...), t.Span[:]...), uint64(t.Routed))
}

// ParseTrace reads the result of Trace.Append. It returns nil if p has another length.
func ParseTrace(p []byte) *Trace {
	if len(p) != TraceSize {
		return nil
	}
	return &Trace{ID: [16]byte(p), Span: [8]byte(p[16:]), Routed: int64(binary.BigEndian.Uint64(p[24:]))}
}

// WithoutTrace returns m if it has no Trace, and otherwise a copy without it.
func (m *Message) WithoutTrace() *Message {
	if m.Trace == nil {
		return m
	}
	plain := *m
	plain.Trace = nil
	return &plain
}
