package workqueue

import (
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Row is one work queue on this machine, including the nodes that have failed over to it. A job counts at the node that
// stores it, wherever its subscriber is. The metrics of the queue's spool have the size, the failures, the dead letters and the drops.
type Row struct {
	Name string

	Subscribers, Waiting, InProgress int64
	Completed, Expired               int64
}

func (p *plugin) machineRows() (rows []Row) {
	for _, q := range p.running() {
		r := Row{Name: q.name, Completed: q.counts.completed.Load(), Expired: q.counts.expired.Load()}
		for _, n := range q.host.Nodes() {
			part := q.part(n)
			leased := part.dispatcher.inProgress.Load()
			r.Subscribers, r.InProgress = r.Subscribers+int64(part.subscribers()), r.InProgress+leased
			if s := n.Spool(spoolName(q.name)); s != nil {
				r.Waiting += max(0, s.Stats().Entries-leased)
			}
		}
		rows = append(rows, r)
	}
	return rows
}

var table = metric.Table{Name: "workqueue", OID: "32.100", Index: []metric.Column{
	{Name: "queue", Field: "Name", Number: 1, Help: "Name of the work queue."},
}, Help: "Work queues, which give each message to one subscriber."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	list := []metric.Definition{
		{Name: "workqueue_subscribers", OID: "32.1", Column: 2, Field: "Subscribers", Unit: "subscriptions", Kind: metric.KindGauge, Help: "Connected subscribers of a work queue."},
		{Name: "workqueue_waiting", OID: "32.2", Column: 3, Field: "Waiting", Unit: "messages", Kind: metric.KindGauge, Help: "Jobs of a work queue that wait for a subscriber."},
		{Name: "workqueue_in_progress", OID: "32.3", Column: 4, Field: "InProgress", Unit: "messages", Kind: metric.KindGauge, Help: "Jobs of a work queue that a subscriber has and has not acknowledged."},
		{Name: "workqueue_completed", OID: "32.4", Column: 5, Field: "Completed", Unit: "messages", Help: "Jobs that a subscriber has acknowledged, or that were sent to one with QoS 0."},
		{Name: "workqueue_expired", OID: "32.6", Column: 7, Field: "Expired", Unit: "messages", Help: "Jobs that were deleted because their message expiry interval had passed."},
	}
	for i := range list {
		list[i].Instrument, list[i].Table = &p.rows, &table
	}
	return list
}

// AlarmDiffers is the alarm queue_differs. Those about a filling queue and about dead letters belong to its spool.
var AlarmDiffers = alarm.New(alarm.Entry{Text: "queue_differs", Number: 108, Severity: alarm.Warning, Subject: "queue",
	Help:    "A work queue is not defined alike on all nodes. Messages published to some nodes do not become jobs, or do not reach the subscribers of the others. Clears within half a minute when the nodes agree.",
	Remedy:  "give the work queue the same topic and mountpoint on all nodes",
	Command: "queue list"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmDiffers} }
