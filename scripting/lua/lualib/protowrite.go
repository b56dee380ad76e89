package lualib

import (
	"fmt"
	"math"

	lua "github.com/yuin/gopher-lua"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func (b *binding) protoEncode(L *lua.LState) int {
	m := dynamicpb.NewMessage(handle[protoreflect.MessageDescriptor](L, "protobuf.encode", "protobuf.type"))
	protoWriter{L, b.state}.message(m, L.Get(2).(*lua.LTable), 0)
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m) // otherwise the order of fields is random
	if err != nil {
		L.RaiseError("protobuf.encode: %s", protoError(err))
	}
	L.Push(Text(L, b.state, data))
	return 1
}

// protoWriter converts a table to a message. It raises errors.
type protoWriter struct {
	L     *lua.LState
	state *sandbox.State
}

func (w protoWriter) mismatch(f protoreflect.FieldDescriptor, want string, v lua.LValue) {
	got := "a " + v.Type().String()
	if n, ok := ExactInteger(v); ok {
		got = fmt.Sprint(n)
	} else if v.Type() == lua.LTNumber {
		got = sandbox.Text(v)
	}
	w.L.RaiseError("protobuf.encode: %s: want %s, got %s", f.FullName(), want, got)
}

func (w protoWriter) table(f protoreflect.FieldDescriptor, v lua.LValue) *lua.LTable {
	t, ok := v.(*lua.LTable)
	if !ok {
		w.mismatch(f, "a table", v)
	}
	w.state.Complete(w.L, t)
	return t
}

func (w protoWriter) message(m protoreflect.Message, t *lua.LTable, depth int) {
	if depth >= maxDepth {
		w.L.RaiseError("protobuf.encode: tables are nested more than %d deep, or contain themselves", maxDepth)
	}
	w.state.Spend(w.L, protoSteps*(1+depth/4)) // the library measures a message once for each level above it
	w.state.Charge(w.L, protoMessageCost)
	w.state.Complete(w.L, t)
	t.ForEach(func(k, v lua.LValue) {
		name, _ := k.(lua.LString)
		f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
		switch {
		case f == nil:
			w.L.RaiseError("protobuf.encode: %s has no field %q", m.Descriptor().FullName(), clip(k.String()))
		case v == Null:
			w.state.Spend(w.L, 1)
		case f.ContainingOneof() != nil && m.WhichOneof(f.ContainingOneof()) != nil:
			w.L.RaiseError("protobuf.encode: %s: more than one of its fields has a value", f.ContainingOneof().FullName())
		default:
			w.field(m, f, v, depth)
		}
	})
}

func (w protoWriter) field(m protoreflect.Message, f protoreflect.FieldDescriptor, v lua.LValue, depth int) {
	switch {
	case f.IsList():
		t := w.table(f, v)
		n, ok := ArrayLen(w.L, w.state, t)
		if first, _ := t.Next(lua.LNil); !ok && first != lua.LNil {
			w.mismatch(f, "an array", v)
		}
		list := m.Mutable(f).List()
		for i := range n {
			list.Append(w.value(f, sandbox.Item(t, i+1), depth))
		}
	case f.IsMap():
		entries := m.Mutable(f).Map()
		w.table(f, v).ForEach(func(k, v lua.LValue) {
			w.state.Charge(w.L, costEntry)
			entries.Set(w.value(f.MapKey(), k, depth).MapKey(), w.value(f.MapValue(), v, depth))
		})
	default:
		m.Set(f, w.value(f, v, depth))
	}
}

func (w protoWriter) value(f protoreflect.FieldDescriptor, v lua.LValue, depth int) protoreflect.Value {
	w.state.Spend(w.L, protoSteps)
	w.state.Charge(w.L, protoValueCost)
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		m := dynamicpb.NewMessage(f.Message())
		w.message(m, w.table(f, v), depth+1)
		return protoreflect.ValueOfMessage(m)
	case protoreflect.BoolKind:
		if v.Type() != lua.LTBool {
			w.mismatch(f, "true or false", v)
		}
		return protoreflect.ValueOfBool(v == lua.LTrue)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(w.string(f, v, depth))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(w.string(f, v, depth)))
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(float32(w.float(f, v)))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(w.float(f, v))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(w.enum(f, v))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(w.integer(f, v, 0, math.MaxUint32)))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(w.integer(f, v, 0, math.MaxUint64))
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(int32(w.integer(f, v, math.MinInt32, math.MaxInt32)))
	}
	return protoreflect.ValueOfInt64(int64(w.integer(f, v, math.MinInt64, math.MaxInt64)))
}

func (w protoWriter) string(f protoreflect.FieldDescriptor, v lua.LValue, depth int) string {
	s, ok := v.(lua.LString)
	if !ok {
		w.mismatch(f, "a string", v)
	}
	w.state.Spend(w.L, len(s)/bytesPerStep*(1+depth/4))
	w.state.Charge(w.L, 2*len(s)) // its copy and the output
	return string(s)
}

func (w protoWriter) float(f protoreflect.FieldDescriptor, v lua.LValue) float64 {
	n, ok := v.(lua.LNumber)
	if !ok {
		w.mismatch(f, "a number", v)
	}
	return float64(n)
}

func (w protoWriter) enum(f protoreflect.FieldDescriptor, v lua.LValue) protoreflect.EnumNumber {
	name, ok := v.(lua.LString)
	if !ok {
		return protoreflect.EnumNumber(w.integer(f, v, math.MinInt32, math.MaxInt32))
	}
	known := f.Enum().Values().ByName(protoreflect.Name(name))
	if known == nil {
		w.L.RaiseError("protobuf.encode: %s: %s has no value %q", f.FullName(), f.Enum().FullName(), clip(string(name)))
	}
	return known.Number()
}

// integer returns a number, an exact integer or a decimal string from least to most, in two's complement.
func (w protoWriter) integer(f protoreflect.FieldDescriptor, v lua.LValue, least int64, most uint64) uint64 {
	x := v
	if s, ok := v.(lua.LString); ok && len(s) <= len("-9223372036854775808") {
		x, _ = parseInteger(w.L, w.state, string(s))
	} else if v == lua.LNumber(0) { // also -0
		return 0
	}
	switch n := integerOf(x).(type) {
	case int64:
		if n >= least {
			return uint64(n)
		}
	case uint64:
		if n <= most {
			return n
		}
	}
	w.mismatch(f, fmt.Sprintf("a whole number from %d to %d", least, most), v)
	return 0
}
