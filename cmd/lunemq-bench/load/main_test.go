package load

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
)

// broker starts a broker whose limits drop no messages, and returns its URL.
func broker(t *testing.T) string {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_online_messages=-1", "max_offline_messages=-1"}, Log: slog.New(slog.DiscardHandler)})
	return "tcp://" + b.Addr
}

// bench runs a command line with short times and returns the report. It measures the test's own
// process instead of a broker.
func bench(t *testing.T, line string, more ...string) Report {
	t.Helper()
	// The tool measures a period of real time, in which a busy machine may not run the broker at all. An empty period
	// is then the right result, so the period grows until it has traffic. Errors and faults count at once.
	for d := 100 * time.Millisecond; ; d *= 4 {
		r := benchFor(t, d, line, more...)
		rate, measured := r["rate"]
		if empty := measured && rate == 0; !empty || r.Faults() > 0 || d > 5*time.Second {
			return r
		}
	}
}

func benchFor(t *testing.T, d time.Duration, line string, more ...string) Report {
	t.Helper()
	args := append(strings.Fields(line), "--duration", d.String(), "--json", "--pid", strconv.Itoa(os.Getpid()))
	var out, said bytes.Buffer
	if code := Run("test", append(args, more...), &out, &said); code != exitOK {
		t.Fatalf("%s: exit %d\n%s", line, code, said.Bytes())
	}
	r := Report{}
	if err := json.Unmarshal(out.Bytes(), &r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestScenarios_Traffic(t *testing.T) {
	url := broker(t)
	for i, line := range []string{
		"pair", "pair --single --pairs 3", "pair --threads 3 --pairs 4", "pair --threads 2 --qos 1 --durable", "pair --rate 100 --pairs 20", "pair --qos 1", "pair --qos 2",
		"pair --version 5.0 --qos 2 --durable", "pair --version 3.1 --qos 1 --durable", "pair --size 16384 --window 32",
		"fan-in --publishers 20", "fan-in --publishers 20 --qos 1", "fan-out --subscribers 30", "fan-out --subscribers 30 --rate 100",
		"fan-out --subscribers 3 --publishers 3 --qos 2", "shared --version 5.0 --qos 1", "shared", "subscribe --pairs 3",
		"pair --varied", "fan-in --publishers 20 --qos 1 --version 5.0 --properties --varied",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			plausible(t, bench(t, line, "--url", url, "--prefix", "test"+strconv.Itoa(i)))
		})
	}
}

// plausible checks a report of traffic without faults.
func plausible(t *testing.T, r Report) {
	t.Helper()
	if r["delivered"] == 0 || r["delivered"] < r["sent"] || r.Faults() > 0 || r["rate"] <= 0 || r["rss"] <= 0 || r["p50"] <= 0 || r["p50"] > r["max"] {
		t.Errorf("implausible: %v", r)
	}
}

// Filters that begin with + and # match topics of other scenarios, so these run with a separate
// broker.
func TestScenarios_Subscriptions(t *testing.T) {
	for _, line := range []string{"subscriptions --count 2000 --subscribers 7", "subscriptions --count 100 --version 5.0 --qos 1",
		"subscriptions --count 100 --filters exact", "subscriptions --count 100 --filters wildcard --qos 1",
		"subscriptions --count 100 --version 5.0 --properties --varied --qos 1", "subscriptions --count 100 --varied --size 20",
		"subscriptions --count 100 --version 5.0 --properties --random", "subscriptions --count 100 --version 5.0 --properties --qos 1 --durable"} {
		r := bench(t, line, "--url", broker(t), "--prefix", "test")
		plausible(t, r)
		for _, k := range []string{"resident per subscription", "CPU per entry", "entries"} {
			if _, ok := r[k]; !ok {
				t.Errorf("no %q in %v", k, r)
			}
		}
	}
}

func TestScenarios_State(t *testing.T) {
	url := broker(t)
	for line, keys := range map[string][]string{
		"idle --count 50":                   {"resident per connection", "wake-ups"},
		"connect":                           {"p99"},
		"drain --count 500 --version 5.0":   {"load"},
		"drain --count 500 --subscribers 2": {"load", "load CPU", "resident for the queue"},
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			r := bench(t, line, "--prefix", "test"+strconv.Itoa(len(line)*100+len(keys)), "--url", url)
			if r["rate"] <= 0 || r.Faults() > 0 {
				t.Errorf("implausible: %v", r)
			}
			for _, k := range keys {
				if _, ok := r[k]; !ok {
					t.Errorf("no %q in %v", k, r)
				}
			}
		})
	}
}

func TestScenarios_Retained(t *testing.T) {
	url := broker(t)
	for range 2 { // nothing of the first run is left for the second
		r := bench(t, "retained --count 500", "--url", url, "--prefix", "test")
		if r["sent"] != 500 || r["delivered"] != 500 || r["lost"]+r["duplicates"] > 0 {
			t.Errorf("%v", r)
		}
	}
	if r := bench(t, "retained --count 500 --version 5.0 --qos 2", "--url", url, "--prefix", "test"); r["delivered"] != 500 {
		t.Errorf("%v", r)
	}
}

func TestRun_Statuses(t *testing.T) {
	for _, c := range []struct {
		line   string
		status int
		says   string
	}{
		{"", exitOK, "point to point"},
		{"pair --help", exitOK, "-window"},
		{"nonsense", exitUsage, "unknown command"},
		{"fan-ot", exitUsage, "fan-out"},
		{"--version", exitOK, "lunemq-bench test\n"},
		{"version", exitOK, "lunemq-bench test\n"},
		{"completion bash", exitOK, "__start_lunemq-bench"},
		{"pair --nonsense", exitUsage, "unknown flag"},
		{"pair rest", exitUsage, "unexpected argument"},
		{"pair --qos 3", exitUsage, "--qos 3"},
		{"pair --size 10", exitUsage, "--size 10"},
		{"pair --version 4", exitUsage, "-version"},
		{"pair --url http://x", exitUsage, "-url"},
		{"pair --pairs 0", exitUsage, "--pairs"},
		{"pair --duration -1s", exitUsage, "negative"},
		{"pair --pid me", exitUsage, "-pid"},
		{"pair --url tcp://127.0.0.1:1", exitFailed, "cannot connect"},
		{"pair --properties", exitUsage, "--version 5.0"},
		{"pair --filters none", exitUsage, "--filters"},
		{"fan-out --help", exitOK, "(default 500)"},
	} {
		var out bytes.Buffer
		if got := Run("test", strings.Fields(c.line), &out, &out); got != c.status || !strings.Contains(out.String(), c.says) {
			t.Errorf("%q: exit %d, want %d; says %q", c.line, got, c.status, out.String())
		}
	}
}

// TestReport_ForPeople: each result is printed with its unit.
func TestReport_ForPeople(t *testing.T) {
	r := Report{"rate": 1000, "cpu": 1.5, "lost": 0, "load": 12_345}
	var out bytes.Buffer
	if err := r.print(&out, false); err != nil {
		t.Fatal(err)
	}
	want := `rate                               1000 per second
cpu                                1.50 µs of the broker each
lost                                  0 messages
load                               12 k acknowledged per second
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

func TestReport_NoUsageWithoutPID(t *testing.T) {
	var out bytes.Buffer
	if code := Run("test", []string{"drain", "--count", "50", "--pause", "1ms", "--url", broker(t)}, &out, &out); code != exitOK {
		t.Fatalf("exit %d\n%s", code, out.Bytes())
	}
	if text := out.String(); strings.Contains(text, "CPU") || strings.Contains(text, "resident") || !strings.Contains(text, "delivered") {
		t.Error(text)
	}
}
