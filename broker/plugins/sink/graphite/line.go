package graphite

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

const (
	// maxNode is the length of a part of a name in bytes. It becomes the name of a file, with the suffix .wsp.
	maxNode = 255 - len(".wsp")
	// maxName is the length of a name with its tags in bytes. It becomes a path, which Linux limits to 4096.
	maxName = target.MaxLineSeries
	// Timestamps are Unix seconds. Earlier ones come from a clock that was never set; whisper stores 32 bits.
	minTime, maxTime = 946684800, 1<<32 - 1
)

// encoder writes records as lines.
type encoder struct {
	config *target.Config
	metric target.Template
	tags   []target.Field
	fields []target.Field // one without a name stands for the metric itself
	clock  target.Clock
}

func newEncoder(c *target.Config) (*encoder, error) {
	e := &encoder{config: c, metric: c.Metric, tags: c.List("tag", c.Tags), fields: c.List("field", c.Fields), clock: c.Clock()}
	if e.metric.IsZero() {
		_ = e.metric.UnmarshalText([]byte("{topic}")) // it is valid
	}
	const remedy = "use letters, digits, - and _, with single dots between the parts"
	if !validName(strings.Join(e.metric.Literals(), "x")) {
		return nil, c.Errorf("metric", remedy, "%q is not a valid name in Graphite", e.metric)
	}
	for _, f := range slices.Concat(e.tags, e.fields) {
		if !validName(f.Name) {
			return nil, &target.Error{Setting: f.Setting, Text: fmt.Sprintf("%q is not a valid name in Graphite", f.Name), Remedy: remedy}
		}
	}
	for _, f := range e.fields {
		if t := f.Source.Type(); t == target.TypeText || t == target.TypeJSON {
			return nil, &target.Error{Setting: f.Setting, Text: "Graphite stores only numbers", Remedy: "declare another type, or make it a tag"}
		}
	}
	if _, ok := c.Tags["name"]; ok {
		return nil, c.Errorf("tag.name", "choose another name", "carbon drops a tag called name, which merges the series")
	}
	if len(e.fields) == 0 {
		e.fields = []target.Field{{Setting: c.Key("field"), Source: target.Builtin("payload")}}
	}
	return e, nil
}

// allowed reports whether a part of a name may contain a character. Others separate the parts of a line, or have a
// meaning in queries.
func allowed(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' || r == '-' || r == ':'
}

func validName(name string) bool {
	return !slices.ContainsFunc(strings.Split(name, "."), func(node string) bool {
		return node == "" || len(node) > maxNode || strings.ContainsFunc(node, func(r rune) bool { return !allowed(r) })
	})
}

// appendNode appends a value as one part of a name. The levels of the source topic become several parts.
func appendNode(b []byte, s target.Source, text string) []byte {
	nodes := []string{text}
	if s.Selector() == "topic" {
		nodes = strings.Split(text, "/")
	}
	for i, node := range nodes {
		if i > 0 {
			b = append(b, '.')
		}
		if node == "" {
			node = "_"
		}
		b = append(b, replace(node, allowed)...)
	}
	return b
}

// replace replaces each character that is not permitted by an underscore.
func replace(text string, permitted func(rune) bool) string {
	return strings.Map(func(r rune) rune {
		if permitted(r) {
			return r
		}
		return '_'
	}, text)
}

// append appends a line for each field that the record has.
func (e *encoder) append(b []byte, r *target.Record) ([]byte, error) {
	name, err := e.metric.Expand(nil, r, appendNode)
	if err == nil && slices.ContainsFunc(bytes.Split(name, []byte(".")), func(node []byte) bool { return len(node) > maxNode }) {
		err = fmt.Errorf("a part of the name is longer than %d bytes", maxNode)
	}
	if err != nil {
		return nil, fmt.Errorf("%s = %s: %w", e.config.Key("metric"), e.metric, err)
	}
	var tags []byte
	for i := range e.tags {
		v, err := r.Value(&e.tags[i])
		if err != nil {
			return nil, err
		}
		if text := v.String(); text != "" { // a tag cannot be empty
			tags = fmt.Appendf(tags, ";%s=%s", e.tags[i].Name, replace(text, func(r rune) bool { return allowed(r) || strings.ContainsRune("./@+", r) }))
		}
	}
	t, err := e.clock.Time(r)
	if err != nil {
		return nil, err
	}
	if t.Unix() < minTime || t.Unix() > maxTime {
		return nil, e.clock.Errorf(t, "is outside the years 2000 to 2105")
	}
	start, series := len(b), append(name, tags...)
	for i := range e.fields {
		f := &e.fields[i]
		v, err := r.Value(f)
		if err != nil {
			return nil, err
		}
		if v.Decoded().Kind == target.Missing {
			continue
		}
		number, err := v.AsFloat(64)
		if err != nil {
			return nil, f.Errorf("%w", err)
		}
		if len(name)+len(f.Name)+len(tags) >= maxName {
			return nil, errors.New("the name and the tags are longer than 2 kB")
		}
		if err := r.ClaimPoint(series, f.Name, t.Truncate(time.Second)); err != nil {
			return nil, err
		}
		b = append(b, name...)
		if f.Name != "" {
			b = append(append(b, '.'), f.Name...)
		}
		b = append(append(append(b, tags...), ' '), target.FormatFloat(number)...)
		b = append(strconv.AppendInt(append(b, ' '), t.Unix(), 10), '\n')
	}
	if len(b) == start {
		return nil, target.ErrNoValue
	}
	return b, nil
}
