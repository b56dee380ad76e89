package lualib

import (
	"errors"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
)

var sparkplugModule = Module{
	Name: "sparkplug", Doc: "Reads Sparkplug B payloads. Aliases are resolved if sparkplug.enabled is on.",
	Functions: []Function{
		{Name: "decode", Params: []Param{{"message", "table", "the argument of a hook, or another table with the strings topic, payload and optionally mountpoint"}, codecOptions},
			Returns: "table?, string?",
			Doc: "Returns timestamp, seq, the list metrics, and values by the names of the metrics; or nil and a message if the topic or the payload is not Sparkplug B. " +
				"Names and data types come from the last birth, and in on_sink from the birth that was valid when the message arrived."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{"decode": b.sparkplugDecode}
	},
}

func (b *binding) sparkplugDecode(L *lua.LState) int {
	m := L.Get(1).(*lua.LTable)
	b.state.Complete(L, m)
	topic, hasTopic := m.RawGetString("topic").(lua.LString)
	payload, hasPayload := m.RawGetString("payload").(lua.LString)
	mountpoint, named := m.RawGetString("mountpoint").(lua.LString)
	if !named {
		mountpoint = lua.LString(b.mountpoint())
	}
	if !hasTopic || !hasPayload {
		L.RaiseError("bad argument #1 to sparkplug.decode: want a table with the strings topic and payload")
	}
	exact := exactOption(L, 2)
	return decoded(L, lua.LNil, "sparkplug", func() lua.LValue {
		t, ok := sparkplug.ParseTopic(string(topic))
		if !ok {
			reject("the topic is not spBv1.0/GROUP/TYPE/NODE[/DEVICE]")
		}
		charge := func(bytes int64) error {
			b.state.Charge(L, int(bytes))
			return nil
		}
		var birth *sparkplug.Birth
		if stored, _ := b.state.Value(sparkplug.StoredKey{}).(*sparkplug.Stored); stored != nil && stored.Topic == string(topic) {
			birth, _ = sparkplug.ParseBirth(stored.Excerpt, charge) // it is valid
		} else if b.Births != nil {
			birth = b.Births.Birth(string(mountpoint), t)
		}
		// Names and compression make the text longer than the payload, so its memory is charged in steps.
		for limit := 4096 + 8*len(payload); ; limit *= 4 {
			b.state.Spend(L, limit/32)
			b.state.Charge(L, limit)
			text, undefined, err := sparkplug.JSON([]byte(payload), birth, limit, charge)
			if errors.Is(err, sparkplug.ErrTooLarge) {
				continue
			}
			if err != nil {
				reject("%v", err)
			}
			if b.Births != nil && b.dryRun == nil {
				b.Births.Undefined(undefined)
			}
			r := jsonReader{L: L, state: b.state, exact: exact, text: string(text), names: new([128]lua.LValue)}
			v, err := r.value(0)
			if err != nil {
				reject("%v", err)
			}
			return v
		}
	})
}
