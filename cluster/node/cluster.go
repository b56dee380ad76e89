package node

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
)

// Attach implements broker.Cluster.
func (n *node) Attach(b *core.Broker) (addresses []string, err error) {
	n.broker = b
	if n.directory == nil {
		return nil, nil
	}
	p := n.parts(n.directory, n.member.Name)
	if d, is := n.directory.(*etcd.Directory); is {
		p.Parting, p.Pending = d.Parting, d.Pending
	}
	switch {
	case n.replication != nil:
		p.StoreFailing, p.Paced = n.replication.failing, n.replication.paced
	case n.localStore != nil:
		p.StoreFailing = n.localStore.Failing()
	}
	if n.cluster, err = cluster.New(b, p); err != nil {
		return nil, err
	}
	b.Metrics.Peers.Set(n.cluster.Rows)
	b.Metrics.Members.Set(n.memberRows)
	b.Cluster = n
	if n.options.Attached != nil {
		n.options.Attached(b, n.cluster)
	}
	return n.addresses, nil
}

// startWithin is the time allowed for a node to start on another machine in a failover.
const startWithin = 10 * time.Second

// parts returns the dependencies of a cluster.Cluster, for this node or for one that has failed over to this machine.
func (n *node) parts(d membership.Directory, name string) cluster.Parts {
	cfg := n.config
	p := cluster.Parts{Config: &cfg.Cluster, Directory: d, Name: name,
		Version: n.parent.Version, Address: n.member.Address, Shared: n.parent.Shared, SetAside: n.parent.SetAside,
		Trust: trust(&cfg.Cluster), Dial: n.dial, Log: n.log.With("area", "cluster")}
	if n.replication != nil {
		failover := cfg.Replication.FailoverAfter + startWithin
		if cfg.Replication.Replicas < 3 {
			failover = 0
		}
		p.Replication = cluster.Replication{Port: n.replication.port, Failover: failover, Summary: n.replication.machine.Summary}
		p.Replication.FailoverAfter, p.Replication.Tenure = cfg.Replication.FailoverAfter, n.replication.machine.Tenure
		if name == n.member.Name { // a node that has failed over has replicas
			p.Replication.Unreplicated = func() error { return n.replication.machine.Unreplicated(d.View(), cfg.founders()) }
			p.Replication.Needed = n.replication.machine.Needed
		}
	}
	if n.standalone { // other nodes must not see this start, which has no incarnation number of its own
		p.Replication.Port, p.Replication.Standalone = nil, true
		p.Dial = func(context.Context, string) (net.Conn, error) {
			return nil, errors.New("the local node started alone and serves only clients without persistent sessions")
		}
	}
	if n.options.Adjust != nil {
		n.options.Adjust(&p)
	}
	return p
}

// Stopping implements core.Cluster.
func (n *node) Stopping() {
	if n.cluster != nil {
		n.cluster.Stopping()
	}
}

// Close implements core.Cluster. At that time no clients are connected, and the store is still
// open.
func (n *node) Close() {
	if n.cluster != nil {
		n.cluster.Close()
	}
	if n.replication == nil { // otherwise the store still needs the other machines
		n.closeMembership()
	}
}

// Waiting implements core.Cluster.
func (n *node) Waiting() int64 { return n.cluster.Waiting() }

// Leader implements broker.Cluster.
func (n *node) Leader() bool {
	if n.cluster == nil {
		return true
	}
	// The lease of the replicas ends before this node can fail over, which lets the next node in etcd lead.
	d := n.directory
	if n.standalone || !n.cluster.Lease().Held() || !d.Leader() {
		return false
	}
	alive := 0
	for _, m := range d.View().Members {
		if m.Alive {
			alive++
		}
	}
	return 2*(1+n.cluster.Links()) >= alive // a node may reach etcd and still be cut off from the others
}

// Members implements core.Cluster.
func (n *node) Members() int64 { return int64(len(n.directory.View().Members)) }

// Hash implements core.Cluster. It returns 31 bits, the most that every metrics format can show.
func (n *node) Hash() int64 { return int64(n.cluster.Hash() >> 33) }
