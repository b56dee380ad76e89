package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
)

// Fallback stores the messages of an in-process client that would be refused with "quota exceeded". They are
// acknowledged but not routed; its owner publishes them later. If it refuses one too, the client is told.
type Fallback interface {
	router.Recorder
	// Holds reports whether m must be stored in any case, because it would overtake a stored message. It must not block.
	Holds(m *mqtt.Message) bool
}

// checkStorage checks that a message can be stored. fallback is true if the listener's Fallback must take it.
func (in *reader) checkStorage(slot session.Slot, qos mqtt.QoS, m *mqtt.Message) (fallback bool, err error) {
	if in.onWorker { // the checks find the receivers
		if a := in.conn.account(); a != nil {
			a.Processors.Lock()
			defer a.Processors.Unlock()
		}
	}
	f := in.conn.listener.Fallback
	if f == nil || !f.Holds(m) {
		err = in.conn.srv.Unstorable(qos, func() bool { return in.storesPacketID(slot) }, m, &in.batch)
		if err == nil || f == nil || storeCode(err) != mqtt.QuotaExceeded {
			return false, err
		}
	}
	return true, f.Refuses(m)
}

// setAside gives the message of in.burst to the listener's Fallback. The packet identifier of a QoS 2 message is in the
// same commit, so a repeated packet is not stored twice.
func (in *reader) setAside(now time.Time, slot session.Slot, qos mqtt.QoS) {
	in.detach()
	if qos == mqtt.ExactlyOnce {
		in.storePacketID(slot)
		in.batch.Store.Admitted = true
	}
	in.conn.listener.Fallback.Record(now, &in.burst, qos > mqtt.AtMostOnce, &in.batch.Store)
	if qos > mqtt.AtMostOnce {
		in.acknowledge(slot, 1, mqtt.Success, true)
	}
}
