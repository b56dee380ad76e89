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

// Fence outdates the decisions about a client that are in progress: a plugin may have made one, and its answer is still on its way. Clients that
// share an element only cause each other needless checks. Safe for concurrent use; its lock is a leaf, and the zero value is ready.
type Fence struct {
	mu     sync.Mutex // of writers
	latest atomic.Pointer[time.Time]
	raised [1024]atomic.Pointer[time.Time] // by a hash of the client
}

func (f *Fence) of(key mqtt.SessionKey) *atomic.Pointer[time.Time] {
	return &f.raised[maphash.Comparable(epochSeed, key)%uint64(len(f.raised))]
}

// Raise outdates the decisions that have begun until now.
func (f *Fence) Raise(key mqtt.SessionKey) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	f.of(key).Store(&now)
	f.latest.Store(&now)
}

// outdates reports whether Raise was called for a client since a decision began.
func (f *Fence) outdates(key mqtt.SessionKey, began time.Time) bool {
	since := func(at *time.Time) bool { return at != nil && !at.Before(began) }
	return since(f.latest.Load()) && since(f.of(key).Load())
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
