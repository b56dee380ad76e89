package conn

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/session/registry"
)

const (
	// registrationBytes is about the memory of the worker and the state of a client that waits for its session.
	registrationBytes = 16 << 10
	// smallConnect is the size in bytes up to which a CONNECT does not wait for its tenant's commits.
	smallConnect = 1 << 10
	// registrationTurn is how long a client keeps its place in tenancy.Account.Registering at most. It may be waiting for a
	// node that has failed, which must not keep the tenant's other clients out.
	registrationTurn = 500 * time.Millisecond
)

// connectBytes returns about the memory of the decoded CONNECT.
func (a *attachment) connectBytes() int {
	p := a.connect
	n := len(p.ClientID) + len(p.Username) + len(p.Password) + len(p.AuthMethod) + len(p.AuthData)
	if w := p.Will; w != nil {
		n += len(w.Topic) + len(w.Payload) + len(w.Properties)
	}
	for _, u := range p.UserProperties {
		n += 32 + len(u.Key) + len(u.Value)
	}
	return n
}

// coordinateInTurn is coordinate for a worker. The store and the cluster serve registrations in the order of their arrival, so a
// tenant has only a few in progress. The others wait here, as far as the ledger has room for them.
func (a *attachment) coordinateInTurn(time.Time) {
	c := a.conn
	if account := c.account(); account == nil || c.listener.InProcess || a.awaitTurn(account) {
		a.coordinate(time.Now())
	}
}

// awaitTurn waits for a place in Account.Registering. If it returns false, the connection has ended or is about to.
func (a *attachment) awaitTurn(account *tenancy.Account) bool {
	c, size, began := a.conn, a.connectBytes(), time.Now()
	memory := c.srv.registrations.Hold(registry.Payer(c.info))
	if memory.Admit(int64(registrationBytes+2*size)) != nil { // the input buffer has the packet too
		account.ConnectionsRefused.Add(1)
		c.refuse(began, hook.Verdict{Decision: hook.Deny, Outage: hook.MemoryOutage,
			Reason: "too many clients of the tenant or its user are connecting at once (see ledger show pool=registrations); the client can retry"})
		return false
	}
	account.Registering.Lock()
	gaveUp := func() bool { return time.Since(began) > registrationTurn && c.gone() } // some clients never wait for CONNACK
	for size > smallConnect && overcommitted(account, 0) && !gaveUp() {
		time.Sleep(rand.N(commitPause) + time.Millisecond)
	}
	release := sync.OnceFunc(account.Registering.Unlock)
	timeout := time.AfterFunc(registrationTurn, release)
	cl := c.lock()
	c.Idle(func() { // the connection is busy until its registration has ended, in whatever way
		timeout.Stop()
		release()
		memory.Close()
	})
	c.unlock(cl)
	if gaveUp() {
		c.refuse(time.Now(), hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage,
			Reason: "the client has left while it waited for other clients of the tenant to connect"})
		return false
	}
	return true
}
