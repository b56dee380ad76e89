package core_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// TestGauges: limits stand beside their use, and the tables show the listeners
// and the alarms there are.
func TestGauges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := squeezed(t, "memory_limit=1MB", "min_free_disk=100%")
		brokertest.Eventually(t, func() bool { return b.Alarms.Len() == 3 })
		s := b.Catalogue.Snapshot(time.Now().Add(time.Hour))
		value := func(name string) int64 {
			t.Helper()
			r := s.Get(name)
			if r == nil {
				t.Fatalf("%s is missing", name)
			}
			return r.Value
		}
		for name, want := range map[string]int64{"limit_memory_bytes": 1 << 20, "limit_connections": 0, "listener_max_connections": 10000, "alarm_active": 3, "sessions_offline": 0} {
			if got := value(name); got != want {
				t.Errorf("%s = %d, want %d", name, got, want)
			}
		}
		if value("limit_memory_used_bytes") < 1<<20 || value("limit_disk_free_bytes") <= value("limit_disk_available_bytes") || value("limit_descriptors_used") > value("limit_descriptors") {
			t.Error("a use does not fit its limit")
		}
		rows := map[string][]metric.TableRow{}
		for _, table := range s.Tables {
			rows[table.Name] = table.Rows
		}
		if l := rows["listener"]; len(l) != 1 || l[0].Labels[0].Value != "tcp.default" || l[0].Facts[0] != "tcp" || l[0].Facts[2] != "running" {
			t.Errorf("listeners: %+v", l)
		}
		if a := rows["alarm"]; len(a) != 3 || a[0].Labels[0].Value != "disk_low" || a[0].Facts[0] != "critical" {
			t.Errorf("alarms: %+v", a)
		}
	})
}
