package webhook

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/logs"
)

const (
	// alarmThreshold is the number of consecutive failures that raise the alarm.
	alarmThreshold = 5
	// logEvery is the minimum time between two log lines of one type for an endpoint.
	logEvery = 10 * time.Second
)

// endpoint has the state of one URL for all its hooks, and the notifications that wait for it. Safe
// for concurrent use.
type endpoint struct {
	url    URL
	label  string // name in logs, alarms and metrics
	log    *slog.Logger
	alarms *alarm.List
	senders

	failures atomic.Int64 // consecutive failures
	used     atomic.Bool  // a hook uses the endpoint
	errors   logs.Limit
	drops    logs.Limit

	mu       sync.Mutex // guards the fields below; only the lock of the alarms is taken while it is held
	alarmed  bool
	silenced bool // another engine has taken over; raise no alarm
}

// answered records a valid answer.
func (p *endpoint) answered() {
	if p.failures.Swap(0) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.alarmed {
		p.alarmed = false
		p.alarms.Clear(AlarmFailing, p.label)
		p.errors.Flush()
		p.log.Info("the webhook endpoint has recovered", "endpoint", p.label)
	}
}

// failed records a request without a valid answer.
func (p *endpoint) failed(hook string, err error) {
	n := p.failures.Add(1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if n >= alarmThreshold && !p.alarmed && !p.silenced && p.used.Load() {
		p.alarmed = true
		p.alarms.Raise(AlarmFailing, p.label, "it failed five times in a row, most recently for "+hook+": "+err.Error())
	}
	p.warn(&p.errors, "a webhook request failed", "hook", hook, "err", err.Error())
}

// full logs that a notification was dropped.
func (p *endpoint) full(hook string) {
	p.warn(&p.drops, "webhook endpoint is too slow: notifications dropped", "hook", hook,
		"remedy", "use a faster endpoint, a higher webhooks.pool_max_connections, or fewer hooks")
}

// warn logs a line now, or later if one of the same type was logged within logEvery.
func (p *endpoint) warn(kind *logs.Limit, text string, attrs ...any) {
	kind.Log(1, logEvery, func(notLogged int64) {
		if notLogged > 0 {
			attrs = append(attrs, "not_logged", notLogged)
		}
		p.log.Warn(text, append([]any{"endpoint", p.label}, attrs...)...)
	})
}

// use records whether a hook uses the endpoint. If none does, its alarm is cleared.
func (p *endpoint) use(used bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used.Store(used)
	if used {
		return
	}
	p.alarmed = false
	p.alarms.Clear(AlarmFailing, p.label)
}

// silence clears the alarm and prevents further ones.
func (p *endpoint) silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.alarmed {
		p.alarms.Clear(AlarmFailing, p.label)
	}
	p.alarmed, p.silenced = false, true
}

// stats has the metrics of one endpoint for one hook. Safe for concurrent use.
type stats struct {
	hook     string
	endpoint *endpoint
	total    *hookCounters // sum of all endpoints of the hook

	requests, errors, timeouts, cancelled atomic.Int64
	dropped, waiting                      atomic.Int64
	bytes, elapsed                        atomic.Int64 // elapsed in microseconds
	hits, misses, cached                  atomic.Int64

	state atomic.Pointer[state]
	last  admin.LastError

	shownHits, shownMisses int64 // values at the last reset by webhooks cache show; guarded by Engine.mu
}

// state is the result of the last request. Immutable.
type state struct {
	since time.Time
	err   string // "" = success
}

// recordResult records the result of a request.
func (s *stats) recordResult(err error) {
	next := &state{since: time.Now()}
	if err != nil {
		next.err = err.Error()
		s.last.Record(next.err)
	}
	if old := s.state.Load(); old != nil {
		if old.err == next.err {
			return
		}
		if (old.err == "") == (next.err == "") {
			next.since = old.since
		}
	}
	s.state.Store(next)
}

func (s *stats) row() Row {
	r := Row{Endpoint: s.endpoint.label, Hook: s.hook, State: "unused",
		Requests: s.requests.Load(), Errors: s.errors.Load(), Timeouts: s.timeouts.Load(),
		Cancelled: s.cancelled.Load(),
		Dropped:   s.dropped.Load(), Waiting: s.waiting.Load(), BytesSent: s.bytes.Load(), Elapsed: s.elapsed.Load(),
		Hits: s.hits.Load(), Misses: s.misses.Load()}
	if now := s.state.Load(); now != nil {
		r.State, r.Since, r.Error = "up", now.since, now.err
		if now.err != "" {
			r.State = "failing"
		}
	}
	return r
}
