package conn

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// Fence outdates the decisions about a client that are in progress: a plugin may have made one, and its answer is still on its way. Safe for
// concurrent use; its lock is a leaf, and the zero value is ready.
type Fence struct {
	latest atomic.Pointer[time.Time] // of all calls of Raise; written with mu held

	mu            sync.Mutex
	recent, older map[uint64]time.Time // by a hash of the client, whose identifier may be long
	olderUntil    time.Time            // the latest time in older
	forgotten     time.Time            // the latest time that neither map has any more
}

// fenceClients is the size of each map of a Fence. A decision that outlasts so many calls of Raise may count as outdated without one for its client.
const fenceClients = 1 << 14

// Raise outdates the decisions that have begun until now.
func (f *Fence) Raise(key mqtt.SessionKey) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.recent) == fenceClients {
		f.recent, f.older, f.olderUntil, f.forgotten = nil, f.recent, *f.latest.Load(), f.olderUntil
	}
	if f.recent == nil {
		f.recent = map[uint64]time.Time{}
	}
	now := time.Now()
	f.recent[maphash.Comparable(epochSeed, key)] = now
	f.latest.Store(&now)
}

// outdates reports whether Raise was called for a client since a decision began.
func (f *Fence) outdates(key mqtt.SessionKey, began time.Time) bool {
	if latest := f.latest.Load(); latest == nil || latest.Before(began) {
		return false
	}
	client := maphash.Comparable(epochSeed, key)
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.recent[client].Before(began) || !f.older[client].Before(began) || !f.forgotten.Before(began)
}

// checkIfOutdated precedes subscriptions about which the plugins were asked at began. Called with the lock held.
func (s *Server) checkIfOutdated(cl *registry.Client, began time.Time) {
	if s.SubscribeFence.outdates(cl.Key(), began) {
		cl.RequestCheck()
	}
}

// outdatedLogin is the verdict on a login whose rules may be from before session reauthorize.
var outdatedLogin = hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, Reason: "the client's rules have been revoked during its login"}

// hasOutdatedRules reports whether the connection's login is behind Server.LoginFence, and has left rules in a plugin.
func (c *Conn) hasOutdatedRules() bool {
	return c.srv.LoginFence.outdates(c.info.Key, c.m.Opened()) && c.listener.Chain().Forget(c.info)
}
