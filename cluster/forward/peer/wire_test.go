package peer

import (
	"reflect"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// codec returns a check: what parse accepts is the same after it is encoded and parsed again. It adds a sample to the
// corpus, which must come back as it is.
func codec[T any](f *testing.F, sample T, encode func(T) []byte, parse func([]byte) (T, error)) func(*testing.T, []byte) {
	again := func(t testing.TB, want T) {
		if got, err := parse(encode(want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%T: got %+v, %v, want %+v", want, got, err, want)
		}
	}
	again(f, sample)
	f.Add(encode(sample))
	return func(t *testing.T, p []byte) {
		if x, err := parse(p); err == nil {
			if x, err = parse(encode(x)); err != nil { // the first pass rounds values that are out of range
				t.Fatalf("%T: %x is refused once it is passed on: %v", x, p, err)
			}
			again(t, x)
		}
	}
}

func whole[T any](read func(*format.Reader) T) func([]byte) (T, error) {
	return func(p []byte) (T, error) {
		r := format.Read(p)
		x := read(&r)
		return x, r.End()
	}
}

// FuzzWire gives each input to this package's decoder, and to the exported decoders of what a link carries. They share
// one target to save time in CI.
func FuzzWire(f *testing.F) {
	now, properties, share := time.UnixMilli(1e12), []byte{38, 0, 1, 'a', 0, 1, 'b'}, &mqtt.Share{Name: "g", Filter: "a/+"}
	sent := mqtt.Message{Topic: "a/b", Mountpoint: "m", QoS: 1, Retain: true, Expires: now.Add(time.Hour), Properties: properties, Payload: []byte("x")}
	sent.Trace = &mqtt.Trace{ID: [16]byte{1}, Span: [8]byte{2}, Routed: 3}
	m := sent
	m.Publisher.ClientID = "p"
	will := &mqtt.Will{Delay: time.Second, Expiry: time.Minute, Message: &m}
	checks := []func(*testing.T, []byte){
		codec(f, received{&sent, share, 1}, func(x received) []byte {
			d := &mqtt.Delivery{QoS: x.m.QoS, Retain: x.m.Retain, Share: x.share, SubscriptionID: x.hops}
			return append(appendMessage(nil, now, x.m, d, x.m.Publisher.ClientID, new(uint64)), x.m.Payload...)
		}, func(p []byte) (received, error) { return parseMessage(now, p, new(uint64), "a") }),
		codec(f, &ownership.Message{Type: ownership.Grant, Client: "m\x00c", ID: 4, Revision: 5, Epoch: 6, Present: true, Stamp: gossip.Stamp{Epoch: 1, Clock: 2, Node: 3}},
			(*ownership.Message).Marshal, ownership.Parse),
		codec(f, &migration.Message{Type: migration.Ready, Client: "c", ID: 1, Body: migration.Payload{Waited: 1}, Paths: migration.Paths{3: {Line: 2}}, Former: []migration.Former{{Node: 4, ID: 5}}},
			(*migration.Message).Marshal, migration.ParseMessage),
		codec(f, &store.Session{Username: "u", Expiry: time.Hour, Offline: now, Will: will, Subscriptions: []mqtt.Subscription{{ShareName: "g", Filter: "a/+", QoS: 2, ID: 7}}},
			func(x *store.Session) []byte { return format.AppendSession(nil, x) },
			whole(func(r *format.Reader) *store.Session { return r.Session(mqtt.SessionKey{}) })),
		codec(f, store.Entry{Number: 4, Message: &m, Delivery: mqtt.Delivery{QoS: 2, Share: share, MoreIDs: []uint32{6}}, PacketID: 5},
			func(x store.Entry) []byte { return format.AppendEntry(nil, &x) }, whole((*format.Reader).Entry)),
		codec(f, will, func(x *mqtt.Will) []byte { return format.AppendWill(nil, x) }, whole((*format.Reader).Will)),
		codec(f, &mqtt.Message{QoS: 1, Retain: true, Expires: now, Publisher: m.Publisher, Properties: properties, Payload: m.Payload},
			func(x *mqtt.Message) []byte { return format.AppendRetained(nil, x) }, format.ParseRetained),
		codec(f, table.Facts{Generation: 1, Cleared: 2, Connected: 3, User: "u", NotPresent: true, Will: true},
			func(x table.Facts) []byte { return x.Append(nil) }, whole(table.ReadFacts)),
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		for _, check := range checks {
			check(t, p)
		}
	})
}
