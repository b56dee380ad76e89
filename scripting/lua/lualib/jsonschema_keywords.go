package lualib

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"math/big"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// keyword implements jsonschema.SchemaExt.
type keyword func(*jsonschema.ValidatorContext, any)

func (k keyword) Validate(ctx *jsonschema.ValidatorContext, v any) { k(ctx, v) }

// compareSteps is what comparing or hashing one value costs, in instructions.
const compareSteps = 20

// replaceKeywords replaces enum, uniqueItems and patterns, whose work in the library could be neither charged nor interrupted.
func (c *compiledSchema) replaceKeywords(s *jsonschema.Schema) {
	if s.Enum != nil {
		only := &jsonschema.Schema{DraftVersion: s.DraftVersion, Location: s.Location, Enum: s.Enum}
		s.Extensions = append(s.Extensions, keyword(func(ctx *jsonschema.ValidatorContext, v any) {
			steps := compareSteps
			if _, isText := v.(string); isText {
				steps = 4
			}
			c.state.Spend(c.L, steps*len(only.Enum.Values))
			if only.Validate(v) != nil {
				ctx.AddError(&kind.Enum{Got: v, Want: only.Enum.Values})
			}
		}))
	}
	if s.UniqueItems {
		s.Extensions = append(s.Extensions, keyword(c.checkUnique))
	}
	s.Enum, s.UniqueItems = nil, false
	if re, is := s.Pattern.(*regexp.Regexp); is {
		s.Pattern = meteredPattern{re, c}
	}
	for pattern, schema := range maps.Clone(s.PatternProperties) {
		if re, is := pattern.(*regexp.Regexp); is {
			delete(s.PatternProperties, pattern)
			s.PatternProperties[meteredPattern{re, c}] = schema
		}
	}
}

// meteredPattern is a jsonschema.Regexp whose match of a long text ends at script.timeout.
type meteredPattern struct {
	*regexp.Regexp
	schema *compiledSchema
}

func (p meteredPattern) MatchString(text string) bool {
	const shortText = 4 << 10
	p.schema.state.Spend(p.schema.L, min(len(text), shortText))
	if len(text) <= shortText {
		return p.Regexp.MatchString(text)
	}
	return p.MatchReader(meteredText{strings.NewReader(text), p.schema})
}

type meteredText struct {
	text   *strings.Reader
	schema *compiledSchema
}

func (t meteredText) ReadRune() (rune, int, error) {
	t.schema.state.Spend(t.schema.L, 1)
	return t.text.ReadRune()
}

// checkUnique implements uniqueItems in linear time.
func (c *compiledSchema) checkUnique(ctx *jsonschema.ValidatorContext, v any) {
	items, _ := v.([]any)
	seen, h := map[[16]byte]int{}, sha256.New()
	for i, item := range items {
		h.Reset()
		c.writeCanonical(h, item)
		key := [16]byte(h.Sum(nil))
		if first, is := seen[key]; is {
			ctx.AddError(&kind.UniqueItems{Duplicates: [2]int{first, i}})
			return
		}
		seen[key] = i
	}
}

// writeCanonical writes the same bytes for two values if, and only if, they are equal.
//
// Spec: JSON Schema 2020-12 Core §4.2.2.
func (c *compiledSchema) writeCanonical(w io.Writer, v any) {
	c.state.Spend(c.L, compareSteps)
	switch v := v.(type) {
	case string:
		c.state.Spend(c.L, len(v)/bytesPerStep)
		fmt.Fprintf(w, `"%d:%s`, len(v), v)
	case []any:
		fmt.Fprintf(w, "[%d:", len(v))
		for _, item := range v {
			c.writeCanonical(w, item)
		}
	case map[string]any:
		fmt.Fprintf(w, "{%d:", len(v))
		for _, name := range slices.Sorted(maps.Keys(v)) {
			c.writeCanonical(w, name)
			c.writeCanonical(w, v[name])
		}
	default:
		text := fmt.Sprint(v)
		if number, is := new(big.Rat).SetString(text); is {
			text = number.String()
			c.state.Spend(c.L, len(text))
		}
		fmt.Fprintf(w, "%s;", text)
	}
}

// checkRegex implements the format regex. It does not compile the text, which could take much memory.
func (c *compiledSchema) checkRegex(v any) error {
	const maxBytes, stepsPerByte, stepsWithFlags = 1 << 10, 100, 5000
	text, _ := v.(string)
	if len(text) > maxBytes {
		reject("a regular expression may have %d bytes", maxBytes)
	}
	steps := stepsPerByte
	if strings.Contains(strings.ReplaceAll(text, "(?:", ""), "(?") { // ignoring case is slow
		steps = stepsWithFlags
	}
	c.state.Spend(c.L, steps*len(text))
	_, err := syntax.Parse(text, syntax.Perl)
	return err
}
