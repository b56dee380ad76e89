package simulation

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cluster/simulation/sched"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
)

// world is one run: a cluster, its clients and its faults.
type world struct {
	plan    Plan
	planted planted
	history history.History
	report  report
	net     *simnet.Network
	book    *memory.Book
	remote  *machine // the other end of the bridge

	busy      atomic.Bool  // clients publish and change nodes
	over      atomic.Bool  // they will not again
	recovered atomic.Bool  // from the last round
	changed   atomic.Int64 // when a fault last began or ended, as time since the start
	surges    sync.Map     // has the numbers of the bursts in which a fault begins
	faulty    atomic.Int32 // the number of active faults
	messages  atomic.Int64
	setup     sync.WaitGroup // clients that are not ready for the first round
	clients   sync.WaitGroup // clients that finish once over is set
	// spare is set while the cluster may lose a machine for good, or gain one. That is once in a round.
	spare    atomic.Bool
	sinkDown atomic.Int32
	subacks  chan int // offers the node of each SUBACK to a fault that waits for one

	// Set by the workloads before the first round.
	routes []route  // what publishers choose from
	topics []string // of all ordinary subscribers
	checks []func() // of the final state

	// mu is never held while time passes, and never taken by a goroutine of a broker.
	mu       sync.Mutex
	machines []*machine
}

// planted is a deliberate bug, with which tests show that the checks notice it.
type planted struct {
	broker func(*core.Broker) // called for each broker before clients can connect
	round  func(*world)       // called at the start of each round
}

// Times of a run.
const (
	faultPhase = 12 * time.Second // new faults begin for so long in each round
	aftermath  = 4 * time.Second  // clients continue for so long after the last one has ended
	lullAfter  = 8 * time.Second  // covers a failover
	// recoveryLimit is the time in which a cluster without faults must become healthy.
	recoveryLimit = 4 * time.Minute

	// Messages, reconnects and faults come in short bursts, so that few of them cause many collisions.
	burstPeriod = 700 * time.Millisecond
	burstLength = 60 * time.Millisecond
)

// run carries out a plan. It must be called in a bubble, once in a program, which then exits: the goroutines of
// killed processes never end.
func run(p Plan, bug planted) *world {
	sched.Start(p.Seed, p.Scheduler)
	if !sched.Deterministic { // time stands still while a goroutine waits for a mutex, which stores and bridges hold during a commit
		p.DiskLatency = 0
		p.Workloads = slices.DeleteFunc(p.Workloads, func(name string) bool { return name == "bridge" })
	}
	w := &world{plan: p, planted: bug, subacks: make(chan int), net: simnet.New(p.Seed, p.Latency), book: memory.NewBook(membership.Term)}
	w.history.Start = time.Now()
	if p.Replicas == 1 {
		w.history.Add(history.Event{Kind: history.Unreplicated})
	}
	w.remote = w.newMachine(remoteNumber)
	go w.collectGarbage()
	for range p.Nodes {
		w.addMachine()
	}
	if w.recover() && w.startClients() && w.rounds() {
		w.finish()
	}
	return w
}

// rounds reports whether the cluster has recovered from each round.
func (w *world) rounds() bool {
	go w.watchSessions()
	for round := range w.plan.Rounds {
		if w.planted.round != nil {
			w.planted.round(w)
		}
		w.busy.Store(true)
		w.spare.Store(true)
		w.stir()
		var injecting sync.WaitGroup
		for i := range w.plan.Overlap {
			injecting.Go(func() { w.injectFaults(w.rand("faults", round, i)) })
		}
		injecting.Wait()
		time.Sleep(aftermath)
		w.busy.Store(false)
		if !w.recover() {
			return false
		}
	}
	return true
}

// finish lets the cluster drain, and checks its final state and the history.
func (w *world) finish() {
	w.stir()
	w.recovered.Store(true)
	w.busy.Store(true) // everything must still work
	w.surges.Store(w.burstNumber(time.Now())+1, true)
	time.Sleep(2 * burstPeriod)
	w.busy.Store(false)
	w.over.Store(true)
	if !within(recoveryLimit, w.clients.Wait) {
		w.report.add(NoService, "clients could not finish their work in a healthy cluster")
		return
	}
	if w.happened(history.Skewed) {
		w.outrunClocks()
	}
	time.Sleep(max(maxDelay, sessionExpiry) + time.Second)
	if !w.await(NotDrained, w.undrained) {
		return
	}
	w.awaitWithin(time.Minute, MigrationStuck, w.migrating)
	// A stream has no backlog to wait for, and wills may be held for ten seconds.
	for i := 0; i < 30 && slices.Concat(history.Missing(w.history.Events()), history.Wills(w.history.Events())) != nil; i++ {
		time.Sleep(time.Second)
	}
	time.Sleep(time.Second) // for duplicates
	w.awaitWithin(time.Second, Miscounted, w.miscounted)
	for _, f := range w.checks {
		f()
	}
	checks := []func([]history.Event) []history.Finding{history.Missing, history.Twice, history.Inverted, history.Mixed,
		history.Stray, history.Unrefused, history.Stale, history.Unequal, history.Wills, history.Absent}
	for _, f := range checks {
		w.report.addFindings(f(w.history.Events())...)
	}
}

func (w *world) collectGarbage() {
	for range time.Tick(20 * time.Second) {
		w.mu.Lock()
		sched.Collect()
		w.mu.Unlock()
	}
}

// rand returns the random numbers of one actor, which do not depend on what the others do.
func (w *world) rand(name ...any) *rand.Rand {
	h := fnv.New64()
	fmt.Fprintln(h, name...)
	return rand.New(rand.NewPCG(w.plan.Seed, h.Sum64()))
}

// burst returns a moment in one of the next n bursts.
func (w *world) burst(r *rand.Rand, n int) time.Time {
	last := time.Since(w.history.Start).Truncate(burstPeriod)
	return w.history.Start.Add(last + time.Duration(1+r.IntN(n))*burstPeriod + upTo(r, burstLength))
}

// active reports whether clients act now. Long after the last change they skip most bursts, to save processor time.
func (w *world) active() bool {
	now := time.Since(w.history.Start)
	return w.busy.Load() && (now < time.Duration(w.changed.Load())+lullAfter || now/burstPeriod%4 == 0 || w.surge())
}

func (w *world) burstNumber(t time.Time) int { return int(t.Sub(w.history.Start) / burstPeriod) }

// surge reports whether a fault begins in this burst. Clients then do much more.
func (w *world) surge() bool {
	_, is := w.surges.Load(w.burstNumber(time.Now()))
	return is
}

// stir makes the clients active.
func (w *world) stir() { w.changed.Store(int64(time.Since(w.history.Start))) }

// awaitBurst waits for a burst in which clients are active. It returns false if none will come.
func (w *world) awaitBurst(r *rand.Rand, n int) bool {
	for !w.over.Load() {
		time.Sleep(time.Until(w.burst(r, n)))
		if w.active() {
			return true
		}
	}
	return false
}

// happened reports whether the history has an event of a kind.
func (w *world) happened(k history.Kind) bool {
	return slices.ContainsFunc(w.history.Events(), func(e history.Event) bool { return e.Kind == k })
}

// note adds a line to the timelines.
func (w *world) note(format string, args ...any) {
	w.history.Add(history.Event{Kind: history.Fault, Text: fmt.Sprintf(format, args...)})
}

// within reports whether f returns within a time.
func within(limit time.Duration, f func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
		return true
	case <-time.After(limit):
		return false
	}
}
