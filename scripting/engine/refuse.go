package engine

import (
	"fmt"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// refusal returns the verdict for a script that has returned false.
func (c *call) refusal() hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, InvalidCredentials: c.slot&^m5 == authOnRegister,
		Reason: "script " + c.script.name + " returned false from " + c.slot.name()}
}

// warnInvalidResult warns, once per version and hook, about a result that is no decision, such as "ok" or 0.
func (v *version) warnInvalidResult(k slot, kind string, at sandbox.Position) {
	if !k.decides() || v.warnedInvalid[k].Swap(true) {
		return
	}
	v.engine.deps.Log.Warn("the script returned an invalid value: the next script or plugin decides", "script", v.name, "hook", k.name(),
		"at", fmt.Sprintf("%s:%d", at.File, at.Line), "returned", kind, "remedy", "return true, false, a table of modifiers, or nothing")
}

// verdict returns the decision for a call that has failed. Deciding hooks refuse. on_deliver drops
// the message for the client, because the script may have had to hide it. on_unsubscribe cannot
// refuse, so the UNSUBSCRIBE is processed unchanged.
// on_sink always reports the failure, so that the sink keeps the message.
func (c *call) verdict() hook.Verdict {
	if c.slot != onSink && (c.version.cfg.Load().OnError == "next" || !c.slot.decides()) {
		return hook.Verdict{Outage: hook.PluginOutage}
	}
	return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage,
		Reason: "script " + c.script.name + " failed in " + c.slot.name() + ": " + c.err.Error()}
}

func failClosedVerdict(s *Script, k slot) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, File: s.name, Reason: "script " + s.name + " could not be loaded at startup; it refuses all requests until it is fixed"}
}
