package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
)

// Fallback stores the messages of an in-process client that would be refused with "quota exceeded". They are
// acknowledged but not routed; its owner publishes them later. If it refuses one too, the client is told.
type Fallback interface {
	router.Recorder
	// Holds reports whether m must be stored in any case, because it would overtake a stored message. It must not block.
	Holds(m *mqtt.Message) bool
}

// checkStorage checks that a message can be stored. fallback is true if the listener's Fallback must take it.
func (in *reader) checkStorage(pub *publication) (fallback bool, err error) {
	f, m := in.conn.listener.Fallback, pub.burst.Template
	if f == nil || !f.Holds(m) {
		err = in.conn.srv.Unstorable(pub.qos, func() bool { return in.storesPacketID(pub.slot) }, m, &in.batch)
		if err == nil || f == nil || storeCode(err) != mqtt.QuotaExceeded {
			return false, err
		}
	}
	return true, f.Refuses(m)
}

// storeInFallback gives a message to the listener's Fallback. The packet identifier of a QoS 2 message is in the
// same commit, so a repeated packet is not stored twice.
func (in *reader) storeInFallback(now time.Time, pub *publication) {
	pub.detach()
	if pub.qos == mqtt.ExactlyOnce {
		in.storePacketID(pub.slot)
		in.batch.Store.Admitted = true
	}
	in.conn.listener.Fallback.Record(now, &pub.burst, pub.qos > mqtt.AtMostOnce, &in.batch.Store)
	if pub.qos > mqtt.AtMostOnce {
		in.acknowledge(pub.slot, 1, mqtt.Success, true)
	}
}
