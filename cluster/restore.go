package cluster

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip/routes"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/handover/recovery"
	"github.com/lunemq/lunemq/cluster/handover/wills"
)

// PrepareRestore prepares a backup of the time made for the start of a new member. It deletes the records
// about other nodes, and returns their number. See store.IsRestored for what stays. It marks the retained messages and wills,
// so that they do not undo what a surviving cluster has changed since.
func PrepareRestore(st store.Store, made time.Time) (deleted int, err error) {
	var b store.Batch
	if err := wills.MarkBackup(st, made, &b); err != nil {
		return 0, err
	}
	return prepareNewMember(st, made, &b)
}

// PrepareRepaired is PrepareRestore for a store that was salvaged. Its wills are published as after a crash, but replace no
// retained message that the cluster has written since.
func PrepareRepaired(st store.Store) (deleted int, err error) {
	var b store.Batch
	if err := wills.MarkRepaired(st, &b); err != nil {
		return 0, err
	}
	return prepareNewMember(st, time.Now(), &b)
}

// prepareNewMember completes b and commits it.
func prepareNewMember(st store.Store, made time.Time, b *store.Batch) (deleted int, err error) {
	b.Sync = true
	before := len(b.Ops)
	err = st.Records("", func(name string, _ []byte) bool {
		if !store.IsRestored(name) {
			b.DropRecord(name)
		}
		return true
	})
	if err != nil {
		return 0, err
	}
	deleted = len(b.Ops) - before
	old, err := table.Stored(st)
	if err == nil {
		err = errors.Join(routes.MarkBackup(st, old, made, b), members.MarkBackup(st, b), migrator.DropDrafts(st, b),
			recovery.InheritHandoffQueues(st, old, b))
	}
	if err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	st.Commit(b, func(err error) { done <- err })
	return deleted, <-done
}
