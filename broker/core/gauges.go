package core

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// totals are the results of one pass over all clients.
type totals struct {
	queued, inflight, offline int64
	oldest, oldestOnline      int64                      // ages of messages in seconds
	descriptors               int64                      // before Linux 6.2, counting them takes as long as the pass
	slow                      []metric.SlowSubscriberRow // slowest first
}

// tally keeps the totals between passes. Safe for concurrent use.
type tally struct {
	mu       sync.Mutex
	last     totals
	expires  time.Time
	counting bool // a pass runs in the background
}

const (
	// tallyAge is how long totals stay valid. It is shorter than the time between two snapshots, so that each snapshot
	// has its own pass.
	tallyAge = 500 * time.Millisecond
	// With more than manySessions, a pass would delay the snapshot. It then runs in the background, and is followed by a
	// pause of tallyPause times its duration.
	manySessions = 200_000
	tallyPause   = 20
)

// get returns the totals of a number of sessions. It calls pass if they have expired.
func (t *tally) get(sessions int64, pass func() totals) totals {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch began := time.Now(); {
	case t.counting || began.Before(t.expires):
	case sessions <= manySessions:
		t.last = pass()
		t.expires = time.Now().Add(tallyAge)
	default:
		t.counting = true
		go func() {
			sum := pass()
			t.mu.Lock()
			defer t.mu.Unlock()
			t.last, t.counting, t.expires = sum, false, time.Now().Add(max(tallyAge, tallyPause*time.Since(began)))
		}()
	}
	return t.last
}

// add adds the clients of a broker.
func (t *totals) add(b *Broker) int64 {
	now := time.Now()
	b.Registry.Each(func(c *registry.Client) bool {
		if i, ok := c.Info(false); ok {
			t.queued += int64(i.Queued)
			t.inflight += int64(i.Inflight)
			if !i.Online {
				t.offline++
			}
			if !i.Oldest.IsZero() {
				age := now.Unix() - i.Oldest.Unix()
				t.oldest = max(t.oldest, age)
				if i.Online {
					t.addWait(&i, min(age, now.Unix()-i.Started.Unix()))
				}
			}
		}
		return true
	})
	return 0
}

// The table of slow subscribers has at most slowRows clients, whose messages have waited for slowSeconds or more.
const slowRows, slowSeconds = 10, 10

// addWait adds the time for which the oldest message of a connected client has waited.
func (t *totals) addWait(i *registry.Info, seconds int64) {
	t.oldestOnline = max(t.oldestOnline, seconds)
	at := len(t.slow)
	for at > 0 && t.slow[at-1].Wait < seconds {
		at--
	}
	if seconds >= slowSeconds && at < slowRows {
		t.slow = slices.Insert(t.slow[:min(len(t.slow), slowRows-1)], at, metric.SlowSubscriberRow{Mountpoint: i.Key.Mountpoint,
			ClientID: i.Key.ClientID, Wait: seconds, Queued: int64(i.Queued), Inflight: int64(i.Inflight)})
	}
}

// countClients passes over the clients, including those of failed-over nodes.
func (b *Broker) countClients() (t totals) {
	b.Failovers.sum(t.add)
	t.descriptors = int64(pressure.OpenDescriptors())
	return t
}

// gauges returns the metrics that are computed when they are read, and the source of the table of slow subscribers.
func (b *Broker) gauges() (*metric.Gauges, func() []metric.SlowSubscriberRow) {
	var t tally
	sessions := func() int64 { return b.Failovers.sum(func(b *Broker) int64 { return int64(b.Registry.Len()) }) }
	count := func() totals { return t.get(sessions(), b.countClients) }
	g := &metric.Gauges{
		ActiveMQTTConnections:   func() int64 { return b.Server.Connected.Load() - b.Server.ConnectedWS.Load() },
		ActiveMQTTWSConnections: b.Server.ConnectedWS.Load,
		TotalActiveConnections:  b.Server.Connected.Load,
		QueueProcesses:          sessions,
		SessionsOffline:         func() int64 { return count().offline },
		RouterSubscriptions:     func() int64 { return int64(b.Router.Subscriptions()) },
		RouterMemory:            b.Router.Memory,
		RetainMessages:          func() int64 { return int64(b.Router.Retained().Len()) },
		RetainMemory:            b.Router.Retained().Bytes,
		DeliveriesQueued: func() int64 {
			return count().queued + b.Failovers.sum(func(b *Broker) int64 { return b.Registry.Postponed() + b.fromCluster(Cluster.Waiting) })
		},
		ClusterMembers:       func() int64 { return b.fromCluster(Cluster.Members) },
		ClusterHash:          func() int64 { return b.fromCluster(Cluster.Hash) },
		ReplicaLag:           func() int64 { return b.fromCluster(Cluster.ReplicaLag) },
		LeaseHeld:            func() int64 { return oneIf(b.Server.Lease == nil || b.Server.Lease.Held()) },
		Ready:                func() int64 { return oneIf(len(b.Ready()) == 0) },
		QueueOldest:          func() int64 { return count().oldest },
		QueueOnlineOldest:    func() int64 { return count().oldestOnline },
		DeliveriesInflight:   func() int64 { return count().inflight },
		AlarmsActive:         func() int64 { return int64(b.Alarms.Len()) },
		LimitConnections:     func() int64 { return int64(b.Listeners.limits.Total()) },
		LimitConnectionsUsed: func() int64 { return int64(b.Listeners.limits.Open()) },
		LimitDescriptors:     func() int64 { limit, _ := pressure.Descriptors(); return int64(limit) },
		LimitDescriptorsUsed: func() int64 { return count().descriptors },
	}
	if r := b.shared; r != nil {
		g.SharedRecords = func() int64 { return r.Status().Records }
		g.SharedRecordsBytes = func() int64 { return r.Status().Bytes }
	}
	if w := b.Pressure; w != nil {
		g.LimitMemory = func() int64 { _, limit := w.Memory(); return limit }
		g.LimitMemoryUsed = func() int64 { used, _ := w.Memory(); return used }
		g.LimitRetainMemory = w.MaxRetained
		g.LimitDiskFree = w.MinDisk
		g.LimitDiskAvailable = w.FreeDisk
	}
	return g, func() []metric.SlowSubscriberRow { return count().slow }
}

func oneIf(is bool) int64 {
	if is {
		return 1
	}
	return 0
}

// resourceRows returns the usage of the resources that have a limit.
func (b *Broker) resourceRows(g *metric.Gauges) (rows []metric.ResourceRow) {
	add := func(name string, used, limit int64) {
		if limit > 0 {
			rows = append(rows, metric.ResourceRow{Name: name, Percent: min(100, 100*used/limit)})
		}
	}
	connections := fullest(b.Metrics.Listeners.All(), func(r metric.ListenerRow) (int64, int64) { return r.Connections, r.Maximum })
	if total := b.Listeners.limits.Total(); total > 0 {
		connections = max(connections, int64(100*b.Listeners.limits.Open()/total))
	}
	add("connections", connections, 100)
	add("descriptors", g.LimitDescriptorsUsed(), g.LimitDescriptors())
	if w := b.Pressure; w != nil {
		used, limit := w.Memory()
		add("disk", w.DiskSize()-w.FreeDisk(), max(1, w.DiskSize()-w.MinDisk()))
		add("memory", used, limit)
		add("retained", b.Router.Retained().Bytes(), w.MaxRetained())
	}
	add("spools", fullest(b.Metrics.Spools.All(), func(r metric.SpoolRow) (int64, int64) { return r.Bytes, r.MaxBytes }), 100)
	return rows
}

// fullest returns the highest usage, in percent, of the rows that have a limit.
func fullest[T any](rows []T, usage func(T) (used, limit int64)) (percent int64) {
	for _, r := range rows {
		if used, limit := usage(r); limit > 0 {
			percent = max(percent, 100*used/limit)
		}
	}
	return percent
}

// fromCluster returns a statistic of the cluster, 0 without a cluster.
func (b *Broker) fromCluster(f func(Cluster) int64) int64 {
	if b.Cluster == nil {
		return 0
	}
	return f(b.Cluster)
}

// listenerRows returns the table of listeners. While a reload or a stop holds the lock, it returns
// the previous table, so that metrics stay readable.
func (ls *Listeners) listenerRows() []metric.ListenerRow {
	if !ls.mu.TryLock() {
		return *ls.lastListeners.Load()
	}
	defer ls.mu.Unlock()
	now := time.Now()
	rows := make([]metric.ListenerRow, 0, len(ls.all))
	for _, d := range ls.all {
		l := d.listener
		kind, _, _ := strings.Cut(d.name, ".")
		r := metric.ListenerRow{
			Name: d.name, Kind: kind, Address: l.Addr().String(), State: l.State().String(),
			Mountpoint:  string(d.client.Mountpoint),
			Connections: int64(l.Active()), Maximum: int64(l.MaxConnections()), Accepted: int64(l.Total()),
			CertificateDays: metric.None,
		}
		if c := l.Certificate(); c != nil {
			r.CertificateEnd, r.CertificateDays = c.NotAfter, wholeDays(c.NotAfter.Sub(now))
		}
		rows = append(rows, r)
	}
	ls.lastListeners.Store(&rows)
	return rows
}

// wholeDays rounds down, so that the result is negative once a certificate has expired.
func wholeDays(d time.Duration) int64 {
	const day = 24 * time.Hour
	if d < 0 {
		return int64((d - day + 1) / day)
	}
	return int64(d / day)
}

// alarmRows returns the table of alarms.
func (b *Broker) alarmRows() []metric.AlarmRow {
	active := b.Alarms.Active()
	rows := make([]metric.AlarmRow, len(active))
	for i, a := range active {
		rows[i] = metric.AlarmRow{Name: a.Name.String(), Subject: a.Subject,
			Severity: a.Name.Entry().Severity.String(), Text: a.Summary(), Since: a.Since, Active: 1}
	}
	return rows
}

// Imbalance checks that every message and every delivery is accounted for:
//
//	received = refused + routed + unrouted
//	made + restored + taken over = completed + queued + in flight + dropped + handed over
//
// It returns the equation that does not hold, "" if both hold. They hold only while no message is
// being processed.
func (b *Broker) Imbalance() string {
	m := b.Metrics
	in, out := m.MessagesReceived.Count(), m.MessagesRefused.Count()+m.MessagesRouted.Count()+m.MessagesUnrouted.Count()
	if in != out {
		return fmt.Sprintf("broker: %d messages received, %d refused + %d routed + %d unrouted", in,
			m.MessagesRefused.Count(), m.MessagesRouted.Count(), m.MessagesUnrouted.Count())
	}
	g, _ := b.gauges()
	queued, inflight, dropped := g.DeliveriesQueued(), g.DeliveriesInflight(), int64(0)
	for r := 1; r < mqtt.DropReasons; r++ {
		dropped += m.Dropped(r).Count()
	}
	made, restored, taken := m.DeliveriesMade.Count(), m.DeliveriesRestored.Count(), m.DeliveriesTakenOver.Count()
	completed, handed := m.DeliveriesCompleted.Count(), m.DeliveriesHandedOver.Count()
	if in, out := made+restored+taken, completed+queued+inflight+dropped+handed; in != out {
		return fmt.Sprintf("broker: %d deliveries created + %d restored + %d migrated in, %d completed + %d queued + %d in flight + %d dropped + %d migrated out (difference %d)",
			made, restored, taken, completed, queued, inflight, dropped, handed, in-out)
	}
	return ""
}

// observeAlarms logs and counts alarms.
func observeAlarms(l *alarm.List, log *slog.Logger, m *metric.Broker) {
	l.Observe(alarmLog(log))
	l.Observe(func(e alarm.Event) {
		if e.Change == alarm.Raised {
			m.AlarmsRaised.Inc(1)
		}
	})
}
