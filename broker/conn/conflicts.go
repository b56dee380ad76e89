package conn

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// conflicts finds client identifiers that are taken over repeatedly. Usually two clients use
// the same one, and each ends the other's connection. The zero value is ready. Safe for concurrent
// use; its lock is a leaf.
type conflicts struct {
	mu    sync.Mutex
	of    map[mqtt.SessionKey]conflict
	swept time.Time // last removal of expired entries
}

// conflict is a series of takeovers with less than conflictPause between them.
type conflict struct {
	last  time.Time
	n     int
	peers [2]netip.Addr // of the connections that were ended, the last first, if they differ
}

// From conflictTimes takeovers on, the conflict is reported. At most maxConflicts client identifiers
// are watched at a time.
const (
	conflictPause = time.Minute
	conflictTimes = 5
	maxConflicts  = 1000
)

// record counts a takeover from peer. report is true if the conflict should be reported; r.peers then has
// the addresses in order.
func (c *conflicts) record(now time.Time, key mqtt.SessionKey, peer netip.Addr) (r conflict, report bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r = c.of[key]
	if now.Sub(r.last) >= conflictPause {
		r = conflict{}
	}
	r.last, r.n = now, r.n+1
	if peer != r.peers[0] {
		r.peers = [2]netip.Addr{peer, r.peers[0]}
	}
	if len(c.of) >= maxConflicts && now.Sub(c.swept) >= time.Second { // many clients may reconnect at once
		c.swept = now
		maps.DeleteFunc(c.of, func(_ mqtt.SessionKey, o conflict) bool { return now.Sub(o.last) >= conflictPause })
	}
	if c.of == nil {
		c.of = map[mqtt.SessionKey]conflict{}
	}
	if _, known := c.of[key]; known || len(c.of) < maxConflicts {
		c.of[key] = r
	}
	if r.peers[1].Less(r.peers[0]) { // in the same order each time, so that the log folds repeats
		r.peers[0], r.peers[1] = r.peers[1], r.peers[0]
	}
	return r, r.n >= conflictTimes
}

// reportConflict notes that another connection of the same client has ended this one, and reports
// it if that happens often.
func (c *Conn) reportConflict(now time.Time) {
	r, report := c.srv.conflicts.record(now, c.info.Key, c.info.Peer.Addr())
	if !report {
		return
	}
	why := "repeated session takeovers: two clients use the same client identifier, or one reconnects needlessly"
	for _, a := range r.peers {
		if a.IsValid() {
			why += ", from " + a.String()
		}
	}
	c.recordRefusal("connection", "", mqtt.SessionTakenOver, hook.Verdict{Reason: why})
	log := c.srv.Log
	if m := c.info.Key.Mountpoint; m != "" {
		log = log.With("mountpoint", m)
	}
	log.Warn("repeated session takeovers", "client_id", c.info.Key.ClientID, "reason", why)
}
