//go:build integration

package scripts

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// wasmRig is a broker with the examples of plugins in WebAssembly.
type wasmRig struct {
	*e2etest.Process
	t   *testing.T
	lua string // folder of scripts
}

// build builds first.wasm from Go, or no_retain.wasm from C, after a change of the source: the text old
// becomes new.
func (p *wasmRig) build(name, old, new string) {
	p.t.Helper()
	source := map[string]string{"first.wasm": e2etest.Path("scripts/examples/wasm/first/main.go"), "no_retain.wasm": e2etest.Path("scripts/examples/wasm/no_retain.c")}[name]
	text, err := os.ReadFile(source)
	if err != nil || !strings.Contains(string(text), old) {
		p.t.Fatalf("%s has no %q: %v", source, old, err)
	}
	changed := filepath.Join(p.t.TempDir(), filepath.Base(source))
	if err := os.WriteFile(changed, []byte(strings.Replace(string(text), old, new, 1)), 0o644); err != nil {
		p.t.Fatal(err)
	}
	built := changed + ".wasm"
	cmd := exec.Command(e2etest.Tool(p.t, "clang"), "--target=wasm32", "-O2", "-Wall", "-Wextra", "-Werror", "-nostdlib", "-Wl,--no-entry", "-I", e2etest.Path("scripts/wasm"), "-o", built, changed)
	if name == "first.wasm" {
		original, _ := filepath.Abs(source)
		overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{original: changed}})
		if err := os.WriteFile(changed+".json", overlay, 0o644); err != nil {
			p.t.Fatal(err)
		}
		cmd = exec.Command("go", "-C", filepath.Dir(source), "build", "-buildmode=c-shared", "-overlay", changed+".json", "-o", built)
		cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("%v: %s", err, out)
	}
	if err := os.Rename(built, filepath.Join(p.lua, name)); err != nil {
		p.t.Fatal(err)
	}
}

// until calls do until the log has a text n times.
func (p *wasmRig) until(text string, n int, do func()) {
	p.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); strings.Count(p.Log.String(), text) < n; <-time.After(20 * time.Millisecond) {
		if do(); time.Now().After(deadline) {
			p.t.Fatalf("no %q in the log:\n%s", text, p.Log)
		}
	}
}

func (p *wasmRig) command(words ...string) string {
	out, _ := exec.Command(e2etest.Binary(p.t, "lunemq-admin"), append([]string{"--socket", p.Dir + "/admin.sock"}, words...)...).CombinedOutput()
	return string(out)
}

func (p *wasmRig) send(args ...string) string {
	args = append([]string{"-h", "127.0.0.1", "-p", p.Port("tcp.default"), "-V", "5", "-q", "1", "-m", "x", "-i", "door"}, args...)
	out, _ := exec.Command(e2etest.Tool(p.t, "mosquitto_pub"), args...).CombinedOutput()
	return string(out)
}

// publish publishes a message, which is permitted, or refused by a module.
func (p *wasmRig) publish(refusedBy string, args ...string) {
	p.t.Helper()
	out := p.send(args...)
	if strings.Contains(out, "failed") != (refusedBy != "") {
		p.t.Errorf("mosquitto_pub %s prints %q, refused by %q", args, out, refusedBy)
	}
	if refusedBy != "" {
		if out := p.command("explain", "last"); !strings.Contains(out, refusedBy) {
			p.t.Errorf("explain last prints\n%s\nwithout %s", out, refusedBy)
		}
	}
}

// TestAcceptance_Wasm builds the examples in Go and C, uses them in a broker, changes them while it
// runs, and breaks them on purpose.
func TestAcceptance_Wasm(t *testing.T) {
	dir := t.TempDir()
	p := &wasmRig{t: t, lua: filepath.Join(dir, "lua")}
	if err := os.MkdirAll(p.lua, 0o755); err != nil {
		t.Fatal(err)
	}
	p.build("first.wasm", "", "")
	p.build("no_retain.wasm", "", "")
	p.Process = e2etest.StartProcess(t, dir, "plugins.lua=on")
	nothing := func() {}

	p.publish("first.wasm", "-t", "forbidden/door")
	p.publish("", "-t", "news/door")
	p.publish("", "-r", "-t", "news/door")
	p.publish("", "-r", "-t", "status/door")
	p.publish("no_retain.wasm", "-r", "-t", "status/window")
	if out := p.command("retain", "show"); strings.Contains(out, "news/door") || !strings.Contains(out, "status/door") {
		t.Errorf("retained are\n%s", out)
	}
	p.replay()

	p.build("first.wasm", `"forbidden/"`, `"secret/"`)
	p.build("no_retain.wasm", `"status/")`, `"state/")`)
	p.until("script loaded", 4, nothing)
	p.publish("", "-t", "forbidden/door")
	p.publish("first.wasm", "-t", "secret/door")

	if err := os.WriteFile(filepath.Join(p.lua, "first.wasm"), []byte("\x00asm\x01\x00\x00\x00\x01"), 0o644); err != nil {
		t.Fatal(err)
	}
	p.until("the previous version stays active", 1, nothing)
	p.publish("first.wasm", "-t", "secret/door")
	p.build("first.wasm", `//go:wasmexport auth_on_publish`, `//go:wasmexport auth_on_publsh`)
	p.until("hook=auth_on_publsh", 1, nothing)
	p.breakOnPurpose()
}

// breakOnPurpose builds the examples with bugs and looks for their errors in the log.
func (p *wasmRig) breakOnPurpose() {
	send := func() { p.send("-t", "state/door") }
	for fault, want := range map[string]string{
		"for (;;) {}":              "executed more than 10000000 instructions (script.max_instructions)",
		"__builtin_trap();":        "auth_on_publish failed: unreachable",
		"lunemq_buffer(1u << 30);": "used more than 16777216 bytes (script.max_memory)",
	} {
		p.build("no_retain.wasm", "if (!m->retain.value) return LUNEMQ_NEXT;", fault)
		p.until(want, 1, send)
		p.publish("script no_retain.wasm failed in auth_on_publish_m5", "-t", "state/door")
	}
	if err := os.Remove(filepath.Join(p.lua, "no_retain.wasm")); err != nil {
		p.t.Fatal(err)
	}
	p.until("script unloaded", 1, func() {})
	p.build("first.wasm", "return wasm.Next", `panic("on purpose")`)
	p.until("auth_on_publish failed: unreachable: panic: on purpose", 1, send)
}

// replay records calls of a module and tests it with them, outside the broker and by script try.
func (p *wasmRig) replay() {
	events, module := filepath.Join(p.Dir, "events"), filepath.Join(p.lua, "first.wasm")
	recorded := make(chan string)
	go func() { recorded <- p.command("script", "record", "path=first.wasm", "--limit=2", "--seconds=20") }()
	for text := ""; text == ""; {
		p.send("-t", "forbidden/door")
		p.send("-t", "news/door")
		select {
		case text = <-recorded:
			if err := os.WriteFile(events, []byte(text), 0o600); err != nil {
				p.t.Fatal(err)
			}
		default:
		}
	}
	out, err := exec.Command(e2etest.Binary(p.t, "lunemq"), "script", "test", module, "--events", events).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "2 calls, passed") {
		p.t.Errorf("script test prints\n%s", out)
	}
	if out := p.command("script", "try", "path=first.wasm", "source=@"+module, "events=@"+events); !strings.Contains(out, "2 calls, passed") {
		p.t.Errorf("script try prints\n%s", out)
	}
}
