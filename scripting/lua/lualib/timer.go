package lualib

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/resources"
)

var (
	timerCallback = Param{"callback", "function", "called without arguments, with the limits of a hook"}
	timerOptions  = Param{"options", "table?", "singleton = true calls it on one node of a cluster only"}
)

var timerModule = Module{
	Name: "timer", Doc: "Calls functions later. The timers of a script run one at a time, and stop when it is reloaded or removed.",
	Functions: []Function{
		{Name: "every", Params: []Param{{"seconds", "number", "the interval, at least 0.01"}, timerCallback, timerOptions}, Returns: "integer|false",
			Doc: "Calls a function repeatedly. The result identifies the timer, or is false if the script already has script.max_timers."},
		{Name: "after", Params: []Param{{"seconds", "number", "the delay"}, timerCallback, timerOptions}, Returns: "integer|false",
			Doc: "Calls a function once. The result is as for timer.every."},
		{Name: "cancel", Params: []Param{{"id", "integer|boolean?", "a result of timer.every or timer.after"}}, Returns: "boolean",
			Doc: "Stops a timer. The result is false if it was not pending."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{
			"every": func(L *lua.LState) int { return b.timerStart(L, "timer.every", true) },
			"after": func(L *lua.LState) int { return b.timerStart(L, "timer.after", false) },
			"cancel": func(L *lua.LState) int {
				id, _ := L.Get(1).(lua.LNumber)
				b.state.Spend(L, stepsUpdate)
				L.Push(lua.LBool(b.port.Cancel(int64(id))))
				return 1
			},
		}
	},
}

// costTimer is the memory of a pending timer in bytes, without what its function refers to.
const costTimer = 256

func (b *binding) timerStart(L *lua.LState, what string, repeat bool) int {
	when, fn := resources.Schedule{Repeat: repeat}, L.Get(2).(*lua.LFunction)
	var ok bool
	if when.Delay, ok = duration(float64(L.Get(1).(lua.LNumber))); !ok {
		L.RaiseError("%s: the time is %s, want seconds, from 0 to 366 days", what, text(L, 1))
	}
	if o, ok := L.Get(3).(*lua.LTable); ok {
		checkOptions(L, what, o, "singleton")
		when.Singleton = lua.LVAsBool(o.RawGetString("singleton"))
	}
	b.state.Spend(L, stepsDeclare)
	b.state.Charge(L, costTimer)
	retained := int64(costTimer)
	if b.port.Loading() {
		b.state.Root(fn)
	} else {
		b.state.Outlive(L, b.port.Pending)
		if by := b.port.Caller; by.Mountpoint != "" {
			retained += b.state.Retained(fn, by.Retained-costTimer)
		}
	}
	switch id, err := b.port.Start(when, fn, retained); {
	case err != nil:
		L.RaiseError("%s: %s", what, err.Error())
	case id == 0:
		L.Push(lua.LFalse)
	default:
		L.Push(lua.LNumber(id))
	}
	return 1
}
