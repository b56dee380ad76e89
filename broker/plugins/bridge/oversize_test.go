package bridge

import (
	"net"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestWire_SkipsOversizedPublish: a PUBLISH above the limit is not kept in memory, but can be
// acknowledged, and the next packet is read as usual.
func TestWire_SkipsOversizedPublish(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for _, size := range []int{100 << 10, 4 << 20} {
			here, there := net.Pipe()
			go func() {
				large := packet.Publish{Topic: "large", QoS: 1, PacketID: 7, Payload: make([]byte, size)}
				small := packet.Publish{Topic: "small", Payload: []byte("x")}
				_, _ = there.Write(small.Append(large.Append(nil, v), v))
			}()
			w := newWire(here, v)
			w.maxPacket = 80 << 10
			p, err := w.next()
			if m, _ := p.(*packet.Publish); err != nil || !w.skipped || m.Topic != "large" || m.PacketID != 7 || len(w.in) > 256<<10 {
				t.Errorf("%v, %d bytes: error %v, skipped %t, buffer of %d bytes", v, size, err, w.skipped, len(w.in))
			}
			p, err = w.next()
			if m, _ := p.(*packet.Publish); err != nil || w.skipped || string(m.Payload) != "x" {
				t.Errorf("%v, %d bytes: then %+v, error %v", v, size, p, err)
			}
			_ = here.Close()
		}
	}
}

// TestWire_LargeAcknowledgement: only a PUBLISH may have the size of maxPacket.
func TestWire_LargeAcknowledgement(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	ack := packet.Puback{PacketID: 1, UserProperties: make([]mqtt.UserProperty, 20_000)}
	go func() { _, _ = there.Write(ack.Append(nil, mqtt.V5)) }()
	w := newWire(here, mqtt.V5)
	w.maxPacket = 2 << 20
	if _, err := w.next(); err == nil {
		t.Error("it was decoded")
	}
}
