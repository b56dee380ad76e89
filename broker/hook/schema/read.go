package schema

import (
	"cmp"
	"errors"
	"fmt"
)

// Format parses the values in a plugin's answer or in a recorded event. V is a value of the format. Errors
// say what is wanted and what there is instead.
type Format[V any] interface {
	// Members calls member for each member of an object, or of an entry of a list f.
	Members(f *Field, v V, member func(name string, v V) error) error
	// Items calls item for each entry of a list.
	Items(f *Field, v V, item func(V) error) error
	// Value returns a value of any other kind. f.Kind says which one is expected.
	Value(f *Field, v V) (Value, error)
}

// Read reads x, the value of f, into v. The error begins with the names of the members that
// lead to the problem, such as "properties.p_content_type: ".
func Read[V any](v *Values, in Format[V], f *Field, x V) error {
	v.prepare()
	v.reading = true
	defer func() { v.reading = false }()
	return read(v, in, f, x)
}

func read[V any](v *Values, in Format[V], f *Field, x V) error {
	var err error
	switch {
	case f.Kind < Object:
		var value Value
		if value, err = in.Value(f, x); err == nil {
			err = f.set(v, value)
		}
	case f.Kind == Scalars:
		err = scalars(f.at(v).(*map[string]any), in, f, x)
	case f.Kind == Rows:
		err = rows(f.at(v).(*[]map[string]any), in, f, x)
	case f.list != nil:
		err = entries(v, in, f, x)
	default:
		f.at(v)
		err = members(v, in, f, x)
	}
	if err == nil && f.done != nil {
		err = f.done(v)
	}
	return err
}

func scalars[V any](to *map[string]any, in Format[V], f *Field, x V) error {
	*to = map[string]any{}
	return in.Members(f, x, func(name string, x V) error {
		value, err := in.Value(f, x)
		switch {
		case err != nil:
		case value.Kind == Text:
			(*to)[name] = value.Text
		case value.Kind == Integer:
			(*to)[name] = value.Number
		case value.Kind == Boolean:
			(*to)[name] = value.Number != 0
		default:
			err = fmt.Errorf("want a string, a number or a boolean, got %s", value)
		}
		return within(name, err)
	})
}

// maxCells limits the rows plus their values in one answer. A script can list one table many times at little cost to itself.
const maxCells = 100_000

func rows[V any](to *[]map[string]any, in Format[V], f *Field, x V) error {
	*to = []map[string]any{}
	cells := 0
	return in.Items(f, x, func(x V) error {
		var row map[string]any
		if err := scalars(&row, in, f, x); err != nil {
			return within(fmt.Sprint(len(*to)+1), err)
		}
		cells += 1 + len(row)
		if cells > maxCells {
			return fmt.Errorf("want at most %d rows and values together", maxCells)
		}
		*to = append(*to, row)
		return nil
	})
}

func entries[V any](v *Values, in Format[V], f *Field, x V) error {
	f.at(v)
	i := 0
	return in.Items(f, x, func(x V) error {
		f.list.get(v, i)
		i++
		var err error
		if f.Kind == List {
			err = read(v, in, f.Members[0], x)
		} else {
			err = members(v, in, f, x)
		}
		if err == nil {
			err = f.list.add(v)
		}
		if _, ok := errors.AsType[*pathError](err); err == nil || ok {
			return err
		}
		return fmt.Errorf("entry %d: %w", i, err)
	})
}

func members[V any](v *Values, in Format[V], f *Field, x V) error {
	given := 0
	err := in.Members(f, x, func(name string, x V) error {
		given++
		for _, m := range f.Members {
			if m.Name == name && (v.Webhook || !m.webhook) {
				return within(name, read(v, in, m, x))
			}
		}
		return within(name, errors.New(cmp.Or(f.unknown, "unknown name for this hook")))
	})
	if err == nil && f.least > given && !v.Webhook {
		return fmt.Errorf("want %s and %s", f.Members[0].Name, f.Members[1].Name)
	}
	return err
}

// pathError is a problem with the member of that path.
type pathError struct {
	path string
	err  error
}

func (e *pathError) Error() string { return fmt.Sprintf("%.60s: %v", e.path, e.err) }

// within prefixes an error with the name of a member.
func within(name string, err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := errors.AsType[*pathError](err); ok {
		return &pathError{name + "." + inner.path, inner.err}
	}
	return &pathError{name, err}
}
