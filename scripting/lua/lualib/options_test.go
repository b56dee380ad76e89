package lualib

import (
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/conf/value"
)

// The configured password is only sent to the configured server, and as safely as configured.
func TestOptions_StoredPassword(t *testing.T) {
	for table, refused := range map[string]bool{
		`{}`: false, `{host = "db", port = 5432, size = 9}`: false, `{host = "evil", password = ""}`: false,
		`{host = "evil"}`: true, `{port = 1}`: true, `{ssl = false}`: true, `{verify = "verify_none"}`: true, `{cafile = "x"}`: true,
	} {
		L := lua.NewState()
		L.SetGlobal("ensure_pool", L.NewFunction(func(L *lua.LState) int {
			o := &Options{state: L, table: L.CheckTable(1)}
			o.Server("host", "db")
			o.Port(5432)
			o.Password(value.NewSecret("hunter2"))
			o.TLS(true, TLS{Verify: "verify_peer"})
			o.Done()
			return 0
		}))
		err := L.DoString("ensure_pool" + table)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "set the option password") {
			t.Errorf("%s: got %v", table, err)
		}
		L.Close()
	}
}
