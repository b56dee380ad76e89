package load

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// filterKinds has functions that make the i-th filter; filters of several kinds take turns. A
// message whose topic has the number i matches only the i-th filter. last is the last level of that topic.
var filterKinds = map[string][]func(prefix, last string, i uint64) string{
	"exact":    {exactFilter},
	"wildcard": {plusFilter, hashFilter, leadingPlusFilter},
	"mixed":    {plusFilter, hashFilter, leadingPlusFilter, exactFilter, exactFilter},
}

func exactFilter(prefix, last string, i uint64) string  { return numbered(prefix, last, i) }
func plusFilter(prefix, _ string, i uint64) string      { return numbered(prefix, "/+", i) }
func hashFilter(prefix, _ string, i uint64) string      { return numbered(prefix, "/#", i) }
func leadingPlusFilter(_, last string, i uint64) string { return numbered("+", last, i) }

// entries is the number of filters in one SUBSCRIBE.
const entries = 100

// load subscribes a connection to the filters with the numbers from to to-1.
func (o *options) load(c *client.Conn, from, to int) error {
	kinds := filterKinds[o.filters]
	for from < to {
		var filters []string
		for ; from < to && len(filters) < entries; from++ {
			filters = append(filters, kinds[from%len(kinds)](o.prefix, "/t"+o.tail(uint64(from)), uint64(from)))
		}
		if err := errors.Join(c.Send(o.subscription(filters...)), granted(c)); err != nil {
			return err
		}
	}
	return nil
}

// runSubscriptions makes many subscriptions, then publishes messages that match them.
func runSubscriptions(o *options) (Report, error) {
	topic := func(int) string { return numbered(o.prefix, "/t", 0) }
	t, err := newTraffic(o, topology{topic: topic, fanout: 1, shared: true})
	if err != nil {
		return nil, err
	}
	defer t.loop.close()
	for i, p := range t.pubs {
		for n := 1; o.varied && n < len(tails); n++ {
			p.templates = append(p.templates, newTemplates(topic(i)+tails[n], false, o))
		}
		// Multiplying by a large prime visits the filters in an order that defeats caches. Each
		// publisher begins at another filter.
		p.pick = func(n uint64) uint64 {
			return ((n*uint64(o.publishers) + uint64(i)) * 2654435761) % uint64(max(o.count, 1))
		}
	}
	conns := make([]*client.Conn, len(t.subs))
	t.connect(len(conns), t.dial, func(i int, c *client.Conn) { conns[i] = c })
	if t.loop.meter.err != nil {
		return nil, t.loop.meter.err
	}
	before, n := t.loop.meter.anonymousRSS(), len(conns)
	p := t.loop.meter.span(func() uint64 {
		t.loop.meter.fail(parallel(maxDials, n, func(i int) error { return o.load(conns[i], o.count*i/n, o.count*(i+1)/n) }))
		return uint64(o.count)
	})
	time.Sleep(o.pause)
	after := t.loop.meter.anonymousRSS()
	for i, c := range conns {
		t.receive(i, c)
	}
	t.connectPublishers()
	r := t.report(t.measure())
	r["resident per subscription"] = (after - before) / float64(max(o.count, 1))
	r["CPU per entry"] = p.perUnit()
	r["entries"] = p.rate()
	if o.persistent {
		t.deleteSessions()
	}
	return r, t.loop.meter.err
}

// churn subscribes to filters and unsubscribes again until stop is set. It adds the answers to
// done.
func (o *options) churn(c *client.Conn, prefix string, done *atomic.Uint64, stop *atomic.Bool) error {
	defer c.Close()
	for n := 0; !stop.Load(); {
		var requests []packet.Packet
		for range (o.window + 1) / 2 {
			filter := fmt.Sprintf("%s/%d", prefix, n%entries)
			remove := &packet.Unsubscribe{PacketID: 2, Filters: []string{filter}}
			requests = append(requests, o.subscription(filter), remove)
			n++
		}
		if err := c.Send(requests...); err != nil {
			return err
		}
		for range requests {
			if err := granted(c); err != nil {
				return err
			}
			done.Add(1)
		}
	}
	return nil
}

// runSubscribe measures messages alone, then messages while other clients subscribe and
// unsubscribe. The difference is the cost of the subscriptions.
func runSubscribe(o *options) (Report, error) {
	changing := o.subscribers // read first, since pairs changes o.subscribers
	t, err := newTraffic(o, pairs(o))
	if err != nil {
		return nil, err
	}
	defer t.loop.close()
	t.subscribe()
	t.connectPublishers()
	t.begin()
	t.loop.runFor(t.tick, o.warmup())
	alone := t.observe()

	var done atomic.Uint64
	var stop atomic.Bool
	changed := make(chan error, 1)
	go func() {
		changed <- parallel(changing, changing, func(i int) error {
			name := fmt.Sprintf("%s-u%d", o.prefix, i)
			c, _, err := o.connect(i, name)
			if err != nil {
				return err
			}
			return o.churn(c, name, &done, &stop)
		})
	}()
	t.loop.runFor(t.tick, o.warmup())
	both := t.loop.meter.span(func() uint64 {
		from := done.Load()
		t.observe()
		return done.Load() - from
	})
	stop.Store(true)
	t.loop.meter.fail(<-changed)
	t.finish()
	both.used.cpu -= time.Duration(float64(alone.used.cpu) * both.took.Seconds() / alone.took.Seconds())
	r := t.report(both)
	r["traffic alone"] = alone.perUnit()
	return r, t.loop.meter.err
}
