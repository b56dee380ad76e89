package influx

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Limits of the servers.
const (
	maxSeriesKey     = 65535 - 4 // bytes of the measurement, the tags and one field's name
	victoriaMaxLine  = 256 << 10 // -influx.maxLineSize
	victoriaMaxLabel = 4 << 10   // -maxLabelValueLen: longer values are cut, or their series is dropped
	victoriaMaxTags  = 28        // -maxLabelsPerTimeseries is 30, with the name and db
	victoriaMaxValue = 1e16      // see findings/victoriametrics-large-value-rounds-others.sh
	victoriaMaxAhead = 48*time.Hour - time.Minute
)

// encoder writes records as lines.
type encoder struct {
	config      *target.Config
	measurement target.Template
	tags        []target.Field
	fields      []target.Field
	clock       target.Clock

	victoria  bool          // the server is VictoriaMetrics
	retention time.Duration // that it has reported; 0 = unknown
}

func newEncoder(c *target.Config) (*encoder, error) {
	e := &encoder{config: c, measurement: c.Measurement, tags: c.List("tag", c.Tags), fields: c.List("field", c.Fields), clock: c.Clock()}
	if e.measurement.IsZero() {
		_ = e.measurement.UnmarshalText([]byte(c.Name)) // the name has no braces
	}
	if len(e.fields) == 0 {
		e.fields = []target.Field{{Name: "value", Setting: c.Key("field.value"), Source: target.Builtin("payload")}}
	}
	if len(e.tags) == 0 && !slices.ContainsFunc(e.fields, func(f target.Field) bool { return f.Name == "topic" }) {
		e.tags = []target.Field{{Name: "topic", Setting: c.Key("tag.topic"), Source: target.Builtin("topic")}} // or all devices would share one series
	}
	if literals := e.measurement.Literals(); strings.HasPrefix(literals[0], "#") || strings.ContainsFunc(strings.Join(literals, ""), unsafeInName) {
		return nil, c.Errorf("measurement", "use letters, digits and underscores", "a measurement cannot begin with #, or contain quotes, backslashes or line breaks")
	}
	for _, f := range slices.Concat(e.tags, e.fields) {
		// InfluxDB silently drops a field named time, and VictoriaMetrics garbles a line with a quote in a field's name.
		if slices.Contains([]string{"time", "_field", "_measurement", "__name__"}, f.Name) || strings.ContainsFunc(f.Name, unsafeInName) {
			return nil, &target.Error{Setting: f.Setting, Text: fmt.Sprintf("the line protocol cannot store the name %q", f.Name),
				Remedy: "choose another name; " + c.Key("time") + " sets the timestamp"}
		}
	}
	return e, nil
}

func unsafeInName(r rune) bool { return r == '"' || r == '\\' || unicode.IsControl(r) }

// append appends the line of a record.
func (e *encoder) append(b []byte, r *target.Record) ([]byte, error) {
	start := len(b)
	name, err := e.measurement.Expand(nil, r, nil)
	if err == nil && (len(name) == 0 || name[0] == '#' || !utf8.Valid(name) || strings.ContainsFunc(string(name), unsafeInName)) {
		err = fmt.Errorf("%.40q is not a valid measurement", name)
	}
	if err != nil {
		return nil, fmt.Errorf("%s = %s: %w", e.config.Key("measurement"), e.measurement, err)
	}
	if b, err = e.appendTags(escape(b, string(name), ", "), r); err != nil {
		return nil, err
	}
	t, err := e.time(r)
	if err != nil {
		return nil, err
	}
	stored := t
	if e.victoria {
		stored = t.Truncate(time.Millisecond)
	}
	key, separator := len(b)-start, byte(' ')
	for i := range e.fields {
		f := &e.fields[i]
		v, err := r.Value(f)
		v = v.Decoded()
		switch {
		case err != nil:
			return nil, err
		case v.Kind == target.Missing:
			continue
		case key+len(f.Name) > maxSeriesKey:
			return nil, errors.New("the measurement and the tags are longer than 64 kB")
		}
		if err := r.ClaimPoint(b[start:start+key], f.Name, stored); err != nil {
			return nil, err
		}
		if b, err = e.appendValue(append(escape(append(b, separator), f.Name, ",= "), '='), &f.Source, v); err != nil {
			return nil, f.Errorf("%w", err)
		}
		separator = ','
	}
	if separator == ' ' {
		return nil, target.ErrNoValue
	}
	b = strconv.AppendInt(append(b, ' '), t.UnixNano(), 10)
	if e.victoria && len(b)-start > victoriaMaxLine {
		return nil, errors.New("the line is longer than 256 kB")
	}
	return append(b, '\n'), nil
}

func (e *encoder) appendTags(b []byte, r *target.Record) ([]byte, error) {
	for i := range e.tags {
		f := &e.tags[i]
		v, err := r.Value(f)
		text, special := v.String(), ",= "
		switch {
		case err != nil:
			return nil, err
		case text == "": // the protocol has no empty tags
			continue
		case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
			return nil, f.Errorf("%s has a line break or another character that a tag cannot have", v.Quoted())
		case e.victoria && len(text) > victoriaMaxLabel:
			return nil, f.Errorf("%s is longer than 4 kB", v.Quoted())
		case e.victoria: // unlike InfluxDB, it reads \\ as one backslash
			special += `\`
		case escapesDelimiter(text):
			return nil, f.Errorf("%s has a backslash at its end, or before a space, comma or equals sign", v.Quoted())
		}
		b = escape(append(escape(append(b, ','), f.Name, ",= "), '='), text, special)
	}
	return b, nil
}

// escapesDelimiter reports whether a tag has a backslash that InfluxDB would take for an escape.
func escapesDelimiter(text string) bool {
	return strings.HasSuffix(text, `\`) || strings.Contains(text, `\ `) || strings.Contains(text, `\,`) || strings.Contains(text, `\=`)
}

// appendValue writes numbers as floats unless they are declared as integers: JSON does not tell 21 from 21.0, and the first
// value fixes the type of a field of InfluxDB. For the same reason a text must be declared.
func (e *encoder) appendValue(b []byte, s *target.Source, v target.Value) ([]byte, error) {
	switch {
	case !e.victoria && s.Type() == target.TypeInteger:
		return append(append(b, v.Text...), 'i'), nil
	case e.victoria || v.Kind == target.Number || v.Kind == target.Time: // VictoriaMetrics would store a text as 0
		f, err := v.AsFloat(64)
		if e.victoria && math.Abs(f) >= victoriaMaxValue {
			err = fmt.Errorf("%s is so large that VictoriaMetrics would round the other values of its series", v.Quoted())
		}
		return append(b, target.FormatFloat(f)...), err
	case v.Kind == target.Bool:
		return append(b, v.Text...), nil
	case s.Untyped():
		return nil, fmt.Errorf(`%s would make this a text field for all series; declare "as text" if it is one, otherwise "as float"`, v.Quoted())
	case !utf8.ValidString(v.Text):
		return nil, fmt.Errorf("%s is not UTF-8", v.Quoted())
	}
	// A line break stays as it is: InfluxDB would store \n as two characters.
	return append(escape(append(b, '"'), v.Text, `"\`), '"'), nil
}

// time returns the timestamp. Every line has one, or the lines of a series in one batch would overwrite each other.
func (e *encoder) time(r *target.Record) (time.Time, error) {
	t, err := e.clock.Time(r)
	switch {
	case err != nil:
	case t.Before(time.Unix(0, math.MinInt64+2)) || t.After(time.Unix(0, math.MaxInt64-1)):
		err = e.clock.Errorf(t, "is outside the years 1678 to 2262")
	case e.victoria && time.Until(t) > victoriaMaxAhead:
		err = e.clock.Errorf(t, "is more than two days in the future, which VictoriaMetrics drops")
	case e.victoria && (t.UnixMilli() < 1e11 || e.retention > 0 && time.Since(t) > e.retention-time.Minute): // it takes small numbers for other units
		err = e.clock.Errorf(t, "is older than the retention of VictoriaMetrics")
	}
	return t, err
}

// escape appends a text with a backslash before each of the special characters.
func escape(b []byte, text, special string) []byte {
	for i := range len(text) {
		if strings.IndexByte(special, text[i]) >= 0 {
			b = append(b, '\\')
		}
		b = append(b, text[i])
	}
	return b
}
