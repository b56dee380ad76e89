package scripttest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/engine"
)

// Event is a call of a hook. Its fields are those of the hook's argument table. Missing fields have
// defaults.
type Event struct {
	// Hook is the name of the hook, with _m5 for clients of MQTT 5.0.
	Hook string
	// After is the virtual time between the last call and this one.
	After time.Duration
	args  *lua.LTable
	// connections has the connections of the run. nil = the event has a connection of its own.
	connections connections
	// want is the expected result, nil = any.
	want *expectation
}

// expectation is the expected result of an event.
type expectation struct {
	verdict   string
	modifiers map[string]any // nil = any
}

// outcome is the result of a call.
type outcome struct {
	verdict   string // one of verdicts; called is that of observing hooks
	note      string // see Result.Note
	modifiers map[string]any
	err       string
}

// newEvent returns the event with the given fields.
func newEvent(m map[string]any) (*Event, error) {
	e := &Event{}
	var ok bool
	if e.Hook, ok = m["hook"].(string); !ok {
		return nil, fmt.Errorf(`the field "hook" is missing`)
	}
	if err := e.arguments(m); err != nil {
		return nil, err
	}
	var err error
	if e.After, err = delay(m["after"]); err != nil {
		return nil, err
	}
	e.want, err = expected(m["expect"])
	return e, err
}

// delay returns the value of the field "after", which may be missing.
func delay(after any) (time.Duration, error) {
	switch v := after.(type) {
	case nil:
		return 0, nil
	case float64:
		return time.Duration(v * float64(time.Second)), nil
	case string:
		d, err := time.ParseDuration(v)
		if err != nil {
			return 0, fmt.Errorf(`"after": %w`, err)
		}
		return d, nil
	}
	return 0, fmt.Errorf(`"after": want seconds or a duration such as "10s", got %v`, after)
}

// verdicts has the values that an event may expect.
var verdicts = []string{"ok", "changed", "deny", "next", "called", "error"}

func expected(want any) (*expectation, error) {
	x := &expectation{}
	switch want := want.(type) {
	case nil:
		return nil, nil
	case string:
		x.verdict = want
	case map[string]any:
		for name := range want {
			if name != "verdict" && name != "modifiers" {
				return nil, fmt.Errorf(`"expect": unknown field %q; accepted: verdict, modifiers`, name)
			}
		}
		x.verdict, _ = want["verdict"].(string)
		x.modifiers, _ = want["modifiers"].(map[string]any)
	default:
		return nil, fmt.Errorf(`"expect": want a verdict or an object, got %v`, want)
	}
	if !slices.Contains(verdicts, x.verdict) {
		return nil, fmt.Errorf(`"expect": want a verdict, %s; got %q`, strings.Join(verdicts, ", "), x.verdict)
	}
	return x, nil
}

// call calls the hook of the scripts.
func (e *Event) call(h *engine.Hooks) (out outcome, err error) {
	x, err := e.values()
	if err != nil {
		return out, err
	}
	ctx, c, props, m := context.Background(), e.client(x), *x.Properties, x.Message
	publish := &hook.Publish{}
	if x.Will != nil {
		publish = x.Will
	}
	publish.Client, publish.Message = c, m
	subscribe := &hook.Subscribe{Client: c, Topics: x.Topics, Properties: props}
	var v hook.Verdict
	var mods any
	switch schema.Hooks[e.Hook].Point {
	case "auth_on_register":
		v, mods = h.AuthOnRegister(ctx, &hook.Register{Client: c, Password: x.Register.Password,
			CleanStart: x.Register.CleanStart, Properties: props})
	case "auth_on_publish":
		v, mods = h.AuthOnPublish(ctx, publish)
	case "auth_on_subscribe":
		v, mods = h.AuthOnSubscribe(ctx, subscribe)
	case "on_deliver":
		v, mods = h.OnDeliver(ctx, &hook.Deliver{Client: c, Message: m, QoS: x.QoS, Retain: x.Retain})
	case "on_sink":
		m.Mountpoint, m.Publisher, x.Sink.Message = c.Key.Mountpoint, c.Key, m
		v, mods = h.OnSink(ctx, &x.Sink)
	case "on_unsubscribe":
		v, mods = h.OnUnsubscribe(ctx, &hook.Unsubscribe{Client: c, Filters: x.Filters, Properties: props})
	case "on_auth":
		v, mods = h.OnAuth(ctx, &hook.Auth{Client: c, Method: props.AuthMethod, Data: props.AuthData})
	case "on_register":
		h.OnRegister(c, &props)
	case "on_publish":
		h.OnPublish(publish)
	case "on_subscribe":
		h.OnSubscribe(subscribe)
	case "on_message_acked":
		h.OnMessageAcked(&hook.Ack{Client: c, Message: m, QoS: x.QoS, Retain: x.Retain})
	case "on_offline_message":
		h.OnOfflineMessage(c.Key, mqtt.Delivery{QoS: x.QoS, Retain: x.Retain}, m)
	case "on_client_wakeup":
		h.OnClientWakeup(c.Key)
	case "on_client_offline":
		h.OnClientOffline(c.Key, x.Disconnect())
	case "on_client_gone":
		h.OnClientGone(c.Key, x.Disconnect())
	case "on_session_expired":
		h.OnSessionExpired(c.Key)
	}
	if schema.Hooks[e.Hook].Modifiers == nil {
		return outcome{verdict: "called"}, nil
	}
	out = outcome{verdict: engine.VerdictName(&v), modifiers: modifiers(mods), note: note(x, &v, mods)}
	if v.Decision == hook.Deny && v.Code != 0 {
		out.modifiers = map[string]any{"reason_code": v.Code.String()}
	}
	return out, nil
}

// note says what an answer to the request x means for the password check or the ACL.
func note(x *schema.Values, v *hook.Verdict, result any) (text string) {
	check, rewritten := "the ACL", false
	switch r := result.(type) {
	case *hook.RegisterResult:
		check = "the password check"
	case *hook.PublishResult:
		rewritten = r != nil && r.Topic != nil && *r.Topic != x.Message.Topic
	case *hook.SubscribeResult:
		for i, sent := range x.Topics {
			rewritten = rewritten || r != nil && i < len(r.Topics) && r.Topics[i].Filter != sent.Filter && !r.Topics[i].Code.IsError()
		}
	default:
		return ""
	}
	switch {
	case v.Decision == hook.OK:
		text = "granted: " + check + " is skipped"
	case v.Changed:
		text = "passed on: " + check + " decides on the request as the client sent it"
	case v.NeedsGrant:
		return v.Reason
	}
	if rewritten {
		text += "; " + hook.NotCheckedAgain
	}
	return text
}
