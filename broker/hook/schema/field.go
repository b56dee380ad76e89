package schema

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Kind is what a value is. Each format writes a kind in one way.
type Kind uint8

// Kinds. Of those from Object on, a Value has the kind only.
const (
	Absent  Kind = iota
	Text         // UTF-8
	Bytes        // any bytes, mostly UTF-8
	Binary       // any bytes, seldom UTF-8
	Address      // Value.Text: an IP address, "" for Unix sockets
	Integer      // Value.Number
	Boolean      // Value.Number: 0 or 1
	Other        // in an answer: Value.Text describes it, such as "an array"

	Object         // has Field.Members
	List           // has entries, see Field.Item; an entry is the value of the only member
	Topics         // has entries with the members topic, qos and, for 5.0, options
	UserProperties // has entries with the members key and val
	Changes        // is Values.Changes
	Scalars        // has members of any name, each a string, a number or a boolean
	Rows           // has entries of the kind Scalars
)

// Value is one value, in the form in which all formats get and return it. They return Text for
// bytes, too.
type Value struct {
	Kind   Kind
	Text   string // shares the memory of a payload
	Number float64
}

// String describes the value in an error.
func (v Value) String() string {
	switch v.Kind {
	case Text:
		return fmt.Sprintf("the string %.40q", v.Text)
	case Integer:
		return fmt.Sprint(v.Number)
	case Boolean:
		return fmt.Sprint(v.Number != 0)
	}
	return v.Text
}

// Field is one argument or modifier, or a member of one. Immutable.
type Field struct {
	Name     string
	Webhook  string // its name in requests of webhooks, "" = Name
	Kind     Kind
	Optional bool // the argument may be absent
	LuaOnly  bool // the records of WebAssembly cannot hold it
	Null     bool // requests of webhooks have null in place of an absent argument
	Doc      string
	Members  []*Field
	Since    int // the version of the WebAssembly ABI that added the field; 0 = the first

	only    mqtt.Version // V5, or V311 for all older ones; 0 = all versions
	webhook bool         // a modifier that only webhooks may answer
	ignored bool         // a modifier of VerneMQ that has no effect here

	// at returns a pointer to the value, nil if it is absent, and v itself for the kinds
	// from Object on. done is called when the members of an object were read.
	at   func(v *Values) any
	done func(v *Values) error
	list *list

	// Constraints on the value in an answer.
	least    int                // members that an object must have, except in webhooks
	unknown  string             // the error about a member of another name, "" = the usual one
	min, max int64              // of an integer; max > 0 is the length of a text, too
	unit     time.Duration      // of an integer that is a duration
	words    []string           // texts; those of an integer stand for their indexes
	check    func(string) error // of a text
}

// list is how the entries of a list are read and written, one at a time.
type list struct {
	get func(v *Values, i int) bool // selects entry i; past the end it selects an empty one and returns false
	add func(v *Values) error       // appends the selected entry
}

// Effective returns the members that a document should name: those that webhooks, or other
// formats, may have and that have an effect.
func (f *Field) Effective(webhook bool) (list []*Field) {
	for _, m := range f.Members {
		if !m.ignored && (webhook || !m.webhook) {
			list = append(list, m)
		}
	}
	return list
}

// Signed reports whether an integer may be negative.
func (f *Field) Signed() bool { return f.min < 0 }

// Unit returns the unit of an integer that is a duration, and otherwise 0.
func (f *Field) Unit() time.Duration { return f.unit }

// Words returns the values that a text may have, or nil if it may have any.
func (f *Field) Words() []string { return f.words }

// Item selects the entry i of a list, of which Members are then read. It returns false if
// the list is shorter.
func (f *Field) Item(v *Values, i int) bool { return f.list.get(v, i) }

// Get returns the value of an argument, or of a modifier of a message in Values.Answer.
func (f *Field) Get(v *Values) Value {
	switch p := f.at(v).(type) {
	case nil:
		return Value{}
	case *string:
		if f.Kind >= Object { // a word in place of a list
			return Value{Kind: Text, Text: *p}
		}
		return Value{Kind: f.Kind, Text: *p}
	case *[]byte:
		return Value{Kind: f.Kind, Text: unsafe.String(unsafe.SliceData(*p), len(*p))}
	case *mqtt.QoS:
		return Value{Kind: Integer, Number: float64(*p)}
	case *bool:
		return boolean(*p)
	case *time.Time:
		return Value{Kind: Integer, Number: float64(p.UnixMicro() / f.microseconds())}
	case *Values:
		return Value{Kind: f.Kind}
	case *netip.AddrPort:
		switch {
		case f.Kind == Integer:
			return Value{Kind: Integer, Number: float64(p.Port())}
		case !p.IsValid():
			return Value{Kind: Address}
		}
		return Value{Kind: Address, Text: p.Addr().String()}
	case *hook.Topic: // a QoS, or the reason code of a refused topic
		if p.Code.IsError() {
			return Value{Kind: Integer, Number: float64(p.Code)}
		}
		return Value{Kind: Integer, Number: float64(p.Subscription.QoS)}
	default:
		return f.reflected(reflect.Indirect(reflect.ValueOf(p)))
	}
}

// microseconds returns the unit of an integer that is a Unix time, 1 unless the field has one.
func (f *Field) microseconds() int64 { return max(1, f.unit.Microseconds()) }

func boolean(b bool) Value {
	if b {
		return Value{Kind: Boolean, Number: 1}
	}
	return Value{Kind: Boolean}
}

// reflected handles the types that do not occur on the per-message path.
func (f *Field) reflected(x reflect.Value) Value {
	if x.Kind() == reflect.Pointer {
		if x.IsNil() {
			return Value{}
		}
		x = x.Elem()
	}
	switch {
	case x.Kind() == reflect.Bool:
		return boolean(x.Bool())
	case x.Kind() == reflect.String:
		return Value{Kind: f.Kind, Text: x.String()}
	case x.Kind() == reflect.Slice:
		return Value{Kind: f.Kind, Text: string(x.Bytes())}
	case x.CanInt():
		return Value{Kind: Integer, Number: float64(x.Int() / int64(max(f.unit, 1)))}
	case f.words != nil:
		return Value{Kind: Text, Text: f.words[x.Uint()]}
	}
	return Value{Kind: Integer, Number: float64(x.Uint())}
}

// set checks a value and puts a copy of it in its place. A script's string may be a small part of a
// payload, and sessions and retained messages keep what is set here.
func (f *Field) set(v *Values, x Value) error {
	p := f.at(v)
	switch p := p.(type) {
	case *netip.AddrPort:
		return f.setAddress(p, x)
	case *time.Time:
		n, err := f.integer(x)
		*p = time.UnixMicro(n * f.microseconds())
		return err
	case *mqtt.ReasonCode:
		return setReasonCode(p, x)
	case *hook.Topic:
		return setQoS(p, x)
	case **string:
		*p = new(strings.Clone(x.Text))
		return f.checkText(x)
	case **[]byte:
		*p = new([]byte(x.Text))
		return f.checkText(x)
	case **mqtt.QoS:
		n, err := f.integer(x)
		*p = new(mqtt.QoS(n))
		return err
	}
	to := reflect.ValueOf(p).Elem()
	if to.Kind() == reflect.Pointer {
		to.Set(reflect.New(to.Type().Elem()))
		to = to.Elem()
	}
	switch to.Kind() {
	case reflect.String:
		to.SetString(strings.Clone(x.Text))
		return f.checkText(x)
	case reflect.Slice:
		to.SetBytes([]byte(x.Text))
		return f.checkText(x)
	case reflect.Bool:
		to.SetBool(x.Number != 0)
		if x.Kind != Boolean {
			return fmt.Errorf("want true or false, got %s", x)
		}
		return nil
	}
	n, err := f.integer(x)
	if to.CanInt() {
		to.SetInt(n * int64(max(f.unit, 1)))
	} else {
		to.SetUint(uint64(n))
	}
	return err
}

func (f *Field) checkText(x Value) error {
	switch {
	case x.Kind != Text:
		return fmt.Errorf("want a string, got %s", x)
	case f.max > 0 && int64(len(x.Text)) > f.max:
		return fmt.Errorf("want at most %d bytes, got %d", f.max, len(x.Text))
	case f.words != nil:
		_, err := f.word(x)
		return err
	case f.check != nil:
		return f.check(x.Text)
	}
	return nil
}

func (f *Field) word(x Value) (int64, error) {
	i := slices.Index(f.words, x.Text)
	if x.Kind != Text || i < 0 {
		return 0, fmt.Errorf("want one of %s, got %s", strings.Join(f.words, ", "), x)
	}
	return int64(i), nil
}

// integer returns a whole number from min to max, or that which a word stands for.
func (f *Field) integer(x Value) (int64, error) {
	if f.words != nil && (x.Kind != Integer || f.max == 0) {
		return f.word(x)
	}
	n := int64(x.Number)
	if x.Kind != Integer || float64(n) != x.Number || n < f.min || n > f.max {
		return 0, fmt.Errorf("want a whole number from %d to %d, got %s", f.min, f.max, x)
	}
	return n, nil
}

// setAddress sets the address or the port.
func (f *Field) setAddress(p *netip.AddrPort, x Value) error {
	if f.Kind == Integer {
		n, err := f.integer(x)
		*p = netip.AddrPortFrom(p.Addr(), uint16(n))
		return err
	}
	ip, err := netip.ParseAddr(x.Text)
	*p = netip.AddrPortFrom(ip, p.Port())
	if x.Text == "" && x.Kind == Text {
		return nil
	}
	return err
}

func setReasonCode(p *mqtt.ReasonCode, x Value) error {
	if x.Kind == Text {
		code, known := mqtt.ParseReasonCode(x.Text)
		*p = code
		if !known {
			return fmt.Errorf("unknown reason code: %s", x)
		}
		return nil
	}
	n, err := code.integer(x)
	*p = mqtt.ReasonCode(n)
	return err
}

var code = Field{max: 255}

// setQoS sets the QoS of a topic, or the reason code with which it is refused.
func setQoS(t *hook.Topic, x Value) error {
	n, err := code.integer(x)
	switch {
	case err != nil:
		return err
	case n >= 128:
		t.Code = mqtt.ReasonCode(n)
	case n > 2:
		return fmt.Errorf("want a QoS from 0 to 2, or a reason code from 128, got %d", n)
	default:
		t.Subscription.QoS = mqtt.QoS(n)
	}
	return nil
}
