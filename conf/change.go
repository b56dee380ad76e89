package conf

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf/atomicfile"
)

// Change is a setting whose effective value differs between two results. If one side lacks the setting of a
// wildcard entry, its value there is "". Immutable.
type Change struct {
	Key      string
	Old, New string // secrets hidden
	Reload   string // live, new sessions or restart
	Missing  bool   // one side lacks the setting
}

// Summarize returns the changes in the form for operators. For a wildcard entry that was added or
// removed it returns only the bare key, without the options. If one side lacks a value, that value
// is "off" for a switch, and otherwise "none". Settings without a value on either side are omitted. A
// changed secret has the new value "another one".
func Summarize(changes []Change) []Change {
	void := func(c Change) bool { return c.Missing && c.Old == c.New }
	whole := map[string]bool{}
	for _, c := range changes {
		whole[c.Key] = c.Missing && !void(c)
	}
	list := slices.DeleteFunc(slices.Clone(changes), func(c Change) bool {
		if void(c) {
			return true
		}
		for key, _ := cutLast(c.Key); c.Missing && key != ""; key, _ = cutLast(key) {
			if whole[key] {
				return true
			}
		}
		return false
	})
	for i := range list {
		switch c := &list[i]; {
		case c.Missing:
			c.Old, c.New = cmp.Or(c.Old, absent(c.New)), cmp.Or(c.New, absent(c.Old))
		case c.Old == c.New: // both secrets are hidden
			c.New = "another one"
		}
	}
	return list
}

// Changes returns the settings that differ between old and new, sorted. Different spellings of one
// value (1024 and 1kB) do not differ.
func Changes(old, new *Result) []Change {
	var list []Change
	for _, v := range new.values {
		i, ok := old.index[v.Key]
		switch {
		case !ok:
			list = append(list, Change{Key: v.Key, New: v.Value, Reload: v.Reload, Missing: true})
		case !reflect.DeepEqual(old.values[i].set.Interface(), v.set.Interface()):
			list = append(list, Change{Key: v.Key, Old: old.values[i].Value, New: v.Value, Reload: v.Reload})
		case v.own && !old.values[i].own: // see Owner
			list = append(list, Change{Key: v.Key, Old: v.Value + " (inherited)", New: v.Value, Reload: v.Reload})
		case !v.own && old.values[i].own:
			list = append(list, Change{Key: v.Key, Old: v.Value + " (not inherited)", New: v.Value, Reload: v.Reload})
		}
	}
	for _, v := range old.values {
		if _, ok := new.index[v.Key]; !ok {
			list = append(list, Change{Key: v.Key, Old: v.Value, Reload: v.Reload, Missing: true})
		}
	}
	slices.SortFunc(list, func(a, b Change) int { return strings.Compare(a.Key, b.Key) })
	return list
}

// absent returns the value for operators of a setting that is missing on one side and has value on the other.
func absent(value string) string {
	if value == "on" || value == "off" {
		return "off"
	}
	return "none"
}

// Set returns a new result with assignments (KEY=VALUE) that override all other sources, and the
// changes. It does not read files again, and does not change r. The error names the first setting that
// is unknown, invalid or without effect. The caller decides whether a change with the reload class
// restart is permitted.
func (r *Result) Set(assignments ...string) (*Result, []Change, error) {
	src := r.sources
	src.RunTime = slices.Concat(src.RunTime, assignments)
	entries, problems := slices.Clone(r.entries), slices.Clone(r.parseProblems)
	for _, text := range assignments {
		e, p := parseAssignment(Origin{Kind: FromSet}, text)
		if p != nil {
			return nil, nil, fmt.Errorf("conf: %s", p.Text+"; "+p.Remedy)
		}
		if r.schema.Class(e.Key, e.Value) == Ignored {
			rule, _ := ruleFor(e.Key)
			return nil, nil, fmt.Errorf("conf: %q has no effect; %s", e.Key, rule.text)
		}
		entries = append(entries, e)
	}
	next := r.schema.build(src, entries, problems)
	for _, p := range next.Problems {
		// Ignore errors that existed before.
		if p.Severity == Error && !slices.Contains(r.Problems, p) {
			p.File = ""
			return nil, nil, fmt.Errorf("conf: %s", strings.TrimPrefix(p.String(), "error: "))
		}
	}
	return next, Changes(r, next), nil
}

// Persist adds assignments (KEY=VALUE) to the runtime file at path. They replace lines with the
// same spelling of the key. The file is replaced atomically, and only its owner can read it,
// because it may contain secrets. The caller must have checked the assignments with Set, and must
// not call Persist concurrently.
func Persist(path string, assignments ...string) error {
	old, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("conf: %w", err)
	}
	entries, _ := Parse(Origin{}, old)
	text, err := persistText(entries, assignments)
	if err != nil {
		return err
	}
	return replaceFile(path, text)
}

// replaceFile replaces a file atomically. Only its owner can read it.
func replaceFile(path string, text []byte) error {
	if err := atomicfile.Write(path, text, 0o600); err != nil {
		return fmt.Errorf("conf: %w", err)
	}
	return nil
}

// persistText returns the text of a runtime file with its present entries and the assignments.
func persistText(entries []Entry, assignments []string) ([]byte, error) {
	for _, text := range assignments {
		e, p := parseAssignment(Origin{}, text)
		if p != nil {
			return nil, fmt.Errorf("conf: %s", p.Text)
		}
		entries = slices.DeleteFunc(entries, func(o Entry) bool { return o.Key == e.Key })
		entries = append(entries, e)
	}
	b := bytes.NewBufferString("# Written by `set --persist`; read after the configuration file.\n")
	for _, e := range entries {
		text, ok := writeValue(e.Value)
		if !ok {
			return nil, fmt.Errorf("conf: the value of %q cannot be written to a file: it contains single quotes together with a # or a line break", e.Key)
		}
		fmt.Fprintf(b, "%s = %s\n", e.Key, text)
	}
	return b.Bytes(), nil
}
