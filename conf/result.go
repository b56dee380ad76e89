package conf

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf/value"
)

// Result is the result of a Load: the filled structs, the effective values with their origins, and
// all problems. Safe for concurrent use and immutable, except for the structs, which belong to the
// caller.
type Result struct {
	Problems []Problem // by file and line

	schema        *Schema
	sources       Sources
	entries       []Entry
	parseProblems []Problem
	sections      []reflect.Value
	values        []Value
	index         map[string]int // key -> index in values
}

// Value is the effective value of one setting. Immutable.
type Value struct {
	Key     string
	Value   string // in written form; secrets hidden
	Origin  Origin // where the value was written
	Default string
	Doc     string
	Reload  string // live, new sessions or restart
	Hidden  bool   // the example file omits the setting

	set  reflect.Value
	leaf *leaf
	own  bool // see Owner
}

// Choices returns all valid values of the setting. It returns nil for a list, and for a setting that is not limited to a
// few words.
func (v Value) Choices() []string {
	switch {
	case v.leaf.typ.Kind() == reflect.Bool:
		return []string{"on", "off"}
	case v.leaf.typ.Kind() == reflect.Slice:
		return nil
	}
	return slices.Clone(v.leaf.enum)
}

// Range describes the limits of a numeric setting, such as "from 1 to 65535". It returns "" if there are none.
func (v Value) Range() string { return strings.TrimSpace(rangeWords(v.leaf.rng)) }

// Checker is implemented by a pointer to a Config struct with rules for several fields. Load calls
// it when the struct is filled, even after errors. report adds an error at the line of a setting.
// CheckConfig must not block, change the struct or keep report.
type Checker interface {
	CheckConfig(report func(key, text, remedy string))
}

// ConfigWarner is implemented by a pointer to a Config struct that may have valid but probably
// unintended values. It is like Checker, but report adds a warning.
type ConfigWarner interface {
	ConfigWarnings(report func(key, text, remedy string))
}

// Section returns the filled struct of type T. It panics if T was not passed to New.
func Section[T any](r *Result) *T {
	for _, v := range r.sections {
		if s, ok := v.Interface().(*T); ok {
			return s
		}
	}
	panic(fmt.Sprintf("conf: no section %T in the schema", *new(T)))
}

// Fill returns a section that is filled by assignments (KEY=VALUE) and defaults alone. The error is about the
// first setting that is wrong.
func Fill[T any](assignments ...string) (*T, error) {
	s, err := New(new(T))
	if err != nil {
		return nil, err
	}
	res, err := s.Load(Sources{Set: assignments})
	if err != nil {
		return nil, err
	}
	for _, p := range res.Problems {
		if p.Severity == Error {
			return nil, errors.New(p.Text + "; " + p.Remedy)
		}
	}
	return Section[T](res), nil
}

// Values returns all effective values, sorted by key.
func (r *Result) Values() []Value { return slices.Clone(r.values) }

// Get returns the effective value of a setting; key may be an alias.
func (r *Result) Get(key string) (Value, bool) {
	i, ok := r.index[key]
	if !ok {
		for _, h := range r.schema.find(key) {
			if i, ok = r.index[h.key]; ok {
				break
			}
		}
	}
	if !ok {
		return Value{}, false
	}
	return r.values[i], true
}

// Sources returns the sources of the result, including assignments of Set. Loading them again
// reloads the configuration.
func (r *Result) Sources() Sources { return r.sources }

// Failed reports whether a problem is an error.
func (r *Result) Failed() bool {
	return slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Severity == Error })
}

// Err returns the first error and the number of further ones, or nil.
func (r *Result) Err() error {
	var first *Problem
	more := -1
	for i := range r.Problems {
		if r.Problems[i].Severity == Error {
			more++
			if first == nil {
				first = &r.Problems[i]
			}
		}
	}
	switch {
	case first == nil:
		return nil
	case more == 0:
		return fmt.Errorf("conf: %s", first)
	}
	return fmt.Errorf("conf: %s (and %d more)", first, more)
}

// reporter returns the report function for a Checker or a ConfigWarner.
func (r *Result) reporter(s Severity) func(key, text, remedy string) {
	return func(key, text, remedy string) {
		r.Problems = append(r.Problems, r.place(Problem{Token: key, Text: text, Remedy: remedy, Severity: s}))
	}
}

// NewWarnings returns the warnings that before does not have. before may be nil.
func (r *Result) NewWarnings(before *Result) (list []Problem) {
	for _, p := range r.Problems {
		if p.Severity == Warning && (before == nil || !slices.Contains(before.Problems, p)) {
			list = append(list, p)
		}
	}
	return list
}

// place returns p with the line of its token, if that is a key in a source. Otherwise it has the
// configuration file as position.
func (r *Result) place(p Problem) Problem {
	if v, ok := r.Get(p.Token); ok && v.Origin.Kind != FromDefault {
		return p.at(v.Origin)
	}
	p.File = r.sources.File
	return p
}

// Explain returns a problem for each joined error about a file that a setting names, with the line
// of the setting. It returns nil if err does not wrap a *value.SettingError.
func (r *Result) Explain(err error) (list []Problem) {
	k := (*value.SettingError)(nil)
	if !errors.As(err, &k) {
		return nil
	}
	all := []error{k.Err}
	if j, ok := k.Err.(interface{ Unwrap() []error }); ok {
		all = j.Unwrap()
	}
	subject := k.Setting
	if v, ok := r.Get(k.Setting); ok && v.Origin.Kind == FromDefault {
		subject += " (" + v.Value + " by default)"
	}
	for _, e := range all {
		list = append(list, r.place(Problem{Token: k.Setting, Text: subject + ": " + withoutPackage(e.Error())}))
	}
	for i := range list {
		list[i].Text = strings.ReplaceAll(list[i].Text, "\n", "; ")
	}
	return list
}

// withoutPackage removes the package name from an error.
func withoutPackage(text string) string {
	name, rest, ok := strings.Cut(text, ": ")
	if ok && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz") == "" && !strings.HasSuffix(name, "file") {
		return rest
	}
	return text
}
