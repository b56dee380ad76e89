package listener

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/lunemq/lunemq/broker/limits/timeslice"
	"github.com/lunemq/lunemq/broker/transport/engine"
)

// wsConn is the byte stream within a WebSocket connection. One goroutine may call Read, Close and
// CloseWrite, another one Write. It holds no buffer while idle, and has no SyscallConn, because the
// socket carries frames.
//
// Spec: RFC 6455; MQTT 5.0 §6.
type wsConn struct {
	net.Conn
	in      frames
	framing framing
	rest    []byte // received with the handshake
	ended   error  // result of Read from now on

	closing atomic.Bool // a Close frame was sent, after which nothing may be sent

	mu      sync.Mutex // guards what follows
	pong    []byte     // payload of the next Pong frame, if due
	due     bool
	ponging bool // sendPongs runs
}

// closeTimeout is the time in which the peer must accept a Close frame.
const closeTimeout = time.Second

// newWSConn returns the stream within c. rest holds bytes that were read from c before.
func newWSConn(c net.Conn, rest []byte, maxFrame int64, turns *timeslice.Group) *wsConn {
	w := &wsConn{Conn: c, rest: rest, framing: framing{turns: turns}}
	w.in = frames{max: maxFrame, control: w.control}
	return w
}

// Read returns payload bytes of one or several frames. It returns io.EOF after the peer's Close frame, and a
// *closeError if the peer violates the protocol.
func (w *wsConn) Read(p []byte) (int, error) {
	for w.ended == nil && len(p) > 0 {
		n, err := w.readRaw(p)
		m, wrong := w.in.decode(p[:n])
		w.framing.add(frameByteCost*(n-m) - m)
		switch {
		case wrong != nil:
			w.ended = wrong
			if r, ok := errors.AsType[*closeError](wrong); ok {
				w.sendClose(r.code, r.text)
				w.discard()
			}
		case err != nil && m == 0:
			return 0, err // possibly a deadline: the next Read continues
		}
		if m > 0 {
			return m, nil
		}
	}
	return 0, w.ended
}

// discard reads until the peer closes, so that the peer receives the Close frame. If a socket is
// closed with unread input, the system discards what was sent.
func (w *wsConn) discard() {
	if half, ok := w.Conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = w.Conn.SetReadDeadline(time.Now().Add(closeTimeout))
	p := outFrames.Get().(*[]byte)
	defer outFrames.Put(p)
	engine.Discard(w.Conn, (*p)[:cap(*p)])
}

// readRaw returns the bytes that came with the handshake, then those of the network.
func (w *wsConn) readRaw(p []byte) (int, error) {
	if len(w.rest) > 0 {
		n := copy(p, w.rest)
		w.rest = w.rest[n:]
		if len(w.rest) == 0 {
			w.rest = nil
		}
		return n, nil
	}
	return w.Conn.Read(p)
}

// control responds to a control frame. Called by Read.
func (w *wsConn) control(op ws.OpCode, p []byte) error {
	switch op {
	case ws.OpPing:
		w.queuePong(p)
	case ws.OpClose:
		code, reason := ws.ParseCloseFrameData(p)
		if len(p) == 0 {
			code = ws.StatusNormalClosure
		} else if ws.CheckCloseFrameData(code, reason) != nil {
			code = ws.StatusProtocolError
		}
		w.sendClose(code, "")
		return io.EOF
	}
	return nil
}

// queuePong queues a Pong frame without waiting for a peer that reads slowly. Only the last of
// several Pings needs a response.
func (w *wsConn) queuePong(p []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pong, w.due = append(w.pong[:0], p...), true
	if !w.ponging {
		w.ponging = true
		go w.sendPongs()
	}
}

// sendPongs sends queued Pong frames and returns when there are none. Closing the connection ends
// its wait for a slow peer.
func (w *wsConn) sendPongs() {
	for {
		w.mu.Lock()
		if !w.due || w.closing.Load() {
			w.ponging, w.pong = false, nil
			w.mu.Unlock()
			return
		}
		frame := appendFrame(nil, ws.OpPong, w.pong)
		w.due = false
		w.mu.Unlock()
		_, _ = w.Conn.Write(frame)
	}
}

// appendFrame appends an unmasked frame, which is how servers send.
func appendFrame(b []byte, op ws.OpCode, p []byte) []byte {
	b = append(b, 0x80|byte(op))
	switch n := len(p); {
	case n < 126:
		b = append(b, byte(n))
	case n <= 0xffff:
		b = binary.BigEndian.AppendUint16(append(b, 126), uint16(n))
	default:
		b = binary.BigEndian.AppendUint64(append(b, 127), uint64(n))
	}
	return append(b, p...)
}

// outFrames holds buffers for outgoing frames.
var outFrames = sync.Pool{New: func() any { b := make([]byte, 0, 4<<10); return &b }}

// maxOutFrame is the capacity in bytes up to which buffers are reused.
const maxOutFrame = 64 << 10

// Write sends p as one binary frame.
func (w *wsConn) Write(p []byte) (int, error) {
	if w.closing.Load() {
		return 0, net.ErrClosed
	}
	b := outFrames.Get().(*[]byte)
	*b = appendFrame((*b)[:0], ws.OpBinary, p)
	n, err := w.Conn.Write(*b)
	sent := max(0, n-(len(*b)-len(p)))
	if cap(*b) <= maxOutFrame {
		outFrames.Put(b)
	}
	return sent, err
}

// sendClose sends a Close frame unless one was sent already.
func (w *wsConn) sendClose(code ws.StatusCode, text string) {
	if w.closing.Swap(true) {
		return
	}
	body := append(binary.BigEndian.AppendUint16(nil, uint16(code)), text...)
	_ = w.Conn.SetWriteDeadline(time.Now().Add(closeTimeout))
	_, _ = w.Conn.Write(appendFrame(nil, ws.OpClose, body[:min(len(body), ws.MaxControlFramePayloadSize)]))
}

// CloseWrite sends a Close frame. Read returns io.EOF when the peer has answered it. Until then the
// socket stays open in both directions.
//
// Spec: RFC 6455 §7.1.1.
func (w *wsConn) CloseWrite() error {
	w.sendClose(ws.StatusNormalClosure, "")
	return nil
}
