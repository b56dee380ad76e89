package lualib

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

var alarmName = Param{"name", "string", `identifies the alarm within the script, such as "silent/boiler1"`}

var alarmModule = Module{
	Name: "alarm", Doc: "Alarms that are logged, listed and sent to SNMP receivers like those of the broker. They stay active when the script is reloaded.",
	Functions: []Function{
		{Name: "raise", Params: []Param{alarmName, {"text", "string?", "what is wrong"}, {"options", "table?", `severity: "warning" (default) or "critical"`}},
			Returns: "boolean",
			Doc:     "Raises an alarm. If it is active, its text is replaced at most once a minute. The result is false if scripts already have 500 active alarms."},
		{Name: "clear", Params: []Param{alarmName}, Returns: "boolean", Doc: "Clears an alarm. The result is false if it was not active."},
		{Name: "active", Returns: "table", Doc: "Returns the sorted array of the names of the script's active alarms."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{"raise": b.alarmRaise, "clear": b.alarmClear, "active": b.alarmActive}
	},
}

func (b *binding) alarmRaise(L *lua.LState) int {
	severity := alarm.Warning
	if o, ok := L.Get(3).(*lua.LTable); ok {
		checkOptions(L, "alarm.raise", o, "severity")
		switch v := o.RawGetString("severity"); v {
		case lua.LNil, lua.LString("warning"):
		case lua.LString("critical"):
			severity = alarm.Critical
		default:
			L.RaiseError(`alarm.raise: the severity is %.40q, want "warning" or "critical"`, v.String())
		}
	}
	b.state.Spend(L, stepsDeclare+len(text(L, 1))/16)
	ok, err := b.port.Raise(text(L, 1), text(L, 2), severity)
	if err != nil {
		L.RaiseError("alarm.raise: %s", err.Error())
	}
	L.Push(lua.LBool(ok))
	return 1
}

func (b *binding) alarmClear(L *lua.LState) int {
	b.state.Spend(L, stepsUpdate+len(text(L, 1))/16)
	active, err := b.port.Clear(text(L, 1))
	if err != nil {
		L.RaiseError("alarm.clear: %s", err.Error())
	}
	L.Push(lua.LBool(active))
	return 1
}

func (b *binding) alarmActive(L *lua.LState) int {
	names := []any{}
	for _, name := range b.port.Active() {
		names = append(names, name)
	}
	b.state.Spend(L, stepsUpdate*(1+len(names)))
	L.Push(ToLua(L, b.state, names))
	return 1
}
