//go:build integration

package monitor

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// limitsScript exceeds the limits of series, alarms and timers. None of its series and alarms stays.
const limitsScript = `
local level = metrics.gauge("level", {labels = {"tank"}, max_series = 1, expire = 1})
timer.every(0.1, function() end)
hooks = {}
function hooks.on_start()
  level:set(1, "a")
  level:set(1, "b")
  level:set(0/0, "a")
  for i = 1, 501 do alarm.raise("a" .. i) end
  for i = 1, 501 do alarm.clear("a" .. i) end
  for i = 1, 3 do timer.after(3600, function() end) end
end
`

// custom feeds a topic_metric, and runs limitsScript.
func (x *agreeing) custom() {
	x.admin(x.t, "set", "topic_metric.temp.filter=open/temp/+", "topic_metric.temp.value=celsius", "topic_metric.temp.labels=device",
		"topic_metric.temp.expire=1h", "script.max_timers=3")
	from := x.client(packet.Connect{})
	for _, payload := range []string{`{"celsius": 61}`, "offline"} {
		from.Publish(packet.Publish{Topic: "open/temp/boiler", QoS: 1, Payload: []byte(payload)})
	}
	x.write("lua/limits.lua", limitsScript)
	x.await("counter.script_timers_refused", some)
	x.suspend(400 * time.Millisecond) // the timer misses ticks
	x.expect("counter.script_ticks_skipped", "counter.metric_series_expired")
}

// suspend stops the process for a while.
func (x *traffic) suspend(d time.Duration) {
	for _, s := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
		if err := x.Cmd.Process.Signal(s); err != nil {
			x.t.Error(err)
		}
		if s == syscall.SIGSTOP {
			<-time.After(d)
		}
	}
}

// customSeries are the series that custom leaves, with their values.
var customSeries = []struct {
	kind         metric.Kind
	name, device string
	value        int64
}{
	{metric.KindGauge, "temp", "boiler", 61},
	{metric.KindCounter, "temp_messages", "", 2},
	{metric.KindCounter, "temp_bytes", "", 22},
	{metric.KindCounter, "temp_invalid", "", 1},
}

// custom compares customSeries, if the reading has any series.
func (x *checker) custom() {
	if x.cells["metric_series"] == 0 {
		return
	}
	for _, s := range customSeries {
		c := cell{e: &metric.Entry{Name: "custom_" + s.name, Kind: s.kind}}
		path, topic := fmt.Sprintf("agree.custom.%s.%s", s.kind, s.name), "$SYS/lunemq@127.0.0.1/custom/"+s.name
		if s.device != "" {
			c.labels, path, topic = "device="+s.device, path+".device_"+s.device, topic+"/"+s.device
		}
		column := func(n int) string {
			return fmt.Sprintf("%s30.100.1.%d.%s.%s", enterprise, n, metric.TextIndex(s.name), metric.TextIndex(s.device))
		}
		got := x.equal(c, map[string]string{byPrometheus: c.prometheus(), byRows: c.command(), bySums: c.command(), byGraphite: path, bySystree: topic})
		if got != s.value {
			x.bad = append(x.bad, fmt.Sprintf("%s is %d, want %d", c, got, s.value))
		}
		// The columns lmqCustomKind, Value, Decimals and Count.
		want := map[int]int64{3: 1, 4: s.value, 5: 0, 7: s.value}
		if s.kind == metric.KindGauge {
			want = map[int]int64{3: 2, 4: s.value * 1000, 5: 3, 7: 0}
		}
		for n, v := range want {
			x.used[bySNMP][column(n)] = true
			if got, ok := x.said[bySNMP].values[column(n)]; !ok || got != v {
				x.bad = append(x.bad, fmt.Sprintf("%s: SNMP has %d (%v) in column %d, want %d", c, got, ok, n, v))
			}
		}
	}
}

// rowTopic is the address in $SYS of a row of a metric; "" if $SYS has only the sum.
func (c cell) rowTopic() string {
	folder := map[string]string{"tenant": "tenants", "spool": "spools", "sink": "sinks", "bridge": "bridges", "stream": "streams", "workqueue": "queues"}[c.e.Table]
	if folder == "" {
		return ""
	}
	_, name, _ := strings.Cut(c.e.Name, c.e.Table+"_")
	return "$SYS/lunemq@127.0.0.1/" + folder + "/" + c.values()[0] + "/" + name
}
