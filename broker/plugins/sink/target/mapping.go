package target

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
)

// Mapping turns a message into its rows, and chooses their table or Kafka topic. Immutable.
type Mapping struct {
	config      *Config
	fields      []Field // all that the settings declare
	templates   []Field
	rows        Field
	destination Field // has no source unless the message chooses it
	pattern     *regexp.Regexp
	extraLines  int // of each row; they repeat its series
}

// Mapping checks the settings that are common to all drivers against each other. An error is an *Error.
func (c *Config) Mapping() (_ *Mapping, err error) {
	m := &Mapping{config: c, fields: c.AllFields(), rows: c.Field("rows", c.Rows)}
	if c.Pattern != "" {
		if m.pattern, err = regexp.Compile(c.Pattern); err != nil {
			return nil, c.Errorf("pattern", "write a regular expression in the syntax of RE2", "%v", err)
		}
	}
	if c.URL.Scheme() == "graphite" {
		m.extraLines = max(0, len(c.Fields)-1)
	}
	setting, name := "table", c.Table
	if c.URL.Scheme() == "kafka" {
		setting, name = "url", strings.TrimPrefix(c.URL.Parsed().Path, "/")
	}
	var destination Template
	if err := destination.UnmarshalText([]byte(name)); err != nil {
		return nil, c.Errorf(setting, "correct the part in braces", "%v", err)
	}
	switch chosen := len(destination.sources) > 0; {
	case chosen && !c.Chooses():
		return nil, c.Errorf(setting, "list the names that it may choose in "+c.Key("destinations"), "the message chooses a part of %s", name)
	case !chosen && c.Chooses():
		return nil, c.Errorf("destinations", "remove it, or put a source in braces into "+c.Key(setting), "all messages have the same destination")
	case chosen:
		m.destination = c.Field(setting, destination.source())
	}
	for _, pattern := range c.Destinations {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, c.Errorf("destinations", "write names, with * for any characters", "%q is not a valid pattern", pattern)
		}
	}
	if c.Rows.Type() != "" || !c.Rows.IsZero() && c.Rows.has(func(s *Source) bool { return s.kind != fromPayload && s.kind != fromPath }) {
		return nil, c.Errorf("rows", "write payload or payload.PATH; a script needs only "+c.Key("hook")+" = on", "%s cannot be split into rows", c.Rows)
	}
	if t := c.Time.Type(); t != "" && t != TypeTime {
		return nil, c.Errorf("time", `declare it "as time(...)"`, "a timestamp cannot have the type %s", t)
	}
	m.templates = []Field{m.destination, c.Field("measurement", c.Measurement.source()), c.Field("metric", c.Metric.source())}
	for _, f := range slices.Concat(m.fields, m.templates) {
		switch {
		case f.Source.has(func(s *Source) bool { return s.kind == fromMatch && group(m.pattern, s.name) < 0 }):
			return nil, &Error{Setting: f.Setting, Text: "the sink has no pattern with the group of " + f.Source.text,
				Remedy: "add the group to " + c.Key("pattern")}
		case c.Rows.IsZero() && !c.UsesHook() && f.Source.has((*Source).needsRow):
			return nil, &Error{Setting: f.Setting, Text: "the sink does not split messages into rows",
				Remedy: "set " + c.Key("rows") + ", or use payload"}
		}
	}
	return m, nil
}

// group returns the index of a group by its name or number, or -1.
func group(pattern *regexp.Regexp, name string) int {
	if pattern == nil {
		return -1
	}
	if n, err := strconv.Atoi(name); err == nil && n >= 0 && n <= pattern.NumSubexp() {
		return n
	}
	return pattern.SubexpIndex(name)
}

// CheckHook returns an error if on_sink has returned a value that no field would take. A sink without fields writes
// each row as a whole.
func (m *Mapping) CheckHook(fields map[string]any, rows []map[string]any) error {
	if len(m.config.Fields) == 0 {
		rows = nil
	}
	for i, values := range append(slices.Clip(rows), fields) {
		for name := range values {
			takes := func(f Field) bool {
				return f.Name == name || i < len(rows) && f.Source.has(func(s *Source) bool { return s.kind == fromRowPath && s.name == name })
			}
			if !slices.ContainsFunc(m.fields, takes) && !slices.ContainsFunc(m.templates, func(f Field) bool { return takes(Field{Source: f.Source}) }) {
				return fmt.Errorf("on_sink returned the field %.40q, which the sink does not have; add %s = hook", name, m.config.Key("field.NAME"))
			}
		}
	}
	return nil
}

// Estimates of the memory that a row and each of its values need besides their texts, in bytes.
const rowOverhead, valueOverhead = 384, 32

// Append appends the rows of a message to list: those of on_sink unless hooked is nil, those of the setting rows, or else
// r itself. size is about the memory that they need in addition to the message, in bytes; it is an error if that exceeds
// limit. Errors concern the message, and leave list as it was.
func (m *Mapping) Append(list []*Record, r *Record, hooked []map[string]any, limit int) (_ []*Record, size int, err error) {
	if hooked != nil && len(hooked) == 0 {
		return list, 0, nil
	}
	for name, value := range r.Hook {
		text, _ := value.(string)
		size += valueOverhead + len(name) + EscapedSize(text)
	}
	if size > limit {
		return list, size, fmt.Errorf("the fields that on_sink has returned need more than %d bytes, the limit that follows from memory_limit", limit)
	}
	if m.pattern != nil {
		r.shared = &shared{pattern: m.pattern, match: m.pattern.FindSubmatchIndex(r.Message.Payload)}
		if r.shared.match == nil {
			return list, 0, fmt.Errorf("%s: the payload %.40q does not match", m.config.Key("pattern"), r.Message.Payload)
		}
	}
	if hooked == nil && m.rows.Source.IsZero() {
		if err := m.choose(r); err != nil {
			return list, 0, err
		}
		return append(list, r), size + m.repeatedBytes(r.Message.Size()+len(r.Message.Publisher.ClientID)), nil
	}
	if r.shared == nil {
		r.shared = new(shared)
	}
	r.shared.paths = map[*jsonpath.Path]Value{}
	common := rowOverhead + EscapedSize(r.Message.Topic) + EscapedSize(r.Message.Publisher.ClientID) + len(r.Message.Properties) +
		2*valueOverhead*len(r.Properties().UserProperties) // drivers may add these to each row
	for _, c := range []string{" ", ",", "="} { // the line protocol escapes them
		common += strings.Count(r.Message.Topic, c)
	}
	origin, _ := strconv.ParseUint(r.ID[16:], 16, 64)
	all := list
	err = m.split(r, hooked, func(part *row) error {
		x := *r
		part.number = len(all) - len(list) + 1
		// The second half of an ID is random, so the following numbers are unused too. They keep the rows in order.
		x.row, x.ID = part, fmt.Sprintf("%s%016x", r.ID[:16], origin+uint64(part.number))
		size += common + part.value.size()
		texts := len(r.Message.Topic)
		for k, fields := range [][]Field{m.fields, m.templates} {
			for i := range fields {
				v, err := x.undeclared(&fields[i])
				if err != nil {
					return x.locate(fields[i].Errorf("%w", err))
				}
				size += valueOverhead + v.size() + v.impliedDigits()
				if k > 0 || i >= len(m.config.Fields) { // tags and templates make the series
					texts += len(v.Text)
				}
			}
		}
		size += m.repeatedBytes(texts)
		if size > limit {
			return fmt.Errorf("the first %d rows of the message need more than %d bytes, the limit that follows from memory_limit", part.number, limit)
		}
		all = append(all, &x)
		return x.locate(m.choose(&x))
	})
	if err != nil {
		return list, size, err
	}
	return all, size, nil
}

// MaxLineSeries is the limit in bytes of the name and tags in a target that has a line for each field.
const MaxLineSeries = 2 << 10

// repeatedBytes returns what such lines add to a row whose series is taken from so many bytes of text.
func (m *Mapping) repeatedBytes(texts int) int { return m.extraLines * min(texts, MaxLineSeries) }

// split calls add for each row of a message, up to the first error.
func (m *Mapping) split(r *Record, hooked []map[string]any, add func(*row) error) error {
	for i, values := range hooked {
		var fields []Field
		for _, name := range slices.Sorted(maps.Keys(values)) {
			fields = append(fields, Field{Name: name, Setting: m.config.Key("field." + name), Source: Builtin("hook")})
		}
		object, err := AppendObject(nil, &Record{Hook: values}, fields)
		if err == nil {
			err = add(&row{key: Value{Kind: Number, Text: strconv.Itoa(i)}, value: Value{Kind: JSON, Text: string(object)}, hook: values})
		}
		if err != nil {
			return err
		}
	}
	if hooked != nil {
		return nil
	}
	v, err := r.get(&m.rows.Source)
	v = v.Decoded()
	if err == nil && v.Kind != JSON {
		err = errors.New("the message has no array or object there")
	}
	if err != nil {
		return m.rows.Errorf("%w", err)
	}
	items, keys := jsonpath.Value{Kind: jsonpath.Array, Raw: v.Text}, Number
	if v.Text[0] == '{' {
		items.Kind, keys = jsonpath.Object, Text
	}
	for key, item := range items.Items() {
		if err := add(&row{key: Value{Kind: keys, Text: key}, value: fromJSON(item)}); err != nil {
			return err
		}
	}
	return nil
}

// namePart matches what a message may contribute to a destination. A dot or a quote could select another schema.
var namePart = regexp.MustCompile(`^[A-Za-z0-9_-]{1,249}$`)

// choose sets the Destination of a record.
func (m *Mapping) choose(r *Record) error {
	f := &m.destination
	if f.Source.IsZero() {
		return nil
	}
	valid := true
	name, err := f.Source.template.Expand(nil, r, func(b []byte, _ Source, text string) []byte {
		valid = valid && namePart.MatchString(text)
		return append(b, text...)
	})
	r.Destination = string(name)
	switch {
	case err != nil:
		return f.Errorf("%w", err)
	case !valid:
		return f.Errorf("%.80q is not a valid name: a message may contribute only letters, digits, - and _", name)
	case !slices.ContainsFunc(m.config.Destinations, func(pattern string) bool { ok, _ := path.Match(pattern, r.Destination); return ok }):
		return f.Errorf("%s is not in %s", name, m.config.Key("destinations"))
	}
	return nil
}
