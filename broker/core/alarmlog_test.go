package core

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

func TestAlarmLog_LimitsFlapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		var l alarm.List
		l.Observe(alarmLog(slog.New(slog.NewTextHandler(&out, nil))))
		for i := range 3 * alarmBurst {
			l.Raise(alarm.DiskLow, strings.Repeat("x", i%7), "low")
			l.Clear(alarm.DiskLow, strings.Repeat("x", i%7))
		}
		l.Raise(alarm.DiskLow, "last", "low")
		<-time.After(2 * time.Second)
		synctest.Wait()
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if last := lines[len(lines)-1]; len(lines) != alarmBurst+1 || !strings.Contains(last, "not_logged=10000") || !strings.Contains(last, "subject=last") {
			t.Errorf("%d lines, of which the last is %s", len(lines), last)
		}
	})
}
