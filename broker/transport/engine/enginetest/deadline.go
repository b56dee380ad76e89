package enginetest

import (
	"io"
	"time"
)

// short is a duration that a test can wait for.
const short = 20 * time.Millisecond

// deadlineProbe returns a probe that reports its deadlines, and functions that put it into each state in
// which a deadline may fire: waiting for input, and parked.
func deadlineProbe(f *fixture) (p *probe, fired chan time.Time, states map[string]func()) {
	fired = make(chan time.Time, 100)
	got := make(chan string, 100)
	p = &probe{receive: parking(got), deadline: func(now time.Time) { fired <- now }}
	client := f.open(p)
	states = map[string]func(){
		"waiting": func() {},
		"parked":  func() { f.send(client, "a"); next(f, got, "input") },
	}
	return p, fired, states
}

// eachState runs test with connections in each state.
func eachState(f *fixture, test func(p *probe, fired <-chan time.Time)) {
	for _, name := range []string{"waiting", "parked"} {
		p, fired, states := deadlineProbe(f)
		states[name]()
		test(p, fired)
		none(f, fired, "second Deadline while "+name)
		none(f, p.closed, "Closed while "+name)
	}
}

// eachReplaced is like eachState, for connections whose deadline at first was replaced by with(first) before it was due.
// If the machine stalls between the two calls, it starts again with another connection and twice the time.
func eachReplaced(f *fixture, with func(first time.Time) time.Time, test func(first time.Time, fired <-chan time.Time)) {
	for _, name := range []string{"waiting", "parked"} {
		for d := short; ; d *= 2 {
			p, fired, states := deadlineProbe(f)
			states[name]()
			first := time.Now().Add(d)
			p.conn.SetDeadline(first)
			p.conn.SetDeadline(with(first))
			if time.Now().Before(first) {
				test(first, fired)
				none(f, fired, "replaced Deadline while "+name)
				none(f, p.closed, "Closed while "+name)
				break
			}
		}
	}
}

func (f *fixture) due(fired <-chan time.Time, at time.Time) {
	f.Helper()
	if now := next(f, fired, "Deadline"); now.Before(at) {
		f.Fatalf("Deadline %v too early", at.Sub(now))
	}
}

// A deadline fires, even one in the past, and is then disarmed.
func testDeadlineFires(f *fixture) {
	eachState(f, func(p *probe, fired <-chan time.Time) {
		for _, d := range []time.Duration{short, -time.Hour, short} {
			at := time.Now().Add(d)
			p.conn.SetDeadline(at)
			f.due(fired, at)
		}
		f.pass(2 * short)
	})
}

// pass waits for d by the deadline of another connection.
func (f *fixture) pass(d time.Duration) {
	f.Helper()
	fired := make(chan time.Time, 1)
	p := &probe{deadline: func(now time.Time) { fired <- now }}
	f.open(p)
	p.conn.SetDeadline(time.Now().Add(d))
	next(f, fired, "Deadline of another connection")
	p.conn.Close(nil)
}

// A deadline can be moved earlier while the engine waits for the later one.
func testDeadlineEarlier(f *fixture) {
	eachState(f, func(p *probe, fired <-chan time.Time) {
		p.conn.SetDeadline(time.Now().Add(time.Hour))
		at := time.Now().Add(short)
		p.conn.SetDeadline(at)
		f.due(fired, at)
	})
}

// A deadline can be postponed, also from within Deadline.
func testDeadlineLater(f *fixture) {
	later := func(first time.Time) time.Time { return first.Add(2 * short) }
	eachReplaced(f, later, func(first time.Time, fired <-chan time.Time) { f.due(fired, later(first)) })
	fired := make(chan time.Time, 10)
	p := &probe{}
	p.deadline = func(now time.Time) {
		select {
		case fired <- now:
			p.conn.SetDeadline(now.Add(short))
		default: // a test that is slow to end must not block the engine
		}
	}
	p.init = func() { p.conn.SetDeadline(time.Now()) }
	f.open(p)
	last := next(f, fired, "Deadline")
	for range 3 {
		f.due(fired, last.Add(short))
		last = last.Add(short)
	}
}

// A zero deadline never fires.
func testDeadlineDisarmed(f *fixture) {
	never := func(time.Time) time.Time { return time.Time{} }
	eachReplaced(f, never, func(first time.Time, _ <-chan time.Time) { f.pass(time.Until(first) + 2*short) })
}

// A deadline fires even under continuous input.
func testDeadlineUnderLoad(f *fixture) {
	fired := make(chan time.Time, 1)
	p := &probe{deadline: func(now time.Time) { fired <- now }}
	p.init = func() { p.conn.SetDeadline(time.Now().Add(short)) }
	client := f.open(p)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			if _, err := io.WriteString(client, "xxxxxxxxxxxxxxxx"); err != nil {
				return
			}
			select { // in simulated time, no time passes by itself
			case <-p.closed:
				return
			case <-time.After(time.Microsecond):
			}
		}
	}()
	next(f, fired, "Deadline")
	_ = client.Close()
	next(f, done, "the client's end")
}
