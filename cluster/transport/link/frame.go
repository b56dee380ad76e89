package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Kind is the type of a frame.
type Kind byte

// The kinds of frames. Values are part of the protocol.
const (
	Publish0 Kind = iota + 1 // a message without a number
	Publish1                 // a message of the stream of QoS 1
	Publish2                 // a message of the stream of QoS 2
	Ack1                     // acknowledges the stream up to a number
	Ack2
	Open   // the first frame of each side: its marks and the bytes it takes
	Credit // so many bytes more
	Gossip
	Ownership
	ping
	pong
	bye // the reason for which the sender ends the link
	// Between machines, see package placement:
	Log      // of the stores of nodes
	Replicas // a report about replicas

	Burst // messages without numbers that differ only in their payloads

	Migration // of package migrator
	Call      // of package call

	// Channel names the mountpoint of the following messages, acknowledgements and credits. Their numbers need not be above
	// those of earlier frames.
	Channel

	Records // calls about shared records, see package records
	kinds
)

func (k Kind) String() string {
	if k == 0 || k >= kinds {
		return fmt.Sprintf("kind %d", byte(k))
	}
	return [...]string{"", "publish 0", "publish 1", "publish 2", "ack 1", "ack 2", "open", "credit", "gossip", "claim", "ping", "pong", "bye", "log", "copies", "run", "move", "call", "channel", "records"}[k]
}

// numbered reports whether frames of the kind have a number, and in which stream.
func (k Kind) numbered() (stream int, ok bool) {
	switch k {
	case Publish1, Ack1:
		return 0, true
	case Publish2, Ack2:
		return 1, true
	}
	return 0, false
}

// Frame is one frame as received. Body is valid until the next one is read.
type Frame struct {
	Kind Kind
	Seq  membership.Seq // of Publish1, Publish2, Ack1, Ack2
	Body []byte
}

// Bounds of batches and frames.
const (
	batchSize  = 256 << 10 // bytes that go into one write, unless one frame has more
	Copied     = 4 << 10   // payloads of so many bytes or more are written from where they are
	readSize   = 64 << 10
	largest    = 1 << 30 // the greatest length of a frame, whatever is configured
	headerRoom = 1 + binary.MaxVarintLen32 + binary.MaxVarintLen64
)

// Batch gathers frames for one write. Owned by the link that made it.
type Batch struct {
	parts  net.Buffers // what is complete, in order
	buf    []byte      // what follows
	size   int
	frames int
	last   [4]membership.Seq // of Publish1, Publish2, Ack1, Ack2 on this connection
}

// lastOf returns where the last number of a kind is kept.
func lastOf(last *[4]membership.Seq, k Kind) *membership.Seq {
	stream, _ := k.numbered()
	if k == Ack1 || k == Ack2 {
		stream += 2
	}
	return &last[stream]
}

// Room returns how many more bytes fit in this batch; 0 = it is full.
func (b *Batch) Room() int { return max(0, batchSize-b.size) }

// Add appends a frame without a number whose body is head and then payload. Long
// payloads are not copied: they must not change any more.
func (b *Batch) Add(k Kind, head, payload []byte) {
	if k == Channel {
		clear(b.last[:])
	}
	b.buf = append(b.buf, byte(k))
	b.body(0, false, head, payload)
}

// AddNumbered appends a frame with a number, which must be greater than the one of
// the frame of its kind before.
func (b *Batch) AddNumbered(k Kind, s membership.Seq, head, payload []byte) {
	last := lastOf(&b.last, k)
	delta := uint64(s - *last)
	*last = s
	b.buf = append(b.buf, byte(k))
	b.body(delta, true, head, payload)
}

func (b *Batch) body(delta uint64, numbered bool, head, payload []byte) {
	n, before := len(head)+len(payload), len(b.buf)-1
	if numbered {
		b.buf = binary.AppendUvarint(b.buf, uint64(n+uvarintLen(delta)))
		b.buf = binary.AppendUvarint(b.buf, delta)
	} else {
		b.buf = binary.AppendUvarint(b.buf, uint64(n))
	}
	b.buf = append(b.buf, head...)
	b.frames++
	if len(payload) < Copied {
		b.buf = append(b.buf, payload...)
		b.size += len(b.buf) - before
		return
	}
	b.size += len(b.buf) - before + len(payload)
	b.parts = append(b.parts, b.buf, payload)
	b.buf = b.buf[len(b.buf):] // the free capacity is used for the next frames
}

func uvarintLen(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// flush writes all and makes the batch empty.
func (b *Batch) flush(w io.Writer) error {
	if b.size == 0 {
		return nil
	}
	var err error
	if len(b.parts) == 0 {
		_, err = w.Write(b.buf)
		b.buf = b.buf[:0]
	} else {
		if len(b.buf) > 0 {
			b.parts = append(b.parts, b.buf)
		}
		parts := b.parts
		_, err = parts.WriteTo(w)
		clear(b.parts)
		b.parts, b.buf = b.parts[:0], nil
	}
	if cap(b.buf) > 2*batchSize {
		b.buf = nil
	}
	b.size, b.frames = 0, 0
	return err
}

// errFrame: the peer violates the protocol.
var errFrame = errors.New("link: malformed frame")

// reader splits a connection's bytes into frames.
type reader struct {
	from  io.Reader
	limit int
	buf   []byte
	start int // of the unread bytes
	last  [4]membership.Seq
}

func newReader(from io.Reader, limit int) *reader {
	return &reader{from: from, limit: min(limit, largest)}
}

// waits reports whether a whole frame lies in memory.
func (r *reader) waits() bool {
	_, _, whole, _ := r.peek()
	return whole
}

// peek looks at the next frame: where its body begins and ends.
func (r *reader) peek() (body, end int, whole bool, err error) {
	p := r.buf[r.start:]
	if len(p) == 0 {
		return 0, 0, false, nil
	}
	if k := Kind(p[0]); k == 0 || k >= kinds {
		return 0, 0, false, fmt.Errorf("%w: %v", errFrame, k)
	}
	n, used := binary.Uvarint(p[1:])
	switch {
	case used < 0 || used > binary.MaxVarintLen32 || n > uint64(r.limit):
		return 0, 0, false, fmt.Errorf("%w: %v of %d bytes, more than %d", errFrame, Kind(p[0]), n, r.limit)
	case used == 0 && len(p) > binary.MaxVarintLen32:
		return 0, 0, false, fmt.Errorf("%w: the length of %v", errFrame, Kind(p[0]))
	case used == 0:
		return 0, 0, false, nil
	}
	body = r.start + 1 + used
	end = body + int(n)
	return body, end, end <= len(r.buf), nil
}

// next returns the next frame.
func (r *reader) next() (f Frame, err error) {
	for {
		body, end, whole, err := r.peek()
		if err != nil {
			return f, err
		}
		if !whole {
			if err := r.fill(); err != nil {
				return f, err
			}
			continue
		}
		f = Frame{Kind: Kind(r.buf[r.start]), Body: r.buf[body:end:end]}
		r.start = end
		if f.Kind == Channel {
			clear(r.last[:])
		}
		if _, ok := f.Kind.numbered(); ok {
			last := lastOf(&r.last, f.Kind)
			delta, used := binary.Uvarint(f.Body)
			if used <= 0 || delta == 0 || uint64(*last)+delta < delta {
				return f, fmt.Errorf("%w: the number of %v", errFrame, f.Kind)
			}
			*last += membership.Seq(delta)
			f.Seq, f.Body = *last, f.Body[used:]
		}
		return f, nil
	}
}

// fill appends the next bytes of the connection. The buffer grows with the received bytes, not with an
// announced length.
func (r *reader) fill() error {
	switch rest, free := len(r.buf)-r.start, cap(r.buf)-len(r.buf); {
	case rest == 0 && cap(r.buf) > 4*readSize: // a large frame has passed
		r.buf, r.start = make([]byte, 0, readSize), 0
	case r.start > 0 && (rest == 0 || free < readSize/4):
		r.buf, r.start = r.buf[:copy(r.buf, r.buf[r.start:])], 0
	case free == 0:
		r.buf = append(make([]byte, 0, max(readSize, 2*cap(r.buf))), r.buf...)
	}
	for empty := 0; ; {
		n, err := r.from.Read(r.buf[len(r.buf):cap(r.buf)])
		r.buf = r.buf[:len(r.buf)+n]
		switch {
		case n > 0:
			return nil
		case err != nil:
			return err
		}
		empty++
		if empty == 100 {
			return io.ErrNoProgress
		}
	}
}
