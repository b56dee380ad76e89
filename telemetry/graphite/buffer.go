package graphite

import (
	"slices"
	"sync"
	"time"
)

// point is one value with its full name.
type point struct {
	name  string
	value Value
}

// round holds the points of one snapshot.
type round struct {
	at     int64 // Unix seconds, a multiple of the interval
	points []point
	number int64
	sent   time.Time // when it was written last; zero = never
	resent bool      // it was requeued because it may have been lost
}

// Written rounds are kept for resendWindow, and beyond that up to resendPoints, which is more than the
// buffers of both sockets hold when carbon stalls.
const (
	resendWindow = time.Minute
	resendPoints = 20_000 // a megabyte of lines
)

// buffer holds rounds in order: first those that were written but may still be lost, then
// those that wait. Safe for concurrent use; its lock is a leaf.
type buffer struct {
	mu         sync.Mutex
	limit      int // points
	size       int // points
	kept       int // points of rounds before next
	rounds     []round
	next       int   // index of the first that waits
	lastNumber int64 // of the last round
	full       bool  // points were dropped since it was last empty

	sent, dropped int64 // points; sent counts a point once

	ready chan struct{} // capacity 1: there is something to write
}

func newBuffer() *buffer { return &buffer{ready: make(chan struct{}, 1)} }

// setLimit changes the limit and drops points above it.
func (b *buffer) setLimit(points int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = points
	b.shrink()
}

// push appends a round. Above the limit it drops the oldest points, beginning with those
// that were written. first reports whether they are the first drops since the buffer was
// empty.
func (b *buffer) push(at int64, points []point) (first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if more := len(points) - b.limit; more > 0 {
		points = points[:b.limit]
		b.dropped += int64(more)
	}
	b.lastNumber++
	b.rounds = append(b.rounds, round{at: at, points: points, number: b.lastNumber})
	b.size += len(points)
	first = b.shrink()
	select {
	case b.ready <- struct{}{}:
	default: // the writer was woken already
	}
	return first
}

// shrink drops the oldest rounds until the limit is kept.
func (b *buffer) shrink() (first bool) {
	for b.size > b.limit && len(b.rounds) > 0 {
		if r := &b.rounds[0]; r.sent.IsZero() {
			b.dropped += int64(len(r.points))
			first, b.full = first || !b.full, true
		}
		b.pop()
	}
	return first
}

func (b *buffer) pop() {
	b.size -= len(b.rounds[0].points)
	if b.next > 0 {
		b.kept -= len(b.rounds[0].points)
	}
	b.rounds[0] = round{}
	b.rounds = b.rounds[1:]
	b.next = max(b.next-1, 0)
}

// first returns the next round to write.
func (b *buffer) first() (r round, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == len(b.rounds) {
		return round{}, false
	}
	return b.rounds[b.next], true
}

// written records that the round returned by first was written.
func (b *buffer) written(now time.Time, r round) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.sent.IsZero() {
		b.sent += int64(len(r.points))
	}
	if b.next < len(b.rounds) && b.rounds[b.next].number == r.number {
		b.rounds[b.next].sent = now
		b.next++
		b.kept += len(r.points)
	} else if r.sent.IsZero() { // it was dropped while it was being written
		b.dropped -= int64(len(r.points))
	}
	for b.next > 0 && now.Sub(b.rounds[0].sent) > resendWindow && b.kept-len(b.rounds[0].points) > resendPoints {
		b.pop()
	}
	b.full = b.full && b.next < len(b.rounds)
}

// rewind requeues the rounds that were written at or after since. If they only may have been lost, each is
// requeued once, because relays that aggregate would count a repeat twice. unread means that the receiver
// is known not to take data; such attempts do not count.
func (b *buffer) rewind(since time.Time, unread bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.next > 0 && !b.rounds[b.next-1].sent.Before(since) {
		b.next--
		r := &b.rounds[b.next]
		b.kept -= len(r.points)
		switch {
		case unread:
		case r.resent:
			b.size -= len(r.points)
			b.rounds = slices.Delete(b.rounds, b.next, b.next+1)
		default:
			r.resent = true
		}
	}
}

// waiting returns the number of points that wait to be written.
func (b *buffer) waiting() (points int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.rounds[b.next:] {
		points += len(r.points)
	}
	return points
}

// counts returns the points that were sent and dropped so far.
func (b *buffer) counts() (sent, dropped int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sent, b.dropped
}
