package simulation

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// subscription is a topic filter and the topic whose messages it must get.
type subscription struct {
	filter, topic string
	group         string // the readers of a group get each message once between them, in any order
	qos           mqtt.QoS
}

func plain(topics ...string) (list []subscription) {
	for _, t := range topics {
		list = append(list, subscription{filter: t, topic: t, qos: mqtt.ExactlyOnce})
	}
	return list
}

// subscriber receives messages while it changes nodes and stays away, so that they queue up. Between the rounds it
// stays connected.
type subscriber struct {
	*client
	subscriptions []subscription
	// discards is set if it ends its session now and then, by a clean start or by letting it expire.
	discards bool
	// more, if set, returns a subscription to add now and then.
	more func() subscription

	sessions int            // so far
	granted  int            // the number of subscriptions that the session has
	held     map[uint16]int // messages of QoS 2 that wait for PUBREL, by packet identifier
	waiting  atomic.Int32   // len(held)
	newest   atomic.Int32   // the index of the subscription that was granted last
	ready    func()
}

// subscribe starts a subscriber.
func (c *client) subscribe(list ...subscription) {
	(&subscriber{client: c, subscriptions: list}).start()
}

func (s *subscriber) start() {
	w := s.w
	w.setup.Add(1)
	s.held, s.ready = map[uint16]int{}, sync.OnceFunc(w.setup.Done)
	w.checks = append(w.checks, func() {
		if s.waiting.Load() > 0 {
			w.report.addFindings(history.Finding{Rule: NotReleased, Client: s.id, Text: s.id + " still waits for PUBREL"})
		}
	})
	go s.run()
}

func (s *subscriber) run() {
	for w := s.w; ; {
		s.resume()
		for s.receive(w.burst(s.rand, 1), s.handle) && s.stays() {
		}
		s.close()
		if w.busy.Load() && s.more == nil && s.rand.IntN(4) == 0 {
			time.Sleep(time.Until(w.burst(s.rand, 8)))
		}
	}
}

// stays reports whether the subscriber keeps its connection in this burst.
func (s *subscriber) stays() bool {
	switch {
	case !s.w.active():
		return s.granted == len(s.subscriptions)
	case s.more == nil && s.w.surge():
		return s.rand.IntN(4) == 0
	case s.more != nil && s.granted == len(s.subscriptions):
		if s.rand.IntN(6) == 0 {
			return false
		}
		s.subscriptions = append(s.subscriptions, s.more())
		s.request()
		return true
	}
	return s.rand.IntN(4) > 0
}

// resume connects, and asks for the subscriptions that the session lacks.
func (s *subscriber) resume() {
	busy := s.w.busy.Load()
	if s.discards {
		s.add(history.Event{Kind: history.Ended})
	}
	p := packet.Connect{CleanStart: s.discards && busy && s.rand.IntN(2) == 0, ReceiveMaximum: pick[uint16](s.rand, 0, 0, 2)}
	if present := s.reconnect(p); !present || s.discards { // a CONNACK that it has missed may have begun a new session
		s.granted = 0
		s.sessions++
		clear(s.held)
		s.waiting.Store(0)
	}
	if s.more != nil && busy {
		s.subscriptions = append(s.subscriptions, s.more())
	}
	s.request()
}

// request sends SUBSCRIBE, unless the session has all subscriptions.
func (s *subscriber) request() {
	request := &packet.Subscribe{PacketID: 1}
	for _, x := range s.subscriptions[s.granted:] {
		request.Topics = append(request.Topics, packet.TopicFilter{Filter: x.filter, QoS: x.qos})
	}
	if len(request.Topics) > 0 {
		_ = s.conn.Send(request) // the next receive fails too
	}
	if s.more != nil { // a SUBACK can take as long as a failover
		for late := time.Now().Add(patience); s.granted < len(s.subscriptions) && time.Now().Before(late) && s.receive(s.w.burst(s.rand, 1), s.handle); {
		}
	}
}

func (s *subscriber) handle(p packet.Packet) {
	switch p := p.(type) {
	case *packet.Suback:
		for _, code := range p.Codes {
			if code.IsError() {
				return
			}
			if x := s.subscriptions[s.granted]; s.expiry > 0 || x.group != "" {
				s.add(history.Event{Kind: history.Subscribed, Topic: x.topic, Group: x.group})
			}
			s.newest.Store(int32(s.granted))
			s.granted++
		}
		s.ready()
		select {
		case s.w.subacks <- s.node:
		default:
		}
	case *packet.Pubrel:
		delete(s.held, p.PacketID)
	case *packet.Publish:
		s.deliver(p)
	}
	s.waiting.Store(int32(len(s.held)))
}

func (s *subscriber) deliver(p *packet.Publish) {
	n := messageNumber(p.Payload, p.Properties)
	if p.Dup {
		s.w.report.cover("repeats to clients")
	}
	if p.QoS == mqtt.ExactlyOnce {
		if other, held := s.held[p.PacketID]; held {
			if other != n {
				s.add(history.Event{Kind: history.Confused, Message: n})
			}
			return
		}
		s.held[p.PacketID] = n
	}
	e := history.Event{Kind: history.Got, Message: n, Topic: p.Topic, QoS: p.QoS}
	if s.expiry == 0 && s.subscriptions[0].group == "" { // each session is a reader of its own
		e.Client = fmt.Sprint(s.id, "#", s.sessions)
	}
	if !p.Retain {
		s.add(e)
	}
}
