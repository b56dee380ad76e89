package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/replica"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// site is a cluster of machines in this process. Nodes have the numbers from 1 on.
type site struct {
	// cut, if set, replaces dial.
	cut func(from membership.Node, to string) (net.Conn, error)

	t    *testing.T
	mu   sync.Mutex // guards the fields below
	all  []*host    // by number - 1
	runs map[membership.Node]*run

	copies       int           // Config.Replicas of machines that are started
	restoreAfter time.Duration // Config.RestoreAfter of machines that are started
	alone        atomic.Bool   // result of Config.Alone
	home         chan error    // gets the result of what an incarnation stores at its end; nil = it stores nothing
	scrub        int64         // Config.ScrubRate of machines that are started
}

// host is a machine and its disk.
type host struct {
	*Machine // nil = it does not run
	disk     *vfs.MemFS
	faulty   vfs.FS // wraps disk; nil = it has no fault
	space    *pressure.Watch
	alarms   *alarm.List
	restart  atomic.Bool // Config.Restart was called
	busy     atomic.Bool // it cannot run the nodes of other machines
}

// run is the incarnation of a node.
type run struct {
	on    membership.Node
	store *replica.Store
}

func newSite(t *testing.T) *site { return &site{t: t, runs: map[membership.Node]*run{}, copies: 3} }

func address(n membership.Node) string { return fmt.Sprint("machine", uint64(n), ":1") }

// members are the first n nodes.
func members(n int) (list []membership.Member) {
	for i := range n {
		id := membership.Node(i + 1)
		list = append(list, membership.Member{ID: id, Name: fmt.Sprint("node", i+1), Machine: address(id)})
	}
	return list
}

// start starts a machine. founds is set for its first start.
func (s *site) start(n membership.Node, founds bool) {
	s.t.Helper()
	s.mu.Lock()
	for len(s.all) < int(n) {
		s.all = append(s.all, &host{disk: vfs.NewMem(), space: pressure.NewFixed(0, 0)})
	}
	s.mu.Unlock()
	h := s.all[n-1]
	h.alarms = new(alarm.List)
	began := uint32(time.Now().Unix())
	m, err := New(Config{
		Dir: "copies", Own: "store", Bootstrap: founds, Replicas: s.copies, RestoreAfter: s.restoreAfter, Alone: s.alone.Load, Self: membership.Member{ID: n},
		Store: pebblestore.Options{FS: cmp.Or(h.faulty, vfs.FS(h.disk))}, Disk: h.space, Alarms: h.alarms,
		Trust: &link.Trust{Plain: true, Secret: "secret"}, Log: slog.New(slog.DiscardHandler),
		Hello: func() link.Hello {
			return link.Hello{Node: n, Name: fmt.Sprint("node", uint64(n)), Incarnation: began, Clock: time.Now()}
		},
		Dial: func(_ context.Context, a string) (net.Conn, error) {
			if s.cut != nil {
				return s.cut(n, a)
			}
			return s.dial(a)
		},
		Run: func(node membership.Node, r *replica.Store) (func(), error) {
			if node != n && h.busy.Load() {
				return nil, errors.New("too little memory")
			}
			return s.run(n, node, r), nil
		},
		Failed:  func(err error) { s.t.Errorf("machine %d: %v", n, err) },
		Restart: func(error) { h.restart.Store(true) }, ScrubRate: s.scrub,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.mu.Lock()
	h.Machine = m
	s.mu.Unlock()
}

func (s *site) dial(a string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, h := range s.all {
		if address(membership.Node(i+1)) == a && h.Machine != nil {
			near, far := net.Pipe()
			h.Accept(far)
			return near, nil
		}
	}
	return nil, syscall.ECONNREFUSED
}

// run implements Config.Run of a machine.
func (s *site) run(on, node membership.Node, r *replica.Store) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := &run{on, r}
	s.runs[node] = x
	return func() {
		if s.home != nil {
			key := session(99)
			put := store.Op{Kind: store.PutSession, Key: key, Session: &store.Session{Key: key}}
			r.Commit(&store.Batch{Ops: []store.Op{put}, Sync: true}, func(err error) { s.home <- err })
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.runs[node] == x { // else it has begun elsewhere
			delete(s.runs, node)
		}
	}
}

// found starts the first n machines, which have not run before.
func (s *site) found(n int) {
	s.t.Helper()
	for i := range n {
		s.start(membership.Node(i+1), true)
	}
	s.update(n)
}

// stop ends a machine as a crash would. If lost is set, its disk is empty afterwards.
func (s *site) stop(n membership.Node, lost bool) {
	s.t.Helper()
	s.mu.Lock()
	h := s.all[n-1]
	m := h.Machine
	h.Machine = nil
	s.mu.Unlock()
	if m == nil {
		return
	}
	if err := m.log.Close(); err != nil && !pebblestore.IsDamage(err) {
		s.t.Error(err)
	}
	if err := m.Close(); err != nil && !pebblestore.IsDamage(err) {
		s.t.Error(err)
	}
	if lost {
		h.disk = vfs.NewMem()
	}
}

func (s *site) close() {
	for n := range s.all {
		s.stop(membership.Node(n+1), false)
	}
}

// update tells all machines about the members.
func (s *site) update(n int) {
	for _, h := range s.all {
		if h.Machine != nil {
			h.Update(members(n))
		}
	}
}

// await waits until each of the first n nodes runs, and as many machines as possible have a current replica of its
// store.
func (s *site) await(n int) {
	s.t.Helper()
	problem := ""
	for range 3000 {
		if problem = s.problem(n); problem == "" {
			return
		}
		timetest.Sleep(100 * time.Millisecond)
	}
	s.t.Fatal(problem)
}

func (s *site) problem(n int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range n {
		node := membership.Node(i + 1)
		if s.runs[node] == nil {
			return fmt.Sprintf("node %d does not run", i+1)
		}
		on, want := s.current(node), machines(members(n), node, 3)
		slices.Sort(want)
		if !slices.Equal(on, want) {
			return fmt.Sprintf("the store of node %d has current copies on %v, want %v", i+1, on, want)
		}
	}
	for i, h := range s.all {
		if h.Machine == nil {
			continue
		}
		self := membership.Node(i + 1)
		for _, node := range h.nodes() {
			if node != self && !slices.Contains(machines(members(n), node, 3), self) {
				return fmt.Sprintf("machine %d still has a copy of node %d", i+1, node)
			}
		}
	}
	return ""
}

// current returns the machines with a current replica of a node's store. Called with mu held.
func (s *site) current(node membership.Node) (on []membership.Node) {
	if r := s.runs[node]; r != nil {
		status, _ := s.all[r.on-1].Status(node)
		for _, c := range status.Replicas {
			if c.Voter && c.Active && c.Current {
				on = append(on, c.Node)
			}
		}
	}
	slices.Sort(on)
	return on
}

// awaitCurrent waits until a node runs with current replicas of its store on these machines, in ascending order.
func (s *site) awaitCurrent(node membership.Node, want ...membership.Node) {
	s.t.Helper()
	var got []membership.Node
	for range 600 {
		timetest.Sleep(100 * time.Millisecond)
		s.mu.Lock()
		got = s.current(node)
		s.mu.Unlock()
		if slices.Equal(got, want) {
			return
		}
	}
	s.t.Fatalf("the store of node %d has current copies on %v, want %v", node, got, want)
}

// awaitRun waits until a node runs on its own machine, or after a failover elsewhere.
func (s *site) awaitRun(node membership.Node, guest bool) {
	s.t.Helper()
	for range 600 {
		timetest.Sleep(100 * time.Millisecond)
		s.mu.Lock()
		r := s.runs[node]
		s.mu.Unlock()
		if r != nil && (r.on != node) == guest {
			return
		}
	}
	s.t.Fatalf("node %d does not run as expected: guest %v", node, guest)
}

// again starts machines that have run before, in a cluster of n nodes, and waits.
func (s *site) again(n int, wait time.Duration, machines ...membership.Node) {
	s.t.Helper()
	for _, m := range machines {
		s.start(m, false)
	}
	s.update(n)
	timetest.Sleep(wait)
}

// alive reports whether a node runs.
func (s *site) alive(node membership.Node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runs[node] != nil
}

// takes reports whether the store of a node that runs takes changes.
func (s *site) takes(node membership.Node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runs[node].store.Failed() == nil
}

func session(n int) mqtt.SessionKey { return mqtt.SessionKey{ClientID: fmt.Sprint("client", n)} }

// put stores a session at a node.
func (s *site) put(node membership.Node, n int) {
	s.t.Helper()
	s.mu.Lock()
	r := s.runs[node].store
	s.mu.Unlock()
	k := session(n)
	done := make(chan error, 1)
	r.Commit(&store.Batch{Ops: []store.Op{{Kind: store.PutSession, Key: k, Session: &store.Session{Key: k}}}, Sync: true},
		func(err error) { done <- err })
	if err := <-done; err != nil {
		s.t.Errorf("node %d: %v", node, err)
	}
}

// has checks that a node has the sessions up to n.
func (s *site) has(node membership.Node, n int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got, err := s.runs[node].store.Count(); err != nil || got != n {
		s.t.Errorf("node %d has %d sessions, want %d, %v", node, got, n, err)
	}
}

// TestMachines: a store has an odd number of replicas, the first on the node's own machine.
func TestMachines(t *testing.T) {
	for n, want := range [][]membership.Node{1: {1}, 2: {1}, 3: {1, 2, 3}, 4: {1, 2, 3}} {
		if got := machines(members(n), 1, 3); !slices.Equal(got, want) {
			t.Errorf("of %d machines %v have a copy, want %v", n, got, want)
		}
	}
}

// TestMachine: a cluster grows from one machine to five. Three are lost with their disks, one after the other; their
// nodes go on elsewhere, with all that was committed. It shrinks to two.
func TestMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		sessions := 0
		for n := 1; n <= 5; n++ {
			s.start(membership.Node(n), true)
			s.update(n)
			s.await(n)
			s.put(1, sessions)
			sessions++
		}
		for n := range membership.Node(3) {
			s.stop(n+1, true)
			s.awaitRun(1, n == 0)
			s.start(n+1, false)
			s.update(5)
			s.await(5)
			s.awaitRun(1, false)
			s.has(1, sessions)
			s.put(1, sessions)
			sessions++
		}
		for n := 4; n >= 2; n-- {
			s.update(n)
			s.await(n)
		}
		s.has(1, sessions)
	})
}

// TestMachine_RestartWhilePlacing: all machines end when the replicas should move to new machines and have not. The old
// replicas are needed until then.
func TestMachine_RestartWhilePlacing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.put(3, 0)
		s.start(4, true)
		s.start(5, true)
		s.update(5)
		s.close()
		for n := 1; n <= 5; n++ {
			s.start(membership.Node(n), n > 3) // these two may not have had the time for it
		}
		s.update(5)
		s.await(5)
		s.has(3, 1)
	})
}

// TestMachine_LeaveTogether: machines with the quorum of the replicas of a store leave at the same time. The node runs
// on one of them.
func TestMachine_LeaveTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(5)
		s.await(5)
		s.put(2, 0)
		s.stop(2, false)
		s.awaitRun(2, true)
		s.start(2, false)
		s.update(2)
		s.await(2)
		s.has(2, 1)
	})
}

// TestMachine_LeaveWhileAway: a machine has missed the replacement of its replicas. It is needed until all members have refused it.
func TestMachine_LeaveWhileAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(4)
		s.await(4)
		s.stop(4, false)
		s.update(3)
		s.await(3)
		timetest.Sleep(5 * time.Second)
		s.stop(3, false)
		if s.again(3, 2*forgottenAfter, 4); !s.all[3].Needed() {
			t.Error("it is not needed although a member has not answered")
		}
		if s.again(3, 2*forgottenAfter, 3); s.all[3].Needed() {
			t.Error("it is still needed")
		}
	})
}

// TestMachine_OldReport: machine 3 is lost while it leads the group of node 3, of which machine 1 then gets a replica.
// What machine 3 had reported before is no reason to delete that, when machine 5 should have it instead.
func TestMachine_OldReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(5)
		s.await(5)
		s.stop(3, false)
		for _, x := range []struct {
			members int
			want    []membership.Node
		}{{4, []membership.Node{1, 4}}, {5, []membership.Node{4, 5}}} {
			s.update(x.members)
			s.awaitCurrent(3, x.want...)
		}
	})
}

// TestMachine_UnknownReplica: no running machine has ever had a link with one that is lost. A disk that is lost then is
// replaced nevertheless.
func TestMachine_UnknownReplica(t *testing.T) {
	longtest.Only(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.copies = 5
		s.found(5)
		s.awaitCurrent(1, 1, 2, 3, 4, 5)
		s.stop(5, false)
		for _, n := range []membership.Node{1, 2, 3, 4, 2} {
			s.stop(n, n == 2)
			s.start(n, false)
			s.update(5)
			<-time.After(time.Minute)
		}
		s.awaitCurrent(1, 1, 2, 3, 4)
	})
}

// TestMachine_FewerReplicas: the node of machine 1 runs elsewhere when one replica is to be enough. It can fail back, and
// has its only replica there.
func TestMachine_FewerReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.copies = 1
		for _, n := range []membership.Node{1, 2, 3} {
			s.stop(n, false)
		}
		s.start(2, false)
		s.start(3, false)
		s.update(3)
		<-time.After(time.Minute)
		s.start(1, false)
		s.update(3)
		s.awaitCurrent(1, 1)
	})
}

// TestMachine_Failback: a node that fails back can store until it has ended.
func TestMachine_Failback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(2, false)
		s.awaitRun(2, true)
		s.home = make(chan error, 1)
		s.start(2, false)
		s.update(3)
		s.awaitRun(2, false)
		if err := <-s.home; err != nil {
			t.Errorf("the guest went on when it could not store any more: %v", err)
		}
		s.home = nil
	})
}

// TestMachine_Alone: two of three machines are lost, and the third starts again. Its node runs there with a store that
// can only be read, until another machine is back. A machine that has lost its disk waits.
func TestMachine_Alone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.awaitRun(1, false)
		s.put(1, 0)
		<-time.After(time.Minute)
		s.stop(2, false)
		s.stop(3, false)
		s.stop(1, false)
		s.again(3, time.Minute, 1)
		if s.alive(1) {
			t.Error("the node runs, though it must not")
		}
		s.alone.Store(true)
		<-time.After(2 * time.Second)
		s.has(1, 1)
		if s.takes(1) {
			t.Error("the store takes changes")
		}
		s.again(3, 10*time.Second, 3) // until there is a link, and a leader
		s.put(1, 1)
		s.stop(3, false)
		s.stop(1, true)
		s.again(3, time.Minute, 1)
		if s.alive(1) {
			t.Error("the node runs without its data")
		}
	})
}

// TestMachine_NotAlone: a node that reaches no other replica of its store runs alone until other nodes serve clients.
func TestMachine_NotAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(5)
		s.await(5)
		for n := membership.Node(1); n <= 5; n++ {
			s.stop(n, false)
		}
		s.alone.Store(true)
		s.again(5, time.Minute, 1)
		if !s.alive(1) {
			t.Error("node 1 does not run alone")
		}
		s.again(5, time.Minute, 4, 5)
		if s.alive(1) || !s.alive(4) {
			t.Errorf("node 1 runs: %v, node 4: %v", s.alive(1), s.alive(4))
		}
	})
}

// TestMachine_QuorumLost: the store of an idle node reports the loss of its quorum within the failover time.
func TestMachine_QuorumLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.awaitRun(1, false)
		r := s.runs[1].store
		s.stop(2, false)
		s.stop(3, false)
		select {
		case <-r.Failing():
		case <-time.After(5 * time.Second):
		}
		if err := r.Refuses(false); !errors.Is(err, store.ErrFenced) {
			t.Errorf("got %v, want %v", err, store.ErrFenced)
		}
	})
}
