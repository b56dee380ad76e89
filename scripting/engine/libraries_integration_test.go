//go:build integration

package engine

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// debianLua is the directory of Debian's libraries for Lua 5.1.
const debianLua = "/usr/share/lua/5.1"

// TestIntegration_Libraries: Debian's Penlight, luassert and lua-MessagePack give the same results in a hook as in
// Lua 5.1, also in the second call.
func TestIntegration_Libraries(t *testing.T) {
	t.Parallel()
	const module = "testdata/libraries.lua"
	want, err := exec.Command("lua5.1", "-e", `io.write(dofile("`+module+`")())`).CombinedOutput()
	if err != nil {
		t.Fatalf("lua5.1 with lua-penlight, lua-luassert and lua-messagepack: %v\n%s", err, want)
	}
	source, err := os.ReadFile(module)
	if err != nil {
		t.Fatal(err)
	}
	for _, keep := range []string{"false", "true"} {
		r := start(t, map[string]string{
			"lib/libraries.lua": string(source),
			"a.lua":             `keep_state = ` + keep + ` local run = require "lib.libraries" ` + hooked(`return true, {topic = "t", payload = run()}`),
		}, func(c *Config) { c.BundledDir = debianLua })
		for range 2 {
			v, result := (*Hooks)(r.Engine).AuthOnPublish(t.Context(), &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "t"}})
			if result == nil {
				t.Fatalf("%+v\n%s", v, r.log.String())
			}
			got := strings.Split(string(*result.Payload), "\n")
			for i, line := range strings.Split(string(want), "\n") {
				if i >= len(got) || got[i] != line {
					t.Fatalf("keep_state = %s: want the line\n%s\ngot\n%s", keep, line, strings.Join(got[min(i, len(got)):], "\n"))
				}
			}
		}
		t.Log(r.log.String())
	}
}
