package sandbox

import (
	"reflect"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// TestInternals: each named field of internals.go has the place and the type that it has in gopher-lua.
func TestInternals(t *testing.T) {
	compared := map[reflect.Type]bool{}
	var compare func(ours, theirs reflect.Type)
	compare = func(ours, theirs reflect.Type) {
		if compared[ours] {
			return
		}
		compared[ours] = true
		for f := range ours.Fields() {
			g, found := theirs.FieldByName(f.Name)
			switch {
			case f.Name == "_":
			case !found || f.Offset != g.Offset:
				t.Errorf("%v.%s is not at offset %d", theirs, f.Name, f.Offset)
			case f.Type == g.Type:
			case f.Type.Kind() == reflect.Pointer && g.Type.Kind() == reflect.Pointer:
				compare(f.Type.Elem(), g.Type.Elem())
			default:
				t.Errorf("%v.%s has the type %v", theirs, f.Name, g.Type)
			}
		}
	}
	compare(reflect.TypeFor[rawTable](), reflect.TypeFor[lua.LTable]())
	compare(reflect.TypeFor[rawThread](), reflect.TypeFor[lua.LState]())
	if reflect.TypeFor[rawTable]().Size() != reflect.TypeFor[lua.LTable]().Size() {
		t.Error("lua.LTable has further fields")
	}
}
