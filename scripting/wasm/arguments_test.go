package wasm

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"reflect"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/hooktest"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// newInstance returns an instance of a module with one hook.
func newInstance(t *testing.T, m wasmtest.Module) *Instance {
	t.Helper()
	c, err := Compile("a.wasm", m.Bytes(), Options{Hooks: []string{"auth_on_publish"}})
	if err != nil {
		t.Fatal(err)
	}
	in, err := c.New(sandbox.Limits{Instructions: 1e6, Memory: 16 << 20}, Host{Print: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(in.Close)
	return in
}

// TestArguments: the records that a module gets have what Lua's tables have, for all hooks.
func TestArguments(t *testing.T) {
	c := comparison{t: t, in: newInstance(t, wasmtest.Module{}), calls: new(int)}
	for _, call := range hooktest.Calls() {
		if name := call.Name; name != "change_config" {
			c.name = &name
			call.Do(c)
		}
	}
	if *c.calls < 20 {
		t.Errorf("%d hooks were compared", *c.calls)
	}
}

// comparison implements all hooks of scripts. It compares the arguments in the memory of a module with
// those of an event.
type comparison struct {
	t     *testing.T
	in    *Instance
	calls *int
	name  *string
}

func (c comparison) compare(fill func(*schema.Values)) {
	h := layout.Of(*c.name)
	fill(&c.in.values)
	c.in.Begin(context.Background(), sandbox.Limits{Memory: 16 << 20})
	at, err := c.in.write(h)
	if err != nil {
		c.t.Fatal(err)
	}
	*c.calls++
	got, want := object(c.in.memory.bytes, at, h.Arguments), luaconv.Event(h.Hook, &c.in.values)
	for _, f := range h.Hook.Arguments.Members {
		if f.LuaOnly {
			delete(want, f.Name)
		}
	}
	if !reflect.DeepEqual(got, want) {
		c.t.Errorf("%s: got\n%s\nwant\n%s", h.Name, hooktest.Show(h.Name, got), hooktest.Show(h.Name, want))
	}
}

func object(m []byte, at uint32, cells []layout.Cell) map[string]any {
	fields := map[string]any{}
	for i := range cells {
		if v := cellValue(m, at+uint32(i*layout.CellSize), &cells[i]); v != nil && cells[i].Field != nil {
			fields[cells[i].Name] = v
		}
	}
	return fields
}

func cellValue(m []byte, at uint32, c *layout.Cell) any {
	first, second := binary.LittleEndian.Uint32(m[at:]), binary.LittleEndian.Uint32(m[at+4:])
	switch {
	case first == 0 && second == 0:
		return nil
	case c.Kind == schema.Integer:
		return float64(first)
	case c.Kind == schema.Boolean:
		return first != 0
	case c.Kind == schema.Object:
		return object(m, first, c.Members)
	case c.Kind < schema.Object:
		text := string(m[first : first+second])
		if !utf8.ValidString(text) {
			return map[string]any{"base64": base64.StdEncoding.EncodeToString([]byte(text))}
		}
		return text
	}
	list := []any{}
	for i := range second {
		entry := first + i*uint32(len(c.Members)*layout.CellSize)
		value := cellValue(m, entry, &c.Members[0])
		switch {
		case c.Kind == schema.UserProperties:
			value = map[string]any{value.(string): cellValue(m, entry+layout.CellSize, &c.Members[1])}
		case c.Kind == schema.Topics && c.Members[2].Field != nil:
			value = []any{value, []any{cellValue(m, entry+layout.CellSize, &c.Members[1]), object(m, entry+2*layout.CellSize, c.Members[2:])}}
		case c.Kind == schema.Topics:
			value = []any{value, cellValue(m, entry+layout.CellSize, &c.Members[1])}
		}
		list = append(list, value)
	}
	return list
}

func (c comparison) AuthOnRegister(_ context.Context, q *hook.Register) (v hook.Verdict, r *hook.RegisterResult) {
	c.compare(func(v *schema.Values) { v.AuthOnRegister(q) })
	return v, r
}

func (c comparison) AuthOnPublish(_ context.Context, q *hook.Publish) (v hook.Verdict, r *hook.PublishResult) {
	c.compare(func(v *schema.Values) { v.OnPublish(q) })
	return v, r
}

func (c comparison) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (v hook.Verdict, r *hook.SubscribeResult) {
	c.compare(func(v *schema.Values) { v.OnSubscribe(q) })
	return v, r
}

func (c comparison) OnAuth(_ context.Context, q *hook.Auth) (v hook.Verdict, r *hook.AuthResult) {
	c.compare(func(v *schema.Values) { v.OnAuth(q) })
	return v, r
}

func (c comparison) OnDeliver(_ context.Context, q *hook.Deliver) (v hook.Verdict, r *hook.DeliverResult) {
	c.compare(func(v *schema.Values) { v.OnDeliver(q) })
	return v, r
}

func (c comparison) OnMessageAcked(a *hook.Ack) {
	c.compare(func(v *schema.Values) { v.OnMessageAcked(a) })
}

func (c comparison) OnSink(_ context.Context, q *hook.Sink) (v hook.Verdict, r *hook.SinkResult) {
	c.compare(func(v *schema.Values) { v.OnSink(q) })
	return v, r
}

func (c comparison) OnUnsubscribe(_ context.Context, q *hook.Unsubscribe) (v hook.Verdict, r []string) {
	c.compare(func(v *schema.Values) { v.OnUnsubscribe(q) })
	return v, r
}

func (c comparison) OnRegister(x *hook.Client, p *hook.Properties) {
	c.compare(func(v *schema.Values) { v.OnRegister(x, p) })
}
func (c comparison) OnPublish(q *hook.Publish) {
	c.compare(func(v *schema.Values) { v.OnPublish(q) })
}
func (c comparison) OnSubscribe(q *hook.Subscribe) {
	c.compare(func(v *schema.Values) { v.OnSubscribe(q) })
}
func (c comparison) OnOfflineMessage(key mqtt.SessionKey, d mqtt.Delivery, m *mqtt.Message) {
	c.compare(func(v *schema.Values) { v.OnOfflineMessage(key, d, m) })
}
func (c comparison) session(key mqtt.SessionKey) {
	c.compare(func(v *schema.Values) { v.OnSession(key) })
}
func (c comparison) OnClientWakeup(key mqtt.SessionKey) { c.session(key) }
func (c comparison) OnClientOffline(key mqtt.SessionKey, d hook.Disconnect) {
	c.compare(func(v *schema.Values) { v.OnDisconnect(key, d) })
}
func (c comparison) OnClientGone(key mqtt.SessionKey, d hook.Disconnect) {
	c.compare(func(v *schema.Values) { v.OnDisconnect(key, d) })
}
func (c comparison) OnSessionExpired(key mqtt.SessionKey) { c.session(key) }

// TestRestore: after a failed call the memory is as it was after the start.
func TestRestore(t *testing.T) {
	// Adds one to the first number of Data and traps if it becomes 3. Otherwise it permits.
	cell := wasmtest.Const(wasmtest.DataAt)
	load := append(slices.Clone(cell), 0x28, 2, 0)
	body := slices.Concat(cell, load, wasmtest.Const(1), []byte{0x6a, 0x36, 2, 0},
		load, wasmtest.Const(3), []byte{0x46, 0x04, 0x40, 0x00, 0x0b}, wasmtest.Answer(1, 0))
	in := newInstance(t, wasmtest.Module{Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}})
	q := &hook.Publish{Client: hooktest.Client(mqtt.V311), Message: hooktest.Message()}
	for i := range 9 {
		in.Values().OnPublish(q)
		in.Begin(context.Background(), sandbox.Limits{Instructions: 1e6, Memory: 16 << 20})
		d, _, err := in.Run(0)
		if failed := i%3 == 2; failed != (err != nil) || failed != (d != hook.OK) {
			t.Fatalf("call %d: got %d, %v", i, d, err)
		}
		if !in.Reset() {
			t.Fatalf("call %d: the instance cannot be restored", i)
		}
	}
}

// The record of a module for version 1 ends before the cells of later versions, whatever follows it in memory.
func TestAnswer_EarlierVersion(t *testing.T) {
	h := layout.Of("auth_on_register")
	memory := make([]byte, (1+len(h.Modifiers))*layout.CellSize)
	at := slices.IndexFunc(h.Modifiers, func(c layout.Cell) bool { return c.Name == "expire_at" })
	if at < slices.IndexFunc(h.Modifiers, func(c layout.Cell) bool { return c.Name == "clean_session" }) {
		t.Fatal("expire_at does not follow the last cell of version 1")
	}
	binary.LittleEndian.PutUint64(memory[(1+at)*layout.CellSize:], 1<<32|4_000_000_000)
	for abi, want := range map[int]bool{1: false, 2: true} {
		var v schema.Values
		v.AuthOnRegister(&hook.Register{Client: hooktest.Client(mqtt.V311)})
		if err := schema.Read(&v, &format{memory, len(memory), abi}, h.Hook.Modifiers, value{first: layout.CellSize, cells: h.Modifiers}); err != nil {
			t.Fatal(err)
		}
		if got := v.Answer.Register.Expires; (got.Unix() == 4_000_000_000) != want {
			t.Errorf("version %d: got %s", abi, got)
		}
	}
}
