package target

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
)

// sourceKind is the part of a message that a Source selects.
type sourceKind uint8

const (
	fromNothing sourceKind = iota
	fromID
	fromArrival
	fromTopic
	fromLevel
	fromClientID
	fromMountpoint
	fromQoS
	fromRetain
	fromPayload
	fromPath
	fromContentType
	fromResponseTopic
	fromCorrelationData
	fromUserProperty
	fromUserProperties
	fromHook
	fromTemplate
	fromRow
	fromRowPath
	fromRowKey
	fromMatch
)

// plainSources are the sources without a parameter.
var plainSources = map[string]sourceKind{"id": fromID, "ts": fromArrival, "topic": fromTopic, "client_id": fromClientID,
	"mountpoint": fromMountpoint, "qos": fromQoS, "retain": fromRetain, "payload": fromPayload,
	"property.content_type": fromContentType, "property.response_topic": fromResponseTopic,
	"property.correlation_data": fromCorrelationData, "user_properties": fromUserProperties, "hook": fromHook,
	"row": fromRow, "row_key": fromRowKey}

const acceptedSources = `id, ts, topic, topic.N, client_id, mountpoint, qos, retain, payload, payload.PATH, property.content_type, ` +
	`property.response_topic, property.correlation_data, user_property.NAME, user_properties, row, row.PATH, row_key, match.GROUP, hook, or a "text" in double quotes`

// Source selects a value of a message. Immutable. The zero value selects nothing.
type Source struct {
	text     string
	selector string // text without the type
	kind     sourceKind
	level    int    // from 1; from the end if it is negative
	name     string // of a user property or a group; the path in a row
	path     *jsonpath.Path
	template Template
	fallback *Source     // for a missing value; may be nil
	declared *conversion // may be nil
}

// sourceParts matches SOURCE [or SOURCES] [as TYPE].
var sourceParts = regexp.MustCompile(`(?s)^((".*"|.*?)(?:\s+or\s+(.+?))?)(?:\s+as\b\s*([^"]*))?$`)

// strayKeyword and textWithFallback match selectors in which "as" or "or" would silently become part of a name or a text.
var (
	strayKeyword     = regexp.MustCompile(`(?i)^[^"].*\s(as|or)(\s|$)`)
	textWithFallback = regexp.MustCompile(`^".*"\s+or\s`)
)

// ParseSource parses the written form, such as topic.2 or "row.at or payload.at as time(ms)".
func ParseSource(text string) (Source, error) {
	parts := sourceParts.FindStringSubmatch(text)
	s, err := parseSelector(parts[2])
	s.text, s.selector = text, parts[1]
	if err == nil && (strayKeyword.MatchString(parts[2]) || textWithFallback.MatchString(s.selector)) {
		err = fmt.Errorf(`%q has a misplaced "or" or "as"; accepted: SOURCE or SOURCE as TYPE, with both words in lower case, `+
			`a "text" only as the last source, and no quotes in the type`, text)
	}
	if err == nil && parts[3] != "" {
		s.fallback = new(Source)
		*s.fallback, err = ParseSource(parts[3])
	}
	if err == nil && s.selector != text {
		s.declared = new(conversion)
		*s.declared, err = parseConversion(parts[4])
	}
	return s, err
}

func parseSelector(text string) (s Source, err error) {
	s = Source{kind: plainSources[text]}
	first, rest, _ := strings.Cut(text, ".")
	switch {
	case s.kind != fromNothing:
	case len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"':
		s.kind, err = fromTemplate, s.template.UnmarshalText([]byte(text[1:len(text)-1]))
	case first == "topic":
		s.kind = fromLevel
		if s.level, err = strconv.Atoi(rest); err != nil || s.level == 0 {
			err = fmt.Errorf("%q is not a topic level; accepted: topic.1 for the first level, topic.-1 for the last, and so on", text)
		}
	case first == "payload" && rest != "" || strings.HasPrefix(text, "payload["):
		s.kind, s.path = fromPath, new(jsonpath.Path)
		*s.path, err = jsonpath.Parse(strings.TrimPrefix(text[len("payload"):], "."))
	case first == "row" && rest != "" || strings.HasPrefix(text, "row["):
		s.kind, s.name, s.path = fromRowPath, strings.TrimPrefix(text[len("row"):], "."), new(jsonpath.Path)
		*s.path, err = jsonpath.Parse(s.name)
	case first == "match" && rest != "":
		s.kind, s.name = fromMatch, rest
	case first == "user_property" && rest != "":
		s.kind, s.name = fromUserProperty, rest
	default:
		err = fmt.Errorf("%q is not a source; accepted: %s", text, acceptedSources)
	}
	return s, err
}

// Builtin returns the source of a field that no setting declares, by a name that is known to be valid. In a message with
// rows, each row takes the place of the payload.
func Builtin(name string) Source {
	s := Source{text: name, selector: name, kind: plainSources[name]}
	if s.kind == fromPayload {
		s.kind = fromRow
	}
	return s
}

// Selector returns the written form without the type.
func (s Source) Selector() string { return s.selector }

// Type returns the declared type, or "".
func (s Source) Type() Type {
	if s.declared == nil {
		return ""
	}
	return s.declared.to
}

// Untyped reports whether the type of the values may differ from message to message.
func (s Source) Untyped() bool {
	return s.declared == nil && (s.fallback != nil || slices.Contains([]sourceKind{fromPayload, fromPath, fromRow, fromRowPath, fromMatch, fromHook}, s.kind))
}

// has reports whether is returns true for the source or one of its parts.
func (s *Source) has(is func(*Source) bool) bool {
	return s != nil && (is(s) || s.fallback.has(is) || slices.ContainsFunc(s.template.sources, func(x Source) bool { return x.has(is) }))
}

func (s *Source) needsRow() bool {
	return s.kind == fromRow || s.kind == fromRowPath || s.kind == fromRowKey
}
func (s *Source) needsHook() bool { return s.kind == fromHook }

// UnmarshalText parses the written form. An empty text gives the zero value.
func (s *Source) UnmarshalText(text []byte) (err error) {
	*s = (Source{})
	if len(text) > 0 {
		*s, err = ParseSource(string(text))
	}
	return err
}

// MarshalText returns String.
func (s Source) MarshalText() ([]byte, error) { return []byte(s.text), nil }

// String returns the written form.
func (s Source) String() string { return s.text }

// IsZero reports whether the source selects nothing.
func (s Source) IsZero() bool { return s.kind == fromNothing }

// Template is a text with sources in braces, such as plant.{topic.2}. Immutable. The zero value is empty.
type Template struct {
	text     string
	literals []string // around the sources: one more than these
	sources  []Source
}

// UnmarshalText parses the written form.
func (t *Template) UnmarshalText(text []byte) error {
	*t = (Template{text: string(text)})
	if len(text) == 0 {
		return nil
	}
	for rest := t.text; ; {
		literal, after, found := strings.Cut(rest, "{")
		t.literals = append(t.literals, literal)
		if !found {
			return nil
		}
		var name string
		if name, rest, found = strings.Cut(after, "}"); !found {
			return fmt.Errorf("%q has { without }; accepted: a text with sources in braces, such as plant.{topic.2}", text)
		}
		s, err := ParseSource(name)
		if err != nil {
			return err
		}
		if s.has((*Source).needsHook) {
			return fmt.Errorf("%q has the source hook in braces; accepted: any other source; on_sink can change the topic or the payload instead", text)
		}
		t.sources = append(t.sources, s)
	}
}

// MarshalText returns String.
func (t Template) MarshalText() ([]byte, error) { return []byte(t.text), nil }

// String returns the written form.
func (t Template) String() string { return t.text }

// IsZero reports whether the template is empty.
func (t Template) IsZero() bool { return t.text == "" }

func (t Template) source() Source { return Source{text: t.text, kind: fromTemplate, template: t} }

// NeedsMapping reports whether the template has sources that only the records of a Mapping have.
func (t Template) NeedsMapping() bool {
	return new(t.source()).has(func(s *Source) bool { return s.needsRow() || s.kind == fromMatch })
}

// Literals returns the texts around the sources.
func (t Template) Literals() []string { return t.literals }

// Expand appends the text for a record to b. add appends the value of a source; nil appends it unchanged. It is an error
// if the message lacks a value.
func (t Template) Expand(b []byte, r *Record, add func(b []byte, s Source, text string) []byte) ([]byte, error) {
	for i, literal := range t.literals {
		b = append(b, literal...)
		if i == len(t.sources) {
			break
		}
		v, err := r.get(&t.sources[i])
		if c := t.sources[i].declared; c != nil && err == nil {
			v, err = c.apply(v, r.Arrival)
		}
		switch {
		case err != nil:
			return b, err
		case v.Kind == Missing:
			return b, fmt.Errorf("the message has no %s", t.sources[i])
		case add == nil:
			b = append(b, v.String()...)
		default:
			b = add(b, t.sources[i], v.String())
		}
	}
	return b, nil
}
