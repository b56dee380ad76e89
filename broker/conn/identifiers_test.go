package conn_test

import (
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// identifierStore watches the commits with packet identifiers of QoS 1, and survives its broker.
type identifierStore struct {
	store.Store
	t *testing.T
}

func (s *identifierStore) Close() error { return nil }

func (s *identifierStore) Commit(b *store.Batch, done func(error)) {
	n := 0
	for _, op := range b.Ops {
		if op.Kind == store.Assign && op.Entry.Delivery.QoS == mqtt.AtLeastOnce {
			n++
		}
	}
	if n > 10 {
		s.t.Errorf("one commit has %d identifiers", n)
	}
	s.Store.Commit(b, done)
}

// TestResume_ManyInFlight: a disconnect does not store each identifier. After restarts the messages are in flight all the same, so
// they keep their identifiers and their order, and are not subject to the limit of the queue.
func TestResume_ManyInFlight(t *testing.T) {
	const inflight, queued = 500, 20
	synctest.Test(t, func(t *testing.T) {
		o := brokertest.Options{Store: &identifierStore{memstore.New(), t}, Set: []string{"max_online_messages=50", "override_max_online_messages=off"}}
		connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 1000, ReceiveMaximum: inflight}
		b := withTenant(t, o)
		c, _ := b.Connect(connect)
		c.Subscribe(mqtt.ExactlyOnce, "t")
		pub, _ := b.Connect(packet.Connect{ClientID: "pub"})
		var ids []uint16
		for i := range inflight + queued {
			pub.Publish(packet.Publish{Topic: "t", QoS: mqtt.QoS(1 + i%70/69), Payload: []byte(strconv.Itoa(i))})
			if i < inflight {
				ids = append(ids, brokertest.Next[*packet.Publish](c).PacketID)
			}
		}
		for _, window := range []uint16{0, 3, inflight + queued} {
			b.Stop()
			b = withTenant(t, o)
			if window == 0 {
				continue
			}
			connect.ReceiveMaximum = window
			c, _ = b.Connect(connect)
			for i := range int(window) {
				p := brokertest.Next[*packet.Publish](c)
				if string(p.Payload) != strconv.Itoa(i) || p.Dup != (i < inflight) || p.Dup && p.PacketID != ids[i] {
					t.Fatalf("message %d came as %+v", i, p)
				}
			}
			c.Quiet()
		}
	})
}

// TestResume_DropsWaitForTenant: a client returns with a small maximum packet size while its tenant's commits are far behind.
func TestResume_DropsWaitForTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 1000, ReceiveMaximum: 20}
		b := withTenant(t, brokertest.Options{})
		c, _ := b.Connect(connect)
		c.Subscribe(mqtt.AtLeastOnce, "t")
		pub, _ := b.Connect(packet.Connect{ClientID: "pub"})
		for range 600 {
			pub.Publish(packet.Publish{Topic: "t", QoS: 1, Payload: make([]byte, 100)})
		}
		pub.Publish(packet.Publish{Topic: "t", QoS: 1, Payload: []byte("fits")})
		b.Tenants.Of("acme").Uncommitted.Add(1 << 30)
		connect.MaximumPacketSize = 80
		c, _ = b.Connect(connect)
		c.Quiet()
		b.Tenants.Of("acme").Uncommitted.Add(-1 << 30)
		if p := c.Take(); string(p.Payload) != "fits" {
			t.Errorf("got %+v", p)
		}
	})
}
