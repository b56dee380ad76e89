package member

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.uber.org/zap"

	"github.com/lunemq/lunemq/broker/retry"
)

// errPeersChanged: a start must be prepared again.
var errPeersChanged = errors.New("the list of members has changed")

// prepare returns the settings for a start: with existing data, in a new cluster if no node has data,
// or in the cluster of the other nodes.
func (m *Member) prepare() (*config.ServerConfig, error) {
	c := m.config()
	if m.hasData() && m.tries() >= maxTries && m.outdated(0) {
		m.setAside("etcd did not start with this node's data, and the other nodes have a working cluster")
	}
	if m.hasData() {
		return c, nil
	}
	peers := m.peers()
	if !slices.Contains(peers, m.self) {
		return nil, errPeersChanged
	}
	b, err := newBlank(m.c.Name, peers, m.c.Dir, m.tls)
	if err != nil {
		return nil, err
	}
	server, err := m.c.Trust.server()
	if err != nil {
		return nil, err
	}
	stop, err := b.serve(&m.self, server, m.c.Log)
	if err != nil {
		return nil, err
	}
	defer stop()
	for slices.Equal(peers, m.peers()) {
		token, waits, runs := b.ask(m.ctx)
		if token != "" {
			c.InitialClusterToken, c.InitialPeerURLsMap = token, types.URLsMap{}
			for _, p := range peers {
				c.InitialPeerURLsMap[string(p.Name)] = p.urls(p.Port)
			}
			return c, b.forget()
		}
		if runs {
			others, err := m.join(peers)
			if err == nil {
				c.NewCluster, c.InitialPeerURLsMap = false, others
				return c, b.forget()
			}
			waits += fmt.Sprintf("; the etcd of the other nodes has not accepted it yet: %v", err)
		}
		if m.ctx.Err() != nil {
			return nil, m.ctx.Err()
		}
		m.setStatus("is waiting for the other nodes: " + waits)
		retry.Sleep(m.ctx, 300*time.Millisecond)
	}
	return nil, errPeersChanged
}

// with calls f with a client for the given endpoints.
func (m *Member) with(endpoints []string, limit time.Duration, f func(context.Context, *clientv3.Client) error) error {
	if len(endpoints) == 0 {
		return fmt.Errorf("there are no other nodes")
	}
	ctx, cancel := context.WithTimeout(m.ctx, limit)
	defer cancel()
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, TLS: m.tls.Clone(), Context: ctx, Logger: zap.NewNop(),
	})
	if err != nil {
		return err
	}
	defer c.Close()
	return f(ctx, c)
}

// others returns the client URLs of the other members.
func (m *Member) others() (out []string) {
	for _, p := range m.peers() {
		if string(p.Name) != m.c.Name {
			out = append(out, p.Client())
		}
	}
	return out
}

// join adds the node to the running cluster as a learner, and returns the cluster's members. It first
// removes the members that this node replaces.
func (m *Member) join(peers []Peer) (cluster types.URLsMap, err error) {
	err = m.with(m.others(), 3*time.Second, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.MemberList(ctx)
		if err != nil {
			return err
		}
		if m.c.Confirm != nil { // after the list, so that each member in it has its seat by now
			switch now, err := m.c.Confirm(ctx, c); {
			case err != nil:
				return err
			case !slices.Equal(now, peers):
				return errPeersChanged
			}
		}
		for _, x := range r.Members {
			if !m.replaces(x, peers) {
				continue
			}
			if _, err := c.MemberRemove(ctx, x.ID); err != nil {
				return err
			}
			m.c.Log.Info("removing an etcd member; this node replaces it", "name", x.Name, "urls", x.PeerURLs)
		}
		added, err := c.MemberAddAsLearner(ctx, []string{m.self.URL()})
		if err != nil {
			return err
		}
		cluster = types.URLsMap{}
		for _, x := range added.Members {
			name := x.Name
			if name == "" {
				name = fmt.Sprintf("%x", x.ID)
			}
			if x.ID == added.Member.ID {
				name = m.c.Name
			}
			if cluster[name], err = types.NewURLs(x.PeerURLs); err != nil {
				return err
			}
		}
		return nil
	})
	return cluster, err
}

// replaces reports whether this node takes the place of a member: its own earlier one, or one that is
// not among the peers.
func (m *Member) replaces(x *etcdserverpb.Member, peers []Peer) bool {
	return x.Name == m.c.Name || slices.Contains(x.PeerURLs, m.self.URL()) ||
		!slices.ContainsFunc(peers, func(p Peer) bool { return slices.Contains(x.PeerURLs, p.URL()) })
}

// promote requests a vote for this member. The cluster grants it once the member has caught up.
func (m *Member) promote(id uint64) {
	_ = m.with(m.others(), 2*time.Second, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberPromote(ctx, id)
		return err
	})
}

// updateAddress sends this member's address to the cluster if it has changed.
func (m *Member) updateAddress(s *etcdserver.EtcdServer) {
	self := s.Cluster().Member(s.MemberID())
	if self == nil || slices.Equal(self.PeerURLs, []string{m.self.URL()}) {
		return
	}
	all := append(m.others(), m.self.Client())
	err := m.with(all, 2*time.Second, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberUpdate(ctx, uint64(s.MemberID()), []string{m.self.URL()})
		return err
	})
	m.c.Log.Info("the address of this node's etcd member has changed", "before", self.PeerURLs, "now", m.self.URL(), "err", err)
}

// outdated reports whether another node has a working cluster without the member id; 0 = any working
// cluster.
func (m *Member) outdated(id uint64) bool {
	for _, e := range m.others() {
		found := false
		err := m.with([]string{e}, time.Second, func(ctx context.Context, c *clientv3.Client) error {
			r, err := c.MemberList(ctx)
			if err == nil {
				found = slices.ContainsFunc(r.Members, func(x *etcdserverpb.Member) bool { return x.ID == id })
			}
			return err
		})
		if err == nil && !found {
			return true
		}
	}
	return false
}

// setAside moves the data away, so that the node joins again. Only the latest such data is kept.
func (m *Member) setAside(why string) {
	old := filepath.Join(m.c.Dir, "set-aside")
	err := os.RemoveAll(old)
	if err == nil {
		err = os.Rename(m.data(), old)
	}
	m.count(0)
	m.c.Log.Warn(why+": its data is set aside and it rejoins", "dir", old, "err", err)
}
