package raftlog

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// Snapshots travel in parts. The replica that needs one asks for each part, so that other messages pass between them,
// and asks again if a frame was lost. Raft's messages carry them:
//
//	MsgSnap        Index 0                 a leader announces a snapshot
//	MsgSnapStatus  Index n, Commit         the follower asks for part n, from 1 on, of a state not older than Commit
//	MsgSnapStatus  Index 0, Commit         it is still working with the last part that it got
//	MsgSnap        Index n, Commit, Data   part n of the snapshot for Commit; an empty one is the last

// partSize is the size of a part in bytes.
const partSize = 512 << 10

// pull is the receipt of a snapshot.
type pull struct {
	announced *pb.Message
	part      uint64        // the next one
	working   bool          // the state machine has not finished with part
	last      int           // tick of the last progress
	held      []*pb.Message // entries to apply, which wait for the end
}

// stepSnapshot takes an announcement or a part.
func (g *group) stepSnapshot(m *pb.Message) {
	p := g.pull
	switch {
	case m.GetIndex() != 0 && p != nil && !p.working && g.suspended:
		g.giveUp()
	case m.GetIndex() != 0:
		if p != nil && !p.working && m.GetIndex() == p.part && m.GetFrom() == p.announced.GetFrom() &&
			m.GetCommit() == p.announced.GetSnapshot().GetMetadata().GetIndex() {
			p.working, p.last = true, g.core.now
			write := &part{number: p.part, data: m.GetSnapshot().GetData()}
			g.core.out.jobs = append(g.core.out.jobs, job{g: g, write: write})
		}
	case p != nil: // it has begun already
	case m.GetTerm() < g.node.BasicStatus().GetTerm(): // the sender does not lead any more
	case m.GetSnapshot().GetMetadata().GetIndex() <= g.at.index:
		_ = g.node.Step(m) // raft answers how far this replica is
	case g.core.low || g.suspended: // the leader announces it again
	case g.at.index > 0 && g.core.lacksRoomForSnapshot():
		g.postponed = m
	default:
		g.pull, g.postponed = &pull{announced: m, part: 1, last: g.core.now}, nil
		g.ask(1)
	}
}

// lacksRoomForSnapshot reports whether the disk is crowded, and a group receives a snapshot beside its older state already.
func (c *core) lacksRoomForSnapshot() bool {
	return c.crowded && slices.ContainsFunc(c.groups, func(g *group) bool { return g.pull != nil && g.at.index > 0 })
}

// ask requests a part. With 0 it asks the other replica to wait.
func (g *group) ask(part uint64) {
	m := g.pull.announced
	g.send(&pb.Message{
		Type: pb.MsgSnapStatus.Enum(), From: m.To, To: m.From,
		Index: &part, Commit: m.GetSnapshot().GetMetadata().Index,
	})
}

// serveSnapshot has the state machine read the part that another replica asks for.
func (g *group) serveSnapshot(m *pb.Message) {
	if g.pull != nil || g.at.index < m.GetCommit() {
		return // this replica needs a snapshot itself, or has lost the end of its state in a restart
	}
	g.asked[m.GetFrom()] = g.core.now
	if m.GetIndex() != 0 {
		read := &part{replica: m.GetFrom(), least: m.GetCommit(), number: m.GetIndex()}
		g.core.out.jobs = append(g.core.out.jobs, job{g: g, read: read})
	}
}

// served sends a part that the state machine has read.
func (g *group) served(p *part) {
	if p.number == 0 {
		return
	}
	g.send(&pb.Message{
		Type: pb.MsgSnap.Enum(), From: &g.log.self, To: &p.replica,
		Index: &p.number, Commit: &p.least, Snapshot: &pb.Snapshot{Data: p.data},
	})
}

// restored confirms that the state machine has taken a part. After the last one, mark is that of the new
// state. After an error the state is the old one.
func (g *group) restored(last bool, mark []byte, err error) error {
	p := g.pull
	p.working, p.last = false, g.core.now
	if err != nil {
		g.release()
		return nil
	}
	if !last {
		p.part++
		g.ask(p.part)
		return nil
	}
	at, err := decodePosition(mark)
	if err != nil {
		return wrap(g.id, err)
	}
	g.at = at
	g.release() // before raft takes the group's replicas from the snapshot: older changes must not follow
	p.announced.Snapshot = snapshotOf(&at)
	switch s := g.node.BasicStatus(); {
	case at.term > s.GetTerm():
		return nil // the log follows when the leader of that term, or a later one, has sent a message
	case s.Lead != raft.None: // perhaps another leader; raft ignores earlier ones
		p.announced.From, p.announced.Term = &s.Lead, new(s.GetTerm())
	}
	_ = g.node.Step(p.announced)
	return nil
}

// release ends the receipt, and applies the entries that have waited for it.
func (g *group) release() {
	held := g.pull.held
	g.pull = nil
	for _, m := range held {
		g.apply(m)
	}
}

// giveUp ends a receipt that the state machine does not work on. The state stays as it was.
func (g *group) giveUp() {
	g.pull.working = true
	g.core.out.jobs = append(g.core.out.jobs, job{g: g, write: &part{}})
}

// tickSnapshots repeats requests without an answer, and gives up snapshots that do not advance.
func (g *group) tickSnapshots() {
	for _, id := range slices.Sorted(maps.Keys(g.asked)) {
		if g.core.now-g.asked[id] > stalled {
			delete(g.asked, id)
			g.node.ReportSnapshot(id, raft.SnapshotFailure)
			g.core.out.jobs = append(g.core.out.jobs, job{g: g, read: &part{replica: id}})
		}
	}
	if m := g.postponed; m != nil && !g.core.lacksRoomForSnapshot() {
		g.postponed = nil
		g.step(m) // as if the network had delayed it
	}
	switch p := g.pull; {
	case p == nil:
	case p.working:
		if g.core.now%retry == 0 {
			g.ask(0)
		}
	case g.core.now-p.last > stalled:
		g.giveUp()
	case (g.core.now-p.last)%retry == 0:
		g.ask(p.part)
	}
}
