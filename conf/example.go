package conf

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
)

// WriteExample writes the annotated example file for the given sections. It has every setting that is
// not hidden, with its documentation, commented out at its default. Lines from example tags are not
// commented out. An option that listeners inherit appears once, in its shortest spelling.
// The settings reference and lunemq.conf(5) are made from this text.
func WriteExample(w io.Writer, sections ...any) error {
	s, err := New(sections...)
	if err != nil {
		return err
	}
	e := example{schema: s, w: bufio.NewWriter(w), seen: map[string]bool{}}
	for _, g := range s.groups {
		for title, section := range g.sections() {
			if title != "" {
				fmt.Fprintf(e.w, "\n### %s\n", title)
			}
			e.group(section, "")
		}
	}
	if err := e.w.Flush(); err != nil {
		return fmt.Errorf("conf: %w", err)
	}
	return nil
}

type example struct {
	schema *Schema
	w      *bufio.Writer
	seen   map[string]bool // settings that were written already
}

// sections splits a group by the titles of its settings, in the order of their declaration.
func (g *group) sections() iter.Seq2[string, *group] {
	first, parts := map[string][]int{}, map[string]*group{}
	part := func(title string, index []int) *group {
		if parts[title] == nil {
			parts[title], first[title] = &group{}, index
		}
		return parts[title]
	}
	for _, l := range g.leaves {
		p := part(l.title, l.index)
		p.leaves = append(p.leaves, l)
	}
	for _, t := range g.tables {
		p := part(t.title, t.index)
		p.tables = append(p.tables, t)
	}
	return func(yield func(string, *group) bool) {
		for _, title := range slices.SortedFunc(maps.Keys(parts), func(a, b string) int { return slices.Compare(first[a], first[b]) }) {
			if !yield(title, parts[title]) {
				return
			}
		}
	}
}

func (e *example) group(g *group, at string) {
	for _, l := range g.leaves {
		if !l.hidden && (l.key != "" || at == "") {
			e.key(l, join(at, l.key))
		}
	}
	for _, t := range g.tables {
		e.table(t, at)
	}
}

// key writes a setting, except the bare key of a table.
func (e *example) key(l *leaf, pattern string) {
	k := e.lookup(pattern)
	line := pattern
	if n := len(k.Inherited); n > 0 && strings.ToLower(k.Inherited[n-1]) == k.Inherited[n-1] {
		line = k.Inherited[n-1]
	}
	if e.seen[line] {
		return
	}
	e.seen[line] = true
	facts := e.facts(k)
	if line != pattern {
		parent, wild := cutLast(strings.TrimSuffix(pattern, "."+l.key))
		root, _ := cutLast(parent)
		facts += fmt.Sprintf(" To set it for one only: %s.KIND.%s.%s, where KIND is one of %s.", root, wild, l.key, strings.Join(e.kinds(line), ", "))
	}
	e.doc(l.doc, facts)
	e.line("# ", line, l.defText)
}

// table writes the bare key of a table, the entries from its default or example, and its options.
func (e *example) table(t *table, at string) {
	pattern := join(join(at, t.prefix), t.wild)
	if l := t.tableLeaf(); l != nil && !l.hidden {
		doc := l.doc
		if t.doc != "" && t.doc != l.doc {
			doc = t.doc + " " + doc
		}
		e.doc(doc, e.facts(e.lookup(pattern)))
		for _, entry := range splitTag(t.example) {
			name, text, _ := strings.Cut(entry, "=")
			e.line("", join(join(at, t.prefix), name), text)
		}
		for _, name := range slices.Sorted(maps.Keys(t.defaults)) {
			e.line("# ", join(join(at, t.prefix), name), t.defaults[name])
		}
		if t.example == "" && t.defaults == nil {
			e.line("# ", pattern, placeholder(l))
		}
	}
	e.group(t.elem, pattern)
}

func placeholder(l *leaf) string {
	switch {
	case l.hasDef:
		return l.defText
	case l.typ == addressType && l.port != 0:
		return fmt.Sprintf("0.0.0.0:%d", l.port)
	case l.typ == addressType:
		return "HOST:PORT"
	}
	return "VALUE"
}

func (e *example) lookup(pattern string) Setting {
	i := slices.IndexFunc(e.schema.settings, func(k Setting) bool { return k.Pattern == pattern })
	return e.schema.settings[i]
}

// kinds returns the last parts of the tables that inherit the key line.
func (e *example) kinds(line string) []string {
	var list []string
	for _, k := range e.schema.settings {
		if slices.Contains(k.Inherited, line) {
			prefix, _ := cutLast(strings.TrimSuffix(k.Pattern, "."+k.leaf.key))
			_, kind := cutLast(prefix)
			list = append(list, kind)
		}
	}
	return list
}

// facts returns a description of a key's tags.
func (e *example) facts(k Setting) string {
	var list []string
	if k.Unit != "" {
		list = append(list, "Unit: "+k.Unit+".")
	}
	if k.Range != "" {
		list = append(list, "Range:"+rangeWords(k.Range)+".")
	}
	if len(k.Enum) > 0 {
		list = append(list, "One of: "+strings.Join(k.Enum, ", ")+".")
	}
	for _, word := range slices.Sorted(maps.Keys(k.leaf.words)) {
		list = append(list, word+" means "+k.leaf.words[word]+".")
	}
	for _, name := range slices.Sorted(maps.Keys(k.leaf.others)) {
		if k.Pattern != CompatibilitySetting {
			list = append(list, fmt.Sprintf("With %s = %s: %s.", CompatibilitySetting, name, k.leaf.others[name].defText))
		}
	}
	effect := map[string]string{"live": "A change takes effect immediately.", "new sessions": "A change takes effect for new sessions.", "restart": "A change needs a restart."}
	list = append(list, effect[k.Reload])
	if len(k.Aliases) > 0 {
		list = append(list, "Also: "+strings.Join(k.Aliases, ", ")+".")
	}
	return strings.Join(list, " ")
}

func (e *example) doc(doc, facts string) {
	e.w.WriteByte('\n')
	e.para("##", doc)
	e.para("##", facts)
}

func (e *example) line(mark, key, text string) {
	e.w.WriteString(strings.TrimRight(mark+key+" = "+text, " ") + "\n")
}

// para writes a paragraph with at most 80 columns.
func (e *example) para(mark, text string) {
	line := mark
	for word := range strings.FieldsSeq(text) {
		if line != mark && len(line)+1+len(word) > 80 {
			e.w.WriteString(line + "\n")
			line = mark
		}
		line += " " + word
	}
	if line != mark {
		e.w.WriteString(line + "\n")
	}
}
