package sessions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/lease"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/handover/recovery"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// longestWait is how long a registration waits for an owner that answers. Its client has given up by then.
const longestWait = 5 * time.Minute

// leastWait is how long a registration continues although its client has closed the connection. Some clients publish without waiting
// for CONNACK.
const leastWait = time.Second

var errGone = errors.New("cluster: the client has closed the connection while it waited for its session")

// abandoned reports whether the client has given up. A migration for it would only delay its next connection.
func (reg *registration) abandoned() bool {
	return reg.conn != nil && reg.conn.Gone != nil && time.Since(reg.began) > leastWait && reg.conn.Gone()
}

// await decides what happens if the owner of a session does not answer, see the package's documentation. volatile says
// that the session ends with its connection. latest is ownership.Admit.Latest.
func (s *Sessions) await(reg *registration, w *migrator.Wait, volatile bool, latest gossip.Stamp) {
	w.Follow()
	p := w.Progress()
	volatile = s.endsWithConnection(reg, p.Owner, volatile, latest)
	discards := (volatile || reg.cleanStart) && !p.HoldsShared
	again := func(d time.Duration) {
		time.AfterFunc(d, func() { s.Node.Go(func() { s.await(reg, w, volatile, latest) }) })
	}
	_, member := s.Node.Directory.View().Member(p.Owner)
	switch left := time.Until(s.deadline(reg, p, discards)); {
	case p.Over:
	case !p.Copying && reg.abandoned(): // a copy continues, because the client may come back to this node
		w.Refuse(errGone)
	case time.Since(reg.began) > longestWait:
		w.Refuse(errors.New("cluster: the session of this client was not migrated in time; the client can retry"))
	case !discards && s.Node.Store.Refuses(false) != nil: // this node is cut off from its replicas
		w.Refuse(s.Node.Store.Refuses(false))
	case p.Owner == 0 || left > 0:
		again(min(max(left, time.Millisecond), s.Recovery.Step())) // the owner or its link may change
	case !discards && !member && s.Members.Peer(p.Owner) != nil: // the session is about to end, or to get a new owner
		again(Interval)
	default:
		s.Node.Go(func() {
			var err error
			var willAt membership.Node
			if discards && s.mayHaveWill(reg, p.Owner, latest) {
				willAt = p.Owner
			}
			switch {
			case !discards:
				err = s.refusal(reg, p)
			case s.willWaits(reg, p.Owner, willAt != 0):
				reg.delayed = time.Now()
			case volatile || s.Recovery.CheckQuorum(p.Owner, !s.Lease.Required()) == nil:
				w.Bypass(p.Owner, volatile, func() { reg.discarded, reg.bypassed, reg.volatile, reg.willAt = true, true, volatile, willAt })
			case s.Recovery.Probe(p.Owner) != recovery.Direct:
				err = s.unreachable(p.Owner, "a clean start needs that node or a quorum")
			}
			if err != nil && w.Progress().Owner == p.Owner {
				w.Refuse(err)
			} else {
				again(s.Recovery.Step())
			}
		})
	}
}

// endsWithConnection corrects the argument volatile of await by an ownership record that has arrived since. It requests the latest one if
// that is overdue.
func (s *Sessions) endsWithConnection(reg *registration, owner membership.Node, volatile bool, latest gossip.Stamp) bool {
	s.Table.Lock()
	defer s.Table.Unlock()
	c := s.Table.Unshadowed(reg.name)
	outdated := c.Stamp.Compare(latest) < 0
	if outdated && time.Since(reg.began) >= Interval {
		s.Table.RequestMissing(time.Now())
	}
	return !c.Established() && (volatile || c.Volatile && c.Node == owner && !outdated)
}

var errNoWill = errors.New("no will of the client is waiting")

// mayHaveWill reports whether an owner has a will of the client, or its ownership record has not arrived.
func (s *Sessions) mayHaveWill(reg *registration, owner membership.Node, latest gossip.Stamp) bool {
	c := s.Table.Lookup(reg.name)
	return c.Will || c.Node != owner || c.Stamp.Compare(latest) < 0
}

// willWaits reports whether an owner is late only because a will of the client waits, for its tenant's turn or for another node. A
// session that began now would publish ahead of that will. mayHave is the result of mayHaveWill.
func (s *Sessions) willWaits(reg *registration, owner membership.Node, mayHave bool) bool {
	if !mayHave {
		return false
	}
	ctx, cancel := context.WithTimeout(s.Node.Context, s.Recovery.Step())
	defer cancel()
	return s.Calls.Call(ctx, owner, call.WillWaits, []byte(reg.name), nil) == nil
}

// serveWillWaits handles call.WillWaits. The request is the name of a session.
func (s *Sessions) serveWillWaits(_ context.Context, _ membership.Node, request []byte, _ io.Writer) error {
	if name := string(request); s.Node.WaitingWill(format.ParseSession(name)) == nil && !s.Wills.Expects(name) {
		return errNoWill
	}
	return nil
}

// refusal probes an owner that has missed its deadline. It returns nil if the client is to wait on.
func (s *Sessions) refusal(reg *registration, p migrator.Progress) error {
	n, reach := s.Node, s.Recovery.Probe(p.Owner)
	if reach != recovery.Indirect {
		reg.cut = time.Time{}
	} else if reg.cut.IsZero() {
		reg.cut = time.Now()
	}
	switch replicated := n.HasReplicas(p.Owner); {
	case reach == recovery.Direct:
		if p.Pinned && time.Since(reg.began) >= s.patience(p.Owner) {
			return s.unreachable(p.Owner, "it waits there for a node or link that has just failed")
		}
	case reach == recovery.Indirect:
		if !replicated || time.Since(reg.cut) >= n.Config.TakeoverTimeout { // after a failover, links open one by one
			return s.unreachable(p.Owner, "the link to it is down, and the client can connect to another node")
		}
	case !replicated:
		return s.unreachable(p.Owner, "start it, or remove it with cluster leave")
	case time.Since(reg.lastAnswer(p)) >= n.Config.TakeoverTimeout+n.Replication.Failover-2*s.Recovery.Step():
		return fmt.Errorf("cluster: the session of this client is on %s, which has not failed over yet; the client can retry", n.NameOf(p.Owner))
	}
	return nil
}

// patience returns how long a client waits for a fault to end, in a cluster that has the node n.
func (s *Sessions) patience(n membership.Node) time.Duration {
	if s.Node.HasReplicas(n) {
		return s.Node.Config.TakeoverTimeout + s.Node.Replication.Failover
	}
	return s.Node.Config.TakeoverTimeout
}

func (s *Sessions) unreachable(owner membership.Node, remedy string) error {
	return fmt.Errorf("cluster: %w, %s: %s", registry.ErrUnreachable, s.Node.NameOf(owner), remedy)
}

// lastAnswer returns since when a registration has heard nothing of the owner.
func (reg *registration) lastAnswer(p migrator.Progress) time.Time {
	return slices.MaxFunc([]time.Time{reg.began, reg.delayed, p.Answered}, time.Time.Compare)
}

// deadline returns until when a registration waits for an owner before it asks other nodes.
func (s *Sessions) deadline(reg *registration, p migrator.Progress, discards bool) time.Time {
	n, owner, since := s.Node, s.Members.Peer(p.Owner), reg.lastAnswer(p)
	switch {
	case p.Owner == 0:
		return time.Now().Add(Interval)
	case owner == nil || discards && !owner.Up():
		return reg.began
	case discards:
		return since.Add(n.Config.TakeoverTimeout)
	}
	return since.Add(n.Config.TakeoverTimeout - s.Recovery.Step())
}

var errStarting = errors.New("the node is starting")

// serveTake handles call.Take, and returns when the sessions have come or failed.
func (s *Sessions) serveTake(ctx context.Context, from membership.Node, request []byte, _ io.Writer) error {
	var q recovery.TakeRequest
	err := wire.Unmarshal(request, &q)
	names := q.Sessions
	switch {
	case err != nil:
		return err
	case s.Members.Leaving():
		return members.ErrLeaves
	case !s.isOpen():
		return errStarting
	}
	now, done, count := time.Now(), make(chan struct{}, len(names)), 0
	s.Table.Lock()
	for _, name := range names {
		if !s.registrar.Registering(name) { // else its client is here
			reg := &registration{name: name, from: from, began: now, then: func(bool, error) { done <- struct{}{} }}
			s.do(s.registrar.Connect(now, name, reg))
			count++
		}
	}
	s.Table.Unlock()
	for range count {
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Announce implements registry.Coordinator. All calls that wait when a round begins share it.
func (s *Sessions) Announce(key mqtt.SessionKey, persistent bool, then func(error)) {
	if persistent && s.Lease.Required() {
		s.propagate(key, then)
		return
	}
	if via := s.Migrator.Detour(format.SessionName(key)); via != 0 && persistent {
		s.Node.Go(func() { then(s.stillForwards(via)) })
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announced = append(s.announced, then)
	if !s.announcing {
		s.announcing = true
		s.Node.Go(s.announce)
	}
}

// stillForwards is the error of a subscription that an earlier owner lacks.
func (s *Sessions) stillForwards(n membership.Node) error {
	return fmt.Errorf("%w: %w", s.unreachable(n, "it still forwards messages to the session"), registry.ErrUnconfirmed)
}

// propagate calls then once no node acknowledges messages without the subscriptions of a session. After a migration,
// messages may still come by way of former owners, whose routes must be known as well.
func (s *Sessions) propagate(key mqtt.SessionKey, then func(error)) {
	formers := s.Migrator.FormerOwners(key)
	if len(formers) == 0 {
		s.Lease.Propagate(nil, then)
		return
	}
	s.Node.Go(func() {
		ctx, cancel := context.WithTimeout(s.Node.Context, s.Node.Replication.FailoverAfter)
		defer cancel()
		for _, n := range formers {
			if s.Migrator.AwaitFormer(ctx, key, n) != nil || s.Lease.Pull(ctx, n) != nil {
				then(s.stillForwards(n))
				return
			}
		}
		result := make(chan error, 1)
		s.Lease.Propagate(formers, func(err error) { result <- err })
		select {
		case err := <-result:
			then(err)
		case <-ctx.Done():
			then(lease.ErrUnconfirmed)
		}
	})
}

// announce runs rounds until no call waits. The answer to a ping comes after the gossip before it was applied.
func (s *Sessions) announce() {
	for {
		s.mu.Lock()
		list := s.announced
		s.announced, s.announcing = nil, len(list) > 0
		s.mu.Unlock()
		if len(list) == 0 {
			return
		}
		s.Table.Publish()
		ctx, cancel := context.WithTimeout(s.Node.Context, s.Node.Config.SpillAfter)
		call.Each(s.Members.Reachable(), func(n membership.Node) error {
			return s.Calls.Call(ctx, n, call.Ping, nil, nil)
		})
		cancel()
		for _, then := range list {
			then(nil)
		}
	}
}
