package scripts

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestScripts runs each script's Lua test with lunemq script test, as its author would.
func TestScripts(t *testing.T) {
	recipes, err := filepath.Glob(e2etest.Path("scripts/examples/*.lua"))
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, file := range recipes {
		if strings.HasSuffix(file, "_test.lua") {
			continue
		}
		n++
		out, status := e2etest.Command("script", "test", file)
		if status != 0 || !strings.Contains(out, " calls, passed") || !strings.Contains(out, " lines ran (") {
			t.Errorf("%s: status %d\n%s", file, status, out)
		}
	}
	if n < 10 {
		t.Errorf("there are %d recipes", n)
	}
}

func TestScript_Usage(t *testing.T) {
	for _, args := range [][]string{{"script"}, {"script", "test"}, {"script", "test", "a.lua", "b.lua"}, {"script", "test", "--x"}, {"script", "run", "a.lua"}} {
		if out, status := e2etest.Command(args...); status != 2 || !strings.Contains(out, "usage: lunemq script") {
			t.Errorf("%v: status %d\n%s", args, status, out)
		}
	}
	if out, status := e2etest.Command("script", "test", "/nowhere.lua"); status != 1 || !strings.Contains(out, "/nowhere.lua") {
		t.Errorf("status %d\n%s", status, out)
	}
}

var rewriteStubs = flag.Bool("rewrite-stubs", false, "write the files of lunemq script stubs anew")

// TestStubs: the files for authors of scripts agree with the catalogues.
func TestStubs(t *testing.T) {
	for file, what := range map[string]struct{ words, want string }{
		e2etest.Path("scripts/stubs/lunemq.lua"):       {"stubs", "---@class lunemq.auth_on_publish_m5 redis.cmd( kv.insert( ---@field on_deliver_m5?"},
		e2etest.Path("scripts/wasm/lunemq.h"):          {"stubs c", "lunemq_auth_on_publish_modifiers; lunemq_on_client_gone;"},
		e2etest.Path("scripts/wasm/rust/src/hooks.rs"): {"stubs rust", "AuthOnPublishModifiers OnMessageAcked"},
		e2etest.Path("scripts/wasm/hooks.go"):          {"stubs go", "AuthOnPublishModifiers OnClientGone"},
	} {
		out, status := e2etest.Command(append([]string{"script"}, strings.Fields(what.words)...)...)
		if status != 0 {
			t.Fatal(out)
		}
		if *rewriteStubs {
			if err := os.WriteFile(file, []byte(out), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		text, err := os.ReadFile(file)
		if err != nil || string(text) != out {
			t.Errorf("%s is stale (%v): go test ./cmd/e2e/scripts -run Stubs -rewrite-stubs", file, err)
		}
		for want := range strings.FieldsSeq(what.want) {
			if !strings.Contains(out, want) {
				t.Errorf("%s lacks %q", file, want)
			}
		}
	}
}
