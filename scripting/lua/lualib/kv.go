package lualib

import (
	"math"
	"math/bits"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

var (
	kvName    = Param{"name", "string", "name of the table"}
	kvKey     = Param{"key", "string|number|boolean", "key of the value"}
	kvEntries = Param{"entries", "table", "values by key"}
	kvTTL     = Param{"ttl", "number?", "seconds after which the keys expire (default: the ttl of the table, or never)"}
	kvPrefix  = Param{"prefix", "string?", "only keys that are strings and begin with it"}
)

var kvModule = Module{
	Name: "kv", Doc: "In-memory tables shared by all scripts on this node. They survive reloads, and persistent ones also survive a restart.",
	Functions: []Function{
		{Name: "ensure_table", Params: []Param{{"options", "table", "name; type: set (default), ordered_set, bag or duplicate_bag; ttl: default lifetime of keys in seconds, 0 = unlimited; persistent: true or false"}},
			Returns: "boolean", Doc: "Creates a table unless one with that name exists. ttl and persistent, if they are given, also change an existing table."},
		{Name: "insert", Params: []Param{kvName, kvEntries, kvTTL}, Returns: "boolean",
			Doc: "Stores each entry. In a set it replaces the value of the key, in a bag it is added to the values. The lifetime of the key starts again."},
		{Name: "insert_new", Params: []Param{kvName, kvEntries, kvTTL}, Returns: "boolean",
			Doc: "Stores all entries, or none and returns false if one of the keys exists."},
		{Name: "lookup", Params: []Param{kvName, kvKey}, Returns: "table", Doc: "Returns the array of values of a key, empty if there are none."},
		{Name: "delete", Params: []Param{kvName, kvKey}, Returns: "boolean", Doc: "Removes a key with its values."},
		{Name: "delete_all", Params: []Param{kvName}, Returns: "boolean", Doc: "Empties a table."},
		{Name: "incr", Params: []Param{kvName, kvKey, {"by", "number?", "increment (default 1)"}, kvTTL}, Returns: "number",
			Doc: "Adds to the number of a key in a set, atomically, and returns the sum. A missing number counts as 0. Only a new key gets the ttl, so that it counts a fixed period."},
		{Name: "expire", Params: []Param{kvName, kvKey, {"ttl", "number?", "seconds from now; nil = never"}}, Returns: "boolean",
			Doc: "Sets the lifetime of a key. Returns false if the key does not exist."},
		{Name: "ttl", Params: []Param{kvName, kvKey}, Returns: "number?",
			Doc: "Returns the seconds until a key expires, math.huge if it never does, and nil if it does not exist."},
		{Name: "count", Params: []Param{kvName}, Returns: "integer", Doc: "Returns the number of keys."},
		{Name: "keys", Params: []Param{kvName, kvPrefix}, Returns: "table", Doc: "Returns the sorted array of the keys: numbers, then strings, then booleans."},
		{Name: "pairs", Params: []Param{kvName, kvPrefix}, Returns: "function",
			Doc: "Returns an iterator over the keys that exist now, in the order of keys, and their values. For a bag a value is an array. The loop may change the table."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{
			"ensure_table": b.kvEnsure, "lookup": b.kvLookup, "delete": b.kvDelete, "incr": b.kvIncr,
			"expire": b.kvExpire, "ttl": b.kvTTL, "pairs": b.kvPairs,
			"insert":     func(L *lua.LState) int { return b.kvInsert(L, "kv.insert", false) },
			"insert_new": func(L *lua.LState) int { return b.kvInsert(L, "kv.insert_new", true) },
			"delete_all": func(L *lua.LState) int {
				b.kvTable(L, "kv.delete_all").clear()
				L.Push(lua.LTrue)
				return 1
			},
			"count": func(L *lua.LState) int {
				L.Push(lua.LNumber(b.kvTable(L, "kv.count").count()))
				return 1
			},
			"keys": func(L *lua.LState) int {
				list := itemsToLua(L, b.state, b.kvKeys(L, b.kvTable(L, "kv.keys")), 0)
				sandbox.MarkArray(list)
				L.Push(list)
				return 1
			},
		}
	},
}

func (b *binding) kvEnsure(L *lua.LState) int {
	o := Copy(L, b.state, "kv.ensure_table", L.Get(1)).(*Table)
	name, ok := o.Field("name").(string)
	if !ok {
		L.RaiseError("kv.ensure_table: name is missing or not a string")
	}
	kind := o.Field("type")
	switch kind {
	case nil:
		kind = "set"
	case "set", "ordered_set", "bag", "duplicate_bag":
	default:
		L.RaiseError("kv.ensure_table: type is %s, want set, ordered_set, bag or duplicate_bag", clip(formValue(kind)))
	}
	var ttl *time.Duration
	switch v := o.Field("ttl"); v {
	case nil:
	case 0.0:
		ttl = new(time.Duration)
	default:
		seconds, _ := v.(float64)
		ttl = new(lifetime(L, "kv.ensure_table", lua.LNumber(seconds)))
	}
	var persistent *bool
	if v := o.Field("persistent"); v != nil {
		on, ok := v.(bool)
		persistent = &on
		if !ok {
			L.RaiseError("kv.ensure_table: persistent is %s, want true or false", clip(formValue(v)))
		}
	}
	t, err := b.KV.ensure(name, kind.(string))
	if err != nil {
		L.RaiseError("kv.ensure_table: %s", err.Error())
	}
	t.configure(ttl, persistent)
	L.Push(lua.LTrue)
	return 1
}

// maxTTL is the longest lifetime of a key in seconds, about 100 years.
const maxTTL = 3e9

// lifetime returns the duration of an argument ttl, 0 for nil.
func lifetime(L *lua.LState, what string, v lua.LValue) time.Duration {
	seconds, given := v.(lua.LNumber)
	if given && !(seconds > 0 && seconds <= maxTTL) {
		L.RaiseError("%s: want a ttl above 0 and up to %.0f seconds", what, maxTTL)
	}
	return time.Duration(math.Ceil(float64(seconds) * float64(time.Second)))
}

// kvTable returns the table that the first argument names, or raises an error.
func (b *binding) kvTable(L *lua.LState, what string) *kvTable {
	name := text(L, 1)
	t := b.KV.table(name)
	if t == nil {
		L.RaiseError("%s: unknown table %q; create it with kv.ensure_table", what, clip(name))
	}
	return t
}

// kvRow returns the table and the key of the first two arguments.
func (b *binding) kvRow(L *lua.LState, what string) (*kvTable, any) {
	return b.kvTable(L, what), Copy(L, b.state, what, L.Get(2))
}

func (b *binding) kvInsert(L *lua.LState, what string, onlyNew bool) int {
	t, ttl := b.kvTable(L, what), lifetime(L, what, L.Get(3))
	entries := Copy(L, b.state, what, L.Get(2)).(*Table)
	list := entries.Keys
	for i, v := range entries.Items {
		if v != nil {
			list = append(list, Entry{float64(i + 1), v})
		}
	}
	if t.kind == "bag" {
		for _, e := range list {
			values, _ := t.get(e.Key)
			b.state.Spend(L, len(values))
		}
	}
	ok, err := t.insert(b.mountpoint(), list, onlyNew, ttl)
	if err != nil && b.KV.removeExpired() {
		ok, err = t.insert(b.mountpoint(), list, onlyNew, ttl)
	}
	if err != nil {
		L.RaiseError("%s: %s", what, err.Error())
	}
	L.Push(lua.LBool(ok))
	return 1
}

func (b *binding) kvLookup(L *lua.LState) int {
	t, key := b.kvRow(L, "kv.lookup")
	values, _ := t.get(key)
	L.Push(itemsToLua(L, b.state, values, 0))
	return 1
}

func (b *binding) kvDelete(L *lua.LState) int {
	t, key := b.kvRow(L, "kv.delete")
	t.delete(key)
	L.Push(lua.LTrue)
	return 1
}

func (b *binding) kvIncr(L *lua.LState) int {
	t, key := b.kvRow(L, "kv.incr")
	by, ttl := 1.0, lifetime(L, "kv.incr", L.Get(4))
	if n, ok := L.Get(3).(lua.LNumber); ok {
		by = float64(n)
	}
	if n, ok := key.(float64); ok && math.IsNaN(n) { // it could never be found or removed
		L.RaiseError("kv.incr: the key is NaN")
	}
	sum, err := t.incr(b.mountpoint(), key, by, ttl)
	if err != nil && b.KV.removeExpired() {
		sum, err = t.incr(b.mountpoint(), key, by, ttl)
	}
	if err != nil {
		L.RaiseError("kv.incr: %s", err.Error())
	}
	L.Push(lua.LNumber(sum))
	return 1
}

func (b *binding) kvExpire(L *lua.LState) int {
	t, key := b.kvRow(L, "kv.expire")
	L.Push(lua.LBool(t.expire(b.mountpoint(), key, lifetime(L, "kv.expire", L.Get(3)))))
	return 1
}

func (b *binding) kvTTL(L *lua.LState) int {
	t, key := b.kvRow(L, "kv.ttl")
	switch values, expires := t.get(key); {
	case values == nil:
		L.Push(lua.LNil)
	case expires == 0:
		L.Push(lua.LNumber(math.Inf(1)))
	default:
		L.Push(lua.LNumber(max(0, time.Duration(expires-b.KV.now()).Seconds())))
	}
	return 1
}

// kvKeys returns the sorted keys of a table that have the prefix in the second argument.
func (b *binding) kvKeys(L *lua.LState, t *kvTable) []any {
	prefix, all := text(L, 2), L.Get(2) == lua.LNil
	b.state.Spend(L, 2*t.count())
	keys := t.keys(func(key any) bool {
		s, ok := key.(string)
		return all || ok && strings.HasPrefix(s, prefix)
	})
	b.state.Spend(L, len(keys)*bits.Len(uint(len(keys))))
	slices.SortFunc(keys, compareKeys)
	return keys
}

// kvPairs gives the script one key at a time. All of them together, whose length clients may choose, need not fit into script.max_memory.
func (b *binding) kvPairs(L *lua.LState) int {
	t := b.kvTable(L, "kv.pairs")
	keys := b.kvKeys(L, t)
	next := func(L *lua.LState) int {
		for {
			if len(keys) == 0 {
				return 0
			}
			key := keys[0]
			keys[0], keys = nil, keys[1:]
			b.state.Spend(L, 4)
			values, _ := t.get(key)
			if values == nil { // removed meanwhile
				continue
			}
			L.Push(ToLua(L, b.state, key))
			if t.replaces() {
				L.Push(ToLua(L, b.state, values[0]))
			} else {
				L.Push(itemsToLua(L, b.state, values, 0))
			}
			return 2
		}
	}
	b.state.Charge(L, 2*costTable+len(keys)*costItem)
	list := L.NewUserData()
	list.Value = sandbox.Weight(len(keys) * costItem)
	L.Push(L.NewClosure(next, list))
	return 1
}
