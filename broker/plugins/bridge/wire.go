package bridge

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// wire is the connection to one broker. One goroutine at a time calls next, any may call send. send
// does not wait for the peer, so that two brokers which both wait for the bridge to read cannot
// block each other. Queued output is limited by room and relay.limitAnswers.
type wire struct {
	nc  net.Conn
	dec packet.Decoder
	in  []byte // received; in[decoded:filled] is not decoded yet
	// decoded and filled are positions in in.
	decoded, filled int
	lastRead        instant
	reason          atomic.Uint32 // a reason code, see setReason
	// maxPacket is the size in bytes above which next does not keep a packet in memory; 0 = any size.
	maxPacket int
	maxQueued int   // bytes of output, see room
	kept      int   // bytes above which a buffer is freed after its use
	skipped   bool  // the last PUBLISH was above maxPacket, and lacks its properties and payload
	invalid   error // why the last PUBLISH lacks its properties; nil = it has them
	proved    bool  // see proveBrokerID
	hasWill   bool  // the peer must publish the will however the connection ends
	// admit, if set, is called once before next reads or decodes a packet of more than maxHeader bytes.
	admit func(size int) error

	mu        sync.Mutex
	out       []byte // to be written
	answers   int    // packets in out other than PUBLISH
	spare     []byte
	writing   atomic.Bool   // flush has output
	wake      chan struct{} // out is not empty; capacity 1
	written   chan struct{} // out was written; capacity 1
	lastWrite instant
	lastPing  instant
	closeBy   atomic.Pointer[time.Time] // see hurry
}

// Limits of a wire.
const (
	writeTimeout    = 30 * time.Second
	answerTimeout   = 10 * time.Second // for CONNACK, SUBACK and the TLS handshake
	maxKeptBuffer   = 256 << 10        // see wire.kept
	maxTenantBuffer = 16 << 10         // replaces it for a tenant, whose bridges are charged only for what they are working on
)

func newWire(nc net.Conn, v mqtt.Version) *wire {
	w := &wire{nc: nc, dec: packet.Decoder{Version: v}, in: make([]byte, 4096), wake: make(chan struct{}, 1),
		written: make(chan struct{}, 1), maxQueued: maxBytes / 2, kept: maxKeptBuffer}
	w.lastRead.set()
	w.lastPing.set()
	return w
}

// instant is a time of the monotonic clock, which a change of the system time does not affect. Safe for concurrent use.
type instant struct{ sinceEpoch atomic.Int64 }

var epoch = time.Now()

func (i *instant) set() { i.sinceEpoch.Store(int64(time.Since(epoch))) }

func (i *instant) since() time.Duration {
	return time.Since(epoch) - time.Duration(i.sinceEpoch.Load())
}

// next returns the next packet. It is valid until the next call.
func (w *wire) next() (packet.Packet, error) {
	admit := w.admit
	for w.skipped, w.invalid = false, nil; ; {
		if head := w.in[w.decoded:w.filled]; w.maxPacket > 0 && len(head) >= maxHeader && packet.Length(head) > w.maxSize(head[0]) {
			return w.skip(head)
		}
		if head := w.in[w.decoded:w.filled]; admit != nil && len(head) >= maxHeader && packet.Length(head) > maxHeader {
			if err := admit(packet.Length(head)); err != nil {
				return nil, err
			}
			admit = nil
		}
		p, n, err := w.decode(w.in[w.decoded:w.filled])
		if err != nil {
			p, n = w.withoutProperties(w.in[w.decoded:w.filled])
			w.invalid = err
		}
		if err != nil && n == 0 {
			return nil, err
		}
		if n > 0 {
			w.decoded += n
			return p, nil
		}
		w.filled = copy(w.in, w.in[w.decoded:w.filled])
		w.decoded = 0
		w.dec.Release()
		if needed := max(packet.Length(w.in[:w.filled]), w.kept); w.filled == len(w.in) || len(w.in) > needed {
			resized := make([]byte, min(2*len(w.in), needed))
			copy(resized, w.in[:w.filled])
			w.in = resized
		}
		if n, err = w.nc.Read(w.in[w.filled:]); n == 0 && err != nil {
			return nil, withoutSource(err)
		}
		w.filled += n
		w.lastRead.set()
	}
}

// maxSize returns maxPacket for the packet with this first byte. The properties of an acknowledgement need six times their size.
func (w *wire) maxSize(first byte) int {
	if packet.Type(first>>4) == packet.TypePublish {
		return w.maxPacket
	}
	return maxHeader
}

// decode is Decoder.Decode, but permits any error code in PUBACK and PUBREC. Mosquitto answers a message above its
// message_size_limit with "packet too large", which MQTT 5.0 §3.4.2.1 does not list. As a protocol error, that would end
// every connection at the same message.
func (w *wire) decode(in []byte) (packet.Packet, int, error) {
	if w.dec.Version != mqtt.V5 || len(in) == 0 || packet.Type(in[0]>>4) != packet.TypePuback && packet.Type(in[0]>>4) != packet.TypePubrec {
		return w.dec.Decode(in)
	}
	length, k := binary.Uvarint(in[1:])
	at := 1 + k + 2 // behind the packet identifier
	if k <= 0 || length < 3 || at >= len(in) || !mqtt.ReasonCode(in[at]).IsError() {
		return w.dec.Decode(in)
	}
	code := mqtt.ReasonCode(in[at])
	in[at] = byte(mqtt.UnspecifiedError)
	p, n, err := w.dec.Decode(in)
	in[at] = byte(code)
	switch p := p.(type) {
	case *packet.Puback:
		p.Code = code
	case *packet.Pubrec:
		p.Code = code
	}
	return p, n, err
}

// maxHeader is the largest size of a PUBLISH up to its packet identifier, in bytes.
const maxHeader = 5 + 2 + 65535 + 2

// withoutProperties decodes a complete PUBLISH without its properties, or returns 0 bytes. Brokers pass on properties that they have not
// checked, such as a Response Topic with a wildcard. As a protocol error, that would end every connection at the same message.
func (w *wire) withoutProperties(in []byte) (packet.Packet, int) {
	length, k := binary.Uvarint(in[1:])
	if w.dec.Version != mqtt.V5 || packet.Type(in[0]>>4) != packet.TypePublish || k <= 0 || length < 2 || length > uint64(len(in)-1-k) {
		return nil, 0
	}
	body := in[1+k:][:length]
	at := 2 + int(binary.BigEndian.Uint16(body))
	if in[0]>>1&3 > 0 {
		at += 2 // the packet identifier
	}
	size, n := binary.Uvarint(body[min(at, len(body)):])
	if n <= 0 || size > uint64(len(body)-at-n) {
		return nil, 0
	}
	rest := slices.Concat(body[:at], []byte{0}, body[at+n+int(size):])
	p, _, err := w.dec.Decode(append(binary.AppendUvarint(in[:1:1], uint64(len(rest))), rest...))
	if err != nil {
		return nil, 0
	}
	return p, 1 + k + len(body)
}

// skip discards the packet that begins with head, which has at least maxHeader bytes. It returns a
// PUBLISH without properties and payload, so that it can be acknowledged, or an error for other types.
func (w *wire) skip(head []byte) (packet.Packet, error) {
	size := packet.Length(head)
	if typ := packet.Type(head[0] >> 4); typ != packet.TypePublish {
		return nil, mqtt.Errorf("bridge: receive", mqtt.PacketTooLarge, "%s of %d bytes exceeds the limit of %d", typ, size, maxHeader)
	}
	_, k := binary.Uvarint(head[1:])
	body := head[1+k:]
	end := 2 + int(binary.BigEndian.Uint16(body))
	p := &packet.Publish{QoS: mqtt.QoS(head[0] >> 1 & 3), Topic: string(body[2:end])}
	if p.QoS > mqtt.AtMostOnce {
		p.PacketID = binary.BigEndian.Uint16(body[end:])
	}
	w.decoded += min(size, len(head))
	for left := size - len(head); left > 0; {
		n, err := w.nc.Read(w.in[:min(left, len(w.in))])
		left -= n
		if n == 0 && err != nil {
			return nil, withoutSource(err)
		}
		w.lastRead.set()
	}
	w.skipped = true
	checked, _, err := w.dec.Decode(p.Append(nil, w.dec.Version))
	return checked, err
}

// send queues a packet.
func (w *wire) send(p packet.Packet) {
	w.mu.Lock()
	w.out = p.Append(w.out, w.dec.Version)
	if p.Type() != packet.TypePublish {
		w.answers++
	}
	w.mu.Unlock()
	signal(w.wake)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// room reports whether another message may be queued.
func (w *wire) room() bool { return w.queued() < w.maxQueued }

// queued returns the bytes of output that flush has yet to take.
func (w *wire) queued() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.out)
}

// flushed reports whether all output has been written.
func (w *wire) flushed() bool { return w.queued() == 0 && !w.writing.Load() }

// maxAnswers is more acknowledgements than can be pending in both directions, if the remote broker waits for them before it uses a
// packet identifier again.
const maxAnswers = 4 << 16

// queuedAnswers returns the number of queued packets other than PUBLISH. w may be nil.
func (w *wire) queuedAnswers() int {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.answers
}

// write writes queued packets until stop is closed, and then the rest.
func (w *wire) write(stop <-chan struct{}) error {
	for last := false; ; {
		select {
		case <-w.wake:
		case <-stop:
			last = true
		}
		if err := w.flush(); err != nil || last {
			return err
		}
	}
}

func (w *wire) flush() error {
	w.mu.Lock()
	p := w.out
	w.writing.Store(len(p) > 0)
	w.out, w.spare, w.answers = w.spare[:0], nil, 0
	w.mu.Unlock()
	if len(p) > 0 {
		for part := range slices.Chunk(p, maxKeptBuffer) { // so that a slow network is no timeout
			_ = w.nc.SetWriteDeadline(time.Now().Add(writeTimeout))
			if w.closeBy.Load() != nil {
				w.hurry()
			}
			if _, err := w.nc.Write(part); err != nil {
				return withoutSource(err)
			}
			w.lastWrite.set()
		}
		defer signal(w.written)
	}
	w.writing.Store(false)
	if cap(p) <= w.kept {
		w.mu.Lock()
		w.spare = p[:0]
		w.mu.Unlock()
	}
	return nil
}

// hurry leaves a second from its first call for writing the remaining output, before the connection is closed.
func (w *wire) hurry() {
	w.closeBy.CompareAndSwap(nil, new(time.Now().Add(time.Second)))
	_ = w.nc.SetWriteDeadline(*w.closeBy.Load())
}

// withoutSource removes the local port from an error. The port differs each time, and repeated
// errors are logged once.
func withoutSource(err error) error {
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		plain := *op
		plain.Source = nil
		return &plain
	}
	return err
}

// refusal is a CONNACK with an error code.
type refusal struct {
	code mqtt.ReasonCode
	text string
}

// Error implements error.
func (r *refusal) Error() string {
	if r.text != "" {
		return fmt.Sprintf("bridge: refused: %s: %s", r.code, r.text)
	}
	return "bridge: refused: " + r.code.String()
}

// connect sends CONNECT and waits for CONNACK.
func (w *wire) connect(p *packet.Connect) (*packet.Connack, error) {
	w.send(p)
	if err := w.flush(); err != nil {
		return nil, err
	}
	_ = w.nc.SetReadDeadline(time.Now().Add(answerTimeout))
	defer func() { _ = w.nc.SetReadDeadline(time.Time{}) }()
	answer, err := w.next()
	if err != nil {
		return nil, fmt.Errorf("bridge: no answer to CONNECT: %w", err)
	}
	switch ack, ok := answer.(*packet.Connack); {
	case !ok:
		return nil, errors.New("bridge: expected CONNACK, got " + answer.Type().String())
	case ack.Code.IsError():
		return nil, &refusal{ack.Code, logs.Shorten(ack.ReasonString, maxReason)}
	case p.CleanStart && ack.SessionPresent: // [MQTT-3.2.2-4]
		return nil, errors.New("bridge: CONNACK reports a session although CONNECT asked for a clean start")
	default:
		return ack, nil
	}
}

// setReason sets the reason code of disconnect after a protocol error.
func (w *wire) setReason(err error) {
	if e := (*mqtt.Error)(nil); errors.As(err, &e) {
		w.reason.Store(uint32(e.Code))
	}
}

// closeTimeout replaces the five seconds for which crypto/tls tries to send its last alert.
const closeTimeout = 200 * time.Millisecond

// disconnect sends DISCONNECT and closes the connection. No other goroutine may use it any more.
func (w *wire) disconnect() {
	defer func() {
		cut := time.AfterFunc(closeTimeout, func() { _ = w.nc.SetWriteDeadline(time.Now()) })
		defer cut.Stop()
		_ = w.nc.Close()
	}()
	if w.hasWill { // most brokers would discard it after a DISCONNECT
		return
	}
	_ = w.nc.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = w.nc.Write((&packet.Disconnect{Code: mqtt.ReasonCode(w.reason.Load())}).Append(nil, w.dec.Version))
}
