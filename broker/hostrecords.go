package broker

import (
	"strings"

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
