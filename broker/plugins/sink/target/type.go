package target

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Type is the declared type of a Source, or "".
type Type string

// Types, as they are written after "as".
const (
	TypeText    Type = "text"
	TypeInteger Type = "integer" // signed, of 64 bits
	TypeFloat   Type = "float"   // of 64 bits
	TypeRound   Type = "round"
	TypeBoolean Type = "boolean"
	TypeJSON    Type = "json"
	TypeTime    Type = "time"
)

// conversion is a Type with its arguments.
type conversion struct {
	to     Type
	places int
	time   timeFormat
}

func parseConversion(text string) (c conversion, err error) {
	name, arguments, opened := strings.Cut(text, "(")
	arguments, closed := strings.CutSuffix(arguments, ")")
	c.to, arguments = Type(strings.TrimSpace(name)), strings.TrimSpace(arguments)
	valid := false
	switch c.to {
	case TypeText, TypeInteger, TypeFloat, TypeBoolean, TypeJSON:
		valid = !opened
	case TypeRound:
		n, err := strconv.ParseInt(arguments, 10, 8)
		c.places, valid = int(n), closed && err == nil
	case TypeTime:
		c.time, err = parseTimeFormat(arguments)
		valid = opened == closed
	}
	if !valid {
		err = fmt.Errorf("%q is not a type; accepted: text, integer, float, round(PLACES), boolean, json, time, time(UNIT), time(ZONE), time(FORMAT, ZONE)", text)
	}
	return c, err
}

// apply converts a value, or returns why that would change it. A missing value stays missing.
func (c *conversion) apply(v Value, arrival time.Time) (Value, error) {
	if c.to != TypeText && c.to != TypeJSON {
		v = v.Decoded()
	}
	if v.Kind == Missing {
		return v, nil
	}
	switch c.to {
	case TypeInteger:
		d, err := v.AsInteger()
		if err != nil {
			return v, err
		}
		text := d.String()
		if _, err := strconv.ParseInt(text, 10, 64); err != nil {
			return v, fmt.Errorf("%s is out of range for an integer of 64 bits", v.Quoted())
		}
		return Value{Kind: Number, Text: text}, nil
	case TypeFloat:
		f, err := v.AsFloat(64)
		if v.Kind != Number {
			v = Value{Kind: Number, Text: FormatFloat(f)}
		}
		return v, err
	case TypeRound:
		d, err := v.AsDecimal()
		if err != nil {
			return v, err
		}
		return Value{Kind: Number, Text: d.round(c.places).String()}, nil
	case TypeBoolean:
		b, err := v.AsBool()
		return Value{Kind: Bool, Text: strconv.FormatBool(b)}, err
	case TypeTime:
		t, err := c.time.parse(v, arrival)
		return Value{Kind: Time, Time: t}, err
	case TypeJSON:
		text, err := v.AsJSON()
		return Value{Kind: JSON, Text: text}, err
	}
	if !utf8.ValidString(v.Text) {
		return v, fmt.Errorf("%s is not UTF-8", v.Quoted())
	}
	return Value{Kind: Text, Text: v.String()}, nil
}

// AsBool converts true, on, yes and 1, and their opposites, in any case.
func (v Value) AsBool() (bool, error) {
	switch strings.ToLower(v.numeral()) {
	case "1", "true", "on", "yes":
		return true, nil
	case "0", "false", "off", "no":
		return false, nil
	}
	return false, fmt.Errorf("%s is not a boolean: true, false, on, off, yes, no, 1 or 0", v.Quoted())
}

// AsJSON returns the value as a JSON document. A payload must be one already.
func (v Value) AsJSON() (string, error) {
	switch {
	case v.Kind == Payload && IsJSON(v.Text):
		return v.Text, nil
	case v.Kind == Payload || !utf8.ValidString(v.Text):
		return "", fmt.Errorf("%s is not JSON", v.Quoted())
	}
	return string(v.AppendJSON(nil)), nil
}
