package epoll

import (
	"runtime"
	"testing"
	"time"
)

// TestPulse: a loop that has nothing to do begins a turn when it is asked, and one
// whose handler hangs does not.
func TestPulse(t *testing.T) {
	server, client := tcpPair(t)
	entered, release := make(chan struct{}), make(chan struct{})
	c := serve(t, Options{Linger: time.Millisecond}, server, &funcs{receive: func(p []byte) (int, bool) {
		close(entered)
		<-release
		return len(p), false
	}})
	s := c.loop.server
	moves := func(hangs *loop) {
		t.Helper()
		first := s.Pulse()
		for i, l := range s.loops {
			for l != hangs && s.Pulse()[i] <= first[i] {
				runtime.Gosched()
			}
		}
	}
	moves(nil)
	if _, err := client.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	<-entered
	_ = s.Pulse()
	before := c.loop.pulse()
	moves(c.loop)
	if c.loop.pulse() != before {
		t.Error("a loop that hangs shows a pulse")
	}
	close(release)
	moves(nil)
}
