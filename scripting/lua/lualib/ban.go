package lualib

import (
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// Bans changes the bans of the broker. args are named as in the commands ban add and ban delete. The methods do not
// block. Safe for concurrent use.
type Bans interface {
	Ban(args map[string]string) error
	Unban(args map[string]string) error
}

// ignoredBans are those of a dry run.
type ignoredBans struct{}

func (ignoredBans) Ban(map[string]string) error   { return nil }
func (ignoredBans) Unban(map[string]string) error { return nil }

var (
	unbanFields = []string{"client_id", "username", "network", "certificate", "mountpoint"}
	banFields   = append(slices.Clone(unbanFields), "duration", "reason")
)

func (b *binding) apiBan(L *lua.LState) int {
	return b.changeBan(L, "vmq_api.ban", banFields, Bans.Ban)
}

func (b *binding) apiUnban(L *lua.LState) int {
	return b.changeBan(L, "vmq_api.unban", unbanFields, Bans.Unban)
}

// changeBan raises an error for a table of the wrong shape. It returns false and a message for a value that the broker
// refuses, since values often come from clients.
func (b *binding) changeBan(L *lua.LState, what string, fields []string, change func(Bans, map[string]string) error) int {
	if b.Bans == nil {
		L.RaiseError("%s: this program does not include the plugin ban", what)
	}
	t := L.Get(1).(*lua.LTable)
	b.state.Complete(L, t)
	args := map[string]string{}
	if mountpoint := b.mountpoint(); mountpoint != "" {
		args["mountpoint"] = mountpoint
	}
	t.ForEach(func(k, v lua.LValue) {
		name := k.String()
		seconds, isNumber := v.(lua.LNumber)
		switch {
		case !slices.Contains(fields, name):
			L.RaiseError("%s: unknown field %.40q; want %s", what, name, strings.Join(fields, ", "))
		case name == "duration" && isNumber:
			args[name] = fmt.Sprintf("%.0fs", float64(seconds))
		case name == "duration":
			L.RaiseError("%s: duration is not a number of seconds", what)
		case v.Type() != lua.LTString:
			L.RaiseError("%s: %s is not a string", what, name)
		default:
			b.state.Charge(L, len(v.String()))
			args[strings.ReplaceAll(name, "_", "-")] = strings.Clone(v.String())
		}
	})
	b.state.Spend(L, 100)
	if err := change(b.Bans, args); err != nil {
		L.Push(lua.LFalse)
		L.Push(Text(L, b.state, err.Error()))
		return 2
	}
	L.Push(lua.LTrue)
	return 1
}
