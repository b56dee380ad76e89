//go:build wasip1

package wasm

//go:wasmimport lunemq alarm_raise
func alarmRaise(name, text string, severity uint32) bool

//go:wasmimport lunemq alarm_clear
func alarmClear(name string) bool

// Severity says how urgent an alarm is.
type Severity uint32

// The severities.
const (
	Warning Severity = iota
	Critical
)

// RaiseAlarm raises the module's alarm with a name, or replaces its text. It returns false if scripts have too many
// active alarms. It must not be called while the module initializes.
func RaiseAlarm(name, text string, severity Severity) bool {
	return alarmRaise(name, text, uint32(severity))
}

// ClearAlarm clears the module's alarm with a name. It returns false if that was not active.
func ClearAlarm(name string) bool { return alarmClear(name) }
