package epoll

import (
	"errors"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/engine/enginetest"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
)

// keen terms have a lead begin whenever it may, and end only if it must.
var keen = singleLimits{window: time.Millisecond, maxWork: time.Second}

// The suite, with a leader at nearly all times.
func TestSuite_Led(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(max(2, runtime.GOMAXPROCS(0))))
	const linger = 300 * time.Millisecond
	enginetest.Run(t, func() engine.Engine {
		e := New(Options{Other: goroutine.New(goroutine.Options{Linger: linger}), Linger: linger})
		e.(*server).limits = keen
		return e
	})
}

// led is an engine with a connection on each of two loops, whose handler sends
// back what it gets.
type led struct {
	*server
	t       *testing.T
	clients [2]net.Conn
	conns   [2]*conn
	receive [2]atomic.Pointer[func()] // called before the answer
	fired   chan time.Time            // Deadline of the second
	closed  chan error
}

func newLed(t *testing.T, on singleLimits) *led {
	before := runtime.GOMAXPROCS(2)
	d := &led{server: newServer(Options{Linger: time.Millisecond}), t: t, fired: make(chan time.Time, 1), closed: make(chan error, 100)}
	d.limits = on
	t.Cleanup(func() { d.Close(nil); runtime.GOMAXPROCS(before) })
	for d.clients[0] == nil || d.clients[1] == nil {
		server, client := tcpPair(t)
		d.Add(server, func(ec engine.Conn) engine.Handler {
			c := ec.(*conn)
			i := c.loop.index
			d.clients[i], d.conns[i] = client, c
			return &funcs{receive: func(p []byte) (int, bool) {
				if f := d.receive[i].Load(); f != nil {
					(*f)()
				}
				return c.Write(p), false
			}, deadline: func(now time.Time) { d.fired <- now }, closed: d.closed}
		})
	}
	return d
}

// ping has loop i answer.
func (d *led) ping(i int) {
	d.t.Helper()
	c := d.clients[i]
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := c.Write([]byte("x")); err != nil {
		d.t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err != nil {
		d.t.Fatalf("loop %d: %v", i, err)
	}
}

// leader returns who serves loop i, nil for a goroutine of its own.
func (d *led) leader(i int) *singleLoop {
	l := d.loops[i]
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.single
}

// begin returns when both loops have one leader.
func (d *led) begin() {
	d.t.Helper()
	for end := time.Now().Add(20 * time.Second); d.leader(0) == nil || d.leader(0) != d.leader(1); {
		if time.Now().After(end) {
			d.t.Fatal("no lead begins")
		}
		d.ping(0)
		d.ping(1)
	}
}

// TestLead_Blocked: while the handler of one connection works on and on, or
// waits, the other loop is served, and both are afterwards.
func TestLead_Blocked(t *testing.T) {
	d := newLed(t, keen)
	for i := range 2 {
		for _, wait := range []func(<-chan struct{}){
			func(c <-chan struct{}) { <-c },
			func(c <-chan struct{}) {
				for len(c) == 0 {
				}
			},
		} {
			d.begin()
			entered, leave := make(chan struct{}), make(chan struct{}, 1)
			f := func() { close(entered); wait(leave) }
			d.receive[i].Store(&f)
			if _, err := d.clients[i].Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			<-entered
			d.receive[i].Store(nil)
			for range 100 {
				d.ping(1 - i)
			}
			leave <- struct{}{}
			_, _ = d.clients[i].Read(make([]byte, 1))
			d.ping(i)
		}
	}
}

// TestLead_Busy: a leader that always has something to do gives the other loops
// back.
func TestLead_Busy(t *testing.T) {
	d := newLed(t, singleLimits{window: time.Millisecond, maxWork: time.Second, pause: time.Hour})
	d.begin()
	f := func() {
		for at := time.Now(); time.Since(at) < maxTurn/2; {
		}
	}
	d.receive[0].Store(&f)
	for end := time.Now().Add(20 * time.Second); d.leader(0) != nil || d.leader(1) != nil; d.ping(0) {
		if time.Now().After(end) {
			t.Fatal("the leader keeps the loops")
		}
	}
	d.ping(1)
}

// TestLead_Deadline: the time of a connection comes, whoever serves its loop.
func TestLead_Deadline(t *testing.T) {
	d := newLed(t, keen)
	for _, left := range []time.Duration{-time.Second, 0, 100 * time.Microsecond, 3 * time.Millisecond, 20 * time.Millisecond} {
		d.begin()
		at := time.Now().Add(left)
		d.conns[1].SetDeadline(at)
		if now := <-d.fired; now.Before(at) {
			t.Errorf("%v: %v too early", left, at.Sub(now))
		}
	}
}

// TestLead_Close: the engine ends while there is a leader, and nothing is left.
func TestLead_Close(t *testing.T) {
	for range 20 {
		d := newLed(t, keen)
		d.begin()
		cause := errors.New("the end")
		d.Close(cause)
		for range 2 {
			if err := <-d.closed; err != cause {
				t.Errorf("got %v, want %v", err, cause)
			}
		}
	}
}

// TestCalm: a lead is worth it only if there is little to do, but often.
func TestCalm(t *testing.T) {
	s := newServer(Options{})
	s.loops = make([]*loop, 2)
	for _, x := range []struct {
		woken int
		spent time.Duration
		pause bool
		want  bool
	}{{100, time.Millisecond, false, true}, {100, time.Millisecond, true, false}, {3, time.Millisecond, false, false}, {40, 3 * time.Millisecond, false, false}, {100, 5 * time.Millisecond, false, false}} {
		now := time.Now()
		c := loadMeter{since: now.Add(-defaultLimits.window), wakeups: x.woken, busy: x.spent}
		if x.pause {
			c.notBefore = now.Add(time.Hour)
		}
		if got := c.record(s, now); got != x.want {
			t.Errorf("%+v: got %v", x, got)
		}
	}
	s.loops = nil
}

// TestLead_ManyEvents: a loop with more events than are asked for at once is
// looked at again.
func TestLead_ManyEvents(t *testing.T) {
	s := newServer(Options{})
	l, err := newLoop(s, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.poller.release)
	heard := 0
	for range maxEvents + 1 {
		server, client := tcpPair(t)
		(&stepped{l, t}).serve(server, &funcs{receive: func(p []byte) (int, bool) { heard++; return len(p), false }})
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	d := &singleLoop{server: s, todo: make([]bool, 2)}
	for d.todo[1] = true; d.todo[1]; {
		d.turn(l, time.Now())
	}
	if heard != maxEvents+1 {
		t.Errorf("%d of %d were heard", heard, maxEvents+1)
	}
}
