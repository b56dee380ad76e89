package graphite

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// fake is a carbon in memory, with what the kernel does: what was written waits
// in a socket's buffer of 64 kB until carbon reads it, and is lost when the
// connection ends before that.
type fake struct {
	mu                  sync.Mutex
	down                bool // connections are refused
	refusing            bool // connections are accepted and closed, as by a proxy without a backend
	hung                bool // nothing is read
	sockets             []*socket
	attempts            []time.Time
	got                 map[string]map[int64]string // name -> time -> value
	writes              [][]byte
	twice               int // points that came again
	addresses, networks []string
}

type socket struct {
	f     *fake
	end   net.Conn
	buf   []byte
	reset atomic.Bool   // it was closed with unread data
	more  chan struct{} // room for one: carbon reads again
}

const socketRoom = 64 << 10

func newFake() *fake { return &fake{got: map[string]map[int64]string{}} }

// dial is Deps.Dial.
func (f *fake) dial(ctx context.Context, network, address string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.attempts = append(f.attempts, time.Now())
	f.networks, f.addresses = append(f.networks, network), append(f.addresses, address)
	if f.down {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	client, server := net.Pipe()
	s := &socket{f: f, end: server, more: make(chan struct{}, 1)}
	f.sockets = append(f.sockets, s)
	if f.refusing {
		timetest.AfterFunc(time.Millisecond, func() { _ = server.Close() })
		go func() { _, _ = io.Copy(io.Discard, server) }()
		return client, nil
	}
	go s.receive()
	return clientEnd{client, s}, nil
}

// clientEnd reports a reset as TCP does.
type clientEnd struct {
	net.Conn
	s *socket
}

func (c clientEnd) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil && c.s.reset.Load() {
		err = syscall.ECONNRESET
	}
	return n, err
}

// hangUp closes all connections while the carbon stays up, as a proxy does.
func (f *fake) hangUp(reset bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.sockets {
		s.reset.Store(reset)
		_ = s.end.Close()
	}
	f.sockets = nil
}

// receive is the kernel's part.
func (s *socket) receive() {
	tmp := make([]byte, 4096)
	for {
		n, err := s.end.Read(tmp)
		s.f.mu.Lock()
		s.buf = append(s.buf, tmp[:n]...)
		if n > 0 {
			s.f.writes = append(s.f.writes, bytes.Clone(tmp[:n]))
		}
		s.read()
		full := len(s.buf) >= socketRoom
		s.f.mu.Unlock()
		if err != nil {
			return
		}
		if full {
			<-s.more
		}
	}
}

// read is carbon's part: it takes whole lines.
func (s *socket) read() {
	for !s.f.hung {
		line, rest, whole := bytes.Cut(s.buf, []byte("\n"))
		if !whole {
			break
		}
		s.buf = rest
		s.f.line(string(line))
	}
	if len(s.buf) < socketRoom {
		s.goOn()
	}
}

func (s *socket) goOn() {
	select {
	case s.more <- struct{}{}:
	default:
	}
}

func (f *fake) line(line string) {
	var name, v string
	var at int64
	if n, err := fmt.Sscanf(line, "%s %s %d", &name, &v, &at); n != 3 || err != nil {
		panic("not a line of carbon's: " + line)
	}
	if f.got[name] == nil {
		f.got[name] = map[int64]string{}
	}
	if _, again := f.got[name][at]; again {
		f.twice++
	}
	f.got[name][at] = v
}

// set changes the state of the carbon: when it goes down its connections end,
// with what it had not read.
func (f *fake) set(down, hung bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.down, f.hung = down, hung
	for _, s := range f.sockets {
		if down {
			s.reset.Store(len(s.buf) > 0)
			_ = s.end.Close()
			s.buf = nil
			s.goOn()
		} else {
			s.read()
		}
	}
	if down {
		f.sockets = nil
	}
}

// tried returns when connections were tried, and forgets that.
func (f *fake) tried() []time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := f.attempts
	f.attempts = nil
	return list
}

// times returns the times of the points of a name, by their order.
func (f *fake) times(name string) map[int64]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := map[int64]string{}
	maps.Copy(all, f.got[name])
	return all
}

// lines is a log in memory.
type lines struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// fixture is a sender to a fake carbon, of a catalogue whose socket_open rises
// by one per second.
type fixture struct {
	*Sender
	carbon *fake
	log    *lines
	asked  atomic.Int64 // snapshots
}

func (x *fixture) Snapshot(now time.Time) *metric.Snapshot {
	x.asked.Add(1)
	b := metric.NewBroker()
	b.SocketOpen.Inc(now.Unix())
	return metric.NewCatalogue(b, &metric.Gauges{}).Snapshot(now)
}

func start(t *testing.T, c *Config) *fixture {
	t.Helper()
	x := &fixture{carbon: newFake(), log: &lines{}}
	x.Sender = Start(c, Deps{Snapshots: x, Log: slog.New(slog.NewTextHandler(x.log, nil)), Dial: x.carbon.dial})
	return x
}

func targets(t Target) *Config { return &Config{Targets: map[string]Target{"x": t}} }

func base() Target {
	return Target{Enabled: true, Host: "h", Port: 2003, Protocol: "tcp", Interval: 10 * time.Second,
		Connect: 5 * time.Second, Reconnect: 15 * time.Second, Buffer: 100_000}
}
