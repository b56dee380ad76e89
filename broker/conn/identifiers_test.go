package conn_test

import (
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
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
	t       *testing.T
	crashes bool // only the first such commit is stored
	commits atomic.Int32
}

func (s *identifierStore) Close() error { return nil }

func (s *identifierStore) Commit(b *store.Batch, done func(error)) {
	n := 0
	for _, op := range b.Ops {
		if op.Kind == store.Assign && op.Entry.Delivery.QoS == mqtt.AtLeastOnce {
			n++
		}
	}
	if n > 1000 {
		s.t.Errorf("one commit has %d identifiers", n)
	}
	if n > 0 && s.commits.Add(1) == 2 && s.crashes {
		done(errors.New("crashed"))
		return
	}
	s.Store.Commit(b, done)
}

// TestTenant_ManyInFlightAtShutdown: the identifiers are stored in pages, and all are used again after a restart. If pages are
// missing, each message still arrives once, in the order of its QoS, and one of QoS 2 under its identifier.
func TestTenant_ManyInFlightAtShutdown(t *testing.T) {
	const messages = 3500
	for _, crashes := range []bool{false, true} {
		t.Run(fmt.Sprint("crashes=", crashes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := brokertest.Options{Store: &identifierStore{Store: memstore.New(), t: t, crashes: crashes}}
				connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 1000, ReceiveMaximum: messages}
				b := withTenant(t, o)
				c, _ := b.Connect(connect)
				c.Subscribe(mqtt.ExactlyOnce, "t")
				pub, _ := b.Connect(packet.Connect{ClientID: "pub"})
				var ids [messages]uint16
				for i := range ids {
					pub.Publish(packet.Publish{Topic: "t", QoS: mqtt.QoS(1 + i%100/99), Payload: []byte(strconv.Itoa(i))})
					ids[i] = brokertest.Next[*packet.Publish](c).PacketID
				}
				b.Stop()
				c, _ = withTenant(t, o).Connect(connect)
				next := map[mqtt.QoS]int{}
				for range messages {
					p := brokertest.Next[*packet.Publish](c)
					i, _ := strconv.Atoi(string(p.Payload))
					if i < next[p.QoS] || (!crashes || p.QoS == mqtt.ExactlyOnce) && (!p.Dup || p.PacketID != ids[i]) {
						t.Fatalf("message %d had the identifier %d, and came as %+v after %d", i, ids[i], p, next[p.QoS]-1)
					}
					next[p.QoS] = i + 1
				}
				c.Quiet()
			})
		})
	}
}
