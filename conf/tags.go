package conf

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
)

// builder reads the tags of one section.
type builder struct {
	path  string // for errors
	title string // doc tag of the latest blank field
}

// inheritedTags has the tags of a field that apply to inner fields too.
type inheritedTags struct {
	reload string
	port   int
	hidden bool
}

var reloads = []string{"live", "new sessions", "restart"}

// fields adds the fields of struct type t to g. prefix is the prefix of their keys.
func (b *builder) fields(g *group, t reflect.Type, index []int, prefix string, up inheritedTags) error {
	for i := range t.NumField() {
		f := t.Field(i)
		at := append(slices.Clone(index), i)
		key, hasKey := f.Tag.Lookup("key")
		switch {
		case f.Name == "_":
			b.title = f.Tag.Get("doc")
		case !f.IsExported():
		case !hasKey && f.Type.Kind() == reflect.Struct && !isScalar(f.Type):
			if err := b.fields(g, f.Type, at, prefix, up); err != nil {
				return err
			}
		case !hasKey:
		default:
			if err := b.keyed(g, f, at, join(prefix, key), up); err != nil {
				return fmt.Errorf("conf: %s.%s: %w", b.path, f.Name, err)
			}
		}
	}
	return nil
}

// keyed adds a field with a key tag.
func (b *builder) keyed(g *group, f reflect.StructField, at []int, key string, up inheritedTags) error {
	if v := f.Tag.Get("reload"); v != "" {
		up.reload = v
	}
	if f.Tag.Get("hidden") == "true" {
		up.hidden = true
	}
	if v := f.Tag.Get("port"); v != "" {
		if _, err := fmt.Sscan(v, &up.port); err != nil {
			return fmt.Errorf("port %q is not a number", v)
		}
	}
	if isScalar(f.Type) {
		l, err := newLeaf(f, f.Type, at, key, up)
		if err == nil {
			l.title = b.title
		}
		g.leaves = append(g.leaves, l)
		return err
	}
	if f.Type.Kind() == reflect.Struct {
		return b.fields(g, f.Type, at, key, up)
	}
	return b.table(g, f, at, key, up)
}

func (b *builder) table(g *group, f reflect.StructField, at []int, key string, up inheritedTags) error {
	prefix, wild := cutLast(key)
	if f.Type.Key().Kind() != reflect.String || prefix == "" || wild != strings.ToUpper(wild) {
		return fmt.Errorf("a map needs string keys and a key tag such as listener.tcp.NAME, not %q", key)
	}
	t := &table{
		title: b.title, index: at, typ: f.Type, prefix: prefix, wild: wild, elem: &group{}, doc: f.Tag.Get("doc"), example: f.Tag.Get("example"),
		fromParent: f.Tag.Get("inherit") == "true", native: f.Tag.Get("native") == "true", only: splitTag(f.Tag.Get("names")),
	}
	if _, limited := f.Tag.Lookup("names"); limited && t.only == nil {
		t.only = []string{} // a Names section lists them
	}
	for _, alias := range splitTag(f.Tag.Get("alias")) {
		p, _ := cutLast(alias)
		t.aliases = append(t.aliases, p)
	}
	for _, def := range splitTag(f.Tag.Get("default")) {
		name, text, _ := strings.Cut(def, "=")
		if t.defaults == nil {
			t.defaults = map[string]string{}
		}
		t.defaults[name] = text
	}
	g.tables = append(g.tables, t)
	if !isScalar(f.Type.Elem()) {
		return b.fields(t.elem, f.Type.Elem(), nil, "", up)
	}
	// A table without options. The tags of the map apply to its values, except the default, which
	// has entries.
	l, err := newLeaf(f, f.Type.Elem(), nil, "", up)
	if err != nil {
		return err
	}
	l.aliases, l.hasDef, l.defText = nil, false, ""
	t.elem.leaves = []*leaf{l}
	return nil
}

func newLeaf(f reflect.StructField, typ reflect.Type, at []int, key string, up inheritedTags) (*leaf, error) {
	l := &leaf{
		index: at, typ: typ, key: key, aliases: splitTag(f.Tag.Get("alias")), enum: splitTag(f.Tag.Get("enum")),
		unitTag: f.Tag.Get("unit"), rng: f.Tag.Get("range"), sep: f.Tag.Get("sep"), native: f.Tag.Get("native") == "true",
		doc: f.Tag.Get("doc"), reload: up.reload, port: up.port, hidden: up.hidden,
		unit: units[f.Tag.Get("unit")], protects: splitTag(f.Tag.Get("protects")), login: f.Tag.Get("login") == "true",
		path: f.Tag.Get("path") == "true",
	}
	if l.sep == "" {
		l.sep = ","
	}
	for _, pair := range splitTag(f.Tag.Get("words")) {
		if l.words == nil {
			l.words = map[string]string{}
		}
		word, text, _ := strings.Cut(pair, "=")
		l.words[word] = text
	}
	switch {
	case l.doc == "":
		return l, fmt.Errorf("key %q has no doc tag", key)
	case !slices.Contains(reloads, l.reload):
		return l, fmt.Errorf("key %q: reload is %q, not one of %q", key, l.reload, reloads)
	case typ == durationType && l.unit == 0:
		return l, fmt.Errorf("key %q: unit is %q, not one of ms, s, min, h, d", key, l.unitTag)
	}
	if err := l.bounds(); err != nil {
		return l, err
	}
	l.defText, l.hasDef = f.Tag.Lookup("default")
	if l.secret() && l.hasDef && f.Type == typ {
		return l, fmt.Errorf("key %q: a secret has no default", key)
	}
	if f.Type != typ || !l.hasDef || l.defText == "" && typ.Kind() == reflect.String {
		l.def = reflect.Zero(typ)
	} else {
		v, err := l.parse(l.defText)
		if err != nil {
			return l, fmt.Errorf("key %q: default: %w", key, err)
		}
		l.def = v
	}
	if !l.hasDef && key != "" {
		l.defText = l.format(l.def)
	}
	return l, l.readOthers(f)
}

// readOthers reads the tags vernemq and mosquitto, the defaults with that value of CompatibilitySetting.
func (l *leaf) readOthers(f reflect.StructField) error {
	for tag, broker := range otherBrokers {
		text, ok := f.Tag.Lookup(tag)
		if !ok {
			continue
		}
		other := *l
		v, err := l.parse(text)
		if err != nil {
			return fmt.Errorf("key %q: default of %s: %w", l.key, broker, err)
		}
		if l.others == nil {
			l.others = map[string]*leaf{}
		}
		other.def, other.defText, l.others[tag] = v, text, &other
		l.risk, l.when = f.Tag.Get("risk"), splitTag(f.Tag.Get("when"))
	}
	return nil
}

// bounds parses the range tag, whose ends are in written form.
func (l *leaf) bounds() error {
	l.lo, l.hi = math.MinInt64, math.MaxInt64
	if l.rng == "" {
		return nil
	}
	lo, hi, ok := strings.Cut(l.rng, "..")
	elem := l.typ
	if elem.Kind() == reflect.Slice {
		elem = elem.Elem()
	}
	for end, text := range map[*int64]string{&l.lo: lo, &l.hi: hi} {
		if text == "" {
			continue
		}
		v := reflect.New(elem).Elem()
		if err := l.scalar(v, text); err != nil || !ok {
			return fmt.Errorf("key %q: range %q is not LO..HI", l.key, l.rng)
		}
		switch {
		case v.CanInt():
			*end = v.Int()
		case v.CanUint():
			*end = int64(v.Uint())
		default:
			return fmt.Errorf("key %q: a %s has no range", l.key, elem)
		}
	}
	return nil
}

// splitTag returns the items of a comma-separated list, or nil if it is empty.
func splitTag(tag string) []string {
	if tag == "" {
		return nil
	}
	return strings.Split(tag, ",")
}
