package simulation

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/presence"
	"github.com/lunemq/lunemq/cluster"
)

const (
	devicePrefix = "present"
	eventsFilter = "$SYS/brokers/#"
)

// presence starts devices that connect a few times, and then stay or leave. In the end each node must know which are
// connected, and a subscriber must have got the end of all other connections.
func (w *world) presence() {
	w.configure(w.members()[0], "role", "allow", "role=device", "topic="+eventsFilter)
	log := &eventLog{ended: map[numbered]bool{}}
	w.setup.Add(1)
	go log.read(w.newClient("event-reader"))
	settled := make(chan *client, 10_000)
	w.spawn(devicePrefix, 2, func(c *client) {
		c.roam()
		settled <- c
	})
	w.checks = append(w.checks, func() {
		connected := map[string]bool{}
		for len(settled) > 0 {
			c := <-settled
			connected[c.id] = c.answersPing()
		}
		w.awaitWithin(15*time.Second, WrongPresence, func() error {
			return w.each(func(_ *machine, b *broker.Broker, _ *cluster.Cluster) error { return comparePresence(b, connected) })
		})
		w.awaitWithin(15*time.Second, EventLost, func() error { return log.compare(connected) })
	})
}

// roam connects up to three times, with takeovers, and may leave the last connection open.
func (c *client) roam() {
	c.expiry = pick[uint32](c.rand, 0, neverExpires)
	for range 1 + c.rand.IntN(3) {
		old := c.conn
		c.conn = nil
		c.reconnect(packet.Connect{})
		if old != nil {
			_ = old.Close()
		}
		open := c.receive(c.w.burst(c.rand, pick(c.rand, 1, 8)), ignore)
		if !open || c.rand.IntN(2) == 0 {
			c.close()
		}
	}
}

func (c *client) answersPing() (answered bool) {
	if c.conn != nil {
		_ = c.conn.Send(&packet.Pingreq{})
		c.receive(time.Now().Add(burstPeriod/2), func(p packet.Packet) { _, answered = p.(*packet.Pingresp) })
	}
	return answered
}

func comparePresence(b *broker.Broker, connected map[string]bool) error {
	for _, id := range slices.Sorted(maps.Keys(connected)) {
		var s presence.State
		if m := b.Core().Router.Retained().Get("", "$SYS/presence/"+id); m != nil {
			check(json.Unmarshal(m.Payload, &s))
		}
		if s.Online != connected[id] {
			return fmt.Errorf("%s is connected: %v, but its state is %+v", id, connected[id], s)
		}
	}
	return nil
}

// numbered names a connection.
type numbered struct {
	ClientID   string
	Connection uint64
}

// eventLog has the connections of which a persistent subscriber has got an event. Safe for concurrent use.
type eventLog struct {
	mu    sync.Mutex
	ended map[numbered]bool
}

// read subscribes, and receives events for the rest of the run.
func (l *eventLog) read(c *client) {
	subscribed := sync.OnceFunc(c.w.setup.Done)
	for {
		c.reconnect(packet.Connect{})
		_ = c.conn.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: eventsFilter, QoS: mqtt.AtLeastOnce}}})
		for alive := true; alive; {
			answered := false
			_ = c.conn.Send(&packet.Pingreq{})
			alive = c.receive(time.Now().Add(3*time.Second), func(p packet.Packet) {
				answered = true
				switch p := p.(type) {
				case *packet.Suback:
					subscribed()
				case *packet.Publish:
					l.add(p)
				}
			})
			alive = alive && answered
		}
	}
}

func (l *eventLog) add(p *packet.Publish) {
	var x numbered
	check(json.Unmarshal(p.Payload, &x))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended[x] = l.ended[x] || strings.HasSuffix(p.Topic, "/disconnected")
}

// compare returns an error unless each connected device has one connection without an end, and the others have none.
func (l *eventLog) compare(connected map[string]bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	open := map[string]int{}
	for x, ended := range l.ended {
		if !ended {
			open[x.ClientID]++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(connected)) {
		if open[id] > 1 || (open[id] == 1) != connected[id] {
			return fmt.Errorf("%s is connected: %v, but has %d connected events without a disconnected one", id, connected[id], open[id])
		}
	}
	return nil
}
