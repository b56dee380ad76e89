package conn

import (
	"log/slog"
	"time"
)

// rateWindow counts messages or bytes in fixed windows of one second. The zero value is ready; not safe for concurrent use.
//
// It is not a rate.Limiter, which costs several times as much per message (BenchmarkRateWindow), and would wake a throttled
// connection for each message instead of once a second.
type rateWindow struct {
	start time.Time
	count int
}

// add counts n, and returns the total of the current window.
func (w *rateWindow) add(now time.Time, n int) int {
	if now.Sub(w.start) >= time.Second {
		*w = rateWindow{start: now}
	}
	w.count += n
	return w.count
}

// end returns when the current window ends.
func (w *rateWindow) end() time.Time { return w.start.Add(time.Second) }

// messageRate is the state of max_message_rate for one connection.
type messageRate struct {
	limit  int // per second; 0 = unlimited
	window rateWindow
	logged bool // reaching the limit has been logged
}

// limitBytes counts n bytes, and throttles a client that has sent more than limit in this second.
func (in *reader) limitBytes(now time.Time, n, limit int) {
	if w := &in.conn.ensureExtra().read; w.add(now, n) > limit {
		in.conn.throttle(now, w.end().Sub(now))
	}
}

// paceMessages counts a message. At max_message_rate, the client is not read for the rest of the
// second. The log says so once per connection.
func (in *reader) paceMessages(now time.Time) {
	in.paceTenant(now)
	if in.conn.extra == nil {
		return
	}
	r := &in.conn.extra.published
	if r.limit == 0 || r.window.add(now, 1) < r.limit {
		return
	}
	in.conn.srv.Metrics.MaxMessageRateReached.Inc(1)
	if !r.logged {
		r.logged = true
		in.conn.log(slog.LevelWarn, "client reached max_message_rate and is throttled; further occurrences are counted in the metric max_message_rate_reached", slog.Int("max_message_rate", r.limit))
	}
	in.conn.throttle(now, r.window.end().Sub(now))
}
