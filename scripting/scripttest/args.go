package scripttest

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
)

// connections has the client of the last registration for each key. Rules in auth_cache are valid
// for one connection only.
type connections map[mqtt.SessionKey]*hook.Client

// client returns the client of the event: a new connection for auth_on_register, otherwise the
// present one.
func (e *Event) client(x *schema.Values) *hook.Client {
	c := x.Client
	c.Key = x.Key
	old := e.connections[c.Key]
	if schema.Hooks[e.Hook].Point == "auth_on_register" || old == nil {
		if e.connections != nil {
			e.connections[c.Key] = c
		}
		return c
	}
	old.Username, old.HasUser, old.Version, old.Peer, old.Listener = c.Username, c.HasUser, c.Version, c.Peer,
		c.Listener
	old.Keep(nil)
	return old
}

// values returns the arguments of the event, with defaults for missing ones.
func (e *Event) values() (*schema.Values, error) {
	x := &schema.Values{
		Key: mqtt.SessionKey{ClientID: "test-client"}, Client: &hook.Client{Version: mqtt.V311,
			Peer: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0)},
		Register: &hook.Register{CleanStart: true}, Properties: &hook.Properties{}, Message: &mqtt.Message{Topic: "test/topic"},
		Sink: hook.Sink{Name: "test-sink", Time: time.Unix(0, 0)},
	}
	if strings.HasSuffix(e.Hook, "_m5") {
		x.Client.Version = mqtt.V5
	}
	if err := luaconv.ReadArguments(x, schema.Hooks[e.Hook], e.args); err != nil {
		return nil, err
	}
	if x.Message.QoS, x.Message.Retain = x.QoS, x.Retain; x.Topics == nil {
		x.Topics = []hook.Topic{{Filter: "test/#", Subscription: mqtt.Subscription{Filter: "test/#"}}}
	}
	return x, nil
}

// arguments reads the arguments from the fields of an event. A name that the hook does not have is
// an error, because a test must not ignore it.
func (e *Event) arguments(fields map[string]any) error {
	h := schema.Hooks[e.Hook]
	if points := hook.Of((*engine.Hooks)(nil)); h == nil || !slices.Contains(points, h.Point) {
		return fmt.Errorf("unknown hook %q for scripts; hooks are %s, some with _m5", e.Hook, strings.Join(slices.Sorted(slices.Values(points)), ", "))
	}
	e.args = &lua.LTable{}
	for name, v := range fields {
		if name == "hook" || name == "after" || name == "expect" {
			continue
		}
		if !slices.ContainsFunc(h.Arguments.Members, func(f *schema.Field) bool { return f.Name == name }) {
			var all []string
			for _, f := range h.Arguments.Members {
				all = append(all, f.Name)
			}
			return fmt.Errorf("the argument of %s has no field %q; its fields are %s; every event may have after and expect", e.Hook, name, strings.Join(all, ", "))
		}
		e.args.RawSetString(name, toLua(v))
	}
	_, err := e.values()
	return err
}
