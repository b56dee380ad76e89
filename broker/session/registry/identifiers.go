package registry

import (
	"math"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
)

// The store reads a message to add its packet identifier, and the clients of a tenant can disconnect at once with hundreds of
// thousands in flight. So a commit has up to identifierPage of them, or fewIdentifiers while the tenant is overcommitted. The rest
// follows in the background. A crash meanwhile loses no message, but these are then resent as new ones.
const (
	identifierPage = 1000
	fewIdentifiers = 4
)

// putIdentifiers is session.State.PutIdentifiers for a client that has disconnected. Called with the lock held.
func (c *Client) putIdentifiers(b *store.Batch) {
	a, limit := c.reg.Tenants.Of(c.key.Mountpoint), identifierPage
	if a == nil {
		limit = math.MaxInt
	} else if a.Overcommitted(0) {
		limit = fewIdentifiers
	}
	if !c.st.PutIdentifiers(b, limit) {
		return
	}
	if _, due := c.reg.identifying.LoadOrStore(c, nil); !due {
		b.Then(func(err error) { c.continueIdentifiers(a, err) })
	}
}

// continueIdentifiers schedules storeIdentifiers after a commit with a result. It does not block.
func (c *Client) continueIdentifiers(a *tenancy.Account, err error) {
	a.Identifiers.Go(func() { c.storeIdentifiers(a, err != nil) })
}

// storeIdentifiers commits the next page. It gives up if the previous one has failed, or the client is back.
func (c *Client) storeIdentifiers(a *tenancy.Account, failed bool) {
	var b store.Batch
	c.Lock()
	if !failed && !c.dead && c.conn == nil && !c.reg.isClosed() {
		c.st.PutIdentifiers(&b, identifierPage)
	}
	if b.Empty() {
		c.reg.identifying.Delete(c)
		c.Unlock()
		return
	}
	done := make(chan struct{})
	c.reg.commit(&b, func(err error) { // under the lock, so that it precedes the client's next session
		close(done)
		c.continueIdentifiers(a, err)
	})
	c.Unlock()
	if a.Uncommitted.Load() >= tenancy.MaxCommitLoad/8 {
		<-done
	}
}

// storesIdentifiers reports whether storeIdentifiers is due for any client.
func (r *Registry) storesIdentifiers() (is bool) {
	r.identifying.Range(func(_, _ any) bool {
		is = true
		return false
	})
	return is
}
