package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/session"
)

// sample opens the span of a publication if it is to be traced. That detaches it, so it is routed alone.
func (in *reader) sample(t span.Tracer, now time.Time, pub *publication) {
	parent := t.Sample(pub.burst.Template, in.sampling)
	in.sampling = span.Undrawn
	if parent != nil {
		m := pub.detach()
		read := now.Add(time.Duration(m.Received - beat.Stamp(now)))
		pub.span = in.conn.srv.Spans.Begin(t, read, m, parent)
	}
}

// reportSpans reports what the machine has done with traced messages. Called with the lock held, after the output was offered
// to the socket.
func (c *Conn) reportSpans(list []session.Traced) {
	for _, x := range list {
		s := span.Span{Step: span.Acknowledge, ClientID: c.info.Key.ClientID}
		if !x.Sent.IsZero() {
			// A message that is sent in the batch that routes it has not waited.
			if routed := time.Unix(0, x.Message.Trace.Routed); x.Sent.After(routed) {
				c.srv.Spans.Add(x.Message, span.Span{Step: span.Queue, Began: routed, ClientID: s.ClientID})
			}
			s.Step = span.Deliver
		}
		if x.Dup {
			s.Result = "retransmitted"
		}
		c.srv.Spans.Add(x.Message, s)
	}
}
