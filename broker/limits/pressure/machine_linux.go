package pressure

import (
	"os"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// machineMemory returns the memory in bytes that the machine has or the process's cgroup allows,
// whichever is less.
func machineMemory() int64 { return smaller(memTotal(), cgroupMemory()) }

// cgroupMemory returns the smallest memory limit in bytes of the process's cgroup and its parents.
// It returns 0 if there is none, or if cgroups are not available.
func cgroupMemory() int64 {
	limit, err := memlimit.FromCgroup()
	if err != nil {
		return 0
	}
	return int64(min(limit, unlimited))
}

// memTotal returns the machine's memory from /proc/meminfo, or 0.
func memTotal() int64 {
	for line := range lines("/proc/meminfo") {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == "MemTotal:" {
			kb, _ := strconv.ParseInt(f[1], 10, 64)
			return kb << 10
		}
	}
	return 0
}

// resident returns the bytes of the process in memory and swap. 0 means unknown.
func resident() int64 { return statusBytes("VmRSS", "VmSwap") }

// outsideRuntime returns the part of that which Go's own limit does not count: the program, mapped files, and memory that
// libraries have mapped, such as the machine code of WebAssembly.
func outsideRuntime() int64 {
	ofRuntime := func() int64 {
		s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		metrics.Read(s)
		return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
	}
	before, anonymous, after := ofRuntime(), statusBytes("RssAnon"), ofRuntime()
	return statusBytes("RssFile", "RssShmem") + max(0, anonymous-max(before, after))
}

// SocketMemory returns the bytes that the kernel uses for the buffers of all TCP sockets of the machine, and whether that is known.
func SocketMemory() (bytes int64, known bool) {
	for line := range lines("/proc/self/net/sockstat") {
		if _, value, found := strings.Cut(line, " mem "); found && strings.HasPrefix(line, "TCP:") {
			pages, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
			return pages * int64(syscall.Getpagesize()), err == nil
		}
	}
	return 0, false
}

// SafeSocketMemory returns half of the SocketMemory from which the kernel restricts all TCP sockets, in bytes; 0 = unknown. In a cgroup it
// is at most a fifth of that group's limit, which includes its sockets.
//
// Spec: tcp(7), tcp_mem.
func SafeSocketMemory() int64 {
	limit := memTotal() / 16 // the default; a container cannot read the setting
	for line := range lines("/proc/sys/net/ipv4/tcp_mem") {
		if f := strings.Fields(line); len(f) == 3 {
			pages, _ := strconv.ParseInt(f[1], 10, 64)
			limit = pages * int64(syscall.Getpagesize())
		}
	}
	return smaller(limit/2, cgroupMemory()/5)
}

// statusBytes returns the sum of some fields of the process's status.
func statusBytes(fields ...string) (n int64) {
	for line := range lines("/proc/self/status") {
		name, value, _ := strings.Cut(line, ":")
		if slices.Contains(fields, name) {
			kilobytes, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
			n += kilobytes << 10
		}
	}
	return n
}

// SameDisk reports whether two paths are known to be on the same file system.
func SameDisk(a, b string) bool {
	var x, y syscall.Stat_t
	return syscall.Stat(a, &x) == nil && syscall.Stat(b, &y) == nil && x.Dev == y.Dev
}

// diskSpace returns the free bytes for this process and the size of dir's file system.
func diskSpace(dir string) (free, size int64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, err
	}
	block := int64(s.Bsize) // 32 bits on some processors
	return int64(s.Bavail) * block, int64(s.Blocks) * block, nil
}

// unlimited is the value from which on a limit means none. Version 1 reports the largest number of
// whole pages.
const unlimited = 1 << 60

// smaller returns the smaller of two limits, or 0 if there is none.
func smaller(a, b int64) int64 {
	switch {
	case b <= 0 || b >= unlimited:
		b = 0
	case a <= 0 || a > b:
		return b
	}
	if a >= unlimited {
		return 0
	}
	return a
}

// lines yields the lines of a file, or none if it cannot be read.
func lines(path string) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		text, err := os.ReadFile(path)
		if err != nil {
			return
		}
		for line := range strings.Lines(string(text)) {
			if !yield(strings.TrimSpace(line)) {
				return
			}
		}
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
