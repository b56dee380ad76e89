package member

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Parting returns the steps that keep a majority of etcd when this node stops for good; "" = none are
// needed.
func (m *Member) Parting() string { return m.without(m.counts) }

// Needed is like Parting, but counts only the other nodes that stays accepts.
func (m *Member) Needed(stays func(name string) bool) string {
	return m.without(func(p *Peer) bool { return stays(string(p.Name)) })
}

// without implements Parting and Needed. runs selects the other nodes that count.
func (m *Member) without(runs func(p *Peer) bool) string {
	var up, down []string
	for _, p := range m.c.Peers {
		switch {
		case p.Name == m.self.Name:
		case runs(&p):
			up = append(up, string(p.Name))
		default:
			down = append(down, string(p.Name))
		}
	}
	if len(up) > len(m.c.Peers)/2 || len(m.c.Peers) == 1 { // a single member leaves no node behind
		return ""
	}
	first := ""
	if len(up)+len(down) > len(m.c.Peers)/2 && len(down) > 0 {
		first = "start " + strings.Join(down, " and ") + ", or "
	}
	text := fmt.Sprintf("etcd would have no majority without this node: of its %d members %d would run, and no node could join or leave. "+
		"Before that, %shave a node that stays take this one's place in cluster.etcd.peers, on all nodes", len(m.c.Peers), len(up), first)
	if len(up) > 0 {
		text += "; afterwards only cluster rebuild on " + up[0] + " helps"
	}
	return text
}

// counts reports whether the member of another node runs and has a vote.
func (m *Member) counts(p *Peer) bool {
	return m.with([]string{p.Client()}, 3*time.Second, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Status(ctx, p.Client())
		if err == nil && r.IsLearner {
			err = fmt.Errorf("%s is a learner", p.Name)
		}
		return err
	}) == nil
}
