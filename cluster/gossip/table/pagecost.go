package table

import (
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
)

// RewriteBytes returns the most that the store writes beyond a record with a key of some length when that is replaced: its old page.
func RewriteBytes(key int) int {
	if key > maxPagedKey {
		return 0
	}
	return pageSpan * key
}

// costs has the bytes that the records of each tenant add to a commit of the table. The store has them outside any mountpoint, and a
// page can be much larger than the record that has changed it.
type costs map[*tenancy.Account]int64

// add does nothing for a nil account.
func (c costs) add(a *tenancy.Account, bytes int) {
	if a != nil {
		c[a] += int64(bytes)
	}
}

// charge counts the costs against the tenants until b has a result, and clears them.
func (c costs) charge(b *store.Batch) {
	for a, bytes := range c {
		a.Spend(time.Now(), bytes)
		b.Then(a.ChargeCommit(bytes, 0))
	}
	clear(c)
}
