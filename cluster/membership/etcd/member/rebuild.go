package member

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Plan describes what Rebuild would do, for the operator to confirm. Errors: etcd works, or this node
// has no data.
func (m *Member) Plan(ctx context.Context) (string, error) {
	var rest []string
	for _, p := range m.peers() {
		if string(p.Name) != m.c.Name {
			rest = append(rest, string(p.Name))
		}
	}
	self, listed := m.listed()
	if !listed {
		return "", fmt.Errorf("etcd: %s runs no etcd member; the members are on %s", m.c.Name, strings.Join(rest, " and "))
	}
	if !m.hasData() {
		return "", fmt.Errorf("etcd: %s has no etcd data to rebuild from; try %s", m.c.Name, strings.Join(rest, " or "))
	}
	if m.hasQuorum(append(m.others(), self.Client())) {
		return "", errors.New("etcd: the members have a quorum; there is nothing to rebuild")
	}
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	return fmt.Sprintf("etcd has lost its quorum. It restarts with one member, on %s, from this node's data. The members on %s are "+
		"removed: when these nodes return, they set their etcd data aside and rejoin automatically. Do this on one node only, "+
		"and only if the quorum is lost permanently; otherwise start those nodes. Sessions and messages are not affected. A "+
		"node that joined or left the cluster just before the loss may have to do so again.",
		m.c.Name, strings.Join(rest, " and ")), nil
}

// hasQuorum reports whether any of the endpoints answers a linearizable read. Each is asked by itself: a member that is cut
// off from the leader fails although the others have a quorum.
func (m *Member) hasQuorum(endpoints []string) bool {
	var answered atomic.Bool
	var asking sync.WaitGroup
	for _, endpoint := range endpoints {
		asking.Go(func() {
			if m.with([]string{endpoint}, 3*time.Second, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.MemberList(ctx)
				return err
			}) == nil {
				answered.Store(true)
			}
		})
	}
	asking.Wait()
	return answered.Load()
}

// Rebuild restarts etcd from this node's data alone, and waits until it serves.
func (m *Member) Rebuild(ctx context.Context) error {
	if _, err := m.Plan(ctx); err != nil {
		return err
	}
	o := &rebuildRequest{done: make(chan error, 1)}
	select {
	case m.rebuilds <- o:
	case <-ctx.Done():
		return ctx.Err()
	case <-m.done:
		return errors.New("etcd: " + m.Status())
	}
	select {
	case err := <-o.done:
		if err != nil {
			return fmt.Errorf("etcd: %w", err)
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	m.mu.Lock()
	e := m.etcd
	m.mu.Unlock()
	if e == nil {
		return errors.New("etcd: " + m.Status())
	}
	select {
	case <-e.Server.ReadyNotify():
		m.c.Log.Warn("etcd was rebuilt from this node's data", "node", m.c.Name)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
