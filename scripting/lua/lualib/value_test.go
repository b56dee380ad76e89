package lualib

import (
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func TestLibraries_ChargeKeysAndMessages(t *testing.T) {
	long := strings.Repeat("k", 100_000)
	for name, create := range map[string]func(*sandbox.State){
		"key":    func(s *sandbox.State) { ToLua(s.L, s, map[string]any{long: true}) },
		"header": func(s *sandbox.State) { (&binding{state: s}).caseInsensitiveMeta(s.L, map[string]string{long: "k"}) },
		"error of a decoder": func(s *sandbox.State) {
			decoded(s.L, lua.LNil, "format", func() lua.LValue { panic(malformed(long)) })
		},
	} {
		s := sandbox.New(sandbox.Options{})
		s.Begin(t.Context(), limits)
		create(s)
		if n := s.Allocated(); n < int64(len(long)) {
			t.Errorf("%s: %d bytes are charged", name, n)
		}
		s.Close()
	}
}
