package migration

import (
	"math"
	"slices"
)

// Backlog lists the parts of a session's queue that earlier owners still store. It belongs to the session: the owner
// stores it, and it migrates with the queue. Immutable; nil is empty. See the package documentation for the rules.
type Backlog struct {
	// Due has the segments in the order of the queue.
	Due []Segment `cbor:"1,keyasint,omitempty"`
}

// Segment is a range of the queue that one earlier owner stores. The segments of one holder are in ascending order.
type Segment struct {
	Holder Former `cbor:"1,keyasint,omitempty"`
	// The holder has the messages under the numbers above From, up to To.
	From uint64 `cbor:"2,keyasint,omitempty"`
	To   uint64 `cbor:"3,keyasint,omitempty"`
	// The owner gives them consecutive numbers above After. Those up to UpTo are reserved for that.
	After uint64 `cbor:"4,keyasint,omitempty"`
	UpTo  uint64 `cbor:"5,keyasint,omitempty"`
	// Messages and Bytes estimate what the holder still has in all its segments. Only the first of them has values.
	Messages int `cbor:"6,keyasint,omitempty"`
	Bytes    int `cbor:"7,keyasint,omitempty"`
}

// edit returns a copy that f has changed, nil if it is empty.
func (b *Backlog) edit(f func(x *Backlog)) *Backlog {
	x := &Backlog{}
	if b != nil {
		x.Due = slices.Clone(b.Due)
	}
	f(x)
	if len(x.Due) == 0 {
		return nil
	}
	return x
}

// Split returns the Backlog for the next owner, if holder keeps its entries above after and up to upTo. These may lie
// between segments of earlier owners. messages and bytes are their number and size.
func (b *Backlog) Split(holder Former, after, upTo uint64, messages, bytes int) *Backlog {
	return b.edit(func(x *Backlog) {
		earlier := x.Due
		x.Due = nil
		add := func(to uint64) {
			if after < to {
				x.Due = append(x.Due, Segment{holder, after, to, after, to, max(0, messages), max(0, bytes)})
				messages, bytes = 0, 0
			}
		}
		for _, s := range earlier {
			add(min(s.After, upTo))
			x.Due, after = append(x.Due, s), max(after, s.UpTo)
		}
		add(upTo)
	})
}

// A place for late messages has room for lateMessages. The holder gives them any ascending numbers up to LateEnd.
const (
	lateMessages = 1 << 30
	LateEnd      = math.MaxInt64
)

// Reserve returns the Backlog with a place for late messages behind the queue's last number. holder is the owner, with an ID
// that is new. It stores these messages like a backlog, and fetches them from itself once they are complete.
func (b *Backlog) Reserve(holder Former, last uint64) *Backlog {
	return b.edit(func(x *Backlog) {
		x.Due = append(x.Due, Segment{Holder: holder, To: LateEnd, After: last, UpTo: last + lateMessages})
	})
}

// Reserved returns the holder of the last segment if that is from Reserve, and otherwise zero.
func (b *Backlog) Reserved() Former {
	if b == nil || b.Due[len(b.Due)-1].To != LateEnd {
		return Former{}
	}
	return b.Due[len(b.Due)-1].Holder
}

// Advance returns the Backlog after a page of the first segment that is due: messages entries of bytes in all, up to the
// holder's number through. done reports that the holder has nothing more.
func (b *Backlog) Advance(through uint64, messages, bytes int) (rest *Backlog, done bool) {
	rest = b.edit(func(x *Backlog) {
		s := &x.Due[0]
		s.From, s.After = through, s.After+uint64(messages)
		s.Messages, s.Bytes = max(0, s.Messages-messages), max(0, s.Bytes-bytes)
		if s.From < s.To {
			return
		}
		x.Due = x.Due[1:]
		i := slices.IndexFunc(x.Due, of(s.Holder))
		done = i < 0
		if !done {
			x.Due[i].Messages, x.Due[i].Bytes = s.Messages, s.Bytes
		}
	})
	return rest, done
}

func of(holder Former) func(Segment) bool {
	return func(s Segment) bool { return s.Holder == holder }
}

// Without returns the Backlog without the segments of a holder.
func (b *Backlog) Without(holder Former) *Backlog {
	return b.edit(func(x *Backlog) {
		x.Due = slices.DeleteFunc(x.Due, of(holder))
	})
}

// Holders returns the first segment of each holder.
func (b *Backlog) Holders() (first []Segment) {
	if b == nil {
		return nil
	}
	for _, s := range b.Due {
		if !slices.ContainsFunc(first, of(s.Holder)) {
			first = append(first, s)
		}
	}
	return first
}
