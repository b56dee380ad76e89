package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster"
	clustercommands "github.com/lunemq/lunemq/cluster/commands"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/replica"
)

// failoverNode is the node of another machine that has failed over to this process. It implements core.Cluster.
type failoverNode struct {
	*cluster.Cluster
	directory membership.Directory
}

// Members implements core.Cluster.
func (f *failoverNode) Members() int64 { return 0 }

// Hash implements core.Cluster.
func (f *failoverNode) Hash() int64 { return 0 }

// ReplicaLag implements core.Cluster.
func (f *failoverNode) ReplicaLag() int64 { return 0 }

// Close implements core.Cluster.
func (f *failoverNode) Close() {
	f.Cluster.Close()
	_ = f.directory.Close()
}

// announceWithin limits how long a failover waits for etcd. If etcd does not answer in time, it is updated later. It takes
// seconds if the failed machine had its leader.
const announceWithin = 300 * time.Millisecond

// refusalMemory is longer than the time in which all machines with a replica are offered a node.
const refusalMemory = time.Minute

// memoryRefusals has the time at which this machine has last refused each node for lack of memory. The zero value is ready. Safe for
// concurrent use.
type memoryRefusals struct{ last sync.Map }

// refuses reports whether this machine should not run a node. With much memory in use it lets the other machines try first, but takes a
// node that comes back: tenants within their shares can cause that level on all machines.
func (r *memoryRefusals) refuses(now time.Time, id membership.Node, level pressure.Level) bool {
	if level < pressure.High {
		return false
	}
	last, refused := r.last.Swap(id, now)
	return level >= pressure.Full || !refused || now.Sub(last.(time.Time)) > refusalMemory
}

// runFailover runs the node of another machine on its replicated store, without listeners for clients.
func (n *node) runFailover(ctx context.Context, id membership.Node, r *replica.Store) (stop func(), err error) {
	member, is := n.directory.View().Member(id)
	switch {
	case !is:
		return nil, fmt.Errorf("%w: %s", membership.ErrUnknown, id)
	case n.refusals.refuses(time.Now(), id, n.broker.Pressure.Level()):
		return nil, errors.New("this machine has too little memory left: see memory_limit")
	}
	b, err := n.broker.Failovers.New(member.Name, r)
	if err != nil {
		return nil, err
	}
	end := func() { // not stop, which is nil where an error is returned
		if err := b.Abandon(n.core.ShutdownTimeout); err != nil && !errors.Is(err, store.ErrFenced) {
			n.log.Warn("a node that had failed over to this machine did not stop cleanly", "node", member.Name, "err", err)
		}
	}
	defer func() {
		if err != nil {
			end()
		}
	}()
	f := &failoverNode{}
	if f.directory, err = n.directory.OpenFailover(id, member.Name, r.Incarnation()); err != nil {
		return nil, err
	}
	p := n.parts(f.directory, member.Name)
	p.Machine, p.StoreFailing, p.Paced = n.member.Name, r.Failing(), r.Paced
	if f.Cluster, err = cluster.New(b, p); err != nil {
		_ = f.directory.Close()
		return nil, err
	}
	b.Cluster = f
	if err = b.Load(ctx); err != nil {
		return nil, err
	}
	member.Incarnation, member.Address, member.TLS = r.Incarnation(), n.member.Address, n.member.TLS
	ctx, cancel := context.WithTimeout(ctx, announceWithin)
	defer cancel()
	if err = f.directory.Announce(ctx, member); err != nil && !errors.Is(err, membership.ErrUnreachable) {
		return nil, err
	}
	if err = n.serveFailoverCommands(b, f, member.Name); err != nil {
		return nil, err
	}
	f.Run()
	b.SetReady()
	n.countFailover(id)
	n.log.Warn("a node has failed over to this machine", "node", member.Name)
	return end, nil
}

// serveFailoverCommands lets other nodes run the commands about the sessions and spools of a node that has failed over.
func (n *node) serveFailoverCommands(b *core.Broker, f *failoverNode, name string) error {
	registry := admin.NewRegistry()
	registry.Memory = n.broker.Node.RequestMemory()
	registry.HasTenants = func() bool { return len(n.broker.Tenants.All()) > 0 }
	all := append(n.broker.Failovers.Commands(b, name), f.Commands(func() {})...)
	if err := registry.Add(all...); err != nil {
		return err
	}
	registry.Join(name, f.Nodes())
	f.Serve(func(ctx context.Context, words []string) (admin.Result, error) {
		if call, err := registry.Parse(words); err == nil {
			return registry.ExecuteForwarded(ctx, call)
		}
		switch call, err := n.commands.Parse(words); {
		case err != nil:
			return nil, err
		case call.Command.PerNode:
			return n.commands.ExecuteForwarded(core.WithNode(ctx, b.Node), call)
		case call.Command.Scope == admin.ScopeAny:
			return nil, admin.ErrNotFound
		}
		return nil, fmt.Errorf("%w to %s", clustercommands.ErrFailedOver, n.member.Name)
	})
	return nil
}
