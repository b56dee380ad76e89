package lualib

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	lua "github.com/yuin/gopher-lua"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

var protoType = Param{"type", "any", "a result of protobuf.type"}

var protobufModule = Module{
	Name: "protobuf", Doc: "Reads and writes Protocol Buffers, with .proto files in script.script_dir. A script is reloaded when one of its files changes.",
	Functions: []Function{
		{Name: "type", Params: []Param{{"file", "string", "path of a .proto file below script.script_dir"}, {"name", "string", "full name of a message, such as plant.Reading"}},
			Returns: "userdata", Doc: "Returns a message type of a file or its imports. Call it when the script loads, so that an error in the file keeps the previous version active."},
		{Name: "decode", Params: []Param{protoType, codecData, {"options", "table?", "exact = true does not round integers beyond 2^53"}}, Returns: "table?, string?",
			Doc: "Returns the fields of a message by their names in the file, or nil and a message if the data is malformed. Enums are names. Unknown fields are dropped."},
		{Name: "encode", Params: []Param{protoType, {"message", "table", "fields by their names in the file"}}, Returns: "string",
			Doc: "Returns the encoding of a message. An unknown field or a value that does not fit its field raises an error."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{"type": b.protoType, "decode": b.protoDecode, "encode": b.protoEncode}
	},
}

// compileSteps is what compiling a schema costs for each of its bytes, in instructions.
const compileSteps = 20

// proto returns a compiled file, and the bytes that this call has read for it. Imports are searched for in the script
// directory, next to the file, and among the well-known types.
func (f *Files) proto(name string) (file linker.File, size int, err error) {
	if f == nil {
		return nil, 0, errNoFiles
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if file := f.protos[name]; file != nil {
		return file, 0, nil
	}
	compiler := protocompile.Compiler{MaxParallelism: 1, Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
		Accessor: func(wanted string) (io.ReadCloser, error) {
			text, err := f.Read(wanted)
			if errors.Is(err, fs.ErrNotExist) && wanted != name {
				text, err = f.Read(path.Join(path.Dir(name), wanted))
			}
			return io.NopCloser(strings.NewReader(text)), err
		}})}
	source, err := f.Read(name)
	if err != nil {
		return nil, 0, err
	}
	files, err := compiler.Compile(context.Background(), name)
	if err != nil {
		return nil, len(source), err
	}
	if f.protos == nil {
		f.protos = map[string]linker.File{}
	}
	f.protos[strings.Clone(name)] = files[0]
	return files[0], len(source), nil
}

func (b *binding) protoType(L *lua.LState) int {
	name, message := path.Clean(text(L, 1)), protoreflect.FullName(strings.TrimPrefix(text(L, 2), "."))
	file, size, err := b.files.proto(name)
	b.state.Spend(L, 100+compileSteps*size)
	if err != nil {
		L.RaiseError("protobuf.type: %s", err.Error())
	}
	found, err := linker.ResolverFromFile(file).FindMessageByName(message)
	if err != nil {
		hint := ""
		if all := file.Messages(); all.Len() > 0 {
			hint = "; want a name with its package, such as " + string(all.Get(0).FullName())
		}
		L.RaiseError("protobuf.type: %s has no message %q%s", name, clip(string(message)), hint)
	}
	b.state.Charge(L, costTable)
	L.Push(&lua.LUserData{Value: found.Descriptor(), Metatable: lua.LNil})
	return 1
}

// handle returns the content of the first argument, which the function maker has returned.
func handle[T any](L *lua.LState, what, maker string) T {
	var content any
	if u, ok := L.Get(1).(*lua.LUserData); ok {
		content = u.Value
	}
	v, ok := content.(T)
	if !ok {
		L.RaiseError("bad argument #1 to %s: want a result of %s, got %s", what, maker, L.Get(1).Type().String())
	}
	return v
}

// What the library allocates and executes for a message and for a value of a field.
const (
	protoMessageCost = 768
	protoValueCost   = 64
	protoSteps       = 30
)

func (b *binding) protoDecode(L *lua.LState) int {
	kind := handle[protoreflect.MessageDescriptor](L, "protobuf.decode", "protobuf.type")
	r := protoReader{values{L, b.state, exactOption(L, 3)}}
	return decoded(L, lua.LNil, "protobuf", func() lua.LValue {
		size := len(text(L, 2))
		b.state.Spend(L, size/bytesPerStep)
		b.state.Charge(L, 2*size) // the input, and the strings and unknown fields of the message
		data := []byte(text(L, 2))
		r.measure(kind, data, 0)
		m := dynamicpb.NewMessage(kind)
		if err := (proto.UnmarshalOptions{DiscardUnknown: true, Resolver: noExtensions}).Unmarshal(data, m); err != nil {
			reject("%s", protoError(err))
		}
		return r.message(m)
	})
}

// noExtensions makes extensions unknown fields, which measure does not look into.
var noExtensions = new(protoregistry.Types)

// protoError returns the text of an error without the prefix of the library, whose space is of varying kind.
func protoError(err error) string {
	return strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:"))
}

// protoReader converts a message to a table.
type protoReader struct{ values }

// measure charges what decoding a message will need, and rejects one that is nested too deeply. The library would
// allocate hundreds of bytes for each two of the input, and recurse 10,000 times.
func (r protoReader) measure(kind protoreflect.MessageDescriptor, data []byte, depth int) {
	if depth > maxDepth {
		reject("messages are nested more than %d deep", maxDepth)
	}
	r.state.Charge(r.L, protoMessageCost)
	for groups := 0; len(data) > 0; {
		r.state.Spend(r.L, protoSteps)
		number, wire, n := protowire.ConsumeTag(data)
		r.check(kind, n)
		data = data[n:]
		f := kind.Fields().ByNumber(number)
		switch {
		case wire == protowire.StartGroupType && groups == 0 && f != nil && f.Kind() == protoreflect.GroupKind:
			content, n := protowire.ConsumeGroup(number, data)
			r.check(kind, n)
			r.state.Spend(r.L, n)
			r.measure(f.Message(), content, depth+1)
			data = data[n:]
			continue
		case wire == protowire.StartGroupType: // of an unknown field
			groups++
			if depth+groups > maxDepth {
				reject("groups are nested more than %d deep", maxDepth)
			}
			continue
		case wire == protowire.EndGroupType && groups > 0:
			groups--
			continue
		}
		n = protowire.ConsumeFieldValue(number, wire, data)
		r.check(kind, n)
		if f != nil && groups == 0 {
			r.measureField(f, wire, data, depth)
		}
		data = data[n:]
	}
}

// measureField is measure for the value with which data begins.
func (r protoReader) measureField(f protoreflect.FieldDescriptor, wire protowire.Type, data []byte, depth int) {
	count := 1
	if wire == protowire.BytesType {
		switch content, _ := protowire.ConsumeBytes(data); f.Kind() {
		case protoreflect.MessageKind, protoreflect.GroupKind:
			r.measure(f.Message(), content, depth+1)
		case protoreflect.StringKind, protoreflect.BytesKind:
		case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
			count = len(content) / 4
		case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
			count = len(content) / 8
		default: // packed varints
			for _, b := range content {
				count += int(1 - b>>7)
			}
		}
	}
	r.state.Spend(r.L, 4*count)
	r.state.Charge(r.L, count*protoValueCost)
}

// check rejects the input if n is an error of package protowire.
func (protoReader) check(kind protoreflect.MessageDescriptor, n int) {
	if n < 0 {
		reject("invalid data for %s: %s", kind.FullName(), protoError(protowire.ParseError(n)))
	}
}

// message returns the fields that are set. Lists, maps and fields without presence always have a value, since the
// wire format does not tell an empty one from a missing one.
func (r protoReader) message(m protoreflect.Message) lua.LValue {
	fields := m.Descriptor().Fields()
	r.state.Spend(r.L, 4*fields.Len())
	t := r.object(min(fields.Len(), 4))
	for i := range fields.Len() {
		if f := fields.Get(i); m.Has(f) || !f.HasPresence() {
			r.put(t, lua.LString(f.Name()), r.field(f, m.Get(f)))
		}
	}
	return t
}

func (r protoReader) field(f protoreflect.FieldDescriptor, v protoreflect.Value) lua.LValue {
	switch {
	case f.IsList():
		list := v.List()
		t := r.array(list.Len())
		for i := range list.Len() {
			r.put(t, lua.LNumber(i+1), r.value(f, list.Get(i)))
		}
		return t
	case f.IsMap():
		t, keys := r.object(v.Map().Len()), protoReader{values{r.L, r.state, true}}
		v.Map().Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
			r.put(t, keys.value(f.MapKey(), k.Value()), r.value(f.MapValue(), v))
			return true
		})
		return t
	}
	return r.value(f, v)
}

func (r protoReader) value(f protoreflect.FieldDescriptor, v protoreflect.Value) lua.LValue {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return lua.LBool(v.Bool())
	case protoreflect.EnumKind:
		if known := f.Enum().Values().ByNumber(v.Enum()); known != nil {
			return lua.LString(known.Name())
		}
		return lua.LNumber(v.Enum())
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return lua.LNumber(v.Float())
	case protoreflect.StringKind:
		return Text(r.L, r.state, v.String())
	case protoreflect.BytesKind:
		return Text(r.L, r.state, v.Bytes())
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return r.message(v.Message())
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return r.uint(v.Uint())
	}
	return r.int(v.Int())
}
