package epoll

import (
	"runtime"
	"sync"
	"syscall"
	"time"
)

// Limits of the single loop.
const (
	maxTurn       = time.Millisecond       // how long one loop's turn may keep the others waiting
	watchInterval = 8 * time.Millisecond   // between two checks of that; each wakes another thread
	maxLag        = 100 * time.Microsecond // scheduling delay after a yield that still means the processor is free
	maxPause      = time.Second            // after an overload
)

// singleLimits decide when one goroutine serves all loops.
type singleLimits struct {
	window     time.Duration // of a measurement
	minWakeups int           // per millisecond, to start the single loop; half of it stops the loop
	maxWork    time.Duration // per wake-up, to start the single loop; twice as much stops the loop
	pause      time.Duration // after an overload; doubles if that repeats
}

// defaultLimits keep the loops apart when each wake-up has much work, as with a hundred publishers
// at full speed, which gain from several processors.
var defaultLimits = singleLimits{window: 8 * time.Millisecond, minWakeups: 2, maxWork: 64 * time.Microsecond,
	pause: 8 * time.Millisecond}

// loadMeter measures whether all loops together have frequent but light load. It measures the first loop
// only, because connections are assigned at random. Owned by that loop.
type loadMeter struct {
	since     time.Time // beginning of the window
	wakeups   int
	busy      time.Duration // duration of all turns
	pause     time.Duration // after the last overload
	notBefore time.Time     // of the next single loop
}

// overloaded records that a single loop that began at began had too much work. It delays the next
// one.
func (m *loadMeter) overloaded(on singleLimits, began, now time.Time) {
	if now.Sub(began) > 16*m.pause {
		m.pause = 0
	}
	m.pause = max(on.pause, min(2*m.pause, maxPause))
	m.notBefore = now.Add(m.pause)
}

// record adds a turn that began at now, and reports whether a single loop is worthwhile.
func (m *loadMeter) record(s *server, now time.Time) bool {
	end := time.Now()
	m.wakeups++
	m.busy += end.Sub(now)
	elapsed := end.Sub(m.since)
	if elapsed < s.limits.window {
		return false
	}
	n := len(s.loops)
	yes := n > 1 && m.wakeups*n >= s.limits.minWakeups*int(elapsed/time.Millisecond) &&
		m.busy*time.Duration(n) < elapsed/2 && m.busy < time.Duration(m.wakeups)*s.limits.maxWork &&
		!end.Before(m.notBefore)
	m.since, m.wakeups, m.busy = end, 0, 0
	return yes
}

// singleLoop is one goroutine that serves all loops which have joined. It waits for events with a system call
// that Go's scheduler does not notice, so waiting costs one system call instead of four. Meanwhile another
// thread serves Go's poller and timers. That lets watch stop the singleLoop if a connection blocks it.
//
// The epoll descriptors of the other loops are registered with that of the first loop, and each
// also with its gate, which Go's poller watches. One of the two registrations is always disabled.
type singleLoop struct {
	server *server

	// Owned by its goroutine.
	todo        []bool // by loop.index: has work
	loopEnded   bool   // a loop must end
	start       time.Time
	windowStart time.Time
	wakeups     int // number of waits in the window; slept is their duration
	slept       time.Duration
	overloaded  bool // too much work
	lagged      bool // other goroutines waited for the processor at the end of the last window

	mu        sync.Mutex // guards the fields below; loop.mu may be taken under it
	loops     []*loop    // that have joined
	notified  []*loop    // to be served
	asleep    bool       // must be woken for notified
	current   *loop      // the loop whose turn is running
	turnStart time.Time
	ended     bool // all loops but current have other goroutines
}

// runSingle makes the goroutine of the first loop serve the other loops too, until there is too
// much or too little work. It returns the loop that the goroutine keeps.
func (s *server) runSingle() *loop {
	first := s.loops[0]
	now := time.Now()
	d := &singleLoop{server: s, todo: make([]bool, len(s.loops)), start: now, windowStart: now}
	d.join(first)
	for _, l := range s.loops[1:] {
		l.joinRequest.Store(d)
		l.pulse()
	}
	s.goroutines.Go(d.watch)
	runtime.Gosched() // another thread then serves Go's poller
	return d.run(first)
}

// join adds l. It returns false if the singleLoop has ended.
func (s *singleLoop) join(l *loop) bool {
	s.mu.Lock()
	if s.ended {
		s.mu.Unlock()
		return false
	}
	s.loops = append(s.loops, l)
	l.mu.Lock()
	l.single = s
	l.mu.Unlock()
	l.notifySingle(true)
	s.mu.Unlock()
	s.notify(l)
	return true
}

// notifySingle sends events of l to the singleLoop if on, otherwise to Go's poller.
func (l *loop) notifySingle(on bool) {
	_ = rawNotify(l.poller.gate, syscall.EPOLL_CTL_MOD, l.poller.epfd, 0, !on)
	if l.index > 0 {
		_ = rawNotify(l.server.loops[0].poller.epfd, syscall.EPOLL_CTL_MOD, l.poller.epfd, wakeSlot-int32(l.index), on)
	}
}

// notify asks the single loop to serve l soon.
func (s *singleLoop) notify(l *loop) {
	s.mu.Lock()
	s.notified = append(s.notified, l)
	asleep := s.asleep
	s.asleep = false
	s.mu.Unlock()
	if asleep {
		_, _ = rawWrite(s.server.loops[0].poller.evfd, one)
	}
}

// run serves the loops and returns the one that its goroutine keeps.
func (s *singleLoop) run(first *loop) *loop {
	for now := time.Now(); ; {
		wait, kept := s.nextWait(now)
		if kept != nil {
			return kept
		}
		first.poller.n = rawPoll(first.poller.epfd, first.poller.events[:], wait)
		before := now
		now = time.Now()
		if wait > 0 {
			s.wakeups++
			s.slept += now.Sub(before)
		}
		s.todo[0] = s.todo[0] || first.poller.n > 0
		for _, e := range first.poller.events[:first.poller.n] {
			if e.Fd < wakeSlot {
				s.todo[wakeSlot-e.Fd] = true
			}
		}
		for i, l := range s.server.loops { // loop 0 comes first: its events are already read
			if !s.todo[i] {
				continue
			}
			if kept := s.turn(l, now); kept != nil {
				return kept
			}
			now = time.Now()
		}
		if s.loopEnded || now.Sub(s.windowStart) >= s.server.limits.window && !s.worthwhile(now) {
			return s.finish(first)
		}
	}
}

// nextWait returns the milliseconds until there is work. Once the single loop has stopped, it returns the
// loop that the goroutine keeps.
func (s *singleLoop) nextWait(now time.Time) (wait int, kept *loop) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return 0, s.current
	}
	s.current = nil
	for _, l := range s.notified {
		s.todo[l.index] = true
	}
	s.notified = s.notified[:0]
	at := s.server.nanos(now)
	until := at + int64(s.server.limits.window)
	for _, l := range s.loops {
		s.todo[l.index] = s.todo[l.index] || l.wakeAt <= at
		if s.todo[l.index] {
			return 0, nil
		}
		until = min(until, l.wakeAt)
	}
	s.asleep = true
	return int((until - at + int64(time.Millisecond) - 1) / int64(time.Millisecond)), nil
}

// turn serves l once. Once the single loop has stopped, it returns the loop that the goroutine keeps.
func (s *singleLoop) turn(l *loop, now time.Time) (kept *loop) {
	s.mu.Lock()
	if s.ended {
		defer s.mu.Unlock()
		return s.current
	}
	s.asleep, s.current, s.turnStart = false, l, now
	s.mu.Unlock()
	if l.index > 0 {
		l.poller.poll(0)
	}
	l.turn(now)
	if l.posted {
		s.wakeups--       // a single loop saves nothing for workers,
		runtime.Gosched() // and would keep their processor while it waits
	}
	busy, ended := l.prepareWait(s.server.nanos(now))
	s.todo[l.index] = busy || l.poller.n == len(l.poller.events) // more events are not reported again
	s.loopEnded = s.loopEnded || ended
	return nil
}

// worthwhile reports whether the work of the last window suits a single loop.
func (s *singleLoop) worthwhile(now time.Time) bool {
	elapsed := now.Sub(s.windowStart)
	few := 2*s.wakeups < s.server.limits.minWakeups*int(elapsed/time.Millisecond)
	much := s.slept < elapsed/3 || elapsed-s.slept > 2*time.Duration(s.wakeups)*s.server.limits.maxWork
	runtime.Gosched() // other goroutines need not wait for the runtime's monitor
	s.windowStart = time.Now()
	s.wakeups, s.slept = 0, 0
	laggedBefore := s.lagged
	s.lagged = s.windowStart.Sub(now) > maxLag
	s.overloaded = much || laggedBefore && s.lagged
	return !few && !s.overloaded
}

// finish ends the singleLoop. Its goroutine keeps the first loop, unless watch has ended it before.
func (s *singleLoop) finish(first *loop) *loop {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.end(first, s.overloaded)
	}
	return s.current
}

// end hands all loops except kept to other goroutines. Called with mu held.
func (s *singleLoop) end(kept *loop, overloaded bool) {
	s.ended, s.current = true, kept
	if overloaded {
		s.server.loops[0].load.overloaded(s.server.limits, s.start, time.Now())
	}
	for _, l := range s.loops {
		l.mu.Lock()
		l.single = nil
		l.mu.Unlock()
		l.notifySingle(false)
	}
	for _, l := range s.loops {
		if l != kept {
			s.server.free <- l // has room for all loops
		}
	}
}

// watch ends the singleLoop if the turn of one loop takes too long.
func (s *singleLoop) watch() {
	t := time.NewTicker(watchInterval)
	defer t.Stop()
	for now := range t.C {
		s.mu.Lock()
		if !s.ended && s.current != nil && now.Sub(s.turnStart) > maxTurn {
			s.end(s.current, true)
		}
		over := s.ended
		s.mu.Unlock()
		if over {
			return
		}
	}
}
