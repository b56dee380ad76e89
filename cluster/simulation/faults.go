package simulation

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cluster/simulation/sched"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
)

// injection is one occurrence of a fault.
type injection struct {
	*world
	rand     *rand.Rand
	m, other *machine // two different members
}

// faults are the faults by name. Each begins when it is called, and returns the function that ends it, or nil if it
// is not possible now.
var faults = map[string]func(injection) (end func()){
	"kill":       injection.kill,
	"stop":       injection.stop,
	"power-loss": injection.powerLoss,
	"brownout":   injection.brownout,
	"blackout":   injection.blackout,
	"freeze":     injection.freeze,
	"clock":      injection.skewClock,
	"disk-lost":  injection.loseDisk,
	"disk-stall": func(x injection) func() { return x.delayDisk(&x.m.disk.Stalled) },
	"disk-slow":  func(x injection) func() { return x.delayDisk(&x.m.disk.Slow) },
	"disk-low":   func(x injection) func() { return x.diskFault(&x.m.disk.Low) },
	"disk-full":  func(x injection) func() { return x.delayDisk(&x.m.disk.Full) },
	"partition":  injection.partition,
	"link":       func(x injection) func() { return x.cut([]*machine{x.m}, []*machine{x.other}, true) },
	"one-way":    injection.oneWay,
	"raft-links": injection.cutReplication,
	"reset":      injection.reset,
	"latency":    injection.latency,
	"etcd":       injection.loseEtcd,
	"targets":    injection.loseTargets,
	"join":       injection.join,
	"leave":      injection.leave,
	"remove":     injection.remove,
}

// injectFaults injects one fault after the other for a round. Two in five outlast cluster.failover_after.
func (w *world) injectFaults(r *rand.Rand) {
	for end := time.Now().Add(faultPhase); time.Now().Before(end); {
		at := w.burst(r, 1).Add(burstPeriod)
		w.surges.Store(w.burstNumber(at), true)
		time.Sleep(time.Until(at))
		if len(w.plan.Faults) == 0 {
			continue
		}
		all := w.members()
		order := r.Perm(len(all))
		name, x := pick(r, w.plan.Faults...), injection{w, r, all[order[0]], all[order[1]]}
		lasts := pick(r, upTo(r, burstLength), upTo(r, burstLength), time.Until(w.burst(r, 4)), 5*time.Second+upTo(r, 4*time.Second), time.Until(w.burst(r, 40))+8*burstPeriod)
		w.faulty.Add(1)
		if undo := faults[name](x); undo != nil {
			w.report.cover("fault " + name)
			w.note("%s begins at node %d", name, x.m.number)
			w.stir()
			time.Sleep(lasts)
			w.stir()
			undo()
			w.note("%s ends at node %d", name, x.m.number)
		}
		w.faulty.Add(-1)
	}
}

// disturb records that a node may not reach the others.
func (m *machine) disturb() { m.w.history.Add(history.Event{Kind: history.Broken, Node: m.number}) }

func (x injection) kill() func() {
	x.m.disturb()
	x.change(func() {
		x.m.down++
		x.m.killLocked()
	})
	return x.m.release
}

func (x injection) stop() func() {
	x.m.disturb()
	x.change(func() {
		x.m.down++
		if p := x.m.process; p != nil {
			p.terminate()
		}
	})
	return x.m.release
}

func (x injection) powerLoss() func() {
	x.m.disturb()
	return x.m.powerOff(func() { x.m.disk.LosePower(x.rand) })
}

// brownout is a power loss after a moment in which some of the machine's output did not arrive. Whatever depends on
// both a commit and a message is then half done.
func (x injection) brownout() func() {
	x.m.disturb()
	route := pick(x.rand, between(x.m, x.other), between(x.m, x.other), between(x.other, x.m))
	x.history.Add(history.Event{Kind: history.Broken, Node: x.m.number, Other: x.other.number})
	switch how := x.rand.IntN(4); {
	case how == 0:
		defer x.holdReplication()()
	case how == 1 && sched.Deterministic:
		x.note("all disks stall")
		for _, m := range x.members() {
			m.disk.Stalled.Add(1)
			defer m.disk.Stalled.Add(-1)
		}
	default:
		x.note("cut: %s -> %s", route.From, route.To)
		defer x.change(x.net.Cut(route))
	}
	time.Sleep(upTo(x.rand, 2*burstLength))
	return x.powerLoss()
}

// blackout cuts the power of all machines at the same moment. Often that is the moment of a SUBACK, and the subscriber's machine
// returns last, so that the others must know the subscription from their disks.
func (x injection) blackout() func() {
	subscriber := 0
	if slices.Contains(x.plan.Workloads, "subscribe") && x.rand.IntN(3) > 0 {
		select {
		case subscriber = <-x.subacks:
		case <-time.After(3 * burstPeriod):
		}
	}
	var powerOn []func()
	var last func()
	for _, x.m = range x.members() {
		if x.m.number == subscriber {
			last = x.powerLoss()
		} else {
			powerOn = append(powerOn, x.powerLoss())
		}
	}
	return func() {
		for _, i := range x.rand.Perm(len(powerOn)) {
			powerOn[i]()
			time.Sleep(upTo(x.rand, time.Second))
		}
		if last != nil {
			time.Sleep(lullAfter)
			last()
		}
	}
}

// mayCrash sometimes cuts the power at the end of a fault, so that what the fault has held up never happens.
func (x injection) mayCrash() {
	if x.rand.IntN(4) == 0 {
		x.note("node %d loses power and reboots", x.m.number)
		x.powerLoss()()
	}
}

func (x injection) freeze() func() {
	if !sched.Deterministic {
		return nil
	}
	m := x.m
	m.disturb()
	x.change(func() {
		m.frozen++
		if m.process != nil {
			m.process.goroutines.Freeze()
		}
	})
	return func() {
		x.change(func() {
			m.frozen--
			if m.process != nil && m.frozen == 0 {
				m.process.goroutines.Thaw()
			}
		})
	}
}

// maxSkew is the largest error of a clock.
const maxSkew = time.Hour

// outrunClocks sets all wall clocks ahead of every time that they have shown. Otherwise sessions and delayed messages that
// were dated by a wrong clock would be due only after hours.
func (w *world) outrunClocks() {
	for _, m := range w.members() {
		w.change(func() { m.setClock(3 * maxSkew) })
	}
}

func (m *machine) setClock(offset time.Duration) {
	if m.clock = offset; m.process != nil {
		m.process.goroutines.SetClock(offset)
	}
}

// skewClock steps a clock. The error may stay, and the cluster must recover all the same.
func (x injection) skewClock() func() {
	if !sched.Deterministic {
		return nil
	}
	m := x.m
	set := func(limit time.Duration) {
		offset := pick(x.rand, upTo(x.rand, 2*limit)-limit, limit, -limit)
		x.note("the clock of node %d is off by %v", m.number, offset.Round(time.Millisecond))
		x.change(func() { m.setClock(offset) })
	}
	m.disturb()
	x.history.Add(history.Event{Kind: history.Skewed, Node: m.number})
	set(pick(x.rand, time.Second, 25*time.Second, maxSkew, maxSkew))
	return func() { set(pick(x.rand, time.Millisecond, 5*time.Second, maxSkew)) }
}

func (x injection) loseDisk() func() {
	if x.plan.Replicas == 1 || !x.spare.Swap(false) {
		return nil
	}
	return x.m.loseDisk()
}

func (m *machine) loseDisk() (powerOn func()) {
	m.disturb()
	return m.powerOff(func() {
		m.disk.Format()
		m.w.book.Renew(nodeName(m.number))
	})
}

// delayDisk is diskFault for a fault in which writers wait.
func (x injection) delayDisk(count *atomic.Int32) func() {
	if !sched.Deterministic {
		return nil
	}
	return x.diskFault(count)
}

func (x injection) diskFault(count *atomic.Int32) func() {
	x.m.disturb()
	if count == &x.m.disk.Low || count == &x.m.disk.Full {
		x.history.Add(history.Event{Kind: history.NoSpace, Node: x.m.number})
	}
	count.Add(1)
	return func() {
		x.mayCrash()
		count.Add(-1)
	}
}

// sides divides the members at random, with x.m on one side and x.other on the other.
func (x injection) sides() (a, b []*machine) {
	for _, m := range x.members() {
		if m == x.m || m != x.other && x.rand.IntN(3) == 0 {
			a = append(a, m)
		} else {
			b = append(b, m)
		}
	}
	return a, b
}

func (x injection) partition() func() {
	a, b := x.sides()
	return x.cut(a, b, true)
}

func (x injection) oneWay() func() {
	a, b := x.sides()
	switch x.rand.IntN(3) {
	case 0:
		a, b = []*machine{x.m}, []*machine{x.other}
	case 1:
		a, b = b, a
	}
	return x.cut(a, b, false)
}

// cut holds back the traffic from some machines to others. Clients still reach them all.
func (x injection) cut(from, to []*machine, both bool) func() {
	var routes []simnet.Route
	for _, a := range from {
		for _, b := range to {
			x.history.Add(history.Event{Kind: history.Broken, Node: a.number, Other: b.number})
			routes = append(routes, between(a, b))
			if both {
				routes = append(routes, between(b, a))
				x.note("cut: node %d <-> node %d", a.number, b.number)
			} else {
				x.note("cut: node %d -> node %d", a.number, b.number)
			}
		}
	}
	var heal func()
	x.change(func() { heal = x.net.Cut(routes...) })
	return func() {
		if x.rand.IntN(2) == 0 {
			for _, r := range routes {
				x.net.Reset(r)
			}
		}
		if slices.Contains(x.plan.Faults, "power-loss") {
			x.mayCrash()
		}
		x.change(heal)
	}
}

// cutReplication lets a node talk to the others while its commits never complete.
func (x injection) cutReplication() func() {
	x.m.disturb()
	heal := x.holdReplication()
	return func() {
		x.mayCrash()
		heal()
	}
}

// holdReplication holds back what the machine sends to the replicas of other machines.
func (x injection) holdReplication() (heal func()) {
	x.note("cut: the replication from node %d", x.m.number)
	var routes []simnet.Route
	for _, other := range x.members() {
		routes = append(routes, simnet.Route{From: address(x.m.number), To: address(other.number), Class: replicationLinks})
	}
	return x.net.Cut(routes...)
}

func between(from, to *machine) simnet.Route {
	return simnet.Route{From: address(from.number), To: address(to.number)}
}

func (x injection) reset() func() {
	reset := func() {
		x.history.Add(history.Event{Kind: history.Broken, Node: x.m.number, Other: x.other.number})
		x.note("reset: node %d <-> node %d", x.m.number, x.other.number)
		x.net.Reset(between(x.m, x.other))
	}
	reset()
	return reset
}

func (x injection) latency() func() {
	x.m.disturb()
	most := pick(x.rand, 30*time.Millisecond, 300*time.Millisecond, 1500*time.Millisecond)
	x.note("latency up to %v: node %d -> node %d", most, x.m.number, x.other.number)
	return x.net.Slow(between(x.m, x.other), most)
}

func (x injection) loseEtcd() func() {
	x.change(func() { x.m.noEtcd++ })
	return func() { x.change(func() { x.m.noEtcd-- }) }
}

// loseTargets makes the database of the sink and the remote broker of the bridge unreachable.
func (x injection) loseTargets() func() {
	x.sinkDown.Add(1)
	remote := simnet.Route{To: address(remoteNumber)}
	heal := x.net.Cut(remote)
	return func() {
		x.sinkDown.Add(-1)
		x.net.Reset(remote)
		heal()
	}
}
