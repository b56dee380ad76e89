package webhook

import (
	"container/heap"
	"crypto/sha256"
	"hash/maphash"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// cacheKey is the cache key of an answer: a hash of endpoint, hook and arguments, so that the cache
// has no passwords.
type cacheKey [sha256.Size]byte

// cached is an answer with its expiry time.
type cached struct {
	key       cacheKey
	from      *stats
	answer    *answer
	expires   time.Time
	memory    *ledger.Hold // nil outside a tenant
	heapIndex int          // index in the heap

	client       uint64  // see clientHash
	newer, older *cached // of the same client
}

// cache stores answers until they expire. If it is full, the tenant with the most loses the answer that would expire
// first. All other clients count as one tenant. Safe for concurrent use. No other lock is taken while mu is held.
//
// ttlcache does not fit: it cannot evict by tenant, and it starts a goroutine for each eviction.
type cache struct {
	mu       sync.Mutex
	capacity int
	entries  map[cacheKey]*cached
	byExpiry map[string]*expiryHeap // by tenant; none is empty
	byClient map[uint64]*cached     // the newest, by clientHash
	timer    *time.Timer            // nil while the cache is empty
	// forgotten counts the calls of forget, by the low bits of clientHash. Written with mu held.
	forgotten [1024]atomic.Uint32
}

var clientSeed = maphash.MakeSeed()

// clientHash stands for a client, whose identifier may be long.
func clientHash(key mqtt.SessionKey) uint64 { return maphash.Comparable(clientSeed, key) }

// subject is the client of a request, at the time at which that is sent.
type subject struct {
	client    uint64 // see clientHash
	forgotten uint32
}

func (c *cache) subject(client mqtt.SessionKey) subject {
	h := clientHash(client)
	return subject{h, c.forgets(h).Load()}
}

func (c *cache) forgets(client uint64) *atomic.Uint32 {
	return &c.forgotten[client%uint64(len(c.forgotten))]
}

// maxCached is the maximum number of cached answers.
const maxCached = 100_000

// maxCachedAnswer is the maximum size of a cached answer in bytes.
const maxCachedAnswer = 64 << 10

// cachedBytes estimates the memory of an entry with the parsed form of a response.
func cachedBytes(response []byte) int64 { return 512 + 8*int64(len(response)) }

// get returns an answer that has not expired, or nil.
func (c *cache) get(now time.Time, key cacheKey) *answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && now.Before(e.expires) {
		return e.answer
	}
	return nil
}

// put adds an answer, unless its client has been forgotten since the request. It closes memory when the answer is removed.
func (c *cache) put(now time.Time, key cacheKey, about subject, from *stats, said *answer, age time.Duration, memory *ledger.Hold) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.capacity == 0 || c.forgets(about.client).Load() != about.forgotten {
		memory.Close()
		return
	}
	if old := c.entries[key]; old != nil {
		c.removeLocked(old)
	}
	c.shrinkLocked(c.capacity - 1)
	if c.entries == nil {
		c.entries, c.byExpiry, c.byClient = map[cacheKey]*cached{}, map[string]*expiryHeap{}, map[uint64]*cached{}
	}
	e := &cached{key: key, from: from, answer: said, expires: now.Add(age), memory: memory, client: about.client}
	e.older = c.byClient[e.client]
	if e.older != nil {
		e.older.newer = e
	}
	c.entries[key], c.byClient[e.client] = e, e
	tenant := fair.Tenant(memory)
	if c.byExpiry[tenant] == nil {
		c.byExpiry[tenant] = new(expiryHeap)
	}
	heap.Push(c.byExpiry[tenant], e)
	from.cached.Add(1)
	if c.timer == nil || e.heapIndex == 0 {
		c.armLocked(now)
	}
}

// remove removes an answer, if there is one.
func (c *cache) remove(key cacheKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil {
		c.removeLocked(e)
	}
}

// forget removes the answers about a client.
func (c *cache) forget(client mqtt.SessionKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := clientHash(client)
	c.forgets(h).Add(1)
	for e := c.byClient[h]; e != nil; e = e.older {
		c.removeLocked(e)
	}
}

// shrinkLocked removes entries until at most n are left.
func (c *cache) shrinkLocked(n int) {
	for len(c.entries) > n {
		var largest expiryHeap
		for _, h := range c.byExpiry {
			if h.Len() > len(largest) {
				largest = *h
			}
		}
		c.removeLocked(largest[0])
	}
}

// removeLocked removes an entry.
func (c *cache) removeLocked(e *cached) {
	delete(c.entries, e.key)
	switch {
	case e.newer != nil:
		e.newer.older = e.older
	case e.older != nil:
		c.byClient[e.client] = e.older
	default:
		delete(c.byClient, e.client)
	}
	if e.older != nil {
		e.older.newer = e.newer
	}
	tenant := fair.Tenant(e.memory)
	heap.Remove(c.byExpiry[tenant], e.heapIndex)
	if c.byExpiry[tenant].Len() == 0 {
		delete(c.byExpiry, tenant)
	}
	e.memory.Close()
	e.from.cached.Add(-1)
}

// armLocked sets the timer for the first answer that expires. It fires at most once a second.
func (c *cache) armLocked(now time.Time) {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
	var first time.Time
	for _, h := range c.byExpiry {
		if at := (*h)[0].expires; first.IsZero() || at.Before(first) {
			first = at
		}
	}
	if !first.IsZero() {
		c.timer = time.AfterFunc(max(time.Second, first.Sub(now)), c.expire)
	}
}

func (c *cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for _, h := range c.byExpiry {
		for h.Len() > 0 && !now.Before((*h)[0].expires) {
			c.removeLocked((*h)[0])
		}
	}
	c.armLocked(now)
}

// clear removes all answers.
func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shrinkLocked(0)
	c.armLocked(time.Now())
}

// resize changes the limit and returns the previous one.
func (c *cache) resize(most int) (before int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, c.capacity = c.capacity, most
	c.shrinkLocked(most)
	c.armLocked(time.Now())
	return before
}

// expiryHeap is a heap with the answer that expires first at the top.
type expiryHeap []*cached

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].expires.Before(h[j].expires) }
func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *expiryHeap) Push(x any) {
	e := x.(*cached)
	e.heapIndex = len(*h)
	*h = append(*h, e)
}

// Pop implements heap.Interface.
func (h *expiryHeap) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return e
}

// maxAge returns how long an answer is valid by its Cache-Control headers.
//
// Spec: RFC 9111 §5.2.2.
func maxAge(headers []string) (age time.Duration) {
	for directive := range strings.SplitSeq(strings.Join(headers, ","), ",") {
		name, arg, _ := strings.Cut(strings.ToLower(strings.TrimSpace(directive)), "=")
		switch name {
		case "no-store", "no-cache":
			return 0
		case "max-age":
			n, err := strconv.ParseUint(strings.Trim(arg, `"`), 10, 31)
			if err != nil {
				return 0
			}
			age = time.Duration(n) * time.Second
		}
	}
	return age
}
