package stubs

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// luaTypes has the names of argument types for LuaLS.
var luaTypes = [...]string{schema.Text: "string", schema.Bytes: "string", schema.Binary: "string", schema.Address: "string", schema.Integer: "integer",
	schema.Boolean: "boolean", schema.Object: "table<string, any>", schema.List: "table", schema.Topics: "table"}

// luaHooksHead precedes the fields of the table hooks.
const luaHooksHead = `---What the broker calls, by the names of the hooks. A function without _m5 serves all MQTT versions,
---unless the script also has the one with _m5. A hook that begins with auth_ returns one of:
---
--- - nothing: the next script or plugin decides.
--- - a table of modifiers: changes the request and passes it on. The password check and the ACL
---   still decide, on the request as the client sent it.
--- - false, or {reason_code = CODE}: refuses the request.
--- - true, or true and a table of modifiers: grants it. The password check or the ACL is skipped.
---@class lunemq.hooks
`

// luaGlobals has the globals that the broker reads or sets.
const luaGlobals = `
---@type lunemq.hooks
hooks = {}

---How many Lua states a script that keeps its state has.
---@type integer?
num_states = nil

---Whether what a call changes stays for the next one.
---@type boolean?
keep_state = nil

---The messages that the hooks are called for: topic filters, or topic filters by hook name.
---@type string[]|table<string, string[]>|nil
topic_filters = nil

---How the script's answers are read; by default as the setting compatibility says. With "vernemq" a table
---of modifiers grants the request, and each MQTT version needs its own function.
---@type "lunemq"|"vernemq"|nil
compatibility = nil

---Whether functions without _m5 have the arguments and results of their _m5 variants, such as subscription options.
---@type boolean?
unified_hooks = nil

---Number of this Lua state, from 1.
---@type integer
__SCRIPT_INSTANCE_ID__ = 1
`

// hookNames returns the sorted names of the hooks that scripts may have.
func hookNames() (names []string) {
	for _, point := range hook.Of((*engine.Hooks)(nil)) {
		for _, name := range []string{point, point + "_m5"} {
			if schema.Hooks[name] != nil {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// Lua writes annotations of all hooks and libraries for editors that support LuaLS. Editors
// use them to complete and check scripts.
func Lua(w io.Writer) error {
	var b strings.Builder
	b.WriteString("---@meta\n-- Hooks and libraries of LuneMQ for the Lua language server. Written by\n-- `lunemq script stubs`; point workspace.library at this file's folder.\n\n")
	docs := map[string]hook.Point{}
	for _, p := range hook.Points {
		docs[p.Name] = p
	}
	names := hookNames()
	for _, name := range names {
		fmt.Fprintf(&b, "---@class lunemq.%s\n", name)
		h := schema.Hooks[name]
		if h.AnyVersion != nil && name == h.Point {
			h = h.AnyVersion
		}
		for _, f := range h.Arguments.Members {
			mark := ""
			if f.Optional {
				mark = "?"
			}
			fmt.Fprintf(&b, "---@field %s%s %s %s\n", f.Name, mark, luaTypes[f.Kind], f.Doc)
		}
		b.WriteString("\n")
	}
	b.WriteString(luaHooksHead)
	for _, name := range names {
		p := docs[strings.TrimSuffix(name, "_m5")]
		result := ""
		if p.Flavour == hook.AllTillOK {
			result = ": (boolean|table|nil, table?)"
		}
		fmt.Fprintf(&b, "---@field %s? fun(m: lunemq.%s)%s %s\n", name, name, result, p.Doc)
	}
	b.WriteString("---@field on_start? fun() This version of the script has become active.\n" +
		"---@field on_stop? fun() This version of the script is replaced or unloaded, or the broker shuts down.\n")
	b.WriteString(luaGlobals)
	for i := range lualib.Modules {
		writeModule(&b, &lualib.Modules[i])
	}
	b.WriteString("\n---The same as vmq_api.\nlunemq = vmq_api\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func writeModule(b *strings.Builder, m *lualib.Module) {
	waits := ""
	if m.Waits {
		waits = " Its functions may wait: a script that mentions it has its hooks called on workers."
	}
	fmt.Fprintf(b, "\n---%s%s\n---@class lunemq.lib.%s\n%s = {}\n", m.Doc, waits, m.Name, m.Name)
	for _, name := range slices.Sorted(maps.Keys(m.Values)) {
		fmt.Fprintf(b, "\n---@type any\n%s.%s = {}\n", m.Name, name)
	}
	writeFunctions(b, m.Name+".", m.Functions)
	for _, f := range m.Functions {
		if f.Methods != nil {
			fmt.Fprintf(b, "\n---@class %s\nlocal %s = {}\n", f.Returns, f.Name)
			writeFunctions(b, f.Name+":", f.Methods)
		}
	}
}

// writeFunctions writes the functions of a table. prefix is its name with a dot, or for methods with a colon.
func writeFunctions(b *strings.Builder, prefix string, list []lualib.Function) {
	for _, f := range list {
		fmt.Fprintf(b, "\n---%s\n", f.Doc)
		var params []string
		for _, p := range f.Params {
			kind, optional := strings.CutSuffix(p.Type, "?")
			mark := ""
			if optional {
				mark = "?"
			}
			fmt.Fprintf(b, "---@param %s%s %s %s\n", p.Name, mark, kind, p.Doc)
			params = append(params, p.Name)
		}
		if f.Returns != "" {
			fmt.Fprintf(b, "---@return %s\n", f.Returns)
		}
		fmt.Fprintf(b, "function %s%s(%s) end\n", prefix, f.Name, strings.Join(params, ", "))
	}
}
