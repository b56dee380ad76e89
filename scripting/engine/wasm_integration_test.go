//go:build integration

package engine

import (
	"context"
	"crypto/x509"
	"flag"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/hooktest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

var (
	wasmCases = flag.Int("wasm.cases", 100_000, "random calls of TestAcceptance_WasmAgrees")
	wasmSeed  = flag.Uint64("wasm.seed", 1, "its seed")
)

// TestAcceptance_WasmAgrees: a script in Lua and a module in WebAssembly that do the same give the
// same decision with the same modifiers for random calls. Both answer by a checksum of all arguments,
// which therefore agree too.
func TestAcceptance_WasmAgrees(t *testing.T) { wasmAgrees(t, *wasmCases) }

// TestIntegration_GoKit is the short form of TestAcceptance_WasmAgrees, whose module is built with the kit for Go.
func TestIntegration_GoKit(t *testing.T) {
	t.Parallel()
	wasmAgrees(t, 2000)
}

func wasmAgrees(t *testing.T, calls int) {
	module := filepath.Join(t.TempDir(), "policy.wasm")
	build := exec.Command("go", "-C", "testdata/policy", "build", "-buildmode=c-shared", "-o", module)
	build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	hooks := func(file string) *Hooks {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		r := start(t, map[string]string{"policy" + filepath.Ext(file): string(text)}, patient)
		if err := r.Problem("policy" + filepath.Ext(file)); err != nil {
			t.Fatal(err)
		}
		return (*Hooks)(r.Engine)
	}
	inLua, inWasm := hooks("testdata/policy/policy.lua"), hooks(module)
	r := random{rand.New(rand.NewPCG(*wasmSeed, 0))}
	answers := map[string]int{}
	for i := range calls {
		name, call := r.call()
		v, result := call(inLua)
		want := hooktest.ShowAnswer(name, decided(v), result)
		w, result := call(inWasm)
		if got := hooktest.ShowAnswer(name, decided(w), result); got != want {
			t.Fatalf("seed %d, call %d: WebAssembly answers\n%s\nLua answers\n%s\n%s\n%s", *wasmSeed, i, got, want, w.Reason, v.Reason)
		}
		answers[name+[...]string{" next", " ok", " deny"}[v.Decision]]++
		if v.Outage != 0 {
			t.Fatalf("seed %d, call %d: %s fails: %s", *wasmSeed, i, name, v.Reason)
		}
	}
	t.Log(answers)
	if len(answers) < 16 {
		t.Error("some answers were never given")
	}
}

// decided returns a verdict without its text for operators, which names the script.
func decided(v hook.Verdict) hook.Verdict {
	v.Reason = ""
	return v
}

type random struct{ *rand.Rand }

// text returns a text that is sometimes empty.
func (r random) text() string {
	b := make([]byte, r.IntN(12))
	for i := range b {
		b[i] = byte('a' + r.IntN(26))
	}
	return string(b)
}

// bytes returns any bytes, sometimes more than the first buffer of a module holds.
func (r random) bytes() []byte {
	b := make([]byte, r.IntN(20))
	if r.IntN(1000) == 0 {
		b = make([]byte, 10_000)
	}
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func (r random) users() (list []mqtt.UserProperty) {
	for range r.IntN(3) {
		list = append(list, mqtt.UserProperty{Key: r.text(), Value: r.text()})
	}
	return list
}

func (r random) client() *hook.Client {
	c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: r.text(), ClientID: "c" + r.text()}, Version: mqtt.V311}
	if r.IntN(2) == 0 {
		c.Version = mqtt.V5
	}
	if c.HasUser = r.IntN(2) == 0; c.HasUser {
		c.Username = r.text()
	}
	if r.IntN(4) > 0 {
		c.Peer = netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(r.IntN(256))}), uint16(r.IntN(1<<16)))
	}
	if r.IntN(2) == 0 {
		c.Listener = &hook.ListenerInfo{Type: "mqtts", Addr: netip.MustParseAddrPort("[2001:db8::1]:8883"), Forward: r.IntN(2) == 0,
			Cert: &x509.Certificate{Raw: r.bytes()}}
	}
	return c
}

func (r random) properties() hook.Properties {
	if r.IntN(2) == 0 {
		return hook.Properties{}
	}
	return hook.Properties{User: r.users(), AuthMethod: r.text(), AuthData: r.bytes(), SessionExpiry: new(r.Uint32()), ReceiveMaximum: uint16(r.IntN(1 << 16)),
		MaxPacketSize: r.Uint32(), TopicAliasMax: new(uint16(r.IntN(3))), RequestResponse: new(r.IntN(2) == 0), RequestProblem: new(r.IntN(2) == 0),
		SubscriptionID: uint32(r.IntN(3))}
}

func (r random) message(c *hook.Client) *mqtt.Message {
	m := &mqtt.Message{Topic: "t/" + r.text(), Payload: r.bytes(), QoS: mqtt.QoS(r.IntN(3)), Retain: r.IntN(2) == 0}
	if c.Version == mqtt.V5 && r.IntN(2) == 0 {
		p := packet.MessageProperties{PayloadFormat: 1, HasPayloadFormat: r.IntN(2) == 0, ContentType: r.text(), HasContentType: r.IntN(2) == 0,
			ResponseTopic: "r" + r.text(), HasResponseTopic: r.IntN(2) == 0, CorrelationData: r.bytes(), HasCorrelationData: r.IntN(2) == 0,
			UserProperties: r.users()}
		m.Properties = p.Append(nil)
		m.Expires = time.Now().Add(time.Duration(1+r.IntN(1000))*time.Second - time.Second/2) // both scripts get the same number of seconds
	}
	return m
}

func (r random) topics(c *hook.Client) (list []hook.Topic) {
	for range 1 + r.IntN(3) {
		filter := "f/" + r.text()
		s := mqtt.Subscription{Filter: filter, QoS: mqtt.QoS(r.IntN(3))}
		if c.Version == mqtt.V5 {
			s.NoLocal, s.RetainAsPublished, s.RetainHandling, s.ID = r.IntN(2) == 0, r.IntN(2) == 0, mqtt.RetainHandling(r.IntN(3)), uint32(r.IntN(3))
		}
		list = append(list, hook.Topic{Filter: filter, Subscription: s})
	}
	return list
}

// call returns a random call of a deciding hook.
func (r random) call() (name string, do func(*Hooks) (hook.Verdict, any)) {
	ctx, c := context.Background(), r.client()
	switch r.IntN(6) {
	case 0:
		q := &hook.Register{Client: c, CleanStart: r.IntN(2) == 0}
		if c.Version == mqtt.V5 {
			q.Properties = r.properties()
		}
		if r.IntN(2) == 0 {
			q.Password = r.bytes()
		}
		return "auth_on_register", func(h *Hooks) (hook.Verdict, any) { v, x := h.AuthOnRegister(ctx, q); return v, x }
	case 1:
		q := &hook.Subscribe{Client: c, Topics: r.topics(c)}
		if c.Version == mqtt.V5 {
			q.Properties = r.properties()
		}
		return "auth_on_subscribe", func(h *Hooks) (hook.Verdict, any) { v, x := h.AuthOnSubscribe(ctx, q); return v, x }
	case 2:
		q := &hook.Deliver{Client: c, Message: r.message(c), QoS: mqtt.QoS(r.IntN(3)), Retain: r.IntN(2) == 0}
		return "on_deliver", func(h *Hooks) (hook.Verdict, any) { v, x := h.OnDeliver(ctx, q); return v, x }
	case 3:
		q := &hook.Unsubscribe{Client: c, Filters: []string{"f/" + r.text(), r.text()}}
		return "on_unsubscribe", func(h *Hooks) (hook.Verdict, any) { v, x := h.OnUnsubscribe(ctx, q); return v, x }
	case 4:
		c.Version = mqtt.V5
		q := &hook.Auth{Client: c, Method: "M" + r.text(), Data: r.bytes()}
		return "on_auth", func(h *Hooks) (hook.Verdict, any) { v, x := h.OnAuth(ctx, q); return v, x }
	}
	q := &hook.Publish{Client: c, Message: r.message(c)}
	if r.IntN(4) == 0 {
		q.Will, q.WillDelay = true, time.Duration(r.IntN(3))*time.Second
	}
	return "auth_on_publish", func(h *Hooks) (hook.Verdict, any) { v, x := h.AuthOnPublish(ctx, q); return v, x }
}
