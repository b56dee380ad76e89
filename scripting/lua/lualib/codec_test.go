package lualib

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/vmihailenco/msgpack/v5"
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
)

// codecPrelude has the helpers of the chunks below. vectors is testdata/codecs/vectors.json.
const codecPrelude = `local function bytes(hex) return (hex:gsub("%x%x", function(h) return string.char(tonumber(h, 16)) end)) end ` +
	`local function vector(name) return crypto.base64_decode(json.decode(vectors).data[name]) end ` +
	`local function rejects(want, v, why) assert(not v and why and why:find(want, 1, true), "want " .. want .. ", got " .. tostring(why)) end `

// codec runs a chunk that has the files of testdata/codecs and the global input. It returns the global output.
func codec(t *testing.T, chunk, input string) (output string, err error) {
	t.Helper()
	p, err := sandbox.Compile("chunk", codecPrelude+chunk)
	if err != nil {
		t.Fatal(err)
	}
	files := &Files{Read: func(name string) (string, error) {
		text, err := os.ReadFile(filepath.Join("testdata/codecs", name))
		return string(text), err
	}}
	vectors, _ := files.Read("vectors.json")
	s := sandbox.New(sandbox.Options{})
	defer s.Close()
	newRig(t).OpenWith(s, "chunk", resources.Detached("chunk").NewPort(), files)
	s.SetGlobal("vectors", lua.LString(vectors))
	s.SetGlobal("input", lua.LString(input))
	err = s.Load(context.Background(), sandbox.Limits{Instructions: 10_000_000, Memory: 16 << 20}, p)
	return lua.LVAsString(s.Global("output")), err
}

func codecPasses(t *testing.T, chunk, input string) string {
	t.Helper()
	output, err := codec(t, chunk, input)
	if err != nil {
		t.Errorf("%v\n%.300s", err, chunk)
	}
	return output
}

// codecFails checks that each line raises an error with the text after its "--".
func codecFails(t *testing.T, prefix, lines string) {
	t.Helper()
	for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		_, want, _ := strings.Cut(line, "-- ")
		if _, err := codec(t, prefix+" "+line, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot  %v\nwant %s", line, err, want)
		}
	}
}

// codecExceeds checks that a chunk exceeds a limit of the call.
func codecExceeds(t *testing.T, chunk, input string) {
	t.Helper()
	_, err := codec(t, chunk, input)
	if _, ok := errors.AsType[*sandbox.LimitError](err); !ok {
		t.Errorf("got %v, want an exceeded limit:\n%s", err, chunk)
	}
}

func TestCodecs_ReadWhatNpmWrites(t *testing.T) {
	codecPasses(t, `
		for name, library in pairs{["cbor-x"] = cbor, ["cbor-x records"] = cbor, msgpackr = msgpack, ["msgpackr records"] = msgpack} do
			local v = assert(library.decode(vector(name)))
			assert(v.text == "é" and v.yes == true and v.small == 100 and v.negative == -129 and v.large == 2^32 and v.fraction == 21.5, name)
			assert(v.none == nil and v.missing == nil and v.exact == 2^63 and v.bytes == "\0\255" and v.map[1] == "one", name)
			assert(v.date == 1700000000.123, name .. " " .. tostring(v.date))
			assert(#v.rows == 2 and v.rows[1].id == 64 and v.rows[2].name == "b", name)
			v = library.decode(vector(name), {exact = true})
			assert(v.none == json.null and v.missing == json.null and tostring(v.exact) == "9223372036854775809", name)
			local again = library.decode(library.encode(v), {exact = true})
			assert(again.none == json.null and again.exact == v.exact and again.bytes == v.bytes and library.encode(again.empty) == library.encode(v.empty), name)
			assert(library.encode(v.empty) ~= library.encode({}), name)
		end`, "")
}

// Spec: RFC 8949 Appendix A and F.
func TestCBOR_RFCExamples(t *testing.T) {
	codecPasses(t, `
		for hex, want in pairs{["1b000000e8d4a51000"] = 1e12, ["3903e7"] = -1000, c249010000000000000000 = 2^64, ["3bffffffffffffffff"] = -2^64,
			c349010000000000000000 = -2^64, f93e00 = 1.5, f97bff = 65504, f90001 = 2^-24, f9c400 = -4, f97c00 = math.huge, fa47c35000 = 100000,
			fb3ff199999999999a = 1.1, f4 = false, c11a514b67b0 = 1363896240, ["5f42010243030405ff"] = "\1\2\3\4\5", ["7f657374726561646d696e67ff"] = "streaming"} do
			assert(cbor.decode(bytes(hex)) == want, hex)
		end
		for hex, want in pairs{["9f018202039f0405ffff"] = "8301820203820405", bf61610161629f0203ffff = "a26161016162820203", a201020304 = "8302f604",
			d74401020304 = "d76401020304", ["9fff"] = "80", a0 = "a0", f98000 = "fa80000000", a11bffffffffffffffff01 = "a174" .. crypto.hex("18446744073709551615") .. "01",
			d9dffe8319e000816161d9e0008101 = "a1616101"} do
			assert(crypto.hex(cbor.encode(assert(cbor.decode(bytes(hex))))) == want, hex)
		end
		for hex in ("18 1b01020304050607 41 5affffffff00 81 a20102 c0 5f4100 9f0102 bf000000ff 1c 5d 7e fe f800 5f00ff 5f5f4100ffff 7f4100ff ff 81ff 1f 3f df " ..
			"0000 61ff a1f600 a1f97e0000 a18000 c200 d9dfff80 d9dfff8319e0008001 d9dfff821b00000000ffffffff80"):gmatch("%S+") do
			rejects("cbor: ", cbor.decode(bytes(hex)))
		end
		assert(crypto.hex(cbor.encode{cbor.bytes("a"), cbor.tag(32, "u"), "\255"}) == "834161d820617541ff")`, "")
}

func TestMsgpack_Extensions(t *testing.T) {
	codecPasses(t, `
		assert(msgpack.decode(bytes"d6ff00000001") == 1 and msgpack.decode(bytes"c70cff1dcd6500fffffffffffffffe") == -1.5)
		for hex in ("d40561 c70305616263 c70005 d880" .. ("61"):rep(16) .. " c8010005" .. ("61"):rep(256)):gmatch("%S+") do
			assert(msgpack.encode(msgpack.decode(bytes(hex))) == bytes(hex), hex)
		end
		assert(crypto.hex(msgpack.encode{msgpack.bytes("a"), msgpack.ext(-2, "b"), "\255"}) == "93c40161d4fe62c401ff")
		for hex in ("c1 a1 91 81a161 cd00 d4ff00 d7ffffffffff00000000 c7 0000 81c000 d4724000 d4724091a161"):gmatch("%S+") do
			rejects("msgpack: ", msgpack.decode(bytes(hex)))
		end`, "")
}

// randomValue returns a value with numbers and lengths at the boundaries of the formats.
func randomValue(r *rand.Rand, depth int) any {
	length := []int{0, 1, 15, 16, 23, 24, 31, 32, 255, 256}[r.IntN(10)]
	switch r.IntN(8 - 2*min(depth/2, 1)) {
	case 0:
		return nil
	case 1:
		return r.IntN(2) == 0
	case 2:
		return uint64(1)<<r.IntN(65) - uint64(r.IntN(2))
	case 3:
		return -1<<r.IntN(63) - r.Int64N(2)
	case 4:
		return []float64{0.1, 1.5, -1e300, math.Inf(1)}[r.IntN(4)]
	case 5:
		return strings.Repeat("é", length/2) + "x"[:length%2]
	case 6:
		list := []any{}
		for range length % 40 {
			list = append(list, randomValue(r, depth+1))
		}
		return list
	}
	members := map[string]any{}
	for i := range length % 40 {
		members[fmt.Sprint("k", i)] = randomValue(r, depth+1)
	}
	return members
}

// TestCodecs_AgreeWithOtherLibraries: what another library writes is decoded and encoded again without a change.
func TestCodecs_AgreeWithOtherLibraries(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for name, other := range map[string]struct {
		marshal   func(any) ([]byte, error)
		unmarshal func([]byte, any) error
	}{"cbor": {cbor.Marshal, cbor.Unmarshal}, "msgpack": {msgpack.Marshal, msgpack.Unmarshal}} {
		values := []any{strings.Repeat("x", 65536), make([]any, 65536)}
		for range 200 {
			values = append(values, randomValue(r, 0))
		}
		data, err := other.marshal(values)
		if err != nil {
			t.Fatal(err)
		}
		var got, want []any
		again := codecPasses(t, "output = "+name+".encode(assert("+name+".decode(input, {exact = true})))", string(data))
		if err := errors.Join(other.unmarshal(data, &want), other.unmarshal([]byte(again), &got)); err != nil || len(got) != len(want) {
			t.Fatal(name, err, len(got))
		}
		for i := range want {
			if !sameValue(got[i], want[i]) {
				t.Errorf("%s: got %.200v, want %.200v", name, got[i], want[i])
			}
		}
	}
}

// sameValue compares decoded values, in which equal numbers may have different types.
func sameValue(a, b any) bool {
	x, y := reflect.ValueOf(a), reflect.ValueOf(b)
	if x.Kind() != reflect.Map || y.Kind() != reflect.Map {
		return (x.Kind() == reflect.String) == (y.Kind() == reflect.String) && fmt.Sprint(a) == fmt.Sprint(b)
	}
	for k, v := range x.Seq2() {
		if w := y.MapIndex(k); !w.IsValid() || !sameValue(v.Interface(), w.Interface()) {
			return false
		}
	}
	return x.Len() == y.Len()
}

func TestCodecs_HostileInput(t *testing.T) {
	for chunk, head := range map[string]string{
		`rejects("truncated", cbor.decode(input))`:        "9bffffffffffffffff",
		`rejects("truncated", cbor.decode(input:sub(1)))`: "5b7fffffffffffffff",
		`rejects("truncated", msgpack.decode(input))`:     "dfffffffff",
		// Each level claims nearly all bytes that are left.
		`rejects("nested", cbor.decode(input))`:             strings.Repeat("9a000f0000", 100),
		`rejects("nested", msgpack.decode(input))`:          strings.Repeat("dd000f0000", 100),
		`rejects("nested", cbor.decode(("\198"):rep(1e6)))`: "",
		`rejects("bignum", cbor.decode(input))`:             "c25a000f0000",
	} {
		start, _ := hex.DecodeString(head)
		codecPasses(t, chunk, string(start)+strings.Repeat("\x00", 1<<20))
	}
	codecExceeds(t, `cbor.decode(input)`, "\x9f"+strings.Repeat("\xa0", 1<<20))
	codecExceeds(t, `msgpack.decode(input)`, "\xdd\x00\x10\x00\x00"+strings.Repeat("\x90", 1<<20))
	codecExceeds(t, `while true do cbor.decode(input) end`, "\x7f"+strings.Repeat("\x60", 1<<20))
	codecExceeds(t, `local t = {1} for i = 1, 50 do t = {t, t} end msgpack.encode(t)`, "")
	codecFails(t, "", `
		local t = {} t.t = t cbor.encode(t) -- contain themselves
		msgpack.encode{print} -- a function cannot be encoded
		cbor.encode{[{}] = 1} -- a key is a table
		cbor.encode(cbor.tag(-1, 1)) -- not a whole number from 0
		msgpack.encode(msgpack.ext(128, "")) -- from -128 to 127`)
}

// TestCodecs_Mutations: no change of one byte, and no truncation, makes a decoder raise an error.
func TestCodecs_Mutations(t *testing.T) {
	const chunk = `local Reading = protobuf.type("plant.proto", "plant.Reading")
		local decode = ({c = cbor.decode, m = msgpack.decode, p = function(s) return protobuf.decode(Reading, s) end})[input:sub(1, 1)]
		local data = vector(input:sub(1, -2))
		for i = 1, #data do
			decode(data:sub(1, i))
			decode(data:sub(1, i - 1) .. input:sub(-1) .. data:sub(i + 1))
		end`
	for _, name := range []string{"cbor-x records", "msgpackr records", "protobufjs"} {
		for _, b := range []byte{0, 0x1b, 0x40, 0x7f, 0x9f, 0xc2, 0xd4, 0xff} {
			codecPasses(t, chunk, name+string([]byte{b}))
		}
	}
}

const withReading = `local Reading = protobuf.type("plant.proto", "plant.Reading") `

func TestProtobuf(t *testing.T) {
	codecPasses(t, withReading+`
		local v = assert(protobuf.decode(Reading, vector"protobufjs", {exact = true}))
		assert(v.device == "d1" and v.temp == 21.5 and v.load == 0.25 and v.offset == -1 and v.crc == 4294967295 and v.on and v.raw == "\0\255")
		assert(tostring(v.drift) == "-9007199254740993" and tostring(v.serial) == "18446744073709551615" and v.state == "FAULT")
		assert(v.samples[2] == 300 and v.counters.a == 5 and v.site.id == "s" and v.site.floor == nil and v.time.seconds == 1700000000)
		assert(v.battery == nil and v.wire == nil and v.radio == 0)
		local empty = v.parts[1]
		assert(empty.temp == 0 and empty.device == "" and empty.state == "OK" and empty.on == false and #empty.samples == 0 and empty.site == nil)
		local data = protobuf.encode(Reading, v)
		for i = 1, 20 do assert(protobuf.encode(Reading, protobuf.decode(Reading, data, {exact = true})) == data) end
		assert(protobuf.decode(Reading, data).serial == 2^64)
		assert(protobuf.encode(Reading, {serial = "18446744073709551615", state = 5, site = json.null}) == bytes"30ffffffffffffffffff015005")
		assert(protobuf.decode(Reading, bytes"5005f80701").state == 5)
		rejects("required field", protobuf.decode(Reading, bytes"6a00"))
		rejects("UTF-8", protobuf.decode(Reading, bytes"0a01ff"))
		rejects("plant.Reading", protobuf.decode(Reading, bytes"0affffffff07"))
		rejects("nested", protobuf.decode(Reading, ("\251\7"):rep(1e5)))
		local deep = ""
		for i = 1, 100 do deep = "\146\1" .. string.char(#deep % 128 + 128, math.floor(#deep / 128)) .. deep end
		rejects("nested", protobuf.decode(Reading, deep))
		rejects("nested", protobuf.decode(protobuf.type("plant.proto", "plant.Site"), ("\27"):rep(1e4) .. ("\28"):rep(1e4)))`, "")
	codecExceeds(t, withReading+`protobuf.decode(Reading, input)`, strings.Repeat("\x92\x01\x00", 300_000))
	codecExceeds(t, withReading+`protobuf.decode(Reading, input)`, "\x5a\x80\x80\x40"+strings.Repeat("\x01", 1<<20))
	codecFails(t, withReading, `
		protobuf.encode(Reading, {tmep = 1}) -- plant.Reading has no field "tmep"
		protobuf.encode(Reading, {offset = 2^31}) -- plant.Reading.offset: want a whole number from -2147483648 to 2147483647
		protobuf.encode(Reading, {crc = -1}) -- got -1
		protobuf.encode(Reading, {offset = 1.5}) -- got 1.5
		protobuf.encode(Reading, {state = "BROKEN"}) -- has no value "BROKEN"
		protobuf.encode(Reading, {wire = "a", radio = 1}) -- more than one of its fields
		protobuf.encode(Reading, {samples = {a = 1}}) -- want an array
		protobuf.encode(Reading, {site = {}}) -- required field
		local t = {} t.parts = {t} protobuf.encode(Reading, t) -- contain themselves
		protobuf.decode("plant.Reading", "") -- want a result of protobuf.type
		protobuf.type("plant.proto", "Reading") -- such as plant.Reading
		protobuf.type("vectors.js", "a") -- vectors.js:4:1: syntax error
		protobuf.type("none.proto", "a") -- none.proto`)
}

func TestJSONSchema(t *testing.T) {
	codecPasses(t, `
		local s = jsonschema.load("reading.json")
		assert(jsonschema.validate(s, '{"temp": 19.99, "site": {"id": "a"}, "tags": []}'))
		assert(jsonschema.validate(s, {temp = 19.99, site = {id = "a"}}))
		rejects("at '/temp': maximum", jsonschema.validate(s, '{"temp": 200, "site": {"id": "a"}}'))
		rejects("at '/temp': multipleOf", jsonschema.validate(s, '{"temp": 1.001}'))
		rejects("at '/site/id': got number, want string", jsonschema.validate(s, {temp = 1, site = {id = 1}}))
		rejects("missing property 'temp'", jsonschema.validate(s, '{}'))
		rejects("invalid JSON", jsonschema.validate(s, '{"temp": 1} x'))
		rejects("invalid JSON", jsonschema.validate(s, ''))
		rejects("nested", jsonschema.validate(s, ("["):rep(1e6)))
		rejects("out of range", jsonschema.validate(s, '{"temp": 1e999999999}'))
		rejects("too large to say where", jsonschema.validate(s, '{"temp": 1, "tags": [' .. ("1,"):rep(1e4) .. '1]}'))
		rejects("no number", jsonschema.validate(s, {temp = 0/0}))
		assert(jsonschema.validate(jsonschema.compile('{"const": 9007199254740993}'), '9007199254740993'))
		assert(not jsonschema.validate(jsonschema.compile('{"const": 9007199254740993}'), '9007199254740992'))
		assert(jsonschema.validate(jsonschema.compile('{"format": "ipv4"}'), '"x"'))
		rejects("ipv4", jsonschema.validate(jsonschema.compile('{"format": "ipv4"}', {assert_format = true}), '"x"'))
		rejects("ipv4", jsonschema.validate(jsonschema.compile('{"$schema": "http://json-schema.org/draft-07/schema#", "format": "ipv4"}'), '"x"'))
		assert(jsonschema.validate(jsonschema.compile('{"$id": "https://example.org/a", "$ref": "file:///common/site.json"}'), {id = "a"}))
		assert(jsonschema.compile('true') == jsonschema.compile('true'))`, "")
	codecFails(t, "", `
		jsonschema.compile('{"$ref": "http://127.0.0.1:1/a.json"}') -- remote references are not fetched
		jsonschema.compile('{"$schema": "https://example.org/meta"}') -- remote references are not fetched
		jsonschema.compile('{"pattern": "(?=a)"}') -- unsupported Perl syntax
		jsonschema.compile('{"type": "text"}') -- at '/type'
		jsonschema.load("none.json") -- none.json
		for i = 1, 200 do jsonschema.compile('{"const": ' .. i .. '}' .. (" "):rep(2e4)) end -- instructions
		jsonschema.validate({}, "1") -- want a result of jsonschema.load`)
	// These take 2^60 steps without a budget.
	for _, schema := range []string{
		`{"anyOf": [{"items": {"$ref": "#"}, "minItems": 0, "type": "array"}, {"items": {"$ref": "#"}, "type": "array"}]}`,
		`{"$ref": "urn:b", "$defs": {"x": {"$dynamicAnchor": "n", "anyOf": [{"type": "array", "items": {"$ref": "urn:b"}}, {"type": "array", "items": {"$ref": "urn:b"}}]},
			"b": {"$id": "urn:b", "$dynamicRef": "#n", "$defs": {"n": {"$dynamicAnchor": "n"}}}}}`,
	} {
		codecExceeds(t, `jsonschema.validate(jsonschema.compile(input), ("["):rep(60) .. "1" .. ("]"):rep(60))`, schema)
	}
}

func TestJSONSchema_MeteredKeywords(t *testing.T) {
	codecPasses(t, `
		local unique = jsonschema.compile('{"uniqueItems": true}')
		assert(jsonschema.validate(unique, '[1, -1, "1", [1], [[1]], [1, 1], {"1": 1}, ["1", 1], true, "true", null, 0, false, "", [], {}]'))
		assert(jsonschema.validate(unique, '"aa"'))
		rejects("items at 0 and 2 are equal", jsonschema.validate(unique, '[10, 2, 1.0e1]'))
		rejects("are equal", jsonschema.validate(unique, '[{"a": 1, "b": [2]}, {"b": [2.0], "a": 1}]'))
		rejects("are equal", jsonschema.validate(unique, {0.5, 0.5}))
		local many = {}
		for i = 1, 10000 do many[i] = {i} end
		assert(jsonschema.validate(unique, many))
		local enum = jsonschema.compile('{"items": {"enum": [1, "a"]}}')
		assert(jsonschema.validate(enum, '[1.0, "a"]'))
		rejects("at '/1': value must be one of", jsonschema.validate(enum, '[1, 2]'))
		local patterns, long = jsonschema.compile('{"patternProperties": {"b$": {"pattern": "^a+$"}}}'), ("a"):rep(5000)
		assert(jsonschema.validate(patterns, {[long .. "b"] = long, [long] = "x"}))
		assert(not jsonschema.validate(patterns, {[long .. "b"] = long .. "x"}))
		local regex = jsonschema.compile('{"format": "regex"}', {assert_format = true})
		assert(jsonschema.validate(regex, '"(?i)a+"') and jsonschema.validate(regex, '1'))
		rejects("missing closing", jsonschema.validate(regex, '"(a"'))
		rejects("1024 bytes", jsonschema.validate(regex, '"' .. ("a"):rep(1025) .. '"'))`, "")
	codecExceeds(t, `jsonschema.validate(jsonschema.compile('{"items": {"enum": [' .. ("true,"):rep(999) .. 'true]}}'), "[" .. ("1,"):rep(2000) .. "1]")`, "")
}

func TestVerify(t *testing.T) {
	codecPasses(t, `
		local all = json.decode(vectors)
		assert(#all.signatures == 13)
		for i, s in ipairs(all.signatures) do
			local signature = crypto.base64_decode(s.signature)
			for _, key in ipairs{s.pem, s.jwk, json.encode(s.jwk)} do
				assert(crypto.verify(s.alg, key, "signed data", signature))
			end
			rejects("signature is invalid", crypto.verify(s.alg, s.pem, "other data", signature))
			rejects("signature is invalid", crypto.verify(s.alg, s.pem, "signed data", ""))
			for _, alg in ipairs{"RS256", "PS256", "ES256", "EdDSA", "HS256", "none"} do
				assert(alg == s.alg or not crypto.verify(alg, s.pem, "signed data", signature), alg)
			end
		end
		local s = all.signatures[1]
		local function with(key) return crypto.verify("RS256", key, "signed data", crypto.base64_decode(s.signature)) end
		rejects("1024 bits", with(all.weak))
		rejects("neither PEM nor a JWK", with("secret"))
		rejects("want PUBLIC KEY", with((s.pem:gsub("PUBLIC", "PRIVATE"))))
		rejects("one of its keys", with{keys = {s.jwk}})
		rejects("is for \"PS256\"", with{kty = "RSA", n = s.jwk.n, e = s.jwk.e, alg = "PS256"})
		rejects("not for signatures", with{kty = "RSA", n = s.jwk.n, e = s.jwk.e, use = "enc"})
		rejects("invalid key material", with{kty = "EC", crv = "P-256", x = "AA", y = "AA"})
		rejects("invalid key material", with{kty = "OKP", crv = "Ed25519", x = "AA"})
		rejects("8192", with{kty = "RSA", n = ("_"):rep(4000), e = "AQAB"})`, "")
	codecExceeds(t, `local s = json.decode(vectors).signatures[11] for i = 1, 50 do crypto.verify(s.alg, s.pem, "", "") end`, "")
	codecFails(t, "", `crypto.read_key("plant.proto") -- plant.proto: the key is neither PEM nor a JWK`)
}
