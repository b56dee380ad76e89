package conf

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf/value"
)

// assignment is the last entry for a canonical key.
type assignment struct {
	entry  Entry
	text   string // the value with native names
	hits   []match
	parsed map[*leaf]reflect.Value // the parsed values for which text is valid
}

// loader builds a Result from entries. Used by one call of Load.
type loader struct {
	*Result
	settings      map[string]*assignment
	names         map[string]map[string]bool // concrete prefix of a table -> its entries
	lastRule      map[string]Entry           // key -> its last entry, for settings with a rule
	compatibility string                     // value of CompatibilitySetting
	risks         []risk
}

// Load reads all sources, checks every setting, and fills new structs. The error is for a
// source that cannot be read. All other errors are in the Result's Problems. An invalid value is
// replaced by its default, so a Result with errors must only be reported, see Result.Err.
func (s *Schema) Load(src Sources) (*Result, error) {
	entries, problems, err := src.collect(s)
	if err != nil {
		return nil, err
	}
	return s.build(src, entries, append(problems, s.substitute(entries, src.Env)...)), nil
}

// dataDir returns the value of data_dir from the entries, or its default.
func (s *Schema) dataDir(entries []Entry) string {
	hits := s.find("data_dir")
	if len(hits) == 0 {
		return ""
	}
	dir := hits[0].leaf.defText
	for _, e := range entries {
		if h := s.find(e.Key); len(h) > 0 && h[0].leaf == hits[0].leaf {
			dir = e.Value
		}
	}
	return dir
}

func (s *Schema) build(src Sources, entries []Entry, problems []Problem) *Result {
	l := &loader{
		Result: &Result{schema: s, sources: src, entries: entries, parseProblems: problems,
			Problems: slices.Clone(problems), index: map[string]int{}},
		settings: map[string]*assignment{}, names: map[string]map[string]bool{}, lastRule: map[string]Entry{},
	}
	for _, e := range entries {
		l.take(e)
	}
	for _, key := range slices.Sorted(maps.Keys(l.lastRule)) {
		e := l.lastRule[key]
		r, _ := ruleFor(key)
		l.problem(e, r.problem(e.Key, e.Value))
	}
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		l.check(l.settings[key])
	}
	l.chooseDefaults()
	for i, t := range s.types {
		v := reflect.New(t)
		l.fill(s.groups[i], v.Elem(), []string{""}, nil)
		l.sections = append(l.sections, v)
	}
	slices.SortFunc(l.values, func(a, b Value) int { return strings.Compare(a.Key, b.Key) })
	for i, v := range l.values {
		l.index[v.Key] = i
	}
	l.warnOfRisks()
	for _, v := range l.sections {
		if c, ok := v.Interface().(Checker); ok {
			c.CheckConfig(l.reporter(Error))
		}
		if d, ok := v.Interface().(ConfigWarner); ok {
			d.ConfigWarnings(l.reporter(Warning))
		}
	}
	reportConflicts(l.binds(), func(a value.Address) value.Address { return a }, l.reporter(Error))
	for _, crossCheck := range s.crossChecks {
		crossCheck(l.Result, l.reporter(Warning))
	}
	l.Problems = mergeIgnored(sortProblems(l.Problems))
	return l.Result
}

func (l *loader) problem(e Entry, p Problem) {
	if p.Token == "" {
		p.Token = e.Key
	}
	p.Column = e.Column
	l.Problems = append(l.Problems, p.at(e.Origin))
}

// take looks up the key of an entry. Later entries replace earlier ones.
func (l *loader) take(e Entry) {
	hits := l.schema.find(e.Key)
	if len(hits) > 0 {
		if meant := hits[0].misspelt(e.Value); meant != "" {
			l.problem(e, unknownKey(e.Key, meant))
			return
		}
		l.settings[hits[0].key] = &assignment{entry: e, hits: hits}
		for _, u := range hits[0].names {
			if l.names[u.at] == nil {
				l.names[u.at] = map[string]bool{}
			}
			l.names[u.at][u.name] = true
		}
		return
	}
	if _, ok := ruleFor(e.Key); ok {
		l.lastRule[e.Key] = e
		return
	}
	l.problem(e, unknownKey(e.Key, l.schema.nearest(e.Key)))
}

func unknownKey(key, meant string) Problem {
	p := Problem{Text: fmt.Sprintf("unknown setting %q", key), Remedy: "`lunemq config` lists all settings"}
	if meant != "" {
		p.Remedy = fmt.Sprintf("did you mean %q?", meant)
	}
	return p
}

// check parses an assignment for each of its fields.
func (l *loader) check(s *assignment) {
	s.parsed = map[*leaf]reflect.Value{}
	for _, h := range s.hits {
		s.text = h.leaf.canonical(s.entry.Value)
		v, err := h.leaf.parse(s.entry.Value)
		if err == nil {
			s.parsed[h.leaf] = v
			continue
		}
		why, accepted, ok := strings.Cut(strings.TrimPrefix(err.Error(), "value: "), "; accepted: ")
		if ok {
			accepted = "accepted: " + accepted
		}
		l.problem(s.entry, Problem{Text: s.entry.Key + ": " + why, Remedy: accepted})
	}
}

// Owner is the entry of a table that needs to know which options it sets itself.
type Owner interface {
	// Own is called during loading with each option, such as "cafile", whose value is neither inherited nor the default.
	// It reports whether that matters. If so, the option has changed when the entry begins or ceases to set it, whatever its value.
	Own(option string) (matters bool)
}

// fill sets the fields of v, which is a struct or the value of a table without options. at has the
// concrete prefixes under which a key is searched: its own, and then those from which it inherits.
// bare replaces the default of the bare key.
func (l *loader) fill(g *group, v reflect.Value, at []string, bare *string) {
	for _, f := range g.leaves {
		field := v
		if len(f.index) > 0 {
			field = v.FieldByIndex(f.index)
		}
		from, d := at, l.defaults(f)
		val := Value{Key: join(at[0], f.key), Doc: f.doc, Reload: f.reload, Default: f.defText, Hidden: f.hidden,
			set: d.def, leaf: f}
		if d != f {
			val.Origin.Name = otherBrokers[l.compatibility]
		}
		text := d.defText
		if own, ok := l.schema.entryDefaults[val.Key]; ok {
			text, val.Default = own, own
			val.set, _ = f.parse(text)
		}
		if f.key == "" {
			from = at[:1]
			if bare != nil {
				text, val.Default = *bare, *bare
				val.set, _ = f.parse(text)
			}
		}
		if own, ok := l.schema.vernemqDefaults[val.Key]; ok && l.compatibility == "vernemq" {
			text, val.Origin.Name = own, otherBrokers[l.compatibility]
			val.set, _ = f.parse(text)
		}
		for _, prefix := range from {
			s, ok := l.settings[join(prefix, f.key)]
			if !ok {
				continue
			}
			val.Origin = s.entry.Origin
			if h, ok := v.Addr().Interface().(Owner); ok && prefix == at[0] {
				val.own = h.Own(f.key)
			}
			if parsed, ok := s.parsed[f]; ok {
				val.set, text = parsed, s.text
			}
			break
		}
		field.Set(val.set)
		if _, word := f.words[val.Default]; !word && val.Default != "" {
			if def, err := f.parse(val.Default); err == nil {
				val.Default = f.format(def) // in written form, so that both can be compared
			}
		}
		if _, word := f.words[text]; !word {
			text = f.format(val.set)
		}
		val.Value = text
		l.values = append(l.values, val)
		l.noteRisk(f, val)
	}
	for _, t := range g.tables {
		l.fillTable(t, v.FieldByIndex(t.index), at)
	}
}

// fillTable creates an entry for each name in the sources or the default.
func (l *loader) fillTable(t *table, field reflect.Value, at []string) {
	var shared []string
	names := map[string]bool{}
	for _, prefix := range at {
		maps.Copy(names, l.names[join(prefix, t.prefix)])
		if !t.fromParent {
			continue
		}
		for _, anc := range ancestors(t.prefix) {
			shared = append(shared, join(prefix, anc))
		}
	}
	for name := range t.defaults {
		names[name] = true
	}
	field.Set(reflect.MakeMap(t.typ))
	for _, name := range slices.Sorted(maps.Keys(names)) {
		var own []string
		for _, prefix := range at {
			own = append(own, join(join(prefix, t.prefix), name))
		}
		var bare *string
		if text, ok := t.defaults[name]; ok {
			bare = &text
		}
		if b := t.tableLeaf(); b != nil && !b.hasDef && bare == nil && l.settings[own[0]] == nil {
			l.reportUnused(own[0])
			continue
		}
		elem := reflect.New(t.typ.Elem()).Elem()
		l.fill(t.elem, elem, append(own, shared...), bare)
		field.SetMapIndex(reflect.ValueOf(unescape(name)).Convert(t.typ.Key()), elem)
	}
}

// reportUnused reports options of an entry without its bare key. For a listener they are warnings,
// because VerneMQ's own file has some. They are errors in a set command, and if the name seems
// misspelt.
func (l *loader) reportUnused(key string) {
	prefix, name := cutLast(key)
	noun, value := wildNoun(prefix), "VALUE"
	if noun == "listener" {
		value = "HOST:PORT"
	}
	meant := l.similar(key)
	for _, k := range slices.Sorted(maps.Keys(l.settings)) {
		if !strings.HasPrefix(k, key+".") {
			continue
		}
		e := l.settings[k].entry
		p := Problem{
			Text:   fmt.Sprintf("%q is not used: no line sets %q, so there is no %s %q", e.Key, key, noun, name),
			Remedy: fmt.Sprintf("add a line %s = %s or remove this one", key, value),
		}
		switch {
		case meant != "":
			p.Remedy = fmt.Sprintf("did you mean %q?", meant+strings.TrimPrefix(k, key))
		case noun == "listener" && e.Origin.Kind != FromSet:
			p.Severity = Warning
		}
		l.problem(e, p)
	}
}

// similar returns an existing entry with almost the same name as key. Names that differ only in
// digits are not similar, because they usually belong to different entries.
func (l *loader) similar(key string) (best string) {
	prefix, name := cutLast(key)
	letters := func(s string) string { return strings.Trim(s, "0123456789") }
	for _, k := range slices.Sorted(maps.Keys(l.settings)) {
		if p, n := cutLast(k); p == prefix && letters(n) != letters(name) {
			if _, cost := nearPattern(k, key); cost*3 < len(name) {
				best = k
			}
		}
	}
	return best
}

func wildNoun(prefix string) string { return strings.TrimSuffix(firstPart(prefix), "s") }
