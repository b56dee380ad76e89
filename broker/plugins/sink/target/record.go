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

// Record is a message on its way to a target. Owned by the sink's goroutine.
type Record struct {
	ID      string // 32 hexadecimal digits; the same in every repeat
	Arrival time.Time
	Message *mqtt.Message  // read-only
	Hook    map[string]any // the fields that on_sink has returned, see hook.SinkResult

	// Results of Target.Write.
	Invalid   error // why the record cannot be sent
	Confirmed bool

	properties *packet.MessageProperties // nil until they are needed
}

// Value returns the value of a field: the one from on_sink, or else that of its source. The error names the setting.
func (r *Record) Value(f *Field) (Value, error) {
	switch x := r.Hook[f.Name].(type) {
	case string:
		return Value{Kind: Text, Text: x}, nil
	case bool:
		return Value{Kind: Bool, Text: strconv.FormatBool(x)}, nil
	case float64:
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return Value{}, f.Errorf("on_sink returned %v, which is not a finite number", x)
		}
		return Value{Kind: Number, Text: FormatFloat(x)}, nil
	}
	v, err := r.get(&f.Source)
	if err != nil {
		err = f.Errorf("%w", err)
	}
	return v, err
}

// Errorf returns the error for a record whose value of the field is unusable. It begins with the setting.
func (f *Field) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s = %s: %w", f.Setting, f.Source, fmt.Errorf(format, args...))
}

func (r *Record) get(s *Source) (Value, error) {
	m := r.Message
	switch s.kind {
	case fromID:
		return Value{Kind: Text, Text: r.ID}, nil
	case fromArrival:
		return Value{Kind: Time, Time: r.Arrival}, nil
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
		return Value{Kind: Payload, Text: unsafe.String(unsafe.SliceData(m.Payload), len(m.Payload))}, nil
	case fromPath:
		v, err := s.path.GetBytes(m.Payload)
		if err != nil {
			return Value{}, fmt.Errorf("the payload cannot be read: %w", err)
		}
		return fromJSON(v), nil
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
		if n--; n == 0 {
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
		if t, err = v.AsTime(); err != nil {
			return t, k.field.Errorf("%w", err)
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

// Encode calls encode for each record, which appends it to b. It sets Invalid in the records for which that fails, and
// returns b without their bytes, and the number of the others.
func Encode(b []byte, records []*Record, encode func(b []byte, r *Record) ([]byte, error)) (_ []byte, valid int) {
	for _, r := range records {
		var more []byte
		if more, r.Invalid = encode(b, r); r.Invalid == nil {
			b, valid = more, valid+1
		}
	}
	return b, valid
}

// WithDefaults returns fields, preceded by the sources with the given names for which there is no field of that name.
func (c *Config) WithDefaults(fields []Field, names ...string) (list []Field) {
	for _, name := range names {
		if !slices.ContainsFunc(fields, func(f Field) bool { return f.Name == name }) {
			list = append(list, Field{Name: name, Setting: c.Key("field." + name), Source: Builtin(name)})
		}
	}
	return append(list, fields...)
}
