package raftlog

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Group is this machine's replica of a group. Safe for concurrent use.
type Group struct {
	l *Log
	g *group
	q *queue
}

// propose passes a proposal on. After the end of the log or of this replica it is refused.
func (g *Group) propose(p proposal) {
	open := false
	g.l.input(func() error {
		if open = g.l.queues[g.g] != nil; open {
			g.g.propose(p)
		}
		return nil
	})
	if !open && !g.q.add(job{g: g.g, results: []result{{p.done, ErrRefused}}}) {
		p.done(ErrRefused)
	}
}

// Incarnation is a series of proposals by one start of a node. It ends when its replica loses the leadership, when the next
// incarnation begins, or with Group.Transfer. It cannot be resumed.
type Incarnation struct {
	g      Group
	index  uint64 // of the entry that has begun it
	number uint32
}

// Begin begins an incarnation, after StateMachine.Lead(true). Its incarnation is greater than after and than all
// earlier ones of the group. done is called when the incarnation has begun, which ends the one before: what that has
// proposed and is not committed yet will not be applied.
func (g *Group) Begin(after uint32, done func(*Incarnation, error)) {
	r := &Incarnation{g: *g, number: after}
	g.propose(proposal{begins: r, done: func(err error) {
		if err != nil {
			r = nil
		}
		done(r, err)
	}})
}

// Number returns the number of the incarnation.
func (r *Incarnation) Number() uint32 { return r.number }

// Propose adds body to the group's log. It does not block. done is called once, from any goroutine and perhaps before
// Propose returns, in the order of the calls: with nil when a quorum of the replicas has body in stable storage and the
// state machine has applied it here, else with ErrRefused or ErrUnknown. body must not change until then. There is no
// limit for what waits: a caller must count its bytes between Propose and done.
func (r *Incarnation) Propose(body []byte, done func(error)) {
	r.g.propose(proposal{run: r.index, body: body, done: done})
}

// Transfer ends the incarnation and then gives the leadership to the replica on a node, or with 0 to the one with the
// longest log. If that fails, StateMachine.Lead(true) follows.
func (g *Group) Transfer(to membership.Node) {
	g.l.input(func() error { g.g.transfer(to); return nil })
}

// SetReplicas sets the replicas that the group is to have. While this replica leads, it adds and removes replicas one
// after another until that is so. It never removes itself.
func (g *Group) SetReplicas(copies []Replica) {
	g.l.input(func() error {
		if !slices.Equal(g.g.wanted, copies) {
			g.g.wanted, g.g.settled = slices.Clone(copies), false
		}
		return nil
	})
}

// Suspend makes this replica reject entries while it follows, because its disk is full, or accept them again. The
// caller must know that the other replicas have a quorum without it.
func (g *Group) Suspend(is bool) {
	g.l.input(func() error { g.g.suspended = is; return nil })
}

// SetDamaged says whether the state machine has damage. A damaged replica still votes, since its log is intact, but
// becomes the leader only if no other does. See Status.Replaceable.
func (g *Group) SetDamaged(is bool) {
	g.l.input(func() error { g.g.audit.damaged = is; return nil })
}

// Status returns what this replica knows about the group.
func (g *Group) Status() (s Status) {
	g.l.input(func() error { s = g.g.status(); return nil })
	return s
}

// Tenure returns how long the other replicas will wait for this one at least, before they replace it as their leader for its
// silence. It is 0 if this replica does not lead, or has heard no quorum for a second.
func (g *Group) Tenure() (left time.Duration) {
	g.l.input(func() error { left = g.g.tenure(g.l.uptime()); return nil })
	return left
}

// Drop ends this replica and deletes its log. When it returns, the state machine is not used any more. It must not be
// called by the state machine or a done function. The replica should first be removed from the group with SetReplicas.
func (g *Group) Drop() {
	g.l.close(g.g, true)
	<-g.q.ended
}

// Close ends this replica and keeps its log. The restrictions of Drop apply.
func (g *Group) Close() {
	g.l.close(g.g, false)
	<-g.q.ended
}
