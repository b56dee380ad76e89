package luaconv

import (
	"cmp"
	"errors"
	"fmt"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Split returns the decision in the first two results of a hook, and the table for ReadModifiers or ReadRefusal, if there
// is one. true grants, also before a table; false refuses; anything else passes, including a table alone.
func Split(first, second lua.LValue) (d hook.Decision, table *lua.LTable) {
	switch x := first.(type) {
	case lua.LBool:
		if !x {
			return hook.Deny, nil
		}
		table, _ = second.(*lua.LTable)
		return hook.OK, table
	case *lua.LTable:
		return hook.Next, x
	}
	return hook.Next, nil
}

// ReadModifiers reads a table of modifiers into v.Answer. An unknown name or a wrong type makes the
// whole table invalid.
func ReadModifiers(v *schema.Values, h *schema.Hook, t *lua.LTable) error {
	topics := h.Modifiers.Members[0].Kind >= schema.List
	if topics {
		switch {
		case h == h.AnyVersion && (t.RawGetString("topics") != lua.LNil || t.RawGetString("properties") != lua.LNil):
		case h.Name == h.Point: // before 5.0 the topics are the whole result
			of := &lua.LTable{}
			of.RawSetString(h.Modifiers.Members[0].Name, t)
			t = of
		case t.RawGetInt(1) != lua.LNil:
			return errors.New("want {topics = {...}} from a hook for MQTT 5.0, got a bare list of topics")
		}
	}
	if sandbox.IsEmpty(t) {
		return errors.New("the table is empty; return true to accept without modifiers")
	}
	return read(v, format{topics}, h.Modifiers, t) // scripts may return properties as they received them
}

// ReadRefusal reads {reason_code = CODE, properties = {p_reason_string = TEXT}} into v.Answer.
// Hooks whose names begin with auth_ can refuse in this form.
func ReadRefusal(v *schema.Values, h *schema.Hook, t *lua.LTable) error {
	return read(v, format{}, h.Refusal, t)
}

func read(v *schema.Values, x format, f *schema.Field, t *lua.LTable) error {
	if err := schema.Read(v, x, f, lua.LValue(t)); err != nil {
		return fmt.Errorf("modifier %w", err)
	}
	return nil
}

// ReadArguments reads a table in the form of Args.Table. Missing arguments keep their values.
func ReadArguments(v *schema.Values, h *schema.Hook, t *lua.LTable) error {
	return schema.Read(v, format{true}, h.Arguments, lua.LValue(t))
}

// format implements schema.Format.
type format struct{ empty bool } // accepts empty tables of names

// Value implements schema.Format.
func (format) Value(_ *schema.Field, v lua.LValue) (schema.Value, error) {
	switch x := v.(type) {
	case lua.LString:
		return schema.Value{Kind: schema.Text, Text: string(x)}, nil
	case lua.LNumber:
		return schema.Value{Kind: schema.Integer, Number: float64(x)}, nil
	case lua.LBool:
		if x {
			return schema.Value{Kind: schema.Boolean, Number: 1}, nil
		}
		return schema.Value{Kind: schema.Boolean}, nil
	}
	return schema.Value{Kind: schema.Other, Text: "a " + v.Type().String()}, nil
}

// Items implements schema.Format.
func (format) Items(f *schema.Field, v lua.LValue, item func(lua.LValue) error) error {
	t, ok := v.(*lua.LTable)
	if !ok {
		return fmt.Errorf("want an array, got a %s", v.Type())
	}
	n, err := length(t)
	for i := 1; i <= n && err == nil; i++ {
		err = item(t.RawGetInt(i))
	}
	return err
}

// length returns the length of an array, or an error if the table has other keys.
func length(t *lua.LTable) (int, error) {
	n, last := t.Len(), lua.LValue(lua.LNil)
	whole := true
	for i := 1; i <= n; i++ {
		whole = whole && t.RawGetInt(i) != lua.LNil
	}
	if n > 0 {
		last = sandbox.Number(float64(n))
	}
	if other, _ := t.Next(last); other != lua.LNil || !whole {
		return 0, errors.New("want an array, got a table with other keys")
	}
	return n, nil
}

// Members implements schema.Format.
func (form format) Members(f *schema.Field, v lua.LValue, member func(string, lua.LValue) error) error {
	t, ok := v.(*lua.LTable)
	switch {
	case !ok && f.Kind == schema.Topics:
		return fmt.Errorf("want {topic, qos}, got a %s", v.Type())
	case !ok:
		return fmt.Errorf("want a table, got a %s", v.Type())
	case f.Kind == schema.UserProperties:
		return userProperty(t, member)
	case f.Kind == schema.Topics:
		return topic(t, member)
	}
	if sandbox.IsEmpty(t) && !form.empty && f.Kind != schema.Scalars {
		return errors.New("the table is empty")
	}
	for k, v := range sandbox.Entries(t) {
		if err := member(k.String(), v); err != nil {
			return err
		}
	}
	return nil
}

// userProperty parses {k = v}.
func userProperty(t *lua.LTable, member func(string, lua.LValue) error) error {
	k, v := t.Next(lua.LNil)
	if next, _ := t.Next(k); k.Type() != lua.LTString || v.Type() != lua.LTString || next != lua.LNil {
		return errors.New("want a table with one name and one string")
	}
	return cmp.Or(member("key", k), member("val", v))
}

// topic parses {filter, qos} or {filter, {qos, {options}}}.
func topic(t *lua.LTable, member func(string, lua.LValue) error) error {
	n, err := length(t)
	if err != nil || n != 2 {
		return cmp.Or(err, fmt.Errorf("want {topic, qos}, got %d items", n))
	}
	qos, options := t.RawGetInt(2), lua.LValue(lua.LNil)
	if pair, ok := qos.(*lua.LTable); ok {
		if n, err = length(pair); err != nil {
			return err
		}
		qos, options = pair.RawGetInt(1), pair.RawGetInt(2)
		if n > 2 || n == 2 && options.Type() != lua.LTTable {
			return errors.New("want {topic, {qos, {options}}}, got an unexpected value next to the qos")
		}
	}
	if err = cmp.Or(member("topic", t.RawGetInt(1)), member("qos", qos)); err == nil && options != lua.LNil {
		t = options.(*lua.LTable)
		for k, v := t.Next(lua.LNil); k != lua.LNil && err == nil; k, v = t.Next(k) {
			err = member(k.String(), v)
		}
	}
	return err
}
