package sqltable

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Class is a group of SQL types that take the same values.
type Class uint8

// Classes. The server parses the text of a value of the class Other.
const (
	Other Class = iota
	Text
	Bytes
	JSON
	UUID
	Boolean
	Integer
	Decimal
	Float
	Timestamp
	Date
	TimeOfDay
	Interval
)

// AnyScale is the Column.Scale of a type that keeps all decimal places.
const AnyScale = math.MaxInt

// Column is a column of a table.
type Column struct {
	Name, Quoted string
	Type         string // as in SQL, with its length or precision
	Class        Class  // of an array: that of its elements
	Array        bool
	Size         int      // bits of a number, characters of a Text, or number of Bytes; 0 = the server checks it
	Scale        int      // decimal places of a Decimal, a Float, or of seconds
	Padded       bool     // the server fills values up to Size
	Words        []string // all values of an enumeration, otherwise nil
	Folds        bool     // different texts may be equal, such as a and A
	Generated    bool     // the server computes it
	Required     bool     // NOT NULL without a default

	Field target.Field // set by New
}

func (x *Column) isNumber() bool { return x.Class == Integer || x.Class == Decimal || x.Class == Float }

// accepts reports whether values of a source may fit the column.
func (x *Column) accepts(s target.Source) bool {
	switch {
	case x.Generated:
		return false
	case !x.Array && (x.Class == Text || x.Class == JSON || x.Class == Bytes):
		return true
	}
	switch s.Selector() {
	case "id":
		return !x.Array && x.Class == UUID
	case "ts":
		return !x.Array && (x.Class == Timestamp || x.Class == Date || x.Class == Decimal || x.isNumber() && x.Size == 64)
	case "qos":
		return !x.Array && x.isNumber()
	case "retain":
		return !x.Array && (x.isNumber() || x.Class == Boolean)
	case "user_properties":
		return false
	}
	return true
}

// Cell is the value of a column in a row. Bytes are hexadecimal, a timestamp is in UTC, and an array is JSON.
type Cell struct {
	Text    string
	Missing bool
}

func (x *Column) cell(r *target.Record) (Cell, error) {
	v, err := r.Value(&x.Field)
	if err != nil {
		return Cell{}, err
	}
	if x.Array || x.Class >= Boolean {
		v = v.Decoded()
	}
	var text string
	switch {
	case v.Kind == target.Missing && x.Required:
		return Cell{}, x.Field.Errorf("the message has no such value, and the column is NOT NULL or needed for the upsert")
	case v.Kind == target.Missing:
		return Cell{Missing: true}, nil
	case x.Array:
		text, err = x.array(v, r.Arrival)
	default:
		text, err = x.convert(v, r.Arrival)
	}
	if err != nil {
		return Cell{}, x.Field.Errorf("%w (column of type %.100s)", err, x.Type)
	}
	return Cell{Text: text}, nil
}

// Its conversion may enlarge an array by the factor maxGrowth, and at most to three times its size plus maxExtra bytes. 1e399 has 400 digits.
const maxGrowth, maxExtra = 8, 256 << 10

// array converts each element of a JSON array.
func (x *Column) array(v target.Value, arrival time.Time) (string, error) {
	list, _ := jsonpath.Path{}.Get(v.Text)
	switch {
	case list.Kind != jsonpath.Array:
		return "", fmt.Errorf("%s is not a JSON array", v.Quoted())
	case x.Class == Other || x.Class == JSON || x.Class == Bytes:
		return v.Text, nil
	}
	b, err := x.appendArray(nil, list, arrival, min(maxGrowth*len(v.Text)+1024, 3*len(v.Text)+maxExtra))
	if errors.Is(err, errGrowth) {
		err = fmt.Errorf("%s %w", v.Quoted(), err)
	}
	return string(b), err
}

var errGrowth = errors.New("has too many digits when it is written without exponents")

// appendArray returns errGrowth if b would have more than limit bytes.
func (x *Column) appendArray(b []byte, list jsonpath.Value, arrival time.Time, limit int) (_ []byte, err error) {
	b = append(b, '[')
	start := len(b)
	for _, item := range list.Items() {
		if len(b) > start {
			b = append(b, ',')
		}
		switch item.Kind {
		case jsonpath.Null:
			b = append(b, item.Raw...)
		case jsonpath.Array:
			b, err = x.appendArray(b, item, arrival, limit)
		default:
			var text string
			text, err = x.convert(target.Value{Kind: target.Payload, Text: item.Raw}.Decoded(), arrival)
			b = target.AppendString(b, text)
		}
		if err != nil {
			return nil, err
		}
		if len(b) > limit {
			return nil, errGrowth
		}
	}
	return append(b, ']'), nil
}

var timeOfDay = regexp.MustCompile(`^\d\d?:\d\d(?::[0-5]\d(?:\.(\d*?)0*)?)?$`)

func (x *Column) convert(v target.Value, arrival time.Time) (string, error) {
	switch x.Class {
	case Integer, Decimal, Float:
		return x.number(v)
	case Timestamp, Date:
		return x.time(v, arrival)
	case Boolean:
		b, err := v.AsBool()
		return strconv.FormatBool(b), err
	case JSON:
		return v.AsJSON()
	case Bytes:
		if x.Size == 16 && x.Field.Source.Selector() == "id" && strings.Trim(v.Text, "0123456789abcdef") == "" && len(v.Text) == 32 {
			return v.Text, nil
		}
		if x.Padded && len(v.String()) != x.Size {
			return "", fmt.Errorf("%s does not have exactly %d bytes", v.Quoted(), x.Size)
		}
		return hex.EncodeToString([]byte(v.String())), nil
	case TimeOfDay:
		if m := timeOfDay.FindStringSubmatch(v.Text); m == nil || len(m[1]) > x.Scale {
			return "", fmt.Errorf("%s is not HH:MM:SS with at most %d decimal places", v.Quoted(), x.Scale)
		}
	case Interval:
		if _, err := v.AsDecimal(); err == nil {
			return "", fmt.Errorf(`%s has no unit; add one, as in "{payload.uptime} seconds"`, v.Quoted())
		}
	}
	switch text := v.String(); {
	case !utf8.ValidString(text) || strings.IndexByte(text, 0) >= 0:
		return "", fmt.Errorf("%s is not UTF-8 without NUL, which only a bytea or BLOB column can hold", v.Quoted())
	case x.Words != nil && !slices.Contains(x.Words, text):
		return "", fmt.Errorf("%s is not a value of the enumeration", v.Quoted())
	case x.Size > 0 && len(text) > x.Size && utf8.RuneCountInString(text) > x.Size:
		return "", fmt.Errorf("%s is too long", v.Quoted())
	case x.Padded && strings.HasSuffix(text, " "):
		return "", fmt.Errorf("%s ends with a space, which the server would ignore", v.Quoted())
	default:
		return text, nil
	}
}

// number leaves the range of integers and decimals to the server.
func (x *Column) number(v target.Value) (string, error) {
	if x.Class == Integer {
		d, err := v.AsInteger()
		if err != nil {
			return "", err
		}
		return d.String(), nil
	}
	if x.Class == Float {
		if _, err := v.AsFloat(x.Size); err != nil {
			return "", err
		}
	}
	if v.Kind == target.Number && x.Scale == AnyScale {
		return v.Text, nil
	}
	d, err := v.AsDecimal()
	switch {
	case err != nil:
		return "", err
	case !d.Fits(x.Scale):
		return "", fmt.Errorf(`%s would be rounded; widen the column, or declare "as round(%d)"`, v.Quoted(), x.Scale)
	}
	return d.String(), nil
}

// time cuts the arrival to the precision of the column, and other times to microseconds, the finest that SQL has.
func (x *Column) time(v target.Value, arrival time.Time) (string, error) {
	if x.Class == Date {
		if _, err := time.Parse(time.DateOnly, v.Text); err == nil {
			return v.Text, nil
		}
	}
	t, err := v.AsTime(arrival)
	if err != nil {
		return "", err
	}
	exact := v.Kind != target.Time || t.UnixMicro() != arrival.UnixMicro()
	if x.Class == Date {
		if !exact {
			t = t.UTC()
		} else if h, m, s := t.Clock(); h+m+s+t.Nanosecond() > 0 {
			return "", fmt.Errorf("%s would lose its time of day", v.Quoted())
		}
		return t.Format(time.DateOnly), nil
	}
	cut := t.Nanosecond() % int(math.Pow10(9-min(x.Scale, 6)))
	t = t.UTC().Add(-time.Duration(cut))
	switch {
	case exact && cut >= 1000:
		return "", fmt.Errorf("%s would lose a fraction of a second", v.Quoted())
	case t.Year() < 1 || t.Year() > 9999:
		return "", errors.New("the time is outside the years 1 to 9999")
	}
	return t.Format(time.RFC3339Nano), nil
}
