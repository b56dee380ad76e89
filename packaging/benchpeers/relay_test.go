package main

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cmd/lunemq-bench/load"
)

// TestMain lets the test binary replace lunemq-bench as the relay. Tests are
// called with flags, lunemq-bench with a word.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(load.Run("test", os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// TestRelay: the relay, which brokers are compared with, loses nothing.
func TestRelay(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	free, err := freePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	s, err := launch(t.Context(), t.TempDir(), free[0], self, "relay", free[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"pair --pairs 12", "pair --threads 2 --single", "fan-in --publishers 12", "fan-out --subscribers 9", "idle --count 30", "connect"} {
		// A busy machine may not run the relay at all in a short period, so the period grows until it has traffic.
		for d := 100 * time.Millisecond; ; d *= 4 {
			var out bytes.Buffer
			var r load.Report
			args := append(strings.Fields(line), "--url", free[0], "--prefix", line+d.String(), "--duration", d.String(), "--json")
			if status := load.Run("test", args, &out, &out); status != 0 || json.Unmarshal(out.Bytes(), &r) != nil {
				t.Errorf("%s: exit %d\n%s", line, status, &out)
			}
			if r["rate"] <= 0 && d > 10*time.Second || r["delivered"] < r["sent"] || r.Faults() > 0 {
				t.Errorf("%s: implausible: %v", line, r)
			}
			if r["rate"] > 0 || t.Failed() {
				break
			}
		}
	}
	if err := s.stop(); err != nil {
		t.Error(err)
	}
}
