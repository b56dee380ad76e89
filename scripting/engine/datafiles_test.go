package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
)

// TestDataFiles_Reload: a change of a schema, or of a file that it imports, reloads the script. A broken one keeps the
// previous version active.
func TestDataFiles_Reload(t *testing.T) {
	const inner = `syntax = "proto3"; enum E { FIRST = 0; }`
	r := start(t, map[string]string{
		"proto/m.proto": `syntax = "proto3"; import "inner.proto"; message M { E e = 1; }`, "proto/inner.proto": inner,
		"s.json": `true`,
		"a.lua": `local M, schema = protobuf.type("proto/m.proto", "M"), jsonschema.load("s.json")
			hooks = { auth_on_publish = function() return { topic = protobuf.decode(M, "").e .. "/" .. tostring(jsonschema.validate(schema, "1")) } end }`})
	await := func(want string) {
		t.Helper()
		brokertest.Eventually(t, func() bool { return strings.HasSuffix(r.publish(alice, "t"), want) })
	}
	await("FIRST/true")
	r.write("proto/inner.proto", "enum {")
	r.logged("the previous version stays active", "inner.proto:1:")
	await("FIRST/true")
	r.write("proto/inner.proto", strings.Replace(inner, "FIRST", "SECOND", 1))
	await("SECOND/true")
	r.write("s.json", "false")
	await("SECOND/false")
}

// TestDataFiles_Deploy: schemas and keys are deployed like modules.
func TestDataFiles_Deploy(t *testing.T) {
	r := start(t, map[string]string{"other.lua": refusing("other")})
	deploy := func(name, text string) error {
		_, err := r.Deploy(name, text)
		return err
	}
	expect := func(err error, want string) {
		t.Helper()
		if got := r.publish(alice, "t"); err != nil || !strings.HasSuffix(got, want) {
			t.Fatalf("got %s, %v, want %s", got, err, want)
		}
	}
	const proto = `syntax = "proto3"; enum E { FIRST = 0; } message M { E e = 1; }`
	expect(errors.Join(deploy("proto/m.proto", proto), deploy("s.json", "true"), deploy("a.lua",
		`local M, schema = protobuf.type("proto/m.proto", "M"), jsonschema.load("s.json")
		hooks = { auth_on_publish = function() return { topic = protobuf.decode(M, "").e .. "/" .. tostring(jsonschema.validate(schema, "1")) } end }`)),
		"FIRST/true")
	expect(errors.Join(deploy("proto/m.proto", strings.Replace(proto, "FIRST", "SECOND", 1)), deploy("s.json", "false")), "SECOND/false")
	for want, err := range map[string]error{
		"a.lua requires proto/m.proto": deploy("proto/m.proto", "enum {"),
		"b.json is not valid JSON":     deploy("b.json", "{"),
		"k.pem contains a private key": deploy("k.pem", "-----BEGIN EC PRIVATE KEY-----"),
		"k.jwk contains a private key": deploy("k.jwk", `{"kty": "OKP", "d": "AA"}`),
		"a.lua requires s.json":        r.Undeploy("s.json"),
		`"../s.json" is not a valid`:   deploy("../s.json", "true"),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	expect(r.Revert("s.json"), "SECOND/true")
}

func TestDataFiles_StayInTheFolder(t *testing.T) {
	for _, source := range []string{`crypto.read_key("/etc/passwd")`, `protobuf.type("../a.proto", "M")`, `jsonschema.load("../../etc/passwd")`,
		`jsonschema.compile('{"$ref": "file:////etc/passwd"}')`, `jsonschema.compile('{"$ref": "file:///%2e%2e/a.json"}')`} {
		err := start(t, map[string]string{"a.lua": source}).Problem("a.lua")
		if err == nil || !strings.Contains(err.Error(), "not a path below") && !strings.Contains(err.Error(), "does not exist") {
			t.Errorf("%s: got %v", source, err)
		}
	}
}
