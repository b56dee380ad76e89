package goroutine

import (
	"bytes"
	"errors"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// waitIdle waits until a connection is idle and its reader has ended.
func waitIdle(t *testing.T, c *conn) {
	t.Helper()
	idle, stacks := false, make([]byte, 1<<20)
	if !timetest.Until(10*time.Second, func() bool {
		c.mu.Lock()
		idle = c.idle.waiting
		c.mu.Unlock()
		stacks = stacks[:runtime.Stack(stacks[:cap(stacks)], true)]
		return idle && !bytes.Contains(stacks, []byte("goroutine.(*conn).run"))
	}) {
		t.Fatalf("resting: %v, with goroutines:\n%s", idle, stacks)
	}
}

// TestIdle: a connection without input has no goroutine. Input, a deadline and Close resume it, a message
// to the client does not.
func TestIdle(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	got, due, closed := make(chan string, 1), make(chan struct{}, 1), make(chan error, 1)
	var c *conn
	c = serve(t, Options{IdleAfter: time.Millisecond}, server, &funcs{
		receive: func(p []byte) (int, bool) {
			if string(p) == "two" {
				c.SetDeadline(time.Now().Add(50 * time.Millisecond))
			}
			got <- string(p)
			return len(p), false
		},
		deadline: func(time.Time) { due <- struct{}{} }, closed: closed})
	for _, s := range []string{"one", "two"} {
		waitIdle(t, c)
		if _, err := client.Write([]byte(s)); err != nil {
			t.Fatal(err)
		}
		if p := <-got; p != s {
			t.Errorf("got %q, want %q", p, s)
		}
	}
	<-due
	waitIdle(t, c)
	c.Write([]byte("out"))
	if _, err := client.Read(make([]byte, 3)); err != nil {
		t.Error(err)
	}
	waitIdle(t, c)
	c.SetDeadline(time.Now().Add(time.Hour))
	c.SetDeadline(time.Now().Add(time.Millisecond))
	<-due
	waitIdle(t, c)
	want := errors.New("over")
	c.Close(want)
	_ = client.Close()
	if err := <-closed; !errors.Is(err, want) {
		t.Errorf("closed with %v, want %v", err, want)
	}
	c.server.watcher.mu.Lock()
	defer c.server.watcher.mu.Unlock()
	if n := len(c.server.watcher.conns); n > 0 {
		t.Errorf("the watcher still has %d connections", n)
	}
}

// layered has read what a client has sent, and gives it on in pieces, as TLS does with a record.
type layered struct {
	net.Conn
	pieces []string
}

func (l *layered) NetConn() net.Conn { return l.Conn }

func (l *layered) Read(p []byte) (int, error) {
	if len(l.pieces) == 0 {
		return l.Conn.Read(p)
	}
	n := copy(p, l.pieces[0])
	l.pieces = l.pieces[1:]
	return n, nil
}

// TestIdle_Parked: a connection that was parked for longer than Rest reads what is left above its socket.
func TestIdle_Parked(t *testing.T) {
	server, _ := tcpPair(t)
	got := make(chan string, 2)
	parked := false
	c := serve(t, Options{IdleAfter: 50 * time.Millisecond}, &layered{server, []string{"one", "two"}}, &funcs{
		receive: func(p []byte) (int, bool) {
			if !parked {
				parked = true
				return 0, true
			}
			got <- string(p)
			return len(p), false
		}, deadline: func(time.Time) {}, closed: make(chan error, 1)})
	select {
	case p := <-got:
		t.Fatalf("got %q while parked", p)
	case <-time.After(100 * time.Millisecond): // longer than IdleAfter; only real sockets become idle
	}
	c.Wake()
	for _, want := range []string{"one", "two"} {
		select {
		case p := <-got:
			if p != want {
				t.Errorf("got %q, want %q", p, want)
			}
		case <-time.After(5 * time.Second):
			t.Fatalf("%q was not read", want)
		}
	}
}
