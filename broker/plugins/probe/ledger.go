package probe

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// alarmMemory is how long a loss or a duplicate counts for the alarm.
	alarmMemory = 10 * time.Minute
	// maxDuplicateBursts is how often duplicates may occur in that time. QoS 1 permits them after a restart or failover.
	maxDuplicateBursts = 4
	// forgetAfter is how long the reply to a request that was written off is not taken for a duplicate.
	forgetAfter = time.Hour
)

// request is one that is not complete.
type request struct {
	sent                   time.Time
	overtaken              time.Time // when the reply to a later one arrived; zero = none has
	acknowledged, returned bool
	lost                   bool // it has been counted as such
}

// ledger accounts for the requests to one node. It has no clock and no lock.
type ledger struct {
	run  uint64 // tells its requests from those of earlier ledgers; constant
	row  Row
	open map[uint64]*request // by number
	// first and last are the range of numbers whose replies count.
	first, last uint64
	// generation is the last that the node has reported, see responder; 0 = none.
	generation uint64
	paused     bool
	slowest    time.Duration // round trip since the last judge
	cause      error         // of the last attempt, if it has failed

	waiting    time.Time // since when a reply has been due; zero = none is
	lastSent   time.Time
	lastLoss   time.Time
	duplicated []time.Time // the last bursts of duplicates, oldest first
}

func newLedger(node string) *ledger {
	return &ledger{run: rand.Uint64(), row: Row{Target: node, State: "off"}, open: map[uint64]*request{}}
}

// fail notes that the node cannot be reached, or cannot connect its responder. That is a problem unless its probe is off.
func (l *ledger) fail(err error) { l.cause, l.paused = err, l.paused && !listens(l.generation) }

// observe takes the generation that the node reports. After it has turned its probe off, it owes no replies. A lower
// generation means that it has lost its store, which is no excuse.
func (l *ledger) observe(generation uint64) {
	if generation > l.generation || !listens(generation) {
		clear(l.open)
		l.first = l.last + 1
		l.pause()
	}
	l.generation, l.paused = generation, !listens(generation)
}

// pause stops requests until the next observe. Replies are not due meanwhile, but are still owed.
func (l *ledger) pause() { l.paused, l.waiting, l.row.RoundTrip = true, time.Time{}, 0 }

func (l *ledger) stalled(now time.Time, timeout time.Duration) bool {
	return !l.waiting.IsZero() && now.Sub(l.waiting) > timeout
}

// send returns the number of a new request, or 0 if none is to be sent. Few go to a node that does not reply, and none
// if it is also unreachable: they would overflow its queue.
func (l *ledger) send(now time.Time, timeout time.Duration, reachable bool) uint64 {
	if l.paused {
		return 0
	}
	if l.waiting.IsZero() {
		l.waiting = now
	}
	if !listens(l.generation) || l.stalled(now, timeout) && (!reachable || now.Sub(l.lastSent) < timeout) {
		return 0
	}
	l.last, l.lastSent = l.last+1, now
	l.open[l.last] = &request{sent: now}
	return l.last
}

// acknowledge notes that the broker has accepted a request. It returns what complete does.
func (l *ledger) acknowledge(now time.Time, number uint64) (time.Duration, bool) {
	l.row.Sent++
	if r := l.open[number]; r != nil {
		r.acknowledged = true
	}
	return l.complete(now, number)
}

// receive takes a reply. It returns what complete does.
func (l *ledger) receive(now time.Time, number uint64) (time.Duration, bool) {
	if r := l.open[number]; r != nil && !r.returned {
		r.returned = true
	} else if number >= l.first && number <= l.last {
		l.countDuplicate(now)
	}
	return l.complete(now, number)
}

// complete closes a request that is acknowledged and has returned, and returns its round-trip time. A reply alone proves
// too little: messages are delivered before their commit.
func (l *ledger) complete(now time.Time, number uint64) (took time.Duration, ok bool) {
	r := l.open[number]
	if r == nil || !r.acknowledged || !r.returned {
		return 0, false
	}
	delete(l.open, number)
	l.waiting = time.Time{}
	for n, other := range l.open {
		switch {
		case !other.overtaken.IsZero():
		case n < number:
			other.overtaken = now
		case l.waiting.IsZero() || other.sent.Before(l.waiting):
			l.waiting = other.sent
		}
	}
	l.row.Received++
	l.slowest = max(l.slowest, now.Sub(r.sent))
	l.row.RoundTrip = now.Sub(r.sent).Microseconds()
	return now.Sub(r.sent), true
}

func (l *ledger) countDuplicate(now time.Time) {
	l.row.Duplicates++
	if n := len(l.duplicated); n == 0 || now.Sub(l.duplicated[n-1]) >= time.Second {
		l.duplicated = append(l.duplicated[max(0, n-maxDuplicateBursts):], now)
	}
}

// judge counts the acknowledged requests as lost that were overtaken more than timeout ago, and updates the row. It returns
// the text of the alarm, or "".
func (l *ledger) judge(now time.Time, timeout time.Duration) (problem string) {
	for number, r := range l.open {
		switch late := now.Sub(r.overtaken); {
		case r.overtaken.IsZero():
		case r.acknowledged && !r.lost && late > timeout:
			r.lost, l.lastLoss = true, now
			l.row.Lost++
		case late > forgetAfter:
			delete(l.open, number)
		}
	}
	l.duplicated = slices.DeleteFunc(l.duplicated, func(at time.Time) bool { return now.Sub(at) > alarmMemory })
	switch {
	case now.Sub(l.lastLoss) < alarmMemory:
		l.row.State, problem = "losing", fmt.Sprintf("acknowledged messages to or from this node were lost, %d so far", l.row.Lost)
	case l.stalled(now, timeout) || l.slowest > timeout:
		l.row.State, problem = "stalled", fmt.Sprintf("messages to this node and back take longer than probe.timeout (%s)", timeout)
		if l.cause != nil {
			problem += ": " + l.cause.Error()
		}
	case len(l.duplicated) > maxDuplicateBursts:
		l.row.State, problem = "duplicating", "messages to or from this node keep arriving twice"
	case l.paused || !listens(l.generation):
		l.row.State = "off"
	default:
		l.row.State = "ok"
	}
	l.slowest = 0
	if !l.waiting.IsZero() {
		l.row.RoundTrip = max(l.row.RoundTrip, now.Sub(l.waiting).Microseconds())
	}
	l.row.Failing = 0
	if problem != "" {
		l.row.Failing = 1
	}
	return problem
}
