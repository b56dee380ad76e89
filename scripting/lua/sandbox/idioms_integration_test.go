//go:build integration

package sandbox

import "strings"

// idioms are pieces of programs. N, S, C and M stand for expressions that are a number, a string, true
// or false, and any of these or nil; n, s and l for variables of numbers, strings and lists; V for a
// new name. The last word is the sort of V.
var idioms = []struct {
	source string
	sort   sort
}{
	{`local V = {} for i = 1, 4 do local k = i * N V[i] = function() k = k + i return k end end V[1]() V = V[1]() + V[2]() + V[4]()`, num},
	{`local get, set do local v = N get = function() return v end set = function(x) v = x end end set(get() + N) local V = get()`, num},
	{`local V for i = 1, 5 do local x = i + N if i == 3 then V = function() return x end break end end local p1, p2, p3, p4 = 1, 2, 3, 4 V = V()`, num},
	{`local V, err = pcall(function() local x = N later = function(v) x = x + v return x end error("E") end) V = later(N) + later(1)`, num},
	{`local V = 0 local function walk(t, depth) for _, v in ipairs(t) do if type(v) == "table" then walk(v, depth + 1) else V = V + v * depth end end end walk({N, {N, {N}}, N}, 1)`, num},
	{`local V = {} for w in (S .. "," .. S):gmatch("[^,]+") do V[#V + 1] = w end V = table.concat(V, ";")`, text},
	{`local V = (small(N) * 1000003 - 4e9) % (small(N) + 1) + (2^40 + small(N)) % 65521 + (0 - small(N) - 1) % 256 + N % 256`, num},
	{`local k = 40 + small(N) * 1e6 local V = {1, 2, [k] = N, [k + 1] = N, [700000] = 3, [k] = N} V[k * 2] = N V[k + 1] = nil show(V, #V, rawget(V, k), table.maxn(V), unpack(V, k, k + 1)) V = V[k]`, num},
	{`local V = {} for i = 60 + small(N) * 40, 1, -1 do V[i] = i end table.insert(V, 2, N) V = #V .. table.concat(V, "", 30, 60)`, text},
	{`local V = {[50] = N, [51] = 2} for i = 1, 49 do V[i] = i end table.insert(V, 1, 7) V = #V + V[50] + select("#", unpack(V))`, num},
	{`local mt = {} local V = setmetatable({[1e5] = N}, mt) mt.__index = function(_, k) return k end mt.__add = function(a) return a[1e5] + a[2e5] end show(getmetatable(V) == mt) V = V + 1`, num},
	{`local base = {[4711] = N} local V = setmetatable({[99] = false}, {__index = base, __newindex = base}) V[99], V[5000] = 1, 2 show(V, base) V = V[4711]`, num},
	{`local V, n = {1, x = 2}, 0 for i = 1, 30 do V[i * 1000] = i end for k, v in pairs(V) do n = n + v V[k] = nil end show(next(V)) V = n`, num},
	{`local V, n = {}, 0 for i = 1, 40 do V["k" .. i] = i V["k" .. i - 1 - small(N)] = nil end for _, v in pairs(V) do n = n + v end V = n`, num},
	{`local V = ("ab"):rep(130) .. S V = V .. "1" local p, q = V .. "2", V .. S V = V:sub(-9) .. p:sub(-9) .. q:sub(255)`, text},
	{`local env = {y = N} local V = setfenv(function() x = y + 1 return function() z = x return z end end, env)() show(getfenv(V) == env, V(), env) V = env.z`, num},
	{`local p, V = S .. S, small(N) for i = 1, #p do V = (V * 31 + p:byte(i)) % 65521 V = V + string.byte(p, #p - i + 1) * 256 % 7 end`, num},
	{`local t, x, byte = {N, k = "2"}, N, string.byte local V = (t[1] + x * 3) % 5 + (t.k * -x + 1) % 2.5 + byte("abc", small(x) % 3 + 1) / #t`, num},
	{`local p, x = M, M local V = plain(select(2, pcall(function() return p:byte(2) + x % 3 end)))`, mixed},
	{`local x = setmetatable({}, {__mul = function() return 8 end, __index = function() return 5 end}) local V = (x * 2 + x.y) % 7 + small(N) % 2`, num},
	{`local p, old = "ab", string.byte local function get() return p:byte(1) + 1 end local V = get() string.byte = function() return 7 end V = V + get() string.byte = old V = V + get()`, num},
	{`local x, y = small(N), small(N) local V = not (x % 2 + y % 3 > 1) and {[x % 2 + y % 2 + 1] = -(x % 2 - y % 3)} or x % 3 .. y % 2 + x % 2 V = type(V) == "table" and next(V) or V`, mixed},
	{`local p, x, y = S, M, 0 local V = plain(select(2, pcall(function() for i = small(N) - 1, 4, 0.5 + small(N) do local v = p:byte(i) y = y + v % 16 x = (x * 3 + y) % 251 end end))) show(x, y)`, mixed},
	{`local V, t = 1, {N, 2, "3", 4} for j = 1, 2 do for i = small(N), 1, -1 do V = (V + t[i]) % 97 local V = i % 2 i = V end end`, num},
	{`local V = 0 while V < 3 do V = V + 1 for i = 1, small(N) do local x = i % 2 end end`, num},
	{`local V = {x = M, y = unpack({N, N}), x = M, z = nil} V.w = 1 show(V) V = V.y`, num},
	{`local V = S V = V and V:match("^%s*(.-)%s*$") or V`, text},
	{`local V = C V = M and C V = V and true or false`, logical},
	{`local V = N > N and N or N`, num},
	{`local V = M V = V or S V = not V or V == M`, logical},
	{`local i, t = 1, {N, N, N} i, t[i] = i + 1, N local V = t[1] + t[2] * i`, num},
	{`local function V(a, ...) if select("#", ...) == 0 then return a end return a + V(...) end V = V(N, N, N)`, num},
	{`local function V(a, b) b = b or a a = (a + b) return a, b end local _, x = V(N) V = V(x, nil) + x`, num},
	{`local function V(s) s = (s:match("^a(.*)")) if s then return s end return "none" end V = V(S)`, text},
	{`local function V(s) s = "eu/" .. s return s end V = V(S)`, text},
	{`local function V(t) t = {t} return #t end V = V(M)`, num},
	{`local function V(t) t = function() return t end return type(t()) end V = V(M)`, text},
	{`local V = function(x) return x + 1 end local V = function(x) return V(x) * 2 end V = V(N)`, num},
	{`local V = coroutine.wrap(function(...) local sum = 0 for _, v in ipairs{...} do sum = sum + coroutine.yield(v) end return sum end) V(N, N) V(N) V = V(N)`, num},
	{`local function gen(n) return coroutine.wrap(function() for i = 1, n do coroutine.yield(i, i * N) end end) end local V = 0 for i, v in gen(3) do V = V + i * v end`, num},
	{`local V = select(2, pcall(coroutine.wrap(function() error("Eclosed", 0) end)))`, mixed},
	{`local V = select(2, pcall(function() coroutine.wrap(function() error("E") end)() end))`, mixed},
	{`local V = select(2, pcall(function() return coroutine.wrap(function() error("E") end)() end))`, mixed},
	{`local A = {} A.__index = A function A.new(v) return setmetatable({v = v}, A) end function A:get(n) return self.v + (n or 0) end
local B = setmetatable({}, {__index = A}) B.__index = B function B:get(n) return A.get(self, n) * 2 end local V = setmetatable({v = N}, B):get(N)`, num},
	{`local V = {} V.a, V.b, V.c = (function() return N, N end)() V = (V.a or 1) + (V.b or 2) + (V.c or 3)`, num},
	{`local V = {N, N, k = N, unpack({N, N, N})} V = #V + V[4]`, num},
	{`local V = {N, N, k = math.max(N, N)} V = #V + V.k`, num},
	{`local V = {[1] = "a", [2] = "b", x = {y = {z = N}}} V.x.y.z = V.x.y.z + 1 V = V.x.y.z`, num},
	{`local V = 0 for i = 3, 1, -1 do for j = i, 3 do if j == 2 then break end V = V + i * j end end`, num},
	{`local V = 0 repeat local done = V >= 3 V = V + 1 if V == 10 then break end until done`, num},
	{`local V = 0 while true do V = V + 1 if V > 3 then if C then break else break end end end`, num},
	{`total = (total or 0) + 1 local V = total do local total = N V = V + total end _G.total = total + 1`, num},
	{`local V = (("%d:%s"):format(#S, S)):gsub("%d", function(d) return d + 1 end)`, text},
	{`local V = ("x"):rep(3, nil) .. tostring(nil) .. tostring(C) .. N`, text},
	{`local ok, V = xpcall(function() local t = nil return t.x end, function(m) return type(m) end)`, mixed},
	{`local ok, V = pcall(function(...) return select("#", ...) end, nil, M, nil)`, mixed},
	{`local V = {} table.insert(V, N) table.insert(V, 1, N) V[#V + 1] = N V = table.remove(V) + table.remove(V, 1) + #V`, num},
	{`local V = {} for k in pairs({a = 1, b = 2, c = 3}) do V[#V + 1] = k end table.sort(V) V = table.concat(V)`, text},
	{`local t = {a = 1, b = 2, c = 3} for k in pairs(t) do t[k] = nil end local V = next(t) == nil`, logical},
	{`local V = {N, N, N} local n = 0 for i, v in pairs(V) do V[i] = nil n = n + 1 end V = n + #V`, num},
	{`local log = {} local t = setmetatable({}, {__newindex = function(t, k, v) log[#log + 1] = k rawset(t, k, v) end, __index = function(t, k) return k .. "?" end}) t.a = 1 t.a = 2 t.b = t.c local V = table.concat(log) .. t.b`, text},
	{`local function deep(n) if n == 0 then return "done" end return deep(n - 1) end local V = deep(500)`, text},
	{`local V = string.format("%-5s|%5s|%.2f|%03d|%+d|%x|%c|%%", S, "ab", N, 7, 3, 255, 65)`, text},
	{`local V = ("k=v; a = b"):gsub("(%w+)%s*=%s*(%w+)", "%2=%1")`, text},
	{`local V = table.concat({("a.b.c"):match("^(%w+)%.(%w+)%.(%w+)$")}, "/") .. #{("abc"):byte(1, -1)}`, text},
	{`local p, q, r = (function(...) return ... end)(N, N) local V = (r == nil) and p + q or 0`, num},
	{`local V = tostring(N) V = tonumber(V) ~= nil`, logical},
	{`local V = N local more = function(x) V = V + x return V end V = more(1) V = more(2) + 1`, num},
	{`local V, W = 1, 2 do local function swap() V, W = W, V end swap() swap() swap() end V = V * 10 + W`, num},
	{`local V = 0 for _, f in ipairs{function(a) V = V + a end, function(a, b) V = V - (b or 1) end} do f(N, N) end`, num},
	{`local function V(...) local n = 0 for i = 1, select("#", ...) do local v = select(i, ...) if v then n = n + 1 end end return n end V = V(M, nil, M, nil)`, num},
	{`local function V(...) arg = nil return (...) end V = V(N, 2)`, num},
	{`local function V(...) return arg.n + #arg end V = V(N, 2, 3)`, num},
	{`local V = 10 local function outer() local function inner() V = V + 1 return V end local ok = pcall(function() inner() error() end) return inner() end V = outer() + V * 100`, num},
	{`local V = "" for i = 10, 1, -3 do V = V .. i .. (i > 1 and "," or "") end`, text},
	{`local V = not (N < N) == (N >= N)`, logical},
	{`local V = -2 ^ 2 + 2 ^ 3 ^ 0.5 * 0 .. "" V = V .. 7 - 3 * 2`, text},
	{`local V = (M == nil and "nil" or type(M)) .. #(S .. S)`, text},
}

// idiom writes one of the idioms.
func (g *random) idiom() {
	x := idioms[g.IntN(len(idioms))]
	name, vararg := g.name(), g.fn.vararg
	g.fn.vararg = false // an expression may come to stand in an inner function
	defer func() { g.fn.vararg = vararg }()
	outer := g.vars
	for _, hidden := range []string{name, "a", "b", "c", "f"} { // by locals of the idiom
		g.declare(hidden, sorts)
	}
	var out strings.Builder
	for i := 0; i < len(x.source); i++ {
		alone := (i == 0 || !wordByte(x.source[i-1])) && (i+1 == len(x.source) || !wordByte(x.source[i+1]))
		switch c := x.source[i]; {
		case !alone:
			out.WriteByte(c)
		case c == 'N':
			out.WriteString("(" + g.number(1) + ")")
		case c == 'S':
			out.WriteString("(" + g.text(1) + ")")
		case c == 'C':
			out.WriteString("(" + g.condition(1) + ")")
		case c == 'M':
			out.WriteString("(" + g.mixed(1) + ")")
		case c == 'V':
			out.WriteString(name)
		default:
			out.WriteByte(c)
		}
	}
	g.vars = outer
	for f := g.fn; f != nil; f = f.outer {
		f.impure = true
	}
	g.line("%s", out.String())
	g.declare(name, x.sort)
}

func wordByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c == '%'
}
