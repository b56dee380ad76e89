package pressure

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// inUse returns the memory of the process that cannot be released at once: all resident or swapped
// bytes except free ones of Go's heap. Allocated pages that were never written do not count.
func inUse() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(s)
	mapped, free := int64(s[0].Value.Uint64()-s[1].Value.Uint64()), int64(s[2].Value.Uint64())
	held := resident()
	if held == 0 {
		return mapped - free
	}
	metrics.Read(s) // memory released meanwhile must not count as free
	return held - min(free, int64(s[2].Value.Uint64()), held)
}

// Fragmentation returns the bytes of the heap that are free, but only for objects of certain sizes. It is 0 while less than three quarters of
// the limit are in use without garbage, and for a simulated machine: those who delete data should get the room back.
func (w *Watch) Fragmentation() int64 {
	used, limit := w.Memory()
	if limit <= 0 || w.setHeapLimit == nil {
		return 0
	}
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(s)
	garbage := max(0, int64(s[0].Value.Uint64())-int64(s[1].Value.Uint64()))
	if used-garbage < limit/4*3 {
		return 0
	}
	return int64(s[2].Value.Uint64())
}

// collect runs a garbage collection if there is much garbage, or always if all is set. Near its
// limit Go would collect only later, and garbage must not count as memory in use.
func collect(all bool) bool {
	if !all {
		s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"}}
		metrics.Read(s)
		objects, live := s[0].Value.Uint64(), s[1].Value.Uint64()
		if objects-min(live, objects) < objects/16 {
			return false
		}
	}
	runtime.GC()
	return true
}

// run releases unused memory to the system if there is much and little is being allocated, as after
// many clients have connected. It reports whether it did.
func (sc *scavenger) run(now time.Time) bool {
	if now.Sub(sc.at) < interval/2 { // under load, samples can follow each other so closely that nothing is allocated between them
		return false
	}
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	allocated, objects, free, live := s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64(), s[3].Value.Uint64()
	quiet := !sc.at.IsZero() && float64(allocated-sc.allocated) < quietRate*now.Sub(sc.at).Seconds()
	sc.at, sc.allocated = now, allocated
	most := live/4 + minScavenge
	if sc.wasBusy { // a long time since the last call
		most /= 8
	}
	sc.wasBusy = !quiet
	if !quiet || objects+free < live+most {
		return false
	}
	runtime.GC() // a second collection in a row frees what pools hold
	debug.FreeOSMemory()
	return true
}

// scavenger has the state between two calls of run. Owned by their caller.
type scavenger struct {
	at        time.Time
	allocated uint64 // total bytes
	wasBusy   bool   // much was allocated before the last call
}

// quietRate is the number of bytes per second up to which allocation counts as little. minScavenge
// is the least garbage that is worth a release, or an eighth of it just after a busy time.
const (
	quietRate   = 256 << 10
	minScavenge = 4 << 20
)
