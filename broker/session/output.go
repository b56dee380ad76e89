package session

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Output holds encoded packets that are not written yet: bytes of its own, and payloads between
// them that all receivers of a message share. A large message to many slow clients is therefore in
// memory once. Owned by the machine that it is lent to; the zero value and nil are empty.
type Output struct {
	own   []byte
	taken int     // bytes of own that were already written
	refs  *shared // nil: no payload is left
}

// shared are the payloads of an output in their order.
type shared struct {
	list    []reference
	size    int // bytes of all of them that are not written yet
	written int // bytes of the first one that were already written
}

// reference is a shared payload that follows own[:at] and all earlier references.
type reference struct {
	at int
	p  []byte
}

// referenceBytes is the size of a reference.
const referenceBytes = 32

// The topic name, properties and payload of a message are referenced if they have shareFrom bytes together, except for those below
// leastShared. Copying less is cheaper than separate segments.
const (
	shareFrom   = 4 << 10
	leastShared = 256
	mostCopied  = 8 << 10 // see Machine.refersTo
)

// NewOutput returns an output with a capacity of n bytes.
func NewOutput(n int) *Output { return &Output{own: make([]byte, 0, n)} }

// Cap returns how many bytes of memory it takes. Of shared payloads, only the references count.
func (o *Output) Cap() int {
	switch {
	case o == nil:
		return 0
	case o.refs == nil:
		return cap(o.own)
	}
	return cap(o.own) + cap(o.refs.list)*referenceBytes
}

// pending returns the number of bytes that are not written yet.
func (o *Output) pending() int {
	switch {
	case o == nil:
		return 0
	case o.refs == nil:
		return len(o.own) - o.taken
	}
	return len(o.own) - o.taken + o.refs.size
}

// add appends bytes that do not change any more.
func (o *Output) add(p []byte) {
	if len(p) < leastShared {
		o.own = append(o.own, p...)
	} else {
		o.insert(len(o.own), p)
	}
}

// insert references such bytes at a position in own, which is behind all earlier references.
func (o *Output) insert(at int, p []byte) {
	if o.refs == nil {
		o.refs = new(shared)
	}
	o.refs.list = append(o.refs.list, reference{at, p})
	o.refs.size += len(p)
}

// addPublish appends a packet whose parts do not change any more.
func (o *Output) addPublish(p *packet.Publish, v mqtt.Version) {
	if len(p.Topic) < leastShared {
		o.own = p.AppendHeader(o.own, v)
	} else if header, topic, at := p.AppendAroundTopic(o.own, v); topic != nil {
		o.own = header
		o.insert(at, topic)
	}
	if v == mqtt.V5 {
		o.add(p.Properties)
	}
	o.add(p.Payload)
}

// first returns the bytes that come first, up to the next boundary between own and shared ones.
func (o *Output) first() []byte {
	switch {
	case o == nil:
		return nil
	case o.refs == nil:
		return o.own[o.taken:]
	}
	r := &o.refs.list[0]
	if r.at == o.taken {
		return r.p[o.refs.written:]
	}
	return o.own[o.taken:r.at]
}

// segments appends all bytes in their order to list, until it is full.
func (o *Output) segments(list [][]byte) [][]byte {
	if o == nil {
		return list
	}
	at := o.taken
	if o.refs != nil {
		written := o.refs.written
		for _, r := range o.refs.list {
			if len(list)+2 > cap(list) {
				return list
			}
			if at < r.at {
				list = append(list, o.own[at:r.at])
			}
			list, at, written = append(list, r.p[written:]), r.at, 0
		}
	}
	if at < len(o.own) && len(list) < cap(list) {
		list = append(list, o.own[at:])
	}
	return list
}

// take removes n bytes that were written, and reports whether nothing is left.
func (o *Output) take(n int) (empty bool) {
	if o.refs == nil {
		o.taken += n
	} else {
		o.takeShared(n)
	}
	switch {
	case o.refs == nil && o.taken == len(o.own):
		o.own, o.taken = o.own[:0], 0
		return true
	case o.taken > len(o.own)/2:
		o.own = o.own[:copy(o.own, o.own[o.taken:])]
		if o.refs != nil {
			for i := range o.refs.list {
				o.refs.list[i].at -= o.taken
			}
		}
		o.taken = 0
	}
	return false
}

// takeShared is take while there are payloads.
func (o *Output) takeShared(n int) {
	gone := 0
	for n > 0 && gone < len(o.refs.list) {
		r := &o.refs.list[gone]
		own := min(n, r.at-o.taken)
		o.taken += own
		n -= own
		k := min(n, len(r.p)-o.refs.written)
		o.refs.written += k
		o.refs.size -= k
		n -= k
		if o.refs.written < len(r.p) {
			break
		}
		o.refs.written = 0
		gone++
	}
	o.taken += n
	left := copy(o.refs.list, o.refs.list[gone:])
	clear(o.refs.list[left:]) // let go of the payloads
	o.refs.list = o.refs.list[:left]
	if left == 0 {
		o.refs = nil
	}
}

// Output returns the first part of the output, up to the next boundary between own bytes and a shared
// payload. Valid until the next call of another method.
func (m *Machine) Output() []byte { return m.out.first() }

// Segments appends the output to list, as far as its capacity goes. Valid until the next call of
// another method.
func (m *Machine) Segments(list [][]byte) [][]byte { return m.out.segments(list) }

// Shares reports whether the output includes shared payloads, and so has more than one segment.
func (m *Machine) Shares() bool { return m.out != nil && m.out.refs != nil }

// Pending returns the size of the output in bytes.
func (m *Machine) Pending() int { return m.out.pending() }

// NearlyFull reports whether the output exceeds half of max_output_bytes. If it is not written, messages
// will be dropped.
func (m *Machine) NearlyFull() bool { return m.out.pending() > int(m.cfg.MaxOutputBytes)/2 }

// Held returns how many bytes of memory the output takes for this client alone. A large packet
// counts until all of it is written.
func (m *Machine) Held() int { return m.out.Cap() }

// SharedBytes returns the sum of size for the shared payloads in the output. One that is partly written
// counts in full, since all of it stays in memory.
func (m *Machine) SharedBytes(size func([]byte) int) (n int) {
	if m.Shares() {
		for _, r := range m.out.refs.list {
			n += size(r.p)
		}
	}
	return n
}

// Taken removes the first n bytes of the output, which were written. An empty output returns to its
// lender.
func (m *Machine) Taken(n int) {
	if m.out != nil && m.out.take(n) {
		m.out = nil
	}
}

// Lend lends the machine an empty output to encode into, if it has none.
func (m *Machine) Lend(o *Output) {
	if m.out == nil {
		m.out = o
	}
}

// NeedsOutput reports whether the machine has no output buffer.
func (m *Machine) NeedsOutput() bool { return m.out == nil }
