package router

import (
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// MaxAhead is the largest number of topic names for MatchAhead.
const MaxAhead = subtrie.MatchWidth

// ahead has the matching subscriptions for the next messages of a batch. nil has none.
type ahead struct {
	key     matched          // of all results
	topics  [MaxAhead][]byte // copies of the topic names
	results [MaxAhead]subtrie.Result[Subscriber]
	next, n int // the unused results are next to n-1; all others are empty
}

// MatchAhead finds the subscriptions for the next messages of a batch together, which is faster than one by
// one. PublishBurst uses them in this order, as long as the routing table does not change. If the unused
// results of the previous call begin with the same topic name, they are kept.
func (r *Router) MatchAhead(mountpoint string, topics []string, b *Batch) {
	key := matched{r, mountpoint, subtrie.Of(r.subs).Changes(), false}
	if b.ahead == nil {
		b.ahead = new(ahead)
	}
	a := b.ahead
	if a.next < a.n && a.key == key && string(a.topics[a.next]) == topics[0] {
		return
	}
	b.dropAhead()
	a.key = key
	var results [MaxAhead]*subtrie.Result[Subscriber]
	for i, name := range topics {
		a.topics[i] = append(a.topics[i][:0], name...)
		results[i] = &a.results[i]
	}
	a.next, a.n = 0, len(topics)
	subtrie.Of(r.subs).MatchAll(mountpoint, topics, results[:len(topics)])
}

// takeAhead moves the next result of MatchAhead for that key and topic name into the batch. It drops
// earlier results, whose messages were refused. It returns false if there is none.
func (b *Batch) takeAhead(key matched, topic string) bool {
	a := b.ahead
	if a == nil || a.next == a.n || a.key != key {
		return false
	}
	at := a.next
	for at < a.n && string(a.topics[at]) != topic {
		at++
	}
	if at == a.n {
		return false
	}
	for ; a.next < at; a.next++ {
		a.results[a.next].Reset()
	}
	b.result.Take(&a.results[a.next])
	b.topic, a.topics[a.next] = a.topics[a.next], b.topic
	a.next++
	return true
}

// dropAhead drops unused results, so that subscribers that have gone do not stay in memory.
func (b *Batch) dropAhead() {
	for a := b.ahead; a != nil && a.next < a.n; a.next++ {
		a.results[a.next].Reset()
	}
}
