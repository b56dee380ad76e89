package backoff

import (
	"container/list"
	"net/netip"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

// waitQueue has the attempts of one address that are being checked or wait for their turn. User names take
// turns, so that guessing the password of one user does not hold up the others. Guarded by Logins.mu.
type waitQueue struct {
	checking int
	order    list.List                // for each user name a *list.List of its attempts; the next first
	byUser   map[uint64]*list.Element // in order
	refill   *time.Timer              // calls advance while attempts wait; nil = not running
}

const (
	// pollInterval is how often a queue looks for new budget, and how soon a delayed attempt looks for a client that has left.
	pollInterval = 100 * time.Millisecond
	// queuePollInterval is pollInterval for attempts that wait long, of which there may be a whole fleet.
	queuePollInterval = time.Second
)

// Start reports whether the password may be checked at once. If not, call Wait.
func (a *Attempt) Start(now time.Time) bool {
	if a == nil || a.delay == 0 && !a.paced {
		return true
	}
	if a.delay > 0 {
		return false
	}
	a.logins.mu.Lock()
	defer a.logins.mu.Unlock()
	q := a.logins.queueOf(a.from)
	if q.order.Len() == 0 && a.logins.hasBudget(now, a.from, q) {
		a.logins.grant(now, a, q)
	}
	a.logins.advance(now, a.from, q)
	return a.hasTurn
}

// Wait blocks until the password may be checked. It returns false, and End is not needed, once gone
// reports that the client has left.
func (a *Attempt) Wait(gone func() bool) bool { return a.WaitUnless(nil, gone) }

// WaitUnless is like Wait, but also returns false as soon as cancel, which may be nil, is closed.
func (a *Attempt) WaitUnless(cancel <-chan struct{}, gone func() bool) bool {
	if a.Start(time.Now()) {
		return true
	}
	var polls retry.Backoff
	for left := a.delay; left > 0; {
		if gone() {
			return false
		}
		step := min(left, polls.Next(pollInterval, queuePollInterval))
		select {
		case <-time.After(step):
			left -= step
		case <-cancel:
			return false
		}
	}
	if !a.paced {
		return !gone()
	}
	l := a.logins
	l.mu.Lock()
	q := l.queueOf(a.from)
	place := q.push(a)
	l.advance(time.Now(), a.from, q)
	l.mu.Unlock()
	poll := time.NewTicker(queuePollInterval)
	defer poll.Stop()
	for {
		select {
		case <-a.granted:
			if !gone() {
				return true
			}
		case <-poll.C:
			if !gone() {
				continue
			}
		case <-cancel:
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if a.hasTurn {
			l.leave(time.Now(), a)
		} else { // so q is still the queue of the address
			q.remove(place)
			l.advance(time.Now(), a.from, q)
		}
		return false
	}
}

func (l *Logins) queueOf(from netip.Addr) *waitQueue {
	q := l.queues[from]
	if q == nil {
		q = new(waitQueue)
		if l.queues == nil {
			l.queues = map[netip.Addr]*waitQueue{}
		}
		l.queues[from] = q
	}
	return q
}

func (l *Logins) hasBudget(now time.Time, from netip.Addr, q *waitQueue) bool {
	return float64(q.checking+1)+l.spent.Count(now, from) <= budget && (!l.suspected(now, from) || l.shared.available(now))
}

// grant gives an attempt its turn.
func (l *Logins) grant(now time.Time, a *Attempt, q *waitQueue) {
	a.hasTurn, a.shares = true, l.suspected(now, a.from)
	q.checking++
	if a.shares {
		l.shared.checking++
	}
}

// advance gives out as many turns as the budget allows, and removes an empty queue.
func (l *Logins) advance(now time.Time, from netip.Addr, q *waitQueue) {
	for q.order.Len() > 0 && l.hasBudget(now, from, q) {
		first := q.order.Front()
		q.order.MoveToBack(first)
		a := q.remove(first.Value.(*list.List).Front())
		l.grant(now, a, q)
		close(a.granted)
	}
	switch {
	case q.order.Len() == 0 && q.checking == 0:
		delete(l.queues, from)
	case q.order.Len() > 0 && q.refill == nil:
		wait := pollInterval
		if l.suspected(now, from) && !l.shared.available(now) { // thousands of addresses may wait for that budget
			wait = queuePollInterval
		}
		q.refill = time.AfterFunc(wait, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			q.refill = nil
			if q.order.Len() > 0 { // else the address may have another queue by now
				l.advance(time.Now(), from, q)
			}
		})
	}
}

// leave gives up the turn of an attempt, if it has one.
func (l *Logins) leave(now time.Time, a *Attempt) {
	if a.hasTurn {
		q := l.queues[a.from]
		a.hasTurn = false
		q.checking--
		if a.shares {
			l.shared.checking--
		}
		l.advance(now, a.from, q)
	}
}

// push appends an attempt and returns its place.
func (q *waitQueue) push(a *Attempt) *list.Element {
	a.granted = make(chan struct{})
	if q.byUser == nil {
		q.byUser = map[uint64]*list.Element{}
	}
	if q.byUser[a.user] == nil {
		q.byUser[a.user] = q.order.PushBack(list.New())
	}
	return q.byUser[a.user].Value.(*list.List).PushBack(a)
}

// remove removes the attempt at a place and returns it.
func (q *waitQueue) remove(place *list.Element) *Attempt {
	a := place.Value.(*Attempt)
	turn := q.byUser[a.user]
	w := turn.Value.(*list.List)
	w.Remove(place)
	if w.Len() == 0 {
		q.order.Remove(turn)
		delete(q.byUser, a.user)
	}
	return a
}
