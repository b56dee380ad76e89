package lualib

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// ExternalCall is the first call to an external service in a dry run.
type ExternalCall struct {
	File     string
	Line     int
	Function string // "redis.cmd"
}

// dryRun is the state of a dry run.
type dryRun struct {
	firstCall atomic.Pointer[ExternalCall] // the first
}

// DryRun returns a host for scripts that must not change anything. Changes of kv and auth_cache are
// visible only in the dry run. Operations of the broker do nothing. Functions that connect to external
// services raise an error, see ExternalCall.
func (h *Host) DryRun() *Host {
	h.start()
	x := &Host{Log: slog.New(slog.DiscardHandler), Cache: h.Cache.Overlay(), Secrets: h.Secrets, Databases: h.Databases,
		Config: h.Config, Births: h.Births,
		hasher: h.hasher, dryRun: &dryRun{}}
	x.KV = newKV(h.KV.max, h.KV.clock)
	x.KV.parent = h.KV
	if h.Broker != nil {
		x.Broker, x.Bans = readOnlyBroker{h.Broker}, ignoredBans{}
	}
	x.once.Do(func() {}) // the shared data exist already
	return x
}

// ExternalCall returns the first call to an external service in a dry run, or nil. If it is nil, the
// decision of the scripts is reliable.
func (h *Host) ExternalCall() *ExternalCall {
	if h.dryRun == nil {
		return nil
	}
	return h.dryRun.firstCall.Load()
}

// isExternal reports whether a function connects to an external service. Hashing does not, nor does
// setting the address.
func isExternal(m *Module, f *Function) bool {
	return m.Waits && m.Name != "bcrypt" && f.Name != "ensure_pool"
}

// refused returns the replacement in a dry run for a function that connects to an external service.
func (r *dryRun) refused(name string) lua.LGFunction {
	return func(L *lua.LState) int {
		at := &ExternalCall{Function: name}
		for level := 1; at.Line <= 0 && level < maxDepth; level++ { // skip functions in Go, such as pcall
			d, ok := L.GetStack(level)
			if !ok {
				break
			}
			if _, err := L.GetInfo("Sl", d, lua.LNil); err == nil {
				at.File, at.Line = d.Source, d.CurrentLine
			}
		}
		r.firstCall.CompareAndSwap(nil, at)
		L.RaiseError("%s is not called: this is a dry run", name)
		return 0
	}
}

// Describe returns the reason why the decision is not known.
func (r *ExternalCall) Describe() string {
	return fmt.Sprintf("undecided: %s:%d calls %s", r.File, r.Line, r.Function)
}

// readOnlyBroker is a broker that cannot be changed.
type readOnlyBroker struct{ Broker }

// Disconnect does nothing. It reports whether the client exists.
func (o readOnlyBroker) Disconnect(key mqtt.SessionKey, _ bool) bool {
	_, found := o.Subscriptions(key)
	return found
}

// Reauthorize does nothing.
func (readOnlyBroker) Reauthorize(string, mqtt.SessionKey) {}

// Publish does nothing.
func (readOnlyBroker) Publish(time.Time, *mqtt.Message) error { return nil }
