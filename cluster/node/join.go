package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Join implements broker.Cluster.
func (n *node) Join(ctx context.Context) error {
	if n.cluster == nil {
		return nil
	}
	n.broker.Stage(n.config.startStage())
	err := n.notJoined
	if err == nil && !n.standalone {
		err = n.join(ctx, n.config.Cluster.StartAlone)
	}
	switch {
	case errors.Is(err, errNotJoined):
		n.log.Warn("cluster: etcd is unreachable; this node serves clients alone and joins the cluster when etcd is available", "err", err)
		go n.joinLater(ctx)
	case errors.Is(err, membership.ErrUnreachable):
		n.log.Warn("cluster: etcd is unreachable; this node continues with the members it knows", "err", err)
	case err != nil:
		n.stopExcluded(err)
		return fmt.Errorf("cluster: %w", explainRemoval(err))
	}
	opened := n.cluster.Run()
	if n.replication == nil {
		n.accept(n.cluster.Accept)
	}
	go func() {
		select {
		case err := <-n.directory.Lost():
			n.stopExcluded(err)
		case <-ctx.Done():
		}
	}()
	n.broker.Stage("starting: waiting until the store of this node is replicated")
	select {
	case <-n.cluster.Lease().Replicated():
	case <-ctx.Done():
	}
	n.broker.Stage("starting: fetching sessions, subscriptions and retained messages from the other nodes")
	select {
	case <-opened:
	case <-ctx.Done():
	}
	n.broker.Stage("starting: fetching the shared records from the other nodes")
	n.cluster.CatchUp(ctx)
	return nil
}

// stopExcluded stops the broker, because the cluster has removed or fenced its node. If the node has failed over to
// another machine, the broker restarts. After a removal it first waits until the replicas on this machine are replaced.
func (n *node) stopExcluded(err error) {
	if n.replication != nil && errors.Is(err, membership.ErrFenced) {
		n.log.Error("cluster: this node has failed over to another machine; restarting", "err", err)
		n.parent.Stop(broker.ErrRestart)
		return
	}
	if r := n.replication; r != nil && errors.Is(err, membership.ErrRemoved) && r.machine.Needed() {
		n.cluster.DismissClients()
		r.awaitReplaced()
	}
	n.log.Error("cluster: this node is not permitted to continue, and is stopping", "err", explainRemoval(err))
	n.parent.Stop(nil)
}

// errNotJoined is returned when this node has not joined its cluster yet and etcd does not answer.
var errNotJoined = errors.New("this node has not joined yet")

// join joins the cluster. If this node must not serve clients alone, it waits for etcd as long as that takes.
func (n *node) join(ctx context.Context, alone bool) error {
	err := n.tryJoin(ctx)
	for !alone && errors.Is(err, errNotJoined) && ctx.Err() == nil {
		err = n.tryJoin(ctx)
	}
	return err
}

// tryJoin joins the cluster if etcd answers within joinWithin.
func (n *node) tryJoin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinWithin)
	defer cancel()
	if err := n.enroll(ctx); errors.Is(err, membership.ErrUnreachable) {
		return fmt.Errorf("%w: %w", errNotJoined, err)
	} else if err != nil {
		return err
	}
	return n.directory.Announce(ctx, n.member) // the announcement is repeated if etcd does not answer
}

// joinLater joins the cluster as soon as etcd answers, while this node already serves clients.
func (n *node) joinLater(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
		switch err := n.tryJoin(ctx); {
		case errors.Is(err, errNotJoined), ctx.Err() != nil:
		case err == nil, errors.Is(err, membership.ErrUnreachable):
			if n.notJoined == nil {
				n.log.Info("cluster: this node has joined")
			} else {
				n.log.Info("cluster: this node has joined; restarting to replicate its store")
				n.parent.Stop(broker.ErrRestart)
			}
			return
		default:
			n.stopExcluded(err)
			return
		}
	}
}

// enroll makes this node a member, unless it is one. A member that has the same name and does not
// run is this node before it lost its data, and is removed.
func (n *node) enroll(ctx context.Context) error {
	for logged := false; ; logged = true {
		if _, known := n.directory.View().Member(n.member.ID); known {
			return nil
		}
		err := n.directory.Join(ctx, n.member)
		old, found := n.directory.View().Named(n.member.Name)
		if !errors.Is(err, membership.ErrNameTaken) || !found {
			return err
		}
		failedOver := old.Machine != "" && old.Alive && old.Address != old.Machine
		hasStore := n.hasStore()
		if failedOver && hasStore {
			return fmt.Errorf("%s has failed over to another machine, and data_dir contains a different store: to use the one in data_dir, remove the node with lunemq-admin cluster leave node=%s on another node; to use the replicas, remove data_dir", n.member.Name, n.member.Name)
		}
		hasReplicas := !old.Alive && old.Machine != "" && canReplicate(n.directory.View())
		if hasStore && hasReplicas {
			if err := n.checkSuccessor(); err != nil {
				return err
			}
		}
		if !hasStore && (failedOver || hasReplicas) {
			n.log.Warn("cluster: this machine has lost the data of its node; restoring it from replicas",
				"node", n.member.Name)
			n.member.ID = old.ID
			return n.directory.Become(old.ID, old.Incarnation)
		}
		if !old.Alive {
			n.log.Warn("cluster: this node was a member before its data was lost; it joins as a new member", "node", n.member.Name)
			if err := n.directory.Leave(ctx, old.ID); err != nil && !errors.Is(err, membership.ErrUnknown) {
				return err
			}
			continue
		}
		if !logged {
			if n.broker != nil { // nil while the node waits for its store
				n.broker.Stage("starting: waiting until the lease of another node called " + n.member.Name + " expires")
			}
			n.log.Warn("cluster: a node with the same name is running or has just stopped; waiting until its lease expires", "node", n.member.Name)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: another node is called %s: give each node a unique nodename", err, n.member.Name)
		case <-time.After(time.Second):
		}
	}
}

// checkSuccessor returns an error unless the store in data_dir was that of a member, or is a restored backup. Any other one, such as
// that of the first start after the installation, must not remove a member whose replicas have its data.
func (n *node) checkSuccessor() (err error) {
	var st store.Store
	if n.broker != nil {
		st = n.broker.Store
	} else {
		o := pebblestore.Options{FS: n.parent.System.StoreFS(), NoCompactions: true}
		if st, err = pebblestore.Open(filepath.Join(n.core.DataDir, datadir.Store), o); err != nil {
			return err
		}
		defer st.Close()
	}
	self := binary.BigEndian.AppendUint64(nil, uint64(n.member.ID)) // the store has this identity after a start without etcd
	for _, name := range []string{format.Identity, format.Backup} {
		if value, err := store.ReadRecord(st, name); err != nil || value != nil && !bytes.Equal(value, self) {
			return err
		}
	}
	return fmt.Errorf("%[1]s has replicas on other machines, and data_dir contains a different store: to use the replicas, remove data_dir; "+
		"to use the store in data_dir, remove the node with lunemq-admin cluster leave node=%[1]s --yes on another node", n.member.Name)
}

// canReplicate reports whether there are enough machines to replicate each store.
func canReplicate(v *membership.View) bool {
	machines := 0
	for _, m := range v.Members {
		if m.Machine != "" {
			machines++
		}
	}
	return machines > 2
}

// joinWithin limits how long the broker waits for etcd at its start.
const joinWithin = 15 * time.Second

// explainRemoval adds a remedy to the error of a node that was removed from its cluster.
func explainRemoval(err error) error {
	if errors.Is(err, membership.ErrFenced) {
		return fmt.Errorf("%w: if no other process runs as this node, start it again: other nodes send it the retained messages that it lacks", err)
	}
	if errors.Is(err, membership.ErrRemoved) {
		return fmt.Errorf("%w: run lunemq rejoin to make it a new member, with its sessions; if it had failed over, empty data_dir instead", err)
	}
	return err
}
