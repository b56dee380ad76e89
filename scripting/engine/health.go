package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
)

// alarmThreshold is the number of consecutive failures that raise the alarm of a hook. failureWeight
// is the number of successful calls that offset one failure: while a database is down, calls that do
// not need it still succeed. If the last failure is older than recoveryTime, one successful call
// clears the alarm.
const (
	alarmThreshold = 5
	failureWeight  = 4
	recoveryTime   = 10 * time.Second
)

// health counts the failures of each hook of a version. Safe for concurrent use.
type health struct {
	score [slots]atomic.Int32 // from 0 to alarmThreshold*failureWeight
	last  [slots]atomic.Int64 // beat.Stamp of the last failure

	mu         sync.Mutex // guards the fields below; only the lock of the alarms is taken while it is held
	alarmed    [slots]bool
	recovering [slots]bool // recoverLater has started a timer
	retired    bool        // no further alarms are raised
}

// add changes the score of a hook within its limits, and returns the new score.
func (a *health) add(k slot, n int32) int32 {
	for {
		was := a.score[k].Load()
		now := max(0, min(alarmThreshold*failureWeight, was+n))
		if a.score[k].CompareAndSwap(was, now) {
			return now
		}
	}
}

// subject returns the subject of alarms about a hook.
func (v *version) subject(k slot) string { return v.name + " " + k.name() }

// recordFailure records a failed call.
func (v *version) recordFailure(k slot, now time.Time, err error) {
	a := &v.health
	a.last[k].Store(beat.Stamp(now))
	if a.add(k, failureWeight) < alarmThreshold*failureWeight {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.retired || a.alarmed[k] || a.score[k].Load() == 0 { // another call may have succeeded meanwhile
		return
	}
	a.alarmed[k] = true
	v.engine.deps.Alarms.Raise(AlarmFailing, v.subject(k), "it keeps failing; last error: "+err.Error()+"; fix the script, or the server named in the error; after script unload the next plugin decides")
}

// recordSuccess records a successful call.
func (v *version) recordSuccess(k slot, now time.Time) {
	a := &v.health
	if a.score[k].Load() == 0 {
		return
	}
	n := int32(-1)
	if beat.Stamp(now)-a.last[k].Load() > int64(recoveryTime) {
		n = -alarmThreshold * failureWeight
	}
	if a.add(k, n) > 0 {
		v.recoverLater(k)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	v.recoveredLocked(k)
}

// recoverLater clears the alarm of a hook after recoveryTime without a failure. The next call,
// which could clear it, may be days away.
func (v *version) recoverLater(k slot) {
	a := &v.health
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.alarmed[k] || a.recovering[k] {
		return
	}
	a.recovering[k] = true
	last := a.last[k].Load()
	time.AfterFunc(recoveryTime, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.recovering[k] = false
		if a.last[k].Load() == last {
			a.score[k].Store(0)
			v.recoveredLocked(k)
		}
	})
}

// recoveredLocked clears the alarm of a hook. health.mu must be held.
func (v *version) recoveredLocked(k slot) {
	if v.health.alarmed[k] {
		v.health.alarmed[k] = false
		v.engine.deps.Alarms.Clear(AlarmFailing, v.subject(k))
	}
}

// clearAlarms clears all alarms of the version and prevents further ones.
func (v *version) clearAlarms() {
	v.health.mu.Lock()
	defer v.health.mu.Unlock()
	v.health.retired = true
	for k := range v.health.alarmed {
		v.recoveredLocked(slot(k))
	}
}

// limitsAlarmTime is how long the alarm script_limits stays active after a call has exceeded a limit.
const limitsAlarmTime = 5 * time.Minute

// limitsAlarm is the state of the alarm script_limits of one script. Safe for concurrent use.
type limitsAlarm struct {
	mu      sync.Mutex  // only the lock of the alarms is taken while it is held
	timer   *time.Timer // clears the alarm; nil while it is not active
	retired bool        // the script was unloaded, so calls that are still running raise no alarm
}

// raiseLimitsAlarm raises the alarm script_limits, or keeps it active for another limitsAlarmTime.
func (s *Script) raiseLimitsAlarm() {
	a := &s.limits
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.retired || s.alarms == nil {
		return
	}
	if a.timer != nil {
		a.timer.Stop()
	}
	var timer *time.Timer
	timer = time.AfterFunc(limitsAlarmTime, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.timer == timer {
			a.timer = nil
			s.alarms.Clear(AlarmLimits, s.name)
		}
	})
	a.timer = timer
	s.alarms.Raise(AlarmLimits, s.name, "the script exceeded its time, instruction or memory limit; see the log and the metric script_limit_breaches")
}

// clearLimitsAlarm clears the alarm script_limits of a script that is unloaded.
func (s *Script) clearLimitsAlarm() {
	a := &s.limits
	a.mu.Lock()
	defer a.mu.Unlock()
	a.retired = true
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
		s.alarms.Clear(AlarmLimits, s.name)
	}
}
