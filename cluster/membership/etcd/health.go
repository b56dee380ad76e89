package etcd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
)

// Health describes the embedded etcd for operators.
type Health struct {
	// Reserve is the number of further members that may fail; -1 = there is no quorum.
	Reserve int
	Text    string
	Remedy  string // "" = all is well
}

// Health asks each member of the embedded etcd for its state, which takes up to a few seconds. ok is false if etcd is
// external.
func (d *Directory) Health(ctx context.Context) (h Health, ok bool) {
	if d.member == nil {
		return h, false
	}
	v, states := d.View(), d.member.States()
	var voting, joining, silent, withData []string
	quorum, seeds := v.Reachable, 0
	for _, s := range states {
		name := string(s.Name)
		quorum = quorum || s.HasLeader
		if s.HasData {
			withData = append(withData, name)
		}
		m, _ := v.Named(name)
		switch {
		case s.Votes:
			voting = append(voting, name)
		case s.Answers || v.Reachable && onOwnMachine(m):
			joining = append(joining, s.Peer.String())
		default:
			silent = append(silent, name)
		}
		if indexOf(d.options.Config.seats(), name) >= 0 {
			seeds++
		}
	}
	if !quorum {
		return d.withoutQuorum(v, slices.DeleteFunc(silent, func(n string) bool { return n == d.options.Name }), withData), true
	}
	voters := len(states)
	if list, err := d.voters(ctx); err == nil {
		voters = len(list)
	}
	h.Reserve = max(0, len(voting)-voters/2-1)
	h.Text = fmt.Sprintf("%d of %d members vote; %d more may fail", len(voting), len(states), h.Reserve)
	if h.Reserve == 0 {
		h.Text = fmt.Sprintf("%d of %d members vote; after one more failure no node can join or leave, or replace its disk", len(voting), len(states))
	}
	var remedies []string
	for _, name := range silent {
		if _, is := v.Named(name); is {
			remedies = append(remedies, "start "+name+", or replace its machine")
		} else {
			remedies = append(remedies, "add a node to replace "+name+", which is not in the cluster")
		}
	}
	for _, p := range joining {
		remedies = append(remedies, "wait for "+p+"; if this persists, see its log, and open this port and the one below it in the firewall")
	}
	switch {
	case len(states) < 3:
		remedies = append(remedies, "list three nodes in cluster.etcd.peers")
	case seeds < 2: // a node with an empty disk knows only the configured peers, and may be one of them
		remedies = append(remedies, "set cluster.etcd.peers = "+joinPeers(d.holders())+" on all nodes, or a node with an empty disk may not find etcd")
	}
	h.Remedy = strings.Join(remedies, "; ")
	return h, true
}

// withoutQuorum advises a rebuild only if the outage has outlasted a restart, and is not due to the secret.
func (d *Directory) withoutQuorum(v *membership.View, silent, withData []string) Health {
	h := Health{Reserve: -1, Text: "no quorum is reachable; nodes cannot join or leave"}
	d.mu.Lock()
	reason := d.contact.reason
	d.mu.Unlock()
	if reason != nil && strings.Contains(reason.Error(), errSecret.Error()) {
		h.Remedy = errSecret.Error()
		return h
	}
	if len(silent) == 0 {
		h.Remedy = "wait until the members have elected a leader"
		return h
	}
	h.Remedy = "start " + strings.Join(silent, " and ") + ", or repair the network"
	if len(withData) > 0 && 2*len(withData) <= len(d.holders()) && time.Since(v.Since) > 2*d.options.Lease {
		h.Remedy += "; only if they are lost permanently, run cluster rebuild on " + withData[0]
	}
	return h
}

func joinPeers(peers []member.Peer) string {
	var list []string
	for _, p := range peers {
		list = append(list, p.String())
	}
	return strings.Join(list, ",")
}

// voters returns etcd's voting members.
func (d *Directory) voters(ctx context.Context) (list []*pb.Member, err error) {
	err = d.once(ctx, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.MemberList(ctx)
		if err == nil {
			list = slices.DeleteFunc(r.Members, func(m *pb.Member) bool { return m.IsLearner })
		}
		return err
	})
	return list, err
}

// Pending describes a change of the embedded etcd's members that is under way; "" = there is none, or etcd is external
// or does not answer.
func (d *Directory) Pending(ctx context.Context) string {
	v := d.View()
	if d.member == nil || !v.Reachable {
		return ""
	}
	voters, err := d.voters(ctx)
	if err != nil {
		return "cannot list the etcd members: " + err.Error()
	}
	holders := d.holders()
	self, _ := v.Named(d.options.Name)
	spare := slices.ContainsFunc(v.Members, func(m membership.Member) bool { // an older version may not take seats
		return indexOf(holders, m.Name) < 0 && onOwnMachine(m) && m.Version == self.Version
	})
	for _, p := range holders {
		name := string(p.Name)
		switch _, is := v.Named(name); {
		case is && !slices.ContainsFunc(voters, func(m *pb.Member) bool { return m.Name == name }):
			return "the etcd member of " + name + " is not a voting member yet"
		case !is && spare:
			return "no node has taken over the etcd member of " + name + " yet"
		}
	}
	return ""
}
