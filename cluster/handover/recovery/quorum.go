package recovery

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// ErrNoQuorum is wrapped by the errors of CheckQuorum and SyncWithQuorum.
var ErrNoQuorum = errors.New("no quorum of the nodes responds")

// CheckQuorum returns nil if a quorum answers this node. With orHalf, half of the members suffice if this node gets the
// tiebreaker: a fence cannot be undone if it loses the tie later. It does not ask the node silent, and waits
// cluster.takeover_timeout for any other.
func (r *Recovery) CheckQuorum(silent membership.Node, orHalf bool) error {
	view := r.node.Directory.View()
	if err := r.promote(view); err != nil {
		return err
	}
	others := r.answer(r.others(silent), len(view.Members)/2, func(ctx context.Context, n membership.Node) error {
		return r.calls.Call(ctx, n, call.Ping, nil, nil)
	})
	if r.isMajority(view, others) {
		return nil
	} else if !orHalf {
		return ErrNoQuorum
	}
	t, err := r.checkHalf(view, others)
	if err != nil || t.Released[r.node.Self] != view.Revision { // a holder need not write
		return err
	}
	return r.takeTiebreaker(view, others)
}

// SyncWithQuorum has a quorum of the members commit the records of this node, and then fetches theirs. With orHalf, half of the
// members suffice if this node gets the tiebreaker. It waits cluster.takeover_timeout for a silent node.
func (r *Recovery) SyncWithQuorum(orHalf bool) error {
	view := r.node.Directory.View()
	if err := r.promote(view); err != nil {
		return err
	}
	others := r.sync(r.members.Reachable(), len(view.Members)/2)
	if r.outgrown(view) {
		return errChanged
	}
	if r.isMajority(view, others) {
		return nil
	} else if !orHalf {
		return ErrNoQuorum
	}
	if err := r.takeTiebreaker(view, others); err != nil {
		return err
	}
	if len(r.sync(others, len(others))) < len(others) { // its last holder may have given them its records only just now
		return ErrNoQuorum
	}
	return nil
}

// outgrown reports whether several members have joined since a view. Majorities intersect only across one change.
func (r *Recovery) outgrown(view *membership.View) bool {
	joined := 0
	for _, m := range r.node.Directory.View().Members {
		if _, was := view.Member(m.ID); !was {
			joined++
		}
	}
	return joined > 1
}

// isMajority reports whether this node and some others are more than half of the members.
func (r *Recovery) isMajority(view *membership.View, others []membership.Node) bool {
	return len(others) >= len(view.Members)/2 || r.node.AssumesQuorum != nil && r.node.AssumesQuorum()
}

// sync has enough of the nodes commit the records of this one, and fetches theirs. It returns those with which that has
// succeeded, without learners.
func (r *Recovery) sync(nodes []membership.Node, enough int) []membership.Node {
	request := r.syncRequest()
	return r.answer(nodes, enough, func(ctx context.Context, n membership.Node) error {
		learner, err := r.exchange(ctx, n, request)
		if learner {
			return ErrNoQuorum
		}
		return err
	})
}

func (r *Recovery) syncRequest() []byte {
	return wire.Marshal(lineRequest{Marks: r.table.Marks(r.node.Self)})
}

// exchange sends a syncRequest to a node, and fetches its records.
func (r *Recovery) exchange(ctx context.Context, n membership.Node, request []byte) (learner bool, err error) {
	var a lineAnswer
	err = r.calls.Call(ctx, n, call.Line, request, func(part []byte) error { return wire.Unmarshal(part, &a) })
	if err == nil {
		err = r.table.Until(ctx, func() bool { return r.knowsWriters(&a) })
	}
	if err == nil {
		err = r.table.Reach(ctx, n, a.Marks)
	}
	return a.Learner, err
}

// knowsWriters reports whether this node knows all members whose records another one has. It ignores the logs of unknown nodes, and
// would miss the sessions of a new member. Called with the table's lock held.
func (r *Recovery) knowsWriters(a *lineAnswer) bool {
	for n, upTo := range a.Marks {
		if upTo > 0 && !r.table.Keeps(n) && r.members.View().Revision < a.Revision {
			return false
		}
	}
	return true
}

// hedgeAfter is how long answer waits before it asks more nodes than it needs.
const hedgeAfter = 25 * time.Millisecond

// answer returns the nodes that answer. It asks enough of them at once, and the others only if one fails or is slow.
func (r *Recovery) answer(nodes []membership.Node, enough int, ask func(context.Context, membership.Node) error) (answered []membership.Node) {
	ctx, cancel := context.WithTimeout(r.node.Context, r.node.Config.TakeoverTimeout)
	defer cancel()
	var mu sync.Mutex
	first, askAll := context.WithTimeout(ctx, hedgeAfter)
	defer askAll()
	call.Each(nodes, func(n membership.Node) error {
		if slices.Index(nodes, n) >= enough {
			<-first.Done()
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		err := ask(ctx, n)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			answered = append(answered, n)
		} else {
			askAll()
		}
		if len(answered) >= enough {
			cancel()
		}
		return err
	})
	return answered
}
