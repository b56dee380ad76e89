package table

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// renew deletes the cluster's records from the store if another member wrote them: this node has left or was taken out,
// and rejoins. Sessions and spools stay, and so do messages that were retained here since.
func renew(c *local.Node) error {
	was := membership.Node(0)
	if err := c.Store.Records(format.Identity, func(name string, value []byte) bool {
		if name == format.Identity && len(value) == 8 {
			was = membership.Node(binary.BigEndian.Uint64(value))
		}
		return true
	}); err != nil || was == c.Self {
		return err
	}
	var b store.Batch
	c.Rejoined = was != 0
	if c.Rejoined { // otherwise it is the first time
		for _, prefix := range append(format.OfMember(), store.WillPrefix) { // its clients have moved on long ago
			if err := c.Store.Records(prefix, func(name string, _ []byte) bool {
				b.DropRecord(name)
				return true
			}); err != nil {
				return err
			}
		}
		if err := renounce(c, &b); err != nil {
			return err
		}
	}
	b.PutRecord(format.Joining, []byte{1})
	b.PutRecord(format.Learner, []byte{1})
	b.PutRecord(format.Identity, binary.BigEndian.AppendUint64(nil, uint64(c.Self)))
	if err := c.Commit(&b); !errors.Is(err, store.ErrFenced) {
		return err
	}
	return nil // a later incarnation can store it
}

// renounce adds to a batch the deletion of the handoff queues, the delayed wills, and the retained messages that the cluster had.
func renounce(c *local.Node, b *store.Batch) error {
	var logs []mqtt.SessionKey
	if err := c.Store.Sessions(func(s *store.Session) bool {
		if store.IsHandoffQueue(s.Key) {
			logs = append(logs, s.Key)
		}
		DropDelayedWill(s, b)
		return true
	}); err != nil {
		return err
	}
	for _, key := range logs {
		b.Add(store.Op{Kind: store.DeleteSession, Key: key})
		if _, err := c.Store.Queue(key, 0, func(e store.Entry) bool {
			c.Metrics.DeliveriesRestored.Inc(1)
			c.Drop(e.Message, mqtt.DropLinkDown)
			return true
		}); err != nil {
			return err
		}
	}
	old, err := openRecords(c.Store)
	if err != nil {
		return err
	}
	return c.Store.Retained(func(m *mqtt.Message) bool {
		key, value := m.Mountpoint+"\x00"+m.Topic, string(format.AppendRetained(nil, m))
		for l := range old.Logs() {
			if r, had := old.Get(l, Retained, key); had && r.Op == gossip.Put && string(r.Value) == value {
				b.Add(store.Op{Kind: store.DropRetained, Message: m})
				break
			}
		}
		return true
	})
}

// DropDelayedWill adds to b the deletion of the will, if any, from the session of a former member.
func DropDelayedWill(s *store.Session, b *store.Batch) {
	if s.Will != nil {
		without := *s
		without.Will, without.WillDue = nil, time.Time{}
		b.Add(store.Op{Kind: store.PutSession, Replaces: true, Key: s.Key, Session: &without})
	}
}
