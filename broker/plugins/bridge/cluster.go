package bridge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/spool"
)

// claim is the shared record of a bridge.
type claim struct {
	// Node is the active node. It stays so when it restarts or fails over. "" without a cluster.
	Node string `json:"node,omitempty"`
	// ClientID is that of the session at the remote broker. It is kept when the active node changes, so that the
	// new one receives what waits in that session.
	ClientID string `json:"client_id,omitempty"`
	// Setting is client_id as it was when the bridge was removed. "" once a node is active again.
	Setting string `json:"setting,omitempty"`
	// Retained are the local filters whose retained messages have been queued.
	Retained []string `json:"retained,omitempty"`
	// Mountpoint is that of Retained; nil in the record of an earlier version.
	Mountpoint *string `json:"mountpoint,omitempty"`
}

func parseClaim(value string, _ bool) (c claim) {
	_ = json.Unmarshal([]byte(value), &c) // a missing record is the zero claim
	return c
}

func (b *bridge) claim() claim { return parseClaim(b.set.claims.Get(b.spec.Name)) }

func (b *bridge) updateClaim(ctx context.Context, change func(*claim)) error {
	_, err := b.set.claims.Update(ctx, func(tx *shared.Tx) error {
		c := parseClaim(tx.Get(b.spec.Name))
		change(&c)
		value, err := json.Marshal(c)
		tx.Put(b.spec.Name, string(value))
		return err
	})
	return err
}

// Delays between nodes.
const (
	pollInterval = time.Second
	callTimeout  = 5 * time.Second
	claimStagger = 300 * time.Millisecond // between nodes that find no active one
)

// runInCluster leads or follows, as the claim says, until ctx ends.
func (r *runner) runInCluster(ctx context.Context) {
	r.persist(ctx, "storing its client identifier", func() error { return r.applyClientID(ctx) })
	for ctx.Err() == nil {
		c := r.claim()
		if c.ClientID != "" {
			r.clientID.Store(&c.ClientID)
			r.notified = "" // the topic may have changed
		}
		term, end := context.WithCancel(ctx)
		r.set.claims.Watch(term, func(shared.Event) {
			if now := r.claim(); now.Node != c.Node || now.ClientID != c.ClientID {
				end()
			}
		})
		var all sync.WaitGroup
		if c.Node == r.node.Name() {
			all.Go(func() { r.compareSettings(term) })
			r.lead(term)
		} else {
			all.Go(func() { r.handOver(term, c.Node) })
			if r.awaitVacancy(term, c.Node) {
				r.takeOver(ctx, c)
			}
		}
		end()
		all.Wait()
	}
}

// applyClientID writes client_id to the claim if the setting has changed on this machine. Machines may differ in it,
// with auto for example, so a mere difference from the claim means nothing.
func (r *runner) applyClientID(ctx context.Context) error {
	key := r.service() + "/client_id"
	before, err := r.node.LoadState(key)
	if err != nil || r.node.FailedOver() || string(before) == r.spec.ClientID {
		return err
	}
	previous := cmp.Or(string(before), r.claim().Setting) // a node may be new to a bridge that is added again
	if previous != "" && previous != r.spec.ClientID {
		if err := r.updateClaim(ctx, func(c *claim) { c.ClientID = r.configuredClientID() }); err != nil {
			return err
		}
	}
	return r.node.SaveState(key, []byte(r.spec.ClientID))
}

// awaitVacancy mirrors the state of the active node. It returns true when this node should replace it, and false when
// ctx ends.
func (r *runner) awaitVacancy(ctx context.Context, active string) bool {
	for seen := time.Now(); slices.Contains(r.node.Others(), active) && time.Since(seen) < r.set.timing.Takeover; {
		s, err := r.askStatus(ctx, r.node, active)
		if errors.Is(err, broker.ErrServicePaused) { // the spools of other bridges and sinks can hold up its leave for long
			break
		}
		wait := pollInterval
		if err == nil {
			seen = time.Now()
		} else {
			s = nodeStatus{State: down, Error: fmt.Sprintf("the active node %s does not answer: %v", active, err)}
		}
		if s.State != up {
			wait /= 5
		}
		if r.active.Load() == 0 && ctx.Err() == nil {
			r.mirror(s.State, s.Error)
			r.position.Store(min(max(0, s.Position), int32(len(r.spec.Fallbacks))))
			r.notifyMirrored(s.State)
		} else {
			r.notified = "" // the active node runs on this machine, and publishes here
		}
		if !retry.Sleep(ctx, wait) {
			return false
		}
	}
	rank, _ := slices.BinarySearch(r.node.Others(), r.node.Name())
	return retry.Sleep(ctx, time.Duration(rank)*claimStagger)
}

// takeOver makes this node the active one, unless the claim has changed. Of two nodes that do so at the same time, the
// shared record keeps one.
func (r *runner) takeOver(ctx context.Context, before claim) {
	err := r.updateClaim(ctx, func(c *claim) {
		if c.Node != before.Node {
			return
		}
		c.Node, c.Setting = r.node.Name(), ""
		if c.ClientID == "" {
			c.ClientID = r.configuredClientID()
		}
	})
	if err != nil && ctx.Err() == nil {
		r.mirror(down, "no node is active, and this one cannot take over: "+err.Error())
		retry.Sleep(ctx, pollInterval)
	} else if c := r.claim(); before.Node != "" && c.Node == r.node.Name() {
		r.log().Warn("this node has taken over a bridge", "node", c.Node, "from", before.Node)
	}
}

// Requests between the nodes of a bridge, one byte each.
const (
	statusRequest = 's' // answered with a nodeStatus in JSON
	activeRequest = 'a' // answered with an error unless the node is the active one
)

// nodeStatus is what a node knows about a bridge.
type nodeStatus struct {
	State    string `json:"state"`
	Error    string `json:"error,omitempty"`
	Position int32  `json:"position,omitempty"` // see bridge.position
	Outgoing string `json:"outgoing"`           // mountpoint and outgoing patterns
	// Incoming has the incoming patterns. Earlier versions send none.
	Incoming *string `json:"incoming,omitempty"`
}

func (b *bridge) askStatus(ctx context.Context, from *broker.Node, node string) (s nodeStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := from.Call(ctx, node, b.service(), []byte{statusRequest})
	if err == nil {
		err = json.Unmarshal(answer, &s)
	}
	return s, err
}

// serve implements broker.Service.Serve.
func (b *bridge) serve(_ context.Context, n *broker.Node, _ string, request []byte) ([]byte, error) {
	switch {
	case len(request) == 1 && request[0] == statusRequest:
		s := nodeStatus{Outgoing: b.outgoing(), Incoming: new(b.incoming()), Position: b.position.Load()}
		s.State, _, s.Error = b.status.get()
		return json.Marshal(s)
	case len(request) != 1 || request[0] != activeRequest:
		return nil, errors.New("bridge: unknown request")
	case b.claim().Node != n.Name():
		return nil, errors.New("this node is not the active one")
	}
	return nil, nil
}

// outgoing describes what the bridge takes from the local broker.
func (b *bridge) outgoing() string {
	list := []string{b.spec.mountpoint()}
	for i := range b.topics {
		if t := &b.topics[i]; t.Out {
			list = append(list, t.Local+t.Pattern)
		}
	}
	return strings.Join(list, " ")
}

// incoming describes what the bridge takes from the remote broker, and where it publishes that.
func (b *bridge) incoming() string {
	var list []string
	for i := range b.topics {
		if t := &b.topics[i]; t.In {
			list = append(list, t.remote(), t.Local+t.Pattern)
		}
	}
	return strings.Join(list, " ")
}

// handOver moves the entries of this node's spools to the active node until ctx ends.
func (r *runner) handOver(ctx context.Context, active string) {
	if active == "" {
		return
	}
	sources := newSources(r.spoolsOf(r.node), spool.ConsumerConfig{Mountpoint: r.spec.mountpoint(), MaxPause: pollInterval / 2, OnFailure: func(err error, first bool) {
		if first {
			r.history.errors.Add(1)
			r.log().Warn("bridge cannot hand its messages over to the active node; they stay queued", "active", active, "err", err)
		}
	}})
	defer sources.close()
	forward := func(src *source) error {
		asking, cancel := context.WithTimeout(ctx, 6*callTimeout)
		defer cancel()
		// Two nodes that disagree about the claim must not pass messages back and forth.
		if _, err := r.node.Call(asking, active, r.service(), []byte{activeRequest}); err != nil {
			return err
		}
		done, err := r.awaitForward(ctx, src.Spool())
		if err != nil {
			return err
		}
		defer done()
		sending, cancel := context.WithTimeout(ctx, 6*callTimeout)
		defer cancel()
		return r.node.Forward(sending, src.Spool(), active, r.service())
	}
	for ctx.Err() == nil {
		for _, src := range sources.list {
			if src.empty.Load() {
				continue
			}
			for src.More() {
				if !src.Retry(ctx, func() error { return forward(src) }) {
					return
				}
			}
			sources.watch(src)
		}
		select {
		case <-ctx.Done():
		case <-sources.ready:
		}
	}
}

// differs reports whether another node queues other messages than this one, or would receive others as the active one.
func (r *runner) differs(ctx context.Context, other string) bool {
	s, err := r.askStatus(ctx, r.node, other)
	if err != nil { // a node without the bridge never becomes the active one
		return errors.Is(err, broker.ErrNoService) && !errors.Is(err, broker.ErrServicePaused) && r.hasOutgoing()
	}
	return s.Outgoing != r.outgoing() || s.Incoming != nil && *s.Incoming != r.incoming()
}

// compareSettings raises an alarm while a node differs from the active one.
func (r *runner) compareSettings(ctx context.Context) {
	defer r.set.alarms.Clear(AlarmIncomplete, r.spec.Name)
	for since := time.Now(); retry.Sleep(ctx, max(r.set.timing.Alarm/3, pollInterval/5)); {
		var differ []string
		for _, other := range r.node.Others() {
			if r.differs(ctx, other) {
				differ = append(differ, other)
			}
		}
		if len(differ) == 0 {
			since = time.Now()
			r.set.alarms.Clear(AlarmIncomplete, r.spec.Name)
		} else if time.Since(since) >= r.set.timing.Alarm {
			r.set.alarms.Raise(AlarmIncomplete, r.spec.Name, "the bridge is missing, or has other patterns, on "+
				strings.Join(differ, ", ")+"; some messages may not be forwarded")
		}
	}
}
