package sandbox

import (
	"reflect"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

func TestLayout(t *testing.T) {
	if errLayout != nil {
		t.Fatal(errLayout)
	}
	defer func() { errLayout = nil }()
	table, thread := reflect.TypeFor[lua.LTable](), reflect.TypeFor[lua.LState]()
	for want, planted := range map[string]error{
		"another size": checkLayout(reflect.TypeFor[struct {
			rawTable
			More int
		}](), thread),
		"G is not at offset 0": checkLayout(table, reflect.TypeFor[struct{ First, G *lua.Global }]()),
		"G has the type int":   checkLayout(table, reflect.TypeFor[struct{ G int }]()),
	} {
		errLayout = planted
		if _, err := Compile("x.lua", "return 1"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
