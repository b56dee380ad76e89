package load

import (
	"fmt"
	"math"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/client"
)

// topology connects publishers to subscribers by their topics and filters.
type topology struct {
	topic  func(publisher int) string
	filter func(subscriber int) string
	fanout uint64 // number of subscribers that receive each message
	retain bool
	shared bool // any one subscriber may get a message, so there is no common order
}

// traffic sends messages from publishers to subscribers through a broker and counts them. Owned by
// its loop.
type traffic struct {
	topology topology
	loop     *loop
	options  *options
	pubs     []*publisher
	subs     []*subscriber
	seen     []tracker // by publisher; if each message has several receivers, by subscriber and publisher
	acksOnly bool      // windows count only acknowledgements, since no subscriber is connected
	scratch  []byte

	stopped   bool  // no more messages are sent
	began     int64 // start of the schedule, if messages are sent at fixed times
	scheduled uint64

	lat         histogram
	arrived     uint64 // deliveries that subscribers received, without duplicates
	refused     uint64
	lastArrival int64
}

func newTraffic(o *options, t topology) (*traffic, error) {
	l, err := newLoop(o.brokers.pids)
	if err != nil {
		return nil, err
	}
	x := &traffic{topology: t, options: o, loop: l, stopped: true, lat: newHistogram()}
	for i := range o.publishers {
		x.pubs = append(x.pubs, &publisher{traffic: x, index: i, name: fmt.Sprintf("%s-p%d", o.prefix, i),
			window: uint64(o.window), limit: math.MaxUint64, templates: [][]template{newTemplates(t.topic(i), t.retain, o)}})
	}
	for i := range o.subscribers {
		x.subs = append(x.subs, &subscriber{traffic: x, index: i, name: fmt.Sprintf("%s-s%d", o.prefix, i)})
	}
	x.seen = make([]tracker, uint64(o.publishers)*t.fanout)
	return x, nil
}

// connect makes n connections, and passes each to take after all have been made.
func (t *traffic) connect(n int, dial func(i int) (*client.Conn, error), take func(i int, c *client.Conn)) {
	conns := make([]*client.Conn, n)
	t.loop.meter.fail(parallel(maxDials, n, func(i int) (err error) {
		conns[i], err = dial(i)
		return err
	}))
	for i, c := range conns {
		if t.loop.meter.err == nil {
			take(i, c)
		}
	}
}

// dial connects a subscriber without subscribing.
func (t *traffic) dial(i int) (*client.Conn, error) {
	c, _, err := t.options.connect(i, t.subs[i].name)
	return c, err
}

// receive makes the loop serve a subscriber's connection.
func (t *traffic) receive(i int, c *client.Conn) {
	t.subs[i].conn = t.loop.serve(c, t.subs[i].name, t.subs[i].receive)
}

// subscribe connects the subscribers and subscribes them to their filters.
func (t *traffic) subscribe() {
	t.connect(len(t.subs), func(i int) (*client.Conn, error) {
		return t.options.subscribed(i, t.subs[i].name, t.topology.filter(i))
	}, t.receive)
}

// connectPublishers connects the publishers. It makes their windows smaller if the broker allows
// fewer messages.
func (t *traffic) connectPublishers() {
	o := *t.options
	o.persistent = false
	if o.brokers.senders != nil {
		time.Sleep(o.pause) // until that node knows the subscriptions
		o.brokers.targets = o.brokers.senders
	}
	t.connect(len(t.pubs), func(i int) (*client.Conn, error) {
		c, ack, err := o.connect(i, t.pubs[i].name)
		if err == nil && ack.ReceiveMaximum > 0 && o.qos > 0 {
			t.pubs[i].window = min(t.pubs[i].window, uint64(ack.ReceiveMaximum))
		}
		return c, err
	}, func(i int, c *client.Conn) { t.pubs[i].conn = t.loop.serve(c, t.pubs[i].name, t.pubs[i].receive) })
}

// deleteSessions deletes the subscribers' persistent sessions, by connecting each client once with a clean
// session.
func (t *traffic) deleteSessions() {
	t.options.persistent = false
	t.connect(len(t.subs), t.dial, func(_ int, c *client.Conn) { _ = c.Close() })
}

// arrive counts one delivery, unless it is a duplicate.
func (t *traffic) arrive(subscriber int, payload []byte, now int64) {
	if t.options.jsonPayload {
		payload = jsonStamp(new([stampSize]byte), payload)
	}
	if len(payload) < stampSize {
		return // from another publisher
	}
	s := readStamp(payload)
	if int(s.sender) >= len(t.pubs) || s.number >= t.pubs[s.sender].sent {
		return
	}
	i := int(s.sender)
	if t.topology.fanout > 1 {
		i += subscriber * len(t.pubs)
	}
	if !t.seen[i].take(s.number) {
		return
	}
	t.lat.record(now - s.at)
	t.arrived++
	t.lastArrival = now
	p := t.pubs[s.sender]
	p.arrived++
	p.lastProgress = now
}

const (
	// stallTime is the time in nanoseconds after which messages of QoS 0 that have not arrived
	// count as lost, so that their publisher can continue.
	stallTime = 250e6
	// arrivalCheck is the interval, in nanoseconds, at which finish checks whether all messages
	// have arrived.
	arrivalCheck = 10e6
	// sendsAtOnce limits the scheduled messages that are sent before the loop reads its connections
	// again.
	sendsAtOnce = 1024
)

// tick sends the messages that are due. See loop.run for its result.
func (t *traffic) tick(now int64) int64 {
	switch {
	case t.stopped:
		return now + arrivalCheck
	case t.options.rate > 0:
		return t.schedule(now)
	}
	for _, p := range t.pubs {
		if t.options.qos == 0 && p.room() == 0 && now-p.lastProgress >= stallTime {
			p.assumedLost += p.window
		}
		p.pump()
	}
	return now + stallTime/4
}

// schedule sends the messages whose time has come. The publishers take turns, and together send
// rate*n messages a second whether or not the broker keeps up. Each message carries the time at
// which it should have been sent, so that delays of the generator count as latency.
func (t *traffic) schedule(now int64) int64 {
	n := uint64(len(t.pubs))
	interval := 1e9 / (t.options.rate * float64(n))
	for range sendsAtOnce {
		at := t.began + int64(float64(t.scheduled)*interval)
		if at > now {
			return at
		}
		p := t.pubs[t.scheduled%n]
		t.scheduled++
		t.scratch = p.emit(t.scratch[:0], at)
		t.loop.send(p.conn, t.scratch)
	}
	return now
}

// begin starts sending.
func (t *traffic) begin() {
	t.began, t.scheduled, t.stopped = t.loop.clock(), 0, false
	for _, p := range t.pubs {
		p.lastProgress = t.loop.now
	}
}

// observe measures for the configured duration and returns the deliveries that arrived in it.
func (t *traffic) observe() period {
	from := t.arrived
	t.lat.Reset()
	return t.loop.meter.span(func() uint64 {
		t.loop.runFor(t.tick, t.options.duration)
		return t.arrived - from
	})
}

// finish stops sending and waits until all messages have arrived.
func (t *traffic) finish() {
	t.stopped = true
	t.lastArrival = max(t.lastArrival, t.loop.clock())
	t.loop.run(t.tick, func() bool { return t.missing() == 0 || t.loop.now-t.lastArrival > int64(t.options.timeout) })
}

// missing returns the number of deliveries that have not arrived and of acknowledgements that
// publishers wait for.
func (t *traffic) missing() (n uint64) {
	for _, p := range t.pubs {
		n += p.sent*t.topology.fanout - p.arrived
		if t.options.qos > 0 {
			n += p.sent - p.acked
		}
	}
	return n
}

// measure sends messages for the warm-up and for the measured time, and waits until all have
// arrived.
func (t *traffic) measure() period {
	t.begin()
	t.loop.runFor(t.tick, t.options.warmup())
	p := t.observe()
	t.finish()
	return p
}

// report returns a report of a period whose units are messages.
func (t *traffic) report(p period) Report {
	r := newReport(&t.loop.meter, p, t.lat)
	r.messages(t)
	return r
}

// runTraffic runs a scenario that only sends messages. Each thread has some of the publishers, with
// its own subscribers and topics. The first thread measures the broker.
func runTraffic(o *options, shape func(o *options) topology) (Report, error) {
	n := min(o.threads, o.publishers)
	parts, periods := make([]*traffic, n), make([]period, n)
	err := parallel(n, n, func(i int) (err error) {
		own := *o
		own.publishers = o.publishers*(i+1)/n - o.publishers*i/n
		own.prefix = fmt.Sprintf("%s%c", o.prefix, 'a'+i%26)
		if i > 0 {
			own.brokers.pids = nil
		}
		t, err := newTraffic(&own, shape(&own))
		if err != nil {
			return err
		}
		defer t.loop.close()
		t.subscribe()
		t.connectPublishers()
		parts[i], periods[i] = t, t.measure()
		if o.persistent {
			t.deleteSessions()
		}
		return t.loop.meter.err
	})
	if err != nil {
		return nil, err
	}
	for i := 1; i < n; i++ {
		periods[0].count += periods[i].count
		parts[0].lat.Merge(parts[i].lat.Histogram)
	}
	r := parts[0].report(periods[0])
	for _, t := range parts[1:] {
		r.messages(t)
	}
	return r, parts[0].loop.meter.err
}

// ownTopic returns the topic of a publisher, allTopics a filter that matches all these topics.
func (o *options) ownTopic(i int) string {
	return fmt.Sprintf("%s/%d%s", o.prefix, i, o.tail(uint64(i)))
}
func (o *options) allTopics(int) string { return o.prefix + "/+" }

// pairs connects each publisher to one subscriber.
func pairs(o *options) topology {
	o.subscribers = o.publishers
	return topology{topic: o.ownTopic, filter: o.ownTopic, fanout: 1}
}

func fan(o *options) topology {
	return topology{topic: o.ownTopic, filter: o.allTopics, fanout: uint64(o.subscribers)}
}

func shared(o *options) topology {
	filter := func(i int) string { return "$share/bench/" + o.allTopics(i) }
	return topology{topic: o.ownTopic, filter: filter, fanout: 1, shared: true}
}
