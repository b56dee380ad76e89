package conn

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// packetCounts counts the frequent packets of one batch: PUBLISH, and
// the others with reason code 0. They are added to the metrics once per batch.
type packetCounts struct{ publish, puback, pubrec, pubrel, pubcomp int64 }

// flush adds what was counted to the metrics.
func (a *packetCounts) flush(m *metric.Broker, v5 bool) {
	if *a == (packetCounts{}) {
		return
	}
	add := func(to *metric.Counter, n int64) {
		if n > 0 {
			to.Inc(n)
		}
	}
	add(m.MQTTPublishReceived.For(v5), a.publish)
	add(m.MQTTPubackReceived.ForVersion(v5, 0), a.puback)
	add(m.MQTTPubrecReceived.ForVersion(v5, 0), a.pubrec)
	add(m.MQTTPubrelReceived.ForVersion(v5, 0), a.pubrel)
	add(m.MQTTPubcompReceived.ForVersion(v5, 0), a.pubcomp)
	*a = packetCounts{}
}

// acknowledged counts a PUBACK, PUBREC, PUBREL or PUBCOMP: in the batch if its reason code is 0, otherwise directly.
func (in *reader) acknowledged(batch *int64, all *metric.Reasoned, code mqtt.ReasonCode) {
	if code == 0 {
		*batch++
		return
	}
	all.ForVersion(in.conn.level == mqtt.V5, uint8(code)).Inc(1)
}

// countPacket counts a packet that was decoded. extend counts the further packets of a burst.
func (in *reader) countPacket(t packet.Type, p packet.Packet) {
	if t == packet.TypePublish {
		in.received.publish++
		return
	}
	in.countReceived(p)
}

// countReceived counts a packet other than PUBLISH.
func (in *reader) countReceived(p packet.Packet) {
	m, v5, a := in.conn.srv.Metrics, in.conn.level == mqtt.V5, &in.received
	switch p := p.(type) {
	case *packet.Puback:
		in.acknowledged(&a.puback, &m.MQTTPubackReceived, p.Code)
	case *packet.Pubrec:
		in.acknowledged(&a.pubrec, &m.MQTTPubrecReceived, p.Code)
	case *packet.Pubrel:
		in.acknowledged(&a.pubrel, &m.MQTTPubrelReceived, p.Code)
	case *packet.Pubcomp:
		in.acknowledged(&a.pubcomp, &m.MQTTPubcompReceived, p.Code)
	case *packet.Pingreq:
		m.MQTTPingreqReceived.For(v5).Inc(1)
	case *packet.Subscribe:
		m.MQTTSubscribeReceived.For(v5).Inc(1)
	case *packet.Unsubscribe:
		m.MQTTUnsubscribeReceived.For(v5).Inc(1)
	case *packet.Connect:
		m.MQTTConnectReceived.For(v5).Inc(1)
	case *packet.Disconnect:
		m.MQTTDisconnectReceived.ForVersion(v5, uint8(p.Code)).Inc(1)
	case *packet.Auth:
		m.MQTTAuthReceived.For(uint8(p.Code)).Inc(1)
	}
}

// countDecodeError counts a decoding error. Packets above the size limit have their own metric.
func (c *Conn) countDecodeError(err error) {
	var e *mqtt.Error
	if errors.As(err, &e) && e.Code == mqtt.PacketTooLarge {
		c.srv.Metrics.MQTTInvalidMsgSizeError.For(c.level == mqtt.V5).Inc(1)
		return
	}
	c.srv.Metrics.SocketError.Inc(1)
}

// countFailed counts an UNSUBSCRIBE that failed.
func (c *Conn) countFailed(t packet.Type) {
	if t == packet.TypeUnsubscribe {
		c.srv.Metrics.MQTTUnsubscribeError.For(c.level == mqtt.V5).Inc(1)
	}
}

// flushTally adds the machine's tally to the metrics and returns the drops. The caller reports these
// without the lock. Called with the lock held.
func (c *Conn) flushTally(now time.Time) (drops []session.Drop) {
	t := c.m.TakeTally()
	if t == nil {
		return nil
	}
	m, v5 := c.srv.Metrics, c.v5()
	plain := func(typ packet.Type, to *metric.Versioned) {
		if n := t.Sent[typ]; n > 0 {
			to.For(v5).Inc(int64(n))
		}
	}
	plain(packet.TypePublish, &m.MQTTPublishSent)
	plain(packet.TypeSuback, &m.MQTTSubackSent)
	plain(packet.TypeUnsuback, &m.MQTTUnsubackSent)
	plain(packet.TypePingresp, &m.MQTTPingrespSent)
	if n := t.Sent[packet.TypePublish]; n > 0 {
		m.QueueMessageOut.Inc(int64(n))
		c.count(session.MessagesSent, int(n))
	}
	if t.Arrivals.Count > 0 {
		c.timeDeliveries(now, t.Arrivals)
	}
	if len(t.Traced) > 0 {
		c.reportSpans(t.Traced)
	}
	if t.Completed > 0 {
		m.DeliveriesCompleted.Inc(int64(t.Completed))
	}
	for _, x := range t.Codes {
		c.countCode(x)
		t.Sent[x.Type] -= min(t.Sent[x.Type], 1)
	}
	success := func(typ packet.Type, to *metric.Reasoned) {
		if n := t.Sent[typ]; n > 0 {
			to.ForVersion(v5, 0).Inc(int64(n))
		}
	}
	success(packet.TypePuback, &m.MQTTPubackSent)
	success(packet.TypePubrec, &m.MQTTPubrecSent)
	success(packet.TypePubrel, &m.MQTTPubrelSent)
	success(packet.TypePubcomp, &m.MQTTPubcompSent)
	if t.Unknowns > 0 {
		m.MQTTPubackInvalidError.For(v5).Inc(int64(t.Unknown[packet.TypePuback]))
		m.MQTTPubrecInvalidError.For(v5).Inc(int64(t.Unknown[packet.TypePubrec]))
		m.MQTTPubcompInvalidError.For(v5).Inc(int64(t.Unknown[packet.TypePubcomp]))
	}
	if len(t.Drops) > 0 {
		drops, t.Drops = t.Drops, nil
	}
	t.Free()
	return drops
}

// countCode counts one packet sent with a reason code.
func (c *Conn) countCode(x session.Coded) {
	m, code := c.srv.Metrics, uint8(x.Code)
	switch x.Type {
	case packet.TypeConnack:
		if c.v5() {
			m.MQTTConnackSent.For(code).Inc(1)
		} else {
			m.MQTTConnackSent.ForReturn(packet.ReturnCode(x.Code)).Inc(1)
		}
	case packet.TypePuback:
		m.MQTTPubackSent.ForVersion(c.v5(), code).Inc(1)
	case packet.TypePubrec:
		m.MQTTPubrecSent.ForVersion(c.v5(), code).Inc(1)
	case packet.TypePubrel:
		m.MQTTPubrelSent.ForVersion(c.v5(), code).Inc(1)
	case packet.TypePubcomp:
		m.MQTTPubcompSent.ForVersion(c.v5(), code).Inc(1)
	case packet.TypeDisconnect:
		m.MQTTDisconnectSent.For(code).Inc(1)
	case packet.TypeAuth:
		m.MQTTAuthSent.For(code).Inc(1)
	}
}

func (e *endpoint) v5() bool { return e.m.Version() == mqtt.V5 }
