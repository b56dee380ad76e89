//go:build integration

package engine

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// TestAcceptance_WasmResources: modules that are built with the kits for C and Go have metrics, alarms and timers.
func TestAcceptance_WasmResources(t *testing.T) {
	for language, command := range map[string][]string{
		"C":  {"clang", "--target=wasm32", "-O2", "-Wall", "-Werror", "-nostdlib", "-Wl,--no-entry", "-I../../scripts/wasm", "testdata/resources/c/plugin.c"},
		"Go": {"go", "-C", "testdata/resources", "build", "-buildmode=c-shared"},
	} {
		t.Run(language, func(t *testing.T) {
			module := filepath.Join(t.TempDir(), "a.wasm")
			build := exec.Command(command[0], append(command[1:], "-o", module)...)
			build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			binary, err := os.ReadFile(module)
			if err != nil {
				t.Fatal(err)
			}
			r := startClockWith(t, "a.wasm", string(binary))
			expect := func(series, alarms string) {
				t.Helper()
				if r.series() != series || r.raised() != alarms {
					t.Errorf("the series are %q, the alarms %q\n%s", r.series(), r.raised(), r.log.String())
				}
			}
			for range 3 {
				r.expect(alice, "t", "ok")
				r.advance(4 * time.Second)
			}
			expect("level{}=0 level{t}=-1.5 size{}=2.25 ticks{}=1", "")
			r.advance(time.Minute)
			expect("size{}=2.25 ticks{}=7", "script_critical a.wasm silent")

			// A failed call resets the instance: it loses the watchdog, but not the timer of its start.
			r.expect(alice, "t", "ok")
			r.expect(alice, "!", "deny error")
			r.logged("metric_set: metric level: got 0 label values, want 1: [topic]")
			r.advance(10 * time.Second)
			expect("level{t}=-1.5 size{}=3 ticks{}=8", "")
			r.Close()
			expect("", "")
			r.expectSaid("stopped")
		})
	}
}
