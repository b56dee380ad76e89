package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
	"github.com/lunemq/lunemq/conf"
)

// Cluster returns the value of broker.Program.Cluster for a broker that joins the cluster of its configuration.
func Cluster() broker.Cluster { return New(Options{}) }

// Options adapt a node to a test. The zero value is the shipped node.
type Options struct {
	// OpenDirectory, if set, replaces etcd.
	OpenDirectory func() membership.MachineDirectory
	// Adjust, if set, may change the parts of this machine's node, and of those that fail over to it.
	Adjust func(*cluster.Parts)
	// Attached, if set, is called with this machine's node before clients can connect.
	Attached func(*core.Broker, *cluster.Cluster)
}

// New is Cluster with options.
func New(o Options) broker.Cluster { return &node{options: o} }

// node is the node that belongs to this process. It implements broker.Cluster, whose methods fill in the fields
// during the start, and core.Cluster.
type node struct {
	options  Options
	refusals memoryRefusals

	// Set by Open.
	parent    *broker.Parent
	config    *Config
	core      *core.Config
	log       *slog.Logger
	directory membership.MachineDirectory // nil if no cluster is configured
	member    membership.Member           // this node's entry in the directory
	listeners []net.Listener              // for other nodes
	addresses []string                    // of the listeners, for the ready line

	// Set by OpenStore.
	replication *replication       // nil if the store is not replicated
	localStore  *pebblestore.Store // the local replica of this node's store
	standalone  bool               // the node runs without other machines, and cannot store anything
	notJoined   error              // the result of opening the replicated store: nil or errNotJoined

	// Set by Attach.
	broker  *core.Broker
	cluster *cluster.Cluster // nil if no cluster is configured

	// Set by ServeCommands.
	commands *admin.Registry
}

// Settings implements broker.Cluster.
func (*node) Settings() []any { return []any{&Config{}} }

// ID implements broker.Cluster.
func (*node) ID(cfg *conf.Result) string {
	c := conf.Section[Config](cfg)
	if c.Members.Mode == etcd.Off {
		return ""
	}
	h := sha256.New()
	fmt.Fprintln(h, c.Cluster.Name, c.Members.Prefix, slices.Sorted(slices.Values(c.Members.Endpoints)), c.Members.Peers)
	return hex.EncodeToString(h.Sum(nil))[:12]
}

// Open implements broker.Cluster.
func (n *node) Open(p *broker.Parent) error {
	n.parent, n.config, n.core, n.log = p, conf.Section[Config](p.Config), broker.Core(p.Config), p.Log
	p.OnClose(n.closeMembership)
	cfg := n.config
	if cfg.Members.Mode == etcd.Off {
		if etcd.HasReplicas(filepath.Join(n.core.DataDir, datadir.Cluster)) { // its store may be out of date, and its replicas would miss all changes
			return errors.New("data_dir belongs to a node of a cluster, but the configuration has no cluster: restore the cluster.etcd settings; " +
				"to run this broker on its own, start it with them and run lunemq-admin cluster leave on it, or run lunemq rejoin if it was removed or its cluster is gone")
		}
		return nil
	}
	name := n.core.NodeName.String()
	if name == "lunemq@127.0.0.1" {
		return errors.New("nodename is lunemq@127.0.0.1, but each node of a cluster needs a unique name: set nodename = lunemq@HOST")
	}
	if other := cfg.peerAtAddress(name); other != "" {
		n.log.Warn("cluster.etcd.peers lists the address of this node under another name: set nodename to that name, or the etcd member of this node does not run", "nodename", name, "peer", other)
	}
	if err := n.listen(); err != nil {
		return err
	}
	address := advertisedAddress(cfg.Cluster.Advertise, n.listeners[0].Addr().String(), name)
	d, err := n.openDirectory(name, address)
	if err != nil {
		return err
	}
	n.directory = d
	id, incarnation := d.Self()
	n.member = membership.Member{ID: id, Incarnation: incarnation, Name: name, Version: n.parent.Version,
		Address: address,
		TLS:     len(cfg.Cluster.TLSLinks) > 0}
	return nil
}

// openDirectory opens the membership for the node with a name and the address of its links.
func (n *node) openDirectory(name, address string) (membership.MachineDirectory, error) {
	if open := n.options.OpenDirectory; open != nil {
		return open(), nil
	}
	cfg := n.config
	host, _, _ := net.SplitHostPort(address)
	return etcd.Open(etcd.Options{Config: &cfg.Members, Cluster: cfg.Cluster.Name, Name: name,
		Secret: cfg.Cluster.Secret, Accepted: cfg.Cluster.Accepted, Host: host, RestoreAfter: cfg.Replication.RestoreAfter,
		Dir: filepath.Join(n.core.DataDir, datadir.Cluster), Log: n.log.With("area", "cluster"), Alarms: n.parent.Alarms,
		Restart: n.restartToHeal, HasSpace: func() bool { return !n.parent.Pressure.LowDisk() }})
}

// hasStore reports whether data_dir contains a store.
func (n *node) hasStore() bool {
	_, err := n.parent.System.StoreFS().Stat(filepath.Join(n.core.DataDir, datadir.Store))
	return err == nil
}

// OpenStore implements broker.Cluster.
func (n *node) OpenStore(ctx context.Context, o pebblestore.Options) (store.Store, store.Store, error) {
	memory := conf.Section[pebblestore.Config](n.parent.Config).Engine == "memory"
	switch {
	case memory && n.wasReplicated():
		return nil, nil, errors.New("persistence.engine = memory: the store of this node has replicas on other machines: remove " +
			"this line, or first remove the node from the cluster with lunemq-admin cluster leave")
	case !memory && (n.wasReplicated() || n.directory != nil && n.config.Replication.Replicas > 1):
		st, err := n.openReplicatedStore(ctx, o)
		n.notJoined = err
		if !errors.Is(err, errNotJoined) {
			return st, n.localStore, err
		}
	}
	return nil, nil, nil
}

// Ready implements broker.Cluster.
func (n *node) Ready() {
	if n.replication != nil && !n.standalone {
		close(n.replication.serving)
	}
}

// StartFailed implements broker.Cluster.
func (n *node) StartFailed(err error) {
	if n.replication != nil && n.replication.machine.Heals(err) {
		n.restartToHeal(errors.New(pebblestore.Describe(err)))
	}
}

// restartToHeal restarts the process, which then reopens its data, and replaces what is damaged or outdated.
func (n *node) restartToHeal(cause error) {
	n.log.Error("restarting the broker to reopen its data; damaged or outdated replicas are replaced from the other machines", "err", cause)
	n.parent.Stop(broker.ErrRestart)
}

// closeMembership closes the listeners for other nodes and the directory.
func (n *node) closeMembership() {
	for _, ln := range n.listeners {
		_ = ln.Close()
	}
	if n.directory != nil {
		_ = n.directory.Close()
	}
}
