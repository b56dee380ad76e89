package load

import (
	"bytes"
	"encoding/json"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// apart returns traffic with connections that send nothing: the written bytes stay in out.
func apart(t testing.TB, o *options) *traffic {
	o.prefix, o.publishers = "apart", max(o.publishers, 1)
	x, err := newTraffic(o, pairs(o))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.loop.close)
	for _, p := range x.pubs {
		p.conn = &conn{closed: true}
	}
	return x
}

// TestOpenLoop_IntendedTimes: each message has the time at which it should be sent, even if it is
// sent later, and none is omitted.
func TestOpenLoop_IntendedTimes(t *testing.T) {
	x := apart(t, &options{publishers: 4, rate: 250, size: 64, version: mqtt.V311})
	x.began = 1000
	const interval = int64(1e6)
	for _, now := range []int64{0, 1000, 1000 + 3*interval, 1000 + 3*interval + 1, 1000 + 50*interval} {
		next := x.schedule(now)
		if next <= now || next > now+interval && now >= x.began {
			t.Errorf("at %d the next one is due at %d", now, next)
		}
	}
	total := 0
	for i, p := range x.pubs {
		in := p.conn.out
		for k := int64(0); len(in) > 0; k++ {
			head, body, n, err := cut(in)
			if err != nil || n == 0 {
				t.Fatal(n, err)
			}
			d, err := parseDelivery(head, body, mqtt.V311)
			if err != nil {
				t.Fatal(err)
			}
			want := stamp{at: 1000 + (k*4+int64(i))*interval, sender: uint32(i), number: uint64(k)}
			if s := readStamp(d.payload); s != want {
				t.Errorf("publisher %d: got %+v, want %+v", i, s, want)
			}
			in = in[n:]
			total++
		}
	}
	if total != 51 {
		t.Errorf("%d messages in 50 intervals", total)
	}
}

// TestOpenLoop_DelayOfTheBrokerIsLatency: if a broker pauses, the delay counts for all messages
// that were due meanwhile, not only for one.
func TestOpenLoop_DelayOfTheBrokerIsLatency(t *testing.T) {
	x := apart(t, &options{publishers: 1, rate: 1000, size: 64, version: mqtt.V311})
	x.schedule(100e6)
	for in := x.pubs[0].conn.out; len(in) > 0; {
		_, body, n, _ := cut(in)
		d, _ := parseDelivery(headPublish, body, mqtt.V311)
		x.arrive(0, d.payload, 100e6)
		in = in[n:]
	}
	if p50 := x.lat.quantile(0.5); x.lat.TotalCount() != 101 || p50 < 49*time.Millisecond || p50 > 51*time.Millisecond {
		t.Errorf("%d arrived, median %v", x.lat.TotalCount(), p50)
	}
}

// TestOpenLoop_Overload: connections are still read while more messages are due than can be sent.
func TestOpenLoop_Overload(t *testing.T) {
	x := apart(t, &options{publishers: 1, rate: 1e6, size: 64, version: mqtt.V311})
	for round := uint64(1); round <= 3; round++ {
		if next := x.schedule(1e9); next != 1e9 || x.scheduled != round*sendsAtOnce {
			t.Fatalf("%d messages sent, the next is due at %d", x.scheduled, next)
		}
	}
}

// TestHotPath_NoAllocation: neither sending nor receiving allocates.
func TestHotPath_NoAllocation(t *testing.T) {
	for _, qos := range []mqtt.QoS{0, 1, 2} {
		x := apart(t, &options{publishers: 1, size: 128, qos: qos, window: 64, version: mqtt.V5})
		p, s, c := x.pubs[0], x.subs[0], &conn{closed: true}
		round := func() {
			p.conn.out, c.out = p.conn.out[:0], c.out[:0]
			p.pump()
			if _, err := s.receive(c, p.conn.out); err != nil {
				t.Fatal(err)
			}
			p.acked = p.sent
		}
		round()
		if n := testing.AllocsPerRun(100, round); n != 0 {
			t.Errorf("QoS %d: %v allocations for 64 messages", qos, n)
		}
		if x.missing() != 0 || p.sent < 64*100 {
			t.Errorf("QoS %d: %d sent, %d missing", qos, p.sent, x.missing())
		}
	}
}

func TestWire_AgainstCodec(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		for _, qos := range []mqtt.QoS{0, 1, 2} {
			tmpl := newTemplate(numbered("a", "/t", 0), true, &options{qos: qos, size: 200, version: v})
			p := tmpl.append([]byte("before"), stamp{1, 2, 3}, 0x1234)[len("before"):]
			tmpl.number(p, 12345678)
			dec := packet.Decoder{Version: v}
			pkt, n, err := dec.Decode(p)
			if err != nil || n != len(p) {
				t.Fatal(n, err)
			}
			pub := pkt.(*packet.Publish)
			if pub.Topic != "a/12345678/t" || pub.QoS != qos || !pub.Retain || len(pub.Payload) != 200 || qos > 0 && pub.PacketID != 0x1234 {
				t.Errorf("%v QoS %d: %+v", v, qos, pub)
			}
			head, body, n, err := cut(p)
			if err != nil || n != len(p) {
				t.Fatal(n, err)
			}
			d, err := parseDelivery(head, body, v)
			if err != nil || d.qos != qos || d.id != pub.PacketID || !bytes.Equal(d.payload, pub.Payload) || readStamp(d.payload) != (stamp{1, 2, 3}) {
				t.Errorf("%v QoS %d: %+v %v", v, qos, d, err)
			}
			for i := range p {
				if _, _, n, err := cut(p[:i]); n != 0 || err != nil {
					t.Errorf("a packet was cut from its first %d bytes", i)
				}
			}
		}
	}
	if _, _, _, err := cut([]byte{0x30, 0xFF, 0xFF, 0xFF, 0xFF}); err == nil {
		t.Error("an endless length was accepted")
	}
	for _, body := range [][]byte{{}, {0}, {0, 9, 'a'}} {
		if _, err := parseDelivery(headPublish, body, mqtt.V5); err == nil {
			t.Errorf("% x was accepted", body)
		}
	}
}

func TestMeter_OwnProcess(t *testing.T) {
	m := &meter{pids: []int{os.Getpid()}}
	worked := func() time.Duration { // whatever else wants the processors
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	p := m.span(func() uint64 {
		for began := worked(); worked()-began < 50*time.Millisecond; {
		}
		return 50
	})
	if p.used.cpu < 10*time.Millisecond || p.used.cpu > 5*time.Second || p.count != 50 {
		t.Errorf("50 ms of work took %v", p.used.cpu)
	}
	if all, kept := m.memory("VmRSS:"), m.anonymousRSS(); kept < 1<<20 || all < kept || m.err != nil {
		t.Errorf("resident: %v, without files %v, %v", all, kept, m.err)
	}
	gone := &meter{pids: []int{1<<22 + 1}}
	if gone.used(); gone.err == nil {
		t.Error("a process that is not there has CPU time")
	}
}

func TestTemplate_PropertiesAndRandomPayloads(t *testing.T) {
	tmpl := newTemplate(numbered("a", "/t", 0), false, &options{qos: 1, size: 200, version: mqtt.V5, properties: true, random: true})
	var previous []byte
	for range 2 {
		dec := packet.Decoder{Version: mqtt.V5}
		pkt, _, err := dec.Decode(tmpl.append(nil, stamp{1, 2, 3}, 0x1234))
		if err != nil {
			t.Fatal(err)
		}
		pub := pkt.(*packet.Publish)
		props, err := packet.DecodeProperties(pub.Properties)
		if err != nil || pub.PacketID != 0x1234 || !pub.HasMessageExpiry || !props.HasContentType || len(props.UserProperties) != 2 {
			t.Errorf("%+v, %+v, %v", pub, props, err)
		}
		if readStamp(pub.Payload) != (stamp{1, 2, 3}) || bytes.Equal(pub.Payload, previous) {
			t.Errorf("payload % x after % x", pub.Payload, previous)
		}
		previous = pub.Payload
	}
}

// TestTemplate_JSON: the stamp of a JSON payload is still found after the members were reordered.
func TestTemplate_JSON(t *testing.T) {
	tmpl := newTemplate("a", false, &options{version: mqtt.V311, jsonPayload: true})
	payload := tmpl.append(nil, stamp{1, 2, 3}, 0)[tmpl.payload:]
	var members map[string]any
	if err := json.Unmarshal(payload, &members); err != nil || len(payload) != 115 {
		t.Fatalf("%s has %d bytes: %v", payload, len(payload), err)
	}
	sorted, _ := json.Marshal(members)
	if b := jsonStamp(new([stampSize]byte), sorted); b == nil || readStamp(b) != (stamp{1, 2, 3}) {
		t.Errorf("got the stamp %x from %s", b, sorted)
	}
}

func TestTemplates_Varied(t *testing.T) {
	list := newTemplates("a", false, &options{size: 120, version: mqtt.V5, properties: true, varied: true})
	sizes, properties, sum := map[int]bool{}, map[int]bool{}, 0
	for _, x := range list {
		size := len(x.bytes) - x.payload
		sizes[size], properties[x.properties], sum = true, true, sum+size
		if x.random == nil || x.properties < list[0].properties {
			t.Errorf("got %+v, want a random payload and at least the properties of the first", x)
		}
	}
	if len(sizes) != shapes || len(properties) < shapes-2 || sum != 120*shapes {
		t.Errorf("payload sizes %v, sizes of properties %v", sizes, properties)
	}
}
