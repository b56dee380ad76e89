package session

import (
	"bytes"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestOutput_Model: whatever is added and taken in whatever pieces, what comes
// out is what went in.
func TestOutput_Model(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for range 300 {
		var o Output
		var twin []byte
		o.own = make([]byte, 0, r.Intn(100)+1)
		for range r.Intn(60) {
			p := make([]byte, []int{1, 7, leastShared - 1, leastShared, shareFrom, 3 * shareFrom}[r.Intn(6)])
			r.Read(p)
			o.add(p)
			twin = append(twin, p...)
			for range r.Intn(3) {
				if o.pending() != len(twin) {
					t.Fatalf("pending %d, want %d", o.pending(), len(twin))
				}
				list := o.segments(make([][]byte, 0, r.Intn(9)+2))
				if got := slices.Concat(list...); !bytes.HasPrefix(twin, got) || len(twin) > 0 && len(got) == 0 || slices.ContainsFunc(list, func(p []byte) bool { return len(p) == 0 }) {
					t.Fatal("segments are not the output, or empty")
				}
				if len(twin) > 0 && (len(o.first()) == 0 || !bytes.HasPrefix(twin, o.first())) {
					t.Fatal("first is not the output's beginning")
				}
				n := r.Intn(len(twin) + 1)
				if o.take(n) != (n == len(twin)) {
					t.Fatal("it is empty too early, or not in time")
				}
				twin = twin[n:]
			}
		}
		if !o.take(o.pending()) || len(o.own) > 0 || o.refs != nil || o.pending() != 0 {
			t.Fatalf("something is left: %+v", o)
		}
	}
}

func TestMachine_CountsPartlyWrittenPayloadInFull(t *testing.T) {
	m := Machine{out: new(Output)}
	m.out.add(make([]byte, 1<<20))
	m.Taken(1<<20 - 1)
	if held := m.SharedBytes(func(p []byte) int { return len(p) }); held != 1<<20 || m.Pending() != 1 {
		t.Errorf("%d bytes are counted and %d pending, want 1 MB and 1", held, m.Pending())
	}
}

func TestMachine_CountsReferences(t *testing.T) {
	m, p := Machine{out: new(Output)}, make([]byte, leastShared)
	for range 1000 {
		m.out.add(p)
	}
	if want := 1000 * int(unsafe.Sizeof(reference{})); m.Held() < want {
		t.Errorf("%d bytes are counted, want at least %d", m.Held(), want)
	}
}

// TestOutput_Shared: a large payload is not copied.
func TestOutput_Shared(t *testing.T) {
	var o Output
	p := make([]byte, 1<<20)
	o.own = append(o.own, 1, 2)
	o.add(p)
	if list := o.segments(make([][]byte, 0, 4)); len(list) != 2 || &list[1][0] != &p[0] || cap(o.own) > 64 {
		t.Errorf("%d segments, %d bytes of its own", len(list), cap(o.own))
	}
}

// TestOutput_LargePublish: a receiver has a copy of no long part of a large message.
func TestOutput_LargePublish(t *testing.T) {
	for _, size := range [][3]int{{65000, 0, 0}, {2000, 2000, 2000}, {1, 10, 5000}, {300, 0, 4000}} {
		for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
			msg := &mqtt.Message{Topic: strings.Repeat("t", size[0]), Properties: bytes.Repeat([]byte{1}, size[1]), Payload: bytes.Repeat([]byte{2}, size[2])}
			m := &Machine{version: v}
			var want []byte
			for id := range uint16(2) {
				m.encode(time.Time{}, &mqtt.Delivery{QoS: mqtt.AtLeastOnce}, msg, 1+id, false)
				p := packet.Publish{QoS: mqtt.AtLeastOnce, PacketID: 1 + id, Topic: msg.Topic, Properties: msg.Properties, Payload: msg.Payload}
				want = p.Append(want, v)
			}
			if got := bytes.Join(m.Segments(make([][]byte, 0, 16)), nil); !bytes.Equal(got, want) || cap(m.out.own) > leastShared {
				t.Errorf("sizes %v, version %v: %d of %d bytes, equal: %t; %d are copies", size, v, len(got), len(want), bytes.Equal(got, want), cap(m.out.own))
			}
		}
	}
}

// TestOutput_RepeatedMessage: a client of a tenant that gets a message for many subscriptions has only a few copies of it.
func TestOutput_RepeatedMessage(t *testing.T) {
	m, msg := &Machine{version: mqtt.V5}, &mqtt.Message{Mountpoint: "acme", Topic: "t", Payload: make([]byte, shareFrom-100)}
	for id := range uint32(64) {
		m.encode(time.Time{}, &mqtt.Delivery{SubscriptionID: 1 + id}, msg, 0, false)
	}
	if m.Pending() < 64*len(msg.Payload) || m.Held() > 3*mostCopied {
		t.Errorf("%d of %d bytes are copies", m.Held(), m.Pending())
	}
}
