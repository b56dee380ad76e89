package core

import (
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
)

// commitMeter keeps tenancy.Account.Uncommitted, and reports commits for congestion control. All commits pass through it, so no writer can omit the charge.
type commitMeter struct {
	store.Store
	tenants *tenancy.Accounts
}

// readsPerWrite is the number of bytes that the store reads for the charge of writing one.
const readsPerWrite = 4

// lookupBytes is the charge for finding a stored message, which takes the store several times as long as appending one.
const lookupBytes = 512

// deletionBytes is the charge for deleting a session. Its range of keys slows all reads until it is compacted, and in a cluster every
// node deletes its records.
const deletionBytes = 8 << 10

// Commit implements store.Committer.
func (m commitMeter) Commit(b *store.Batch, done func(error)) {
	if len(m.tenants.All()) == 0 {
		m.Store.Commit(b, done)
		return
	}
	charges := map[*tenancy.Account]int64{}
	charge := func(mountpoint string, bytes int) {
		if a := m.tenants.Of(mountpoint); a != nil {
			a.Uncommitted.Add(int64(bytes))
			charges[a] += int64(bytes)
		}
	}
	b.Sizes(charge)
	appends := map[string]int64{} // by mountpoint
	for i := range b.Ops {
		switch op := &b.Ops[i]; op.Kind {
		case store.Complete, store.Assign, store.Release:
			charge(op.Key.Mountpoint, lookupBytes+int(op.Reads)/readsPerWrite)
		case store.DeleteSession:
			charge(op.Key.Mountpoint, deletionBytes)
		case store.Append:
			appends[op.Entry.Message.Mountpoint]++
		}
	}
	began := time.Now()
	for mountpoint, n := range appends {
		m.tenants.Of(mountpoint).Spend(began, n*tenancy.AppendCost)
	}
	for a, bytes := range charges {
		a.Spend(began, bytes)
	}
	m.Store.Commit(b, func(err error) {
		now := time.Now()
		m.tenants.Committed(now, now.Sub(began))
		for a, bytes := range charges {
			a.Rest(bytes, began)
			a.Uncommitted.Add(-bytes)
		}
		done(err)
	})
}
