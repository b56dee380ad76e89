package peer

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestWriter_FreesLargeBuffers: the pool would keep a large buffer for as long as messages flow.
func TestWriter_FreesLargeBuffers(t *testing.T) {
	large := make([]byte, maxPooled+1)
	memory := weak.Make(&large[0])
	w := &writer{buffers: []*[]byte{new(large)}}
	w.releaseBuffers()
	if runtime.GC(); memory.Value() != nil { // a pool keeps its content for one collection
		t.Error("the buffer is still in memory")
	}
	runtime.KeepAlive(w)
}

func TestParseMessage_PartsAreSeparate(t *testing.T) {
	m := &mqtt.Message{Topic: "a", Properties: make([]byte, 1<<20)}
	frame := append(appendMessage(nil, time.Time{}, m, &mqtt.Delivery{}, "", new(uint64)), make([]byte, 100)...)
	x, err := parseMessage(time.Time{}, frame, new(uint64), "")
	if err != nil {
		t.Fatal(err)
	}
	payload, properties := x.m.Payload, weak.Make(&x.m.Properties[0])
	if runtime.GC(); properties.Value() != nil {
		t.Error("the payload keeps the properties in memory")
	}
	runtime.KeepAlive(payload)
}
