package presence

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// AlarmMissing is raised for a rule, by one node of a cluster.
var AlarmMissing = alarm.New(alarm.Entry{Text: "clients_missing", Number: 115, Severity: alarm.Warning, Subject: "rule",
	Help:    "Watched clients are missing. They have been offline for longer than presence.NAME.alarm_after. Clears when all of them are back or forgotten.",
	Remedy:  "check the power and network of the devices; to forget one, delete its retained message below $SYS/presence/",
	Command: "presence show --state=missing"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmMissing} }

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{{Name: "presence_missing", OID: "35.3", Unit: "clients", Instrument: &p.missing,
		Enabled: func() bool { return len(p.activeRules()) > 0 },
		Help:    "Watched clients that have been offline for longer than presence.NAME.alarm_after. In a cluster, one node counts them all."}}
}

const (
	maxRows     = 2000 // of the SNMP table
	maxExamples = 5    // clients that an alarm names
	maxShownID  = 200  // bytes of a client identifier in these
)

// census counts the watched clients of a mountpoint during an audit.
type census struct {
	rows   map[string][]metric.WatchedClientRow // by status
	byRule map[*rule]*tally
}

type tally struct {
	watched, offline, missing int // each includes the next
	examples                  []alarm.Client
}

func newCensus() *census {
	return &census{map[string][]metric.WatchedClientRow{}, map[*rule]*tally{}}
}

func (x *census) add(c client) {
	if c.rule.alarmAfter == 0 {
		return
	}
	status := c.status(time.Now())
	if len(x.rows[status]) < maxRows {
		x.rows[status] = append(x.rows[status], metric.WatchedClientRow{Mountpoint: c.key.Mountpoint, ClientID: shown(c.key.ClientID),
			State: status, Reason: c.state.Reason, Node: c.state.Node, Rule: c.rule.name, Since: c.since()})
	}
	t := x.byRule[c.rule]
	if t == nil {
		t = new(tally)
		x.byRule[c.rule] = t
	}
	t.watched++
	if status != online {
		t.offline++
	}
	if status == missing {
		t.missing++
		if len(t.examples) < maxExamples {
			t.examples = append(t.examples, alarm.Client{ID: shown(c.key.ClientID), Mountpoint: c.key.Mountpoint})
		}
	}
}

// shown shortens a long client identifier, and keeps it distinct.
func shown(id string) string {
	if len(id) <= maxShownID {
		return id
	}
	return fmt.Sprintf("%.40s~%08x", id, crc32.ChecksumIEEE([]byte(id)))
}

// outage is the state of an alarm.
type outage struct {
	known  int    // the fewest offline clients since the last trap
	growth string // the end of the text
}

// update changes the text when the outage has doubled, so that one retired device does not hide the loss of the others.
func (o outage) update(now time.Time, t *tally) outage {
	switch {
	case o.known == 0:
		return outage{known: t.offline}
	case t.missing >= 2*o.known:
		return outage{t.offline, "; their number had at least doubled by " + now.UTC().Format(time.RFC3339)}
	}
	return outage{min(o.known, t.offline), o.growth}
}

// merge returns the first maxRows rows of censuses, by status and mountpoint, and all their tallies.
func merge(censuses map[string]*census) (rows []metric.WatchedClientRow, byRule map[*rule]*tally) {
	mountpoints := slices.Sorted(maps.Keys(censuses))
	for _, status := range []string{missing, offline, online} {
		for _, mountpoint := range mountpoints {
			more := censuses[mountpoint].rows[status]
			rows = append(rows, more[:min(len(more), maxRows-len(rows))]...)
		}
	}
	byRule = map[*rule]*tally{}
	for _, x := range censuses {
		maps.Copy(byRule, x.byRule)
	}
	return rows, byRule
}

// report updates the table, the metric and the alarms from the censuses of the mountpoints that have a rule.
func (p *plugin) report(now time.Time, all rules, leader bool) {
	maps.DeleteFunc(p.censuses, func(mountpoint string, _ *census) bool { return all[mountpoint] == nil })
	rows, byRule := merge(p.censuses)
	p.host.Metrics.WatchedClients.Set(func() []metric.WatchedClientRow { return rows })
	raised := map[string]outage{}
	total := 0
	for r, t := range byRule {
		if leader && t.missing > 0 {
			// The count is not in the text, whose changes are traps. Devices that vanish together reach the limit one by one, so the
			// only trap also counts those that have not yet.
			count := fmt.Sprintf("%d of %d are offline, %d of them for that long", t.offline, t.watched, t.missing)
			o := p.raised[r.name].update(now, t)
			p.host.Alarms.Raise(AlarmMissing, r.name, fmt.Sprintf("watched clients have been offline for more than %s%s", r.alarmAfter, o.growth),
				alarm.Cause{Cost: count, Clients: t.examples})
			raised[r.name], total = o, total+t.missing
		}
	}
	for name := range p.raised {
		if _, still := raised[name]; !still {
			p.host.Alarms.Clear(AlarmMissing, name)
		}
	}
	p.raised = raised
	p.missing.Update(int64(total))
}
