//go:build integration

package soak

import (
	"context"
	"flag"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

var (
	duration = flag.Duration("soak.duration", 2*time.Minute, "how long TestSoak sends traffic")
	binary   = flag.String("soak.binary", "../../../dist/lunemq", "the broker that TestSoak runs")
)

const (
	heapMetric        = "go_memory_objects_bytes"
	descriptorsMetric = "descriptors" // added by sample
)

// resources are the metrics that must not keep growing, with the growth that is tolerated in one run.
var resources = []struct {
	name, metric string
	unit         int64 // of the tolerance and the output
	tolerance    int64
}{
	{"heap (kB)", heapMetric, 1 << 10, 8 << 10},
	{"goroutines", "system_process_count", 1, 10},
	{"descriptors", descriptorsMetric, 1, 10},
}

// maxHeap ends the run early. The traffic needs a fraction of it, and a leak would otherwise level off
// at the memory limit.
const maxHeap = memoryLimit / 2

// TestSoak fails if the broker's heap, goroutines or descriptors keep growing under constant traffic,
// or if a client is not served.
func TestSoak(t *testing.T) {
	if *duration < time.Minute {
		t.Fatalf("a run of %v is too short to show a trend; use at least 1m", *duration)
	}
	path, err := filepath.Abs(*binary)
	if err != nil {
		t.Fatal(err)
	}
	checkCoverage(t)
	p := start(t, path)
	defer func() {
		if t.Failed() {
			p.saveBundle(t)
		}
	}()
	fillJournal(t, p)

	ctx, stop := context.WithTimeout(t.Context(), *duration)
	var running sync.WaitGroup
	for _, w := range workloads {
		running.Go(func() {
			defer stop() // after a failure
			t.Run(w.name, func(t *testing.T) {
				round, tick := w.begin(t, p), time.Tick(w.every)
				for n := 1; next(ctx, tick); n++ {
					round(n)
				}
			})
		})
	}
	samples := sample(ctx, t, p)
	stop()
	running.Wait()

	for i, r := range resources {
		if len(samples[i]) < MinSamples {
			t.Fatalf("the run has ended after %d samples", len(samples[i]))
		}
		if floors := Floors(samples[i]); KeepsGrowing(floors, r.tolerance) {
			t.Errorf("%s: keeps growing: %v; tolerated is a rise of %d", r.name, floors, r.tolerance)
		} else {
			t.Logf("%s: no steady growth: %v", r.name, floors)
		}
	}
}

// next waits for a tick, and returns false if ctx has ended.
func next(ctx context.Context, tick <-chan time.Time) bool {
	select {
	case <-tick:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// sample reads each of resources about once a second, until ctx ends or the test fails.
func sample(ctx context.Context, t *testing.T, p *process) [][]int64 {
	samples := make([][]int64, len(resources))
	began := time.Now()
	// The interval is no multiple of a workload's, so that samples fall into all phases of its rounds.
	for n, tick := 0, time.Tick(1037*time.Millisecond); next(ctx, tick); n++ {
		values, err := p.metrics()
		if err == nil {
			values[descriptorsMetric], err = p.descriptors()
		}
		if err != nil {
			t.Error(err)
			break
		}
		for i, r := range resources {
			if values[r.metric] == 0 {
				t.Errorf("the broker does not report the metric %s", r.metric)
				return samples
			}
			samples[i] = append(samples[i], values[r.metric]/r.unit)
		}
		if n%60 == 0 {
			t.Logf("%6v: heap %d kB, %d goroutines, %d descriptors; %d connections, %d messages, %d drops so far",
				time.Since(began).Round(time.Second), samples[0][n], samples[1][n], samples[2][n],
				values["socket_open"], values["mqtt_publish_received"], values["messages_dropped_total"])
		}
		if values[heapMetric] > maxHeap {
			t.Errorf("the heap has reached %d MB, half of memory_limit", values[heapMetric]>>20)
			break
		}
	}
	return samples
}

// saveBundle saves the broker's profiles for the search for the leak. Older builds have none.
func (p *process) saveBundle(t *testing.T) {
	bundle, err := p.request(http.MethodGet, "/api/v1/debug/bundle?--seconds=0")
	if err != nil {
		t.Logf("no debug bundle: %.100v", err)
		return
	}
	p.write(t, "bundle.tar.gz", bundle)
	t.Logf("profiles are in %s", filepath.Join(p.dir, "bundle.tar.gz"))
}
