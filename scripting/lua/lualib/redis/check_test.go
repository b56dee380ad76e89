package redis

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func TestWarnings_NameFailingCommands(t *testing.T) {
	const shared, built, unknown = "scripts share", "built at run time", "not known"
	for source, want := range map[string]struct{ on, off string }{ // by script.redis.split_commands
		`redis.cmd(p, "SET a b") redis.cmd(p, "get " .. k) redis.cmd(p, name, k) redis.cmd()`: {},
		`compatibility = "vernemq" redis.cmd(p, "SET " .. k .. " 1")`:                         {},

		`redis.cmd(p, "select " .. n)`:                        {shared, shared},
		`local r = redis pcall(r.cmd, p, "MULTI")`:            {shared, shared},
		`redis.cmd(p, ("%s %s"):format("WATCH", k))`:          {shared, shared},
		`local c = "SET " .. k c = c .. " 1" redis.cmd(p, c)`: {"", built},
		`redis.cmd(p, string.format("SET %s %d", k, 1))`:      {"", built},
		`redis.cmd(p, table.concat({"SET", k, 1}, " "))`:      {"", built},
		`redis.cmd(p, table.concat(words, " "))`:              {"", built},
		`redis.cmd(p, (string.gsub("SET K 1", "K", k)))`:      {unknown, unknown},
	} {
		p, err := sandbox.Compile("chunk", "function f(k)\n"+source+"\nend")
		if err != nil {
			t.Fatal(err)
		}
		for on, text := range map[bool]string{true: want.on, false: want.off} {
			got := New(&Config{Split: on}).Warnings(p)
			if len(got) != min(1, len(text)) || text != "" && (got[0].Line != 2 || !strings.Contains(got[0].Text, text)) {
				t.Errorf("%s, splitting %v: got %v, want %q", source, on, got, text)
			}
		}
	}
}
