package brokertest

import (
	"runtime"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// WatchHeap measures the live heap of the process. The returned function waits until the heap is at
// most slack bytes larger than now, and fails the test if that takes longer than Patience. The test
// must not run in parallel with others.
func WatchHeap(t testing.TB, slack int64) (check func()) {
	before := liveHeap()
	return func() {
		t.Helper()
		var grown int64
		if !timetest.Until(Patience, func() bool { grown = liveHeap() - before; return grown <= slack }) {
			t.Fatalf("the heap has grown by %d kB, want at most %d kB", grown>>10, slack>>10)
		}
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its content for one collection
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
