package redis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Data cannot add or remove arguments, even if they equal a constant of the script.
func TestArguments_Concatenation(t *testing.T) {
	for _, source := range []string{
		`redis("p", "SET k:" .. data .. " " .. data .. " EX " .. 60)`,
		`local c = "SET k:" .. data for _, v in ipairs{data, "EX", 60} do c = c .. " " .. v end redis("p", c)`,
		`redis("p", string.format("SET k:%s %s EX %d", data, data, 60))`,
		`redis("p", table.concat({"SET", "k:" .. data, data, "EX 60"}, " "))`,
	} {
		p, err := sandbox.Compile("chunk", source)
		if err != nil {
			t.Fatal(err)
		}
		for _, data := range []string{"door", "", " ", " EX ", "a b\r\nc", strings.Repeat("x ", 300)} {
			for _, on := range []bool{true, false} {
				s := sandbox.New(sandbox.Options{})
				var got []any
				s.L.SetGlobal("data", lua.LString(data))
				s.L.SetGlobal("redis", s.L.NewFunction(func(L *lua.LState) int {
					got, _ = New(&Config{Split: on}).arguments(L, s)
					return 0
				}))
				err := s.Load(t.Context(), sandbox.Limits{Time: time.Minute, Instructions: 10_000, Memory: 1 << 20}, p)
				s.Close()
				var want []any
				if on {
					want = []any{"SET", "k:" + data, data, "EX", "60"}
				}
				if err != nil || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
					t.Errorf("%s with %.20q: got %.20q, %v", source, data, got, err)
				}
			}
		}
	}
}
