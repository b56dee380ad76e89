package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/placement"
	"github.com/lunemq/lunemq/cluster/replication/replica"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// replication connects the node with the replicas that this machine keeps. It obtains the node's own store, and runs
// the nodes that fail over to this machine.
type replication struct {
	node    *node
	machine *placement.Machine
	port    *link.Port
	ctx     context.Context // ends when the process stops

	ownStore chan *replica.Store // capacity 1: the store of this machine's node
	hasStore atomic.Bool         // the store was sent on ownStore
	serving  chan struct{}       // closed when this machine's node serves clients
	stopped  chan struct{}       // closed when the broker of this machine's node has stopped
	// failing is closed when the store of this machine's node has lost its quorum; nil if it never had one.
	failing <-chan struct{}
	paced   func() bool // of that store; likewise
}

// wasReplicated reports whether the store of this node had replicas on other machines when it last ran. If so, the local
// replica may be out of date.
func (n *node) wasReplicated() bool {
	if n.directory == nil {
		return false
	}
	id, _ := n.directory.Self()
	me, _ := n.directory.View().Member(id)
	return me.Machine != ""
}

// openReplicatedStore returns the store of this node once a quorum of its replicas is up and the node does not run on
// another machine.
func (n *node) openReplicatedStore(ctx context.Context, o pebblestore.Options) (store.Store, error) {
	cfg, alarms := n.config, n.parent.Alarms
	end := n.serveWaiting(ctx)
	err := n.enrollMachine(ctx)
	end()
	if err != nil {
		return nil, err
	}
	id, incarnation := n.directory.Self()
	me, _ := n.directory.View().Member(id)
	r := &replication{node: n, port: link.NewPort(), ctx: ctx, ownStore: make(chan *replica.Store, 1),
		serving: make(chan struct{}), stopped: make(chan struct{})}
	log := n.log.With("area", "replication")
	o.MaxOpenFiles = max(32, o.MaxOpenFiles/cfg.Replication.Replicas)
	o.SpaceTimeout = cfg.Replication.FailoverAfter // then its nodes fail over to machines with space
	r.machine, err = placement.New(placement.Config{
		Dir: filepath.Join(n.core.DataDir, datadir.Replicas), Own: filepath.Join(n.core.DataDir, datadir.Store),
		Bootstrap: me.Machine == "", Replicas: cfg.Replication.Replicas, FailoverAfter: cfg.Replication.FailoverAfter,
		RestoreAfter: cfg.Replication.RestoreAfter, Alone: n.mayRunAlone(),
		Self: n.member, Trust: trust(&cfg.Cluster), Dial: n.dial, Port: r.port, Run: r.runNode,
		Disk: n.parent.Pressure, Store: o, Log: log, Alarms: alarms,
		Hello: func() link.Hello {
			return link.Hello{Cluster: cfg.Cluster.Name, Node: id, Name: n.member.Name, Build: n.parent.Version,
				Incarnation: incarnation, Revision: n.directory.View().Revision, Clock: time.Now()}
		},
		ScrubRate: int64(cfg.Replication.ScrubRate), Restart: n.restartToHeal,
		Failed: func(err error) {
			alarms.Raise(alarm.StoreFailing, "", err.Error())
			log.Error("the disk has failed; the process is stopping, and its nodes fail over to other machines", "err", err)
			n.parent.Stop(err)
		},
	})
	if err != nil {
		return nil, err
	}
	n.replication = r
	n.parent.OnClose(func() {
		close(r.stopped)
		if err := r.machine.Close(); err != nil {
			log.Error("the replicas were not closed cleanly", "err", err)
		}
		n.closeMembership()
	})
	n.accept(r.machine.Accept)
	go r.followMembers()
	st, err := r.awaitStore(ctx, id)
	if err == nil && ctx.Err() != nil { // a rebuild has closed this store meanwhile
		return nil, broker.ErrClosed
	}
	return st, err
}

// awaitStore returns the store of this machine's node.
func (r *replication) awaitStore(ctx context.Context, id membership.Node) (store.Store, error) {
	n := r.node
	defer n.serveWaiting(ctx)()
	for waited := time.NewTicker(10 * time.Second); ; {
		select {
		case run := <-r.ownStore:
			waited.Stop()
			n.localStore = run.Store
			if run.Failed() != nil {
				n.standalone = true
				n.log.Warn("this node cannot reach any other machine and serves only clients without persistent sessions; it restarts when one is reachable")
				return run, nil
			}
			if err := n.directory.Become(id, run.Incarnation()); err != nil {
				return nil, err
			}
			n.member.Incarnation, r.failing, r.paced = run.Incarnation(), run.Failing(), run.Paced
			if !n.wasReplicated() { // else cluster show --wait takes this node for one that needs no replicas
				r.publish(n.member.Address)
			}
			return run, nil
		case <-waited.C:
			v := n.directory.View()
			if _, member := v.Member(id); v.Reachable && !member {
				r.awaitReplaced()
				return nil, fmt.Errorf("cluster: %w", explainRemoval(membership.ErrRemoved))
			}
			if n.parent.Pressure.LowDisk() {
				n.log.Warn("this machine serves no clients while it is short of disk space: free space in data_dir", "setting", "min_free_disk")
				continue
			}
			_, why := r.machine.Summary(id)
			n.log.Warn("this node is waiting for its store: it is ready when a quorum of its replicas is running and the local replica is current", "state", why)
		case <-ctx.Done():
			return nil, broker.ErrClosed
		}
	}
}

// awaitReplaced waits until no store needs the replicas on this machine, whose node is no longer a member, or until the process stops.
// Two such machines may have the quorum of a store.
func (r *replication) awaitReplaced() {
	remind := time.NewTicker(10 * time.Second)
	defer remind.Stop()
	for r.machine.Needed() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-remind.C:
			r.node.log.Warn("cluster: this node is no longer a member; its machine stops when its replicas of other nodes are replaced: " +
				"start the machines that are down, or see cluster show on another node")
		case <-r.ctx.Done():
			return
		}
	}
}

// followMembers passes membership changes to the placement until the process stops. It leaves out the machines of nodes
// without replication. Until etcd records that this node's store is replicated, the local replica remains the only
// one: otherwise an empty disk in its place would bootstrap a second store.
func (r *replication) followMembers() {
	d := r.node.directory
	id, _ := d.Self()
	address := r.node.member.Address
	for {
		changed, v := d.Changed(), d.View()
		me, member := v.Member(id) // false once it has left
		var list []membership.Member
		for _, x := range v.Members {
			if x.ID == id || x.Machine != "" && (me.Machine != "" || !member) {
				x.Alive = x.Alive && v.Reachable
				list = append(list, x)
			}
		}
		r.machine.Update(list)
		var again <-chan time.Time
		if member && me.Machine != address {
			if me.Machine != "" || r.hasStore.Load() {
				r.publish(address)
			}
			again = time.After(time.Second)
		}
		select {
		case <-changed:
		case <-again:
		case <-r.ctx.Done():
			return
		}
	}
}

// publish records the address of this machine's links in the directory.
func (r *replication) publish(address string) {
	ctx, end := context.WithTimeout(r.ctx, joinWithin)
	defer end()
	if err := r.node.directory.SetMachine(ctx, address); err != nil && r.ctx.Err() == nil {
		r.node.log.Warn("cluster: this machine's address is not registered in etcd yet", "err", err)
	}
}

// runNode implements placement.Config.Run.
func (r *replication) runNode(id membership.Node, run *replica.Store) (stop func(), err error) {
	n := r.node
	if id != n.member.ID {
		select {
		case <-r.serving:
			return n.runFailover(r.ctx, id, run)
		case <-time.After(time.Second): // avoids a deadlock: the local node's store may depend on this one
			return nil, errors.New("the node of this machine is not running yet")
		case <-r.ctx.Done():
			return nil, r.ctx.Err()
		}
	}
	if r.hasStore.Swap(true) {
		return nil, errors.New("the process is restarting this node")
	}
	alone := run.Failed() != nil
	r.ownStore <- run
	return func() {
		if r.ctx.Err() != nil {
			return
		}
		if _, member := n.directory.View().Member(id); !member && !alone {
			return // cluster leave or Directory.Lost stops the process; a restart would not open the replicas again
		}
		if run.Failed() == nil { // a planned handover: clients are disconnected in order, while the store still commits
			n.log.Warn("this node fails over to another machine, and returns when its disk has space and its replica is intact", "disk_low", n.parent.Pressure.LowDisk())
			n.parent.Stop(broker.ErrRestart)
			<-r.stopped
			return
		}
		if alone { // the links stay: other machines may need the replicas here
			n.log.Info("another machine is reachable: restarting this node with its store")
		} else {
			n.log.Error("this node has lost the quorum of its replicas; restarting")
			defer r.machine.Withdraw() // after the restart has begun, so that its watchdog covers this too
		}
		n.parent.Stop(broker.ErrRestart)
	}, nil
}
