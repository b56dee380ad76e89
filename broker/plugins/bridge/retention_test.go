package bridge

import (
	"net"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestWire_ReleasesLargeBuffer: a bridge that receives only PINGRESP does not keep its last message.
func TestWire_ReleasesLargeBuffer(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		defer far.Close()
		for _, p := range []packet.Packet{&packet.Publish{Topic: "a", Payload: make([]byte, 4*maxKeptBuffer)}, &packet.Pingresp{}} {
			_, _ = far.Write(p.Append(nil, mqtt.V5))
		}
	}()
	w := newWire(near, mqtt.V5)
	if _, err := w.next(); err != nil {
		t.Fatal(err)
	}
	buffer := weak.Make(&w.in[0])
	if _, err := w.next(); err != nil {
		t.Fatal(err)
	}
	if runtime.GC(); buffer.Value() != nil {
		t.Error("the buffer is still in memory")
	}
	runtime.KeepAlive(w)
}

// TestWire_KeepsLittleWhileIdle: that also holds for decoded properties, and if a part of the next packet has come.
func TestWire_KeepsLittleWhileIdle(t *testing.T) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		_, _ = far.Write((&packet.Publish{Topic: "a", SubscriptionIDs: slices.Repeat([]uint32{1}, 100_000)}).Append(nil, mqtt.V5))
		_, _ = far.Write([]byte{0x30})
	}()
	w := newWire(near, mqtt.V5)
	w.kept = maxTenantBuffer
	p, err := w.next()
	if err != nil {
		t.Fatal(err)
	}
	ids := weak.Make(&p.(*packet.Publish).SubscriptionIDs[0])
	_, _ = w.next()
	if runtime.GC(); ids.Value() != nil || len(w.in) > maxTenantBuffer {
		t.Errorf("it keeps %d bytes of input; the identifiers: %t", len(w.in), ids.Value() != nil)
	}
}
