//go:build integration

package growth

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// snapshotAge is a little more than the time for which the broker reuses a snapshot of its metrics.
const snapshotAge = 1100 * time.Millisecond

// numbers parses the value of a flag such as "3,5,9".
func numbers(t *testing.T, list string) (all []int) {
	t.Helper()
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 {
			t.Fatalf("%q is not a list of positive numbers, such as 3,5,9", list)
		}
		all = append(all, n)
	}
	return all
}

// cpuTime returns the CPU time of a process, with the resolution of the scheduler.
func cpuTime(t *testing.T, pid int) time.Duration {
	t.Helper()
	var now unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|2), &now); err != nil { // the result of clock_getcpuclockid(3)
		t.Fatalf("reading the CPU time of process %d: %v", pid, err)
	}
	return time.Duration(now.Nano())
}

// sumOf adds up the first group of all matches of a pattern in the lines of a text.
func sumOf(t *testing.T, text, pattern string) (sum float64) {
	t.Helper()
	matches := regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1)
	if matches == nil {
		t.Fatalf("no match for %s in\n%.2000s", pattern, text)
	}
	for _, m := range matches {
		n, err := strconv.ParseFloat(m[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += n
	}
	return sum
}

// scrape reads the metrics of a broker. The result returns a metric, summed over its labels.
func scrape(t *testing.T, d *e2etest.Process) func(name string) float64 {
	t.Helper()
	res, err := http.Get("http://" + d.Ready["http.default"] + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	page, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return func(name string) float64 {
		return sumOf(t, string(page), `^(?:vernemq_)?`+name+`(?:_total)?(?:\{.*\})? (\S+)$`)
	}
}

// liveHeap has a broker collect its garbage, and returns the bytes that remain.
func liveHeap(t *testing.T, d *e2etest.Process) float64 {
	t.Helper()
	file := t.TempDir() + "/heap"
	d.Admin(t, "debug", "profile", "heap", "--text", "--file="+file)
	profile, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return sumOf(t, string(profile), `^# HeapAlloc = (\d+)`)
}

// peakResident returns the largest resident memory of a broker so far, in bytes.
func peakResident(t *testing.T, d *e2etest.Process) float64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.Cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	return 1024 * sumOf(t, string(status), `^VmHWM:\s+(\d+)`)
}

// startCluster starts a cluster of n processes.
func startCluster(x *e2etest.Cluster, n int) {
	x.T.Helper()
	if n < 3 || n >= len(x.Nodes) {
		x.T.Fatalf("a cluster of processes can have 3 to %d nodes, not %d", len(x.Nodes)-1, n)
	}
	x.Start(1, 2, 3)
	for i := 4; i <= n; i++ {
		x.Start(i)
	}
}
