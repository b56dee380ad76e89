package format

import (
	"runtime"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestParseRetained_PayloadKeepsNoProperties: the output for an MQTT 3.x client refers to the payload alone, and is charged for that.
func TestParseRetained_PayloadKeepsNoProperties(t *testing.T) {
	encoded := AppendRetained(nil, &mqtt.Message{Properties: make([]byte, 1<<20), Payload: make([]byte, 300)})
	m, err := ParseRetained(encoded)
	if err != nil {
		t.Fatal(err)
	}
	payload, record := m.Payload, weak.Make(&encoded[0])
	runtime.GC()
	if record.Value() != nil {
		t.Error("the payload keeps the whole record in memory")
	}
	runtime.KeepAlive(payload)
}
