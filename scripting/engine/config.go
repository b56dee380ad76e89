package engine

import (
	"maps"
	"reflect"
	"time"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting/lua/lualib/bundled"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Config is the configuration of scripts. Immutable.
type Config struct {
	_ struct{} `doc:"Scripts in Lua and WebAssembly"`

	Dir         string         `key:"script.script_dir" default:"/etc/lunemq/lua" reload:"live" doc:"Directory of scripts. All *.lua and *.wasm files in it are loaded in the order of their names, and again when they change. require looks here first. The default directory may be missing. Any other missing directory is created; if its parent is missing too, the broker does not start."`
	BundledDir  string         `key:"script.bundled_dir" default:"/usr/share/lunemq/lua" reload:"live" doc:"Directory of the scripts bundled with LuneMQ; require looks here second."`
	KeepState   bool           `key:"script.keep_state" default:"off" reload:"live" doc:"Whether changes to the Lua state persist between calls. A script overrides this with the global keep_state."`
	States      int            `key:"script.nr_lua_states" default:"1" range:"1..10000" reload:"live" doc:"Number of Lua states of a script that keeps its state. A script overrides this with the global num_states."`
	MaxStates   int            `key:"script.max_states" default:"64" range:"1..10000" reload:"live" doc:"Maximum number of Lua states of a script that does not keep its state. It applies separately to calls for connecting clients and to all other calls. States are created on demand."`
	Timeout     time.Duration  `key:"script.timeout" default:"5" unit:"s" range:"10ms..10min" reload:"live" doc:"Time limit for a call, including database queries. The wait for a free Lua state before the call has the same limit."`
	MaxSteps    int64          `key:"script.max_instructions" default:"10000000" range:"1000..1000000000000" unit:"instructions" reload:"live" doc:"Maximum number of instructions per call. Loading a script may use ten times as many."`
	MaxMemory   value.ByteSize `key:"script.max_memory" default:"16MB" range:"64kB..4GB" reload:"live" doc:"Maximum memory that a call may hold at a time, and that a state may retain. Values that a call no longer uses do not count."`
	TotalMemory value.ByteSize `key:"script.max_total_memory" default:"256MB" range:"1MB..1000GB" reload:"live" doc:"Maximum memory that all calls in progress may use together, not counting the first megabyte of each."`
	OnError     string         `key:"script.on_error" default:"refuse" vernemq:"next" risk:"while a script fails, the next plugin decides without it" when:"plugins.lua" enum:"refuse,next" reload:"live" doc:"Result of a deciding hook when the script fails, exceeds a limit or could not be loaded at startup: refuse, or next = pass to the next plugin, as VerneMQ does. A message that on_deliver refuses is dropped for that client."`
	Filters     bool           `key:"script.filter_deliveries" default:"on" vernemq:"off" risk:"on_deliver cannot keep a message from a client" when:"plugins.lua" reload:"live" doc:"Allow on_deliver to withhold a message from a client, by returning false or an invalid result, or by failing with script.on_error = refuse. off = the client receives the message unchanged."`
	MaxTimers   int            `key:"script.max_timers" default:"10000" range:"1..1000000" unit:"timers" reload:"live" doc:"Maximum number of pending timers of a script. Beyond it, timer.every and timer.after return false."`
	Obfuscation value.Secret   `key:"logging.obfuscation_secret" protects:"none" reload:"restart" doc:"Secret for deriving the key that hides passwords from scripts until they call obf.decrypt. Empty, or the word random = a random key per start."`

	Auth bundled.Config

	Files map[string]FileConfig `key:"script.NAME" reload:"live" doc:"Scripts outside script.script_dir."`

	// VerneMQ is set if scripts have VerneMQ's dialect unless they declare another one.
	VerneMQ bool
	// FirstByDefault is set if the plugin has a priority that the operator has not chosen. That priority does not apply to
	// scripts in VerneMQ's dialect.
	FirstByDefault bool
}

// defaultDir is the default of Config.Dir. Tests replace it.
var defaultDir = func() string {
	field, _ := reflect.TypeFor[Config]().FieldByName("Dir")
	return field.Tag.Get("default")
}()

// FileConfig is one script by its path.
type FileConfig struct {
	File string `key:"file" default:"" reload:"live" doc:"A script to load after those of script.script_dir."`
}

// settingFor returns the name of the setting that selects a script.
func (c *Config) settingFor(path string) string {
	for name, f := range c.Files {
		if f.File == path {
			return "script." + name + ".file"
		}
	}
	for _, e := range c.Auth.Entries(c.BundledDir) {
		if e.Enabled && e.Path == path {
			return e.Key
		}
	}
	return "script.script_dir"
}

// equivalent reports whether the engine behaves the same with both configurations.
func equivalent(a, b *Config) bool {
	return !a.requiresReload(b) && maps.Equal(a.Files, b.Files) && a.Auth == b.Auth && a.limits() == b.limits() &&
		a.OnError == b.OnError && a.Filters == b.Filters
}

// requiresReload reports whether next differs from c in a value that requires loading scripts again.
func (c *Config) requiresReload(next *Config) bool {
	return c.VerneMQ != next.VerneMQ || c.Dir != next.Dir || c.BundledDir != next.BundledDir || c.MaxMemory != next.MaxMemory ||
		c.KeepState != next.KeepState ||
		c.States != next.States || c.MaxStates != next.MaxStates
}

// limits returns the limits of a call.
func (c *Config) limits() sandbox.Limits {
	return sandbox.Limits{Time: c.Timeout, Instructions: c.MaxSteps, Memory: int64(c.MaxMemory)}
}

// loadFactor is the ratio between the instruction limits for loading a script and for a call.
const loadFactor = 10

func (c *Config) loadLimits() sandbox.Limits {
	l := c.limits()
	return sandbox.Limits{Time: max(l.Time, time.Second), Instructions: loadFactor * l.Instructions,
		Memory: 2 * l.Memory}
}
