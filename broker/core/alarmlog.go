package core

import (
	"log/slog"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// alarmBurst is the number of lines in which the alarms of one name can all be raised and cleared. One a second follows.
const alarmBurst = 2000

// alarmLog is alarm.Log with a limit for each name, because a client or a remote server can make an alarm flap without end.
func alarmLog(log *slog.Logger) func(alarm.Event) {
	limits := map[alarm.Name]*logs.Limit{} // guarded by the lock of the list
	return func(e alarm.Event) {
		if limits[e.Alarm.Name] == nil {
			limits[e.Alarm.Name] = new(logs.Limit)
		}
		limits[e.Alarm.Name].Log(alarmBurst, time.Second, func(notLogged int64) {
			to := log
			if notLogged > 0 {
				to = log.With("not_logged", notLogged)
			}
			alarm.Log(to)(e)
		})
	}
}
