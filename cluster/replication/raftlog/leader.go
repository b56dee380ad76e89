package raftlog

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/lunemq/lunemq/cluster/membership"
)

// leaderState is the state of a replica that leads its group. It is reset with each term.
type leaderState struct {
	leads         bool
	term          uint64
	inherited     uint64          // the commit index at the election
	vacated       int             // tick of the last message of the previous leader
	caughtUp      bool            // all earlier entries are applied, and an incarnation may begin
	run           uint64          // the incarnation that may propose; 0 = none
	changing      bool            // a change of replicas is not applied yet, or may be in the log
	changed       int             // tick of the latest change
	waiting       []proposal      // for the next entry
	sent          [][]proposal    // of each entry that is not committed yet
	transferring  bool            // the leadership is being transferred: nothing is accepted
	target        membership.Node // of the transfer; 0 = the replica with the longest log
	evicted       uint64          // the replica that may be replaced now; 0 = none
	transferAsked bool            // raft was asked for it; until then entries are under way
	probing       bool            // a heartbeat was answered in this turn: an empty append may be how raft finds lost entries
	lastAtBeat    uint64          // the end of the log at the last beat
	settled       bool            // at that beat it was unchanged, all replicas had it, and none was to be added or removed

	answered map[uint64]time.Duration // by replica: core.uptime of the latest heartbeat that it has answered
}

// proposal waits for its result.
type proposal struct {
	run     uint64
	body    []byte
	begins  *Incarnation // the incarnation that it begins, nil = it belongs to run
	done    func(error)
	refused []func(error) // of later proposals that were refused, to be answered after this one
}

// maxInFlight is the greatest number of entries that are not committed, and of jobs that are not done. Proposals that
// arrive meanwhile form the next entry.
const maxInFlight = 2

// propose adds a proposal, or refuses it. Results come in the order of the calls.
func (g *group) propose(p proposal) {
	last := len(g.sent) - 1
	switch {
	case g.caughtUp && !g.transferring && (p.begins != nil || p.run == g.run && p.run != 0):
		g.waiting = append(g.waiting, p)
	case len(g.waiting) > 0:
		before := &g.waiting[len(g.waiting)-1]
		before.refused = append(before.refused, p.done)
	case last >= 0:
		before := &g.sent[last][len(g.sent[last])-1]
		before.refused = append(before.refused, p.done)
	default:
		j := job{g: g}
		j.answer([]proposal{p}, ErrRefused)
		g.core.out.jobs = append(g.core.out.jobs, j)
	}
}

// submit passes the waiting proposals to raft.
func (g *group) submit() {
	for len(g.waiting) > 0 && len(g.sent) < maxInFlight && len(g.applying) < maxInFlight {
		entry, n := encodeEntry(g.waiting)
		if g.node.Propose(entry) != nil {
			return // the leadership was lost; recordLeader will answer
		}
		g.sent = append(g.sent, g.waiting[:n:n])
		g.waiting = g.waiting[n:]
		if len(g.waiting) == 0 {
			g.waiting = nil // or it would hold the bodies in its array
		}
	}
	if g.transferring && !g.transferAsked && len(g.waiting)+len(g.sent) == 0 {
		g.transferNow()
	}
}

// onlyCommitIndex reports whether all that a message tells a follower is the commit index. The next append or heartbeat has that too.
func (g *group) onlyCommitIndex(m *pb.Message) (only bool) {
	if m.GetType() != pb.MsgApp || len(m.GetEntries()) > 0 || g.probing || !g.caughtUp || g.changing || g.transferring {
		return false
	}
	g.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		only = only || id == m.GetTo() && p.State == tracker.StateReplicate
	})
	return only
}

// resign answers all proposals after the leadership was lost.
func (g *group) resign() {
	j := job{g: g}
	for _, list := range g.sent {
		j.answer(list, ErrUnknown)
	}
	j.answer(g.waiting, ErrRefused)
	if g.caughtUp {
		j.lead = leadLost
	}
	g.leaderState = leaderState{}
	g.core.out.jobs = append(g.core.out.jobs, j)
}

// transfer ends the incarnation. The leadership moves when its last entry is applied.
func (g *group) transfer(to membership.Node) {
	if g.caughtUp && !g.transferring {
		g.run, g.transferring, g.target, g.transferAsked = 0, true, to, false
		g.vacated = g.core.now // if the transfer fails, this replica succeeds itself
	}
}

// transferNow asks raft to give the leadership to the target, or to the healthiest voter with the longest log.
func (g *group) transferNow() {
	var to, most uint64
	for id, p := range g.node.Status().Progress {
		i := g.at.find(id)
		if id == g.log.self || i < 0 || !g.at.replicas[i].voter || !g.active(id) || g.health(id) > Damaged {
			continue
		}
		if g.target != 0 && g.at.replicas[i].Node != g.target {
			continue
		}
		if p.Match == 0 {
			continue
		}
		if to == 0 || cmp.Or(cmp.Compare(g.health(to), g.health(id)), cmp.Compare(p.Match, most), cmp.Compare(to, id)) > 0 {
			to, most = id, p.Match
		}
	}
	g.transferAsked = true
	if to != 0 {
		g.node.TransferLeader(to)
	} else {
		g.abortTransfer()
	}
}

// abortTransfer ends a transfer that has failed. The state machine may begin the next incarnation.
func (g *group) abortTransfer() {
	g.transferring, g.transferAsked = false, false
	g.core.out.jobs = append(g.core.out.jobs, job{g: g, lead: leadNow})
}

// active reports whether a replica has sent a message within a second.
func (g *group) active(id uint64) bool {
	c, known := g.contacts[id]
	return id == g.log.self || known && g.core.now-c.last <= second
}

// needed returns the index behind which an active replica still needs entries from this one. With little room on this
// disk it needs a snapshot instead.
func (g *group) needed() uint64 {
	index := g.log.last
	if g.core.low || g.core.nearlyLow {
		return index
	}
	for id, p := range g.node.Status().Progress { // none unless this replica leads
		switch {
		case !g.active(id):
		case p.State == tracker.StateSnapshot:
			index = min(index, p.PendingSnapshot)
		default:
			index = min(index, p.Match)
		}
	}
	return index
}

// current reports whether a replica has all entries but perhaps the latest, and knows the group's replicas. The next
// heartbeat tells it of a change.
func (g *group) current(p tracker.Progress) bool {
	return !g.changing && g.core.now-g.changed > second &&
		p.State == tracker.StateReplicate && p.Match+2*maxInFlight >= g.at.index
}

// status returns the group as this replica knows it.
func (g *group) status() Status {
	s := Status{Self: Replica{g.log.self, g.core.self}, Incarnation: g.at.incarnation, Changed: g.at.changed}
	s.Health, s.Replaceable, s.Stopped = g.health(g.log.self), g.replaceable(), g.audit.stopped
	progress := g.node.Status().Progress // nil unless this replica leads
	for _, c := range g.at.replicas {
		p, leads := progress[c.ID]
		if c.ID == g.leader {
			s.Leader = c.Node
		}
		if leads {
			s.Lag = max(s.Lag, g.log.commit-min(g.log.commit, cmp.Or(p.Match, g.inherited)))
			s.SincePredecessor = time.Duration(g.core.now-g.vacated) * tick
		}
		s.Replicas = append(s.Replicas, ReplicaStatus{c.Replica, c.voter, leads && g.active(c.ID), leads && g.current(p),
			g.health(c.ID)})
	}
	return s
}

// hearsQuorum reports whether a quorum of voters has sent a message recently. It turns false one heartbeat before they
// would elect another leader.
func (g *group) hearsQuorum() bool {
	voters, heard := 0, 0
	for _, c := range g.at.replicas {
		if !c.voter {
			continue
		}
		voters++
		if x, known := g.contacts[c.ID]; c.ID == g.log.self || known && g.core.now-x.last < g.core.failover-heartbeat {
			heard++
		}
	}
	return 2*heard > voters
}

// stepDown gives up the leadership. Raft has no call for that, and its own quorum check takes up to two election
// timeouts, so its clock is advanced by that much.
func (g *group) stepDown() {
	for i := 0; i < 2*g.core.failover && g.node.BasicStatus().RaftState == raft.StateLeader; i++ {
		g.node.Tick()
	}
}

// minIdleFailover is the least failover timeout, in ticks, with which idle groups send fewer heartbeats.
const minIdleFailover = 6 * auditEvery

// leaderIdle reports whether the group that this replica leads needs only one heartbeat per beat.
func (g *group) leaderIdle() bool {
	return g.settled && g.log.last == g.lastAtBeat && !g.transferring
}

// tickHeartbeat advances raft's clock, which sends the heartbeats. Those of an idle group travel with the audits.
// Followers count the failover timeout from the last message, so they replace a failed leader no later.
func (g *group) tickHeartbeat() {
	if g.core.beat {
		g.settled = g.log.last == g.lastAtBeat && g.core.failover >= minIdleFailover && g.complete()
		g.lastAtBeat = g.log.last
	}
	switch {
	case !g.leaderIdle():
		g.node.Tick()
	case g.core.beat:
		for range heartbeat {
			g.node.Tick()
		}
	}
}

// complete reports whether the group has the wanted replicas, and all are active and have the whole log.
func (g *group) complete() bool {
	ok := g.caughtUp && !g.changing && g.core.now-g.changed > second
	g.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		ok = ok && g.active(id) && p.Match == g.log.last
	})
	return ok && (len(g.wanted) == 0 || g.nextChange() == nil)
}

// tickLeader steps down without a quorum, ends a transfer that takes too long, and does the next step towards the
// wanted replicas.
func (g *group) tickLeader() {
	if g.caughtUp && !g.hearsQuorum() { // until then g.at may have an earlier set of voters
		g.stepDown()
		return
	}
	if g.transferring {
		if g.transferAsked && g.node.BasicStatus().LeadTransferee == raft.None {
			g.abortTransfer()
		}
		return
	}
	if g.leaderIdle() || g.changing || g.core.now-g.changed <= second || len(g.wanted) == 0 {
		return
	}
	if cc := g.nextChange(); cc != nil && g.survives(cc) {
		g.changing = g.node.ProposeConfChange(cc) == nil
	}
}

// nextChange returns the next step towards the wanted replicas, nil if there is none. Each step is decided after the
// one before was applied.
//
// A dead replica is removed before another is added. Otherwise three of four voters would be needed while one is dead,
// and the next restart would stop the group. One that is alive is removed last.
//
// A group with one voter gets the second only when no other replica is being filled. Two voters stop if either is away,
// and filling may take long.
func (g *group) nextChange() *pb.ConfChange {
	progress := g.node.Status().Progress
	step := func(kind pb.ConfChangeType, c Replica) *pb.ConfChange {
		return &pb.ConfChange{Type: &kind, NodeId: &c.ID, Context: binary.BigEndian.AppendUint64(nil, uint64(c.Node))}
	}
	var surplus *pb.ConfChange
	for _, c := range g.at.replicas {
		if slices.Contains(g.wanted, c.Replica) || c.ID == g.log.self {
			continue
		}
		replaced := slices.ContainsFunc(g.wanted, func(w Replica) bool { return w.Node == c.Node })
		surplus = step(pb.ConfChangeRemoveNode, c.Replica)
		if replaced || !g.active(c.ID) {
			return surplus
		}
	}
	var ready *pb.ConfChange
	voters, filling, complete := 0, false, true
	for _, c := range g.at.replicas {
		if c.voter {
			voters++
		}
	}
	for _, c := range g.wanted {
		i := g.at.find(c.ID)
		switch {
		case i < 0:
			return step(pb.ConfChangeAddLearnerNode, c)
		case g.at.replicas[i].voter:
		case g.current(progress[c.ID]):
			ready = step(pb.ConfChangeAddNode, c)
		default:
			complete, filling = false, filling || g.active(c.ID)
		}
	}
	switch {
	case ready != nil && (voters > 1 || !filling):
		return ready
	case ready == nil && complete:
		return surplus
	}
	return nil
}

// survives reports whether a quorum of the voters is active after a change.
func (g *group) survives(cc *pb.ConfChange) bool {
	next := g.at
	next.change(cc)
	voters, active := 0, 0
	for _, c := range next.replicas {
		if c.voter {
			voters++
			if g.active(c.ID) {
				active++
			}
		}
	}
	return 2*active > voters
}
