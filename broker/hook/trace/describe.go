package trace

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// withheld replaces a client's secret.
const withheld = "withheld"

// withhold returns a packet without its secrets: passwords, the data of enhanced authentication, and requests to
// services. topic is the name that a topic alias stands for. changed reports whether it is a copy.
func withhold(p packet.Packet, topic string) (clean packet.Packet, changed bool) {
	hide := func(b *[]byte) {
		if *b != nil {
			*b, changed = []byte(withheld), true
		}
	}
	switch p := p.(type) {
	case *packet.Connect:
		x := *p
		hide(&x.Password)
		hide(&x.AuthData)
		clean = &x
	case *packet.Connack:
		x := *p
		hide(&x.AuthData)
		clean = &x
	case *packet.Auth:
		x := *p
		hide(&x.Data)
		clean = &x
	case *packet.Publish:
		if strings.HasPrefix(cmp.Or(p.Topic, topic), hook.ControlPrefix) {
			x := *p
			hide(&x.Payload)
			clean = &x
		}
	}
	if !changed {
		return p, false
	}
	return clean, true
}

// topicsOf returns the topic names or filters of a packet. name replaces the topic of a PUBLISH
// with an alias.
func topicsOf(p packet.Packet, name string) (list []string) {
	switch p := p.(type) {
	case *packet.Publish:
		if name == "" {
			name = p.Topic
		}
		return []string{name}
	case *packet.Subscribe:
		for _, t := range p.Topics {
			list = append(list, t.Filter)
		}
	case *packet.Unsubscribe:
		return p.Filters
	}
	return list
}

// clientName returns client identifier, mountpoint and address for display. c may be nil.
func clientName(c *hook.Client, key mqtt.SessionKey) string {
	s := strconv.Quote(key.ClientID)
	if key.Mountpoint != "" {
		s += " mountpoint=" + strconv.Quote(key.Mountpoint)
	}
	if c == nil {
		return s
	}
	if c.Peer.IsValid() {
		return s + " " + c.Peer.String()
	}
	return s + " local"
}

// describeCall returns the line for a plugin's verdict:
//
//	HOOK auth_on_publish lua refused by first.lua:3 in 41µs: script first.lua returned false
func describeCall(c *hook.Call) string {
	s := "HOOK " + c.Point + " " + c.Plugin
	switch {
	case c.Verdict.Changed && c.Verdict.Decision == hook.Next:
		s += " changed and passed on"
	case c.Verdict.Decision == hook.OK:
		s += " accepted"
	case c.Verdict.Decision == hook.Deny:
		s += " refused"
	default:
		s += " passes"
	}
	if at := c.Verdict.Where(); at != "" && (c.Verdict.Decision != hook.Next || c.Verdict.Changed) {
		s += " by " + at
	}
	s += " in " + c.Took.Round(time.Microsecond).String()
	if c.Verdict.Reason != "" {
		s += ": " + c.Verdict.Reason
	}
	return s
}

// lines writes a trace as text, one line per event.
type lines struct{ trunc int }

const clock = "15:04:05.000000"

func (l lines) packet(f *flow, e *event) []byte {
	way := "RECV"
	if e.sent {
		way = "SEND"
	}
	d := describer{trunc: l.trunc}
	if x, ok := e.packet.(*packet.Publish); ok {
		if e.topic != "" && x.Topic == "" {
			d.field("topic", reflect.ValueOf(e.topic))
		}
		if m, err := packet.DecodeProperties(x.Properties); err == nil {
			d.fields(reflect.ValueOf(m))
		}
	}
	d.fields(reflect.ValueOf(e.packet).Elem())
	return l.note(e.at, f.name, way+" "+e.packet.Type().String()+d.String())
}

func (l lines) note(at time.Time, client, text string) []byte {
	return []byte(at.Format(clock) + " " + client + " " + text + "\n")
}

func (l lines) closed(f *flow, now time.Time, err error) []byte {
	text := "CLOSED"
	if err != nil {
		text += ": " + err.Error()
	}
	return l.note(now, f.name, text)
}

// describer writes the non-zero fields of a packet as name=value.
type describer struct {
	strings.Builder
	trunc int // bytes of a payload
}

func (d *describer) fields(v reflect.Value) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		switch {
		case strings.HasPrefix(f.Name, "Has"), f.Name == "Properties": // implied by the value, or shown separately
		case f.Anonymous:
			d.fields(v.Field(i))
		default:
			d.field(snake(f.Name), v.Field(i))
		}
	}
}

func (d *describer) field(name string, v reflect.Value) {
	if v.IsZero() && name != "code" {
		return
	}
	d.WriteByte(' ')
	if v.Kind() == reflect.Bool {
		d.WriteString(name)
		return
	}
	d.WriteString(name + "=")
	d.value(v)
}

func (d *describer) value(v reflect.Value) {
	if s, ok := v.Interface().(fmt.Stringer); ok {
		fmt.Fprintf(d, "%q", s.String())
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		d.value(v.Elem())
	case reflect.Struct:
		inner := describer{trunc: d.trunc}
		inner.fields(v)
		d.WriteString("{" + strings.TrimPrefix(inner.String(), " ") + "}")
	case reflect.Slice:
		if b, ok := v.Interface().([]byte); ok {
			if len(b) <= d.trunc || string(b) == withheld {
				fmt.Fprintf(d, "%q", b)
				return
			}
			fmt.Fprintf(d, "%q... (%d bytes)", b[:d.trunc], len(b))
			return
		}
		for i := range v.Len() {
			if i > 0 {
				d.WriteByte(',')
			}
			d.value(v.Index(i))
		}
	case reflect.String:
		fmt.Fprintf(d, "%q", v.String())
	default:
		fmt.Fprintf(d, "%v", v.Interface())
	}
}

// snake returns a field's name in lower case with underscores: ClientID becomes client_id.
func snake(name string) string {
	var b strings.Builder
	r := []rune(name)
	for i, c := range r {
		if unicode.IsUpper(c) && i > 0 && (unicode.IsLower(r[i-1]) || i+1 < len(r) && unicode.IsLower(r[i+1]) &&
			r[i+1] != 's') {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(c))
	}
	return strings.ReplaceAll(b.String(), "qo_s", "qos")
}
