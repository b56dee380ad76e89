//go:build integration

package dbtest

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Rig runs Lua code with the library of one database.
type Rig struct {
	Host *lualib.Host
	// Tenant is the tenant for which the code runs; "" = none.
	Tenant string

	t *testing.T
}

// NewRig returns a Rig for a library.
func NewRig(t *testing.T, name string, d lualib.Database) *Rig {
	t.Helper()
	r := &Rig{t: t, Host: &lualib.Host{Cache: authcache.New(), Secrets: luaconv.NewObfuscation(""),
		Log:       slog.New(slog.DiscardHandler),
		Databases: map[string]lualib.Database{name: d}}}
	t.Cleanup(r.Host.Close)
	return r
}

// Run runs Lua code in a new state, with a time limit.
func (r *Rig) Run(limit time.Duration, chunk string) error {
	r.t.Helper()
	p, err := sandbox.Compile("chunk", chunk)
	if err != nil {
		r.t.Fatal(err)
	}
	s := sandbox.New(sandbox.Options{})
	defer s.Close()
	r.Host.Open(s, "chunk")
	return s.Load(lualib.WithTenant(context.Background(), r.Tenant), sandbox.Limits{Time: limit, Instructions: 10_000_000, Memory: 16 << 20}, p)
}

// Passes checks that Lua code runs without an error.
func (r *Rig) Passes(chunk string) {
	r.t.Helper()
	if err := r.Run(20*time.Second, chunk); err != nil {
		r.t.Errorf("%v\n%s", err, chunk)
	}
}

// Fails checks that Lua code raises an error that contains a text.
func (r *Rig) Fails(chunk, want string) {
	r.t.Helper()
	if err := r.Run(20*time.Second, chunk); err == nil || !strings.Contains(err.Error(), want) {
		r.t.Errorf("%s\ngot  %v\nwant %s", chunk, err, want)
	}
}

// StopsReading checks that Lua code that asks for a reply of 100 MB or more fails before the driver has allocated that much. No other test may
// run meanwhile.
func (r *Rig) StopsReading(chunk string) {
	r.t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r.Fails(chunk, "script.max_memory")
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n >= 100_000_000 {
		r.t.Errorf("%s\nhas allocated %d bytes", chunk, n)
	}
}

// Eventually checks that Lua code runs without an error within 30 seconds, and repeats it until
// then.
func (r *Rig) Eventually(chunk string) {
	r.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; {
		err := r.Run(5*time.Second, chunk)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("%v\n%s", err, chunk)
		}
		<-time.After(50 * time.Millisecond)
	}
}

// Backend is a server whose failures can be simulated.
type Backend interface {
	Freeze()
	Thaw()
	Stop()
	Start()
}

// Survives checks Lua code that sends a request to the server. The code must fail within its time
// limit while the server hangs or is stopped, and succeed afterwards.
func (r *Rig) Survives(s Backend, chunk string) {
	r.t.Helper()
	r.Eventually(chunk)
	s.Freeze()
	began := time.Now()
	if err := r.Run(300*time.Millisecond, chunk); err == nil || time.Since(began) > 3*time.Second {
		r.t.Errorf("a server that does not answer: got %v after %v", err, time.Since(began))
	}
	s.Thaw()
	r.Eventually(chunk)
	s.Stop()
	for range 3 {
		began = time.Now()
		err := r.Run(10*time.Second, chunk)
		var limit *sandbox.LimitError
		if err == nil || errors.As(err, &limit) || time.Since(began) > 6*time.Second {
			r.t.Errorf("a dead server: got %v after %v", err, time.Since(began))
		}
		if err != nil && strings.Contains(err.Error(), password) {
			r.t.Errorf("the error shows the password: %v", err)
		}
	}
	s.Start()
	r.Eventually(chunk)
}
