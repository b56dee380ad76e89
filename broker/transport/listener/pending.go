package listener

import (
	"net/netip"
	"time"

	"github.com/lunemq/lunemq/broker/limits/backoff"
)

const (
	// handshakeGrace is how long a handshake keeps its memory against new ones. Otherwise none might finish in a storm.
	handshakeGrace = time.Second
	// handshakeSample is how many handshakes are compared to find one to cancel.
	handshakeSample = 16
)

// pendingHandshakes are the unfinished handshakes of a listener. The zero value is empty. Not safe for concurrent use.
type pendingHandshakes struct {
	network map[*handshake]netip.Addr // see backoff.Source
	count   map[netip.Addr]int        // by network
}

func (p *pendingHandshakes) add(e *handshake, from netip.Addr) {
	if p.network == nil {
		p.network, p.count = map[*handshake]netip.Addr{}, map[netip.Addr]int{}
	}
	network := backoff.Source(from)
	p.network[e] = network
	p.count[network]++
}

// remove reports whether e was pending.
func (p *pendingHandshakes) remove(e *handshake) bool {
	network, is := p.network[e]
	if !is {
		return false
	}
	delete(p.network, e)
	p.count[network]--
	if p.count[network] == 0 {
		delete(p.count, network)
	}
	return true
}

// worst returns the oldest handshake of the busiest network in a random sample, or nil if there is none.
func (p *pendingHandshakes) worst() (worst *handshake) {
	most, seen := 0, 0
	for e, network := range p.network {
		if n := p.count[network]; n > most || n == most && e.since.Before(worst.since) {
			worst, most = e, n
		}
		seen++
		if seen == handshakeSample {
			break
		}
	}
	return worst
}

// yields reports whether a pending handshake gives its memory to a new one: if it is slow, or if its network has more than twice as
// many as that of the new one would have.
func (p *pendingHandshakes) yields(e, next *handshake) bool {
	return next.since.Sub(e.since) >= handshakeGrace || p.count[p.network[e]] > 2*(p.count[backoff.Source(next.peer.Remote.Addr())]+1)
}
