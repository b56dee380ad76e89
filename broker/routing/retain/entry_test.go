package retain

import (
	"reflect"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestEntry_Fields stores a message with all fields, and messages that lack one field each, and
// compares the results.
func TestEntry_Fields(t *testing.T) {
	full := mqtt.Message{Mountpoint: "m", Topic: "a/b", Payload: []byte("payload"), Properties: []byte{1, 1}, Expires: time.Now().Add(time.Hour),
		Publisher: mqtt.SessionKey{Mountpoint: "other", ClientID: "c"}, QoS: mqtt.ExactlyOnce, Retain: true, Owner: user(1)}
	f := func(m *mqtt.Message) {
		t.Helper()
		s := New()
		s.Put(m)
		page, _, _ := s.Page(epoch, m.Mountpoint, "#", Cursor{}, 1, nil)
		for _, got := range append(page, s.Get(m.Mountpoint, m.Topic), s.Delete(m.Mountpoint, m.Topic).Message()) {
			if !same(got, m) {
				t.Errorf("got %+v, want %+v", got, m)
			}
		}
	}
	f(&full)
	fields := reflect.ValueOf(full)
	for i := range fields.NumField() {
		switch fields.Type().Field(i).Name {
		case "ID", "Origin", "Received", "KeepOwner", "Permit", "Trace": // of one way through the cluster
			continue
		}
		if fields.Field(i).IsZero() {
			t.Errorf("%s is not set", fields.Type().Field(i).Name)
		}
		m := full
		reflect.ValueOf(&m).Elem().Field(i).SetZero()
		if len(m.Payload) > 0 {
			f(&m)
		}
	}
	plain := mqtt.Message{Topic: "a", Payload: []byte("x")}
	for qos := range mqtt.QoS(4) { // the last is none of the protocol's
		for _, retain := range []bool{false, true} {
			m := plain
			m.QoS, m.Retain = qos, retain
			f(&m)
		}
	}
}

// TestEntry_Long: names and identifiers that are longer than a packet allows are kept.
func TestEntry_Long(t *testing.T) {
	p := newPair(t)
	long := string(make([]byte, 70_000))
	p.put(&mqtt.Message{Topic: long, Payload: []byte("x"), Publisher: mqtt.SessionKey{ClientID: long}})
	p.put(&mqtt.Message{Topic: long[1:], Payload: []byte("y")})
	p.all()
	p.empty()
}
