package engine

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// Script is one script file. Safe for concurrent use.
type Script struct {
	alarms        *alarm.List
	path          string
	name          string // name in logs, errors and metrics
	current       atomic.Pointer[version]
	stats         [slots]*HookStats
	slow          atomic.Int32 // calls that ran more than slowCall instructions on a loop of the engine
	errorLog      logs.Limit   // limits the log lines about failed calls
	recent        recentErrors
	notifications notifications
	limits        limitsAlarm
	// refusesAll is set if the script could not be loaded when the plugin started. All deciding
	// hooks refuse until it loads.
	refusesAll atomic.Bool
	// decidesDeliveries is set if refusesAll applies to on_deliver, which loses messages.
	decidesDeliveries atomic.Bool
	// recording receives the calls; nil while no recording is in progress.
	recording atomic.Pointer[recording]

	// The following are guarded by Engine.mu.
	since   time.Time // time at which the file was found
	loaded  time.Time // time at which current was loaded
	reloads int
	failed  error     // error of the last attempt to load the script, nil = success
	manual  bool      // loaded by script load
	missing time.Time // time at which the file was found missing, zero = it exists
	emptied time.Time // time at which the file was found empty, zero = it is not
}

// retire unloads the script. Callers that still have it find no hooks.
func (s *Script) retire() {
	s.clearFailClosed()
	if r := s.recording.Load(); r != nil {
		r.end()
	}
	if v := s.current.Swap(nil); v != nil {
		v.retire()
	}
}

// brokenLocked reports whether the file exists but no version of the script is active.
func (s *Script) brokenLocked() bool {
	return s.failed != nil && s.current.Load() == nil && s.missing.IsZero()
}

// failClosed makes all deciding hooks refuse, because the file could not be loaded at startup. What the
// script forbids must not be permitted after a restart.
func (s *Script) failClosed(cfg *Config, why error) {
	f, err := readSource(s.path)
	s.decidesDeliveries.Store(err != nil || strings.Contains(f.text, onDeliver.name()))
	s.refusesAll.Store(true)
	if cfg.OnError == "next" {
		s.alarms.Clear(AlarmFailing, s.name)
		return
	}
	s.alarms.Raise(AlarmFailing, s.name, "it could not be loaded at startup; all its deciding hooks refuse until it loads: "+why.Error())
}

// LoadFailures returns a line for each script that could not be loaded, with the reason and the effect.
func (e *Engine) LoadFailures() (list []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range *e.scripts.Load() {
		switch {
		case s.failed == nil:
		case s.current.Load() != nil:
			list = append(list, "script "+s.name+": the previous version stays active: "+s.failed.Error())
		case s.refusesAll.Load() && e.cfg.Load().OnError != "next":
			list = append(list, "script "+s.name+" refuses in all deciding hooks until it loads: "+s.failed.Error())
		default:
			list = append(list, "script "+s.name+" was not loaded: "+s.failed.Error())
		}
	}
	return list
}

// clearFailClosed ends the effect of failClosed.
func (s *Script) clearFailClosed() {
	if s.refusesAll.Swap(false) {
		s.alarms.Clear(AlarmFailing, s.name)
	}
}

// failsClosed reports whether the hook refuses because of failClosed.
func (s *Script) failsClosed(k slot) bool {
	asked := k.decides() && (k&^m5 != onDeliver || s.decidesDeliveries.Load())
	return asked && s.refusesAll.Load() && s.current.Load() == nil
}
