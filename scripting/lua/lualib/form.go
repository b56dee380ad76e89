package lualib

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// form appends the entries of a table as application/x-www-form-urlencoded, sorted by name.
//
// Source: WHATWG URL Standard §5.2.
func (buf *buffer) form(t *Table) {
	for i, e := range t.Keys {
		if i > 0 {
			buf.text("&")
		}
		buf.escaped(fmt.Sprint(e.Key))
		buf.text("=")
		buf.escaped(formValue(e.Value))
	}
}

// escaped appends v in the format of url.QueryEscape.
func (buf *buffer) escaped(v string) {
	buf.state.Spend(buf.L, len(v)/16)
	for i := range len(v) {
		buf.grow(3)
		switch c := v[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', strings.IndexByte("-_.~", c) >= 0:
			buf.b = append(buf.b, c)
		case c == ' ':
			buf.b = append(buf.b, '+')
		default:
			buf.b = append(buf.b, '%', "0123456789ABCDEF"[c>>4], "0123456789ABCDEF"[c&15])
		}
	}
}

// formValue returns a value as text. Whole numbers have no decimal point.
func formValue(v any) string {
	if t, ok := v.(*Table); ok {
		return fmt.Sprintf("(a table of %d)", len(t.Items)+len(t.Keys))
	}
	if f, ok := v.(float64); ok {
		return sandbox.Text(lua.LNumber(f))
	}
	return fmt.Sprint(v)
}
