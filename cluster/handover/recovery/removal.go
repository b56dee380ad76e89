package recovery

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// removal is a peer that is no member any longer.
type removal struct {
	waits bool // awaitSuccessors or awaitOwners runs
	// lines has a number for each node that has joined meanwhile. This node's messages above it were routed there, too.
	lines map[membership.Node]uint64

	// Set by Removing:
	subs     subtrie.Handle[string] // of its sessions, by name
	groups   map[group][]string     // the members among its sessions
	migrated map[string]bool        // the sessions in subs for which it only forwarded messages
	records  []string               // the names of its pages in the store
	unread   bool                   // the pages of earlier incarnations could not be read, so the next one divides the queue
	// generations has migrator.Epoch of its sessions if the queue is inherited. They may live on, and have had a clean start long before.
	generations map[string]gossip.Clock
}

type group struct {
	mountpoint string
	share      mqtt.Share
}

// removalPage is a record format.Removal. The gossip log of a removed node is deleted before its handoff queue is empty, and the
// next incarnation may have to divide the rest.
type removalPage struct {
	Subscriptions map[string][]byte          `cbor:"1,keyasint,omitempty"` // keys and values of table.Subscription
	Lines         map[membership.Node]uint64 `cbor:"2,keyasint,omitempty"`
	Migrated      map[string]bool            `cbor:"3,keyasint,omitempty"`
	Generations   map[string]gossip.Clock    `cbor:"4,keyasint,omitempty"`
}

// subscriptionsPerPage bounds the size of a removalPage.
const subscriptionsPerPage = 1000

// add adds a page that has this name in the store.
func (x *removal) add(record string, page removalPage) {
	x.records = append(x.records, record)
	maps.Copy(x.lines, page.Lines)
	maps.Copy(x.migrated, page.Migrated)
	maps.Copy(x.generations, page.Generations)
	for key, value := range page.Subscriptions {
		name, sub, ok := parseSubscription(gossip.Record{Key: key, Value: value})
		if mountpoint := format.ParseSession(name).Mountpoint; ok && sub.ShareName == "" {
			subtrie.Of(x.subs).Insert(mountpoint, sub, name)
		} else if ok {
			g := group{mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}}
			x.groups[g] = append(x.groups[g], name)
		}
	}
}

// saveRemoval completes the removal of a node with the pages of earlier incarnations, and with subs, which it submits to the store.
// stayed has the sessions among them that have not migrated.
func (r *Recovery) saveRemoval(n membership.Node, subs []gossip.Record, stayed map[string]bool) {
	x, prefix := r.removed[n], format.NodeName(format.Removal, n)
	x.subs, x.groups, x.migrated = subtrie.NewHandle[string](), map[group][]string{}, map[string]bool{}
	x.generations = map[string]gossip.Clock{}
	if err := r.node.EachRecord(prefix, func(name string, value []byte) error {
		var page removalPage
		if err := wire.Unmarshal(value, &page); err != nil { // a restart would not help
			r.node.Log.Error("cluster: a record with subscriptions of a removed node is damaged; messages for these are dropped", "err", err)
		}
		x.add(prefix+name, page)
		return nil
	}); err != nil {
		r.node.Log.Error("cluster: cannot read the subscriptions of a removed node; the messages for it stay in the store", "err", err,
			"remedy", "check the disk, and restart this node")
		x.unread, prefix = true, fmt.Sprint(prefix, r.node.Line(), "-") // new pages must not replace those
	}
	for part := range slices.Chunk(subs, subscriptionsPerPage) {
		name := fmt.Sprint(prefix, len(x.records))
		page := removalPage{Subscriptions: map[string][]byte{}, Lines: x.lines, Migrated: map[string]bool{}}
		for _, s := range part {
			page.Subscriptions[s.Key] = s.Value
			if session, _, _ := parseSubscription(s); !stayed[session] {
				page.Migrated[session] = true
			}
		}
		x.add(name, page)
		var b store.Batch
		b.PinRecord(name, wire.Marshal(page)) // the deletion of the log frees more
		b.Submit(r.node.Store, r.node.Committed)
	}
}
