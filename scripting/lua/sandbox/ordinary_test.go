package sandbox

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
)

// loaded returns a State that has run a source.
func loaded(t *testing.T, source string) *State {
	t.Helper()
	p, err := Compile("a.lua", source)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{})
	t.Cleanup(s.Close)
	if err := s.Load(context.Background(), Limits{}, p); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestMemory_OnlyHeldCounts: a call that holds little stays within its limit, however much it allocates.
func TestMemory_OnlyHeldCounts(t *testing.T) {
	longtest.Only(t)
	limits := Limits{Time: time.Minute, Instructions: 10e6, Memory: 1 << 20, Shared: NewMemory(1 << 20)}
	for _, body := range []string{
		`local s = "" for i = 1, 65536 do s = s .. ("%02x"):format(i % 256) end assert(#s == 131072)`,
		`local s = "" for i = 1, 4096 do s = "xx" .. s end`,
		`global = "" for i = 1, 4096 do global = "xx" .. global end`,
		`for i = 1, 4096 do upvalue, old.field = "xx" .. upvalue, upvalue end`,
		`for i = 1, 30000 do local t = {x = i, function() return i end} end`,
		`for i = 1, 100 do coroutine.wrap(function() coroutine.yield() end)() load("return 1")() end`,
		`local s = ("x"):rep(2e5) while s ~= "" do s = s:sub(11) end`,
		`local t = {} for i = 1, 50 do t[i] = ("x"):rep(1e5):sub(1, 50) end`,
		`local s, t = ("x"):rep(1e5), {} for i = 1, 100 do t[i] = s s:upper() end`,
		`("x"):rep(100):gsub(".", function() return #("y"):rep(1e5) end)`,
		`local t = {} for i = 1, 30000 do t["key" .. i], t["key" .. i - 1] = 1, nil end`,
		`local q = {} for i = 1, 1e5 do q[i], q[i - 3] = i, nil end assert(q[1e5 - 2] and not q[1e5 - 3])`,
		`local t = {[700000] = 1, [tonumber("12345678")] = 2} t[6e7] = 3 rawset(t, 5e7, 4) table.insert(t, 4e7, 5) table.move({6}, 1, 1, 3e7, t)
		 assert(t[700000] + t[12345678] + t[6e7] + t[5e7] + t[4e7] + t[3e7] == 21 and #t == 0 and getmetatable(t) == nil)`,
		`local all = {} for i = 1, 500 do all[i] = {} all[i][4711] = i end`,
		`old[12345678] = 1`,
		`local function loop(n) if n > 0 then return loop(n - 1) end end loop(1e5)`,
		`local t = {} for i = 20000, 1, -1 do t[i] = true end assert(#t == 20000)`,
	} {
		for _, keep := range []bool{false, true} {
			s := loaded(t, `old, loadedData = {}, ("x"):rep(2e6) local upvalue = "" function go() `+body+` end`)
			if keep {
				s.Keep(0)
			} else {
				s.Freeze()
			}
			s.Begin(context.Background(), limits)
			if _, err := s.Run(s.Global("go").(*lua.LFunction)); err != nil || !s.Reset() {
				t.Errorf("%s (keep %v): %v", body, keep, err)
			}
		}
	}
}

// TestTable_Model compares random assignments to an old table with a map, before and after Reset.
func TestTable_Model(t *testing.T) {
	s := loaded(t, `t = {1, 2, 3, [90] = 4}`)
	s.Freeze()
	table, random := s.Global("t").(*lua.LTable), rand.New(rand.NewPCG(1, 2))
	check := func(model map[int]lua.LValue) {
		t.Helper()
		n := 0
		for k, v := table.Next(lua.LNil); k != lua.LNil; k, v = table.Next(k) {
			if n++; model[int(k.(lua.LNumber))] != v || s.L.GetTable(table, k) != v || n > len(model) {
				t.Fatalf("t[%v] is %v", k, v)
			}
		}
		if n != len(model) || model[table.Len()+1] != nil {
			t.Fatalf("%d of %d keys, length %d", n, len(model), table.Len())
		}
	}
	for round := range 200 {
		model := map[int]lua.LValue{1: lua.LNumber(1), 2: lua.LNumber(2), 3: lua.LNumber(3), 90: lua.LNumber(4)}
		if check(model); table.Len() != 3 {
			t.Fatalf("the length is %d after Reset", table.Len())
		}
		s.Begin(context.Background(), Limits{})
		for i := range random.IntN(300) {
			key, value := 1+random.IntN(10+round*round/4), lua.LValue(lua.LNumber(i))
			if random.IntN(3) == 0 {
				key = table.Len() + 1
			}
			if model[key] = value; random.IntN(4) == 0 {
				value = lua.LNil
				delete(model, key)
			}
			if s.rawSet(s.L, table, lua.LNumber(key), value); random.IntN(100) == 0 {
				s.held()
			}
		}
		check(model)
		s.Reset()
	}
}

// TestOrdinary has what common libraries need.
func TestOrdinary(t *testing.T) {
	for _, source := range []string{
		`for _, n in ipairs{math.huge, -math.huge, 0/0, 3.4028235e38, 1e19, 2^53 + 2} do assert(math.type(n) == "float" and not math.tointeger(n)) end`,
		`assert(math.type(math.maxinteger) == "integer" and math.type(math.mininteger) == "integer")`,
		`assert(not pcall(string.format, "%d", 1e19) and not pcall(string.format, "%x", 2^64) and ("%x"):format(2^63) == "8000000000000000")`,
		`assert(not pcall(string.pack, "i8", math.huge) and not pcall(string.pack, "i8", 2^63) and not pcall(string.pack, "I8", 2^64) and not pcall(math.ult, 1, 1e300))`,
		`assert(package.config:sub(1, 1) == "/" and package.loaded.string == string and require("_G") == _G)`,
		`package.preload.m = function(name) module(name, package.seeall) x = type(1) end assert(require("m").x == "number" and x == nil)`,
		`assert(string.dump(load("")):byte(11) == 8 and not load(string.dump(load(""))))`,
		`local env = {y = 1} assert(load("x = y return function() z = x end", "c", "t", env))()() assert(env.z == 1 and x == nil and not load("", "c", "b"))`,
		`local function f() setfenv(1, {}) x = 1 end f() assert(x == nil and getfenv(f).x == 1 and getfenv() == _G and getfenv(0) == _G and not pcall(setfenv, print, {}))`,
		`local i = debug.getinfo(1) assert(i.what == "main" and i.short_src == "test.lua" and i.currentline == 1 and not debug.getinfo(9))`,
		`setmetatable({}, {__newindex = function() assert(debug.getinfo(2).what == "main") end}).x = 1`,
		`assert(io.type(io.stderr) == "file" and io.stderr:write("a"):write("b") and not io.type({}))`,
		`for _, a in ipairs{-7, 2^53 + 2, 2^61 + 2^10, -1e65} do for _, b in ipairs{3, -3, 2^32} do assert(a % b == a - math.floor(a / b) * b) end end`,
		`getmetatable("").__mod = string.format assert("<%d>" % 1 == "<1>")`,
	} {
		if _, err := run(t, source); err != nil {
			t.Errorf("%s\n\t%v", source, err)
		}
	}
}

func TestDiscardedWrites(t *testing.T) {
	const setup = `local n, t, scratch = 0, {list = {}, sub = {n = 0}} total = 0
		local function bump(x) x.n = x.n + 1 end
		local Class = {} Class.__index = Class function Class:add() self.n = self.n + 1 end
		local object = setmetatable({n = 0}, Class)
		local function counter() local c = 0 return function() c = c + 1 end end local count = counter()
		local handlers, insert = {a = function() n = n + 1 end}, table.insert local function use() return scratch end
		function go(m) `
	for body, want := range map[string]string{
		`n = n + 1`: "7 n", `total = total + 1`: "7 total", `fresh = (fresh or 0) + 1`: "7 fresh", `last = m.topic`: "7 last",
		`t[m.topic] = true`: "7 t[...]", `t.sub.n = t.sub.n + 1`: "7 t.sub.n", `local a = t.sub a.n = a.n + 1`: "7 a.n", `_G.total = 1`: "7 _G.total",
		`table.insert(t.list, m)`: "7 t.list", `insert(t.list, m)`: "7 t.list", `rawset(t, 1, 1)`: "7 t", `t.list[#t.list + 1] = m`: "7 t.list[...]",
		`bump(t.sub)`: "2 x.n", `pcall(bump, t.sub)`: "2 x.n", `object:add()`: "3 self.n", `count()`: "5 c", `handlers[m.topic]()`: "6 n",
		`if m.x then scratch = m end return scratch`: "7 scratch", `m.topic:gsub(".", function() n = n + 1 end)`: "7 n",
		`for k in pairs(t.list) do t.list[k] = nil end`: "7 t.list[...]",

		`local n = 0 n = n + 1 m.x = n`: "", `bump({n = 0}) bump(m)`: "", `counter()()`: "", `local t = {} t.x = 1 table.insert(t, 1)`: "",
		`result = {} result.x = total return result`: "", `scratch = m return use()`: "", `local l = t.list l = {} l[1] = 1`: "",
		`if m.x then row = 1 else row = 2 end return row`: "", `if m.x then row = 1 else return end return row`: "",
		`if m.x then row = {} row.a = 1 return row end`: "", `local function f() return f() end return go(f)`: "",
	} {
		s := loaded(t, setup+body+" end")
		var got []string
		for _, w := range s.DiscardedWrites([]*lua.LFunction{s.Global("go").(*lua.LFunction), nil}) {
			got = append(got, fmt.Sprint(w.Line, " ", w.Name))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}

// TestFormula: an expression that is computed in one step has the result that the interpreter computes in several.
func TestFormula(t *testing.T) {
	for _, e := range []string{"(X * 31 + p:byte(Y)) % 65521", "(X << 8 | Y) & 0xfff ~ ~X >> 1", "X // Y + X % Y", "1 / (X % 2 * -Y % 3)",
		"string.byte(p, Y) ^ X % #p", "t[X % 2 + 1] % Y"} {
		fused := strings.NewReplacer("X", "x", "Y", "y").Replace(e)
		plain := strings.NewReplacer("X", "same(x)", "Y", "same(y)").Replace(e)
		if p, _ := Compile("a.lua", "local x, y, p, t return "+fused); len(p.formulas) != 1 {
			t.Errorf("%s is not a formula", e)
		}
		_, err := run(t, `local p, t, values = "abc", {7, "8"}, {0, 1, -1, 2, 2.5, -7, 4, 2^53, 1e300, math.huge, 0/0, "2", "x", false, {}}
			local function same(v) return v end
			for _, x in ipairs(values) do for _, y in ipairs(values) do
				local _, got = pcall(function() return `+fused+` end) local _, want = pcall(function() return `+plain+` end)
				assert(tostring(got) == tostring(want), ("%s, %s: got %s, want %s"):format(x, y, got, want))
			end end`)
		if err != nil {
			t.Errorf("%s: %v", e, err)
		}
	}
}

// TestNewObject_Reused: a table that is reused has nothing of the previous call, and one that outlives its call is not reused.
func TestNewObject_Reused(t *testing.T) {
	s := loaded(t, `function go(t, change)
		local n = 0 for _ in pairs(t) do n = n + 1 end
		assert(n == 1 and t.a == 1 and t.b == nil and #t == 0 and getmetatable(t) == nil)
		load(change, "change", "t", {t = t, setmetatable = setmetatable})()
	end`)
	s.Freeze()
	object := func() *lua.LTable { return s.NewObject(s.L, []Member{{lua.LString("a"), lua.LNumber(1)}}) }
	for _, change := range []string{"", "t.a = nil", "t.b = 2", "t[1] = 1", "t[1e6] = 1", "t[true] = 1", "setmetatable(t, {__index = {b = 2}})", ""} {
		s.Begin(context.Background(), roomy)
		if _, err := s.Run(s.Global("go").(*lua.LFunction), object(), lua.LString(change)); err != nil || !s.Reset() {
			t.Fatalf("before %q: %v", change, err)
		}
	}
	kept := object()
	s.Outlive(s.L, func() []any { return nil })
	if s.Reset(); kept.RawGetString("a") != lua.LNumber(1) || object() == kept {
		t.Error("a table that outlives its call was reused")
	}
}

func TestNewObject_ReusedAfterAddedField(t *testing.T) {
	s := loaded(t, `function go(t, name)
		t[name] = 2
		local names = "" for k in pairs(t) do names = names .. k end
		assert(names == "a" .. name, names)
	end`)
	s.Freeze()
	tables := map[*lua.LTable]bool{}
	for _, name := range []lua.LString{"b", "b", "c", "b"} {
		s.Begin(context.Background(), roomy)
		object := s.NewObject(s.L, []Member{{lua.LString("a"), lua.LNumber(1)}})
		tables[object] = true
		if _, err := s.Run(s.Global("go").(*lua.LFunction), object, name); err != nil || !s.Reset() {
			t.Fatalf("adding %s: %v", name, err)
		}
	}
	if len(tables) != 1 {
		t.Errorf("the calls got %d tables, want 1", len(tables))
	}
}

// TestFormula_Loop: a loop that is computed in one step leaves its variables as the interpreter does, also after an error.
func TestFormula_Loop(t *testing.T) {
	got, err := run(t, `local p, sum, last = "abc", 0, "none"
		for i = 1, #p do local b = p:byte(i) sum = (sum * 31 + b) % 65521 end print(sum)
		for i = 1, 0 do last = i % 2 end print(last)
		print((pcall(function() for i = 1, 4 do last = p:byte(i) + 1 end end)), last)`)
	if want := "30833|none|false\t100"; got != want || err != nil {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// TestMemory_ErrorsCount: an error message is a new string, wherever the script receives it.
func TestMemory_ErrorsCount(t *testing.T) {
	for _, body := range []string{
		`t[i] = select(2, pcall(fail))`,
		`xpcall(fail, function(e) t[i] = e end)`,
		`xpcall(function() return i[text] end, function(e) t[i] = e end)`,
		`t[i] = select(2, coroutine.resume(coroutine.create(fail)))`,
	} {
		s := loaded(t, `local text = ("x"):rep(1e5) local function fail() error(text) end
			function go() local t = {} for i = 1, 100 do `+body+` end end`)
		s.Freeze()
		s.Begin(context.Background(), Limits{Memory: 1 << 20})
		if _, err := s.Run(s.Global("go").(*lua.LFunction)); err == nil || !strings.Contains(err.Error(), "script.max_memory") {
			t.Errorf("%s: got %v", body, err)
		}
	}
}
