package conf

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Schema has the settings of a set of Config structs, with types, defaults and documentation. Immutable
// and safe for concurrent use.
type Schema struct {
	entryDefaults   map[string]string // see Names.Options
	vernemqDefaults map[string]string // see Names.VerneMQ
	types           []reflect.Type    // the structs passed to New, in that order
	groups          []*group          // one per type
	settings        []Setting
	crossChecks     []CrossCheck
}

// Setting describes a setting, or all settings of a pattern. A part in capitals, such as NAME, stands for any
// name. Immutable.
type Setting struct {
	Pattern   string
	Aliases   []string // other spellings, which may be patterns
	Inherited []string // patterns whose value applies if Pattern is not set
	Default   string   // in written form
	VerneMQ   string   // the default with compatibility = vernemq
	Mosquitto string   // the default with compatibility = mosquitto
	Risk      string   // danger of those of the two that differ from Default, "" = none
	Required  bool     // for the bare key of a table: there is no entry without it
	Unit      string   // unit of a number without one: ms, s, min, h, d
	Range     string   // LO..HI, either may be missing
	Enum      []string // all valid values, nil = not limited to a list
	Reload    string   // live, new sessions or restart
	Doc       string
	Hidden    bool // valid, but omitted in the example file

	table *table // of the last wildcard in Pattern, nil = none
	leaf  *leaf
}

// group has the settings of one struct.
type group struct {
	leaves []*leaf
	tables []*table
}

// table is a map field. Its keys have the form prefix.NAME and prefix.NAME.OPTION.
type table struct {
	title      string // of its section in the example file
	index      []int
	typ        reflect.Type // of the map
	prefix     string       // relative to the group
	wild       string       // placeholder for the name in a pattern
	aliases    []string     // prefixes
	fromParent bool
	native     bool
	only       []string // permitted names, nil = any
	defaults   map[string]string
	reserved   map[string]bool // names that are options
	doc        string
	example    string
	elem       *group
}

// New reads the tags of sections, which are pointers to Config structs, and returns their schema.
// It does not use the values. An invalid tag, a missing doc or reload, or a duplicate key is an
// error.
func New(sections ...any) (*Schema, error) {
	s := &Schema{}
	var more []Names
	for _, section := range sections {
		if m, ok := section.(Names); ok {
			more = append(more, m)
			continue
		}
		if d, ok := section.(CrossCheck); ok {
			s.crossChecks = append(s.crossChecks, d)
			continue
		}
		t := reflect.TypeOf(section)
		if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
			return nil, fmt.Errorf("conf: section %T is not a pointer to a struct", section)
		}
		if slices.Contains(s.types, t.Elem()) {
			return nil, fmt.Errorf("conf: section %T is given twice", section)
		}
		b := builder{path: t.Elem().String()}
		g := &group{}
		if err := b.fields(g, t.Elem(), nil, "", inheritedTags{}); err != nil {
			return nil, err
		}
		s.types, s.groups = append(s.types, t.Elem()), append(s.groups, g)
	}
	for _, names := range more {
		if err := names.add(s); err != nil {
			return nil, err
		}
	}
	s.reserve()
	for _, g := range s.groups {
		s.list(g, "", nil, nil)
	}
	return s, s.unique()
}

// CrossCheck is a section without settings that compares other sections. It reports warnings, like
// ConfigWarner for a single section.
type CrossCheck func(r *Result, report func(key, text, remedy string))

// Names is a section that adds permitted names to a wildcard with the tag names.
type Names struct {
	Pattern  string // "plugins.NAME"
	Names    []string
	Defaults map[string]string // entries that exist without a line, by name
	Options  map[string]string // defaults for the options of single entries, by key: "plugins.users.priority"
	VerneMQ  map[string]string // defaults of entries and their options with compatibility = vernemq, by key
}

func (n Names) add(s *Schema) error {
	if s.entryDefaults == nil {
		s.entryDefaults, s.vernemqDefaults = map[string]string{}, map[string]string{}
	}
	maps.Copy(s.entryDefaults, n.Options)
	maps.Copy(s.vernemqDefaults, n.VerneMQ)
	for _, g := range s.groups {
		for _, t := range g.tables {
			if join(t.prefix, t.wild) != n.Pattern || t.only == nil {
				continue
			}
			t.only = append(t.only, n.Names...)
			if t.defaults == nil && len(n.Defaults) > 0 {
				t.defaults = map[string]string{}
			}
			maps.Copy(t.defaults, n.Defaults)
			return nil
		}
	}
	return fmt.Errorf("conf: no wildcard %s has a list of names", n.Pattern)
}

// Settings returns all settings in the order of the fields.
func (s *Schema) Settings() []Setting { return slices.Clone(s.settings) }

// list appends the settings of g to s.settings. at is the pattern before them.
func (s *Schema) list(g *group, at string, t *table, inherited []string) {
	for _, l := range g.leaves {
		k := Setting{
			Pattern: join(at, l.key), Default: l.defText, Unit: l.unitTag, Range: l.rng, Enum: l.enum,
			Reload: l.reload, Doc: l.doc, Hidden: l.hidden, table: t, leaf: l,
			Required: t != nil && l.key == "" && !l.hasDef, Risk: l.risk,
			VerneMQ: l.as("vernemq").defText, Mosquitto: l.as("mosquitto").defText,
		}
		for _, alias := range l.aliases {
			k.Aliases = append(k.Aliases, join(at, alias))
		}
		if t != nil && l.key == "" {
			for _, alias := range t.aliases {
				k.Aliases = append(k.Aliases, join(alias, t.wild))
			}
		}
		for _, prefix := range inherited {
			if l.key != "" {
				k.Inherited = append(k.Inherited, join(prefix, l.key))
			}
		}
		s.settings = append(s.settings, k)
	}
	for _, t := range g.tables {
		from := slices.Clone(inherited)
		for i, prefix := range from {
			from[i] = join(prefix, join(t.prefix, t.wild))
		}
		if t.fromParent {
			for _, anc := range ancestors(t.prefix) {
				from = append(from, join(at, anc))
			}
		}
		s.list(t.elem, join(join(at, t.prefix), t.wild), t, from)
	}
}

// reserve collects, for each table, the names that are options. If options are inherited from a
// common ancestor, they include those of its other tables and of the rules.
func (s *Schema) reserve() {
	all := map[string]map[string]bool{} // by first part of the prefix
	add := func(set map[string]bool, g *group) {
		for _, l := range g.leaves {
			for _, key := range append([]string{l.key}, l.aliases...) {
				if key != "" {
					set[firstPart(key)] = true
				}
			}
		}
		for _, t := range g.tables {
			set[firstPart(t.prefix)] = true
		}
	}
	var visit func(g *group, do func(t *table))
	visit = func(g *group, do func(t *table)) {
		for _, t := range g.tables {
			do(t)
			visit(t.elem, do)
		}
	}
	for _, g := range s.groups {
		visit(g, func(t *table) {
			t.reserved = map[string]bool{}
			if root := firstPart(t.prefix); t.fromParent {
				if all[root] == nil {
					all[root] = ruleOptions(root)
				}
				t.reserved = all[root]
			}
			add(t.reserved, t.elem)
		})
	}
}

// unique returns an error if two fields have the same key.
func (s *Schema) unique() error {
	seen := map[string]bool{}
	for _, k := range s.settings {
		for _, pattern := range append([]string{k.Pattern}, k.Aliases...) {
			if seen[pattern] {
				return fmt.Errorf("conf: setting %q is declared twice", pattern)
			}
			seen[pattern] = true
		}
	}
	return nil
}

// ancestors returns prefix and all prefixes of it that end before a dot.
func ancestors(prefix string) []string {
	list := []string{prefix}
	for i := strings.LastIndexByte(prefix, '.'); i > 0; i = strings.LastIndexByte(prefix, '.') {
		prefix = prefix[:i]
		list = append(list, prefix)
	}
	return list
}

func firstPart(key string) string {
	first, _, _ := strings.Cut(key, ".")
	return first
}

// allows reports whether name is permitted in place of the wildcard.
func (t *table) allows(name string) bool {
	return !t.reserved[name] && (t.only == nil || slices.Contains(t.only, t.name(name)))
}

// name returns the native spelling of a name.
func (t *table) name(name string) string {
	if t.native {
		return nativeName(name)
	}
	return name
}
