package registry

import (
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// pendingWork holds state that most clients need only briefly. Guarded by the client's lock.
type pendingWork struct {
	passed    []heirs        // of messages that came after the session's end
	busy      []busy         // previous connections that are not idle yet
	transit   Transit        // nil = all deliveries are accepted
	left      bool           // another node has the session; transit forwards messages
	withdrawn bool           // the session is about to end, and its subscriptions must stay out of the routing table
	ending    bool           // the session has ended before its routes were held, and that may not be committed
	arriving  *arriving      // the older part of the queue is still being transferred
	displaced *displacedWill // until the connection is accepted
	moving    []lateMove     // not nil while moveWaiting runs

	removals atomic.Int32 // batches of Removing that are not committed; their callbacks do not take the lock
}

// heirs are the members of a share group that got messages in a batch. They must be flushed once that is submitted.
type heirs struct {
	ticket *mqtt.Ticket // nil if the batch stores nothing
	flush  func()
}

// ensurePending returns c.pending, which it allocates if necessary.
func (c *Client) ensurePending() *pendingWork {
	if c.pending == nil {
		c.pending = &pendingWork{}
	}
	return c.pending
}

// releasePending drops c.pending if it is empty.
func (c *Client) releasePending() {
	if x := c.pending; x != nil && len(x.passed)+len(x.busy) == 0 && x.transit == nil && x.arriving == nil && !x.withdrawn && !x.ending &&
		x.displaced == nil && x.moving == nil && x.removals.Load() == 0 {
		c.pending = nil
	}
}
