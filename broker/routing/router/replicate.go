package router

import (
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Replicator orders the writes of retained messages in a cluster, stores them, and sends them to the other nodes.
// Topics for which NodeLocal is true bypass it. Implementations are safe for concurrent use.
type Replicator interface {
	// Write calls change, which modifies the router's retained messages and returns the topic's new message, empty
	// for a deletion. Every call is a write, even if it leaves this node's message as it was: another node may have
	// a different one. stored, if not nil, is called with the result once the write is in stable storage. A write that
	// fails is not reverted, since other nodes may have received it.
	Write(change func() *mqtt.Message, at Stamp, stored func(error))
	// Stamp returns the Stamp for a write that a connection has received; connected is when that was opened. If ok is false,
	// this node has been stalled and the client may have written newer values at another: use AwaitStamp. It does not block.
	Stamp(connected time.Time) (at Stamp, ok bool)
	// AwaitStamp is Stamp after a wait of some seconds at most. It fails if the client has connected to another node, if ended
	// returns true, or if this node stops. The message must then be neither routed nor acknowledged. The caller holds no lock.
	AwaitStamp(client mqtt.SessionKey, ended func() bool) (Stamp, error)
	// Flush submits all earlier writes to the store. The caller holds no lock.
	Flush()
	// Expire deletes those of some messages of one mountpoint that are still the retained message of their topic, and returns their
	// number. It calls stored with the result of their commit. The caller holds no lock.
	Expire(list []*mqtt.Message, stored func(error)) int
}

// Stamp orders the write of a retained message among those of other nodes. The zero value stands for the present.
type Stamp struct {
	Clock uint64 // a reading of the cluster clock, like mqtt.Will.Clock
	Will  bool   // the write replaces the message that this node has, even if that is later than Clock
}

// Replicates reports whether routing m may make the Replicator write: m is retained, or an Interceptor may derive such a message.
func (r *Router) Replicates(m *mqtt.Message) bool {
	return r.cluster != nil && (m.Retain && !NodeLocal(m.Topic) || r.Derives(m.Topic))
}

// Replicator returns the argument of Join. It must not be called without a cluster.
func (r *Router) Replicator() Replicator { return r.cluster.retained }

// replicates reports whether the Replicator is responsible for a topic's retained message.
func (r *Router) replicates(topic string) bool {
	return r.cluster != nil && !NodeLocal(topic)
}

// NodeLocal reports whether a topic name or filter exists separately on each node of a cluster, so that its messages are
// neither forwarded nor replicated. That is true of all that begin with $, except for the birth certificates of Sparkplug,
// client events, presence, and $cluster/, which is for messages between the plugins of different nodes.
func NodeLocal(topic string) bool {
	return strings.HasPrefix(topic, "$") && !slices.ContainsFunc(clusterWide, func(prefix string) bool { return strings.HasPrefix(topic, prefix) })
}

var clusterWide = []string{"$sparkplug/", "$SYS/brokers/", "$SYS/presence/", "$cluster/"}

// retainReplicated is retain for a replicated topic.
func (r *Router) retainReplicated(m *mqtt.Message, b *Batch, acked bool) {
	var stored func(error)
	if acked {
		stored, b.replicated = b.Store.AddDependency(), true
	}
	joins := r.retained.HoldJoins(m.Mountpoint)
	r.match(m, b) // not within Write, for which all mountpoints wait
	r.cluster.retained.Write(func() *mqtt.Message {
		defer joins.Unlock()
		written, _ := r.replaceRetained(m, func() {}, acked && !b.unchecked)
		return written
	}, b.Stamp, stored)
}

// deleteReplicated deletes the retained message of m's topic, and reports whether this node had one. b completes when
// the deletion is stored.
func (r *Router) deleteReplicated(m *mqtt.Message, b *store.Batch) (existed bool) {
	r.cluster.retained.Write(func() *mqtt.Message {
		existed = r.retained.Delete(m.Mountpoint, m.Topic).Exists()
		return &mqtt.Message{Mountpoint: m.Mountpoint, Topic: m.Topic}
	}, Stamp{}, b.AddDependency())
	return existed
}

// flushReplicated submits the batch's replicated writes ahead of its other changes. Those may keep a message from being
// published again after a crash: the identifier of a QoS 2 message, or the removal of a will.
func (b *Batch) flushReplicated(r *Router) {
	if b.replicated {
		b.replicated = false
		r.cluster.retained.Flush()
	}
}
