package conn

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
)

const (
	// registrationBytes is about the memory of the worker and the state of a client that waits for its session.
	registrationBytes = 16 << 10
	// A CONNECT that has more than smallConnect bytes to store waits for its tenant's commits, and is one of largeConnects at most.
	smallConnect  = 1 << 10
	largeConnects = 8
	// registrationTurn is how long a client keeps its place in tenancy.Account.Registering at most. It may be waiting for a
	// node that has failed, which must not keep the tenant's other clients out.
	registrationTurn = 500 * time.Millisecond
)

// connectBytes returns about the memory of a decoded CONNECT, and the part of it that may be stored.
func connectBytes(p *packet.Connect) (all, stored int) {
	stored = len(p.ClientID) + len(p.Username)
	if w := p.Will; w != nil {
		stored += len(w.Topic) + len(w.Payload) + len(w.Properties)
	}
	all = stored + len(p.Password) + len(p.AuthMethod) + len(p.AuthData)
	all += 32 * cap(p.UserProperties)
	for _, u := range p.UserProperties {
		all += len(u.Key) + len(u.Value)
	}
	return all, stored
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
	c, began := a.conn, time.Now()
	size, stored := connectBytes(a.connect)
	grants := c.info.Grants().Bytes()
	if w := a.reg.Will; w != nil && w.Message.Permit != nil {
		grants += len(w.Message.Permit.Grants)
	}
	memory := c.srv.registrations.Hold(registry.Payer(c.info))
	if memory.Admit(int64(registrationBytes+2*size+grants)) != nil { // the input buffer has the packet too
		account.ConnectionsRefused.Add(1)
		c.refuse(began, hook.Verdict{Decision: hook.Deny, Outage: hook.MemoryOutage,
			Reason: "too many clients of the tenant or its user are connecting at once (see ledger show pool=registrations); the client can retry"})
		return false
	}
	// The client is authenticated and charged here, so a storm of logins must not replace it.
	c.listener.logins.leave(c)
	gaveUp := func() bool { return time.Since(began) > registrationTurn && c.gone() } // some clients never wait for CONNACK
	releaseLarge := func() {}
	if stored > smallConnect || grants > registry.LargeGrants {
		releaseLarge, _ = c.awaitLargeTurn(context.Background(), account, gaveUp) // only the context could fail
	}
	account.Registering.Lock()
	spendLogin(account, gaveUp)
	release := sync.OnceFunc(func() {
		account.Registering.Unlock()
		releaseLarge()
	})
	timeout := time.AfterFunc(registrationTurn, release)
	a.yieldTurn = release
	a.endTurn = sync.OnceFunc(func() {
		timeout.Stop()
		release()
		memory.Close()
	})
	cl := c.lock()
	c.Idle(a.endTurn) // the connection is busy until its registration has ended, in whatever way
	c.unlock(cl)
	if gaveUp() {
		c.refuse(time.Now(), hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage,
			Reason: "the client has left while it waited for other clients of the tenant to connect"})
		return false
	}
	return true
}

// loginPauses is the number of its tenant's pauses that a client waits for at most.
const loginPauses = 8

// spendLogin counts a login as work of a tenant, between two of its pauses if possible, unless the client gives up.
func spendLogin(account *tenancy.Account, gaveUp func() bool) {
	for range loginPauses {
		if gaveUp() {
			return
		}
		pause := account.Pause(time.Now())
		if pause == 0 {
			break
		}
		time.Sleep(pause + rand.N(commitPause)) // as in awaitsTenant
	}
	account.Spend(time.Now(), tenancy.LoginCost)
}

// awaitLargeTurn waits until the client is one of largeConnects, and then until its tenant's commits have room or it gives up. The
// caller must call release, unless it gets the error of ctx.
func (c *Conn) awaitLargeTurn(ctx context.Context, account *tenancy.Account, gaveUp func() bool) (release func(), err error) {
	release, err = c.srv.largeConnects.Take(ctx, c.info.Key.Mountpoint, largeConnects)
	for err == nil && account.Overcommitted(0) && !gaveUp() {
		time.Sleep(rand.N(commitPause) + time.Millisecond)
	}
	return release, err
}

// reauthenticateInTurn calls check in the turn of a large CONNECT, unless the connection ends first.
func (c *Conn) reauthenticateInTurn(account *tenancy.Account, check func(now time.Time)) {
	release, err := c.awaitLargeTurn(c.info.WaitContext(context.Background()), account, c.info.Ended)
	if err != nil {
		return
	}
	release = sync.OnceFunc(release)
	defer release()
	defer time.AfterFunc(registrationTurn, release).Stop()
	if !c.info.Ended() {
		check(time.Now())
	}
}

// hasLargeRecords reports whether the client has a large will, or a session with many token rules. Called without the lock.
func (c *Conn) hasLargeRecords() bool {
	cl := c.lock()
	defer c.unlock(cl)
	return cl != nil && cl.Attached(c) && cl.HasLargeRecords(true)
}
