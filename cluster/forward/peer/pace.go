package peer

import (
	"time"

	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// Limits of pace.
const (
	paceFor  = 10 * time.Second     // how long after the start of a link, or a halt, it applies
	paceMost = time.Second / 2      // total wait, since other clients wait, too
	paceLook = 5 * time.Millisecond // between two checks
	paceSlow = 20 * paceLook        // a client that takes nothing for so long is not waited for again
)

// pace makes a channel wait for connected clients. A new link may bring the messages of many seconds at once,
// which would overflow the queue of a client that keeps up otherwise. Owned by an intake.
type pace struct {
	since  time.Time // when the link began, or this node continued
	waited time.Duration
	slow   map[*registry.Client]bool
	to     []*registry.Client // scratch
}

// receivers notes the clients of a batch before it is flushed. woke is when this node last continued after a halt.
func (x *pace) receivers(now, woke time.Time, b *router.Batch) {
	if woke.After(x.since) {
		x.since, x.waited, x.slow = woke, 0, nil
	}
	x.to = x.to[:0]
	if x.waited >= paceMost || now.Sub(x.since) > paceFor {
		x.to, x.slow = nil, nil // else clients would stay in memory that are gone
		return
	}
	for _, s := range b.Receivers() {
		if c, is := s.(*registry.Client); is && !x.slow[c] {
			x.to = append(x.to, c)
		}
	}
}

// wait returns when those clients have room for another batch, or take no messages.
func (x *pace) wait(ended <-chan struct{}) {
	defer func() { x.to = x.to[:0] }()
	for _, c := range x.to {
		left, since := c.Lacks(maxBatch), x.waited
		for left > 0 && x.waited < paceMost {
			select {
			case <-ended:
				return
			case <-time.After(paceLook):
			}
			x.waited += paceLook
			if n := c.Lacks(maxBatch); n < left {
				left, since = n, x.waited
			} else if x.waited-since >= paceSlow {
				if x.slow == nil {
					x.slow = map[*registry.Client]bool{}
				}
				x.slow[c] = true
				break
			}
		}
	}
}
