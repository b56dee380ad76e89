package layout

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/hook/schema"
)

// Version is the version of all records. A module states the version that it was built for.
const Version = 3

// CellSize is the size of a cell in bytes.
const CellSize = 8

// Cell is one field of a record. Immutable.
type Cell struct {
	Name string
	Kind schema.Kind
	Doc  string
	// Field reads or checks the value. nil = clients of the hook's version of MQTT lack it.
	Field   *schema.Field
	Members []Cell // of an object, or of an entry of a list
	Since   int    // records of earlier versions end before this cell
}

// Hook has the records of one hook. Immutable.
type Hook struct {
	*schema.Hook
	Arguments []Cell
	Modifiers []Cell // nil = the hook observes
	Refusal   []Cell // nil = the hook cannot refuse with a reason code
}

// Of returns the records of a hook by its name.
func Of(name string) *Hook {
	h := schema.Hooks[name]
	old, five := schema.Hooks[h.Point], schema.Hooks[h.Point+"_m5"]
	if old == nil || five == nil {
		old, five = h, h
	}
	r := &Hook{Hook: h, Arguments: record(five.Arguments, old.Arguments, h.Arguments)}
	if h.Modifiers != nil {
		r.Modifiers = record(five.Modifiers, old.Modifiers, h.Modifiers)
	}
	if strings.HasPrefix(name, "auth_") {
		r.Refusal = record(five.Refusal, old.Refusal, h.Refusal)
	}
	return r
}

// record returns the record of an object: the fields for MQTT 5.0, then further ones of older
// versions, then those that later versions of the ABI have added. own has the fields of the current hook.
func record(five, old, own *schema.Field) (cells []Cell) {
	find := func(in *schema.Field, name string) *schema.Field {
		if in == nil {
			return nil
		}
		all := in.Effective(false)
		if i := slices.IndexFunc(all, func(f *schema.Field) bool { return f.Name == name }); i >= 0 {
			return all[i]
		}
		return nil
	}
	add := func(f, other *schema.Field) {
		here := find(own, f.Name)
		cells = append(cells, Cell{f.Name, f.Kind, f.Doc, here, record(f, other, here), f.Since})
	}
	for _, f := range five.Effective(false) {
		if !f.LuaOnly {
			add(f, nil)
		}
	}
	if old != nil {
		for _, f := range old.Effective(false) {
			if find(five, f.Name) == nil && !f.LuaOnly {
				add(f, nil)
			}
		}
	}
	slices.SortStableFunc(cells, func(a, b Cell) int { return a.Since - b.Since })
	return cells
}
