package users

import (
	"hash/maphash"
	"sync/atomic"
)

// costlySteps is the number of acl.Query.Steps from which the answer of mayReceive is cached. A message is checked once for each matching
// subscription and share group of a client, and a tenant can have many of those as well as costly rules.
const costlySteps = 64

// receiveCache has the last costly answers for one keptPolicy, enough for the messages that a tenant can route at the same time. Safe for
// concurrent use.
type receiveCache struct {
	next    atomic.Uint32
	entries [15]atomic.Uint64 // topicKey, plus permitted; 0 = empty
}

const permitted = 1

// topicKey returns a digest that is even and not zero.
func topicKey(topic string) uint64 { return maphash.String(recordSeed, topic)&^permitted | 2 }

// get returns the answer for a topic name. c may be nil.
func (c *receiveCache) get(topic string) (may, found bool) {
	if c != nil {
		key := topicKey(topic)
		for i := range c.entries {
			if e := c.entries[i].Load(); e&^permitted == key {
				return e&permitted != 0, true
			}
		}
	}
	return false, false
}

// remember replaces the oldest answer in the policy's receiveCache.
func (p *keptPolicy) remember(topic string, may bool) {
	if p.answers.Load() == nil {
		p.answers.CompareAndSwap(nil, new(receiveCache))
	}
	c, e := p.answers.Load(), topicKey(topic)
	if may {
		e |= permitted
	}
	c.entries[c.next.Add(1)%uint32(len(c.entries))].Store(e)
}
