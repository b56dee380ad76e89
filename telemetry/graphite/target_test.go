package graphite

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/conf/value"
)

func wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// complete fails the test unless socket_open has a point in each slot from, not
// included, to: with the value that it had then.
func (x *fixture) complete(t *testing.T, from, to time.Time, every time.Duration) {
	t.Helper()
	got := x.carbon.times("socket.open")
	for at := slot(from, every).Add(every); !at.After(to); at = at.Add(every) {
		if v, ok := got[at.Unix()]; !ok || v != strconvUnix(at) {
			t.Errorf("%s: got %q, want %s", at.Format(time.TimeOnly), v, strconvUnix(at))
		}
	}
	for at := range got {
		if at%int64(every/time.Second) != 0 {
			t.Errorf("time %d is not a multiple of %s", at, every)
		}
	}
}

// TestTarget_Aligned: a point in each slot, at its very second, whenever the
// broker started; nothing else happens meanwhile.
func TestTarget_Aligned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		<-time.After(3700 * time.Millisecond)
		c := base()
		c.Interval = 9500 * time.Millisecond // counts as 10 s
		x := start(t, targets(c))
		from := time.Now()
		wait(time.Hour)
		x.complete(t, from, time.Now(), 10*time.Second)
		if got := len(x.carbon.times("socket.open")); got != 360 || x.asked.Load() != 360 {
			t.Errorf("%d points of %d snapshots, want 360", got, x.asked.Load())
		}
		s := x.Stats()[0]
		if s.Target != "x" || s.Address != "h:2003" || !s.Connected || s.Dropped != 0 || s.Waiting != 0 || s.Reconnects != 0 || s.Errors != 0 || s.LastError != "" || s.Sent%360 != 0 || s.Sent < 360*100 {
			t.Errorf("got %+v", s)
		}
		if x.carbon.twice != 0 || x.log.String() != "" {
			t.Errorf("%d points came again; logged %s", x.carbon.twice, x.log)
		}
		x.Close()
		asked := x.asked.Load()
		wait(time.Hour)
		if x.asked.Load() != asked || x.Stats() != nil {
			t.Error("it goes on after Close")
		}
	})
}

// TestTarget_Outage: a carbon that is away for ten minutes, twice, misses
// nothing; the points come with the time they were taken at.
func TestTarget_Outage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := start(t, targets(base()))
		defer x.Close()
		from := time.Now()
		for range 2 {
			wait(61 * time.Second)
			x.carbon.set(true, false)
			wait(10 * time.Minute)
			if s := x.Stats()[0]; s.Connected || s.Waiting == 0 || !strings.Contains(s.LastError, "refused") {
				t.Errorf("while it is away: %+v", s)
			}
			x.carbon.set(false, false)
			wait(time.Minute)
		}
		x.complete(t, from, time.Now(), 10*time.Second)
		s := x.Stats()[0]
		if !s.Connected || s.Reconnects != 2 || s.Errors < 2*41 || s.Dropped != 0 || s.Waiting != 0 {
			t.Errorf("got %+v", s)
		}
		if sent := s.Sent; sent != x.asked.Load()*int64(len(x.carbon.got)) {
			t.Errorf("%d points sent of %d rounds of %d: each counts once", sent, x.asked.Load(), len(x.carbon.got))
		}
		if got := strings.Count(x.log.String(), "level=WARN"); got != 2 {
			t.Errorf("%d warnings for two outages:\n%s", got, x.log)
		}
	})
}

// TestTarget_Unread: what carbon had received and not read when it ended comes
// again.
func TestTarget_Unread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := start(t, targets(base()))
		defer x.Close()
		from := time.Now()
		wait(35 * time.Second)
		x.carbon.set(false, true) // two rounds go into the socket
		wait(20 * time.Second)
		if got := len(x.carbon.times("socket.open")); got != 3 {
			t.Fatalf("%d rounds were read", got)
		}
		x.carbon.set(true, true)
		wait(time.Second)
		x.carbon.set(false, false)
		wait(time.Minute)
		x.complete(t, from, time.Now(), 10*time.Second)
	})
}

// A proxy that closes idle connections causes no repeats. If it resets them, no point comes more than twice.
func TestTarget_IdleTimeout(t *testing.T) {
	for _, reset := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := start(t, targets(base()))
			defer x.Close()
			from := time.Now()
			wait(5 * time.Second)
			for range 20 {
				x.carbon.hangUp(reset)
				wait(10 * time.Second)
			}
			wait(time.Minute)
			x.complete(t, from, time.Now(), 10*time.Second)
			if sent := x.Stats()[0].Sent; !reset && x.carbon.twice > 0 || int64(x.carbon.twice) > sent {
				t.Errorf("reset %t: %d repeats of %d points", reset, x.carbon.twice, sent)
			}
		})
	}
}

// No point is lost while a proxy accepts connections although its backend is down.
func TestTarget_ProxyWithoutBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := start(t, targets(base()))
		defer x.Close()
		from := time.Now()
		for _, refusing := range []bool{true, false} {
			wait(305 * time.Second)
			x.carbon.mu.Lock()
			x.carbon.refusing = refusing
			x.carbon.mu.Unlock()
			x.carbon.hangUp(false)
		}
		wait(time.Minute)
		x.complete(t, from, time.Now(), 10*time.Second)
	})
}

// TestTarget_Stalled: while a carbon has stalled, rounds are taken in time and kept. When it is
// replaced no point is missing, not even those that were in the sockets for minutes.
func TestTarget_Stalled(t *testing.T) {
	longtest.Only(t)
	for every, rounds := range map[time.Duration]int{time.Second: 480, 20 * time.Second: 90} {
		synctest.Test(t, func(t *testing.T) {
			c := base()
			c.Interval, c.Buffer = every, 1<<20 // it has room for all rounds, however many metrics there are
			x := start(t, targets(c))
			defer x.Close()
			from := time.Now()
			wait(10 * every)
			x.carbon.set(false, true)
			for range rounds {
				wait(every)
				if x.asked.Load() != int64(time.Since(from)/every) {
					t.Fatalf("%d rounds in %s", x.asked.Load(), time.Since(from))
				}
			}
			if s := x.Stats()[0]; s.Dropped != 0 {
				t.Fatalf("got %+v", s)
			}
			x.carbon.set(true, true)
			wait(time.Second)
			x.carbon.set(false, false)
			wait(time.Minute)
			x.complete(t, from, time.Now(), every)
		})
	}
}

// TestTarget_Bounded: the buffer keeps its limit, drops and counts the oldest points, and this is
// logged once.
func TestTarget_Bounded(t *testing.T) {
	longtest.Only(t)
	synctest.Test(t, func(t *testing.T) {
		c := base()
		c.Interval, c.Buffer = time.Second, 1000
		x := start(t, targets(c))
		defer x.Close()
		x.carbon.set(true, false)
		wait(10 * time.Minute)
		s := x.Stats()[0]
		perRound := (s.Dropped + s.Waiting) / 600
		if s.Waiting > 1000 || s.Waiting < 1000-perRound || s.Dropped+s.Waiting != 600*perRound {
			t.Errorf("got %+v, %d points a round", s, perRound)
		}
		if n := strings.Count(x.log.String(), "buffer full"); n != 1 {
			t.Errorf("said %d times that the buffer is full", n)
		}
		x.carbon.set(false, false)
		for i := 0; i < 200 && !x.Stats()[0].Connected; i++ { // the pause is random, and points are dropped meanwhile
			wait(100 * time.Millisecond)
		}
		back := time.Now()
		wait(20 * time.Second)
		x.complete(t, back.Add(-time.Duration(s.Waiting/perRound)*time.Second), time.Now(), time.Second)
		if got := len(x.carbon.times("socket.open")); got > int(1000/perRound)+21 {
			t.Errorf("%d rounds arrived", got)
		}
		x.carbon.set(true, false)
		wait(10 * time.Minute)
		if n := strings.Count(x.log.String(), "buffer full"); n != 2 {
			t.Errorf("said %d times that the buffer is full, in two outages", n)
		}
	})
}

// TestTarget_BackOff: pauses between attempts grow up to reconnect_timeout, and start over after a
// connection that lasted.
func TestTarget_BackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := start(t, targets(base()))
		defer x.Close()
		wait(time.Minute)
		for range 2 {
			x.carbon.tried()
			began := time.Now()
			x.carbon.set(true, false)
			wait(time.Minute + 500*time.Millisecond)
			want := []float64{0.5, 1, 2, 4, 8, 15, 15, 15}
			tried := x.carbon.tried()
			if len(tried) < len(want) {
				t.Fatalf("%d attempts, want %d", len(tried), len(want))
			}
			for i, most := range want {
				if got := tried[i].Sub(began).Seconds(); got > most || got < 0.74*most {
					t.Errorf("pause %d is %gs, want up to a quarter less than %gs", i, got, most)
				}
				began = tried[i]
			}
			x.carbon.set(false, false)
			wait(time.Minute)
		}
	})
}

// TestSender_Reload: a target without changes keeps running, a changed one keeps its waiting points
// and counts, and targets are added and removed.
func TestSender_Reload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := base()
		x := start(t, &Config{Default: Default(base()), Targets: map[string]Target{"x": first}})
		defer x.Close()
		wait(25 * time.Second)
		x.carbon.tried()
		x.Configure(&Config{Default: Default(base()), Targets: map[string]Target{"x": first}})
		wait(10 * time.Second)
		if tried := x.carbon.tried(); len(tried) > 0 || len(x.Stats()) != 2 {
			t.Fatalf("connected again %s, %+v", tried, x.Stats())
		}
		x.carbon.set(true, false)
		wait(time.Minute)
		waiting := x.Stats()[1].Waiting
		second := first
		second.Host, second.Prefix, second.APIKey = "other", "p.q", value.NewSecret("hunter2")
		off := base()
		off.Enabled = false
		x.Configure(&Config{Default: Default(off), Targets: map[string]Target{"x": second, "y": off}})
		if s := x.Stats(); len(s) != 1 || s[0].Target != "x" || s[0].Waiting != waiting || s[0].Address != "other:2003" || s[0].Sent == 0 {
			t.Errorf("after the reload: %+v, had %d waiting", s, waiting)
		}
		x.carbon.set(false, false)
		wait(time.Minute)
		plain, prefixed := x.carbon.times("socket.open"), x.carbon.times("hunter2.p.q.socket.open")
		if len(plain) != 9 || len(prefixed) != 6 {
			t.Errorf("%d points before the reload, %d after it; want 9 and 6", len(plain), len(prefixed))
		}
		if strings.Contains(x.log.String(), "hunter2") {
			t.Error("the API key is in the log")
		}
	})
}

// TestSender_Close: the latest round is sent; a target that has stalled delays Close by at most a
// second.
func TestSender_Close(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type state struct {
			down, hung bool
			more       time.Duration // so that some are closed within a write, some between two
		}
		states := []state{{}, {down: true}}
		for n := range 6 {
			states = append(states, state{hung: true, more: time.Duration(n) * 3500 * time.Millisecond})
		}
		for _, state := range states {
			c := base()
			c.Interval = time.Second
			x := start(t, targets(c))
			wait(10 * time.Second)
			x.carbon.set(state.down, state.hung)
			wait(2*time.Minute + state.more)
			began := time.Now()
			x.Close()
			x.Close()
			if took := time.Since(began); took > time.Second || !state.hung && took > 0 {
				t.Errorf("%+v: Close took %s", state, took)
			}
			x.carbon.set(true, false) // ends the fake's goroutines
		}
	})
}
