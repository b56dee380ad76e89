package goroutine

import (
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/beat"
)

// Sizes of read buffers, in bytes.
const (
	smallRead = 512 // held while waiting
	firstRead = 4 << 10
	nextRead  = 16 << 10
	largeRead = 64 << 10
)

// readSizes are the capacities of reused buffers.
var readSizes = [...]int{smallRead, firstRead, nextRead, largeRead}

// pools hold unused buffers of each size, as pointers to their first bytes: storing a slice would
// allocate. Safe for concurrent use.
type pools [len(readSizes)]sync.Pool

// get returns an empty buffer of at least size bytes of capacity.
func (p *pools) get(size int) []byte {
	for i, c := range readSizes {
		if size > c {
			continue
		}
		if first, ok := p[i].Get().(*byte); ok {
			return unsafe.Slice(first, c)[:0]
		}
		return make([]byte, 0, c)
	}
	return make([]byte, 0, size)
}

// put takes back a buffer of get. It accepts nil.
func (p *pools) put(b []byte) {
	if i := slices.Index(readSizes[:], cap(b)); i >= 0 {
		p[i].Put(unsafe.SliceData(b))
	}
}

// inbuf holds bytes that were read and not consumed: p[r:]. Its size follows the bytes received, never
// a length that the peer announces. Owned by the reader.
type inbuf struct {
	p    []byte
	r    int
	next int // size of the next buffer, larger while reads fill it

	arrived int   // bytes since shrink
	shrunk  int64 // beat.Stamp of that
}

// bytes returns the unconsumed bytes. They are valid until the next call.
func (b *inbuf) bytes() []byte { return b.p[b.r:] }

// room returns free space for reading, at least a quarter of the buffer and at most largeRead. A
// full buffer at least doubles.
func (b *inbuf) room(pools *pools) []byte {
	switch {
	case b.p == nil:
		b.p = pools.get(b.next)
	case cap(b.p)-len(b.p) >= cap(b.p)/4:
	case b.r >= cap(b.p)/4:
		b.p = b.p[:copy(b.p, b.p[b.r:])]
		b.r = 0
	default:
		b.move(pools, pools.get(2*cap(b.p)))
	}
	return b.p[len(b.p):min(cap(b.p), len(b.p)+largeRead)]
}

// move moves the bytes to another buffer.
func (b *inbuf) move(pools *pools, to []byte) {
	to = append(to, b.p[b.r:]...)
	pools.put(b.p)
	b.p, b.r = to, 0
}

// added appends the n bytes that were read into room.
func (b *inbuf) added(n int) {
	b.p, b.arrived = b.p[:len(b.p)+n], b.arrived+n
	if len(b.p) == cap(b.p) {
		b.next = min(2*cap(b.p), largeRead)
	} else if len(b.p) <= cap(b.p)/4 {
		b.next = smallRead
	}
}

// consume removes the first n bytes.
func (b *inbuf) consume(pools *pools, n int) {
	if n < 0 || n > len(b.p)-b.r {
		panic("engine: handler consumed more than it was given")
	}
	b.r += n
	if b.r == len(b.p) {
		b.release(pools)
	} else if left := len(b.p) - b.r; n > 0 && cap(b.p) > 4*largeRead && left <= cap(b.p)/4 {
		b.move(pools, pools.get(2*left)) // input may be parked for long behind a large packet
	}
}

// busyGap is the longest time between two arrivals of input at a busy connection.
const busyGap = 2 * time.Millisecond

// shrink replaces a mostly empty buffer by a smaller one. It is called when there is no more input,
// so that an idle connection uses little memory. A busy one waits with room for as much as it has just
// received, up to most bytes, or its handler would get each TLS record in pieces.
func (b *inbuf) shrink(pools *pools, now time.Time, most int) {
	b.next = smallRead
	if beat.Stamp(now)-b.shrunk < int64(busyGap) {
		b.next = min(max(smallRead, b.arrived+1), most)
	}
	b.arrived, b.shrunk = 0, beat.Stamp(now)
	if used := len(b.p) - b.r; used == 0 {
		b.release(pools)
	} else if 8*used < cap(b.p) {
		b.move(pools, pools.get(2*used))
	}
}

// release discards all bytes and frees the buffer.
func (b *inbuf) release(pools *pools) {
	if b.p != nil {
		pools.put(b.p)
		b.p, b.r = nil, 0
	}
}
