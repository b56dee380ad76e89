package conf

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"

	"github.com/lunemq/lunemq/conf/value"
)

// canonical returns the native spelling of a key.
func (s *Schema) canonical(key string) string {
	if hits := s.find(key); len(hits) > 0 {
		return hits[0].key
	}
	return key
}

// Canonical returns the native spelling of a setting's name.
func (r *Result) Canonical(key string) string { return r.schema.canonical(key) }

// RunTimeValue returns the text that a command has last set for a setting. Secrets are not hidden.
func (r *Result) RunTimeValue(key string) (text string, ok bool) {
	key = r.schema.canonical(key)
	for _, e := range slices.Backward(r.entries) {
		if e.Origin.setAtRunTime() && r.schema.canonical(e.Key) == key {
			return e.Value, true
		}
	}
	return "", false
}

// setAtRunTime reports whether a value was set by a command.
func (o Origin) setAtRunTime() bool { return o.Kind == FromSet || o.Kind == FromRuntimeFile }

// RunTimeSettings returns the sorted settings that commands have set, in native spelling.
func (r *Result) RunTimeSettings() []string {
	keys := map[string]bool{}
	for _, e := range r.entries {
		if e.Origin.setAtRunTime() {
			keys[r.schema.canonical(e.Key)] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// Overridden returns the sorted settings for which a command has set another value than the
// configuration file.
func (r *Result) Overridden() []string {
	file, last := map[string]Entry{}, map[string]Entry{}
	for _, e := range r.entries {
		key := r.schema.canonical(e.Key)
		last[key] = e
		if e.Origin.Kind == FromFile {
			file[key] = e
		}
	}
	maps.DeleteFunc(file, func(key string, e Entry) bool {
		return !last[key].Origin.setAtRunTime() || r.schema.same(key, e.Value, last[key].Value)
	})
	return slices.Sorted(maps.Keys(file))
}

// same reports whether two texts are the same value of a setting.
func (s *Schema) same(key, a, b string) bool {
	hits := s.find(key)
	if len(hits) == 0 {
		return a == b
	}
	x, bad := hits[0].leaf.parse(a)
	y, worse := hits[0].leaf.parse(b)
	return bad == nil && worse == nil && reflect.DeepEqual(x.Interface(), y.Interface())
}

// ResetKeys returns the settings to reset for a name; there is at least one. The name of a table entry, such as sink.a or
// listener.tcp.a, stands for all its run-time settings, because options cannot outlast their entry. That does not
// apply if the name itself still has a value after the reset. Any other name stands for itself.
func (r *Result) ResetKeys(name string) []string {
	own := r.schema.canonical(name)
	if slices.ContainsFunc(r.entries, func(e Entry) bool { return !e.Origin.setAtRunTime() && r.schema.canonical(e.Key) == own }) {
		return []string{name}
	}
	isEntry := func(w wildcardName) bool {
		entry := join(w.at, w.name)
		return entry == own || entry == nativeKey(name)
	}
	var keys []string
	for _, key := range r.RunTimeSettings() {
		hits := r.schema.find(key)
		if len(hits) == 0 || !slices.ContainsFunc(hits[0].names, isEntry) {
			continue
		}
		if _, last := cutLast(key); key == own && hits[0].forTable && hits[0].table.defaults[last] != "" {
			return []string{name}
		}
		keys = append(keys, key)
	}
	if keys == nil {
		return []string{name}
	}
	return keys
}

// Reset returns a new result without the run-time values of the settings, and the changes. It does not
// read files again, and does not change r. The error names a setting that no command has set.
func (r *Result) Reset(keys ...string) (*Result, []Change, error) {
	forget := map[string]bool{}
	for _, k := range keys {
		k = r.schema.canonical(k)
		if !slices.ContainsFunc(r.entries, func(e Entry) bool {
			return e.Origin.setAtRunTime() &&
				r.schema.canonical(e.Key) == k
		}) {
			return nil, nil, fmt.Errorf("conf: %q was not set at run time", k)
		}
		forget[k] = true
	}
	src := r.sources
	src.RunTime = slices.DeleteFunc(slices.Clone(src.RunTime), func(text string) bool {
		e, p := parseAssignment(Origin{}, text)
		return p == nil && forget[r.schema.canonical(e.Key)]
	})
	entries := slices.DeleteFunc(slices.Clone(r.entries),
		func(e Entry) bool { return e.Origin.setAtRunTime() && forget[r.schema.canonical(e.Key)] })
	next := r.schema.build(src, entries, slices.Clone(r.parseProblems))
	if err := next.Err(); err != nil && r.Err() == nil {
		return nil, nil, err
	}
	return next, Changes(r, next), nil
}

// Forget removes settings from the runtime file at path. It has the requirements of Persist.
func (r *Result) Forget(path string, keys ...string) error {
	old, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("conf: %w", err)
	}
	forget := map[string]bool{}
	for _, k := range keys {
		forget[r.schema.canonical(k)] = true
	}
	entries, _ := Parse(Origin{}, old)
	text, err := persistText(slices.DeleteFunc(entries,
		func(e Entry) bool { return forget[r.schema.canonical(e.Key)] }), nil)
	if err != nil {
		return err
	}
	return replaceFile(path, text)
}

// Redacted returns a new value in the form for logs. It hides secrets, and texts that are not valid
// for the setting.
func (r *Result) Redacted(key, text string) string {
	hits := r.schema.find(key)
	if len(hits) == 0 {
		return value.Hidden
	}
	v, err := hits[0].leaf.parse(text)
	if err != nil {
		return value.Hidden
	}
	return hits[0].leaf.format(v)
}

// LocalOnly reports whether a setting names a file, a directory or a socket of this machine, or holds a
// secret. Such settings may be set only from this machine.
func (r *Result) LocalOnly(key string) bool {
	hits := r.schema.find(key)
	if len(hits) == 0 {
		return false // unknown key
	}
	return hits[0].leaf.secret() || hits[0].leaf.path || pathSettings.MatchString(hits[0].key)
}

// pathSettings matches the last word of settings that name a path. A test compares it with the
// documentation of all settings.
var pathSettings = regexp.MustCompile(`(file|dir|socket|\.script)$`)

// ReadPersisted returns the entries of the runtime file at path. A missing file has none.
func ReadPersisted(path string) ([]Entry, []Problem, error) {
	text, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return nil, nil, fmt.Errorf("conf: %w", err)
	}
	list, bad := Parse(Origin{Kind: FromRuntimeFile, File: path}, text)
	return list, bad, nil
}
