package recovery

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/handover/wills"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Identify makes the store that of this member, before anything else reads it. If another member has written it, this node has left
// or was removed, and rejoins. Identify then deletes that member's records. Sessions, spools and handoff queues stay, and so do
// messages that were retained here since.
func Identify(n *local.Node) (rejoins bool, err error) {
	was, err := store.ReadRecord(n.Store, format.Identity)
	self := binary.BigEndian.AppendUint64(nil, uint64(n.Self))
	if err != nil || slices.Equal(was, self) {
		return false, err
	}
	var b store.Batch
	if rejoins = was != nil; rejoins {
		err = renounce(n.Store, &b)
	}
	if err == nil && rejoins && n.Replication.Port != nil { // the replica may have been behind its log
		err = datadir.ForgetInbound(n.Store)
	}
	if err == nil {
		b.PinRecord(format.Joining, []byte{1})
		b.PinRecord(format.Learner, []byte{1})
		b.PinRecord(format.Identity, self)
		err = n.Commit(&b)
	}
	if errors.Is(err, store.ErrFenced) { // a later incarnation can store it
		err = nil
	}
	return rejoins, err
}

// renounce adds to b the deletion of a former member's records and wills, and of the retained messages that the cluster had.
func renounce(st store.Store, b *store.Batch) error {
	for _, prefix := range append(format.OfMember(), store.WillPrefix) { // its clients have moved on long ago
		if err := st.Records(prefix, func(name string, _ []byte) bool {
			b.DropRecord(name)
			return true
		}); err != nil {
			return err
		}
	}
	old, err := table.Stored(st)
	if err != nil {
		return err
	}
	return errors.Join(st.Sessions(func(s *store.Session) bool {
		wills.DropDelayed(s, b)
		return true
	}), st.Retained(func(m *mqtt.Message) bool {
		key, value := m.Mountpoint+"\x00"+m.Topic, string(format.AppendRetained(nil, m))
		for l := range old.Logs() {
			if r, had := old.Get(l, table.Retained, key); had && r.Op == gossip.Put && string(r.Value) == value {
				b.Add(store.Op{Kind: store.DropRetained, Message: m})
				break
			}
		}
		return true
	}), InheritHandoffQueues(st, old, b))
}

// InheritHandoffQueues completes b, which deletes the records of a former member, so that the new member delivers its handoff queues.
// old has the former member's table.
//
// No other node would accept the numbers of these messages from a new member. So each queue becomes that of a node that was never a
// member, with the subscriptions of the real one, and the next start divides it like that of any removed node.
func InheritHandoffQueues(st store.Store, old *gossip.Memory, b *store.Batch) error {
	renamed, err := peer.RenameQueues(st, b)
	if err != nil {
		return err
	}
	for _, was := range slices.Sorted(maps.Keys(renamed)) {
		all, err := lastSubscriptions(st, old, was)
		if err != nil {
			return err
		}
		for i, keys := range slices.Collect(slices.Chunk(slices.Sorted(maps.Keys(all.Subscriptions)), subscriptionsPerPage)) {
			page := removalPage{Subscriptions: map[string][]byte{}, Generations: map[string]gossip.Clock{}}
			for _, key := range keys {
				name, _ := table.ParseSubscriptionKey(key)
				page.Subscriptions[key], page.Generations[name] = all.Subscriptions[key], all.Generations[name]
			}
			ahead := store.Batch{Admitted: true} // b would grow too large; if it is not committed, the next attempt deletes the page
			ahead.PinRecord(fmt.Sprint(format.NodeName(format.Removal, renamed[was]), i), wire.Marshal(page))
			stored := make(chan error, 1)
			st.Commit(&ahead, func(err error) { stored <- err })
			if err := <-stored; err != nil {
				return err
			}
		}
	}
	return nil
}

// lastSubscriptions returns what a former member knew of the sessions of a node, which it may have been removing.
func lastSubscriptions(st store.Reader, old *gossip.Memory, n membership.Node) (all removalPage, err error) {
	all = removalPage{Subscriptions: map[string][]byte{}, Generations: map[string]gossip.Clock{}}
	failed := st.Records(format.NodeName(format.Removal, n), func(_ string, value []byte) bool {
		var page removalPage
		err = wire.Unmarshal(value, &page)
		maps.Copy(all.Subscriptions, page.Subscriptions)
		maps.Copy(all.Generations, page.Generations)
		return err == nil
	})
	old.Present(gossip.Log{Node: n, Durable: true}, table.Subscription, 0, func(x gossip.Record) bool {
		all.Subscriptions[x.Key] = x.Value
		return true
	})
	logs := old.Logs()
	noteGeneration := func(name string, l gossip.Log) bool {
		x, has := old.Get(l, table.Session, name)
		if !has || x.Op != gossip.Put {
			return false
		}
		value := format.Read(x.Value)
		all.Generations[name] = max(all.Generations[name], migrator.Epoch(table.ReadFacts(&value)))
		return true
	}
	for key := range all.Subscriptions {
		name, _ := table.ParseSubscriptionKey(key)
		if !noteGeneration(name, gossip.Log{Node: n, Durable: true}) { // which it has withdrawn if the session has migrated
			for l := range logs {
				noteGeneration(name, l)
			}
		}
	}
	return all, errors.Join(failed, err)
}
