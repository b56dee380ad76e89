package load

import (
	"github.com/lunemq/lunemq/broker/mqtt"
)

// publisher sends stamped messages to one topic. Owned by its loop.
type publisher struct {
	traffic *traffic
	index   int
	name    string
	conn    *conn
	// templates has a list for each tail of a picked topic, or one list. The templates of a list take turns.
	templates [][]template
	// sent and acked count messages; arrived counts the deliveries that subscribers received.
	sent, acked, arrived uint64
	assumedLost          uint64                     // assumed to be lost, so that the window does not stay full
	lastProgress         int64                      // time of the last arrival or acknowledgement
	window, limit        uint64                     // window limits the messages in flight, limit all of them
	pick                 func(number uint64) uint64 // of a message's topic; nil = one topic for all
	lastID               uint16
}

// room returns how many messages may be sent now.
func (p *publisher) room() uint64 {
	finished := p.arrived / p.traffic.topology.fanout
	if p.traffic.options.qos > 0 && (p.acked < finished || p.traffic.acksOnly) {
		finished = p.acked
	}
	if under := p.sent - min(finished+p.assumedLost, p.sent); under < p.window {
		return min(p.window-under, p.limit-p.sent)
	}
	return 0
}

// emit appends the next message to dst. at is the time at which it should be sent.
func (p *publisher) emit(dst []byte, at int64) []byte {
	if p.traffic.options.qos > 0 {
		p.lastID++
		if p.lastID == 0 {
			p.lastID = 1
		}
	}
	begin, topic := len(dst), uint64(0)
	if p.pick != nil {
		topic = p.pick(p.sent)
	}
	tmpl := &p.templates[0][0]
	if p.traffic.options.varied {
		tmpl = &p.templates[topic%uint64(len(p.templates))][(p.sent+uint64(p.index))%shapes]
	}
	dst = tmpl.append(dst, stamp{at, uint32(p.index), p.sent}, p.lastID)
	if p.pick != nil {
		tmpl.number(dst[begin:], topic)
	}
	p.sent++
	return dst
}

// pump sends as many messages as the window allows.
func (p *publisher) pump() {
	n := p.room()
	if n == 0 {
		return
	}
	now, buf := p.traffic.loop.clock(), p.traffic.scratch[:0]
	for range n {
		buf = p.emit(buf, now)
		if p.traffic.options.single {
			p.traffic.loop.send(p.conn, buf)
			now, buf = p.traffic.loop.clock(), buf[:0]
		}
	}
	p.traffic.scratch = buf
	if len(buf) > 0 {
		p.traffic.loop.send(p.conn, buf)
	}
}

// receive handles acknowledgements.
func (p *publisher) receive(c *conn, in []byte) (int, error) {
	return packets(c, in, p.take)
}

func (p *publisher) take(c *conn, head byte, body []byte) error {
	id, code := parseAck(body)
	refused := code >= 0x80
	switch {
	case head == headPubrec && !refused:
		c.out = appendAck(c.out, headPubrel, id)
	case head == headPubrec, head == headPuback, head == headPubcomp:
		if refused {
			p.traffic.refused++
		}
		p.acked++
		p.lastProgress = p.traffic.loop.now
	}
	return nil
}

// subscriber receives what publishers send. Owned by its loop.
type subscriber struct {
	traffic *traffic
	index   int
	name    string
	conn    *conn
}

// receive counts messages and acknowledges them. It ignores the answer to a SUBSCRIBE.
func (s *subscriber) receive(c *conn, in []byte) (int, error) {
	return packets(c, in, s.take)
}

func (s *subscriber) take(c *conn, head byte, body []byte) error {
	if head == headPubrel {
		id, _ := parseAck(body)
		c.out = appendAck(c.out, headPubcomp, id)
	}
	if head&0xF0 != headPublish {
		return nil
	}
	d, err := parseDelivery(head, body, s.traffic.options.version)
	switch d.qos {
	case mqtt.AtLeastOnce:
		c.out = appendAck(c.out, headPuback, d.id)
	case mqtt.ExactlyOnce:
		c.out = appendAck(c.out, headPubrec, d.id)
	}
	// A message that arrives without its properties counts as lost.
	if !s.traffic.options.properties || d.properties >= s.traffic.pubs[0].templates[0][0].properties {
		s.traffic.arrive(s.index, d.payload, s.traffic.loop.now)
	}
	return err
}
