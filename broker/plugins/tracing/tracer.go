package tracing

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// tracer implements span.Tracer with one version of the settings. Immutable.
type tracer struct {
	config      *Config
	ratio       float64 // see Config.sampling
	parentBased bool
	limiter     *limiter
	pipeline    *pipeline
	metrics     *metrics
}

// A trace begins only if this part of the token bucket is left. The rest is for the traces under way, and for those with a lower
// reserve: clients that flood the broker with traceparent do not displace what the operator has selected.
const (
	reserveSelected = 0.5
	reserveRatio    = 0.7
	reserveParent   = 0.85
)

// Sample takes the token of the span "publish", so that no trace lacks it.
func (t *tracer) Sample(m *mqtt.Message, d span.Draw) *mqtt.Trace {
	parent, sampled := traceparentOf(m)
	var reserve float64
	switch follows := parent != nil && t.parentBased; {
	case t.selects(m):
		reserve = reserveSelected
	case follows && sampled:
		reserve = reserveParent
	case !follows && t.drawn(d) && !strings.HasPrefix(m.Topic, "$SYS/"):
		reserve = reserveRatio
	default:
		return nil
	}
	if !t.limiter.take(reserve) {
		t.metrics.skipped.Inc(1)
		return nil
	}
	if parent == nil {
		high, low := span.NewID(), span.NewID()
		parent = &mqtt.Trace{ID: [16]byte(append(high[:], low[:]...))}
	}
	return parent
}

// drawn reports whether the ratio selects a message. d may be from an earlier ratio, so 0 and 100 % ignore it.
func (t *tracer) drawn(d span.Draw) bool {
	if t.ratio == 0 || t.ratio == 1 {
		return t.ratio == 1
	}
	return d == span.Selected || d == span.Undrawn && rand.Float64() < t.ratio
}

func (t *tracer) selects(m *mqtt.Message) bool {
	for _, filter := range t.config.Topics {
		if topic.Overlap(filter, m.Topic) {
			return true
		}
	}
	return slices.Contains(t.config.Clients, m.Publisher.ClientID)
}

// Gap has a geometric distribution, as if each message were drawn on its own.
func (t *tracer) Gap() int {
	const never = 1 << 30
	if t.ratio == 0 {
		return never
	}
	return int(min(never, rand.ExpFloat64()/-math.Log1p(-t.ratio)))
}

func (t *tracer) Propagate(m *mqtt.Message) {
	if t.config.SetTraceparent {
		setTraceparent(m)
	}
}

func (t *tracer) Record(m *mqtt.Message, s span.Span) bool {
	if s.Step != span.Publish && !t.limiter.take(0) {
		t.metrics.limited.Inc(1)
		return false
	}
	return t.pipeline.add(m, s)
}

// limiter is a token bucket with one second of spans. Safe for concurrent use.
type limiter struct {
	size   int
	mu     sync.Mutex // a leaf; it keeps the times in order, without which bucket exceeds its rate
	bucket *rate.Limiter
}

func newLimiter(perSecond int) *limiter {
	return &limiter{size: perSecond, bucket: rate.NewLimiter(rate.Limit(perSecond), perSecond)}
}

// take takes a token if the bucket is filled to at least reserve, from 0 to 1.
func (l *limiter) take(reserve float64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	return l.bucket.TokensAt(now) >= reserve*float64(l.size) && l.bucket.AllowN(now, 1)
}
