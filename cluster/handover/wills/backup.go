package wills

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Values of mqtt.Will.Clock that precede all readings.
const (
	clockUnknown = 1 + iota
	clockOfBackup
	clockOfRepair
)

// Backup knows what has happened since the backup from which the store was restored. Called with the table's lock held.
type Backup interface {
	// ClusterLost reports whether no member of that time is left. known is false until the members have answered.
	ClusterLost() (lost, known bool)
	// WrittenSinceBackup reports whether a topic may have a later retained message or deletion.
	WrittenSinceBackup(mountpoint, topic string) bool
}

// MarkBackup adds to b what keeps a cluster node's backup of the time made from publishing its wills in a cluster that has
// survived. Wills whose delay has not passed are discarded, because the record of a session cannot carry the mark.
func MarkBackup(st store.Store, made time.Time, b *store.Batch) error {
	if member, err := store.ReadRecord(st, format.Identity); err != nil || member == nil {
		return err
	}
	connected, err := registry.ReadLost(st)
	if err != nil {
		return err
	}
	now := time.Now()
	keep := func(w mqtt.Will) {
		w.Clock = clockOfBackup
		registry.KeepWill(&w, b)
	}
	if err := st.Sessions(func(s *store.Session) bool {
		if w := connected[s.Key]; w != nil && w.Delay > 0 && made.Add(min(w.Delay, s.Expiry)).After(now) {
			delete(connected, s.Key)
		}
		if s.Will != nil && !s.WillDue.After(now) {
			keep(*s.Will)
		}
		DropDelayed(s, b)
		return true
	}); err != nil {
		return err
	}
	for _, w := range connected {
		keep(*w)
	}
	return st.Records(store.WillPrefix, func(name string, _ []byte) bool {
		b.DropRecord(name)
		return true
	})
}

// MarkRepaired adds to b what keeps the retained wills in a salvaged store from replacing later writes. The node joins as a new
// member, so the cluster may have forgotten the later connections of their clients.
func MarkRepaired(st store.Store, b *store.Batch) error {
	connected, err := registry.ReadLost(st)
	if err != nil {
		return err
	}
	for key, w := range connected {
		if w.Message.Retain && w.Clock != clockOfBackup {
			w.Clock = clockOfRepair
			connected.Rewrite(key, b)
		}
	}
	return st.Sessions(func(s *store.Session) bool {
		if s.Will != nil && s.Will.Message.Retain && !s.WillDue.After(time.Now()) {
			w := *s.Will
			w.Clock = clockOfRepair
			registry.KeepWill(&w, b)
			DropDelayed(s, b)
		}
		return true
	})
}

// DropDelayed adds to b the deletion of the will, if any, from the session of a former member.
func DropDelayed(s *store.Session, b *store.Batch) {
	if s.Will != nil {
		without := *s
		without.Will, without.WillDue = nil, time.Time{}
		b.Add(store.Op{Kind: store.PutSession, Replaces: true, Key: s.Key, Session: &without})
	}
}

// overwritten reports whether a will is of a salvaged store, and its topic may have been written since. It takes the table's lock.
func (w *Wills) overwritten(pending *due) bool {
	if pending.will.Clock != clockOfRepair {
		return false
	}
	w.table.Lock()
	defer w.table.Unlock()
	return w.backup.WrittenSinceBackup(pending.will.Message.Mountpoint, pending.will.Message.Topic)
}

// awaitsCluster reports whether a will is of a backup or repair, and the fate of its cluster is unknown. Called with the table's
// lock held.
func (w *Wills) awaitsCluster(pending *due) bool {
	_, known := w.backup.ClusterLost()
	return (pending.will.Clock == clockOfBackup || pending.will.Clock == clockOfRepair) && !known
}

// outdated reports whether a will is of a backup, and may have been published or cancelled since. Called with the table's
// lock held.
func (w *Wills) outdated(pending *due) bool {
	lost, _ := w.backup.ClusterLost()
	m := pending.will.Message
	return pending.will.Clock == clockOfBackup && (!lost || m.Retain && w.backup.WrittenSinceBackup(m.Mountpoint, m.Topic))
}
