package members

import (
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// split is what this node can reach. Immutable.
type split struct {
	missing string // name of a member that cannot be reached, "" = none
	quorum  bool   // this node reaches etcd's quorum
	leaving bool   // this node leaves the cluster
	sealed  bool   // see Seal
}

// Errors for which clients are refused.
var (
	ErrLeaves = errors.New("cluster: this node is leaving the cluster")
	errQuorum = errors.New("cluster: no quorum is reachable")
)

// Permits returns an error if a client's packet must be refused at present. It needs no lock and does not block.
func (m *Members) Permits(t packet.Type) error {
	s, c := m.split.Load(), m.node.Config
	if s == nil {
		return nil
	}
	if s.leaving && t == packet.TypeConnect || s.sealed && t == packet.TypePublish {
		return ErrLeaves
	}
	if !s.quorum && c.Partition == "quorum" && t == packet.TypeConnect {
		return errQuorum
	}
	if s.missing == "" {
		return nil
	}
	allowed, key := true, ""
	switch t {
	case packet.TypeConnect:
		allowed, key = c.Register, "register"
	case packet.TypePublish:
		allowed, key = c.Publish, "publish"
	case packet.TypeSubscribe:
		allowed, key = c.Subscribe, "subscribe"
	case packet.TypeUnsubscribe:
		allowed, key = c.Unsubscribe, "unsubscribe"
	}
	if allowed {
		return nil
	}
	return fmt.Errorf("cluster: %s cannot be reached, and allow_%s_during_netsplit is off", s.missing, key)
}

// SetLeaving has this node refuse clients and sessions because it leaves, or take them again. It takes the lock.
func (m *Members) SetLeaving(is bool) {
	m.table.Lock()
	defer m.table.Unlock()
	m.leaving, m.sealed = is, false
	m.reach()
}

// Seal has a node that leaves refuse publishers too, until the next SetLeaving. It takes the lock.
func (m *Members) Seal() {
	m.table.Lock()
	defer m.table.Unlock()
	if !m.sealed {
		m.sealed = true
		m.reach()
	}
}

// Leaving reports whether this node leaves. It needs no lock.
func (m *Members) Leaving() bool {
	s := m.split.Load()
	return s != nil && s.leaving
}

// reach follows a change of the nodes that can be reached.
func (m *Members) reach() {
	m.Events.Reach()
	n, s := m.node, &split{quorum: m.view.Lease, leaving: m.leaving, sealed: m.sealed}
	for _, x := range m.view.Members {
		if p := m.Peer(x.ID); p != nil && !p.Up() {
			s.missing = x.Name
		}
	}
	old := m.split.Swap(s)
	if old == nil {
		old = &split{quorum: true}
	}
	switch {
	case s.missing != "" && old.missing == "":
		n.Metrics.NetsplitDetected.Inc(1)
	case s.missing == "" && old.missing != "":
		n.Metrics.NetsplitResolved.Inc(1)
	}
	if old.quorum && !s.quorum && !n.Started().IsZero() && n.Config.Partition == "quorum" {
		n.Log.Error("cluster: no quorum is reachable: refusing clients until it is restored", "setting", "cluster.partition")
		n.Go(m.DisconnectAll)
	}
}

// DisconnectAll closes the connections of all clients, which may be connected to the quorum by now.
func (m *Members) DisconnectAll() {
	now, r := time.Now(), m.node.Registry
	r.EachByTenant(func(x *registry.Client) { r.Disconnect(now, x.Key(), mqtt.UseAnotherServer, false) })
}

// StepAside waits until the store cannot commit any more, and then closes the connections of persistent sessions, which
// continue on another machine. An idle subscriber would never notice that by itself. It also closes the connections whose
// wills or ends the next incarnation publishes. It returns when the node stops.
func (m *Members) StepAside() {
	n := m.node
	select {
	case <-n.StoreFailing:
	case <-n.Context.Done():
		return
	}
	n.Log.Error("cluster: this node cannot commit: it is not ready, and disconnects clients with persistent sessions",
		"err", n.Store.Refuses(false))
	for again := true; again; again = n.Sleep(n.Context, time.Second) { // a registration may have been in progress
		now := time.Now()
		n.Registry.EachByTenant(func(x *registry.Client) {
			if x.Readiness() > mqtt.Offline && (x.Persistent() || x.HasStoredWill() || x.Tracked()) {
				n.Registry.Disconnect(now, x.Key(), mqtt.UseAnotherServer, false)
			}
		})
	}
}
