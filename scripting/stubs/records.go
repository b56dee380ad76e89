package stubs

import (
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
)

// record is a type of package layout with its name, such as "auth_on_publish modifiers".
type record struct {
	name   string
	doc    string
	fields []field
	same   string // name of an earlier record with the same fields, "" = there is none
	answer bool   // modifiers or a refusal
}

// field is a field of a record.
type field struct {
	*layout.Cell
	record string // type of an object, or of the entries of a list; "" = they are no records
}

// records returns all records. Each follows those that it refers to. With split, answers have types
// of their own, even if they have the fields of arguments.
func records(split bool) (list []record) {
	seen := map[string]string{}
	var add func(name, doc string, cells []layout.Cell, answer bool) string
	add = func(name, doc string, cells []layout.Cell, answer bool) string {
		r := record{name: name, doc: doc, answer: answer}
		key := fmt.Sprint(answer && split)
		for i := range cells {
			f := field{Cell: &cells[i]}
			switch f.Kind {
			case schema.Object:
				f.record = add(name+" "+f.Name, "", f.Members, answer)
			case schema.Topics:
				f.record = add(entryName("topic", answer && split), "", f.Members, answer)
			case schema.UserProperties:
				f.record = add(entryName("user_property", answer && split), "", f.Members, answer)
			}
			key += fmt.Sprintf(" %s %d %s", f.Name, f.Kind, f.record)
			r.fields = append(r.fields, f)
		}
		r.same = seen[key]
		if r.same == "" {
			seen[key] = name
		}
		if r.same != name && (r.same == "" || doc != "") {
			list = append(list, r)
		}
		if r.same != "" {
			return r.same
		}
		return name
	}
	for _, point := range hook.Of((*engine.Hooks)(nil)) {
		name := point
		if schema.Hooks[name] == nil {
			name += "_m5"
		}
		h := layout.Of(name)
		add(point, "the arguments of "+point, h.Arguments, false)
		if h.Modifiers != nil {
			add(point+" modifiers", "what "+point+" may change", h.Modifiers, true)
		}
		if h.Refusal != nil {
			add(point+" refusal", "a refusal by "+point+" with a reason code", h.Refusal, true)
		}
	}
	return list
}

// entryName returns the name of an entry of a list.
func entryName(name string, split bool) string {
	if split {
		return "new " + name
	}
	return name
}

// joined returns the name of a record with separators of a language.
func joined(name string) string { return strings.ReplaceAll(name, " ", "_") }
