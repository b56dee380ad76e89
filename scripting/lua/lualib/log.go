package lualib

import (
	"context"
	"log/slog"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/telemetry/logs"
)

// maxLogLine is the maximum length of a logged line in bytes.
const maxLogLine = 4096

func logFunction(name, doc string) Function {
	return Function{Name: name, Doc: doc, Params: []Param{{"message", "string", "the line"}}}
}

var logModule = Module{
	Name: "log", Doc: "Writes to the broker's log, with the script's name.",
	Functions: []Function{
		logFunction("info", "Logs at level info."), logFunction("warning", "Logs at level warning."),
		logFunction("error", "Logs at level error."), logFunction("debug", "Logs at level debug."),
	},
	open: func(b *binding) map[string]lua.LGFunction {
		at := func(level slog.Level) lua.LGFunction {
			return func(L *lua.LState) int {
				text := L.CheckString(1)
				if len(text) > maxLogLine {
					text = text[:maxLogLine] + "..."
				}
				b.state.Spend(L, 100)
				b.state.Hold(L, 8*len(text)) // for the shortened copy and the escapes
				b.Log.Log(context.Background(), level, text, "script", b.script, logs.Mountpoint(b.mountpoint()))
				return 0
			}
		}
		return map[string]lua.LGFunction{
			"info": at(slog.LevelInfo), "warning": at(slog.LevelWarn), "error": at(slog.LevelError), "debug": at(slog.LevelDebug),
		}
	},
}

// log returns the logger for the library's own lines about the present call. They count for the quota of its tenant.
func (b *binding) log() *slog.Logger {
	return b.Log.With("script", b.script, logs.Mountpoint(b.mountpoint()))
}
