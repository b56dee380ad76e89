package member

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/broker/retry"
)

// State is what a peer says about its member.
type State struct {
	Peer
	Answers   bool
	Votes     bool // it answers, and is no learner
	HasLeader bool
	HasData   bool // a rebuild could start from it
}

// States asks all peers at the same time, for up to three seconds.
func (m *Member) States() []State {
	peers := m.peers()
	list := make([]State, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() { list[i] = m.state(p) })
	}
	all.Wait()
	return list
}

func (m *Member) state(p Peer) State {
	s := State{Peer: p, HasData: string(p.Name) == m.c.Name && m.hasData()}
	_ = m.with([]string{p.Client()}, 3*time.Second, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Status(ctx, p.Client())
		if err == nil {
			s.Answers, s.Votes, s.HasLeader, s.HasData = true, !r.IsLearner, r.Leader != 0, !r.IsLearner
		}
		return err
	})
	return s
}

// SetPeers replaces Config.Peers. A member that is no longer among them runs until its successor removes it.
func (m *Member) SetPeers(peers []Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latest = peers
}

func (m *Member) peers() []Peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.latest != nil {
		return m.latest
	}
	return m.c.Peers
}

// listed returns this node's entry among the peers.
func (m *Member) listed() (Peer, bool) {
	peers := m.peers()
	if i := slices.IndexFunc(peers, func(p Peer) bool { return string(p.Name) == m.c.Name }); i >= 0 {
		return peers[i], true
	}
	return Peer{}, false
}

// awaitListed returns true when this node is among the peers, or false after Close.
func (m *Member) awaitListed() (ok bool) {
	for m.ctx.Err() == nil {
		if m.self, ok = m.listed(); ok {
			return true
		}
		m.mu.Lock()
		m.status = ""
		m.mu.Unlock()
		m.runs()
		retry.Sleep(m.ctx, 500*time.Millisecond)
	}
	return false
}

// CanListen returns an error if this node could not run a member at an address.
func (m *Member) CanListen(p Peer) error {
	m.mu.Lock()
	runs := m.etcd != nil
	m.mu.Unlock()
	if runs {
		return nil
	}
	return p.vacant()
}
