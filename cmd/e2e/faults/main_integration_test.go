//go:build integration && linux

package faults

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	binaries  = flag.String("faults.bin", "../../../dist", "folder with lunemq and lunemq-admin")
	output    = flag.String("faults.out", "../../../dist/faults", "folder for the logs of failed runs")
	duration  = flag.Duration("faults.duration", time.Hour, "how long the acceptance test injects faults")
	sizes     = flag.String("faults.nodes", "3,5", "cluster sizes of the acceptance test, which run side by side")
	seedFlag  = flag.Uint64("faults.seed", 0, "seed of the faults; 0 = random")
	kindsFlag = flag.String("faults.kinds", "", "kinds of fault, separated by commas; empty = all")
	keepGoing = flag.Bool("faults.keep-going", false, "continue after a finding")
	settings  = flag.String("faults.set", "", "more settings for all nodes, such as log.console.level=debug, separated by spaces")
)

// isolatedEnv is set for the test process that has its own namespaces.
const isolatedEnv = "FAULTS_TEST_ISOLATED"

// notIsolated says why this process has no namespaces of its own; nil if it has.
var notIsolated error

// TestMain runs the tests in a child process with its own network and mount namespaces. However that process ends, the
// kernel removes its devices and mounts, and other runs never see them.
func TestMain(m *testing.M) {
	if os.Getenv(isolatedEnv) != "" {
		notIsolated = syscall.Mount("tmpfs", "/run", "tmpfs", 0, "") // for the files of the nodes, and of ip netns
		os.Exit(m.Run())
	}
	runtime.LockOSThread() // Pdeathsig follows the thread
	child := exec.Command("/proc/self/exe", os.Args[1:]...)
	child.Env = append(os.Environ(), isolatedEnv+"=1", "TZ=UTC")
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if notIsolated = child.Start(); notIsolated != nil {
		os.Exit(m.Run())
	}
	if child.Wait() != nil {
		os.Exit(1)
	}
}

// TestAcceptance_Faults injects each kind of fault once. Two clusters of three nodes share the kinds, to save time.
func TestAcceptance_Faults(t *testing.T) {
	all := selectKinds(t)
	for kinds := range slices.Chunk(all, (len(all)+1)/2) {
		t.Run(kinds[0].name+"_to_"+kinds[len(kinds)-1].name, func(t *testing.T) {
			t.Parallel()
			if r := startRun(t, 3); r != nil {
				for _, k := range r.shuffle(kinds) {
					r.round(k, k.brief)
				}
			}
		})
	}
}

// TestRandomFaults injects faults of random length for -faults.duration.
func TestRandomFaults(t *testing.T) {
	kinds := selectKinds(t)
	for size := range strings.SplitSeq(*sizes, ",") {
		nodes, err := strconv.Atoi(size)
		if err != nil || nodes < 3 || nodes > 9 {
			t.Fatalf("-faults.nodes: %q is not a number from 3 to 9", size)
		}
		t.Run(fmt.Sprint(nodes, "_nodes"), func(t *testing.T) {
			t.Parallel()
			r := startRun(t, nodes)
			if r == nil {
				return
			}
			for end := time.Now().Add(*duration); ; {
				for _, k := range r.shuffle(kinds) {
					if time.Now().After(end) {
						return
					}
					// Faults end before a failover, during it, and after the leases of etcd have expired.
					limit := []time.Duration{failoverAfter, 2 * failoverAfter, 5 * failoverAfter}[r.rand.IntN(3)]
					r.round(k, between(r.rand, limit/3, limit))
				}
			}
		})
	}
}

// between returns a random duration in [least, most).
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return (least + time.Duration(r.Int64N(int64(most-least)))).Truncate(time.Millisecond)
}

// pause lets time pass, for the length of a fault or between two polls.
func pause(d time.Duration) { <-time.After(d) }

// poll calls done until it returns true or the time is over, and returns its last result.
func poll(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); pause(200 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
