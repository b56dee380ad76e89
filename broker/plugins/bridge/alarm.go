package bridge

import (
	"sync"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

// downCause is a reason for AlarmDown. The alarm shows the first one that applies.
type downCause int

const (
	notUp      downCause = iota // the bridge has no stable connection, or lacks a subscription
	allRefused                  // the remote broker accepts no message
	downCauses
)

// downAlarm keeps the AlarmDown of a bridge raised while any cause remains. Safe for concurrent use.
type downAlarm struct {
	mu     sync.Mutex // the alarm changes under it
	causes [downCauses]struct {
		text string // "" = it does not apply
		cost string
	}
}

// setAlarm records the text and the cost of a cause. An empty text ends the cause.
func (b *bridge) setAlarm(cause downCause, text, cost string) {
	a := &b.downAlarm
	a.mu.Lock()
	defer a.mu.Unlock()
	a.causes[cause].text, a.causes[cause].cost = text, cost
	for _, c := range a.causes {
		if c.text != "" {
			b.set.alarms.Raise(AlarmDown, b.spec.Name, c.text, alarm.Cause{Cost: c.cost})
			return
		}
	}
	b.set.alarms.Clear(AlarmDown, b.spec.Name)
}

// clearAlarm ends a cause.
func (b *bridge) clearAlarm(cause downCause) { b.setAlarm(cause, "", "") }
