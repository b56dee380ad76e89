package stream

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Inbox tracks the messages received from one peer. Owned by the holder of the peer's lock.
type Inbox struct {
	received [classes]membership.Seq
	done     [classes]membership.Seq
	open     [classes]fifo[open] // by number, from the first message that is not done
	acked    [classes]membership.Seq
	before   [classes]had
}

// had describes the messages that an earlier incarnation has stored: all up to a number, except the missing ones.
type had struct {
	upTo    membership.Seq
	missing []membership.Seq // ascending
}

func (h *had) has(s membership.Seq) bool {
	if s > h.upTo {
		return false
	}
	_, missing := slices.BinarySearch(h.missing, s)
	return !missing
}

type open struct {
	seq  membership.Seq
	done bool
}

// NewInbox makes the Inbox of an incarnation. marks are those on disk.
func NewInbox(marks [2]membership.Seq) *Inbox {
	return &Inbox{received: marks, done: marks, acked: marks}
}

// Lacks records the numbers up to the mark of a class that the last incarnation did not store, in ascending order. It
// must be called before any other method. The peer sends all messages again from the first of them.
func (b *Inbox) Lacks(k Class, missing []membership.Seq) {
	if len(missing) > 0 {
		b.before[k] = had{b.done[k], missing}
		b.received[k], b.done[k], b.acked[k] = missing[0]-1, missing[0]-1, missing[0]-1
	}
}

// Stored returns what the next incarnation is to know once the messages of a class up to mark are stored: the number up to which they are
// here, and those above mark that are missing. An earlier incarnation may have stored later ones.
func (b *Inbox) Stored(k Class, mark membership.Seq) (upTo membership.Seq, missing []membership.Seq) {
	h := &b.before[k]
	i, _ := slices.BinarySearch(h.missing, mark+1)
	return max(mark, h.upTo), h.missing[i:]
}

// Rewind makes the messages that are not done new again, after their commit has failed.
func (b *Inbox) Rewind() { *b = Inbox{received: b.done, done: b.done, acked: b.done, before: b.before} }

// Marks returns the numbers up to which all messages are done, to be sent to the peer when the link
// opens.
func (b *Inbox) Marks() [2]membership.Seq {
	b.acked = b.done
	return b.done
}

// Repeat makes Acknowledge report the marks, which the peer may not know.
func (b *Inbox) Repeat() { b.acked = [classes]membership.Seq{} }

// Received reports whether a message is new. If so, the caller must call Done for it later, and
// write its number as the mark of its class in the message's commit. Earlier messages must be in the
// same commit or an earlier one. An error means that the peer violates the protocol.
func (b *Inbox) Received(k Class, s membership.Seq) (fresh bool, err error) {
	if k >= classes || s == 0 {
		return false, fmt.Errorf("stream: number %v of class %d", s, k)
	}
	if s <= b.received[k] {
		return false, nil
	}
	b.received[k] = s
	has := b.before[k].has(s)
	b.open[k].push(open{seq: s, done: has})
	if has {
		b.advance(k)
	}
	return !has, nil
}

// Done records that a message is done: stored with the mark, delivered, or dropped with a counted
// reason. The peer need not send it again.
func (b *Inbox) Done(k Class, s membership.Seq) {
	q := b.open[k].items()
	if i, ok := slices.BinarySearchFunc(q, s, func(x open, s membership.Seq) int { return cmp.Compare(x.seq, s) }); ok {
		q[i].done = true
	}
	b.advance(k)
}

// advance raises the number up to which all messages are done.
func (b *Inbox) advance(k Class) {
	q, n := b.open[k].items(), 0
	for n < len(q) && q[n].done {
		b.done[k] = q[n].seq
		n++
	}
	b.open[k].drop(n)
}

// Pending reports whether a received message has not been acknowledged to the peer yet.
func (b *Inbox) Pending() bool { return b.acked != b.received }

// Acknowledge returns the number up to which all messages of a class are done, and whether it has yet
// to be sent to the peer.
func (b *Inbox) Acknowledge(k Class) (upTo membership.Seq, changed bool) {
	changed = b.acked[k] != b.done[k]
	b.acked[k] = b.done[k]
	return b.done[k], changed
}
