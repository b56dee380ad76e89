package simulation

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
)

// minNodes is the smallest cluster that has replicas.
const minNodes = 3

func (x injection) join() func() {
	if !x.spare.Swap(false) {
		return nil
	}
	m := x.addMachine()
	m.disturb()
	x.note("node %d joins", m.number)
	return func() {}
}

// leave takes a running node out of the cluster. A cluster that is too small for that grows instead.
func (x injection) leave() func() {
	if len(x.members()) <= minNodes {
		x.join()
		return nil
	}
	if !x.spare.Swap(false) {
		return nil
	}
	x.m.disturb()
	return x.takeOut(x.m)
}

// remove destroys a machine, and takes its node out of the cluster after the failover.
func (x injection) remove() func() {
	if len(x.members()) <= minNodes {
		x.join()
		return nil
	}
	if x.plan.Replicas == 1 || !x.spare.Swap(false) {
		return nil
	}
	x.m.loseDisk()
	return x.takeOut(x.other)
}

// takeOut repeats cluster leave for x.m on a machine until the node has left, which the result waits for. Other
// faults interrupt it meanwhile. The machine is not started again once its node has left.
func (x injection) takeOut(on *machine) (wait func()) {
	m, name, done := x.m, nodeName(x.m.number), make(chan struct{})
	x.change(func() { m.leaving = true })
	go func() {
		defer close(done)
		var err error
		for late := time.Now().Add(recoveryLimit); !m.hasLeft(); time.Sleep(time.Second) {
			if time.Now().After(late) {
				x.report.add(NoService, "node %d cannot leave: %v", m.number, err)
				return
			}
			_, err = on.admin("cluster", "leave", "node="+name, "--kill_sessions", "--timeout=20")
			x.note("cluster leave for node %d at node %d: %v", m.number, on.number, err)
			if time.Until(late) < recoveryLimit-time.Minute { // saves processor time
				x.busy.Store(false)
			}
		}
		x.history.Add(history.Event{Kind: history.Broken, Node: m.number})
		x.change(func() { m.retired = true })
		x.net.Sever(simnet.Route{From: address(clientsNumber), To: address(m.number)}) // stands for their keep alive
	}()
	return func() { <-done }
}

func (m *machine) hasLeft() bool { return !slices.Contains(m.w.book.Names(), nodeName(m.number)) }
