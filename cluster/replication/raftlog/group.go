package raftlog

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Times in ticks of a tenth of a second.
const (
	heartbeat = 2 // an idle leader sends one every auditEvery ticks
	second    = 10
	retry     = 5   // greatest random pause between two attempts to be elected
	stalled   = 100 // after so long without progress a snapshot is given up
)

// group is this machine's replica of a group.
type group struct {
	core *core
	id   membership.Node
	node *raft.RawNode
	log  entries
	at   position // what the state machine has, or will have after the jobs so far

	leader     uint64 // 0 = unknown
	lastLeader uint64 // the last that was known
	campaignIn int    // ticks until this replica stands for election while there is no leader
	contacts   map[uint64]contact
	applying   []*pb.Message  // entries that the state machine has been given and not confirmed, in order
	pull       *pull          // the snapshot that arrives; nil = none
	postponed  *pb.Message    // the announcement of a snapshot that waits for that of another group
	asked      map[uint64]int // by replica: when it last asked for a part of a snapshot
	wanted     []Replica      // the replicas that the group is to have; none = those it has
	suspended  bool           // this replica takes no entries while it follows
	audit      audit
	leaderState
}

// contact is what the messages of another replica show.
type contact struct {
	node membership.Node
	last int // tick of the latest message
}

// ready adds the group's work to the output.
func (g *group) ready() {
	g.submit()
	if g.node.HasReady() {
		g.handle(g.node.Ready())
	}
	g.flushAudit()
	g.core.out.writes = append(g.core.out.writes, g.log.writes...)
	g.log.writes = nil
}

// handle distributes what raft wants to write, send and apply.
func (g *group) handle(r raft.Ready) {
	if h := r.HardState; h != nil {
		g.log.term, g.log.vote, g.log.commit = h.GetTerm(), h.GetVote(), h.GetCommit()
	}
	if !raft.IsEmptySnap(r.Snapshot) {
		g.log.restart(r.Snapshot.GetMetadata().GetIndex(), r.Snapshot.GetMetadata().GetTerm())
	}
	if len(r.Entries) > 0 {
		g.log.append(r.Entries)
	}
	if r.MustSync { // the commit index alone is not worth an fsync
		g.log.save()
		g.audit.written = true
	}
	for _, m := range r.Messages {
		switch m.GetType() {
		case pb.MsgStorageAppend:
			for _, m := range m.GetResponses() {
				g.core.after = append(g.core.after, response{g, m})
			}
		case pb.MsgStorageApply:
			g.apply(m)
		default:
			if !g.onlyCommitIndex(m) {
				g.send(m)
			}
		}
	}
	g.probing = false
	if r.SoftState != nil {
		g.recordLeader(r.SoftState)
	}
}

// send sends a message to another replica.
func (g *group) send(m *pb.Message) {
	to := g.contacts[m.GetTo()].node
	if i := g.at.find(m.GetTo()); i >= 0 {
		to = g.at.replicas[i].Node
	}
	if m.GetType() == pb.MsgSnap {
		g.asked[m.GetTo()] = g.core.now
	}
	if to == 0 {
		return
	}
	switch m.GetType() {
	case pb.MsgPreVote, pb.MsgVote, pb.MsgPreVoteResp, pb.MsgVoteResp: // no election without the evidence
		g.core.send(to, g.id, g.auditFor(m.GetTo(), stamp{}))
	case pb.MsgHeartbeat:
		g.stampHeartbeat(m)
	}
	g.core.send(to, g.id, m)
}

// step takes a message from another replica.
func (g *group) step(m *pb.Message) {
	if !g.admit(m) {
		return
	}
	switch m.GetType() {
	case pb.MsgPreVote, pb.MsgVote:
		if m.GetFrom() == g.leader { // it was restarted; raft would ignore it as long as it counts as leader
			g.forgetLeader()
		}
	case pb.MsgTimeoutNow:
		if g.pull != nil { // the snapshot may contain entries of the term in which this replica would lead
			return
		}
	case pb.MsgApp:
		if g.suspended { // as if it was lost: the leader sends it again
			return
		}
	case pb.MsgVoteResp, pb.MsgPreVoteResp, pb.MsgAppResp, pb.MsgHeartbeat:
	case pb.MsgHeartbeatResp:
		g.recordResponse(m)
		g.probing = true
	case pb.MsgSnap:
		g.stepSnapshot(m)
		return
	case pb.MsgSnapStatus:
		g.serveSnapshot(m)
		return
	default:
		return
	}
	_ = g.node.Step(m) // an error means that the message is not for this replica now
}

// cutLog deletes the parts of the log that are not kept for other replicas.
func (g *group) cutLog() {
	keep := logParts
	if g.core.short {
		keep = fewParts
	}
	g.log.cut(keep, g.needed())
}

// tick advances the time. Raft's own clock runs only while this replica leads. Followers decide here when to stand for
// election, with a random source that a test can repeat.
func (g *group) tick() {
	g.tickSnapshots()
	g.tickAudit()
	if g.core.low || g.core.short {
		g.cutLog()
	}
	if g.leads {
		g.tickHeartbeat()
		g.tickLeader()
		return
	}
	if g.leader != 0 {
		c := g.contacts[g.leader]
		since, refused := g.core.refused[c.node]
		if g.core.now-c.last >= g.core.failover || refused && g.core.now-since >= second {
			g.forgetLeader()
		}
		return
	}
	g.campaignIn--
	if g.campaignIn > 0 {
		return
	}
	g.campaignIn = retry + g.core.rand.IntN(retry)
	if i := g.at.find(g.log.self); i >= 0 && g.at.replicas[i].voter && g.pull == nil && g.mayCampaign() {
		_ = g.node.Campaign()
	}
}

// idle reports whether nothing is due before the next beat, unless there is an input.
func (g *group) idle() bool {
	switch {
	case g.leader == 0 || g.pull != nil || g.postponed != nil || len(g.asked) > 0:
		return false
	case g.leads:
		return g.leaderIdle()
	}
	c := g.contacts[g.leader]
	_, refused := g.core.refused[c.node]
	return !refused && g.core.now+auditEvery-c.last < g.core.failover
}

// forgetLeader gives up the leader. Otherwise this replica would refuse its vote to others for a while.
func (g *group) forgetLeader() {
	_ = g.node.ForgetLeader()
	g.leader, g.campaignIn = 0, g.core.rand.IntN(retry)
}

// recordLeader records a change of the leader.
func (g *group) recordLeader(s *raft.SoftState) {
	vacated := g.core.now
	if g.lastLeader != 0 && g.lastLeader != g.log.self {
		vacated = g.contacts[g.lastLeader].last
	}
	g.leader = s.Lead
	if g.leader != 0 {
		g.lastLeader = g.leader
		c := g.contacts[g.leader]
		g.contacts[g.leader] = contact{c.node, g.core.now}
	}
	switch leads := s.RaftState == raft.StateLeader; {
	case leads && !g.leads:
		g.leaderState = leaderState{leads: true, term: g.log.term, changing: true, answered: map[uint64]time.Duration{},
			inherited: g.log.commit, vacated: vacated}
		g.reinstate()
	case !leads && g.leads:
		g.resign()
	}
}

// apply gives committed entries to the state machine. They are on this disk already.
func (g *group) apply(m *pb.Message) {
	if g.pull != nil {
		g.pull.held = append(g.pull.held, m)
		return
	}
	j := job{g: g, lazy: !g.leads}
	for _, e := range m.GetEntries() {
		if e.GetType() == pb.EntryConfChange {
			j.lazy = false // raft does not stand for election before it is applied
			cc := &pb.ConfChange{}
			if err := proto.Unmarshal(e.GetData(), cc); err != nil {
				panic(wrap(g.id, err))
			}
			g.node.ApplyConfChange(cc)
			g.log.save() // raft goes by the replicas as of the commit index, so a restart must not lower that
			if e.GetIndex() > g.at.index {
				g.at.change(cc)
				g.at.changed = e.GetIndex()
			}
		} else if e.GetIndex() > g.at.index { // else it is part of a restored snapshot
			g.take(e, &j)
		}
		if e.GetIndex() > g.at.index {
			g.at.index, g.at.term = e.GetIndex(), e.GetTerm()
		}
	}
	j.mark = g.at.encode()
	j.sync = g.log.sinceSync >= g.core.logBytes/logParts
	if j.sync {
		g.log.sinceSync = 0
	}
	g.applying = append(g.applying, m)
	g.core.out.jobs = append(g.core.out.jobs, j)
}

// take adds the content of an entry to a job.
func (g *group) take(e *pb.Entry, j *job) {
	own := g.leads && e.GetTerm() == g.term // the entries of a term are those that its leader has proposed
	if len(e.GetData()) == 0 {
		if own && !g.caughtUp { // the first of the term: all that was committed before is applied
			g.caughtUp, j.lead = true, leadNow
		}
		return
	}
	var list []proposal
	if own {
		list = g.sent[0]
		g.sent = slices.Delete(g.sent, 0, 1)
	}
	d := newReader(e.GetData())
	kind, value := d.Uvarint(), d.Uvarint()
	switch {
	case kind == kindBegin:
		g.at.run, g.at.incarnation = e.GetIndex(), max(g.at.incarnation, uint32(value))+1
		if own {
			list[0].begins.index, list[0].begins.number = g.at.run, g.at.incarnation
			if !g.transferring { // else it has ended already
				g.run = g.at.run
			}
		}
	case kind != kindBatch:
		d.Fail()
	case value != g.at.run: // of an incarnation that has ended
		j.answer(list, ErrRefused)
		return
	}
	for kind == kindBatch && len(d.Rest) > 0 {
		j.bodies = append(j.bodies, d.Bytes())
	}
	if d.Bad {
		panic(wrap(g.id, errFormat))
	}
	j.answer(list, nil)
}

// applied confirms the oldest job with a mark. synced is set if the state is in stable storage, too.
func (g *group) applied(synced bool) {
	m := g.applying[0]
	g.applying = slices.Delete(g.applying, 0, 1)
	for _, r := range m.GetResponses() {
		_ = g.node.Step(r)
	}
	list := m.GetEntries()
	for _, e := range list {
		if e.GetType() == pb.EntryConfChange || e.GetTerm() == g.term && len(e.GetData()) == 0 {
			g.changing, g.changed = false, g.core.now
		}
	}
	if synced { // the state may be further than the log after a snapshot
		last := list[len(list)-1]
		g.log.endPart(last.GetIndex(), last.GetTerm())
		g.cutLog()
	}
}
