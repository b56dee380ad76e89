package replicatest

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
	"github.com/lunemq/lunemq/cluster/replication/replica"
)

// node is the number of the node. The machines have the numbers from 1 on.
const node = 100

// Group is the replicas of one store, each on a machine of its own. It is meant for a bubble of synctest, in which
// elections take no time. Methods other than those for frames are called by one goroutine at a time.
type Group struct {
	t  testing.TB
	mu sync.Mutex // guards the fields below
	// machines and disks by number - 1. A machine that does not run is nil.
	machines []*machine
	disks    []*vfs.MemFS
	newDisk  func() *vfs.MemFS
	leader   *machine // may start an incarnation
	isolated *machine // cannot send
	changed  sync.Cond

	run *replica.Store // the latest
}

type machine struct {
	log     *raftlog.Log
	group   *raftlog.Group
	replica *replica.Replica
}

// Start starts n machines with replicas of an empty store. newDisk is vfs.NewMem, or vfs.NewCrashableMem, which is
// slower, for PowerFailure.
func Start(t testing.TB, n int, newDisk func() *vfs.MemFS) *Group {
	t.Helper()
	g := &Group{t: t, machines: make([]*machine, n), disks: make([]*vfs.MemFS, n), newDisk: newDisk}
	g.changed.L = &g.mu
	for i := range n {
		g.disks[i] = newDisk()
		g.start(i, i == 0)
	}
	return g
}

// start starts a machine with the disk that it has.
func (g *Group) start(i int, first bool) {
	g.t.Helper()
	m, self := &machine{}, membership.Node(i+1)
	fail := func(err error) { g.t.Errorf("machine %d: %v", self, err) }
	var err error
	m.replica, err = replica.Open("store", pebblestore.Options{FS: g.disks[i]}, func(leads bool) { g.leads(m, leads) })
	if err != nil {
		g.t.Fatal(err)
	}
	m.log, err = raftlog.Open("log", raftlog.Options{Self: self, FS: g.disks[i], Failed: fail,
		Send: func(to membership.Node, frame []byte) { g.send(self, to, frame) }})
	if err != nil {
		g.t.Fatal(err)
	}
	join := m.log.Join
	if first {
		join = m.log.Create
	}
	if m.group, err = join(node, m.replica); err != nil {
		g.t.Fatal(err)
	}
	g.mu.Lock()
	g.machines[i] = m
	g.mu.Unlock()
}

func (g *Group) send(from, to membership.Node, frame []byte) {
	g.mu.Lock()
	m, sender := g.machines[to-1], g.machines[from-1]
	lost := m == nil || sender == nil || sender == g.isolated
	g.mu.Unlock()
	if lost {
		return
	}
	if err := m.log.Receive(from, frame); err != nil {
		g.t.Errorf("machine %d: a frame from %d: %v", to, from, err)
	}
}

func (g *Group) leads(m *machine, leads bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if leads {
		g.leader = m
	} else if g.leader == m {
		g.leader = nil
	}
	g.changed.Broadcast()
}

// Run waits for a leader, and starts an incarnation of the node there. It closes the one before. It has the group keep
// a replica on each machine.
func (g *Group) Run() *replica.Store {
	g.closeRun()
	for {
		g.mu.Lock()
		for g.leader == nil {
			g.changed.Wait()
		}
		m := g.leader
		var copies []raftlog.Replica
		for _, x := range g.machines {
			if x != nil {
				copies = append(copies, x.group.Status().Self)
			}
		}
		g.mu.Unlock()
		m.group.SetReplicas(copies)
		begun := make(chan *raftlog.Incarnation, 1)
		m.group.Begin(0, func(r *raftlog.Incarnation, _ error) { begun <- r })
		if r := <-begun; r != nil {
			g.run = m.replica.StartStore(r)
			return g.run
		}
	}
}

func (g *Group) closeRun() {
	if g.run != nil {
		_ = g.run.Close()
	}
}

// AwaitCurrent waits until each machine has a current replica. An incarnation must have been started.
func (g *Group) AwaitCurrent() {
	g.t.Helper()
	if !timetest.Until(100*time.Second, g.Current) {
		g.t.Fatal("the replicas are not current after 100 s")
	}
}

// Current reports whether each machine has a current replica, as the leader sees it.
func (g *Group) Current() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leader == nil {
		return false
	}
	copies := g.leader.group.Status().Replicas
	return len(copies) == len(g.machines) && !slices.ContainsFunc(copies, func(c raftlog.ReplicaStatus) bool {
		return !c.Voter || !c.Current
	})
}

// TransferLeadership ends the incarnation that was started last, and gives the leadership to another machine.
func (g *Group) TransferLeadership() {
	g.mu.Lock()
	m := g.leader
	g.leader = nil
	g.mu.Unlock()
	if m != nil {
		m.group.Transfer(0)
	}
}

// Isolate stops all that the leader sends, until Repair.
func (g *Group) Isolate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isolated = g.leader
}

// Lose ends the machine that leads, with its disk. Repair replaces it.
func (g *Group) Lose() {
	g.mu.Lock()
	m := g.leader
	g.mu.Unlock()
	i := slices.Index(g.machines, m)
	g.stop(i)
	g.disks[i] = g.newDisk()
}

// Repair starts the machines that do not run, and ends Isolate.
func (g *Group) Repair() {
	g.mu.Lock()
	g.isolated = nil
	g.mu.Unlock()
	for i, m := range g.machines {
		if m == nil {
			g.start(i, false)
		}
	}
}

// stop ends a machine. The others notice that it refuses connections.
func (g *Group) stop(i int) {
	g.mu.Lock()
	m := g.machines[i]
	g.machines[i] = nil
	if g.leader == m {
		g.leader = nil
	}
	others := slices.Clone(g.machines)
	g.mu.Unlock()
	_ = m.log.Close()
	_ = m.replica.Close()
	for _, x := range others {
		if x != nil {
			x.log.Refused(membership.Node(i + 1))
		}
	}
}

// PowerFailure ends all machines at once, and starts them again with what was in stable storage.
func (g *Group) PowerFailure() {
	disks := make([]*vfs.MemFS, len(g.disks))
	for i, d := range g.disks {
		disks[i] = d.CrashClone(vfs.CrashCloneCfg{})
	}
	g.Close()
	g.disks = disks
	g.Repair()
}

// Close ends all machines.
func (g *Group) Close() {
	for i, m := range g.machines {
		if m != nil {
			g.stop(i)
		}
	}
	g.closeRun()
}
