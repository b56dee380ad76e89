package core

import (
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
)

// commitMeter keeps tenancy.Account.Uncommitted. All commits pass through it, so no writer can omit the charge.
type commitMeter struct {
	store.Store
	tenants *tenancy.Accounts
}

// readsPerWrite is the number of bytes that the store reads for the charge of writing one.
const readsPerWrite = 4

// lookupBytes is the charge for finding a stored message, which takes the store several times as long as appending one.
const lookupBytes = 512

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
	for i := range b.Ops {
		if op := &b.Ops[i]; op.Kind == store.Complete || op.Kind == store.Assign || op.Kind == store.Release {
			charge(op.Key.Mountpoint, lookupBytes+int(op.Reads)/readsPerWrite)
		}
	}
	began := time.Now()
	m.Store.Commit(b, func(err error) {
		for a, bytes := range charges {
			a.Rest(bytes, began)
			a.Uncommitted.Add(-bytes)
		}
		done(err)
	})
}
