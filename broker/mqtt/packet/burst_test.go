package packet

import (
	"bytes"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// oneByOne is the reference implementation of Extend: it decodes packet by packet, while they are like the first.
func oneByOne(p []byte, v mqtt.Version) (n int, ids []uint16, payloads [][]byte) {
	var first Publish
	for {
		d := Decoder{Version: v}
		pkt, k, err := d.Decode(p[n:])
		pub, is := pkt.(*Publish)
		if err != nil || !is {
			return n, ids, payloads
		}
		rest := *pub
		if rest.PacketID, rest.Payload = 0, nil; n == 0 {
			first = rest
		} else if !reflect.DeepEqual(rest, first) {
			return n, ids, payloads
		}
		n += k
		ids = append(ids, pub.PacketID)
		payloads = append(payloads, bytes.Clone(pub.Payload))
	}
}

// findBurst returns the longest burst that p begins with. Its Count is 0 if there is none.
func findBurst(p []byte, v mqtt.Version) (r Burst) {
	d := Decoder{Version: v}
	pkt, n, _ := d.Decode(p)
	if pub, is := pkt.(*Publish); is {
		r.Begin(&mqtt.Message{Topic: pub.Topic, Properties: pub.Properties}, pub, p[:n], v)
		r.Extend(p, len(p), func(uint16, int) bool { return true })
	}
	return r
}

func checkRun(t *testing.T, p []byte, v mqtt.Version) Burst {
	t.Helper()
	r := findBurst(p, v)
	if r.Count == 0 {
		return r
	}
	n, wantIDs, want := oneByOne(p, v)
	if r.Count < len(want) && v == mqtt.V5 { // equal properties may be in another order
		n, wantIDs, want = oneByOne(r.Packets, v)
	}
	var ids []uint16
	var got [][]byte
	size := 0
	for id, p := range r.Payloads() {
		ids, got = append(ids, id), append(got, p)
		size += len(p)
	}
	if len(r.Packets) != n || r.Count != len(want) || !slices.EqualFunc(got, want, bytes.Equal) || !slices.Equal(ids, wantIDs) || r.PayloadSize() != size {
		t.Fatalf("%v, QoS %d, % x: %d packets of %d bytes, %v with %q, want %d of %d, %v with %q", v, r.QoS, p, r.Count, len(r.Packets), ids, got, len(want), n, wantIDs, want)
	}
	checkCut(t, r)
	return r
}

// checkCut compares the parts that Cut returns with the whole burst.
func checkCut(t *testing.T, r Burst) {
	t.Helper()
	for n := range r.Count + 2 {
		rest := r
		first := rest.Cut(n)
		i := 0
		for range first.Payloads() {
			i++
		}
		for range rest.Payloads() {
			i++
		}
		if first.Count != min(n, r.Count) || first.Count+rest.Count != r.Count || i != r.Count || !bytes.Equal(slices.Concat(first.Packets, rest.Packets), r.Packets) {
			t.Fatalf("% x cut after %d: % x and % x", r.Packets, n, first.Packets, rest.Packets)
		}
	}
}

// stream is some packets to a/b and what may stand between them.
func stream(v mqtt.Version, q mqtt.QoS) (all [][]byte) {
	for _, p := range []Packet{
		&Publish{Topic: "a/b", QoS: q, PacketID: 1, Payload: []byte("one")}, &Publish{Topic: "a/b", QoS: q, PacketID: 256}, &Publish{Topic: "a/b", QoS: q, PacketID: 3, Payload: make([]byte, 300)},
		&Publish{Topic: "a/c", QoS: q, PacketID: 7, Payload: []byte("other")}, &Publish{Topic: "a/b", QoS: q, PacketID: 7, Retain: true},
		&Publish{Topic: "a/b", QoS: (q + 1) % 3, PacketID: 7}, &Publish{Topic: "a/b", QoS: 1, Dup: true, PacketID: 7},
		&Publish{Topic: "a/b", QoS: q, PacketID: 7, HasMessageExpiry: true, MessageExpiry: 9}, &Publish{Topic: "a/b", QoS: q, PacketID: 7, Properties: []byte{1, 1}}, &Pingreq{},
	} {
		all = append(all, p.Append(nil, v))
	}
	if v < mqtt.V5 { // which knows nothing of properties
		all = slices.Delete(all, 7, 9)
	}
	return all
}

func TestBurst_Extend(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		for q := range mqtt.QoS(3) {
			all := stream(v, q)
			run := slices.Concat(all[:3]...)
			for _, next := range append(all[3:], nil, run[:1], run[:4]) {
				r := checkRun(t, slices.Concat(run, next), v)
				if r.Count != 3 || r.Largest != len(all[2]) {
					t.Errorf("%v, QoS %d, before % x: %d packets, the largest has %d bytes", v, q, next, r.Count, r.Largest)
				}
			}
		}
	}
}

// TestBurst_ExtendChanged: a packet joins a burst only if the decoder would accept it as a message like the first.
func TestBurst_ExtendChanged(t *testing.T) {
	for q := range mqtt.QoS(3) {
		one := (&Publish{Topic: "a/b", QoS: q, PacketID: 1, HasTopicAlias: true, TopicAlias: 1, HasMessageExpiry: true, MessageExpiry: 9,
			Properties: []byte{3, 0, 1, 'x'}, Payload: []byte("one")}).Append(nil, mqtt.V5)
		if r := checkRun(t, bytes.Repeat(one, 3), mqtt.V5); r.Count != 3 || r.Verbatim {
			t.Errorf("QoS %d: got %+v, want 3 packets that are not verbatim", q, r)
		}
		for bit := range 8 * len(one) {
			p := bytes.Repeat(one, 3)
			p[len(one)+bit/8] ^= 1 << (bit % 8)
			checkRun(t, p, mqtt.V5)
		}
	}
}

func TestIsASCII(t *testing.T) {
	for n := range 26 {
		for at := range n {
			for c := range 256 {
				b := bytes.Repeat([]byte{1, 127}, n)[:n]
				if b[at] = byte(c); isASCII(b) != (c > 0 && c < 128) {
					t.Errorf("% x: got %t", b, isASCII(b))
				}
			}
		}
	}
}

func FuzzBurst(f *testing.F) {
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for q := range mqtt.QoS(3) {
			f.Add(slices.Concat(stream(v, q)...), uint8(v))
		}
	}
	f.Fuzz(func(t *testing.T, p []byte, v uint8) {
		if len(p) < 256 {
			checkRun(t, p, mqtt.Version(3+v%3))
		}
	})
}

// TestFindAcks compares with the decoder, which takes one after the other.
func TestFindAcks(t *testing.T) {
	tail := [][]byte{nil, {0x40}, {0x40, 2, 0}, {0x40, 2, 0, 0}, {0x40, 3, 0, 1, 0x10}, {0x41, 2, 0, 1}, {0x50, 2, 0, 1}, {0x62, 2, 0, 1}, {0xC0, 0}}
	for _, first := range []byte{0x40, 0x50, 0x62, 0x70} {
		for _, next := range tail {
			if len(next) > 0 && next[0] == first && len(next) == 4 && next[3] != 0 {
				continue
			}
			p := slices.Concat([]byte{first, 2, 1, 2, first, 2, 0, 9}, next)
			a := FindAcks(p)
			if a.Len() != 2 || a.Type() != Type(first>>4) || a.ID(0) != 0x102 || a.ID(1) != 9 {
				t.Errorf("% x: % x", p, []byte(a))
			}
			d := Decoder{Version: mqtt.V311}
			if pkt, n, err := d.Decode(a); err != nil || n != 4 || pkt.Type() != a.Type() {
				t.Errorf("% x: the decoder says %v, %v", p, pkt, err)
			}
		}
	}
	for _, p := range [][]byte{nil, {0x40}, {0x30, 2, 0, 1}, {0x60, 2, 0, 1}, {0x40, 2, 0, 0}, {0x42, 2, 0, 1}, {0x90, 2, 0, 1}} {
		if a := FindAcks(p); a.Len() != 0 {
			t.Errorf("% x: % x", p, []byte(a))
		}
	}
}

func TestAppendPlain(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		for i := range 12 {
			p := Publish{QoS: mqtt.QoS(i % 3), Retain: i%2 == 1, Topic: "a/b", PacketID: 0x102, Payload: make([]byte, []int{0, 300}[i/6])}
			if got, want := AppendPlain([]byte("x"), v, p.QoS, p.Retain, p.Topic, p.PacketID, len(p.Payload)), p.AppendHeader([]byte("x"), v); !bytes.Equal(got, want) {
				t.Errorf("%v, %+v: % x, want % x", v, p, got, want)
			}
		}
		if got := AppendPlain(nil, v, 0, false, "a", 0, MaxRemaining); got != nil {
			t.Errorf("%v: a packet above the limit: % x", v, got)
		}
	}
}

// TestBurst_Add: Extend finds a burst that Add has built, in each version.
func TestBurst_Add(t *testing.T) {
	payloads := [][]byte{[]byte("one"), nil, make([]byte, 122), make([]byte, 300)} // 122: the length needs a byte more in 5.0
	for _, v5 := range []bool{false, true} {
		made := Burst{V5: v5, Template: &mqtt.Message{Topic: "a/b"}}
		for _, p := range payloads {
			made.Add("a/b", p)
		}
		for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
			var want []byte
			for _, p := range payloads {
				want = (&Publish{Topic: "a/b", Payload: p}).Append(want, v)
			}
			if r := checkRun(t, want, v); v5 == (v == mqtt.V5) && (!bytes.Equal(made.Packets, want) || r.Count != made.Count || r.Largest != made.Largest || r.PayloadSize() != made.PayloadSize()) {
				t.Errorf("%v: made %+v, found %+v", v, made, r)
			}
		}
	}
}

// TestTopics compares with the decoder, also for packets that are cut off or changed.
func TestTopics(t *testing.T) {
	check := func(p []byte, v mqtt.Version) {
		t.Helper()
		var list [4]string
		got := list[:Topics(p, list[:])]
		d := Decoder{Version: v}
		for i, name := range got {
			pkt, n, err := d.Decode(p)
			if err != nil { // the connection ends there
				return
			}
			if pub, is := pkt.(*Publish); !is || pub.Topic != name || i > 0 && name == got[i-1] {
				t.Fatalf("%v, topic %d of % x: %q, the decoder has %v", v, i, p, name, pkt)
			}
			p = p[n:]
		}
	}
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		var p []byte
		for i, name := range []string{"a", "b/c", "a", strings.Repeat("d", 300), "e"} {
			p = (&Publish{Topic: name, QoS: mqtt.QoS(i % 3), PacketID: 7, Payload: make([]byte, 100*i)}).Append(p, v)
		}
		var list [4]string
		if n := Topics(p, list[:]); n != 4 || list[1] != "b/c" || len(list[3]) != 300 {
			t.Errorf("%v: %d topics, %q", v, n, list)
		}
		if n := Topics(append(p[:8:8], p...), list[:]); n > 2 {
			t.Errorf("%v: %d topics behind a packet that is cut off", v, n)
		}
		for end := range p {
			check(p[:end], v)
			for bit := range 8 {
				changed := bytes.Clone(p)
				changed[end] ^= 1 << bit
				check(changed, v)
			}
		}
	}
	same := bytes.Repeat((&Publish{Topic: "a"}).Append(nil, mqtt.V311), 3)
	alias := (&Publish{HasTopicAlias: true, TopicAlias: 1}).Append(nil, mqtt.V5)
	var list [4]string
	if a, b := Topics(same, list[:]), Topics(alias, list[:]); a != 1 || b != 0 {
		t.Errorf("%d topics of the same name, %d behind an alias; want 1 and 0", a, b)
	}
}

// TestBurst_TenantKeepsNoNeighbour: a small message of a tenant does not keep the next one in memory.
func TestBurst_TenantKeepsNoNeighbour(t *testing.T) {
	r := &Burst{Template: &mqtt.Message{Mountpoint: "acme", Topic: "t"}}
	r.Add("t", []byte("x"))
	r.Add("t", make([]byte, 4000))
	small, large := r.Message(0), weak.Make(&r.Message(1).Payload[0])
	*r = Burst{}
	runtime.GC()
	if large.Value() != nil || string(small.Payload) != "x" {
		t.Errorf("the message %q keeps its neighbour", small.Payload)
	}
}
