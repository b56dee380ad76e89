package resources

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// The alarms that scripts raise. The subject is the name of the script, a space, and the name that the script has given.
var (
	AlarmWarning = alarm.New(alarm.Entry{Text: "script_warning", Number: 71, Severity: alarm.Warning, Subject: "script and name",
		Help:    "A script has raised a warning. The subject and the text come from the script. Clears when the script clears it, is removed, or is replaced by a version that does not use alarms.",
		Remedy:  "see the text of the alarm, and the script named in its subject",
		Command: "script show"})

	AlarmCritical = alarm.New(alarm.Entry{Text: "script_critical", Number: 72, Severity: alarm.Critical, Subject: "script and name",
		Help:    "A script has raised a critical alarm. The subject and the text come from the script. Clears when the script clears it, is removed, or is replaced by a version that does not use alarms.",
		Remedy:  "see the text of the alarm, and the script named in its subject",
		Command: "script show"})
)

// Limits of alarms.
const (
	// maxAlarms applies to all scripts together. It leaves half of the alarm list to the broker.
	maxAlarms    = 500
	maxAlarmName = 128 // bytes
	maxAlarmText = 500 // bytes
	// textInterval is the minimum time between two texts of an active alarm. Each is logged and sent to SNMP receivers.
	textInterval = time.Minute
)

// raised is an active alarm.
type raised struct {
	kind    alarm.Name
	text    string
	changed time.Time
	tenant  string // whose call has raised it first, "" = none
}

// alarmName returns a name as it appears in a subject. That leaves such a name unchanged.
func alarmName(name string) string { return strings.Clone(metric.Printable(name, maxAlarmName)) }

// alarmText returns a text as one line of limited length.
func alarmText(text string) string {
	line := strings.Join(strings.Fields(text[:min(len(text), 2*maxAlarmText)]), " ")
	return strings.Clone(metric.Printable(line, maxAlarmText))
}

// Raise raises the script's alarm with a name, or updates it. ok is false if the alarm was dropped and counted, because
// too many are active, or the caller's tenant has its share of them. Only the active version raises alarms.
func (p *Port) Raise(name, text string, severity alarm.Severity) (ok bool, err error) {
	switch {
	case p.loading:
		return false, fmt.Errorf("raising an alarm is %w", errLoading)
	case name == "":
		return false, errors.New("the name of an alarm must not be empty")
	}
	name = alarmName(name)
	s, h := p.set, p.set.host
	next := &raised{kind: AlarmWarning, text: cmp.Or(alarmText(text), name), changed: h.Now(), tenant: p.Caller.TenantName()}
	if severity == alarm.Critical {
		next.kind = AlarmCritical
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	x := s.currentLocked()
	if x == nil {
		return true, nil
	}
	old := x.alarms[name]
	switch {
	case old == nil && !h.alarmFitsLocked(next.tenant):
		h.Stats.AlarmsDropped.Inc(1)
		return false, nil
	case old == nil:
		h.countAlarmLocked(next.tenant, 1)
	case old.kind == next.kind && (old.text == next.text || next.changed.Sub(old.changed) < textInterval):
		return true, nil
	default:
		next.tenant = old.tenant
	}
	x.alarms[name] = next
	h.Alarms.Raise(next.kind, s.name+" "+name, next.text)
	if old != nil && old.kind != next.kind {
		h.Alarms.Clear(old.kind, s.name+" "+name)
	}
	return true, nil
}

// Clear clears the script's alarm with a name, and reports whether it was active.
func (p *Port) Clear(name string) (active bool, err error) {
	if p.loading {
		return false, fmt.Errorf("clearing an alarm is %w", errLoading)
	}
	name = metric.Printable(name, maxAlarmName)
	h := p.set.host
	h.mu.Lock()
	defer h.mu.Unlock()
	x := h.scripts[p.set.name]
	if x == nil || x.alarms[name] == nil {
		return false, nil
	}
	h.clearLocked(p.set.name, x, name)
	return true, nil
}

// Active returns the sorted names of the script's active alarms, including those of earlier versions.
func (p *Port) Active() []string {
	h := p.set.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if x := h.scripts[p.set.name]; x != nil {
		return slices.Sorted(maps.Keys(x.alarms))
	}
	return nil
}

func (h *Host) clearLocked(script string, x *script, name string) {
	h.Alarms.Clear(x.alarms[name].kind, script+" "+name)
	h.countAlarmLocked(x.alarms[name].tenant, -1)
	delete(x.alarms, name)
}

// alarmFitsLocked reports whether there is room for another alarm, and for a tenant whether it is below its share.
func (h *Host) alarmFitsLocked(tenant string) bool {
	free := int64(maxAlarms - h.activeAlarms)
	return free > 0 && (tenant == "" || quota.May(int64(h.alarmsOf[tenant]), free))
}

func (h *Host) countAlarmLocked(tenant string, n int) {
	if h.alarmsOf == nil {
		h.alarmsOf = map[string]int{}
	}
	h.activeAlarms += n
	h.alarmsOf[tenant] += n
	if h.alarmsOf[tenant] == 0 {
		delete(h.alarmsOf, tenant)
	}
}

func (h *Host) clearAllLocked(script string, x *script) {
	for name := range x.alarms {
		h.clearLocked(script, x, name)
	}
}
