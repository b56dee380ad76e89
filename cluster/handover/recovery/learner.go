package recovery

import (
	"context"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// promote returns nil if this node counts in quorums. A learner first fetches the records of the members that it reaches.
func (r *Recovery) promote(view *membership.View) error {
	if !r.learner.Load() {
		return nil
	}
	var voters atomic.Int64
	nodes, request := r.members.Reachable(), r.syncRequest()
	absent := r.absent(view, r.answer(nodes, len(nodes), func(ctx context.Context, n membership.Node) error {
		learner, err := r.exchange(ctx, n, request)
		if err == nil && !learner {
			voters.Add(1)
		}
		return err
	}))
	if r.outgrown(view) {
		return errChanged
	}
	if len(absent) > 0 && len(absent) >= int(voters.Load()) {
		t, err := r.readTiebreaker(view)
		if err != nil {
			return err
		}
		for _, n := range absent { // majorities intersect across one change of the members
			m, _ := view.Member(n)
			if released, hasRun := t.Released[n]; (hasRun || m.Restored) && released < view.Revision-1 {
				return r.missedSessions(n)
			}
		}
	}
	r.table.Lock()
	defer r.table.Unlock()
	r.table.Save() // commits are ordered
	b := store.Batch{Sync: true, Admitted: true}
	b.DropRecord(format.Learner)
	b.Submit(r.node.Store, r.node.Committed)
	r.learner.Store(false)
	return nil
}

// Learner reports whether this node is new, and counts in no quorum yet.
func (r *Recovery) Learner() bool { return r.learner.Load() }
