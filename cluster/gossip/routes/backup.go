package routes

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// backup describes the backup from which the store was restored, until the node knows whether the cluster has survived.
// If so, a message that the cluster lacks was deleted: deletions are forgotten, so its stamp alone would revive it.
// Otherwise the backup is all that is left. Until then its messages are in the router, but not in the table.
//
//	B        made | members
//	b KEY    stamp | value
//
// A nil backup has no messages.
type backup struct {
	made     time.Time
	members  []membership.Node // of the cluster at that time
	entries  map[place]gossip.Entry
	latest   gossip.Clock   // of the entries
	replaced map[place]bool // topics whose entry the cluster has replaced or deleted
	survived bool           // another node has a message of the backup, or of one of its members
}

// merged is what wills need of a backup after resolveBackup.
type merged struct {
	members  []membership.Node
	latest   gossip.Clock
	lost     bool // none of the members is left
	replaced map[place]bool
}

// MarkBackup adds to b the records that keep a store, restored from a backup of the time made, from overwriting or
// reviving retained messages on other nodes. It reads the cluster's records in st, which b may delete before; logs is its table.Stored.
func MarkBackup(st store.Reader, logs *gossip.Memory, made time.Time, b *store.Batch) error {
	x, err := readBackup(st) // the backup may be of a store that had been restored itself
	if err != nil {
		return err
	}
	x = cmp.Or(x, &backup{})
	all := slices.Collect(maps.Keys(logs.Logs()))
	for _, l := range all {
		x.members = append(x.members, l.Node)
	}
	if err := st.Records(format.Peer, func(name string, _ []byte) bool { // a member may have written no record
		if id := []byte(name[len(format.Peer):]); len(id) == 8 {
			x.members = append(x.members, membership.Node(binary.BigEndian.Uint64(id)))
		}
		return true
	}); err != nil {
		return err
	}
	slices.Sort(x.members)
	x.members = slices.Compact(x.members)
	head := wire.AppendUvarints(nil, uint64(made.Add(time.Second).UnixMilli())) // made is rounded down
	for _, n := range x.members {
		head = wire.AppendUvarints(head, uint64(n))
	}
	b.PutRecord(format.Backup, head)
	if len(x.members) == 0 { // of a single broker, whose messages no cluster has had
		return nil
	}
	return st.Retained(func(m *mqtt.Message) bool {
		p := place{m.Mountpoint, m.Topic}
		if p.local() {
			return true
		}
		stamp := x.entries[p].Stamp
		for _, l := range all {
			if r, ok := logs.Get(l, table.Retained, p.key()); ok && r.Stamp.Compare(stamp) > 0 {
				stamp = r.Stamp
			}
		}
		if stamp.Clock == 0 { // its time is unknown, so it replaces nothing
			stamp = gossip.Stamp{Clock: 1, Node: x.members[0]}
		}
		b.PutRecord(format.BackupEntry+p.key(), format.AppendRetained(stamp.Append(nil), m))
		return true
	})
}

// readBackup reads the records of MarkBackup. It returns nil if there are none.
func readBackup(st store.Reader) (x *backup, err error) {
	var bad error
	err = st.Records(format.Backup, func(_ string, value []byte) bool {
		r := format.Read(value)
		x = &backup{made: time.UnixMilli(int64(r.Uvarint())), entries: map[place]gossip.Entry{}, replaced: map[place]bool{}}
		for len(r.Rest) > 0 && !r.Bad {
			x.members = append(x.members, membership.Node(r.Uvarint()))
		}
		bad = r.End()
		return false
	})
	if x != nil && err == nil && bad == nil {
		err = st.Records(format.BackupEntry, func(name string, value []byte) bool {
			r := format.Read(value)
			e := gossip.Entry{Stamp: gossip.ReadStamp(&r.Reader), Present: true}
			e.Value, r.Rest = bytes.Clone(r.Rest), nil
			x.entries[placeOf(name[len(format.BackupEntry):])] = e
			x.latest = max(x.latest, e.Stamp.Clock)
			bad = r.End()
			return bad == nil
		})
	}
	if bad != nil {
		return nil, fmt.Errorf("cluster: the store's record of a restored backup is damaged; restore the backup again: %w", bad)
	}
	return x, err
}

// has reports whether a value is the backup's message of a topic.
func (x *backup) has(p place, value []byte) bool {
	return x != nil && bytes.Equal(x.entries[p].Value, value)
}

// newer reports whether the backup has a message of a topic that is later than a stamp.
func (x *backup) newer(p place, than gossip.Stamp) bool {
	return x != nil && x.entries[p].Present && (than.Clock == 0 || x.entries[p].Stamp.Compare(than) > 0)
}

// observe takes note of another node's record.
func (x *backup) observe(key string, e *gossip.Entry) {
	if x != nil && e.Present && (slices.Contains(x.members, e.Stamp.Node) || e.Stamp == x.entries[placeOf(key)].Stamp) {
		x.survived = true
	}
}

// forgetBackupOf is called when the backup's message of a topic has been replaced or deleted.
func (r *Retained) forgetBackupOf(p place) {
	if x := r.backup; x != nil && x.entries[p].Present {
		if r.table.Get(table.Retained, p.key()).Stamp != x.entries[p].Stamp {
			x.replaced[p] = true
		}
		delete(x.entries, p)
		r.dropRecord(format.BackupEntry + p.key())
	}
}

func (r *Retained) dropRecord(name string) {
	var b store.Batch
	b.DropRecord(name)
	r.table.Store(b.Ops[0])
}

// clusterSurvived reports whether the cluster still has the data that it had at the time of the backup: one of the
// members of that time answers, or a message of that time is left. That it has not is known only when all members have
// answered.
func (r *Retained) clusterSurvived() (survived, known bool) {
	v := r.members.View()
	if v == nil || r.node.Started().IsZero() {
		return false, false
	}
	_, known = v.Member(r.node.Self)
	for _, m := range v.Members {
		switch {
		case m.ID == r.node.Self:
		case !r.table.Current(m.ID):
			known = false
		case r.backup.survived || slices.Contains(r.backup.members, m.ID):
			return true, true
		}
	}
	return false, known
}

// resolveBackup merges the backup's messages into the table, with their original stamps, as soon as clusterSurvived
// has an answer. Called with the table's lock held.
func (r *Retained) resolveBackup() {
	x := r.backup
	if x == nil {
		return
	}
	survived, known := r.clusterSurvived()
	if !known {
		return
	}
	r.backup = nil
	lost := !slices.ContainsFunc(r.members.View().Members, func(m membership.Member) bool {
		return m.ID != r.node.Self && slices.Contains(x.members, m.ID)
	})
	r.merged = &merged{x.members, x.latest, lost, x.replaced}
	taken := 0
	for p, e := range x.entries {
		has := r.table.Get(table.Retained, p.key())
		deleted := survived && has.Stamp.Clock == 0 || r.node.Router.Retained().Get(p.mountpoint, p.topic) == nil
		if !deleted && has.Stamp != e.Stamp && r.table.Put(true, table.Retained, p.key(), e.Stamp, e.Value) {
			taken++
		} else if has.Stamp != e.Stamp {
			x.replaced[p] = true
		}
		r.follow(p)
		r.dropRecord(format.BackupEntry + p.key())
	}
	r.dropRecord(format.Backup)
	r.node.Wake()
	if len(x.entries) > 0 {
		r.node.Log.Info("cluster: retained messages of the restored backup were compared with those of the cluster",
			"cluster_survived", survived, "restored", taken, "discarded", len(x.entries)-taken)
	}
}

// ClusterLost implements wills.Backup. Unlike clusterSurvived it ignores messages, which may be from the backup of another
// node. Only the incarnation that has resolved the backup reports a loss.
func (r *Retained) ClusterLost() (lost, known bool) {
	return r.merged != nil && r.merged.lost, r.backup == nil
}

// WrittenSinceBackup implements wills.Backup.
func (r *Retained) WrittenSinceBackup(mountpoint, topic string) bool {
	x, p := r.merged, place{mountpoint, topic}
	has := r.table.Get(table.Retained, p.key()).Stamp
	return x == nil || x.replaced[p] || has.Clock > x.latest || has.Clock != 0 && !slices.Contains(x.members, has.Node)
}
