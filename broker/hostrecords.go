package broker

import (
	"context"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/internal/records"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
)

// recordPrefix returns the beginning of the names of a plugin's records in the store.
func (h *Host) recordPrefix() string { return store.PluginRecordPrefix + h.plugin.Name() + "/" }

// LoadRecords calls f for each record that SaveRecords has stored, also before a restart. value is valid only during the
// call. It may block for the disk.
func (h *Host) LoadRecords(f func(name string, value []byte)) error {
	prefix := h.recordPrefix()
	return h.broker.core.Store.Records(prefix, func(name string, value []byte) bool {
		f(strings.TrimPrefix(name, prefix), value)
		return true
	})
}

// SaveRecords is like SaveState for state that has many parts. It replaces records of the plugin in the store of this node,
// and deletes those whose value is empty. It returns when the changes are on disk, and fails if the disk is nearly full.
// The caller must not change the values afterwards.
func (h *Host) SaveRecords(changes map[string][]byte) error {
	batch := store.Batch{Sync: true}
	for name, value := range changes {
		if len(value) == 0 {
			batch.DropRecord(h.recordPrefix() + name)
			continue
		}
		batch.PutRecord(h.recordPrefix()+name, value)
		batch.Ops[len(batch.Ops)-1].Lazy = false
	}
	done := make(chan error, 1)
	batch.Submit(h.broker.core.Store, func(err error) { done <- err })
	return <-done
}

// Shared returns a collection of records that are stored, and equal on all nodes of a cluster. Its name should begin with
// that of the plugin. The stored records are loaded before plugins start, and a member of a cluster catches up before it
// admits clients. A backup contains them.
func (h *Host) Shared(collection string) *shared.Collection {
	return h.broker.records.Collection(collection)
}

// Applier applies shared records to something outside of them, such as files. It gets the values by key, and returns the
// errors by key. It must accept a record whose effect exists already.
type Applier = records.Applier

// Mirror calls apply in the background with each new version of a record of a small collection, until ctx ends. The
// node remembers over restarts which versions it has applied, so that a later local change stays until the record
// changes again. A record that fails raises an alarm, and is tried again. Deleted records are not reported. A node that
// starts applies all records before it admits clients.
func (h *Host) Mirror(ctx context.Context, collection string, apply Applier) {
	h.broker.records.Mirror(ctx, collection, apply)
}

// Share is the admin.Command.Share of a command whose effect a Mirror repeats on the nodes that the command does not
// reach. It refuses the command without a quorum. Otherwise it calls run, and then record with the answers, the first of
// which is that of this node. record may be called again, see shared.Collection.Update. The values must be JSON. If another
// command has written the same key meanwhile, that one wins, and Share returns an error.
func (h *Host) Share(ctx context.Context, c *admin.Call, collection string, run func() []admin.Reply,
	record func(tx *shared.Tx, replies []admin.Reply) error) error {
	return h.broker.records.Share(ctx, c, collection, run, record)
}
