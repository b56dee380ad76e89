package sandbox

import (
	"testing"

	lua "github.com/yuin/gopher-lua"
)

func TestRetained_CountsSharedDataOnce(t *testing.T) {
	s := New(Options{})
	defer s.Close()
	var sizes []int64
	s.SetGlobal("later", s.L.NewFunction(func(L *lua.LState) int {
		s.Outlive(L, func() []any { return nil })
		sizes = append(sizes, s.Retained(L.CheckFunction(1), 0))
		return 0
	}))
	p, err := Compile("s.lua", `local text = string.rep("x", 100000)
		later(function() end)
		for i = 1, 2 do later(function() return text, i end) end`)
	if err == nil {
		err = s.Load(t.Context(), Limits{Memory: 1 << 20}, p)
	}
	if err != nil || sizes[0] > 2000 || sizes[1] < 98_000 || sizes[2] > 2000 {
		t.Errorf("got %v, %v", sizes, err)
	}
}
