package authcache

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// MaxPayload is the default limit of a rule and its maximum, in bytes.
const MaxPayload = 268435456

// Rule permits the messages or subscriptions that match it. Immutable after Insert.
type Rule struct {
	// Pattern is a topic filter. The levels %m, %c and %u stand for the mountpoint, the client
	// identifier and the user name, see package acl. "" matches nothing.
	Pattern    string
	MaxQoS     mqtt.QoS
	MaxPayload int // bytes
	NoRetain   bool
	// Modify returns the modifiers for a permitted message. nil = none.
	Modify func(m *mqtt.Message) *hook.PublishResult
	// ModifyBytes is the length of the texts that Modify keeps.
	ModifyBytes int
	// Topics replaces a permitted topic filter. nil = unchanged.
	Topics []hook.Topic
}

// entry has the rules of one connection. Immutable.
type entry struct {
	// owner is the connection for which the entry is valid: the call that admitted it has inserted
	// the rules. So a refused or replaced CONNECT cannot change the rules of another connection
	// with the same client identifier. nil = another hook has inserted the entry; it is valid for
	// all connections with the identifier.
	owner  *hook.Client
	id     acl.Identity
	rules  []Rule // by their rank in trie
	trie   acl.Trie
	memory *ledger.Hold // nil outside a tenant
}

// Memory of the parts of an entry without their texts, in bytes.
const (
	costEntry  = 512
	costRule   = 224 // with its nodes in the trie
	costModify = 384
	costTopic  = 128
)

// ordinaryOwner is the size of certificates and user name up to which the sweeps bound the memory of refused connections.
const ordinaryOwner = 8 << 10

// size returns the memory of an entry in bytes.
func (e *entry) size() int64 {
	n := costEntry + len(e.id.Mountpoint) + len(e.id.ClientID) + len(e.id.Username)
	if e.owner != nil { // the entry keeps it after a refusal, when nothing else is charged for it
		n += max(0, e.owner.CertBytes()+len(e.owner.Username)-ordinaryOwner)
	}
	for _, r := range e.rules {
		n += costRule + 2*len(r.Pattern)
		if r.Modify != nil {
			n += costModify + r.ModifyBytes
		}
		for _, t := range r.Topics {
			n += costTopic + len(t.Filter)
		}
	}
	return int64(n)
}

// The kinds of requests, each shifted by the QoS.
const (
	kindPublish acl.Kinds = 1 << (3 * iota)
	kindRetain
	kindSubscribe
)

// compile returns the trie of rules, of which the first ones are for publishing and the others for subscribing.
func compile(rules []Rule, publish int) acl.Trie {
	entries := make([]acl.Entry, len(rules))
	for i, r := range rules {
		e, qos := acl.Entry{Filter: r.Pattern, Rank: int32(i)}, acl.Kinds(2)<<min(r.MaxQoS, 2)-1
		if i >= publish {
			e.Kinds = qos * kindSubscribe
		} else if r.MaxPayload >= 0 {
			e.Kinds = qos * kindPublish
			if !r.NoRetain {
				e.Kinds |= qos * kindRetain
			}
			if r.MaxPayload < MaxPayload {
				e.SizeBelow = int32(r.MaxPayload) + 1
			}
		}
		entries[i] = e
	}
	return acl.Compile(entries)
}

// rule returns the rule for the result of a lookup, or nil.
func (e *entry) rule(rank int32) *Rule {
	if rank == acl.NoMatch {
		return nil
	}
	return &e.rules[rank]
}

// ended reports whether the connection of the entry has ended. A client may have two entries for a
// short time: of its new connection, and of the old one that is about to end.
func (e *entry) ended() bool { return e.owner != nil && e.owner.Ended() }

// sweepEvery is the number of inserts between two searches for entries of refused connections, for
// which Drop is not called. maxEntries is the maximum number of entries of one client identifier.
const (
	sweepEvery = 32
	maxEntries = 64
)

const shards = 64

type shard struct {
	mu      sync.RWMutex
	entries map[mqtt.SessionKey][]entry // the newest is the last
	recent  []mqtt.SessionKey           // keys of the latest inserts, fewer than 2*sweepEvery
}

// Cache has the ACL rules of clients. Safe for concurrent use. Only those of the ledger are taken while its
// locks are held.
type Cache struct {
	// WildcardsMatchSys is the setting acl.wildcards_match_sys. Set it before the first use.
	WildcardsMatchSys bool
	// Tenants, if set before the first use, has the memory of the entries of tenants.
	Tenants fair.Pool

	sweeps rate.Sometimes // of all shards
	parent *Cache         // searched if this Cache has no entry; nil = none
	seed   maphash.Seed
	used   atomic.Bool // something was inserted
	shards [shards]shard
}

// New returns an empty Cache.
func New() *Cache {
	c := &Cache{seed: maphash.MakeSeed(), sweeps: rate.Sometimes{Interval: time.Second}}
	for i := range c.shards {
		c.shards[i].entries = map[mqtt.SessionKey][]entry{}
	}
	return c
}

// Overlay returns a Cache that falls back to c for clients without an entry. Changes to it do not
// affect c.
func (c *Cache) Overlay() *Cache {
	x := New()
	x.parent, x.WildcardsMatchSys = c, c.WildcardsMatchSys
	return x
}

func (c *Cache) shard(key mqtt.SessionKey) *shard {
	return &c.shards[maphash.Comparable(c.seed, key)%shards]
}

// Insert replaces the entry of owner, a connection that is being admitted. With a nil owner the
// entry is valid for all connections with the client identifier. The rules are copied. key and
// username, "" for none, are the values of their placeholders. If the tenant of key has no room for
// the entry, Insert returns the error of the ledger, and an earlier entry stays.
func (c *Cache) Insert(owner *hook.Client, key mqtt.SessionKey, username string, publish, subscribe []Rule) error {
	rules := slices.Concat(publish, subscribe)
	e := entry{owner: owner, rules: rules, trie: compile(rules, len(publish)),
		id: acl.Identity{Mountpoint: key.Mountpoint, Username: username, ClientID: key.ClientID}}
	e.memory = c.Tenants.Hold(key.Mountpoint)
	c.used.Store(true)
	s := c.shard(key)
	if s.insert(key, e) == nil {
		return nil
	}
	// Entries of refused connections may fill the share, and only inserts that succeed remove them.
	c.sweeps.Do(func() { c.keep(func(e *entry) bool { return !e.ended() }) })
	return s.insert(key, e)
}

// insert adds an entry whose memory is not reserved yet. It needs room only for what it has more than those that it replaces.
func (s *shard) insert(key mqtt.SessionKey, e entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	stays := func(old *entry) bool { return old.owner != e.owner && !old.ended() }
	if e.memory != nil {
		size, replaced := e.size(), int64(0)
		for _, old := range s.entries[key] {
			if !stays(&old) {
				replaced += old.memory.Size()
			}
		}
		if size > replaced {
			if err := e.memory.Reserve(size - replaced); err != nil {
				return err
			}
		}
		defer e.memory.Charge(min(size, replaced)) // after they have been released
	}
	s.keepLocked(key, stays)
	list := s.entries[key]
	if len(list) >= maxEntries {
		list[0].memory.Close()
		list = list[1:]
	}
	s.entries[key] = append(slices.Clip(list), e)
	if e.memory != nil && len(key.ClientID) > tenancy.MaxClientID { // recent is not charged; Insert removes the entry when it needs the room
		return nil
	}
	s.recent = append(s.recent, key)
	if len(s.recent) >= 2*sweepEvery {
		s.sweepLocked()
	}
	return nil
}

// sweepLocked removes the entries of refused connections from the older half of the latest inserts.
func (s *shard) sweepLocked() {
	for _, key := range s.recent[:sweepEvery] {
		s.keepLocked(key, func(e *entry) bool { return !e.ended() })
	}
	s.recent = slices.Delete(s.recent, 0, sweepEvery)
}

// keepLocked removes the entries of a client identifier for which f returns false.
func (s *shard) keepLocked(key mqtt.SessionKey, f func(*entry) bool) {
	old := s.entries[key]
	if !slices.ContainsFunc(old, func(e entry) bool { return !f(&e) }) {
		return
	}
	list := slices.DeleteFunc(slices.Clone(old), func(e entry) bool {
		if f(&e) {
			return false
		}
		e.memory.Close()
		return true
	})
	if len(list) == 0 {
		delete(s.entries, key)
		return
	}
	s.entries[key] = list
}

// Drop removes the entries of a client whose connection or session has ended. It keeps those of
// other connections that are still open, because a new connection may have started before.
func (c *Cache) Drop(key mqtt.SessionKey) {
	s := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepLocked(key, func(e *entry) bool { return e.owner != nil && !e.ended() })
}

// Discard removes the entry that was inserted for a connection.
func (c *Cache) Discard(owner *hook.Client) {
	s := c.shard(owner.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepLocked(owner.Key, func(e *entry) bool { return e.owner != owner })
}

// Resume removes all entries except those of open connections. The removed entries may be stale,
// because Drop is not called while the plugin is off.
func (c *Cache) Resume() {
	c.keep(func(e *entry) bool { return e.owner != nil && !e.ended() })
}

// keep removes all entries for which f returns false.
func (c *Cache) keep(f func(*entry) bool) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		for key := range s.entries {
			s.keepLocked(key, f)
		}
		s.mu.Unlock()
	}
}

// Len returns the number of entries.
func (c *Cache) Len() (n int) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		for _, list := range s.entries {
			n += len(list)
		}
		s.mu.RUnlock()
	}
	return n
}

// Used reports whether Insert was ever called.
func (c *Cache) Used() bool { return c.used.Load() }

// find returns the entry that is valid for a connection. For a nil owner it returns the newest
// entry of the client identifier whose connection has not ended: a refused connection may be another
// user's.
func (c *Cache) find(key mqtt.SessionKey, owner *hook.Client) (e entry, found bool) {
	if c.parent != nil {
		defer func() {
			if !found {
				e, found = c.parent.find(key, owner)
			}
		}()
	}
	if !c.used.Load() {
		return e, false
	}
	s := c.shard(key)
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := s.entries[key]
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].owner == owner || list[i].owner == nil || owner == nil && !list[i].ended() {
			return list[i], true
		}
	}
	return e, false
}

// Has reports whether a connection has an entry.
func (c *Cache) Has(owner *hook.Client) bool {
	_, found := c.find(owner.Key, owner)
	return found
}

// Publish returns the first rule that permits a message of a connection, or nil. found is false if
// the connection has no entry. A nil owner means any connection with the client identifier.
func (c *Cache) Publish(key mqtt.SessionKey, owner *hook.Client, m *mqtt.Message) (rule *Rule, found bool) {
	e, found := c.find(key, owner)
	if m.QoS > 2 { // scripts can ask for any number
		return nil, found
	}
	kind := kindPublish
	if m.Retain {
		kind = kindRetain
	}
	return e.rule(e.trie.Covering(&acl.Query{ID: &e.id, Size: len(m.Payload)}, kind<<m.QoS, m.Topic)), found
}

// Subscribe returns the first rule that permits a topic filter, or nil, like Publish. filter
// includes the share name, if there is one.
func (c *Cache) Subscribe(key mqtt.SessionKey, owner *hook.Client, filter string,
	qos mqtt.QoS) (rule *Rule, found bool) {
	e, found := c.find(key, owner)
	if _, _, err := topic.Split(filter); err != nil || qos > 2 {
		return nil, found
	}
	first := int32(acl.NoMatch)
	for form := range acl.Forms(filter, c.WildcardsMatchSys) {
		first = min(first, e.trie.Covering(&acl.Query{ID: &e.id}, kindSubscribe<<qos, form))
	}
	return e.rule(first), found
}
