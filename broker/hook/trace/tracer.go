package trace

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// filter selects the clients and topics of a trace. Empty fields match all.
type filter struct {
	clientID   string
	mountpoint *string
	topic      string // topic filter
	address    netip.Prefix
	port       uint16 // 0 = any
}

// limits end a trace that sees more events in an interval.
type limits struct {
	events   int // events
	interval time.Duration
}

// writer encodes events for the output of a trace. It is called with the tracer's lock held.
// Packets have no secrets.
type writer interface {
	packet(f *flow, e *event) []byte
	note(now time.Time, client, text string) []byte // may return nil
	closed(f *flow, now time.Time, err error) []byte
}

// event is one packet.
type event struct {
	at     time.Time
	sent   bool
	packet packet.Packet
	raw    []byte // valid during the call
	topic  string // of a PUBLISH with an alias
}

// tracer is one trace.
type tracer struct {
	filter
	limits
	writer writer
	out    chan []byte
	done   chan struct{} // closed after reason is set
	reason error

	mu    sync.Mutex // guards the fields below; no other lock is taken under it
	ended bool
	since time.Time // beginning of the current interval
	seen  int       // events since
	flows map[*hook.Client]*flow
}

// flow is the state of one traced connection. Guarded by the tracer's lock.
type flow struct {
	name      string // the result of clientName
	client    *hook.Client
	key       mqtt.SessionKey
	version   mqtt.Version
	dec       packet.Decoder // for sent packets
	part      []byte         // of an incomplete packet
	synced    bool           // part begins with a packet
	connected bool           // its CONNECT was seen
	tcp       tcpStream
}

// maxQueued is the number of events that may wait for the output of a trace.
const maxQueued = 1024

func newTracer(f filter, l limits, w writer) *tracer {
	return &tracer{filter: f, limits: l, writer: w, out: make(chan []byte, maxQueued), done: make(chan struct{}),
		flows: map[*hook.Client]*flow{}}
}

// matchesClient reports whether the filter selects a client.
func (f *filter) matchesClient(c *hook.Client, key mqtt.SessionKey) bool {
	if !f.matchesKey(key) {
		return false
	}
	return !f.address.IsValid() || c.Peer.IsValid() && f.address.Contains(c.Peer.Addr().Unmap().WithZone("")) &&
		(f.port == 0 || f.port == c.Peer.Port())
}

func (f *filter) matchesKey(key mqtt.SessionKey) bool {
	return (f.clientID == "" || f.clientID == key.ClientID) && (f.mountpoint == nil || *f.mountpoint == key.Mountpoint)
}

// matchesTopic reports whether the filter selects one of the topic names or filters.
func (f *filter) matchesTopic(topics ...string) bool {
	if f.topic == "" {
		return true
	}
	for _, t := range topics {
		if _, bare, err := topic.Split(t); err == nil &&
			(bare == f.topic || topic.Match(f.topic, bare) || topic.Match(bare, f.topic)) {
			return true
		}
	}
	return false
}

// flow returns the state of a connection.
func (t *tracer) flow(c *hook.Client, key mqtt.SessionKey, v mqtt.Version) *flow {
	f := t.flows[c]
	if f == nil {
		f = &flow{client: c}
		t.flows[c] = f
	}
	if f.name == "" || f.key != key {
		f.key, f.name = key, clientName(c, key)
	}
	f.version = v
	return f
}

func (t *tracer) received(now time.Time, c *hook.Client, key mqtt.SessionKey, v mqtt.Version, p packet.Packet,
	raw []byte, name string) {
	if !t.matchesClient(c, key) || !t.matchesTopic(topicsOf(p, name)...) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	e := &event{at: now, packet: p, raw: raw, topic: name}
	t.emitLocked(now, func() []byte { return t.show(t.flow(c, key, v), e) })
}

// show encodes one packet without its secrets.
func (t *tracer) show(f *flow, e *event) []byte {
	if p, changed := withhold(e.packet, e.topic); changed {
		e.packet, e.raw = p, p.Append(nil, f.version)
	}
	out := t.writer.packet(f, e)
	if e.packet.Type() == packet.TypeConnect {
		f.connected = true
	}
	return out
}

// sent decodes the packets in bytes that were written to a client's socket.
func (t *tracer) sent(now time.Time, c *hook.Client, o *Output) {
	if !t.matchesClient(c, c.Key) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return
	}
	f := t.flow(c, c.Key, o.Version)
	f.synced = f.synced || o.Begins
	if !f.synced {
		return
	}
	for _, b := range o.Bytes {
		f.part = append(f.part, b...)
	}
	f.dec.Version = o.Version
	at := 0
	for at < len(f.part) {
		p, n, err := f.dec.Decode(f.part[at:])
		if err != nil { // impossible; continue with the next write that begins a packet
			f.synced, at = false, len(f.part)
			break
		}
		if n == 0 {
			break
		}
		e := &event{at: now, sent: true, packet: p, raw: f.part[at : at+n]}
		if x, ok := p.(*packet.Publish); ok && x.Topic == "" && x.HasTopicAlias {
			e.topic = o.Alias(x.TopicAlias)
		}
		at += n
		if t.matchesTopic(topicsOf(p, e.topic)...) {
			t.emitLocked(now, func() []byte { return t.show(f, e) })
		}
	}
	f.part = append(f.part[:0], f.part[at:]...)
	if len(f.part) == 0 && cap(f.part) > 64<<10 {
		f.part = nil
	}
}

func (t *tracer) closed(now time.Time, c *hook.Client, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.flows[c]; f != nil {
		t.emitLocked(now, func() []byte { return t.writer.closed(f, now, err) })
		delete(t.flows, c)
	}
}

func (t *tracer) dropped(now time.Time, key mqtt.SessionKey, m *mqtt.Message, r mqtt.DropReason) {
	if t.address.IsValid() || !t.matchesKey(key) || !t.matchesTopic(m.Topic) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.emitLocked(now, func() []byte {
		return t.writer.note(now, clientName(nil, key), fmt.Sprintf("DROP topic=%q reason=%q", m.Topic, r))
	})
}

func (t *tracer) refused(c *hook.Client, r *Refusal) {
	if !t.matchesClient(c, r.Key) || t.topic != "" && !t.matchesTopic(r.Topic) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.emitLocked(r.At, func() []byte {
		return t.writer.note(r.At, clientName(c, r.Key), fmt.Sprintf("REFUSED %s topic=%q code=%q: %s", r.What, r.Topic, r.Answer, r.Reason))
	})
}

func (t *tracer) called(c *hook.Client, call hook.Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := call.Began.Add(call.Took)
	t.emitLocked(at, func() []byte { return t.writer.note(at, clientName(c, c.Key), describeCall(&call)) })
}

// emitLocked writes one event to the output, or ends the trace if there were too many.
func (t *tracer) emitLocked(now time.Time, make func() []byte) {
	if t.ended {
		return
	}
	if now.Sub(t.since) >= t.interval {
		t.since, t.seen = now, 0
	}
	t.seen++
	if t.seen > t.events {
		t.end(fmt.Errorf("trace stopped: more than %d events in %s; raise --rate-max or select fewer clients or topics", t.events, t.interval))
		return
	}
	p := make()
	if p == nil {
		return
	}
	select {
	case t.out <- p:
	default:
		t.end(fmt.Errorf("trace stopped: %d events are queued because the output is too slow", maxQueued))
	}
}

func (t *tracer) stop(why error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end(why)
}

func (t *tracer) end(why error) {
	if !t.ended {
		t.ended, t.reason, t.flows = true, why, nil
		close(t.done)
	}
}
