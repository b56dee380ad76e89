package lualib

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Options reads the table of an ensure_pool. Missing fields have the configured values. err is the
// first error.
type Options struct {
	state *lua.LState
	table *lua.LTable
	what  string // "redis.ensure_pool"
	err   error

	usesConfiguredPassword bool   // Password has returned the configured one
	diverted               string // an option that selects another server than the configured one, or weakens TLS
}

// ReadOptions returns the options in the first argument.
func ReadOptions(L *lua.LState, s *sandbox.State, what string) *Options {
	t := L.CheckTable(1)
	s.Complete(L, t)
	return &Options{state: L, table: t, what: what}
}

func (o *Options) fail(name, want string, v lua.LValue) {
	if o.err == nil {
		o.err = fmt.Errorf("%s: %s: want %s, got a %s", o.what, name, want, v.Type().String())
	}
}

// String returns a string option, or the configured value.
func (o *Options) String(name, configured string) string {
	v := o.table.RawGetString(name)
	switch {
	case v == lua.LNil:
		return configured
	case !lua.LVCanConvToString(v):
		o.fail(name, "a string", v)
		return configured
	}
	return sandbox.Text(v)
}

// Int returns an integer option from low to high, or the configured value.
func (o *Options) Int(name string, configured, low, high int) int {
	v := o.table.RawGetString(name)
	n, ok := v.(lua.LNumber)
	switch {
	case v == lua.LNil:
		return configured
	case !ok || n != lua.LNumber(int(n)) || int(n) < low || int(n) > high:
		o.fail(name, fmt.Sprintf("a whole number from %d to %d", low, high), v)
		return configured
	}
	return int(n)
}

// Bool returns a boolean option, or the configured value.
func (o *Options) Bool(name string, configured bool) bool {
	v := o.table.RawGetString(name)
	b, ok := v.(lua.LBool)
	switch {
	case v == lua.LNil:
		return configured
	case !ok:
		o.fail(name, "true or false", v)
		return configured
	}
	return bool(b)
}

// Server returns a string option that says which server to connect to, or the configured value.
func (o *Options) Server(name, configured string) string {
	v := o.String(name, configured)
	if v != configured {
		o.diverted = name
	}
	return v
}

// Port returns the option port, or the configured value.
func (o *Options) Port(configured int) int {
	v := o.Int("port", configured, 1, 65535)
	if v != configured {
		o.diverted = "port"
	}
	return v
}

// Password returns the option password, or the configured one. The latter is only sent to the
// configured server: Done fails if Server, Port or TLS have returned anything else.
func (o *Options) Password(configured value.Secret) string {
	o.usesConfiguredPassword = !configured.IsZero() && o.table.RawGetString("password") == lua.LNil
	return o.String("password", configured.Reveal())
}

// TLS returns the TLS options, and whether TLS is on. Their names are those of the configuration
// without dots.
func (o *Options) TLS(on bool, configured TLS) (bool, TLS) {
	t := configured
	t.CAFile = o.String("cafile", o.String("cacertfile", t.CAFile))
	t.CertFile = o.String("certfile", t.CertFile)
	t.KeyFile = o.String("keyfile", t.KeyFile)
	t.Depth = o.Int("depth", t.Depth, 0, 100)
	t.Verify = o.String("verify", t.Verify)
	t.SystemCAs = o.Bool("use_system_cas", t.SystemCAs)
	if t.Verify != "" && t.Verify != "verify_peer" && t.Verify != "verify_none" {
		o.fail("verify", "verify_peer or verify_none", lua.LString(t.Verify))
	}
	ssl := o.Bool("ssl", on)
	if on && configured.Verify != "verify_none" &&
		(t.Verify == "verify_none" || t.CAFile != configured.CAFile || t.SystemCAs && !configured.SystemCAs) {
		o.diverted = "the verification of TLS"
	}
	if on && !ssl {
		o.diverted = "ssl"
	}
	return ssl, t
}

// Pool returns the name and the size of the pool.
func (o *Options) Pool(fallback string, size int) (name string, n int) {
	return o.String("pool_id", fallback), o.Int("size", max(size, 1), 1, 10000)
}

// Done raises the first error, if there was one.
func (o *Options) Done() {
	if o.err == nil && o.usesConfiguredPassword && o.diverted != "" {
		o.err = fmt.Errorf(`%s: %s differs from the configuration, whose password is only sent to its own server; `+
			`set the option password, "" for none`, o.what, o.diverted)
	}
	if o.err != nil {
		o.state.RaiseError("%s", o.err.Error())
	}
}
