package engine

import (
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

func TestDataFiles_StayInTheFolder(t *testing.T) {
	for _, source := range []string{`crypto.read_key("/etc/passwd")`, `protobuf.type("../a.proto", "M")`, `jsonschema.load("../../etc/passwd")`,
		`jsonschema.compile('{"$ref": "file:////etc/passwd"}')`, `jsonschema.compile('{"$ref": "file:///%2e%2e/a.json"}')`} {
		err := start(t, map[string]string{"a.lua": source}).Problem("a.lua")
		if err == nil || !strings.Contains(err.Error(), "not a path below") && !strings.Contains(err.Error(), "does not exist") {
			t.Errorf("%s: got %v", source, err)
		}
	}
}
