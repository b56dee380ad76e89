package jsonpath

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"unsafe"
)

// MaxDepth is the maximum nesting depth of arrays and objects.
const MaxDepth = 64

// Errors of a document.
var (
	ErrSyntax = errors.New("invalid JSON")
	ErrDepth  = fmt.Errorf("JSON is nested more than %d deep", MaxDepth)
)

// Path selects a value of a document. The zero value selects the whole document. Immutable.
type Path struct{ steps []step }

// step selects a member by its name, or an element by its index.
type step struct {
	name  string
	index int // -1 if name is not a number
}

// Parse parses a path. Dots separate the names. An array index counts from 0 and is written as list[0]
// or list.0. A backslash makes the next character part of the name.
func Parse(text string) (Path, error) {
	var p Path
	for rest := text; rest != ""; {
		var name string
		if rest[0] == '[' {
			var closed bool
			if name, rest, closed = strings.Cut(rest[1:], "]"); !closed || index(name) < 0 {
				return Path{}, fmt.Errorf("invalid path %q: want an index from 0 in brackets, such as list[0]", text)
			}
		} else {
			if len(p.steps) > 0 {
				if rest[0] != '.' {
					return Path{}, fmt.Errorf("invalid path %q: want a dot after ]", text)
				}
				rest = rest[1:]
			}
			name, rest = cutName(rest)
			if name == "" {
				return Path{}, fmt.Errorf(`invalid path %q: a name is empty; write \. for a dot in a name`, text)
			}
		}
		p.steps = append(p.steps, step{name, index(name)})
	}
	return p, nil
}

// cutName returns the name at the beginning of a path, and the rest.
func cutName(path string) (name, rest string) {
	var b strings.Builder
	i := 0
	for ; i < len(path) && path[i] != '.' && path[i] != '['; i++ {
		if path[i] == '\\' && i+1 < len(path) {
			i++
		}
		b.WriteByte(path[i])
	}
	return b.String(), path[i:]
}

func index(name string) int {
	n, err := strconv.ParseUint(name, 10, 31)
	if err != nil {
		return -1
	}
	return int(n)
}

// Kind is the type of a value.
type Kind uint8

// Kinds. Missing means that the document has no value at the path.
const (
	Missing Kind = iota
	Null
	Bool
	Number
	String
	Array
	Object
)

// Value is a value in a valid document.
type Value struct {
	Kind Kind
	Raw  string // its JSON text, which shares the memory of the document
}

// Float returns a number. ok is false for other kinds, and for numbers beyond the range of float64.
func (v Value) Float() (f float64, ok bool) {
	if v.Kind != Number {
		return 0, false
	}
	if f, ok := shortDecimal(v.Raw); ok {
		return f, true
	}
	f, err := strconv.ParseFloat(v.Raw, 64)
	return f, err == nil
}

// shortDecimal converts a valid number that has at most 15 digits and no exponent. Its digits and the power of ten are
// exact as float64, so their quotient is rounded correctly.
func shortDecimal(text string) (f float64, ok bool) {
	text, negative := strings.CutPrefix(text, "-")
	if text == "" || len(text) > 15 {
		return 0, false
	}
	digits, decimals := int64(0), 0
	for i := range len(text) {
		switch c := text[i]; {
		case c-'0' <= 9:
			digits = 10*digits + int64(c-'0')
		case c == '.':
			decimals = len(text) - 1 - i
		default:
			return 0, false
		}
	}
	f = float64(digits) / math.Pow10(decimals)
	if negative {
		f = -f
	}
	return f, true
}

// Text returns the content of a string, or Raw for other kinds. It may share the memory of the document.
func (v Value) Text() string {
	if v.Kind != String {
		return v.Raw
	}
	return unquote(v.Raw)
}

// Items returns the members of an object with their names, or the elements of an array with their indexes, in order.
// Other kinds have none.
func (v Value) Items() iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		if v.Kind != Array && v.Kind != Object {
			return
		}
		s := search{text: v.Raw}
		for i, at := 0, SkipSpace(v.Raw, 1); at < len(v.Raw)-1; i++ {
			key := strconv.Itoa(i)
			if v.Kind == Object {
				end, _ := stringEnd(v.Raw, at)
				key, at = unquote(v.Raw[at:end]), SkipSpace(v.Raw, SkipSpace(v.Raw, end)+1)
			}
			end := s.value(at, 0, nil, true)
			if !yield(key, s.found) {
				return
			}
			at = SkipSpace(v.Raw, SkipSpace(v.Raw, end)+1)
		}
	}
}

// Get returns the value at the path. If an object has a name twice, the last one counts. The error is
// ErrSyntax or ErrDepth.
func (p Path) Get(document string) (Value, error) {
	s := search{text: document}
	end := s.value(SkipSpace(document, 0), 0, p.steps, true)
	switch {
	case end == tooDeep:
		return Value{}, ErrDepth
	case end < 0 || SkipSpace(document, end) != len(document):
		return Value{}, ErrSyntax
	}
	return s.found, nil
}

// GetBytes is Get for a payload, which must not change while the Value is in use.
func (p Path) GetBytes(document []byte) (Value, error) {
	return p.Get(unsafe.String(unsafe.SliceData(document), len(document)))
}

// search is one pass over a document. Its methods take the offset of a value and return the offset
// after it, or invalid or tooDeep. onPath means that the value is on the path, of which rest remains.
type search struct {
	text  string
	found Value
}

const (
	invalid = -1
	tooDeep = -2
)

func (s *search) value(at, depth int, rest []step, onPath bool) int {
	var kind Kind
	var end int
	if onPath {
		s.found = Value{} // a later member replaces an earlier one of the same name
	}
	if at < len(s.text) && (s.text[at] == '{' || s.text[at] == '[') {
		kind, end = s.container(at, depth, rest)
	} else {
		kind, end = Scalar(s.text, at)
	}
	if onPath && len(rest) == 0 && end >= 0 {
		s.found = Value{kind, s.text[at:end]}
	}
	return end
}

func (s *search) container(at, depth int, rest []step) (Kind, int) {
	text := s.text
	kind, closing := Array, byte(']')
	if text[at] == '{' {
		kind, closing = Object, '}'
	}
	if depth >= MaxDepth {
		return kind, tooDeep
	}
	at = SkipSpace(text, at+1)
	if at < len(text) && text[at] == closing {
		return kind, at + 1
	}
	for i := 0; ; i++ {
		onPath := len(rest) > 0 && rest[0].index == i
		if kind == Object {
			end, escaped := stringEnd(text, at)
			if end < 0 {
				return kind, invalid
			}
			onPath = len(rest) > 0 && (!escaped && text[at+1:end-1] == rest[0].name || escaped && unquote(text[at:end]) == rest[0].name)
			if at = SkipSpace(text, end); at == len(text) || text[at] != ':' {
				return kind, invalid
			}
			at = SkipSpace(text, at+1)
		}
		var below []step
		if onPath {
			below = rest[1:]
		}
		at = s.value(at, depth+1, below, onPath)
		if at < 0 {
			return kind, at
		}
		at = SkipSpace(text, at)
		switch {
		case at < len(text) && text[at] == ',':
			at = SkipSpace(text, at+1)
		case at < len(text) && text[at] == closing:
			return kind, at + 1
		default:
			return kind, invalid
		}
	}
}

// CheckDepth returns ErrDepth if a document is nested more than MaxDepth deep, and ignores other errors. Call it before encoding/json decodes
// untrusted text into an any: that permits 10,000 levels, which take megabytes of stack.
func CheckDepth[T string | []byte](document T) error {
	depth, quoted := 0, false
	for i := 0; i < len(document) && depth <= MaxDepth; i++ {
		switch c := document[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		}
	}
	if depth > MaxDepth {
		return ErrDepth
	}
	return nil
}
