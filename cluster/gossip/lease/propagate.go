package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// ErrUnconfirmed is the error of a subscription that other nodes may not know.
var ErrUnconfirmed = fmt.Errorf("cluster: no quorum of the members responds: %w", registry.ErrUnconfirmed)

// propagation is a call of Propagate.
type propagation struct {
	via   []membership.Node
	done  func(error)
	began time.Time
}

// Pull waits until this node has the latest subscriptions of another one, or that is no longer a member. It
// returns an error if ctx ends before.
func (l *Lease) Pull(ctx context.Context, from membership.Node) error {
	return l.retry(ctx, func() error {
		if _, member := l.node.Directory.View().Member(from); !member {
			return nil
		}
		a, err := l.call(ctx, from, request{op: opPublish})
		if err != nil {
			return err
		}
		return l.reach(ctx, from, a.at)
	})
}

// Propagate calls done with nil once every node that holds a lease, now or later, has the subscriptions made so far at
// this node, and those that Pull has fetched from the nodes via. Otherwise done gets ErrUnconfirmed within
// cluster.failover_after. Results come in the order of the calls. Propagate does not block.
func (l *Lease) Propagate(via []membership.Node, done func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, propagation{via, done, time.Now()})
	if !l.running {
		l.running = true
		l.node.Go(l.propagate)
	}
}

// propagate starts rounds until no call is waiting. The calls that arrive during a round share the next one, which
// starts early if that round has to wait for a lease to expire.
func (l *Lease) propagate() {
	for {
		l.mu.Lock()
		list := l.pending
		l.pending, l.running = nil, len(list) > 0
		l.mu.Unlock()
		if len(list) == 0 {
			return
		}
		writers := map[membership.Node]bool{l.node.Self: true}
		for _, p := range list {
			for _, n := range p.via {
				writers[n] = true
			}
		}
		l.table.Publish()
		at := l.position()
		for n := range at.marks {
			if !writers[n] {
				delete(at.marks, n)
			}
		}
		previous, ended := l.lastRound, make(chan struct{})
		l.lastRound = ended
		l.node.Go(func() {
			defer close(ended)
			err := l.round(at, list[0].began.Add(l.node.Replication.FailoverAfter))
			if previous != nil { // its deadline is earlier
				<-previous
			}
			for _, p := range list {
				p.done(err)
			}
		})
		select {
		case <-ended:
		case <-time.After(l.term / 16):
		}
	}
}

// round returns nil when no node holds a lease without having reached a position.
func (l *Lease) round(at position, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(l.node.Context, deadline)
	defer cancel()
	all := l.memberIDs()
	if l.allConfirm(ctx, all, at) {
		return nil
	}
	results := make(chan error, len(all))
	for _, n := range all {
		l.node.Go(func() {
			results <- l.retry(ctx, func() error {
				_, err := l.call(ctx, n, request{op: opRevoke, at: at})
				return err
			})
		})
	}
	for missing := quorum(len(all)); missing > 0; {
		select {
		case err := <-results:
			if err == nil {
				missing--
			}
		case <-ctx.Done():
			return ErrUnconfirmed
		}
	}
	return nil
}

// allConfirm reports whether all other members confirm a position promptly. It returns false if one of them knows of
// newer members or an earlier incarnation, which may hold a lease.
func (l *Lease) allConfirm(ctx context.Context, all []membership.Node, at position) bool {
	others := slices.DeleteFunc(slices.Clone(all), func(n membership.Node) bool { return n == l.node.Self })
	if l.overlaps() || slices.ContainsFunc(others, func(n membership.Node) bool { return !l.members.Peer(n).Up() }) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, min(l.node.Config.SpillAfter, l.term/16))
	defer cancel()
	return errors.Join(call.Each(others, func(n membership.Node) error {
		theirs, err := l.call(ctx, n, request{op: opConfirm, at: at})
		if theirs.at.revision > at.revision || theirs.incarnation != 0 {
			return ErrUnconfirmed
		}
		return err
	})...) == nil
}

// revoke waits until each grant of this node so far, also of earlier incarnations and of former members, has expired, or its
// holder has reached a position.
func (l *Lease) revoke(ctx context.Context, at position) error {
	l.mu.Lock()
	maps.DeleteFunc(l.granted, func(_ holder, expiry time.Time) bool { return time.Since(expiry) > 0 })
	l.followMembers()
	grants, unknownEnd := maps.Clone(l.granted), l.leftEnd
	l.mu.Unlock()
	if l.earlier.grantsEnd.After(unknownEnd) {
		unknownEnd = l.earlier.grantsEnd
	}
	if time.Until(unknownEnd) > 0 {
		for _, n := range l.memberIDs() {
			grants[holder{node: n}] = unknownEnd
		}
	}
	var all sync.WaitGroup
	for h, expiry := range grants {
		all.Go(func() {
			ctx, cancel := context.WithDeadline(ctx, expiry)
			defer cancel()
			_ = l.retry(ctx, func() error { // an error means that the grant has expired, or the caller has given up
				a, err := l.call(ctx, h.node, request{op: opConfirm, at: at})
				if a.incarnation > h.incarnation {
					return ErrUnconfirmed
				}
				return err
			})
		})
	}
	all.Wait()
	return ctx.Err()
}

// retry calls f until it succeeds or ctx ends, and returns its last error.
func (l *Lease) retry(ctx context.Context, f func() error) error {
	for {
		if err := f(); err == nil || !l.node.Sleep(ctx, retryInterval) {
			return err
		}
	}
}

func (l *Lease) memberIDs() (ids []membership.Node) {
	for _, m := range l.node.Directory.View().Members {
		ids = append(ids, m.ID)
	}
	return ids
}
