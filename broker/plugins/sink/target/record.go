package target

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Record is a message, or one of its rows, on its way to a target. Owned by the sink's goroutine.
type Record struct {
	ID      string // 32 hexadecimal digits; the same in every repeat
	Arrival time.Time
	Message *mqtt.Message  // read-only
	Hook    map[string]any // the fields that on_sink has returned, see hook.SinkResult
	// Destination is the table or Kafka topic that the message has chosen; "" unless Config.Chooses.
	Destination string

	// Results of Target.Write.
	Invalid   error // why the record cannot be sent
	Confirmed bool

	properties *packet.MessageProperties // nil until they are needed
	row        *row                      // nil if the record is the whole message
	shared     *shared                   // nil without rows and a pattern
}

// Value returns the value of a field in its declared type: the one from on_sink, or else that of its source. The error
// names the setting.
func (r *Record) Value(f *Field) (Value, error) {
	v, err := r.undeclared(f)
	if c := f.Source.declared; c != nil && err == nil {
		v, err = c.apply(v, r.Arrival)
	}
	if err != nil {
		return Value{}, f.Errorf("%w", err)
	}
	return v, nil
}

// undeclared returns the value of a field before its conversion.
func (r *Record) undeclared(f *Field) (Value, error) {
	hooked := r.Hook[f.Name]
	if r.row != nil && r.row.hook[f.Name] != nil {
		hooked = r.row.hook[f.Name]
	}
	switch x := hooked.(type) {
	case string:
		return Value{Kind: Text, Text: x}, nil
	case bool:
		return Value{Kind: Bool, Text: strconv.FormatBool(x)}, nil
	case float64:
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return Value{}, fmt.Errorf("on_sink returned %v, which is not a finite number", x)
		}
		return Value{Kind: Number, Text: FormatFloat(x)}, nil
	}
	return r.get(&f.Source)
}

// Errorf returns the error for a record whose value of the field is unusable. It begins with the setting.
func (f *Field) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s = %s: %w", f.Setting, f.Source, fmt.Errorf(format, args...))
}

// get returns the value of the first alternative that the message has.
func (r *Record) get(s *Source) (Value, error) {
	v, err := r.selected(s)
	if err == nil && v.Kind == Missing && s.fallback != nil {
		return r.get(s.fallback)
	}
	return v, err
}

// Content returns the row, or the payload of a message without rows.
func (r *Record) Content() Value {
	if r.row != nil {
		return r.row.value
	}
	return payload(r.Message.Payload)
}

func payload(b []byte) Value {
	return Value{Kind: Payload, Text: unsafe.String(unsafe.SliceData(b), len(b))}
}

func (r *Record) inPayload(path *jsonpath.Path) (Value, error) {
	if r.row != nil {
		if v, ok := r.shared.paths[path]; ok {
			return v, nil
		}
	}
	found, err := path.GetBytes(r.Message.Payload)
	if err != nil {
		return Value{}, fmt.Errorf("the payload cannot be read: %w", err)
	}
	v := fromJSON(found)
	if r.row != nil {
		r.shared.paths[path] = v
	}
	return v, nil
}

func (r *Record) selected(s *Source) (Value, error) {
	m := r.Message
	switch s.kind {
	case fromID:
		return Value{Kind: Text, Text: r.ID}, nil
	case fromArrival:
		return Value{Kind: Time, Time: time.UnixMicro(r.Arrival.UnixMicro())}, nil
	case fromTopic:
		return Value{Kind: Text, Text: m.Topic}, nil
	case fromLevel:
		return text(level(m.Topic, s.level)), nil
	case fromClientID:
		return Value{Kind: Text, Text: m.Publisher.ClientID}, nil
	case fromMountpoint:
		return Value{Kind: Text, Text: m.Mountpoint}, nil
	case fromQoS:
		return Value{Kind: Number, Text: strconv.Itoa(int(m.QoS))}, nil
	case fromRetain:
		return Value{Kind: Bool, Text: strconv.FormatBool(m.Retain)}, nil
	case fromPayload:
		return payload(m.Payload), nil
	case fromPath:
		return r.inPayload(s.path)
	case fromRow:
		return r.Content(), nil
	case fromRowPath:
		if r.row == nil {
			return r.inPayload(s.path)
		}
		if x, ok := r.row.hook[s.name].(string); ok { // it may be binary, which the JSON of the row has under another name
			return Value{Kind: Text, Text: x}, nil
		}
		if r.row.value.Kind == JSON {
			v, err := s.path.Get(r.row.value.Text)
			return fromJSON(v), err
		}
	case fromRowKey:
		if r.row != nil {
			return r.row.key, nil
		}
	case fromMatch:
		if at := r.shared.match[2*group(r.shared.pattern, s.name):]; at[0] >= 0 {
			return payload(m.Payload[at[0]:at[1]]), nil
		}
	case fromContentType:
		return text(r.Properties().ContentType, r.Properties().HasContentType), nil
	case fromResponseTopic:
		return text(r.Properties().ResponseTopic, r.Properties().HasResponseTopic), nil
	case fromCorrelationData:
		return text(string(r.Properties().CorrelationData), r.Properties().HasCorrelationData), nil
	case fromUserProperty:
		for _, u := range r.Properties().UserProperties {
			if u.Key == s.name {
				return Value{Kind: Text, Text: u.Value}, nil
			}
		}
	case fromUserProperties:
		return userProperties(r.Properties().UserProperties), nil
	case fromTemplate:
		b, err := s.template.Expand(nil, r, nil)
		return Value{Kind: Text, Text: string(b)}, err
	}
	return Value{}, nil
}

// Properties returns the MQTT 5.0 properties of the message.
func (r *Record) Properties() *packet.MessageProperties {
	if r.properties == nil {
		p, _ := packet.DecodeProperties(r.Message.Properties) // they were checked on arrival
		r.properties = &p
	}
	return r.properties
}

func text(s string, present bool) Value {
	if !present {
		return Value{}
	}
	return Value{Kind: Text, Text: s}
}

func fromJSON(v jsonpath.Value) Value {
	kinds := [...]Kind{jsonpath.Bool: Bool, jsonpath.Number: Number, jsonpath.String: Text, jsonpath.Array: JSON, jsonpath.Object: JSON}
	if kinds[v.Kind] == Missing {
		return Value{}
	}
	return Value{Kind: kinds[v.Kind], Text: v.Text()}
}

// level returns the nth level of a topic name, counted from 1, or from the end if n is negative.
func level(topic string, n int) (string, bool) {
	if n < 0 {
		n += strings.Count(topic, "/") + 2
	}
	for l := range strings.SplitSeq(topic, "/") {
		n--
		if n == 0 {
			return l, true
		}
	}
	return "", false
}

// userProperties returns a JSON object. The first value of a repeated name counts.
func userProperties(list []mqtt.UserProperty) Value {
	b, seen := []byte{'{'}, map[string]bool{}
	for _, u := range list {
		if seen[u.Key] {
			continue
		}
		if len(seen) > 0 {
			b = append(b, ',')
		}
		seen[u.Key] = true
		b = AppendString(append(AppendString(b, u.Key), ':'), u.Value)
	}
	return Value{Kind: JSON, Text: string(append(b, '}'))}
}

// Clock gives records their timestamps. Immutable.
type Clock struct {
	c     *Config
	field Field
}

// Clock returns the Clock for the settings time, max_ahead and max_age.
func (c *Config) Clock() Clock {
	if c.Time.IsZero() {
		return Clock{c, c.Field("time", Builtin("ts"))}
	}
	return Clock{c, c.Field("time", c.Time)}
}

// Time returns the timestamp of a record. It is an error if that is missing, invalid, or beyond the limits.
func (k *Clock) Time(r *Record) (time.Time, error) {
	t := r.Arrival
	if !k.c.Time.IsZero() {
		v, err := r.Value(&k.field)
		if err != nil {
			return t, err
		}
		if t, err = v.AsTime(r.Arrival); err != nil {
			return t, k.field.Errorf("%w", err)
		}
		if v.Kind == Time && t.Equal(time.UnixMicro(r.Arrival.UnixMicro())) {
			t = r.Arrival // the source ts lacks the nanoseconds that keep the points of a burst apart
		}
	}
	switch {
	case k.c.MaxAhead > 0 && t.Sub(r.Arrival) > k.c.MaxAhead:
		return t, k.Errorf(t, "is further in the future than %s permits", k.c.Key("max_ahead"))
	case k.c.MaxAge > 0 && time.Since(t) > k.c.MaxAge:
		return t, k.Errorf(t, "is older than %s permits", k.c.Key("max_age"))
	}
	return t, nil
}

// Errorf returns the error for a record whose timestamp the target cannot store. The text follows the time.
func (k *Clock) Errorf(t time.Time, format string, args ...any) error {
	return k.field.Errorf("%s %s", t.UTC().Format(time.RFC3339), fmt.Sprintf(format, args...))
}

// ErrNoValue is the reason why a time series cannot store a message that has none of the sink's fields.
var ErrNoValue = errors.New("the message has a value for none of the sink's fields")

// WithDefaults returns fields, preceded by the sources with the given names for which there is no field of that name.
func (c *Config) WithDefaults(fields []Field, names ...string) (list []Field) {
	for _, name := range names {
		if !slices.ContainsFunc(fields, func(f Field) bool { return f.Name == name }) {
			list = append(list, Field{Name: name, Setting: c.Key("field." + name), Source: Builtin(name)})
		}
	}
	return append(list, fields...)
}
