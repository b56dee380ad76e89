package raftlog

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// steady returns a world in which both groups have three replicas. Nothing disturbs it.
func steady(t *testing.T) *world {
	t.Helper()
	return steadyFrom(t, 1)
}

// steadyFrom is steady with another seed.
func steadyFrom(t *testing.T, seed uint64) *world {
	t.Helper()
	w := newWorld(seed, "")
	w.quiet, w.failover = true, 50
	for _, m := range w.machines {
		w.stop(m, false, false)
		w.start(m, false)
	}
	w.until(t, "three copies", 200, w.whole)
	w.until(t, "a run", 200, func() bool { return w.leader().states[0].run != nil })
	return w
}

// until simulates at most so many ticks, until f is true, and returns their number.
func (w *world) until(t *testing.T, what string, ticks int, f func() bool) int {
	t.Helper()
	for n := range ticks {
		if len(w.wrong) > 0 {
			t.Fatal(w.wrong)
		}
		if f() {
			return n
		}
		w.simulate(stepsPerTick)
	}
	t.Fatalf("%s: not after %d ticks: %s", what, ticks, w.describe(0))
	return 0
}

// leader returns the machine that leads the first group and may begin an incarnation.
func (w *world) leader() *machine {
	i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.core != nil && m.groups[0].caughtUp })
	if i < 0 {
		return nil
	}
	return w.machines[i]
}

// separate cuts all links of a machine, or repairs them.
func (w *world) separate(m *machine, cut bool) {
	for other := range nodes {
		w.cut[m.node-1][other], w.cut[other][m.node-1] = cut, cut
	}
}

// follower returns a machine with a voter of the first group.
func (w *world) follower() *machine {
	leader := w.leader()
	for _, c := range leader.groups[0].at.replicas {
		if c.Node != leader.node {
			return w.machines[c.Node-1]
		}
	}
	return nil
}

// TestLeader_CutOff: a leader that reaches no other replica acknowledges nothing, and says after a while that it does
// not know.
func TestLeader_CutOff(t *testing.T) {
	w := steady(t)
	m := w.leader()
	w.separate(m, true)
	var unknown, refused bool
	g, r := m.groups[0], m.states[0].run
	for range 3 * maxInFlight {
		g.propose(proposal{run: r.index, body: []byte("1.cut off"), done: func(err error) {
			if err == nil {
				t.Error("it was acknowledged")
			}
			unknown, refused = unknown || err == ErrUnknown, refused || err == ErrRefused
		}})
		w.simulate(1)
	}
	w.until(t, "an answer", 3*w.failover, func() bool { return unknown && refused })
	w.until(t, "another leader", 3*w.failover, func() bool { return w.leader() != nil && w.leader() != m })
}

// TestLeader_StepsDown: an idle leader that is cut off steps down within the failover time, whatever the phase of
// raft's own quorum check.
func TestLeader_StepsDown(t *testing.T) {
	for phase := range 10 {
		w := steady(t)
		w.simulate(phase * w.failover / 10 * stepsPerTick)
		m := w.leader()
		w.separate(m, true)
		g := m.groups[0]
		cut := g.core.now
		w.until(t, "the leader steps down", 3*w.failover, func() bool { return !g.leads })
		if took := g.core.now - cut; took > w.failover {
			t.Errorf("phase %d: stepped down after %d ticks, want at most %d", phase, took, w.failover)
		}
	}
}

// TestLeader_Interrupted: a link that breaks for a moment does not end an incarnation.
func TestLeader_Interrupted(t *testing.T) {
	w := steady(t)
	m := w.leader()
	term := m.groups[0].term
	for range 20 {
		w.separate(m, true)
		w.simulate(w.failover / 2 * stepsPerTick)
		w.separate(m, false)
		w.simulate(w.failover / 2 * stepsPerTick)
	}
	if g := m.groups[0]; !g.leads || g.term != term {
		t.Errorf("node %v leads in term %d, in term %d before: %v", m.node, g.term, term, g.leads)
	}
}

// TestLeader_FollowerReturns: a follower that was cut off for long does not disturb the leader afterwards.
func TestLeader_FollowerReturns(t *testing.T) {
	w := steady(t)
	m, term := w.follower(), w.leader().groups[0].term
	w.separate(m, true)
	w.simulate(4 * w.failover * stepsPerTick)
	w.separate(m, false)
	w.simulate(w.failover * stepsPerTick)
	if got := w.leader().groups[0].term; got != term || m.groups[0].leader == 0 {
		t.Errorf("the term is %d, before %d; the follower's leader is %d", got, term, m.groups[0].leader)
	}
}

// TestVote_Once: a replica does not vote twice in a term, although it is killed in between. Its vote is not sent before
// it is on disk.
func TestVote_Once(t *testing.T) {
	w := steady(t)
	m := w.follower()
	var candidates []uint64
	for _, c := range m.groups[0].at.replicas {
		if c.Node != m.node {
			candidates = append(candidates, c.ID)
		}
	}
	votes := func(frames []frame) (n int) {
		for _, f := range frames {
			for d := (&wire.Reader{Rest: f.data}); len(d.Rest) > 0; {
				d.Uvarint()
				answer := &pb.Message{}
				if err := proto.Unmarshal(d.Bytes(), answer); err != nil {
					t.Fatal(err)
				}
				if answer.GetType() == pb.MsgVoteResp && !answer.GetReject() {
					n++
				}
			}
		}
		return n
	}
	vote := func(candidate uint64) int {
		m.disk.write(m.writing)
		m.core.written()
		g := m.groups[0]
		g.forgetLeader()
		last, _ := g.log.Term(g.log.last)
		g.step(&pb.Message{
			Type: pb.MsgVote.Enum(), From: &candidate, To: &g.log.self, Term: new(uint64(99)), Index: &g.log.last, LogTerm: &last,
		})
		out := m.core.turn()
		if votes(out.frames) > 0 {
			t.Error("the vote is sent before it is written")
		}
		m.disk.write(out.writes)
		m.core.written()
		out = m.core.turn()
		m.writing = out.writes
		return votes(out.frames)
	}
	if n := vote(candidates[0]); n != 1 {
		t.Errorf("%d votes for the first candidate", n)
	}
	w.stop(m, true, false)
	w.start(m, false)
	if n := vote(candidates[1]); n != 0 {
		t.Errorf("%d votes for the second candidate", n)
	}
}

// TestLeader_Refuses: when a node refuses connections, its groups have other leaders after little more than a
// second, long before its silence alone would be enough. The followers give up their leader first, or
// they would not vote.
func TestLeader_Refuses(t *testing.T) {
	for range 5 {
		w := steady(t)
		w.stop(w.leader(), false, false)
		n := w.until(t, "another leader", 3*w.failover, func() bool { return w.leader() != nil })
		if n > second+4*retry {
			t.Errorf("another leader after %d ticks", n)
		}
	}
}

// TestLeader_Restarted: a leader that is back within a second leads again without delay, though the others
// still obey it.
func TestLeader_Restarted(t *testing.T) {
	for i := range 10 {
		w := steady(t)
		m := w.leader()
		w.idle, m.states[0].run = true, nil // else the others may have an entry that it has not written
		w.simulate(10*stepsPerTick + i)
		w.stop(m, false, false)
		w.start(m, false)
		n := w.until(t, "a leader", 3*w.failover, func() bool { return w.leader() != nil })
		if n > retry || w.leader() != m {
			t.Errorf("node %v leads after %d ticks, want node %v", w.leader().node, n, m.node)
		}
	}
}

// TestTransfer_Fails: an incarnation that has ended for a transfer does not go on if the transfer fails, though the
// leader and its term are the same. The next one can begin.
func TestTransfer_Fails(t *testing.T) {
	w := steady(t)
	m := w.leader()
	g, s := m.groups[0], m.states[0]
	old, term := s.run, g.term
	target := w.follower()
	w.idle = true
	g.transfer(target.node)
	w.simulate(1) // raft has asked the follower, which does not hear of it
	w.separate(target, true)
	w.until(t, "the end of the move", 3*w.failover, func() bool { return s.leads && s.run == nil })
	if w.leader() != m || g.term != term {
		t.Fatalf("node %v leads in term %d", w.leader().node, g.term)
	}
	var result error
	g.propose(proposal{run: old.index, body: []byte("1.old"), done: func(err error) { result = err }})
	w.until(t, "an answer", 20, func() bool { return result != nil })
	if result != ErrRefused {
		t.Error(result)
	}
	w.idle = false
	w.until(t, "the next run", 200, func() bool { return s.run != nil })
}

// TestReplicas_DeadReplica: the replica of a lost disk is removed before the new one is added. There are never four voters
// of which one is dead.
func TestReplicas_DeadReplica(t *testing.T) {
	w := steady(t)
	i := slices.IndexFunc(w.machines, func(m *machine) bool { return w.placed[0][m.node-1] && m != w.leader() })
	m := w.machines[i]
	dead := m.groups[0].log.self
	w.stop(m, true, true)
	w.start(m, false)
	w.until(t, "three copies", 300, func() bool {
		at := w.leader().groups[0].at
		if at.find(dead) >= 0 && len(at.replicas) > 3 {
			t.Fatalf("copies while one is dead: %v", at.replicas)
		}
		return at.find(dead) < 0 && w.whole()
	})
}

// TestReplicas_Quorum: a replica is not removed while another one is dead, if the rest could not go on alone.
func TestReplicas_Quorum(t *testing.T) {
	w := steady(t)
	leader, surplus := w.leader(), w.follower()
	for _, m := range w.machines {
		if m != leader && m != surplus {
			w.stop(m, false, false)
		}
	}
	w.separate(surplus, true)
	w.simulate(2 * second * stepsPerTick)
	w.placed[0][surplus.node-1] = false
	w.simulate(second * stepsPerTick)
	w.separate(surplus, false)
	w.simulate(2 * second * stepsPerTick)
	before := w.acked[0]
	w.until(t, "another commit", 3*w.failover, func() bool { return w.acked[0] > before })
}

// TestReplicas_First: a group with one replica goes on alone until both others can vote. With two voters it would stop
// with either machine while the third fetches its snapshot.
func TestReplicas_First(t *testing.T) {
	w := newWorld(1, "")
	w.quiet = true
	w.placed[0] = [nodes]bool{true}
	w.until(t, "a run", 300, func() bool { return w.leader() != nil && w.leader().states[0].run != nil })
	w.simulate(1000)
	w.machines[2].hangs = true
	w.placed[0] = [nodes]bool{true, true, true}
	w.simulate(10 * second * stepsPerTick)
	w.stop(w.machines[1], false, false)
	w.simulate(2 * second * stepsPerTick)
	before := w.acked[0]
	w.until(t, "another commit", w.failover, func() bool { return w.acked[0] > before })
	w.start(w.machines[1], false)
	w.machines[2].hangs = false
	w.until(t, "three copies", 500, w.whole)
}

// TestReplicas_PowerFailure: after a power failure everywhere the replicas still know which of them vote, though their
// states have lost that. Any two of three are enough.
func TestReplicas_PowerFailure(t *testing.T) {
	for away := range 3 {
		w := newWorld(1, "")
		w.quiet, w.idle = true, true // later entries would carry the commit index
		w.until(t, "three copies", 200, w.whole)
		for _, m := range w.machines {
			w.stop(m, true, false)
		}
		for _, m := range w.machines {
			if m != w.machines[away] {
				w.start(m, false)
			}
		}
		w.until(t, "a leader", 3*w.failover, func() bool { return w.leader() != nil })
	}
}

// TestReplicas_RemovedLeader: a leader that is removed, which an earlier leader may have begun, makes room.
func TestReplicas_RemovedLeader(t *testing.T) {
	w := steady(t)
	m := w.leader()
	w.placed[0] = [nodes]bool{}
	for _, m := range w.machines {
		m.groups[0].wanted = nil
	}
	remove := &pb.ConfChange{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: &m.groups[0].log.self}
	if err := m.groups[0].node.ProposeConfChange(remove); err != nil {
		t.Fatal(err)
	}
	w.until(t, "another leader", 3*w.failover, func() bool { return w.leader() != nil && w.leader() != m })
}

// TestSnapshot_Interrupted: a snapshot goes on after its link was broken for a moment.
func TestSnapshot_Interrupted(t *testing.T) {
	w := steady(t)
	m := w.restoring(t)
	before, parts := w.covered["snapshot"], 0
	for m.groups[0].pull != nil {
		w.separate(m, true)
		w.simulate(second * stepsPerTick)
		w.separate(m, false)
		w.simulate(second * stepsPerTick)
		parts++
	}
	if n := w.covered["snapshot"] - before; parts < 2 || n > 1 {
		t.Errorf("%d snapshots begun again in %d interruptions", n, parts)
	}
	w.until(t, "three copies", 300, w.whole)
}

// restoring returns a follower that is in the middle of a snapshot.
func (w *world) restoring(t *testing.T) *machine {
	t.Helper()
	w.simulate(4000)
	m := w.follower()
	w.stop(m, true, true)
	w.start(m, false)
	w.until(t, "a snapshot", 100, func() bool { return m.groups[0].pull != nil && m.groups[0].pull.part > 2 })
	return m
}

// TestSnapshot_OneAtATime: each needs space beside the state that it replaces, which a crowded disk has only once.
func TestSnapshot_OneAtATime(t *testing.T) {
	w := steady(t)
	w.simulate(4000)
	m := w.follower()
	w.stop(m, false, false)
	w.simulate(40000)
	w.start(m, false)
	m.core.crowded = true
	pulled := map[*group]bool{}
	w.until(t, "three copies", 2000, func() bool {
		n := 0
		for _, g := range m.groups {
			if g.pull != nil {
				n, pulled[g] = n+1, true
			}
		}
		if n > 1 {
			t.Fatalf("%d snapshots are arriving", n)
		}
		return w.whole() && len(pulled) > 1
	})
}

// TestSnapshot_Slow: a snapshot goes on after the state machine has worked with one part of it for long.
func TestSnapshot_Slow(t *testing.T) {
	w := steady(t)
	m := w.restoring(t)
	m.hangs = true
	w.simulate(3 * stalled * stepsPerTick)
	m.hangs = false
	w.until(t, "the end of the snapshot", 100, func() bool { return m.groups[0].pull == nil })
	if m.groups[0].at.index == 0 {
		t.Error("the snapshot was given up")
	}
}

// TestSnapshot_Foreign: a part of another snapshot, which comes late or from another replica, is not taken.
func TestSnapshot_Foreign(t *testing.T) {
	w := steady(t)
	m := w.restoring(t)
	g, leader := m.groups[0], w.leader()
	w.until(t, "a request", 100, func() bool { return g.pull != nil && !g.pull.working })
	announced := g.pull.announced.GetSnapshot().GetMetadata().GetIndex()
	for _, c := range leader.groups[0].at.replicas {
		index := announced
		if c.Node == leader.node {
			index--
		}
		g.step(&pb.Message{
			Type: pb.MsgSnap.Enum(), From: &c.ID, To: &g.log.self, Index: new(g.pull.part), Commit: &index,
			Snapshot: &pb.Snapshot{Data: []byte("foreign")},
		})
		if g.pull.working {
			t.Errorf("a part of node %v was taken", c.Node)
			g.pull.working = false
		}
	}
}

// TestSnapshot_Overtaken: a follower that restores a snapshot gets entries meanwhile. They wait, and those
// that the snapshot contains are not applied again. A state that is older than what was announced is
// not taken.
func TestSnapshot_Overtaken(t *testing.T) {
	w := steady(t)
	m := w.follower()
	g, leader := m.groups[0], w.leader()
	copies := leader.groups[0].at.replicas
	i := slices.IndexFunc(copies, func(c member) bool { return c.Node != m.node && c.Node != leader.node })
	other := w.machines[copies[i].Node-1]
	w.separate(other, true)
	w.simulate(10 * stepsPerTick)
	announced := position{index: g.at.index + 10, term: leader.groups[0].term}
	g.step(&pb.Message{
		Type: pb.MsgSnap.Enum(), From: &other.groups[0].log.self, To: &g.log.self,
		Term: &announced.term, Snapshot: snapshotOf(&announced),
	})
	w.separate(other, false)
	before, restored := len(m.states[0].bodies), w.covered["restore"]
	for _, j := range m.jobs[0] { // from before the announcement
		before += len(j.bodies)
	}
	w.until(t, "a snapshot", 100, func() bool {
		if g.pull != nil && w.covered["restore"] == restored && len(m.states[0].bodies) > before {
			t.Fatal("an entry is applied during Restore")
		}
		return g.pull == nil
	})
	if w.covered["restore"] == restored {
		t.Error("the snapshot was not restored")
	}
	w.simulate(10 * stepsPerTick)
	w.until(t, "three copies", 100, w.whole)
}

// TestLoad: after a start the log fits the state, whichever of the two has lost its end.
func TestLoad(t *testing.T) {
	entry := func(index, term uint64) *pb.Entry { return &pb.Entry{Index: &index, Term: &term} }
	for name, c := range map[string]struct {
		at                       position
		same                     bool
		start, last, commit, log uint64
	}{
		"state ahead of the commit index":     {at: position{index: 5, term: 2}, same: true, start: 3, last: 7, commit: 5},
		"state behind it":                     {at: position{index: 3, term: 1}, same: true, start: 3, last: 7, commit: 4},
		"state ahead of the log":              {at: position{index: 9, term: 3}, same: true, start: 9, last: 9, commit: 9},
		"restored, and the log of another":    {at: position{index: 6, term: 3}, same: true, start: 6, last: 6, commit: 6},
		"state without what the log has lost": {at: position{index: 2, term: 1}, start: 2, last: 2, commit: 2},
		"no state":                            {},
	} {
		t.Run(name, func(t *testing.T) {
			d := &memory{values: map[string][]byte{}}
			l := entries{group: 1, disk: d, at: &position{index: 3, term: 1}, self: 77, term: 2}
			l.restart(3, 1)
			l.append([]*pb.Entry{entry(4, 1), entry(5, 2), entry(6, 2), entry(7, 2)})
			l.commit = 4
			l.save()
			d.write(l.writes)
			core := newCore(config{self: 1, failover: 20, disk: d, logger: silent})
			g, err := core.load(1, c.at.encode(), 88)
			if err != nil {
				t.Fatal(err)
			}
			commit := g.node.BasicStatus().GetCommit()
			if g.log.start != c.start || g.log.last != c.last || commit != c.commit || (g.log.self == 77) != c.same {
				t.Errorf("copy %d has %d to %d, committed up to %d", g.log.self, g.log.start, g.log.last, commit)
			}
			if term := g.node.BasicStatus().GetTerm(); term < c.at.term {
				t.Errorf("the term is %d, below that of an entry", term)
			}
		})
	}
}

// TestSimulation_Repeats: a seed gives the same run each time.
func TestSimulation_Repeats(t *testing.T) {
	a, b := newWorld(3, ""), newWorld(3, "")
	a.simulate(6000)
	b.simulate(6000)
	same := maps.Equal(a.covered, b.covered) && slices.Equal(a.history[0], b.history[0])
	if !same || a.rand.Uint64() != b.rand.Uint64() {
		t.Errorf("%v\n%v", a.covered, b.covered)
	}
}

// TestTruncate_Restarts: the log stays within its limit, although no process lives long enough to fill it.
func TestTruncate_Restarts(t *testing.T) {
	longtest.Only(t)
	w := steady(t)
	m := w.follower()
	for range 100 {
		w.simulate(50 * stepsPerTick)
		w.stop(m, false, false)
		w.start(m, false)
	}
	size := 0
	l := m.groups[0].log
	m.disk.Read(l.key(1, 0), l.key(2, 0), func(_, value []byte) bool { size += len(value); return true })
	if limit := 2 * m.core.logBytes; size > limit {
		t.Errorf("the log has %d bytes, want at most %d", size, limit)
	}
}

// TestTransfer_Begins: an incarnation that begins while the leadership is to move has ended, too. It does not come back
// if the transfer fails.
func TestTransfer_Begins(t *testing.T) {
	w := steady(t)
	m := w.leader()
	g, s := m.groups[0], m.states[0]
	w.idle = true
	target := w.follower()
	w.separate(target, true)
	r := &Incarnation{}
	begun := false
	g.propose(proposal{begins: r, done: func(err error) { begun = err == nil }})
	g.transfer(target.node)
	s.leads = false
	w.until(t, "the end of the move", 3*w.failover, func() bool { return begun && s.leads })
	var results []error
	g.propose(proposal{run: r.index, body: []byte("2.old"), done: func(err error) { results = append(results, err) }})
	w.until(t, "an answer", 20, func() bool { return len(results) > 0 })
	if results[0] != ErrRefused {
		t.Errorf("a proposal of the run: %v", results[0])
	}
}

// TestLeader_Restoring: a replica that restores a snapshot does not become the leader, also if it is asked to. Its
// state may contain entries of its own term afterwards, and their proposers would get no result.
func TestLeader_Restoring(t *testing.T) {
	w := steady(t)
	m, leader := w.follower(), w.leader()
	w.idle = true
	w.simulate(20 * stepsPerTick)
	g := m.groups[0]
	announced := position{index: g.at.index + 1, term: leader.groups[0].term}
	g.step(&pb.Message{
		Type: pb.MsgSnap.Enum(), From: &leader.groups[0].log.self, To: &g.log.self,
		Term: &announced.term, Snapshot: snapshotOf(&announced),
	})
	g.step(&pb.Message{
		Type: pb.MsgTimeoutNow.Enum(), From: &leader.groups[0].log.self, To: &g.log.self, Term: &announced.term,
	})
	w.simulate(20 * stepsPerTick)
	if g.leads {
		t.Error("it leads")
	}
}

// TestSnapshot_Stale: a snapshot that an earlier leader announces is not fetched.
func TestSnapshot_Stale(t *testing.T) {
	w := steady(t)
	m, old := w.leader(), w.follower()
	g := m.groups[0]
	announced := position{index: g.at.index + 100, term: g.term - 1}
	g.step(&pb.Message{
		Type: pb.MsgSnap.Enum(), From: &old.groups[0].log.self, To: &g.log.self,
		Term: &announced.term, Snapshot: snapshotOf(&announced),
	})
	if g.pull != nil {
		t.Error("it is fetched")
	}
}

// TestSnapshot_OtherLeader: a snapshot counts also if the leadership has moved before its end.
func TestSnapshot_OtherLeader(t *testing.T) {
	w := steady(t)
	m, before := w.restoring(t), w.leader()
	g, first := m.groups[0], m.groups[0].pull
	m.hangs = true
	before.groups[0].transfer(0)
	w.until(t, "another leader", 100, func() bool { return w.leader() != nil && w.leader() != before })
	w.simulate(second * stepsPerTick)
	m.hangs = false
	w.until(t, "three copies", 500, func() bool {
		if g.pull != nil && g.pull != first {
			t.Fatalf("another snapshot is fetched, though the state has index %d", g.at.index)
		}
		return w.whole()
	})
}

// TestTruncate_StateAhead: the log is not truncated behind its end, although the state is further, because raft has
// not taken a snapshot that was restored.
func TestTruncate_StateAhead(t *testing.T) {
	w := steady(t)
	g := w.follower().groups[0]
	g.at.index += 1000
	for range 200 {
		w.simulate(5 * stepsPerTick)
		if g.log.start > g.log.last {
			t.Fatalf("the log begins behind %d and ends with %d", g.log.start, g.log.last)
		}
	}
	if g.log.start < 10 || g.log.last >= g.at.index {
		t.Errorf("the log begins behind %d and ends with %d, the state has %d", g.log.start, g.log.last, g.at.index)
	}
}

// TestSnapshot_Load: a replica that needs a snapshot becomes current, although more is written meanwhile than a log
// keeps for replicas that are away.
func TestSnapshot_Load(t *testing.T) {
	w := steady(t)
	m := w.restoring(t)
	leader, first := w.leader(), m.groups[0].pull
	load := func() {
		r := leader.states[0].run
		body := fmt.Sprintf("%d.%d %0100d", r.number, w.proposed, 0)
		w.proposed++
		leader.groups[0].propose(proposal{run: r.index, body: []byte(body), done: func(error) {}})
		w.simulate(stepsPerTick)
	}
	m.hangs = true
	for range 5 * leader.core.logBytes / 100 {
		load()
	}
	m.hangs = false
	w.until(t, "three copies", 1000, func() bool {
		load()
		if p := m.groups[0].pull; p != nil && p != first {
			t.Fatal("another snapshot is fetched")
		}
		return w.whole()
	})
	for range leader.core.logBytes / 50 {
		load()
	}
	if n := len(leader.groups[0].log.parts); n > logParts {
		t.Errorf("the log keeps %d parts, though no copy needs them", n)
	}
}

// TestFrames: long messages for one node are in frames of their own, so that others pass between them.
func TestFrames(t *testing.T) {
	c := newCore(config{self: 1})
	for i := range uint64(10) {
		data := make([]byte, maxEntry*2/3)
		c.send(2, 1, &pb.Message{Index: &i, Entries: []*pb.Entry{{Data: data}}})
	}
	next := uint64(0)
	for _, f := range c.out.frames {
		if len(f.data) > 2*maxEntry {
			t.Errorf("a frame has %d bytes", len(f.data))
		}
		for d := (&wire.Reader{Rest: f.data[checksumEnd:]}); len(d.Rest) > 0; next++ {
			d.Uvarint()
			m := &pb.Message{}
			if err := proto.Unmarshal(d.Bytes(), m); err != nil || m.GetIndex() != next {
				t.Fatalf("message %d has index %d: %v", next, m.GetIndex(), err)
			}
		}
	}
	if next != 10 {
		t.Errorf("%d messages", next)
	}
}

// TestSnapshot_LaterTerm: raft does not get a state of a later term than its own. It would confirm entries to an
// earlier leader that this replica does not have.
func TestSnapshot_LaterTerm(t *testing.T) {
	w := steady(t)
	g := w.restoring(t).groups[0]
	at := w.leader().groups[0].at
	at.index, at.term = at.index+1000, at.term+5
	if err := g.restored(true, at.encode(), nil); err != nil {
		t.Fatal(err)
	}
	g.ready()
	if g.log.last >= at.index {
		t.Errorf("the log ends with %d in term %d", g.log.last, g.log.term)
	}
}

// TestSuspend: the others go on without a replica that takes no entries. On a machine with little space, logs are cut,
// and no snapshot begins.
func TestSuspend(t *testing.T) {
	w := steady(t)
	leader, m := w.leader(), w.follower()
	m.full, leader.low = true, true
	w.until(t, "the copy is suspended", 2, func() bool { return m.groups[0].suspended })
	had, acked := m.groups[0].log.last, w.acked[0]
	w.until(t, "the others have deleted what it needs", 2000, func() bool { return leader.groups[0].log.start > had })
	if last := m.groups[0].log.last; last > had+1 {
		t.Errorf("a suspended copy has taken the entries behind %d up to %d", had, last)
	}
	if w.acked[0] <= acked {
		t.Error("nothing was acknowledged meanwhile")
	}
	m.full, m.low = false, true
	w.until(t, "a snapshot is announced", 300, func() bool { return len(leader.groups[0].asked) > 0 })
	if m.groups[0].pull != nil {
		t.Error("a snapshot comes to a machine with little space")
	}
	m.low = false
	w.until(t, "its copy is current", 1000, func() bool { return complete(leader.groups[0].status()) })
}

// TestCut: a log that was kept for a replica that lags is cut when space becomes little, without further entries.
func TestCut(t *testing.T) {
	w := steady(t)
	leader, m := w.leader(), w.follower()
	m.full = true
	w.until(t, "a long log", 2000, func() bool { return len(leader.groups[0].log.parts) > 2*logParts })
	w.idle, leader.low = true, true
	w.until(t, "it is cut", 20, func() bool { return len(leader.groups[0].log.parts) <= logParts })
}

// TestCut_ShortDisk: a log gives way before the disk is so low that the store refuses messages.
func TestCut_ShortDisk(t *testing.T) {
	w := steady(t)
	m := w.follower()
	w.until(t, "a full log", 2000, func() bool { return len(m.groups[0].log.parts) == logParts })
	w.idle, m.short = true, true
	w.until(t, "it is cut", 20, func() bool { return len(m.groups[0].log.parts) <= fewParts })
}

// TestCut_NearlyLowDisk: the log for a replica that lags survives a short disk, but gives way before that is low.
func TestCut_NearlyLowDisk(t *testing.T) {
	w := steady(t)
	leader, m := w.leader(), w.follower()
	m.full, leader.short = true, true
	w.until(t, "a long log", 2000, func() bool { return len(leader.groups[0].log.parts) > 2*logParts })
	leader.core.nearlyLow = true
	w.until(t, "it is cut", 20, func() bool { return len(leader.groups[0].log.parts) <= fewParts })
	m.full, leader.core.nearlyLow = false, false
	w.until(t, "the replica is current", 1000, w.whole)
}

// TestInflight_LargeEntries: what is under way to a replica that does not answer is limited in bytes, not only in messages.
func TestInflight_LargeEntries(t *testing.T) {
	const size = 2 * maxEntry
	w := steady(t)
	leader, m := w.leader(), w.follower()
	g, r := leader.groups[0], leader.states[0].run
	leader.states[0].run, w.idle = nil, true // no other proposals
	w.simulate(5 * stepsPerTick)
	w.separate(m, true)
	committed := 0
	for i := range 6 {
		body := append(fmt.Appendf(nil, "%d.%d ", r.number, w.proposed+i), make([]byte, size)...)
		g.propose(proposal{run: r.index, body: body, done: func(error) { committed++ }})
	}
	w.until(t, "the others commit", 40, func() bool { return committed == 6 })
	p := g.node.Status().Progress[m.groups[0].log.self]
	if sent, want := p.Next-1-p.Match, uint64(maxInflight/size); sent != want {
		t.Errorf("%d entries are under way, want %d", sent, want)
	}
}
