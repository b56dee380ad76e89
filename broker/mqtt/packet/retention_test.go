package packet

import (
	"bytes"
	"runtime"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// burstOf returns a burst of n packets. Each payload has size bytes, all equal to its index.
func burstOf(n, size int) *Burst {
	r := &Burst{Template: &mqtt.Message{Topic: "a/b"}, ID: 100}
	for i := range n {
		r.Add("a/b", bytes.Repeat([]byte{byte(i)}, size))
	}
	return r
}

// TestBurst_Message: messages have their own payloads and consecutive IDs, also across blocks.
func TestBurst_Message(t *testing.T) {
	for _, n := range []int{1, 2, blockMessages, blockMessages + 1, 100} {
		for _, size := range []int{0, 1, maxInline - len("a/b"), maxInline, 1500, blockBytes + 1} {
			r := burstOf(n, size)
			r.Message(0)
			clear(r.Packets) // as the next read does
			for i := range n {
				m := r.Message(i)
				if m.Topic != "a/b" || m.ID != uint64(100+i) || !bytes.Equal(m.Payload, bytes.Repeat([]byte{byte(i)}, size)) {
					t.Fatalf("message %d of %d with %d bytes: topic %q, ID %d, payload %.8x", i, n, size, m.Topic, m.ID, m.Payload)
				}
			}
		}
	}
}

func TestBurst_TopicDoesNotKeepPayload(t *testing.T) {
	for _, n := range []int{1, 2} {
		for _, size := range []int{maxInline + 1, 1 << 20} {
			m := burstOf(n, size).Message(0)
			topic, payload := m.Topic, weak.Make(&m.Payload[0])
			runtime.GC()
			if payload.Value() != nil {
				t.Errorf("run of %d: the topic keeps a payload of %d bytes in memory", n, size)
			}
			runtime.KeepAlive(topic)
		}
	}
}

// TestBurst_MessageKeepsOneBlock: a nearly full queue takes one message of a burst and drops the others.
func TestBurst_MessageKeepsOneBlock(t *testing.T) {
	for size, want := range map[int]int{20: 16, 1000: 4, 5000: 1} {
		r := burstOf(200, size)
		var payloads []weak.Pointer[byte]
		for i := range r.Count {
			payloads = append(payloads, weak.Make(&r.Message(i).Payload[0]))
		}
		queued := r.Message(0)
		runtime.GC()
		kept := 0
		for _, p := range payloads {
			if p.Value() != nil {
				kept++
			}
		}
		if kept > want {
			t.Errorf("one message of %d bytes keeps %d payloads in memory, want at most %d", size, kept, want)
		}
		runtime.KeepAlive(queued)
	}
}

// TestClone_PartsAreSeparate: a client of MQTT 3.1.1 is sent only the payload, and a plugin may replace
// either part.
func TestCopy_PartsAreSeparate(t *testing.T) {
	for _, retain := range []bool{false, true} {
		for _, size := range []int{1, maxInline / 2, 5000} {
			from := &mqtt.Message{Payload: bytes.Repeat([]byte{1}, size), Properties: bytes.Repeat([]byte{2}, size), Retain: retain}
			m := clone(from, from.Payload)
			if !bytes.Equal(m.Payload, from.Payload) || !bytes.Equal(m.Properties, from.Properties) {
				t.Fatalf("%d bytes: got %+v", size, m)
			}
			payload, properties := m.Payload, weak.Make(&m.Properties[0])
			if runtime.GC(); size > maxInline && properties.Value() != nil {
				t.Error("the payload keeps the properties in memory")
			}
			runtime.KeepAlive(payload)
		}
	}
}
