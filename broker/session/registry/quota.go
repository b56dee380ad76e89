package registry

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/session"
)

const (
	// sessionBytes is the approximate memory of a persistent session without names, subscriptions and messages.
	sessionBytes = 800
	// smallMessage is the size in bytes up to which a will needs no room, and an idle confined session
	// takes a message that cannot be spilled.
	smallMessage = 1 << 10
	// reserveShare is the part of max_session_memory that always counts as free, for users that have little.
	reserveShare = 1000
	// shortQueue is the number of messages up to which a queue does not compete with long ones for room.
	shortQueue = 1000
	// maxTenantShare is the length of a tenant's shared subscription in bytes. It is stored with each of its messages.
	maxTenantShare = 256
	// maxWaitingGroups is the number of background tasks from which a tenant gets no further shared subscriptions.
	maxWaitingGroups = 10_000
	// maxWaitingWills is the value of tenancy.Account.WaitingWills from which the tenant's clients get no further wills.
	maxWaitingWills = 8 << 20
)

// ErrRoom refuses a persistent session, a subscription or a will, because memory for them is short and
// their user holds much of it.
var ErrRoom = errors.New("registry: max_session_memory or memory_limit is nearly reached, and the sessions of this user or its tenant hold most of it: remove sessions or subscriptions of the user, or raise the limit")

var errLongFilter = fmt.Errorf("registry: a topic filter of a tenant may have %d bytes: use a shorter one", tenancy.MaxKey)

var errLongShare = fmt.Errorf("registry: a shared subscription of a tenant may have %d bytes: use a shorter share name or filter", maxTenantShare)

// ErrLargeWills refuses a client with a large will.
var ErrLargeWills = errors.New("registry: the tenant has too many wills of more than 1 kB (see ledger show pool=wills): use smaller ones")

var errManyGroups = errors.New("registry: the messages of very many share groups of the tenant are being passed to other members: subscribe again later")

// footprint returns the bytes that the client has in pools.sessions. Called with the lock held.
func (c *Client) footprint() int64 {
	n := c.st.Bytes() + willBytes(c.will) + c.tracked().Bytes() + int64(c.st.Grants.Bytes())
	if c.st.Persistent() {
		n += sessionBytes + int64(len(c.key.ClientID)+len(c.st.Principal.Username())) + certBytes(c.info)
	}
	return n
}

// certBytes returns the charge for the certificate of a persistent session, which keeps that of its last connection. c may be nil.
func certBytes(c *hook.Client) int64 {
	if c == nil || c.Key.Mountpoint == "" {
		return 0
	}
	return int64(c.CertBytes())
}

// LargeGrants is the acl.Grants.Bytes above which storing a tenant's session waits for the tenant's commits.
const LargeGrants = 8 << 10

// HasLargeRecords reports whether a persistent session has LargeGrants, or with withWill whether a will has more than 1 kB.
// The caller holds the lock.
func (c *Client) HasLargeRecords(withWill bool) bool {
	return withWill && willBytes(c.will) > smallMessage || c.st.Persistent() && c.st.Grants.Bytes() > LargeGrants
}

// willBytes returns the memory of a will, which may be nil.
func willBytes(w *mqtt.Will) int64 {
	if w == nil {
		return 0
	}
	return int64(w.Message.Size()) + session.RequestBytes(w.Requested)
}

// Account updates the share of the client's user after a change of its subscriptions. The caller holds
// the lock.
func (c *Client) Account() {
	if !c.dead {
		c.charge(c.footprint())
	}
}

// charge sets the client's bytes in pools.sessions, and updates pools.wills; 0 ends both charges. Called with the lock held.
func (c *Client) charge(n int64) {
	c.setCharge(c.reg.pools.sessions, &c.charged, n)
	if will := min(n, largeWillBytes(c.will)); will > 0 || c.messages != nil {
		c.setCharge(c.reg.pools.wills, &c.ensureCharges().wills, will)
	}
}

// largeWillBytes returns what a will, which may be nil, has beyond an ordinary size.
func largeWillBytes(w *mqtt.Will) int64 { return max(0, willBytes(w)-smallMessage) }

// ConnectionMemory returns the bytes in the ledger that the end of the connection frees. The caller
// holds the lock.
func (c *Client) ConnectionMemory() int {
	switch {
	case !c.st.Persistent():
		return int(c.footprint())
	case c.will != nil && c.will.Delay == 0:
		return int(willBytes(c.will))
	}
	return 0
}

// ClusterShares limits the records that all nodes keep for a tenant. Its methods return the reason of a refusal. They are
// called concurrently, perhaps with a client's lock held.
type ClusterShares interface {
	MayConnect(key mqtt.SessionKey) error
	// MayAddRecord decides about a new subscription or retained topic.
	MayAddRecord(mountpoint string) error
}

// clusterShareError is ErrRoom with the text of an error of ClusterShares.
type clusterShareError struct{ error }

func (clusterShareError) Is(target error) bool { return target == ErrRoom }

// MaySubscribe returns an error, usually ErrRoom, if the client's user has no room for a subscription to a filter as sent.
// An existing subscription can always be replaced. The caller holds the lock.
func (c *Client) MaySubscribe(sent string) error {
	err := c.MayGrow(session.SubscriptionBytes(sent))
	if shares := c.reg.ClusterShares; err == nil && shares != nil {
		err = shares.MayAddRecord(c.key.Mountpoint)
	}
	switch a := c.reg.Tenants.Of(c.key.Mountpoint); {
	case a == nil:
	case len(sent) > tenancy.MaxKey:
		err = errLongFilter
	case c.reg.exceedsSessionSize(c.st.Bytes() + session.SubscriptionBytes(sent)):
		err = errLargeSession
	case !strings.HasPrefix(sent, "$share/"):
	case len(sent) > maxTenantShare:
		err = errLongShare
	case a.WaitingTasks() >= maxWaitingGroups:
		err = errManyGroups
	}
	if err != nil {
		if _, replaces := c.st.Subscription(sent); replaces {
			return nil
		}
	}
	return err
}

// A tenant's session may have memory_limit divided by sessionSizeShare of subscriptions, within the two bounds in bytes. Commands,
// reviews, takeovers and migrations work on copies of them, for a few sessions at a time. The upper bound limits the time of a migration.
const (
	sessionSizeShare = 256
	minSessionSize   = 1 << 20
	maxSessionSize   = 8 << 20
)

var errLargeSession = fmt.Errorf("the subscriptions of one session of a tenant may take 1/%d of memory_limit, and at most %d MB; use wildcards or several clients",
	sessionSizeShare, maxSessionSize>>20)

func (r *Registry) exceedsSessionSize(bytes int64) bool {
	if bytes <= minSessionSize {
		return false
	}
	_, limit := r.memory()
	return bytes > maxSessionSize || limit > 0 && bytes > limit/sessionSizeShare
}

// MayGrow returns an error, usually ErrRoom, if the client's user has no room for so many more bytes in its session. The caller
// holds the lock, and calls Account once it has added them.
func (c *Client) MayGrow(bytes int64) error {
	if bytes <= 0 {
		return nil
	}
	return c.reg.mayGrow(c.payer, bytes, c.st.Persistent() || c.st.Recorded())
}

// ChargeInbound charges the packet identifiers of unreleased QoS 2 messages if they are many, or returns the error of MayGrow.
// Their charge shrinks with the next Account. The caller holds the lock.
func (c *Client) ChargeInbound() error {
	if c.dead || !c.st.ManyInbound() {
		return nil
	}
	n := c.footprint()
	err := c.MayGrow(n - c.charged)
	if err == nil && n > c.charged {
		c.charge(n)
	}
	return err
}

// Overdrawn is ledger.Pool.Overdrawn for all the memory of a tenant. It is false for other mountpoints.
func (r *Registry) Overdrawn(mountpoint string) bool {
	return r.Tenants.Of(mountpoint) != nil && r.Ledger.TenantMemory().Overdrawn(mountpoint)
}

// reservedRoom is what Reserve has charged for a connection, in bytes of the pools with these names.
type reservedRoom struct{ sessions, wills int64 }

// releaseRoom reverses reserveRoom. It may be called again.
func (r *Registry) releaseRoom(n *Connection) {
	if n.room != (reservedRoom{}) {
		r.pools.sessions.Release(Payer(n.Info), n.room.sessions)
		r.pools.wills.Release(Payer(n.Info), n.room.wills)
		n.room = reservedRoom{}
	}
}

// reserveRoom charges what a connection adds with its persistent session, its large will or its large grants, so that concurrent
// logins cannot all take the same room. It returns ErrLargeWills or an error of mayGrow; the caller calls releaseRoom in any case.
// c is the client that has the identifier, locked, or nil.
func (r *Registry) reserveRoom(n *Connection, c *Client) error {
	if a := r.Tenants.Of(n.Info.Key.Mountpoint); a != nil && n.Will != nil && a.WaitingWills.Load() >= maxWaitingWills {
		return ErrRoom
	}
	if r.ClusterShares != nil {
		if err := r.ClusterShares.MayConnect(n.Info.Key); err != nil {
			return clusterShareError{err}
		}
	}
	var more int64
	exists := c != nil && !c.dead && c.st != nil
	if n.Expiry > 0 && !(exists && c.st.Persistent()) {
		more = sessionBytes + certBytes(n.Info)
	}
	strict := n.Expiry > 0 && r.Overdrawn(n.Info.Key.Mountpoint) // what outlasts the connection adds up over all sessions
	if size := willBytes(n.Will); (size > smallMessage || strict && n.Will != nil && n.Will.Delay > 0) && !(exists && size <= willBytes(c.will)) {
		more += size
		growth := largeWillBytes(n.Will)
		if exists {
			growth -= largeWillBytes(c.will)
		}
		if r.pools.wills.Reserve(Payer(n.Info), growth) != nil {
			return ErrLargeWills
		}
		n.room.wills = growth
	}
	if size := n.Info.Grants().Bytes(); (size > smallMessage || strict) && !(exists && size <= c.st.Grants.Bytes()) {
		more += int64(size)
	}
	const ordinaryCert = 8 << 10 // a restored session has lost its certificate, and must be able to get it back
	if strict && exists {
		more += max(0, certBytes(n.Info)-max(ordinaryCert, certBytes(c.info)))
	}
	if exists && c.HasBusy() && len(c.pending.busy) > 1 && r.Tenants.Of(c.key.Mountpoint) != nil { // each takeover adds another one
		more += busyBytes(n.Info)
	}
	if more == 0 {
		return nil
	}
	if n.Expiry > 0 || n.Will != nil {
		if err := r.pools.sessions.CheckMargin(n.Info.Key.Mountpoint, more); err != nil {
			return err
		}
	}
	if r.pools.sessions.Reserve(Payer(n.Info), more) != nil {
		return ErrRoom
	}
	n.room.sessions = more
	return nil
}

// MayReplaceGrants returns an error, usually ErrRoom, if the client's user has no room for larger grants. It takes the lock.
func (c *Client) MayReplaceGrants(g *acl.Grants) error {
	c.Lock()
	defer c.Unlock()
	if size := g.Bytes(); !c.dead && size > c.st.Grants.Bytes() && (size > smallMessage || c.st.Persistent() && c.reg.Overdrawn(c.key.Mountpoint)) {
		return c.reg.mayGrow(c.payer, int64(size-c.st.Grants.Bytes()), c.st.Persistent() || c.will != nil)
	}
	return nil
}

// mayGrow returns ErrRoom if a principal may not have so many more bytes in pools.sessions. If they are stored,
// it may also return ledger.ErrDiskMargin.
func (r *Registry) mayGrow(payer mqtt.Principal, more int64, stored bool) error {
	if r.pools.sessions.Check(payer, more) != nil {
		return ErrRoom
	}
	if stored {
		return r.pools.sessions.CheckMargin(payer.Identity().Mountpoint, more)
	}
	return nil
}

// sessionRoom returns the bytes that are left for pools.sessions, -1 = unlimited.
func (r *Registry) sessionRoom() int64 {
	free := r.freeMemory()
	if budget, _ := r.memory(); budget > 0 {
		if left := max(budget/reserveShare, budget-r.pools.sessions.Used()); free < 0 || left < free {
			return left
		}
	}
	return free
}

// memory returns the result of Deps.Memory.
func (r *Registry) memory() (sessions, limit int64) {
	if r.Memory == nil {
		return 0, 0
	}
	return r.Memory()
}

// memoryShort reports whether so much memory is in use that sessions have limited room.
func (r *Registry) memoryShort() bool { return r.freeMemory() >= 0 }

// freeMemory returns the result of Deps.SessionRoom.
func (r *Registry) freeMemory() int64 {
	if r.SessionRoom == nil {
		return -1
	}
	return r.SessionRoom()
}

// queueRoom returns the result of Deps.QueueRoom.
func (r *Registry) queueRoom(mountpoint string) int64 {
	if r.QueueRoom == nil {
		return -1
	}
	return r.QueueRoom(mountpoint)
}

// queuesAreShort reports whether the queues of any mountpoint have limited room.
func (r *Registry) queuesAreShort() bool {
	for mountpoint := range r.Tenants.All() {
		if r.queueRoom(mountpoint) >= 0 {
			return true
		}
	}
	return r.queueRoom("") >= 0
}
