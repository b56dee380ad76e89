package raftlog

import (
	"encoding/binary"
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// stampHeartbeat puts the time into a heartbeat. Raft returns it in the response.
func (g *group) stampHeartbeat(m *pb.Message) {
	m.Context = binary.AppendUvarint(nil, uint64(g.core.uptime))
}

// recordResponse takes the time out of the response to a heartbeat, since raft would take it for that of a read request.
func (g *group) recordResponse(m *pb.Message) {
	if sent, n := binary.Uvarint(m.GetContext()); n > 0 && g.leads && m.GetTerm() == g.term {
		g.answered[m.GetFrom()] = time.Duration(sent)
	}
	m.Context = nil
}

// tenure implements Group.Tenure. It counts from the sending of heartbeats, and not in ticks: these stand still while the
// disk or the process does, and a response may have been under way for long.
//
// Source: Ongaro, "Consensus: Bridging Theory and Practice", 2014, §6.4.1.
func (g *group) tenure(uptime time.Duration) time.Duration {
	if !g.leads {
		return 0
	}
	// The clock of a follower may be faster by a sixteenth, and it counts in whole ticks.
	timeout := time.Duration(g.core.failover)*tick*15/16 - tick
	var left []time.Duration
	for _, c := range g.at.replicas {
		switch sent, answered := g.answered[c.ID]; {
		case !c.voter:
		case c.ID == g.log.self:
			left = append(left, timeout)
		case answered && g.active(c.ID): // one that is refused a connection gives up after a second
			left = append(left, max(0, sent+timeout-uptime))
		default:
			left = append(left, 0)
		}
	}
	slices.Sort(left)
	return left[(len(left)-1)/2]
}
