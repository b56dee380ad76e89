package raftlog

import (
	"maps"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
)

// backup copies the disk of a machine. restore stops the machine, and puts the copy back.
func (w *world) backup(m *machine) (restore func()) {
	disk := &memory{slices.Clone(m.disk.keys), maps.Clone(m.disk.values)}
	var states []stored
	for _, s := range m.states {
		states = append(states, stored{slices.Clone(s.bodies), s.mark})
	}
	return func() {
		if w.spoiled = true; m.core != nil {
			w.stop(m, false, false)
		}
		m.disk = disk
		for i, s := range m.states {
			s.stored, s.synced = states[i], states[i]
		}
	}
}

// trio returns the leader and the followers of the first group.
func (w *world) trio() (a, b, c *machine) {
	a, b = w.leader(), w.follower()
	i := slices.IndexFunc(w.machines[:3], func(m *machine) bool { return m != a && m != b })
	return a, b, w.machines[i]
}

func (w *world) seconds(n int) { w.simulate(n * second * stepsPerTick) }

// writes waits until the first group has acknowledged something more.
func (w *world) writes(t *testing.T) {
	t.Helper()
	before := w.acked[0]
	w.until(t, "an acknowledgement", 400, func() bool { return w.acked[0] > before+5 })
}

// TestRollback_Replaced: a follower that was rolled back notices it, and the leader lets it be replaced.
func TestRollback_Replaced(t *testing.T) {
	w := steady(t)
	m := w.follower()
	restore := w.backup(m)
	w.seconds(2)
	restore()
	w.start(m, false)
	w.until(t, "the permission", 50, m.groups[0].replaceable)
	w.stop(m, false, false)
	w.start(m, false)
	if got := m.groups[0].status().Health; got != RolledBack {
		t.Errorf("after a restart its health is %d", got)
	}
	w.writes(t)
}

// TestRollback_NoVote: writes are on the leader and on one follower. That follower is rolled back while the leader is
// away. It must not elect a replica that lacks the writes, whichever of the two has the longer log.
func TestRollback_NoVote(t *testing.T) {
	for _, restarts := range []int{0, 1, 3} {
		w := steady(t)
		a, b, c := w.trio()
		restore := w.backup(c)
		w.seconds(2)
		w.stop(b, false, false)
		w.writes(t)
		w.stop(a, false, false)
		restore()
		for range restarts { // before it meets a witness
			w.start(c, false)
			w.seconds(1)
			w.stop(c, false, false)
		}
		w.start(c, false)
		w.start(b, false)
		w.seconds(30)
		if m := w.leader(); m != nil {
			t.Fatalf("node %v leads without the acknowledged writes: %v", m.node, w.wrong)
		}
		w.start(a, false)
		w.writes(t)
	}
}

// TestRollback_CatchingUp: a replica that has elected the newest log after its rollback elects no other until it has
// caught up with it.
func TestRollback_CatchingUp(t *testing.T) {
	reached := 0
	for seed := range uint64(10) {
		if loseLeaderWhileCatchingUp(t, steadyFrom(t, seed)) {
			reached++
		}
	}
	if reached == 0 {
		t.Fatal("the replica never took part in the election")
	}
}

// loseLeaderWhileCatchingUp returns false if the two other replicas have elected a leader on their own.
func loseLeaderWhileCatchingUp(t *testing.T, w *world) bool {
	t.Helper()
	a, b, c := w.trio()
	restore := w.backup(c)
	w.seconds(2)
	w.stop(b, false, false)
	w.writes(t)
	w.stop(a, false, false)
	restore()
	w.start(b, false)
	w.start(c, false)
	w.seconds(2)
	w.start(a, false)
	for range 300 * stepsPerTick {
		w.step = 1 // no tick, which would end the suspension
		b.groups[0].suspended, c.groups[0].suspended = true, true
		if w.simulate(1); w.rand.IntN(stepsPerTick) == 0 {
			for _, m := range w.machines {
				m.core.tick(false)
			}
		}
		if c.groups[0].leader == a.groups[0].log.self {
			break
		}
	}
	if c.groups[0].leader == 0 {
		if !a.groups[0].leads && b.groups[0].leader == 0 {
			t.Fatal("there is no leader")
		}
		return false
	}
	w.stop(a, false, false)
	w.seconds(30)
	if m := w.leader(); m != nil || len(w.wrong) > 0 {
		t.Fatalf("there is a leader without the acknowledged writes: %v", w.wrong)
	}
	return true
}

// TestRollback_Most: after two of three machines were rolled back, the third leads, and nothing is lost.
func TestRollback_Most(t *testing.T) {
	w := steady(t)
	a, b, c := w.trio()
	first, second := w.backup(a), w.backup(b)
	w.seconds(2)
	w.idle = true
	w.seconds(1)
	first()
	second()
	w.start(a, false)
	w.start(b, false)
	w.idle = false
	w.writes(t)
	if w.leader() != c {
		t.Errorf("node %v leads, want %v", w.leader().node, c.node)
	}
}

// replace gives a machine an empty disk, and waits until its new replicas are voters.
func (w *world) replace(t *testing.T, m *machine) {
	t.Helper()
	w.stop(m, true, true)
	w.start(m, false)
	w.until(t, "the new replicas", 400, w.whole)
}

// move replaces the replica of the first group on a follower by one on the fourth machine, which it returns.
func (w *world) move(t *testing.T, from *machine) *machine {
	t.Helper()
	to := w.machines[3]
	w.placed[0][from.node-1], w.placed[0][to.node-1] = false, true
	w.until(t, "the move", 400, func() bool { return w.whole() && w.leader().groups[0].at.find(from.groups[0].log.self) < 0 })
	return to
}

// elect transfers the leadership of the first group to a machine.
func (w *world) elect(t *testing.T, m *machine) {
	t.Helper()
	w.leader().groups[0].transfer(m.node)
	w.until(t, "the transfer", 100, func() bool { return w.leader() == m })
	w.seconds(2)
}

// configurationChanges put a new replica in place of that of a follower, and return its machine.
var configurationChanges = map[string]func(*world, *testing.T, *machine) *machine{
	"replaced": func(w *world, t *testing.T, m *machine) *machine { w.replace(t, m); return m },
	"moved":    (*world).move,
}

// TestRollback_UnknownLeader: a replica is replaced although the leader has joined after its backup, but not while the
// leader has no quorum without it.
func TestRollback_UnknownLeader(t *testing.T) {
	for name, change := range configurationChanges {
		t.Run(name, func(t *testing.T) {
			w := steady(t)
			a, b, c := w.trio()
			restore := w.backup(b)
			leader := change(w, t, c)
			w.elect(t, leader)
			restore()
			w.separate(a, true)
			w.seconds(2)
			w.start(b, false)
			for range 100 {
				if w.simulate(stepsPerTick); b.groups[0].replaceable() {
					t.Fatal("it may be replaced although the others have no quorum")
				}
			}
			restore()
			w.separate(a, false)
			w.writes(t)
			w.seconds(2)
			if w.leader() == a {
				w.elect(t, leader)
			}
			w.start(b, false)
			w.until(t, "the permission", 50, b.groups[0].replaceable)
		})
	}
}

// TestRollback_OnlyVoter: a replica that is rolled back to the time when it was the only one of its group is replaced.
func TestRollback_OnlyVoter(t *testing.T) {
	w := newWorld(1, "")
	w.quiet = true
	m := w.machines[0]
	restore := w.backup(m)
	w.until(t, "three replicas", 200, w.whole)
	w.elect(t, w.machines[1])
	restore()
	w.idle = true
	w.start(m, false)
	m.groups[0].campaignIn = 2 * second // it hears the others first
	w.until(t, "the permission", 50, m.groups[0].replaceable)
}

// TestRollback_MostUnknownVoter: two replicas that were rolled back elect the third, although it has joined after their
// backups.
func TestRollback_MostUnknownVoter(t *testing.T) {
	for name, change := range configurationChanges {
		t.Run(name, func(t *testing.T) {
			w := steady(t)
			a, b, c := w.trio()
			first, second := w.backup(a), w.backup(b)
			third := change(w, t, c)
			w.idle = true
			w.seconds(2)
			first()
			second()
			for _, m := range []*machine{a, b} { // one at a time, or they could elect each other before they know
				w.start(m, false)
				w.until(t, "the rollback is noticed", 50, func() bool { return m.groups[0].status().Health == RolledBack })
			}
			w.idle = false
			w.writes(t)
			if w.leader() != third {
				t.Errorf("node %v leads, want %v", w.leader().node, third.node)
			}
		})
	}
}

// TestRollback_UnknownVoterAway: writes are only on a replica that the rolled-back one does not know, and that is away.
// Hearing all the voters that it knows is no reason to vote.
func TestRollback_UnknownVoterAway(t *testing.T) {
	w := steady(t)
	a, b, c := w.trio()
	restore := w.backup(b)
	d := w.move(t, c) // c keeps its removed replica
	w.elect(t, d)
	w.stop(a, false, false)
	w.writes(t)
	w.stop(d, false, false)
	restore()
	w.start(a, false)
	w.start(b, false)
	w.seconds(30)
	if m := w.leader(); m != nil || len(w.wrong) > 0 {
		t.Fatalf("there is a leader without the acknowledged writes: %v", w.wrong)
	}
	w.start(d, false)
	w.writes(t)
}

// TestRollback_All: a cluster that is restored from backups of different times continues from the newest.
func TestRollback_All(t *testing.T) {
	w := steady(t)
	var restores []func()
	var acked int
	for _, m := range w.machines {
		w.seconds(2)
		restores = append(restores, w.backup(m))
		if m.node == 3 {
			acked = len(m.states[0].bodies)
		}
	}
	for _, restore := range restores {
		restore()
	}
	w.acked, w.history, w.answered = [groups]int{acked}, [groups][]string{}, [groups]map[uint64]int{{}, {}}
	w.idle = true
	for i := range groups {
		w.history[i] = slices.Clone(w.machines[2].states[i].bodies)
	}
	for _, m := range w.machines {
		w.start(m, false)
	}
	w.until(t, "a leader", 300, func() bool { return w.leader() != nil })
}

// TestRollback_Heartbeat: a leader that sends no audits reveals a rollback by its commit index.
func TestRollback_Heartbeat(t *testing.T) {
	g := steady(t).follower().groups[0]
	g.step(&pb.Message{Type: pb.MsgHeartbeat.Enum(), From: &g.leader, To: &g.log.self, Term: new(g.log.term), Commit: new(g.log.last + 1)})
	if got := g.status().Health; got != RolledBack {
		t.Errorf("its health is %d", got)
	}
}

// TestDiverged: a replica does not follow a leader that has other entries than it has committed.
func TestDiverged(t *testing.T) {
	g := steady(t).follower().groups[0]
	term := g.log.term + 1
	g.step(&pb.Message{Type: pb.MsgApp.Enum(), From: &g.leader, To: &g.log.self, Term: &term, Index: new(g.log.commit - 1),
		Entries: []*pb.Entry{{Index: new(g.log.commit), Term: &term}}})
	if got := g.status().Health; got != Diverged {
		t.Errorf("its health is %d", got)
	}
}

// TestDamaged_OneAtATime: of two damaged replicas one may be replaced, and none while a third is away.
func TestDamaged_OneAtATime(t *testing.T) {
	w := steady(t)
	_, b, c := w.trio()
	w.spoiled = true
	w.separate(c, true)
	w.seconds(2)
	b.groups[0].audit.damaged = true
	w.seconds(3)
	if b.groups[0].replaceable() {
		t.Error("a replica may be replaced although the quorum needs it")
	}
	c.groups[0].audit.damaged = true
	w.separate(c, false)
	w.until(t, "a permission", 300, func() bool { return b.groups[0].replaceable() || c.groups[0].replaceable() })
	w.seconds(5)
	if b.groups[0].replaceable() == c.groups[0].replaceable() {
		t.Error("both replicas may be replaced, or none")
	}
}

// TestFrame_Checksum: a changed bit anywhere in a frame is noticed.
func TestFrame_Checksum(t *testing.T) {
	c := newCore(config{self: 1})
	c.send(2, 1, &pb.Message{Entries: []*pb.Entry{{Data: []byte("payload")}}})
	frame := c.out.frames[0].data
	seal(frame)
	if err := c.receive(2, frame); err != nil || !intact(frame) {
		t.Fatalf("an intact frame is refused: %v", err)
	}
	for i := range frame {
		frame[i] ^= 1
		if err := new(Log).Receive(2, frame); err == nil {
			t.Errorf("a changed bit in byte %d is not noticed", i)
		}
		frame[i] ^= 1
	}
}
