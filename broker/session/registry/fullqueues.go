package registry

import (
	"maps"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// fullQueues has the clients that had no room for a message whose publisher should have been refused. It stays empty outside
// a cluster. Safe for concurrent use.
type fullQueues struct {
	added chan struct{} // capacity 1

	mu      sync.Mutex // a leaf
	clients map[*Client]lastOverflow
}

// lastOverflow describes the last message that did not fit.
type lastOverflow struct {
	at   time.Time
	size int
}

// overflowMemory is how long a queue counts as full because its last message would not fit again. One that can never fit
// must not keep out smaller ones for ever.
const overflowMemory = 10 * time.Second

// add is called with the client's lock held.
func (q *fullQueues) add(now time.Time, c *Client, size int) {
	if c.reg.Coordinator == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.clients == nil {
		q.clients = map[*Client]lastOverflow{}
	}
	if _, known := q.clients[c]; !known {
		select {
		case q.added <- struct{}{}:
		default:
		}
	}
	q.clients[c] = lastOverflow{now, size}
}

// QueueFilled receives a value when FullSubscriptions has a further session. It is for one goroutine.
func (r *Registry) QueueFilled() <-chan struct{} { return r.fullQueues.added }

// FullSubscriptions calls f for the QoS 1 and 2 subscriptions of the sessions for which other nodes should refuse
// publishers, and reports whether there are such sessions. f is called with the client's lock held, and returns false to
// skip the rest of a session.
func (r *Registry) FullSubscriptions(now time.Time, f func(mountpoint string, of mqtt.Share) bool) (found bool) {
	q := &r.fullQueues
	q.mu.Lock()
	all := maps.Clone(q.clients)
	q.mu.Unlock()
	for c, last := range all {
		if now.Sub(last.at) > overflowMemory {
			last.size = 1
		}
		c.Lock()
		if d := (mqtt.Delivery{QoS: mqtt.AtLeastOnce}); c.dead || c.fullWithReserve(last.size, d, 0) == mqtt.DropNone || !c.refuses(last.size, &d) {
			q.mu.Lock()
			delete(q.clients, c)
			q.mu.Unlock()
		} else {
			found = true
			for _, sub := range c.st.Subscriptions() {
				if sub.QoS > mqtt.AtMostOnce && !f(c.key.Mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}) {
					break
				}
			}
		}
		c.Unlock()
	}
	return found
}
