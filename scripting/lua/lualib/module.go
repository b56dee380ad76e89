package lualib

import (
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
)

// Module is a library: a global table of functions.
type Module struct {
	Name string
	// Waits is set if functions may wait for external services. The hooks of a script that mentions
	// the module are called on workers.
	Waits     bool
	Doc       string
	Functions []Function
	// Values has the fields that are not functions. The states share them, so they must be immutable.
	Values map[string]lua.LValue
	// open returns the functions for one state.
	open func(b *binding) map[string]lua.LGFunction
}

// Function is a function of a library, as in the manual and in the annotations for editors.
type Function struct {
	Name    string
	Params  []Param
	Returns string // type in LuaLS notation, "" = nothing
	Doc     string
	// Methods are those of the object that the function returns, whose type is Returns.
	Methods []Function
}

// Param is one parameter.
type Param struct {
	Name string // "..." for any number of arguments
	Type string // any, string, number, integer, boolean, table, function, or several with |; a trailing ? makes it optional
	Doc  string
}

// Broker has the operations of the broker that scripts can call. Safe for concurrent use. The
// methods do not wait for clients.
type Broker interface {
	// Disconnect closes a client's connection, and with cleanup also ends its session. It returns
	// false if there is no such client.
	Disconnect(key mqtt.SessionKey, cleanup bool) bool
	// Reauthorize calls auth_on_subscribe for each subscription of a client, and removes those that
	// are refused. It does not wait for that.
	Reauthorize(username string, key mqtt.SessionKey)
	// Subscriptions returns the subscriptions of a client, or false if there is no such client.
	Subscriptions(key mqtt.SessionKey) ([]mqtt.Subscription, bool)
	// Publish routes a message without calling hooks. It has no publishing client.
	Publish(now time.Time, m *mqtt.Message) error
}

// Database is the driver of a library such as postgres. It creates connection pools and the
// functions of the library.
type Database interface {
	// Functions returns all functions that the catalogue has for the library, for one state.
	// Scripts share the pools.
	Functions(s *sandbox.State) map[string]lua.LGFunction
	// Update replaces the configuration by that of next, and reports whether they differ. Scripts
	// that are loaded later create pools with it.
	Update(next Database) (changed bool)
	// Close closes all pools.
	Close()
}

// Settings has the configuration of a driver. Safe for concurrent use.
type Settings[C any] struct{ atomic.Pointer[C] }

// Update replaces the configuration by that of next, and reports whether they differ.
func (s *Settings[C]) Update(next *Settings[C]) (changed bool) {
	c := next.Load()
	return !reflect.DeepEqual(s.Swap(c), c)
}

// Host has the data that the libraries of all states share. The exported fields are set before the
// first Open. Safe for concurrent use.
type Host struct {
	Log     *slog.Logger
	Cache   *authcache.Cache
	KV      *KV // nil = empty tables that are never saved
	Secrets *luaconv.Obfuscation
	Broker  Broker           // nil = vmq_api raises errors
	Bans    Bans             // nil = vmq_api.ban raises an error
	Births  sparkplug.Births // nil = sparkplug.decode resolves no alias
	// Databases has the drivers by the names of their modules. A module without a driver raises an
	// error when it is used.
	Databases map[string]Database
	Config    Config // zero fields have their defaults

	dryRun *dryRun // nil = this is not a dry run

	once   sync.Once
	hasher *hasher
	http   Pools[httpOptions, *httpPool]
}

// start creates the shared data once.
func (h *Host) start() {
	h.once.Do(func() {
		if h.KV == nil {
			h.KV = newKV(int64(h.Config.kvMaxMemory()), nil)
		}
		h.hasher = newHasher(h.Config.bcryptWorkers(), h.Config.bcryptRounds())
	})
}

// SetClock replaces the clock by which the keys of kv expire. It must be called before the first Open.
func (h *Host) SetClock(now func() time.Time) {
	h.start()
	h.KV.clock = now
}

// Close closes all pools. Calls in progress fail or complete.
func (h *Host) Close() {
	h.http.Close()
	for _, d := range h.Databases {
		d.Close()
	}
}

// binding connects a state with its host and its script. Immutable.
type binding struct {
	*Host
	state  *sandbox.State
	script string // file name for the log
	port   *resources.Port
	files  *Files // nil = there are none
}

// Open adds all libraries to a state whose metrics, alarms and timers have no effect.
func (h *Host) Open(s *sandbox.State, script string) {
	port := resources.Detached(script).NewPort()
	port.Loaded()
	h.OpenWith(s, script, port, nil)
}

// OpenWith adds all libraries to a state. port is its access to metrics, alarms and timers.
// files may be nil.
func (h *Host) OpenWith(s *sandbox.State, script string, port *resources.Port, files *Files) {
	h.start()
	b := &binding{h, s, script, port, files}
	for i := range Modules {
		m := &Modules[i]
		t := s.L.NewTable()
		made := m.open(b)
		for k := range m.Functions {
			f := &m.Functions[k]
			if b.dryRun != nil && isExternal(m, f) {
				made[f.Name] = b.dryRun.refused(m.Name + "." + f.Name)
			}
			t.RawSetString(f.Name, s.L.NewFunction(f.checked(m.Name, made[f.Name])))
		}
		for name, v := range m.Values {
			t.RawSetString(name, v)
		}
		s.SetGlobal(m.Name, t)
	}
	s.SetGlobal("lunemq", s.Global("vmq_api"))
	for _, name := range reserved {
		s.Reserve(name)
	}
}

// reserved has the libraries that a module of the same name does not replace in require. Scripts for VerneMQ rely on
// them. Other libraries must not break a script that brings its own cbor.lua or metrics.lua.
var reserved = strings.Fields("auth_cache bcrypt cockroachdb crypto http json kv log lunemq memcached mongodb mysql mysql2 obf postgres redis vmq_api")

// checked returns a function that checks the arguments before it calls call.
func (f *Function) checked(module string, call lua.LGFunction) lua.LGFunction {
	return func(L *lua.LState) int {
		for i := range f.Params {
			p := &f.Params[i]
			if p.Name == "..." {
				break
			}
			if v := L.Get(i + 1); !accepts(p.Type, v) {
				L.RaiseError("bad argument #%d (%s) to %s.%s: want %s, got %s", i+1, p.Name, module, f.Name, p.Type, v.Type().String())
			}
		}
		return call(L)
	}
}

// accepts reports whether a value has a type in LuaLS notation. As in Lua's own libraries, a number
// is accepted as a string.
func accepts(types string, v lua.LValue) bool {
	if _, isString := v.(lua.LString); types == "any" || isString && types == "string" { // the most frequent cases
		return true
	}
	types, optional := strings.CutSuffix(types, "?")
	if optional && v == lua.LNil {
		return true
	}
	for more := true; more; {
		var one string
		one, types, more = strings.Cut(types, "|")
		ok := false
		switch one {
		case "any":
			ok = true
		case "string":
			ok = lua.LVCanConvToString(v)
		case "integer":
			n, is := v.(lua.LNumber)
			ok = is && n == lua.LNumber(int64(n))
		case "number":
			ok = v.Type() == lua.LTNumber
		case "boolean":
			ok = v.Type() == lua.LTBool
		case "table":
			ok = v.Type() == lua.LTTable
		case "function":
			ok = v.Type() == lua.LTFunction
		}
		if ok {
			return true
		}
	}
	return false
}

// text returns a string argument, which accepts has checked.
func text(L *lua.LState, i int) string {
	if v := L.Get(i); lua.LVCanConvToString(v) {
		return sandbox.Text(v)
	}
	return "" // an optional argument is missing
}

// Waits returns a module that may wait and that the program mentions, or "".
func Waits(p *sandbox.Program) string {
	for i := range Modules {
		if m := &Modules[i]; m.Waits && p.Mentions(m.Name) {
			return m.Name
		}
	}
	return ""
}

// HasSideEffects reports whether the program mentions the module that changes the broker's state.
func HasSideEffects(p *sandbox.Program) bool { return p.Mentions("vmq_api") || p.Mentions("lunemq") }

// ExternalLibraries returns all modules that may wait and that the program mentions.
func ExternalLibraries(p *sandbox.Program) (names []string) {
	for i := range Modules {
		if m := &Modules[i]; m.Waits && p.Mentions(m.Name) {
			names = append(names, m.Name)
		}
	}
	return names
}
