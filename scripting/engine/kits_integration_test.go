//go:build integration

package engine

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/hooktest"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// built runs a compiler and starts an engine with the module that it has written.
func built(t *testing.T, cmd *exec.Cmd, module string) *rig {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	binary, err := os.ReadFile(module)
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, map[string]string{"p.wasm": string(binary)})
	if err := r.Problem("p.wasm"); err != nil {
		t.Fatal(err)
	}
	return r
}

// fromC builds a module with the header.
func fromC(t *testing.T, source string, flags ...string) *rig {
	t.Helper()
	module := filepath.Join(t.TempDir(), "p.wasm")
	cmd := exec.Command("clang", append(flags, "-Wall", "-Werror", "-I../../scripts/wasm", "-o", module, "-xc", "-")...)
	cmd.Stdin = strings.NewReader(source)
	return built(t, cmd, module)
}

func publishPayload(r *rig, topic, payload string) (hook.Verdict, string) {
	v, mod := (*Hooks)(r.Engine).AuthOnPublish(context.Background(), &hook.Publish{Client: alice5, Message: &mqtt.Message{Topic: topic, Payload: []byte(payload)}})
	if mod == nil || mod.Payload == nil {
		return v, ""
	}
	return v, string(*mod.Payload)
}

// TestIntegration_CHeaderWithLibc: arguments never overwrite the heap of a C library, whichever of its functions the
// module uses, and whether its first allocation comes before or after the buffer has grown.
func TestIntegration_CHeaderWithLibc(t *testing.T) {
	t.Parallel()
	const body = `
		LUNEMQ_TOPIC_FILTERS("a", "1/#")
		static unsigned *volatile table;
		LUNEMQ_HOOK(auth_on_publish) lunemq_answer auth_on_publish(const lunemq_auth_on_publish *m) {
		  if (!table) table = ALLOCATE;
		  for (int i = 0; i < 100000; i += 16) if (table[i]) return LUNEMQ_REFUSE;
		  for (uint32_t i = 0; i < m->payload.length; i += 16) if (m->payload.at[i] != 'x') return LUNEMQ_REFUSE;
		  return LUNEMQ_ACCEPT;
		}`
	const libc, header = "#include <stdlib.h>\n#include <string.h>\n", "#include \"lunemq.h\"\n"
	wasi := []string{"--target=wasm32-wasi", "-mexec-model=reactor"}
	for _, c := range []struct {
		includes, allocate string
		flags              []string
	}{
		{libc + header, "calloc(100000, 4)", append(wasi, "-O2")},
		{libc + header, "memset(malloc(400000), 0, 400000)", append(wasi, "-O0")},
		{header + libc, "memset(malloc(400000), 0, 400000)", append(wasi, "-O2", "-fno-builtin")},
		{header + "static unsigned own[100000];\n", "own", append(wasi, "-O2")},
		{header + "static unsigned own[100000];\n", "own", []string{"--target=wasm32", "-O2", "-nostdlib", "-Wl,--no-entry", "-Wl,--allow-undefined"}},
	} {
		r := fromC(t, c.includes+"#define ALLOCATE "+c.allocate+body, c.flags...)
		for _, size := range []int{5000, 1, 100_000, 1} {
			if v, _ := publishPayload(r, "1/a", strings.Repeat("x", size)); v.Decision != hook.OK {
				t.Errorf("%s %v, %d bytes: got %+v", c.allocate, c.flags, size, v)
			}
		}
		if v, _ := publishPayload(r, "b", ""); v.Decision != hook.Next {
			t.Errorf("outside the topic filters: got %+v", v)
		}
	}
}

// TestIntegration_TrapHasNoWrongLine: the offsets of DWARF are not those of the module that counts instructions.
func TestIntegration_TrapHasNoWrongLine(t *testing.T) {
	t.Parallel()
	source := "#include \"lunemq.h\"\n__attribute__((noinline)) static void fails(void) { __builtin_trap(); }\n" +
		"LUNEMQ_HOOK(auth_on_publish) lunemq_answer auth_on_publish(const lunemq_auth_on_publish *m) { fails(); return 0; }\n" +
		"volatile int n;\nLUNEMQ_HOOK(other) void other(void) {\n" + strings.Repeat("n++;\n", 200) + "}\n"
	r := fromC(t, source, "--target=wasm32", "-g", "-O0", "-nostdlib", "-Wl,--no-entry")
	publishPayload(r, "a", "")
	r.logged("auth_on_publish failed: unreachable", "fails()")
	if line := regexp.MustCompile(`(stdin>|\.h):\d+`).FindString(r.log.String()); line != "" {
		t.Errorf("the trace names %s:\n%s", line, r.log.String())
	}
}

// rustDir has the Rust with the target wasm32-unknown-unknown that .ci/run installs. Without it, the one on PATH is used.
const rustDir = "/opt/conda-forge-rust/bin"

func TestIntegration_RustKit(t *testing.T) {
	t.Parallel()
	target := t.TempDir()
	cmd := exec.Command("sh", "-c", "PATH="+rustDir+":$PATH exec cargo build --offline --locked --target wasm32-unknown-unknown")
	cmd.Dir, cmd.Env = "testdata/rustkit", append(os.Environ(), "CARGO_TARGET_DIR="+target, "RUSTFLAGS=-D warnings")
	r := built(t, cmd, filepath.Join(target, "wasm32-unknown-unknown/debug/rustkit.wasm"))
	ctx, h := context.Background(), (*Hooks)(r.Engine)
	expect := func(got any, want string) {
		t.Helper()
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	for version, want := range map[mqtt.Version]string{mqtt.V311: `None Some(true) None`, mqtt.V5: `Some(true) None Some(4294967295)`} {
		v, reg := h.AuthOnRegister(ctx, &hook.Register{Client: hooktest.Client(version), Password: []byte("pw"), CleanStart: true, Properties: hooktest.Properties()})
		if reg == nil {
			t.Fatalf("got %+v", v)
		}
		expect([]any{reg.Key.Mountpoint, reg.Key.ClientID, *reg.MaxOnlineMessages, *reg.UpgradeQoS, *reg.Username}, `[ new -1 false 192.0.2.1 Some("pw") `+want+"]")
	}
	c := hooktest.Client(mqtt.V5)
	_, pub := h.AuthOnPublish(ctx, &hook.Publish{Client: c, Message: hooktest.Message()})
	expect([]any{string(*pub.Payload), *pub.Retain}, "[hiv1v2v3 false]")
	_, sub := h.AuthOnSubscribe(ctx, &hook.Subscribe{Client: c, Topics: hooktest.Topics()[:2]})
	expect([]any{sub.Topics[0].Filter, sub.Topics[1].Filter, int(sub.Topics[1].Subscription.QoS)}, "[a/y/x $share/g/b/x 2]")
	_, filters := h.OnUnsubscribe(ctx, &hook.Unsubscribe{Client: c, Filters: []string{"a", "b"}})
	expect(filters, "[b a]")

	v, _ := publishPayload(r, "other", "")
	expect(v.Decision == hook.Next, "true")
	r.logged("cancelled true false", "timer 7 true true false") // the panic may discard the instance that has the timer
	source, _ := os.ReadFile("testdata/rustkit/src/lib.rs")
	before, _, _ := strings.Cut(string(source), "on purpose")
	v, _ = publishPayload(r, "panic", "")
	expect(v.Reason, fmt.Sprintf("script p.wasm failed in auth_on_publish_m5: auth_on_publish failed: unreachable: panic: src/lib.rs:%d: on purpose", 1+strings.Count(before, "\n")))
	for _, payload := range []string{"", strings.Repeat("x", 100_000)} {
		if v, got := publishPayload(r, "a", payload); got != payload || v.Decision != hook.OK {
			t.Errorf("after the panic: got %d bytes, %+v", len(got), v)
		}
	}
	h.OnMessageAcked(&hook.Ack{Client: c, Message: hooktest.Message(), QoS: 1})
	r.logged("acked [true, false, true, true, true, true]")
}
