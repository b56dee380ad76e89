package overlay

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// Tag is the build tag that tells package sched that the overlay is in use.
const Tag = "simruntime"

var (
	//go:embed runtime.go.txt
	runtimeFile []byte
	//go:embed maps.go.txt
	mapsFile []byte
	//go:embed sync.go.txt
	syncFile []byte
)

// edit replaces the matches of a regular expression in the files of a glob pattern. It keeps the line numbers.
type edit struct{ files, pattern, replacement string }

// prepend adds statements at the start of a function. name includes the receiver.
func prepend(file, name, statements string) edit {
	return edit{file, `(?m)^func ` + regexp.QuoteMeta(name) + `\(.*\{$`, "$0 " + statements + ";"}
}

var edits = []edit{
	// Random numbers: math/rand, the order of maps, of select cases and of simultaneous timers.
	prepend("runtime/rand.go", "rand", "if simSeeded() { return simRandom() }"),
	{"runtime/rand.go", `(mp\.cheaprand(?:64)? = .*)\brand\(\)`, "${1}bootstrapRand()"}, // threads start at any time
	{"internal/runtime/maps/runtime_alg.go", `bootstrapRand\(\)`, "simKey(i)"},
	{"runtime/select.go", `cheaprandn\(`, "randn("},
	{"runtime/time.go", `cheaprand\(`, "rand32("},
	{"internal/runtime/maps/*.go", `typ\.Hasher\(`, "simHash(typ, m, "},
	{"internal/runtime/maps/runtime_fast[36]*.go", `memHash(32|64)(AES|Fallback)\(`, "simHashValue(typ, m, "},
	{"internal/runtime/maps/table.go", `(maxTableCapacity =) \d+`, "$1 8192"},

	// A select starts the timers of its channels in the order of this key, which is otherwise their address.
	{"runtime/chan.go", `bubble +\*synctestBubble`, "$0; simSerial uintptr"},
	{"runtime/chan.go", `c\.dataqsiz = .*`, "$0; c.simSerial = atomic.Xadduintptr(&sim.channels, 1)"},
	prepend("runtime/select.go", "(c *hchan) sortkey", "if true { return c.simSerial }"),

	// Scheduling: by the seed, and never by real time.
	prepend("runtime/proc.go", "runqput", "if simPut(gp) { return }"),
	prepend("runtime/proc.go", "globrunqput", "if simPut(gp) { return }"),
	prepend("runtime/proc.go", "runqget", "if sim.nrunnable > 0 && pp.runnext == 0 && pp.runqhead == pp.runqtail { return simGet(), false }"),
	prepend("runtime/proc.go", "runqempty", "if sim.nrunnable > 0 { return false }"),
	prepend("runtime/proc.go", "retake", "if gomaxprocs == 1 { return 0 }"),
	prepend("runtime/mheap.go", "addCleanup", "if sim.on { return 0 }"), // it would run outside the bubble
	prepend("runtime/sema.go", "internal_sync_nanotime", "if sim.on { return time_runtimeNano() }"),
	prepend("sync/mutex.go", "(m *Mutex) Lock", "simLock()"),
	prepend("sync/mutex.go", "(m *Mutex) Unlock", "simUnlock()"),
	prepend("sync/rwmutex.go", "(rw *RWMutex) RLock", "simLock()"),
	prepend("sync/rwmutex.go", "(rw *RWMutex) RUnlock", "simUnlock()"),

	// Processes: goroutines and timers inherit theirs.
	{"runtime/runtime2.go", `bubble +\*synctestBubble`, "$0; simProcess, simLocks uint32"},
	{"runtime/proc.go", `newg\.bubble = .*`, "$0; newg.simProcess = callergp.simProcess"},
	prepend("runtime/proc.go", "gdestroy", "gp.simProcess, gp.simLocks = 0, 0"),
	{"runtime/time.go", `isFake +bool`, "$0; simProcess uint32"},
	{"runtime/time.go", `t\.isFake = true`, "$0; t.simProcess = getg().simProcess"},
	{"runtime/time.go", `\tf\(arg, seq, delay\)`, "getg().simProcess = t.simProcess; $0; getg().simProcess = 0"},
	prepend("runtime/time.go", "time_runtimeNow", "if sim.on && getg().bubble != nil { return simNow() }"),
}

// Files returns the contents of the changed and added files of the toolchain in goroot, by absolute path. It fails if
// the toolchain lacks one of the places to change.
func Files(goroot string) (map[string][]byte, error) {
	src := filepath.Join(goroot, "src")
	files := map[string][]byte{}
	for _, e := range edits {
		paths, _ := filepath.Glob(filepath.Join(src, e.files)) // no match is reported below
		pattern, found := regexp.MustCompile(e.pattern), false
		for _, path := range paths {
			text, edited := files[path]
			if !edited {
				var err error
				if text, err = os.ReadFile(path); err != nil {
					return nil, err
				}
			}
			if pattern.Match(text) {
				files[path], found = pattern.ReplaceAll(text, []byte(e.replacement)), true
			}
		}
		if !found {
			return nil, fmt.Errorf("%s has no match for %s", e.files, e.pattern)
		}
	}
	files[filepath.Join(src, "runtime/simulation.go")] = runtimeFile
	files[filepath.Join(src, "internal/runtime/maps/simulation.go")] = mapsFile
	files[filepath.Join(src, "sync/simulation.go")] = syncFile
	return files, nil
}
