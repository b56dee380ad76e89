package enginetest

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// echo sends its input back. Like real handlers, it stops reading while the peer does not read.
type echo struct {
	probe
	mu      sync.Mutex
	blocked bool
}

func newEcho() *echo {
	e := &echo{}
	e.receive = func(_ time.Time, b []byte) (int, bool) {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.blocked {
			return 0, true
		}
		n := e.conn.Write(b)
		e.blocked = n < len(b)
		return n, e.blocked
	}
	e.writable = func(time.Time) {
		e.mu.Lock()
		e.blocked = false
		e.mu.Unlock()
		e.conn.Wake()
	}
	return e
}

// Everything comes back in order, however slowly it is read.
func testEcho(f *fixture) {
	e := newEcho()
	client := f.open(&e.probe)
	want := pattern(4 << 20)
	go func() { _, _ = client.Write(want) }()
	f.expect(client, want)
}

// expect reads what a client must get.
func (f *fixture) expect(client net.Conn, want []byte) {
	f.Helper()
	got := make([]byte, len(want))
	_ = client.SetReadDeadline(time.Now().Add(f.timeout))
	n, err := io.ReadFull(client, got)
	if err != nil {
		f.Fatalf("client: %v after %d of %d bytes", err, n, len(want))
	}
	if !bytes.Equal(got, want) {
		f.Fatal("client: bytes are wrong or out of order")
	}
}

// writeAll writes want from Receive and Writable, like a handler with a queue.
type writeAll struct {
	probe
	mu      sync.Mutex
	rest    []byte
	send    func([]byte) int // nil = Write
	blocked chan int         // how much was left when Write took less
	done    chan struct{}
}

func newWriteAll(want []byte) *writeAll {
	w := &writeAll{rest: want, blocked: make(chan int, 1000), done: make(chan struct{})}
	w.receive = func(_ time.Time, b []byte) (int, bool) {
		w.write()
		return len(b), false
	}
	w.writable = func(time.Time) { w.write() }
	return w
}

func (w *writeAll) write() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.rest) == 0 {
		return
	}
	send := w.send
	if send == nil {
		send = w.conn.Write
	}
	n := send(w.rest)
	w.rest = w.rest[n:]
	if len(w.rest) == 0 {
		close(w.done)
		return
	}
	w.blocked <- len(w.rest)
}

// Write takes what it can; Writable is called for the rest.
func testWriteSlow(f *fixture) {
	want := pattern(16 << 20)
	w := newWriteAll(want)
	client := f.open(&w.probe)
	f.send(client, "go")
	if left := next(f, w.blocked, "Write that takes less"); left > len(want) {
		f.Fatalf("left %d", left)
	}
	f.expect(client, want)
	next(f, w.done, "the last Write")
}

// Writev takes what it can of many pieces, of any size, in their order.
func testWritev(f *fixture) {
	want := pattern(16 << 20)
	w := newWriteAll(want)
	w.send = func(p []byte) int {
		var list [][]byte
		for n := 1; len(p) > 0; n = n%150 + 1 {
			k := min(len(p), n*n*n%99_991+1)
			list, p = append(list, p[:k]), p[k:]
		}
		return w.conn.Writev(list)
	}
	client := f.open(&w.probe)
	f.send(client, "go")
	next(f, w.blocked, "Writev that takes less")
	f.expect(client, want)
	next(f, w.done, "the last Writev")
	w.conn.Close(nil)
	next(f, w.closed, "Closed")
	equal(f, w.conn.Writev([][]byte{{1}, {2}}), 0, "Writev after Closed")
}

// Writable is called while Receive is busy with other input.
func testWriteWhileReceiving(f *fixture) {
	want := pattern(8 << 20)
	w := newWriteAll(want)
	got := make(chan string, 1)
	lines := w.lines(got)
	first := true
	w.receive = func(now time.Time, b []byte) (int, bool) {
		if first {
			first = false
			w.write()
		}
		return lines(now, b)
	}
	client := f.open(&w.probe)
	go func() {
		for range 2000 {
			_, _ = io.WriteString(client, strings.Repeat("x", 100)+"\n")
		}
	}()
	go func() {
		for range got {
		}
	}()
	f.expect(client, want)
	next(f, w.done, "the last Write")
	p := w.conn
	p.Close(nil)
	next(f, w.closed, "Closed")
	close(got)
}

// A connection that cannot be written to ends, even if nobody reads from it.
func testWriteError(f *fixture) {
	p := &probe{receive: func(_ time.Time, b []byte) (int, bool) { return 0, true }}
	client := f.open(p)
	f.send(client, "a")
	_ = client.Close()
	if !timetest.Until(f.timeout, func() bool {
		p.conn.Write(make([]byte, 1<<16))
		return len(p.closed) > 0
	}) {
		f.Fatal("a connection without peer stays open")
	}
	if err := <-p.closed; err == nil || err == io.EOF {
		f.Fatalf("Closed: got %v, want the error of a write", err)
	}
}

// A handler may write from within newHandler.
func testWriteBeforeServed(f *fixture) {
	want := pattern(1 << 20)
	w := newWriteAll(want)
	w.init = w.write
	f.expect(f.open(&w.probe), want)
	next(f, w.done, "the last Write")
}
