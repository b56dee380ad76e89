-- Returns a function that uses Penlight, luassert and lua-MessagePack, and returns its results as lines.
local pl = {}
-- All modules of Penlight that do not need LuaFileSystem, which is written in C.
for name in ([[Date List Map MultiMap OrderedMap Set array2d class compat comprehension config data func import_into input
  lapp lexer luabalanced operator permute pretty seq sip strict stringio stringx tablex template text types url utils xml]]):gmatch("%S+") do
  pl[name] = require("pl." .. name)
end
local check, spy, stub, match = require "luassert", require "luassert.spy", require "luassert.stub", require "luassert.match"
local mp = require "MessagePack"

local function form(v)
  if type(v) ~= "table" then return type(v) == "number" and ("%.17g"):format(v) or tostring(v) end
  local parts = {}
  for k, x in next, v do parts[#parts + 1] = form(k) .. "=" .. form(x) end
  table.sort(parts)
  return "{" .. table.concat(parts, " ") .. "}"
end

local function hex(s) return (s:gsub(".", function(c) return ("%02x"):format(c:byte()) end)) end

return function()
  local lines = {}
  local function show(...) lines[#lines + 1] = form({...}) end

  show(pl.stringx.split("a,b,,c", ","), pl.stringx.strip("  x "), pl.stringx.title("plant hall"), pl.stringx.center("x", 5, "*"))
  show(pl.tablex.deepcopy({a = {1, {2}}}), pl.tablex.map(pl.utils.string_lambda("|x| x * 2"), {1, 2}), pl.tablex.deepcompare({{1}}, {{1}}))
  show(tostring(pl.List({3, 1, 2}):sort():append(9):slice(2)), pl.Set.values(pl.Set({1, 2, 700000}) * pl.Set({700000})), pl.Set({1, 700000})[700000])
  show(pl.OrderedMap({{z = 1}, {a = 2}}):keys(), pl.Map({a = 1}):get("a"), pl.types.type({}), pl.types.type(io.stdout), pl.types.type(pl.List()))
  show(pl.pretty.write({1, {a = "x"}}, ""), pl.pretty.read("{a = 1, b = {2, 'c'}}"), pl.pretty.load("x = 1; y = x + 1"), ("after"):upper())
  show(pl.template.substitute("# for i = 1, n do\n$(i) $(name);\n# end\n", {n = 2, name = "pump"}) == "1 pump;\n2 pump;\n")
  show(pl.text.Template("${a} and $b"):substitute({a = 1, b = 2}), pl.url.quote("a b/é"), pl.comprehension.new()("x^2 for x if x > 1")({1, 2, 3}))
  show(pl.seq.copy(pl.seq.map(math.sqrt, pl.seq.list({4, 9}))), pl.array2d.column({{1, 2}, {3, 4}}, 2), pl.func.I(pl.func._1 + 1)(2))
  show(pl.config.read(pl.stringio.open("[site]\nid = 7\nnames = a,b\n")), tostring(pl.xml.parse("<a x='1'><b>t</b></a>", false, true)))
  show(pl.Date.Format("yyyy-mm-dd"):tostring(pl.Date({year = 2024, month = 2, day = 28, hour = 12}):add({day = 2})))
  local fields = {}
  show(pl.sip.match("$v{name}=$i{value}", "temp=21", fields), fields)
  local Animal = pl.class()
  function Animal:_init(name) self.name = name end
  local Cat = pl.class(Animal)
  function Cat:_init(name) self:super(name) end
  show(Cat("Tom").name, Cat("Tom"):is_a(Animal), (pcall(function() return pl.strict.module("m", {}).missing end)))

  local function failure(f)
    local ok, err = pcall(f)
    return ok or (tostring(err):gsub("^.-libraries%.lua:", ""):gsub("0x%x+", ""):gsub("\n", " "))
  end
  show(failure(function() check.are.same({1, {a = 2}}, {1, {a = 2}}) check.is_nil(nil) check.near(1, 1.05, 0.1) check.matches("^a", "ab") end))
  show(failure(function() check.are.equal(1, 2) end))
  show(failure(function() check.are.same({a = 1}, {a = 2}) end))
  show(failure(function() check.has_error(function() error("boom") end, "boom") check.has_no.errors(function() end) end))
  show(failure(function()
    local s, device = spy.new(function() end), {read = function() return 1 end}
    s(1, "x")
    check.spy(s).was.called_with(1, match.is_string())
    stub(device, "read").returns(7)
    check.equal(7, device.read())
    check.spy(s).was.called(2)
  end))

  for _, v in ipairs({0, -33, 65536, 2^40, -2^40, 1.5, 1e19, 3.4028235e38, math.huge, -math.huge, "text", true,
    {1, {2, "x"}}, {temp = 21.5}, {[12345678] = "pump"}, ("x"):rep(300)}) do
    show(hex(mp.pack(v)), mp.unpack(mp.pack(v)))
  end
  show((pcall(mp.unpack, "\146\1")))
  return table.concat(lines, "\n")
end
