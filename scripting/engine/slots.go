package engine

import (
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
)

// slot is the index of a hook. The variants for MQTT 5.0 have slots of their own.
type slot uint8

// The slots. m5 is added for the variant for MQTT 5.0.
const (
	authOnRegister slot = 2 * iota
	onRegister
	authOnPublish
	onPublish
	authOnSubscribe
	onSubscribe
	onUnsubscribe
	onDeliver
	onAuth
	onSink
	onMessageAcked
	onOfflineMessage
	onClientWakeup
	onClientOffline
	onClientGone
	onSessionExpired
	slots int  = iota * 2
	m5    slot = 1
)

// pointNames has the hook points of the slots, indexed by slot/2.
var pointNames = [slots / 2]string{
	"auth_on_register", "on_register", "auth_on_publish", "on_publish", "auth_on_subscribe", "on_subscribe", "on_unsubscribe",
	"on_deliver", "on_auth", "on_sink", "on_message_acked", "on_offline_message", "on_client_wakeup", "on_client_offline", "on_client_gone", "on_session_expired",
}

// name returns the name of the hook in scripts.
func (s slot) name() string {
	if s&m5 != 0 {
		return pointNames[s/2] + "_m5"
	}
	return pointNames[s/2]
}

// authorizes reports whether the hook authenticates or authorizes.
func (s slot) authorizes() bool {
	point := s &^ m5
	return point == authOnRegister || point == authOnPublish || point == authOnSubscribe || point == onAuth
}

// decides reports whether a failure of the hook refuses an action.
func (s slot) decides() bool { return s.authorizes() || s&^m5 == onDeliver }

// answers reports whether the result of the hook is used.
func (s slot) answers() bool {
	return s.hook().Modifiers != nil
}

// slotsByName has the slots of existing hooks by name. luaHooks has their argument types by slot.
var slotsByName, luaHooks = func() (names map[string]slot, hooks [slots]*luaconv.Hook) {
	names = map[string]slot{}
	for i := range slots {
		if name := slot(i).name(); schema.Hooks[name] != nil {
			names[name], hooks[i] = slot(i), luaconv.NewHook(schema.Hooks[name])
		}
	}
	return names, hooks
}()

// anyVersionHooks is like luaHooks for functions that serve all versions of MQTT.
var anyVersionHooks = func() (hooks [slots]*luaconv.Hook) {
	for i, h := range luaHooks {
		if h != nil && h.AnyVersion != nil {
			hooks[i] = luaconv.NewHook(h.AnyVersion)
		}
	}
	return hooks
}()

func (s slot) hook() *schema.Hook { return luaHooks[s].Hook }

// explainNext returns the verdict after no script has decided. For a recorded call it has a reason if the hook
// exists only for the other protocol version.
func (e *core) explainNext(k slot, watched hook.Recorder) (v hook.Verdict) {
	if watched == nil {
		return v
	}
	for _, s := range *e.scripts.Load() {
		switch x := s.current.Load(); {
		case x == nil:
		case x.has[k]:
			return hook.Verdict{}
		case x.has[k^m5]:
			of := "MQTT 5.0"
			if k&m5 != 0 {
				of = "MQTT 3.1 and 3.1.1"
			}
			v.File, v.Reason = s.name, "it has "+(k^m5).name()+", which is for "+of+" only, and no "+k.name()
		}
	}
	return v
}

// slotOf returns the variant of a hook for a client.
func slotOf(s slot, c *hook.Client) slot {
	if c.Version == 5 {
		return s + m5
	}
	return s
}
