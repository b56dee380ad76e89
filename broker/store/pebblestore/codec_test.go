package pebblestore

import (
	"bytes"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// decodeAny decodes v as each kind of record. A decoded record must encode to the same bytes, or at
// least to bytes that decode to the same record.
func decodeAny(t *testing.T, v []byte) {
	k := appendName(nil, tagSession, mqtt.SessionKey{Mountpoint: "m", ClientID: "c"})
	if r, err := decodeSession(k, v); err == nil {
		d := view(v)
		again, err := decodeSession(k, appendSession(nil, d.sessionNumber(), r))
		if err != nil || !reflect.DeepEqual(r, again) {
			t.Fatalf("session %+v, again %+v, %v", r, again, err)
		}
	}
	if m, err := decodeBody(k, v); err == nil {
		d := view(v)
		again, err := decodeBody(k, appendBody(nil, d.count(), m))
		if err != nil || !reflect.DeepEqual(m, again) {
			t.Fatalf("message %+v, again %+v, %v", m, again, err)
		}
	}
	d := view(v)
	del, tracked := d.delivery()
	if m := d.message(); d.end() == nil {
		d = view(appendMessage(appendDelivery(nil, &del, tracked), m))
		del2, tracked2 := d.delivery()
		if m2 := d.message(); d.end() != nil || !reflect.DeepEqual(m, m2) || !reflect.DeepEqual(del, del2) || tracked != tracked2 {
			t.Fatalf("entry %+v %+v, again %+v %+v", del, m, del2, m2)
		}
	}
	if id, rel, err := decodeState(k, v); err == nil && !bytes.Equal(appendState(nil, id, rel), v) {
		t.Fatalf("state %x", v)
	}
	d = view(v)
	d.retained()
	d.end()
	var b store.Batch
	if ReadOps(v, &b) == nil {
		var again store.Batch
		if err := ReadOps(AppendOps(nil, b.Ops), &again); err != nil || !reflect.DeepEqual(b.Ops, again.Ops) {
			t.Fatalf("operations %+v, again %+v, %v", b.Ops, again.Ops, err)
		}
	}
	parseRecordKey(v)
	if len(v) > 0 {
		parseName(v)
	}
}

// sampleOps has an operation of each layout.
func sampleOps(r *store.Session, m *mqtt.Message) []store.Op {
	k := key(0)
	return []store.Op{{Kind: store.PutSession, Key: k, Session: r}, subscribe(k, "a"), add(k, 1, m), add(key(1), 1, m),
		complete(k, 1), {Kind: store.PutInbound, Key: k, PacketID: 7}, {Kind: store.PutRetained, Message: m}, drop(k)}
}

func seeds() [][]byte {
	m := &mqtt.Message{Mountpoint: "mp", Topic: "a/b", Payload: []byte("p"), Properties: []byte{1}, Expires: time.Unix(2e9, 5), Publisher: mqtt.SessionKey{ClientID: "c"}, QoS: 2, Retain: true}
	d := &mqtt.Delivery{QoS: 2, SubscriptionID: 5, MoreIDs: []uint32{6, 7}}
	r := &store.Session{Username: "u", Expiry: time.Hour, Offline: time.Unix(2e9, 0), WillDue: time.Unix(2e9, 1), Will: &mqtt.Will{Message: m, Delay: 5},
		Subscriptions: []mqtt.Subscription{{Filter: "#", ID: 3, QoS: 1, NoLocal: true, RetainHandling: 2}, {Filter: "a", ShareName: "g", UpgradeQoS: true}}}
	return [][]byte{appendSession(nil, 7, r), appendBody(nil, 3, m), appendMessage(appendDelivery(nil, d, true), m), appendState(nil, 9, true),
		appendRetained(nil, 4, nil), appendRetained(nil, 0, m), AppendOps(nil, sampleOps(r, m)), recordKey{1, kindShared, 2}.append(nil), {}}
}

func FuzzDecode(f *testing.F) {
	for _, s := range seeds() {
		f.Add(s)
	}
	f.Fuzz(decodeAny)
}

// TestDecode_Strict: records that are cut short, have extra bytes or an unknown version are errors.
func TestDecode_Strict(t *testing.T) {
	decode := []func(v []byte) error{
		func(v []byte) error { _, err := decodeSession([]byte{tagSession, 0}, v); return err },
		func(v []byte) error { _, err := decodeBody(nil, v); return err },
		func(v []byte) error { d := view(v); d.delivery(); d.message(); return d.end() },
		func(v []byte) error { _, _, err := decodeState(nil, v); return err },
		func(v []byte) error { d := view(v); d.retained(); return d.end() },
		func(v []byte) error { d := view(v); d.retained(); return d.end() },
		func(v []byte) error { return ReadOps(v, &store.Batch{}) },
	}
	for i, f := range decode {
		v := seeds()[i]
		if err := f(v); err != nil {
			t.Errorf("record %d: %v", i, err)
		}
		for n := range v {
			if f(v[:n]) == nil {
				t.Errorf("record %d: %d of %d bytes decode", i, n, len(v))
			}
		}
		if f(append(bytes.Clone(v), 0)) == nil {
			t.Errorf("record %d decodes with a byte more", i)
		}
		if v[0]++; f(v) == nil {
			t.Errorf("record %d decodes with version %d", i, v[0])
		}
	}
}

// TestMessage_SizeCoversStoredForm: no field lets a publisher store more than it is charged for, and a message is released at
// the size at which it was charged.
func TestMessage_SizeCoversStoredForm(t *testing.T) {
	const uncharged = 512 // mqtt.NameAllowance, and fields of a fixed length
	long := strings.Repeat("x", 65535)
	owner := mqtt.Identity{Mountpoint: long, Source: long, Name: long, Generation: 1<<64 - 1}.Principal()
	permit := &mqtt.Permit{Request: mqtt.Request{Topic: long, QoS: 2, Retain: true}, ClientID: long, Listener: long,
		Address: netip.MustParseAddr("1111:2222:3333:4444:5555:6666:7777:8888"), Grants: long, Certificate: long, ByRules: true}
	for name, m := range map[string]mqtt.Message{"plain": {}, "retained": {Retain: true}, "spooled": {KeepOwner: true}, "delayed": {Permit: permit}} {
		m.Mountpoint, m.Topic, m.Payload, m.Properties = long, long, []byte(long), []byte(long)
		m.Publisher, m.Owner = mqtt.SessionKey{Mountpoint: long, ClientID: long}, owner
		m.ID, m.Expires, m.Trace = 1, time.Unix(1<<40, 999_999_999), new(mqtt.Trace)
		stored := appendMessage(nil, &m)
		if n := len(stored) - m.Size(); n < 0 || n > uncharged {
			t.Errorf("%s: %d bytes are stored, and %d charged", name, len(stored), m.Size())
		}
		if d := view(stored); d.message().Size() != m.Size() {
			t.Errorf("%s: the size changes in the store", name)
		}
	}
}
