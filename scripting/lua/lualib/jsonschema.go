package lualib

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

var schemaOptions = Param{"options", "table?", "assert_format = true also checks format in drafts 2019-09 and 2020-12, where it is only an annotation"}

var jsonschemaModule = Module{
	Name: "jsonschema", Doc: "Validates values against JSON Schema, drafts 4 to 2020-12 (the default). References may name files in script.script_dir, and are never fetched from a network.",
	Functions: []Function{
		{Name: "load", Params: []Param{{"file", "string", "path below script.script_dir"}, schemaOptions}, Returns: "userdata",
			Doc: "Returns the schema in a file. Call it when the script loads. The script is reloaded when the file changes."},
		{Name: "compile", Params: []Param{{"text", "string", "a schema in JSON"}, schemaOptions}, Returns: "userdata", Doc: "Returns the schema in a string."},
		{Name: "validate", Params: []Param{{"schema", "any", "a result of load or compile"}, {"value", "any", "a JSON text, or a value such as a decoded table"}},
			Returns: "boolean, string?", Doc: "Returns true, or false and a message with the place of a violation. Malformed JSON is a violation."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		c := &schemaCache{binding: b}
		return map[string]lua.LGFunction{
			"load":    func(L *lua.LState) int { return c.push(L, "jsonschema.load", schemaKey{file: path.Clean(text(L, 1))}) },
			"compile": func(L *lua.LState) int { return c.push(L, "jsonschema.compile", schemaKey{text: text(L, 1)}) },
			"validate": func(L *lua.LState) int {
				x := handle[*compiledSchema](L, "jsonschema.validate", "jsonschema.load or jsonschema.compile")
				return decoded(L, lua.LFalse, "jsonschema", func() lua.LValue {
					x.validate(L, instanceOf(L, b.state, L.Get(2)))
					return lua.LTrue
				})
			},
		}
	},
}

// schemaCache has the schemas of one state. They live as long as it does, so their size is bounded.
type schemaCache struct {
	*binding
	schemas map[schemaKey]*lua.LUserData
	size    int // bytes of their sources, and schemaOverhead for each
}

type schemaKey struct {
	file, text   string
	assertFormat bool
}

// Limits of a schemaCache, in bytes of source.
const (
	maxSchemaBytes = 2 << 20
	schemaOverhead = 2 << 10
)

// push pushes a schema, which it compiles if the state does not have it yet.
func (c *schemaCache) push(L *lua.LState, what string, key schemaKey) int {
	if options, ok := L.Get(2).(*lua.LTable); ok {
		key.assertFormat = lua.LVAsBool(options.RawGetString("assert_format"))
	}
	c.state.Spend(L, len(key.text)/bytesPerStep)
	if c.schemas[key] == nil {
		loader := &schemaLoader{cache: c, L: L, text: key.text, size: schemaOverhead}
		x, err := loader.compile(key)
		if err != nil {
			L.RaiseError("%s: %s", what, strings.ReplaceAll(err.Error(), schemaRoot, ""))
		}
		if c.schemas == nil {
			c.schemas = map[schemaKey]*lua.LUserData{}
		}
		key.file, key.text = strings.Clone(key.file), strings.Clone(key.text)
		c.schemas[key] = &lua.LUserData{Value: x, Metatable: lua.LNil}
		c.size += loader.size
	}
	L.Push(c.schemas[key])
	return 1
}

// URLs by which the library knows the script directory, the schema of compile, and the negation of a schema.
const (
	schemaRoot    = "file:///"
	inlineSchema  = schemaRoot + "(string)"
	negatedSchema = "urn:lunemq:negated"
)

// schemaLoader compiles one schema. It implements jsonschema.URLLoader.
type schemaLoader struct {
	cache *schemaCache
	L     *lua.LState
	text  string // of inlineSchema
	size  int
}

func (l *schemaLoader) compile(key schemaKey) (x *compiledSchema, err error) {
	compiler, location := jsonschema.NewCompiler(), inlineSchema
	compiler.DefaultDraft(jsonschema.Draft2020)
	compiler.UseLoader(l)
	if key.assertFormat {
		compiler.AssertFormat()
	}
	if key.file != "" {
		location = schemaRoot + (&url.URL{Path: key.file}).EscapedPath()
	}
	x = &compiledSchema{state: l.cache.state}
	if x.schema, err = compiler.Compile(location); err != nil {
		return nil, err
	}
	if err := compiler.AddResource(negatedSchema, map[string]any{"not": map[string]any{"$ref": location}}); err != nil {
		return nil, err
	}
	if x.negated, err = compiler.Compile(negatedSchema); err != nil {
		return nil, err
	}
	x.instrument(reflect.ValueOf(x.schema), map[*jsonschema.Schema]bool{})
	return x, nil
}

// Load implements jsonschema.URLLoader.
func (l *schemaLoader) Load(location string) (document any, err error) {
	source := l.text
	if location != inlineSchema {
		name, local := strings.CutPrefix(location, schemaRoot)
		if !local {
			return nil, errors.New("remote references are not fetched; save the schema in script.script_dir and refer to it by its path, as file:///PATH if the referring schema has an $id")
		}
		if name, err = url.PathUnescape(name); err == nil {
			source, err = l.cache.files.read(name)
		}
		if err != nil {
			return nil, err
		}
	}
	l.size += len(source)
	if l.cache.size+l.size > maxSchemaBytes {
		return nil, fmt.Errorf("the script has more than %d bytes of schemas; compile each one once, when the script loads", maxSchemaBytes)
	}
	l.cache.state.Spend(l.L, compileSteps*(schemaOverhead+len(source)))
	return parseInstance(l.L, l.cache.state, source)
}

// compiledSchema is a schema that charges its validations to the calls of one state.
type compiledSchema struct {
	schema *jsonschema.Schema
	// negated accepts what schema rejects. Below "not" the library stops at the first violation and does not describe it.
	negated *jsonschema.Schema
	state   *sandbox.State

	L *lua.LState // of the validation in progress
	// describing is set while a violation is being described. left is the number of values that may still be visited for that.
	describing bool
	left       int
}

// maxDescribed is the number of values that are visited to describe a violation. The library keeps an error for each.
const maxDescribed = 5000

// validate rejects a value that does not match.
func (c *compiledSchema) validate(L *lua.LState, v any) {
	c.L, c.describing, c.left = L, false, maxDescribed
	defer func() { c.L = nil }()
	if c.negated.Validate(v) != nil {
		return
	}
	c.describing = true
	violation, ok := errors.AsType[*jsonschema.ValidationError](c.schema.Validate(v))
	if !ok {
		reject("the value does not match")
	}
	for len(violation.Causes) > 0 && !isAlternative(violation) {
		// The library visits the members of an object in random order.
		violation = slices.MinFunc(violation.Causes, func(a, b *jsonschema.ValidationError) int {
			return cmp.Or(slices.Compare(a.InstanceLocation, b.InstanceLocation), cmp.Compare(a.SchemaURL, b.SchemaURL))
		})
	}
	for i, name := range violation.InstanceLocation { // a decoded value can repeat one long name at each level
		violation.InstanceLocation[i] = name[:min(len(name), 300)]
	}
	text := (&jsonschema.ValidationError{InstanceLocation: violation.InstanceLocation, ErrorKind: violation.ErrorKind}).Error()
	reject("%.300s", text)
}

// isAlternative reports whether the causes of a violation are alternatives, so that none of them is the reason.
func isAlternative(e *jsonschema.ValidationError) bool {
	keywords := e.ErrorKind.KeywordPath()
	return len(keywords) > 0 && slices.Contains([]string{"anyOf", "oneOf", "contains", "minContains"}, keywords[0])
}

// instrument makes each subschema that v leads to call charge. The check of a format is the only callback that the
// library makes before it descends. Without a budget a recursive schema takes exponential time for a small value.
// Some targets of $dynamicRef are only in unexported fields, so the schemas are found by reflection.
func (c *compiledSchema) instrument(v reflect.Value, seen map[*jsonschema.Schema]bool) {
	switch t := v.Type(); {
	case t == reflect.TypeFor[*jsonschema.Schema]():
		s := (*jsonschema.Schema)(v.UnsafePointer())
		if s == nil || seen[s] {
			return
		}
		seen[s] = true
		for _, field := range v.Elem().Fields() {
			c.instrument(field, seen)
		}
		c.meter(s)
	case t == reflect.TypeFor[*jsonschema.DynamicRef]() && !v.IsNil():
		c.instrument(v.Elem().FieldByName("Ref"), seen)
	case t.Kind() == reflect.Interface && !v.IsNil():
		c.instrument(v.Elem(), seen)
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Map:
		for _, item := range v.Seq2() {
			c.instrument(item, seen)
		}
	}
}

func (c *compiledSchema) meter(s *jsonschema.Schema) {
	own, metered := s.Format, &jsonschema.Format{}
	if own != nil {
		metered.Name = own.Name
	}
	if metered.Name == "regex" {
		own = &jsonschema.Format{Validate: c.checkRegex}
	}
	c.replaceKeywords(s)
	metered.Validate = func(v any) error {
		c.charge(s, own != nil, v)
		if own != nil {
			return own.Validate(v)
		}
		return nil
	}
	s.Format = metered
}

// visitSteps is what applying a subschema to a value costs, in instructions.
const visitSteps = 30

// charge charges what a subschema does with a value itself, and its visits to subschemas that return before they charge.
func (c *compiledSchema) charge(s *jsonschema.Schema, hasFormat bool, v any) {
	visits, steps := 1+len(s.AllOf)+len(s.AnyOf)+len(s.OneOf), 0
	switch v := v.(type) {
	case string:
		steps += len(v) / bytesPerStep
		if s.Pattern != nil || hasFormat {
			steps += 4 * len(v)
		}
	case map[string]any:
		visits += len(v)
		for name := range v {
			steps += (1 + len(name)) * 4 * len(s.PatternProperties)
		}
	case []any:
		visits += len(v)
	}
	c.state.Spend(c.L, steps+visitSteps*visits)
	c.left -= visits
	if c.describing && c.left < 0 {
		reject("the value does not match, and is too large to say where")
	}
}
