package load

import (
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// fill publishes count messages and returns when all are acknowledged. No subscriber is connected.
func (t *traffic) fill() period {
	n := uint64(len(t.pubs))
	for i, p := range t.pubs {
		p.limit = (uint64(t.options.count) + n - 1 - uint64(i)) / n
	}
	t.acksOnly = true
	acked, since := uint64(0), t.loop.clock()
	p := t.loop.meter.span(func() uint64 {
		t.begin()
		t.loop.run(t.tick, func() bool {
			last := acked
			acked = 0
			for _, p := range t.pubs {
				acked += p.acked
			}
			if acked != last {
				since = t.loop.now
			}
			return acked == uint64(t.options.count) || t.loop.now-since > int64(t.options.timeout)
		})
		return acked
	})
	if acked < uint64(t.options.count) {
		t.loop.meter.fail(fmt.Errorf("%w: %d of %d messages were acknowledged", errStalled, acked, t.options.count))
	}
	return p
}

// errStalled is returned when the broker has stopped sending acknowledgements.
var errStalled = errors.New("bench: messages stopped arriving")

// drain connects the subscribers and returns when all published messages have arrived.
func (t *traffic) drain(connect func()) period {
	return t.loop.meter.span(func() uint64 {
		connect()
		t.finish()
		return t.arrived
	})
}

// stored returns a report of storing messages (in) and of sending them to subscribers afterwards
// (out).
func (t *traffic) stored(in, out period) Report {
	r := t.report(out)
	r["load"] = in.rate()
	r["load CPU"] = in.perUnit()
	return r
}

// atLeastOnce returns the options with QoS 1 or 2, for scenarios that wait for acknowledgements.
func (o *options) atLeastOnce() *options {
	own := *o
	own.qos = max(own.qos, mqtt.AtLeastOnce)
	return &own
}

// runDrain publishes to persistent sessions whose clients are disconnected, then connects these
// clients.
func runDrain(o *options) (Report, error) {
	o = o.atLeastOnce()
	t, err := newTraffic(o, fan(o))
	if err != nil {
		return nil, err
	}
	defer t.loop.close()
	o.persistent = true
	t.connect(len(t.subs), func(i int) (*client.Conn, error) {
		return o.subscribed(i, t.subs[i].name, t.topology.filter(i))
	}, func(_ int, c *client.Conn) {
		_ = c.Send(&packet.Disconnect{})
		_, _ = c.Receive() // the broker closes the connection once it has read the DISCONNECT
		_ = c.Close()
	})
	t.connectPublishers()
	before := t.loop.meter.anonymousRSS()
	in := t.fill()
	time.Sleep(o.pause)
	after := t.loop.meter.anonymousRSS()
	out := t.drain(func() { t.connect(len(t.subs), t.dial, t.receive) })
	r := t.stored(in, out)
	r["resident for the queue"] = (after - before) / (1 << 20)
	t.deleteSessions()
	return r, t.loop.meter.err
}

// runRetained publishes retained messages, with acknowledgements, and then subscribes to all of
// them with the QoS that was asked for.
func runRetained(asked *options) (Report, error) {
	o := asked.atLeastOnce()
	o.subscribers = 1
	topic := func(int) string { return numbered(o.prefix, "", 0) }
	t, err := newTraffic(o, topology{topic: topic, fanout: 1, shared: true, retain: true})
	if err != nil {
		return nil, err
	}
	defer t.loop.close()
	for i, p := range t.pubs {
		p.pick = func(n uint64) uint64 { return n*uint64(o.publishers) + uint64(i) }
	}
	t.connectPublishers()
	before := t.loop.meter.anonymousRSS()
	in := t.fill()
	time.Sleep(o.pause)
	after := t.loop.meter.anonymousRSS()
	out := t.drain(func() {
		t.connect(1, t.dial, t.receive)
		if t.loop.meter.err == nil { // messages may come before the answer
			t.loop.send(t.subs[0].conn, asked.subscription("#").Append(nil, o.version))
		}
	})
	r := t.stored(in, out)
	r["resident per message"] = (after - before) / float64(max(o.count, 1))
	t.loop.meter.fail(o.unretain())
	return r, t.loop.meter.err
}

// unretain deletes the retained messages of the run.
func (o *options) unretain() error {
	c, _, err := o.connect(0, o.prefix+"-unretain")
	if err != nil {
		return err
	}
	defer c.Close()
	var all []packet.Packet
	for n := range o.count {
		all = append(all, &packet.Publish{Topic: numbered(o.prefix, "", uint64(n)), Retain: true})
	}
	if err := c.Send(append(all, &packet.Pingreq{})...); err != nil {
		return err
	}
	_, err = c.Receive() // answered after all previous packets
	return err
}
