package ban

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

type metrics struct {
	active                 metric.Gauge
	disconnected, flapping metric.Counter
}

// Metrics implements broker.MetricProvider. The core counts refused logins, as connect_banned.
func (p *plugin) Metrics() []metric.Definition {
	m := &p.metrics
	return []metric.Definition{
		{Name: "ban_active", OID: "26.1", Unit: "bans", Instrument: &m.active, Help: "Bans that apply on this node, including automatic ones."},
		{Name: "ban_disconnected", OID: "26.2", Unit: "connections", Instrument: &m.disconnected, Help: "Connections closed because a new ban matched them."},
		{Name: "ban_flapping", OID: "26.3", Unit: "bans", Instrument: &m.flapping, Help: "Automatic bans of clients that connected too often."},
	}
}

// The alarms of the plugin.
var (
	AlarmFlapping = alarm.New(alarm.Entry{Text: "clients_flapping", Number: 91, Severity: alarm.Warning,
		Help:    "Clients are banned because they connect too often. They are refused for ban.flapping.duration. Clears when no automatic ban is left.",
		Remedy:  "find out why they reconnect; often two devices share a client identifier",
		Command: "ban show"})
	AlarmNotStored = alarm.New(alarm.Entry{Text: "ban_not_stored", Number: 92, Severity: alarm.Warning,
		Help:    "Bans that scripts have added cannot be stored. They apply only on this node, and a restart loses them. Clears when they are stored.",
		Remedy:  "restore the quorum of the cluster, or free disk space",
		Command: "doctor"})
)

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmFlapping, AlarmNotStored} }

// reportPause is the least time between two counts of the bans.
const reportPause = time.Second

// report keeps ban_active and the alarm clients_flapping up to date, and removes automatic bans that have expired.
func (r *running) report(ctx context.Context) {
	for {
		now, next := time.Now(), int64(math.MaxInt64)
		active, automatic := 0, 0
		for _, b := range r.bans.all() {
			if !b.active(now) {
				if b.automatic() {
					r.bans.remove(b.target, func(o *ban) bool { return o == b })
				}
				continue
			}
			active++
			if b.automatic() {
				automatic++
			}
			if b.until != 0 {
				next = min(next, b.until)
			}
		}
		r.metrics.active.Update(int64(active))
		if automatic > 0 {
			r.host.Alarms.Raise(AlarmFlapping, "", fmt.Sprintf("clients banned for connecting too often: %d", automatic))
		} else {
			r.host.Alarms.Clear(AlarmFlapping, "")
		}
		var expiry <-chan time.Time
		if next != math.MaxInt64 {
			expiry = time.After(min(time.Until(time.Unix(next, 0)), time.Minute)) // timers do not follow changes of the clock
		}
		select {
		case <-ctx.Done():
			return
		case <-expiry:
		case <-r.changed:
		}
		if active > cheapCount && !retry.Sleep(ctx, reportPause) {
			return
		}
	}
}

// cheapCount is the number of bans up to which they are counted after each change.
const cheapCount = 1000
