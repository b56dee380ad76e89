package lualib

import (
	"strings"
	"testing"
)

func TestJSON_RoundTrip(t *testing.T) {
	r := newRig(t)
	r.passes(`
		local text = '{"a":[],"b":{},"big":9007199254740993,"l":[null,1,null],"max":18446744073709551615,"min":-9223372036854775808,"n":null}'
		local d = json.decode(text, {exact = true})
		assert(json.encode(d) == text, json.encode(d))
		assert(d.n == json.null and #d.l == 3 and tostring(d.n) == "null" and getmetatable(d.a) == nil)
		assert("id " .. d.big == "id 9007199254740993" and d.big == json.integer("9007199254740993") and d.big ~= d.max and d.big ~= json.null)
		assert(d.min < d.big and d.big <= d.max and not (d.max < d.min) and json.integer("7") == 7)
		assert(json.encode({json.array(), json.array({1}), {}, json.null}) == "[[],[1],{},null]")
		table.remove(d.l) table.remove(d.l) table.remove(d.l)
		assert(json.encode(d.l) == "[]")
		d.a[1e7] = 1
		assert(json.encode(d.a) == '{"10000000":1}')

		d = json.decode(text) -- as scripts for VerneMQ expect
		assert(d.n == nil and d.big == 2^53 and d.l[1] == nil and d.l[2] == 1 and next(d.a) == nil and json.encode(d.a) == "[]")
		assert(json.decode(("[1]"):gsub("1", "2"))[1] == 2)
		text = "[" .. ("null,"):rep(100) .. "1]"
		assert(json.encode(json.decode(text)) == text)
	`)
	r.fails(`
json.integer("18446744073709551616") -- want a string with a decimal integer
json.array(setmetatable({}, {})) -- cannot be marked
return json.integer("9007199254740993") + 1 -- cannot perform add
debug.setmetatable(json.null, {}) -- protected metatable
debug.getmetatable(json.null).__eq = nil -- attempt to index
`)
}

func TestJSON_Get(t *testing.T) {
	r := newRig(t)
	r.passes(`
		local text = [[{"site": {"id": "a\u00e9"}, "list": [{"v": 1.5}, false], "n": null, "big": 9007199254740993, "x": 1, "x": 2}]]
		assert(json.get(text, "site.id") == "aé" and json.get(text, "list[0].v") == 1.5 and json.get(text, "list.1") == false)
		assert(json.get(text, "site").id == "aé" and #json.get(text, "list") == 2 and json.get(text, "x") == json.decode(text).x)
		assert(json.get(text, "n") == nil and json.get(text, "n", {exact = true}) == json.null and json.get(nil, "n") == nil)
		assert(tostring(json.get(text, "big", {exact = true})) == "9007199254740993" and select("#", json.get(text, "none")) == 1)
		for i = 1, 200 do assert(json.get(text, "k" .. i) == nil) end
		for bad, want in pairs({['{"a":1,'] = "invalid JSON", ['{"a":1e999}'] = "too large", ['{"a":1,"b":' .. ("["):rep(1e5)] = "more than 64 deep"}) do
			local v, err = json.get(bad, "a")
			assert(v == nil and err:find(want) and select(2, json.decode(bad)) == err, err)
		end
	`)
	r.fails(`
json.get("{}", "a..b") -- invalid path
local s = ("x"):rep(1e6) for i = 1, 1000 do json.get(s, "0") end -- instructions
`)
}

func TestNumberSteps(t *testing.T) {
	for text, want := range map[string]int{"0": 0, "-12345.678901234567": 0, "1e3": 12, "5e-324": 1296, "1.5E+0300": 1200, "1e-99999999": 4800,
		"0." + strings.Repeat("0", 322): 1200} {
		if got := numberSteps(text); got != want {
			t.Errorf("%.20s costs %d instructions, want %d", text, got, want)
		}
	}
}
