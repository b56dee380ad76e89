package main

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
	"github.com/lunemq/lunemq/telemetry/snmp/mib"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// allAlarms returns the alarms of the program, including those of its plugins.
func allAlarms(t *testing.T) []alarm.Name {
	t.Helper()
	names, err := program().Alarms()
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestAlarmCommands: the command of each alarm exists, and takes its arguments.
func TestAlarmCommands(t *testing.T) {
	all := facts(t).Commands
	for _, n := range allAlarms(t) {
		line := n.Entry().Command
		i := slices.IndexFunc(all, func(c *admin.Command) bool { return strings.HasPrefix(line+" ", c.Path+" ") })
		if i < 0 {
			t.Errorf("%s: there is no command %q", n, line)
			continue
		}
		for w := range strings.FieldsSeq(strings.TrimPrefix(line, all[i].Path)) {
			name, _, _ := strings.Cut(w, "=")
			known := all[i].Words != ""
			if flag, is := strings.CutPrefix(name, "--"); is {
				known = slices.ContainsFunc(all[i].Flags, func(f admin.Flag) bool { return f.Name == flag })
			} else if name != w {
				known = slices.ContainsFunc(all[i].Args, func(a admin.Arg) bool { return a.Name == name })
			}
			if !known {
				t.Errorf("%s: %s does not take %q", n, all[i].Path, w)
			}
		}
	}
}

// TestNumbersInMIB: the MIB and its tests know each metric and alarm of the program that has a number.
func TestNumbersInMIB(t *testing.T) {
	metrics, err := program().Metrics()
	if err != nil {
		t.Fatal(err)
	}
	var got, want strings.Builder
	enterprise := agent.OID{1, 3, 6, 1, 4, 1, 99}
	if err := errors.Join(mib.New(metrics, allAlarms(t)).Write(&got, enterprise),
		mib.New(telemetrytest.Metrics(), telemetrytest.Alarms()).Write(&want, enterprise)); err != nil {
		t.Fatal(err)
	}
	if got.String() != want.String() {
		t.Error("the program has another MIB than the published one: list each plugin with OIDs in telemetry/telemetrytest")
	}
}
