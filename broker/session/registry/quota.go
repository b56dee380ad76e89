package registry

import (
	"errors"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
)

// ledger is the memory that sessions hold apart from messages, in bytes: persistent sessions, all
// subscriptions, wills and QoS 2 packet identifiers. Restored sessions are counted like new ones, so
// each user has the same share after a restart.
type ledger struct {
	total atomic.Int64
	users quota.Shares
}

// usage is what the messages of each user hold while room is short, in bytes. In queued a message
// counts for each queue that has it, although the store keeps one copy.
type usage struct {
	queued quota.Shares
	short  quota.Shares // the part of queued that is within the first shortQueue messages of each queue
	pinned quota.Shares // memory that spilling cannot free
	most   int64        // of pinned; users with more are confined; 0 = none is
}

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
	// pinnedShare is the part of memory_limit that the messages of one user may pin while memory is short.
	pinnedShare = 4
)

// ErrRoom refuses a persistent session, a subscription or a will, because memory for them is short and
// their user holds much of it.
var ErrRoom = errors.New("registry: max_session_memory or memory_limit is nearly reached, and the sessions of this user hold most of it: remove sessions or subscriptions of the user, or raise the limit")

// footprint returns the bytes that the client has in the ledger. Called with the lock held.
func (c *Client) footprint() int64 {
	n := c.st.Bytes() + willBytes(c.will)
	if c.st.Persistent() {
		n += sessionBytes + int64(len(c.key.ClientID)+len(c.st.Principal.Username())+c.st.Grants.Bytes())
	}
	return n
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

// charge sets the client's bytes in the ledger. They must be 0 when the user name of the session
// changes. Called with the lock held.
func (c *Client) charge(n int64) {
	if more := n - c.charged; more != 0 {
		c.charged = n
		c.reg.ledger.total.Add(more)
		c.reg.ledger.users.Add(c.st.Principal.Username(), more)
	}
}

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

// MaySubscribe returns ErrRoom if the client's user has no room for a subscription to a filter as sent.
// An existing subscription can always be replaced. The caller holds the lock.
func (c *Client) MaySubscribe(sent string) error {
	err := c.reg.mayGrow(c.st.Principal.Username(), session.SubscriptionBytes(sent))
	if err != nil {
		if _, replaces := c.st.Subscription(sent); replaces {
			return nil
		}
	}
	return err
}

// mayConnect returns ErrRoom if the user of a connection has no room for its persistent session or its
// large will. c is the client that has the identifier, locked, or nil.
func (r *Registry) mayConnect(n *Connection, c *Client) error {
	var more int64
	exists := c != nil && !c.dead && c.st != nil
	if n.Expiry > 0 && !(exists && c.st.Persistent()) {
		more = sessionBytes
	}
	if size := willBytes(n.Will); size > smallMessage && !(exists && size <= willBytes(c.will)) {
		more += size
	}
	if more == 0 {
		return nil
	}
	return r.mayGrow(n.Info.Username, more)
}

// mayGrow returns ErrRoom if a user may not have so many more bytes in the ledger.
func (r *Registry) mayGrow(user string, more int64) error {
	_, free := r.room()
	if budget, _ := r.memory(); budget > 0 {
		if left := max(budget/reserveShare, budget-r.ledger.total.Load()); free < 0 || left < free {
			free = left
		}
	}
	if free >= 0 && !quota.May(r.ledger.users.Of(user)+more, free) {
		return ErrRoom
	}
	return nil
}

// memory returns the result of Deps.Memory.
func (r *Registry) memory() (sessions, limit int64) {
	if r.Memory == nil {
		return 0, 0
	}
	return r.Memory()
}

// CountUsers counts the messages that the persistent sessions of each user hold, if little room is left
// for them. Until the next call, users with the most get no further messages into offline queues, and
// the sessions of users that pin much memory are confined. It must be called when room becomes short,
// and then every few seconds, by one goroutine.
func (r *Registry) CountUsers() {
	var u *usage
	if queues, sessions := r.room(); queues >= 0 || sessions >= 0 {
		u = r.count()
		if _, limit := r.memory(); sessions >= 0 {
			u.most = limit / pinnedShare
		}
	}
	if old := r.usage.Swap(u); old == nil && u == nil {
		return
	}
	r.Each(func(c *Client) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.dead && c.st != nil {
			c.confine()
		}
		return true
	})
}

// count returns the current usage. It spills the messages of offline clients if memory is short.
func (r *Registry) count() *usage {
	u, seen := new(usage), map[*mqtt.Message]bool{}
	size := func(m *mqtt.Message) int { // a large message of several sessions counts once
		if m.Size() > smallMessage {
			if seen[m] {
				return 0
			}
			seen[m] = true
		}
		return m.Size()
	}
	r.Each(func(c *Client) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.dead || c.st == nil || !c.st.Persistent() {
			return true
		}
		if c.Account(); r.SpillsNow() {
			c.spill()
		}
		n, queued := c.st.Queued()
		u.queued.Add(c.st.Principal.Username(), int64(queued))
		u.short.Add(c.st.Principal.Username(), int64(queued)*shortQueue/int64(max(n, shortQueue)))
		u.pinned.Add(c.st.Principal.Username(), int64(c.st.Pinned(c.limits(), size)))
		return true
	})
	return u
}

// confine sets whether the session is confined, by the last count. Called with the lock held.
func (c *Client) confine() {
	u := c.reg.usage.Load()
	c.st.Confined = u != nil && u.most > 0 && c.st.Persistent() && u.pinned.Of(c.st.Principal.Username()) > u.most
}

// pins reports whether a confined session must refuse a message, because it could stay in memory for
// as long as the session exists. Called with the lock held.
func (c *Client) pins(m *mqtt.Message, d mqtt.Delivery) bool {
	return d.QoS > mqtt.AtMostOnce && (d.Share != nil || c.limits().LIFO) &&
		(!c.online || m.Size() > smallMessage || c.queued() > 0)
}

// room returns the result of Deps.Room.
func (r *Registry) room() (queues, sessions int64) {
	if r.Room == nil {
		return -1, -1
	}
	return r.Room()
}

// mayQueue reports whether the client's offline queue is within its fair share. While room is short, the users that have
// most of it get no more. The long queues of a user stop first, so that they do not cost its other clients messages. Each
// stops when it is as large as the remaining room. Called with the lock held.
func (c *Client) mayQueue() bool {
	u := c.reg.usage.Load()
	if u == nil {
		return true
	}
	room, _ := c.reg.room()
	switch n, bytes := c.st.Queued(); {
	case room < 0:
		return true
	case n < shortQueue:
		return quota.May(u.short.Of(c.st.Principal.Username()), room)
	default:
		return int64(bytes) < room && quota.May(u.queued.Of(c.st.Principal.Username()), room)
	}
}

// countQueued counts a message that the offline queue has taken. Called with the lock held.
func (c *Client) countQueued(m *mqtt.Message) {
	if u := c.reg.usage.Load(); u != nil {
		if u.queued.Add(c.st.Principal.Username(), int64(m.Size())); c.queued() <= shortQueue {
			u.short.Add(c.st.Principal.Username(), int64(m.Size()))
		}
	}
}
