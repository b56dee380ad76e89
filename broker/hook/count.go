package hook

import (
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// sampleInterval is the interval of timed calls of hooks that run for each message, since reading the clock
// costs more than an ACL lookup. It must be a power of two.
const sampleInterval = 64

// perMessage are the points that are called for each message.
var perMessage = map[string]bool{"auth_on_publish": true, "on_publish": true, "on_deliver": true, "on_sink": true, "on_offline_message": true, "on_message_drop": true, "on_message_acked": true}

// begin counts a call. It returns the start time if the call is to be timed.
func (e *entry[T]) begin() (began time.Time) {
	if e.stats == nil {
		return began
	}
	e.stats.Calls.Inc(1)
	if !e.sampled || e.stats.Calls.Count()%sampleInterval == 1 {
		began = time.Now()
	}
	return began
}

// end counts the result of a call.
func (e *entry[T]) end(began time.Time, v *Verdict) {
	s := e.stats
	if s == nil {
		return
	}
	if !began.IsZero() {
		took := time.Since(began)
		s.Latency.ObserveAt(began.Add(took), took, 1) // saves a reading of the clock
	}
	switch {
	case v.failed:
		s.Errors.Inc(1)
	case v.Decision == OK:
		s.Accepted.Inc(1)
	case v.Decision == Deny:
		s.Refused.Inc(1)
	default:
		s.Next.Inc(1)
	}
}

// Counts collects the calls of AuthOnPublish in one batch of one publisher. Flush adds them to the
// metrics, so that a call needs no atomic operation. The zero value is ready; it may be reused.
// Owned by one goroutine.
type Counts struct {
	chain *Chain
	list  []counts // by place in the chain
	// permitting is the plugin that has decided in the last call of PermitsTopic.
	permitting int
}

// counts are the calls of one plugin.
type counts struct {
	calls uint32
	by    [failed + 1]uint32 // of these by their Decision, and failed ones
	next  uint32             // calls until one is timed
	// skipped is set if the topic filters of the plugin did not match in the last call of PermitsTopic.
	skipped bool
}

// failed is the index of failed calls, after those of the decisions.
const failed = Deny + 1

// of returns the counts of the i-th plugin.
func (t *Counts) of(c *Chain, i int) *counts {
	if t.chain != c {
		t.Flush()
		t.chain = c
		t.list = t.list[:0]
		for k := range c.authOnPublish {
			n := counts{}
			if s := c.authOnPublish[k].stats; s != nil {
				n.next = uint32(-s.Calls.Count()) % sampleInterval
			}
			t.list = append(t.list, n)
		}
	}
	return &t.list[i]
}

// Flush adds the calls to the metrics. Called at the end of a batch.
func (t *Counts) Flush() {
	for i := range t.list {
		if n := &t.list[i]; n.calls > 0 {
			n.flush(t.chain.authOnPublish[i].stats)
		}
	}
}

func (n *counts) flush(s *metric.HookRow) {
	if s != nil {
		s.Calls.Add(int(n.calls))
		for d, to := range [...]*metric.Counter{Next: &s.Next, OK: &s.Accepted, Deny: &s.Refused, failed: &s.Errors} {
			if k := n.by[d]; k > 0 {
				to.Add(int(k))
			}
		}
	}
	n.calls, n.by = 0, [failed + 1]uint32{}
}
