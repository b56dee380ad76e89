package mib

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/webhook"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the MIB and append new objects to testdata/objects.txt")

var enterprise = agent.OID{1, 3, 6, 1, 4, 1, 8072, 9999, 9999, 1883}

var module = New(telemetrytest.Metrics(), telemetrytest.Alarms())

// shipped is the module that packages install.
const shipped = "../../../packaging/mib/LUNEMQ-MIB.txt"

// writers write the files that packages install.
var writers = map[string]func(io.Writer, agent.OID) error{
	shipped:                                         module.Write,
	"../../../packaging/snmptt/lunemq.conf":         module.WriteSNMPTT,
	"../../../packaging/zabbix/lunemq.json":         module.WriteZabbix,
	"../../../packaging/nagios/lunemq.cfg":          module.WriteNagios,
	"../../../packaging/icinga2/lunemq.conf":        module.WriteIcinga,
	"../../../packaging/prometheus/snmp_lunemq.yml": module.WriteExporter,
}

// stale reports whether the file differs from the output of write.
func stale(t *testing.T, file string, write func(io.Writer, agent.OID) error) bool {
	t.Helper()
	var b bytes.Buffer
	if err := write(&b, enterprise); err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		if err := os.WriteFile(file, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return !bytes.Equal(text, b.Bytes())
}

func TestWrite_Shipped(t *testing.T) {
	for file, write := range writers {
		if stale(t, file, write) {
			t.Errorf("%s is stale: go test ./telemetry/snmp/mib -rewrite", file)
		}
	}
	if *rewrite {
		return
	}
	text, err := os.ReadFile(shipped)
	if err != nil {
		t.Fatal(err)
	}
	planted := t.TempDir() + "/mib"
	if err := os.WriteFile(planted, bytes.Replace(text, []byte("Counter64"), []byte("Gauge32"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if !stale(t, planted, module.Write) {
		t.Error("a stale file is not noticed")
	}
}

// TestObjects_Stay: published objects keep their OID and type.
func TestObjects_Stay(t *testing.T) {
	const file = "testdata/objects.txt"
	published, err := os.ReadFile(file)
	if err != nil && !*rewrite {
		t.Fatal(err)
	}
	present := map[string]bool{}
	lines := []string{}
	for _, o := range module.objects() {
		syntax, _, _ := strings.Cut(o.syntax, " {")
		lines = append(lines, fmt.Sprintf("1.%s %s %s %s", o.oid, o.name, syntax, o.access))
	}
	for _, n := range module.notifications() {
		lines = append(lines, fmt.Sprintf("0.%d %s notification", n.number, n.name))
	}
	for _, line := range lines {
		present[line] = true
		if !bytes.Contains(published, []byte(line+"\n")) {
			if !*rewrite {
				t.Errorf("%q is not in %s (go test -rewrite appends it)", line, file)
			}
			published = append(published, line+"\n"...)
		}
	}
	for line := range strings.Lines(string(published)) {
		if !present[strings.TrimSpace(line)] {
			t.Errorf("%q was published and is gone", line)
		}
	}
	if *rewrite {
		if err := os.WriteFile(file, published, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestObjects_Names(t *testing.T) {
	form := regexp.MustCompile(`^lmq[A-Z][A-Za-z0-9]{1,28}$`)
	names, oids := map[string]bool{}, map[string]bool{}
	for _, o := range module.objects() {
		if !form.MatchString(o.name) || names[o.name] || oids[o.oid] {
			t.Errorf("%s %s: not a name or an OID of its own, or too long", o.oid, o.name)
		}
		names[o.name], oids[o.oid] = true, true
	}
	for _, n := range module.notifications() {
		if !form.MatchString(n.name) || names[n.name] {
			t.Errorf("%d %s: not a name of its own, or too long", n.number, n.name)
		}
		names[n.name] = true
	}
}

// busy returns a view of a broker with a row in each table.
func busy() (*View, *metric.Catalogue) {
	b := metric.NewBroker()
	type pluginRow struct {
		Name string
		N    int64
	}
	var labelled metric.Rows[pluginRow] // without an OID
	labelled.Set(func() []pluginRow { return []pluginRow{{"a", 2}, {"b", 3}} })
	c, plugins := telemetrytest.Catalogue(b, &metric.Gauges{LimitMemory: func() int64 { return 1 << 40 }, RouterSubscriptions: func() int64 { return 1 << 40 }},
		metric.Definition{Name: "plugin_wait", Unit: "microseconds", Instrument: new(metric.Histogram)},
		metric.Definition{Name: "plugin_rows", Instrument: &labelled, Field: "N", Table: &metric.Table{Name: "plugin", Index: []metric.Column{{Name: "name", Field: "Name"}}}})
	if f, err := b.Custom.Declare("script a.lua", metric.Spec{Name: "size", Kind: metric.KindHistogram, Buckets: []float64{1}}); err == nil {
		f.Observe(time.Unix(1, 0), 2)
	}
	plugins.FillRows()
	b.Spools.Set(func() []metric.SpoolRow { return []metric.SpoolRow{{Name: "sink.db"}} })
	b.MQTTPublishReceived.V4.Inc(3)
	b.MQTTPubackSent.For(0x97).Inc(4)
	b.MQTTPubackSent.For(0x10).Inc(1)
	b.Dropped(2).Inc(9)
	b.StoreCommit.Update(50)
	b.StoreCommit.Update(5_000_000)
	b.Hooks.Row("acl", "auth_on_publish").Calls.Inc(1)
	row := plugins.Scripts.Row("a.lua", "auth_on_publish")
	row.Calls.Inc(2)
	row.Latency.Update(70)
	at := time.Date(2026, 11, 23, 10, 11, 12, 3e8, time.UTC)
	b.Members.Set(func() []metric.MemberRow { return []metric.MemberRow{metric.NewMemberRow("a@b", "a@b", 3, 3)} })
	b.SlowSubscribers.Set(func() []metric.SlowSubscriberRow { return []metric.SlowSubscriberRow{{ClientID: "c"}} })
	b.WatchedClients.Set(func() []metric.WatchedClientRow {
		return []metric.WatchedClientRow{{ClientID: "c", State: "online", Since: time.Unix(1, 0)}}
	})
	b.Resources.Set(func() []metric.ResourceRow { return []metric.ResourceRow{{Name: "disk"}} })
	b.Listeners.Set(func() []metric.ListenerRow {
		return []metric.ListenerRow{{Name: "ssl.x", Kind: "ssl", State: "paused", Connections: 5, CertificateDays: -2, CertificateEnd: at}, {Name: "tcp.y", CertificateDays: metric.None}}
	})
	plugins.ScriptFiles.Set(func() []engine.FileRow {
		return []engine.FileRow{{Name: "a.lua", State: "old version", Error: strings.Repeat("é", 200), Loaded: at, States: 1}}
	})
	b.Peers.Set(func() []metric.PeerRow {
		return []metric.PeerRow{{Name: "lunemq@10.0.0.2", Address: "10.0.0.2:44053", State: "up", Version: "1.0", Since: time.Unix(50, 0), Up: 1, BytesSent: 5}}
	})
	plugins.Webhooks.Set(func() []webhook.Row {
		return []webhook.Row{{Endpoint: "http://127.0.0.1:8080/auth", Hook: "auth_on_register", State: "up", Since: at, Requests: 7}}
	})
	plugins.Bridges.Set(func() []bridge.Row {
		return []bridge.Row{{Name: "br0", Remote: "10.0.0.3:1883", State: "down", Error: "refused", Since: at, Waiting: 7, MaxWaiting: -1}}
	})
	b.Exporters.Set(func() []metric.ExporterRow {
		return []metric.ExporterRow{{Kind: "snmp", Name: "noc", State: "up", Sent: 4}}
	})
	b.AlarmRows.Set(func() []metric.AlarmRow {
		return []metric.AlarmRow{{Name: "script_failed", Subject: "a.lua", Severity: "warning", Since: at, Active: 1}}
	})
	_ = c.Registry().Register("plugin.latency", new(metric.Histogram)) // has no OID, and must stay out of the tree
	return module.NewView(enterprise, Node{Name: "lunemq@x", Version: "1.0", Started: at, Ready: func() bool { return true }}, c.Snapshot), c
}

func TestTree(t *testing.T) {
	v, _ := busy()
	tree := v.Tree(time.Unix(100, 0))
	f := func(oid string, want any) {
		t.Helper()
		got, ok := tree.Get(enterprise.Append(numbers("1." + oid)...))
		if text := fmt.Sprint(got); !ok || text != fmt.Sprint(want) {
			t.Errorf("%s: got %q, want %v", oid, text, want)
		}
	}
	f("18.2.0", "lunemq@x")
	f("18.3.0", 1)
	f("18.4.0", "\x07\xea\x0b\x17\x0a\x0b\x0c\x03+\x00\x00")
	f("18.5.0", 1)
	f("18.8.0", 3)                           // the worst alarm
	f("2.3.0", 3)                            // mqtt_publish_received
	f("2.6.0", 5)                            // mqtt_puback_sent
	f("2.100.1.5.6.5.151", 4)                // its row of 0x97
	f("2.100.1.4.6.5.151", "quota_exceeded") //
	f("2.101.1.3.3.4", 3)                    // PUBLISH of 3.1.1 received
	f("2.101.1.4.4.5", 5)                    // PUBACK of 5.0 sent
	f("2.101.1.4.3.5", 0)                    //
	f("9.8.0", 9)                            // dropped
	f("9.100.1.2.2", 9)                      // because expired
	f("7.7.0", 2)                            // commits' durations
	f("19.100.1.6.7.7.0", 5_000_050)         // their sum
	f("19.101.1.6.7.7.0.2", 1)               // up to 100 us
	f("19.101.1.5.7.7.0.7", "infinity")      //
	f("19.101.1.6.7.7.0.7", 2)               //
	f("13.101.1.3."+metric.TextIndex("a.lua")+"."+metric.TextIndex("auth_on_publish"), 2)
	f("12.100.1.6."+metric.TextIndex("http://127.0.0.1:8080/auth")+"."+metric.TextIndex("auth_on_register"), 7)
	f("13.100.1.2."+metric.TextIndex("a.lua"), 2)
	f("13.100.1.5."+metric.TextIndex("a.lua"), strings.Repeat("é", 126)+"...")
	f("14.100.1.7."+metric.TextIndex("ssl.x"), 5)
	f("14.100.1.10."+metric.TextIndex("ssl.x"), -2)
	f("14.100.1.101."+metric.TextIndex("tcp.y"), "tcp.y")
	f("16.100.1.101."+metric.TextIndex("script_failed")+"."+metric.TextIndex("a.lua"), "script_failed")
	f("16.100.1.102."+metric.TextIndex("script_failed")+"."+metric.TextIndex("a.lua"), "a.lua")
	f("9.100.1.101.2", "expired")
	f("14.4.0", -2)
	f("14.1.0", 5)
	f("15.100.1.6.2."+metric.TextIndex("noc"), 4)
	f("16.100.1.3."+metric.TextIndex("script_failed")+"."+metric.TextIndex("a.lua"), 3)
	f("8.110.1.4."+metric.TextIndex("plugin_rows"), 5)
	f("17.1.0", 1<<40)
	f("17.201.0", 1<<20)
	f("4.3.0", 1<<32-1) // the maximum of a Gauge32
	for _, column := range []string{"6", "10"} {
		if _, ok := tree.Get(enterprise.Append(numbers("1.14.100.1." + column + "." + metric.TextIndex("tcp.y"))...)); ok {
			t.Error("a listener without a certificate has an end or days")
		}
	}
	d := tree.(agent.Definer)
	for oid, want := range map[string]bool{"1.4.3.0": true, "1.4.3.1": true, "1.14.100.1.7.3": true, "1.14.100.1.1.3": false, "1.4.99.0": false, "2.1.0": false, "1.4": false} {
		if d.Defines(enterprise.Append(numbers(oid)...)) != want {
			t.Errorf("%s: defined %v", oid, !want)
		}
	}
}

// TestTree_Discontinuity: a reset of counters changes lmqDiscontinuityTime.
func TestTree_Discontinuity(t *testing.T) {
	v, c := busy()
	at := func(now int64) string {
		x, ok := v.Tree(time.Unix(now, 0)).Get(enterprise.Append(1, 18, 7, 0))
		if !ok {
			t.Fatal("there is no lmqDiscontinuityTime")
		}
		return x.String()
	}
	if got := at(100); got != "0" {
		t.Errorf("%s before there was one", got)
	}
	v.node.Started = time.Now().Add(-time.Hour)
	c.Reset()
	ticks, err := strconv.Atoi(at(102))
	if err != nil || ticks < 360_000 || ticks > 366_000 {
		t.Errorf("%d ticks after an hour (%v)", ticks, err)
	}
}

// TestTree_Matches: each instance is one of an accessible object, of its type,
// and each such object has one.
func TestTree_Matches(t *testing.T) {
	v, _ := busy()
	all := module.objects()
	seen := map[string]bool{}
	kinds := map[string]agent.Kind{"Counter64": agent.KindCounter64, "LmqGauge64": agent.KindCounter64, "Gauge32": agent.KindGauge32, "Integer32": agent.KindInteger,
		"INTEGER": agent.KindInteger, "TruthValue": agent.KindInteger, "LmqText": agent.KindOctetString, "DateAndTime": agent.KindOctetString, "TimeTicks": agent.KindTimeTicks}
	tree := v.Tree(time.Unix(100, 0))
	for oid, value, ok := tree.Next(enterprise); ok; oid, value, ok = tree.Next(oid) {
		text := oid[len(enterprise)+1:].String()
		i := slices.IndexFunc(all, func(o object) bool { return o.access == readOnly && strings.HasPrefix(text, o.oid+".") })
		if i < 0 {
			t.Errorf("%s is an instance of nothing", oid)
			continue
		}
		o := all[i]
		seen[o.name] = true
		syntax, _, _ := strings.Cut(o.syntax, " ")
		if kinds[syntax] != value.Kind() || value.Kind() == agent.KindOctetString && len(value.String()) > 255 {
			t.Errorf("%s %s: the value %q is no %s", oid, o.name, value, o.syntax)
		}
		if len(oid) > 100 {
			t.Errorf("%s is long", oid)
		}
	}
	for _, o := range all {
		if o.access == readOnly && !seen[o.name] {
			t.Errorf("%s %s has no instance", o.oid, o.name)
		}
	}
}

func TestReporter(t *testing.T) {
	var sent []agent.Notification
	r := module.NewReporter(enterprise, "lunemq@x", func(n agent.Notification) { sent = append(sent, n) })
	at := time.Unix(1000, 0)
	r.Started(at, "1.0")
	a := alarm.Alarm{Name: engine.AlarmFailed, Subject: "a.lua", Text: "line 3", Since: at}
	r.Alarm(alarm.Event{Change: alarm.Raised, Alarm: a, At: at})
	r.Alarm(alarm.Event{Change: alarm.Cleared, Alarm: a, At: at})
	r.Alarm(alarm.Event{Alarm: alarm.Alarm{Name: alarm.New(alarm.Entry{Text: "without_number"})}})
	r.Stopping(at)
	sent = append(sent, r.Ended("script_failed/a.lua", at))
	var got []string
	for _, n := range sent {
		if n.Number != nil {
			got = append(got, fmt.Sprintf("%v %v %v %v %s %v", n.OID[len(enterprise):], n.Objects[0].Value, n.Objects[1].Value, n.Objects[2].Value, n.Alarm, n.Cleared))
		}
	}
	want := []string{"0.1 2  LuneMQ 1.0 has started  false", "0.21 3 a.lua line 3 script_failed/a.lua false", "0.21 1 a.lua ended: line 3 script_failed/a.lua true",
		"0.2 2  LuneMQ is stopping  false", "0.21 1 a.lua cleared earlier, while this target could not be notified script_failed/a.lua true"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	names := notificationObjectNames()
	for i, oid := range append([]agent.OID{sent[1].Number}, oidsOf(sent[1].Objects)...) {
		oid := oid[len(enterprise)+1 : len(oid)-1].String()
		if k := slices.IndexFunc(module.objects(), func(x object) bool { return x.oid == oid }); k < 0 || module.objects()[k].name != names[i] {
			t.Errorf("%s is not %s", oid, names[i])
		}
	}
}

func oidsOf(objects []agent.VarBind) (list []agent.OID) {
	for _, o := range objects {
		list = append(list, o.OID)
	}
	return list
}

func BenchmarkTree(b *testing.B) {
	v, c := busy()
	now := time.Unix(0, 0)
	for b.Loop() {
		now = now.Add(time.Second)
		v.Tree(now)
	}
	_ = c
}
