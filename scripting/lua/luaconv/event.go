package luaconv

import (
	"encoding/base64"
	"strings"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/hook/schema"
)

// Event returns the arguments of a hook for JSON, in the form of the argument table. A string that is
// not UTF-8 becomes {"base64": "..."}. The result does not share memory with v.
func Event(h *schema.Hook, v *schema.Values) map[string]any { return object(h.Arguments.Members, v) }

func object(list []*schema.Field, v *schema.Values) map[string]any {
	m := map[string]any{}
	for _, f := range list {
		if x := plain(f, v); x != nil {
			m[f.Name] = x
		}
	}
	return m
}

func plain(f *schema.Field, v *schema.Values) any {
	switch x := f.Get(v); x.Kind {
	case schema.Absent:
		return nil
	case schema.Integer:
		return x.Number
	case schema.Boolean:
		return x.Number != 0
	case schema.Object:
		return object(f.Members, v)
	case schema.List, schema.Topics, schema.UserProperties:
		return items(f, v)
	default:
		if !utf8.ValidString(x.Text) {
			return map[string]any{"base64": base64.StdEncoding.EncodeToString([]byte(x.Text))}
		}
		return strings.Clone(x.Text)
	}
}

// items returns the entries of a list in the forms that Args.entries has.
func items(f *schema.Field, v *schema.Values) []any {
	list := []any{}
	for i := 0; f.Item(v, i); i++ {
		first := plain(f.Members[0], v)
		switch {
		case f.Kind == schema.UserProperties:
			list = append(list, map[string]any{strings.Clone(f.Members[0].Get(v).Text): plain(f.Members[1], v)})
		case f.Kind == schema.Topics && len(f.Members) > 2:
			list = append(list, []any{first, []any{plain(f.Members[1], v), object(f.Members[2:], v)}})
		case f.Kind == schema.Topics:
			list = append(list, []any{first, plain(f.Members[1], v)})
		default:
			list = append(list, first)
		}
	}
	return list
}
