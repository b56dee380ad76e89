package pressure

import (
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"
)

// TestInUse: memory that is given back to the system while one looks is not taken for more
// than there was: the program itself is always in use.
func TestInUse(t *testing.T) {
	var other sync.WaitGroup
	defer other.Wait()
	over := make(chan struct{})
	defer close(over)
	other.Go(func() {
		for {
			select {
			case <-over:
				return
			default:
			}
			big := make([]byte, 32<<20)
			for i := 0; i < len(big); i += 4096 {
				big[i] = 1
			}
			big = nil
			debug.FreeOSMemory()
		}
	})
	for range 2000 {
		if n := inUse(); n < 1<<20 {
			t.Fatalf("%d bytes are in use", n)
		}
	}
}

var unused []byte

// TestScavenger_NeedsALongPause: a moment without allocations does not cost a busy broker two collections.
func TestScavenger_NeedsALongPause(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	unused = make([]byte, 32<<20)
	clear(unused)
	unused = nil
	sc, now := new(scavenger), time.Now()
	if sc.run(now) || sc.run(now.Add(100*time.Millisecond)) {
		t.Error("it has run at once")
	}
	if !sc.run(now.Add(idle)) {
		t.Error("it has not run after a quiet time")
	}
}
