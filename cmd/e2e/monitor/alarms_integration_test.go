//go:build integration

package monitor

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
)

// tickets is a snmptrapd whose handler is snmptt with the events that are shipped. It takes two seconds for
// each notification.
type tickets struct {
	t          *testing.T
	addr, file string
}

func newTickets(t *testing.T) *tickets {
	return &tickets{t: t, addr: "127.0.0.1:" + freeUDP(t), file: filepath.Join(t.TempDir(), "tickets")}
}

const snmpttINI = `[General]
mode = standalone
dns_enable = 0
translate_value_oids = 0
[Logging]
stdout_enable = 1
log_enable = 0
syslog_enable = 0
syslog_system_enable = 0
[TrapFiles]
snmptt_conf_files = <<END
%s
END
`

// start starts snmptrapd.
func (x *tickets) start() {
	x.t.Helper()
	events, err := filepath.Abs(e2etest.Path("packaging/snmptt/lunemq.conf"))
	if err != nil {
		x.t.Fatal(err)
	}
	dir := x.t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for name, text := range map[string]string{
		"snmptt.ini":     fmt.Sprintf(snmpttINI, events),
		"handler":        "#!/bin/sh\n" + e2etest.Tool(x.t, "snmptt") + " --ini=" + at("snmptt.ini") + " >>" + x.file + " 2>/dev/null\nsleep 2\n",
		"snmptrapd.conf": "authCommunity log,execute told\ntraphandle default " + at("handler") + "\n",
	} {
		if err := os.WriteFile(at(name), []byte(text), 0o700); err != nil {
			x.t.Fatal(err)
		}
	}
	cmd := exec.Command(e2etest.Tool(x.t, "snmptrapd"), "-f", "-C", "-c", at("snmptrapd.conf"), "-Lo", "-On", "-m", "", x.addr)
	cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+dir, "SNMPCONFPATH="+dir)
	if err := cmd.Start(); err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
}

var ticket = regexp.MustCompile(`(Warning|Normal) "Status Events" \S+ - (?:Ended: )?A script cannot be loaded: (\w+)`)

// alarms returns the severities of the tickets of each script, in their order.
func (x *tickets) alarms() map[string]string {
	text, _ := os.ReadFile(x.file)
	list := map[string]string{}
	for _, m := range ticket.FindAllStringSubmatch(string(text), -1) {
		list[m[2]] += m[1]
	}
	return list
}

// await waits until the tickets are these: SUBJECT=SEVERITIES. Alarms of a previous run end after 40 seconds.
func (x *tickets) await(want ...string) {
	x.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; <-time.After(100 * time.Millisecond) {
		var got []string
		for subject, severities := range x.alarms() {
			got = append(got, subject+"="+severities)
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return
		}
		if time.Now().After(deadline) {
			x.t.Fatalf("tickets: %q, want %q", got, want)
		}
	}
}

// TestIntegration_Snmptt: with the shipped configuration, snmptt reports the start and the end of an alarm.
func TestIntegration_Snmptt(t *testing.T) {
	t.Parallel()
	x, dir := newTickets(t), t.TempDir()
	x.start()
	if err := e2etest.Mkdir(filepath.Join(dir, "lua")); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartProcess(t, dir, "plugins.lua=on", "snmp.target.noc="+x.addr, "snmp.target.noc.community=told", "snmp.target.noc.kind=inform")
	for _, step := range []struct{ script, severity string }{{"broken(", "Warning"}, {"hooks = {}", "Normal"}} {
		if err := os.WriteFile(filepath.Join(dir, "lua", "s.lua"), []byte(step.script), 0o600); err != nil {
			t.Fatal(err)
		}
		// On a busy machine an inform may be sent twice.
		if !timetest.Until(2*time.Minute, func() bool { return strings.HasSuffix(x.alarms()["s"], step.severity) }) {
			t.Fatalf("tickets: %q, want %s", x.alarms(), step.severity)
		}
	}
	d.Stop()
}

// TestAcceptance_AlarmReceiver: after an outage of the receiver, and after a crash of the broker, a receiver
// with a slow handler has one ticket for each active alarm. Notifications that wait are counted.
func TestAcceptance_AlarmReceiver(t *testing.T) {
	t.Parallel()
	x, dir := newTickets(t), t.TempDir()
	set := []string{"plugins.lua=on", "snmp.target.noc=" + x.addr, "snmp.target.noc.community=told", "snmp.target.noc.kind=inform"}
	script := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, "lua", name+".lua"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := e2etest.Mkdir(filepath.Join(dir, "lua")); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartProcess(t, dir, set...)
	for i := range 3 {
		script(fmt.Sprint("s", i), "broken(")
	}
	shows := func(want string) func() bool {
		return func() bool { return slices.Contains(d.Admin(t, "metrics", "show"), want) }
	}
	brokertest.Eventually(t, func() bool { return !shows("counter.exporter_dropped = 0")() })
	x.start()
	x.await("s0=Warning", "s1=Warning", "s2=Warning")
	brokertest.Eventually(t, func() bool { // what the receiver has acknowledged outlives the broker
		known, _ := os.ReadFile(filepath.Join(dir, "data", agent.KnownFile))
		return strings.Count(string(known), ":true") == 3
	})
	d.Kill()
	script("s1", "hooks = {}")
	d = e2etest.StartProcess(t, dir, set...)
	x.await("s0=Warning", "s1=WarningNormal", "s2=Warning")
	d.Stop()
	if got := slices.Sorted(maps.Values(x.alarms())); !slices.Equal(got, []string{"Warning", "Warning", "WarningNormal"}) {
		t.Errorf("after the stop the alarms have the severities %q", got)
	}
}
