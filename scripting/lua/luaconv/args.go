package luaconv

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Hook is a hook with its argument table for Lua. Immutable.
type Hook struct {
	*schema.Hook
	shape sandbox.Shape
	fixed []int // for each argument: its index in fixed, or -1 if it changes between calls
}

// fixed has the arguments that are the same in all calls for a connection.
var fixed = []string{"username", "mountpoint", "client_id"}

// NewHook returns the form of a hook for Lua.
func NewHook(of *schema.Hook) *Hook {
	h := &Hook{Hook: of}
	for _, f := range h.Arguments.Members {
		h.shape.Keys = append(h.shape.Keys, f.Name)
		h.fixed = append(h.fixed, slices.Index(fixed, f.Name))
	}
	return h
}

// Args has the arguments of the current call of a State. Owned by the caller of the State.
type Args struct {
	schema.Values
	state   *sandbox.State
	secrets *Obfuscation
	hook    *Hook
}

// NewArgs returns the Args of a State. Scripts get passwords in obfuscated form.
func NewArgs(s *sandbox.State, o *Obfuscation) *Args { return &Args{state: s, secrets: o} }

// Table returns the argument table of a hook, with the data in Values. It is valid until the
// State's Reset.
func (a *Args) Table(h *Hook) *lua.LTable {
	a.hook = h
	return a.state.Lazy(a)
}

// Shape implements sandbox.Filler.
func (a *Args) Shape() *sandbox.Shape { return &a.hook.shape }

// Field implements sandbox.Filler.
func (a *Args) Field(_ *sandbox.State, i int) lua.LValue {
	f := a.hook.Arguments.Members[i]
	if k := a.hook.fixed[i]; k >= 0 && a.Client != nil {
		return a.ofClient(a.Client)[k]
	}
	if f.Name == "password" && a.Register.Password != nil {
		return lua.LString(a.secrets.Encrypt(string(a.Register.Password)))
	}
	return a.value(f)
}

// ofClient returns the fixed arguments. They are created once for each connection.
func (a *Args) ofClient(c *hook.Client) *[3]lua.LValue {
	if made, ok := c.Kept().(*[3]lua.LValue); ok {
		return made
	}
	made := &[3]lua.LValue{lua.LNil, lua.LString(c.Key.Mountpoint), lua.LString(c.Key.ClientID)}
	if c.HasUser {
		made[0] = lua.LString(c.Username)
	}
	c.Keep(made)
	return made
}

// value returns the Lua value of a field. It charges strings inside tables.
func (a *Args) value(f *schema.Field) lua.LValue {
	switch x := f.Get(&a.Values); x.Kind {
	case schema.Absent:
		return lua.LNil
	case schema.Integer:
		return sandbox.Number(x.Number)
	case schema.Boolean:
		return lua.LBool(x.Number != 0)
	case schema.Object:
		return a.members(f.Members)
	case schema.List, schema.Topics, schema.UserProperties:
		return a.entries(f)
	default:
		return lua.LString(x.Text)
	}
}

// PublishModifiers returns a table that ReadModifiers reads as r.
func (a *Args) PublishModifiers(r *hook.PublishResult) *lua.LTable {
	a.OnSession(a.Key)
	a.Answer.Publish = r
	return a.members(schema.Hooks["auth_on_publish_m5"].Modifiers.Members)
}

// table returns a table and charges the memory for its entries.
func (a *Args) table(items, keys int) *lua.LTable {
	a.state.Take(sandbox.TableCost(items, keys))
	return a.state.L.CreateTable(items, keys)
}

func (a *Args) member(f *schema.Field) lua.LValue {
	v := a.value(f)
	if s, ok := v.(lua.LString); ok {
		a.state.Take(len(s))
	}
	return v
}

func (a *Args) members(list []*schema.Field) *lua.LTable {
	t := a.table(0, 4)
	for _, f := range list {
		if v := a.member(f); v != lua.LNil {
			t.RawSetString(f.Name, v)
		}
	}
	return t
}

// entries returns an array of values. User properties have the form { {k = v}, ... }. Topics have
// the form { {filter, qos}, ... }, and for MQTT 5.0 { {filter, {qos, {options}}}, ... }. An entry takes up to a hundred
// times its size on the wire, so the array ends where the call has exceeded a limit.
func (a *Args) entries(f *schema.Field) *lua.LTable {
	n := 0
	for f.Item(&a.Values, n) {
		n++
	}
	a.state.Take(sandbox.TableCost(n, 0))
	if a.state.Breached() {
		n = 0
	}
	list := a.state.L.CreateTable(n, 0)
	for i := 0; i < n && !a.state.Breached(); i++ {
		f.Item(&a.Values, i)
		if f.Kind == schema.UserProperties {
			entry, name := a.table(0, 1), f.Members[0].Get(&a.Values).Text
			a.state.Take(len(name))
			entry.RawSetString(name, a.member(f.Members[1]))
			list.RawSetInt(i+1, entry)
			continue
		}
		v := a.member(f.Members[0])
		switch {
		case f.Kind == schema.Topics && len(f.Members) > 2:
			v = a.pair(v, a.pair(a.member(f.Members[1]), a.members(f.Members[2:])))
		case f.Kind == schema.Topics:
			v = a.pair(v, a.member(f.Members[1]))
		}
		list.RawSetInt(i+1, v)
	}
	return list
}

func (a *Args) pair(first, second lua.LValue) *lua.LTable {
	t := a.table(2, 0)
	t.RawSetInt(1, first)
	t.RawSetInt(2, second)
	return t
}
