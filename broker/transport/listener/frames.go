package listener

import (
	"encoding/binary"
	"time"

	"github.com/gobwas/ws"
)

// frames decodes WebSocket frames as a server receives them. It buffers no payload: decode moves it
// to the front of the slice in which it arrived. Owned by the connection's reader.
//
// Spec: RFC 6455 §5.
type frames struct {
	max     int64                              // longest payload of a frame, in bytes
	control func(op ws.OpCode, p []byte) error // called for each control frame; p is valid during the call

	head      [ws.MaxHeaderSize]byte
	headLen   int // bytes in head
	inPayload bool
	final     bool
	open      bool // within a fragmented message
	op        ws.OpCode
	remaining int64 // payload bytes of the frame still to come
	mask      [4]byte
	at        int    // position in mask
	pending   []byte // payload of a control frame so far, at most 125 bytes

	empty    int32 // frames without data, less those with data, in the second below
	controls int32 // the same for pings and pongs, which data does not offset
	second   int64 // Unix time
}

// maxEmpty limits frames.empty and controls together. The limits of a client apply to its MQTT packets, so other frames would cost processor time freely.
const maxEmpty = 1000

// flooded counts a frame, and reports whether too many carry no data.
func (f *frames) flooded(h *ws.Header) bool {
	if !h.OpCode.IsControl() && h.Length > 0 {
		f.empty = max(0, f.empty-1) // some clients end each message with an empty frame
		return false
	}
	if now := time.Now().Unix(); now != f.second {
		f.empty, f.controls, f.second = 0, 0, now
	}
	if h.OpCode.IsControl() {
		f.controls++
	} else {
		f.empty++
	}
	return f.empty+f.controls > maxEmpty
}

// closeError is the code and text of the Close frame for a protocol error.
type closeError struct {
	code ws.StatusCode
	text string
}

// Error implements error.
func (r *closeError) Error() string { return "websocket: " + r.text }

// headerSize returns the length of the current header, as far as it is known.
func (f *frames) headerSize() int {
	if f.headLen < 2 {
		return 2
	}
	n := 2
	switch f.head[1] & 0x7f {
	case 126:
		n += 2
	case 127:
		n += 8
	}
	if f.head[1]&0x80 != 0 {
		n += 4
	}
	return n
}

// decode takes received bytes in any portions. It leaves their payload in p[:n], unmasked, and calls control
// for each control frame. Payload before a control frame may not have been delivered at that moment. After an
// error, p[:n] is valid and decode must not be called again. The error is a *closeError or comes from
// control.
func (f *frames) decode(p []byte) (n int, err error) {
	rest := p
	for len(rest) > 0 {
		if !f.inPayload {
			k := copy(f.head[f.headLen:f.headerSize()], rest)
			f.headLen += k
			rest = rest[k:]
			if f.headLen < f.headerSize() {
				continue
			}
			if err := f.startPayload(); err != nil {
				return n, err
			}
		}
		part := rest[:min(f.remaining, int64(len(rest)))]
		rest = rest[len(part):]
		f.remaining -= int64(len(part))
		ws.Cipher(part, f.mask, f.at)
		f.at = (f.at + len(part)) & 3
		if f.op.IsControl() {
			f.pending = append(f.pending, part...)
		} else {
			n += copy(p[n:], part)
		}
		if f.remaining == 0 {
			if err := f.endFrame(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

// startPayload checks a complete header and prepares for its payload.
func (f *frames) startPayload() error {
	size := f.headerSize()
	h := ws.Header{Fin: f.head[0]&0x80 != 0, Rsv: f.head[0] >> 4 & 7, OpCode: ws.OpCode(f.head[0] & 15),
		Masked: f.head[1]&0x80 != 0}
	switch l := f.head[1] & 0x7f; l {
	case 126:
		h.Length = int64(binary.BigEndian.Uint16(f.head[2:]))
	case 127:
		h.Length = int64(binary.BigEndian.Uint64(f.head[2:]))
	default:
		h.Length = int64(l)
	}
	state := ws.StateServerSide
	if f.open {
		state = state.Set(ws.StateFragmented)
	}
	err := ws.CheckHeader(h, state)
	switch {
	case h.Length < 0:
		return &closeError{ws.StatusProtocolError, ws.ErrHeaderLengthMSB.Error()}
	case err != nil:
		return &closeError{ws.StatusProtocolError, err.Error()}
	case h.OpCode == ws.OpText: // [MQTT-6.0.0-1]
		return &closeError{ws.StatusUnsupportedData, "text frame received; MQTT uses binary frames"}
	case h.Length > f.max:
		return &closeError{ws.StatusMessageTooBig, "frame exceeds max_ws_frame_size"}
	case f.flooded(&h):
		return &closeError{ws.StatusPolicyViolation, "too many pings, pongs or empty frames in one second"}
	}
	f.inPayload, f.headLen, f.final, f.op, f.remaining, f.at = true, 0, h.Fin, h.OpCode, h.Length, 0
	copy(f.mask[:], f.head[size-4:size])
	return nil
}

// endFrame finishes a frame.
func (f *frames) endFrame() error {
	f.inPayload = false
	if !f.op.IsControl() {
		f.open = !f.final
		return nil
	}
	err := f.control(f.op, f.pending)
	f.pending = nil
	return err
}
