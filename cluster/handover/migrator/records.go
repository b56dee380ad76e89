package migrator

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// setRecord adds a record of the session to the batch. nil deletes it.
func (w *worker) setRecord(letter string, value []byte) {
	if value == nil {
		w.batch.DropRecord(letter + w.session.name)
	} else {
		w.batch.PinRecord(letter+w.session.name, value)
	}
}

// saveFormer notes the subscriptions of a session that has left, and adds their record: generation | session.
func (w *worker) saveFormer(subs []mqtt.Subscription) {
	var value []byte
	w.session.locked(func() { value = binary.AppendUvarint(nil, uint64(w.session.generation)) })
	w.session.subs = subs
	w.setRecord(format.Former, format.AppendSession(value, &store.Session{Subscriptions: subs}))
}

// appendOwnership appends what the next owner needs of an ownership record: epoch | facts.
func appendOwnership(b []byte, c *table.Ownership) []byte {
	return c.Facts.Append(binary.AppendUvarint(b, c.Stamp.Epoch))
}

func readOwnership(r *format.Reader) table.Ownership {
	return table.Ownership{Stamp: gossip.Stamp{Epoch: r.Uvarint()}, Facts: table.ReadFacts(r)}
}

// readRecords returns the records of package migration, and deletes the sessions that the last incarnation has not
// copied in full.
func readRecords(n *local.Node) (map[string]migration.Record, error) {
	records := map[string]migration.Record{}
	var b store.Batch
	err := errors.Join(n.EachRecord(format.Migration, func(client string, value []byte) (err error) {
		records[client], err = migration.ParseRecord(value)
		return err
	}), DropDrafts(n.Store, &b))
	if err == nil && !b.Empty() {
		if err = n.Commit(&b); errors.Is(err, store.ErrFenced) { // an incarnation that stores nothing; the next one deletes them
			err = nil
		}
	}
	return records, err
}

// DropDrafts adds to b the deletion of the sessions that were on their way to a store, and are incomplete.
func DropDrafts(st store.Reader, b *store.Batch) error {
	return st.Records(format.Draft, func(name string, _ []byte) bool {
		client := strings.Clone(name[len(format.Draft):])
		b.Add(store.Op{Kind: store.DeleteSession, Lazy: true, Key: format.ParseSession(client)})
		b.DropRecord(format.Draft + client)
		b.DropRecord(format.NextOwnership + client)
		return true
	})
}

// Start continues the migrations of the last incarnation. It is called when the sessions are restored, before the first
// link.
func (m *Migrator) Start() error {
	workers := map[string]*worker{}
	m.mu.Lock()
	for name, s := range m.sessions {
		s.state, workers[name] = m.machine.State(name), s.worker()
		s.arriving, s.working = s.state.Prepared, true // steps wait until the end
	}
	m.mu.Unlock()
	var stale store.Batch
	claims := map[string]table.Ownership{}
	err := errors.Join(m.node.EachRecord(format.NextOwnership, func(client string, value []byte) error {
		r := format.Read(value)
		claims[client] = readOwnership(&r)
		if workers[client] == nil {
			stale.DropRecord(format.NextOwnership + client)
		}
		return r.End()
	}), m.node.EachRecord(format.Former, func(client string, value []byte) error {
		r, key := format.Read(value), format.ParseSession(client)
		old, subs := table.Facts{Generation: gossip.Clock(r.Uvarint())}, r.Session(key).Subscriptions
		if w := workers[client]; w != nil && w.session.state.Left {
			w.session.locked(func() { w.session.generation = old.Generation })
			w.session.former, w.session.subs = w.migrations.Former(key, w.session), subs
		} else {
			stale.DropRecord(format.Former + client)
		}
		return r.End()
	}))
	stale.Submit(m.node.Store, m.node.Committed)
	m.mu.Lock()
	for _, list := range m.orphans {
		for _, o := range list {
			m.chargeOrphans(o)
		}
	}
	for _, r := range m.remainders {
		m.node.Go(func() { m.keep(r) })
	}
	m.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(workers)) {
		w := workers[name]
		claim, unclaimed := claims[name]
		w.session.claim = claim
		w.resume(unclaimed)
		m.node.Go(w.session.work)
	}
	return err
}

// resume restores what the steps of the last incarnation had done. unclaimed says that they had not claimed the session
// yet.
func (w *worker) resume(unclaimed bool) {
	m := w.migrator
	var state migration.State
	var reserved uint64
	w.session.locked(func() {
		state = w.session.state
		if g := gapOf(w.session.backlog); g != nil {
			reserved = g.Last
		}
	})
	w.route(w.session.former, w.session.subs, true)
	switch {
	case state.Prepared:
		_, err := m.node.Store.Queue(w.session.key, 0, func(e store.Entry) bool {
			w.noteCopied(e)
			return true
		})
		w.report(err)
		rec, _ := w.migrations.Record(w.session.key)
		w.session.client = w.migrations.ResumeArrival(w.session.key, reserved, w.session)
		if w.session.client != nil {
			w.session.attached = true
			w.route(w.session.client, slices.DeleteFunc(rec.Subscriptions, func(sub mqtt.Subscription) bool {
				return !isShared(sub)
			}), false)
		}
	case state.Came && m.node.Registry.Get(w.session.key) == nil: // it has ended with the last incarnation
		w.session.Ended(false)
	case state.Came:
		w.attach()
		if unclaimed && m.table.Lookup(w.session.name).Node != m.node.Self {
			w.putOwnership()
		}
		w.notifyFormers() // a notice may have been waiting
	}
	if !state.Prepared {
		w.openBacklog()
	}
	m.table.Lock()
	defer m.table.Unlock()
	m.checkFormer(w.session.name)
}
