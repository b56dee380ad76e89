package epoll

import (
	"io"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

type grouped struct {
	*funcs
	group sync.Locker
}

func (g grouped) Group() sync.Locker { return g.group }

// TestWorker_BlockedGroupDelaysNoOther: while a handler of one group does not return, other connections of its loop get their
// input, their deadlines and their end.
func TestWorker_BlockedGroupDelaysNoOther(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // one loop
	s := newServer(Options{})
	defer s.Close(nil)
	start := func(group sync.Locker, receive func()) net.Conn {
		server, client := tcpPair(t)
		s.Add(server, func(c engine.Conn) engine.Handler {
			return grouped{&funcs{
				receive: func(p []byte) (int, bool) {
					receive()
					c.SetDeadline(time.Now().Add(time.Millisecond))
					return c.Write(p), false
				},
				deadline: func(time.Time) { c.Close(nil) },
			}, group}
		})
		_, _ = client.Write([]byte("x"))
		return client
	}
	finish := func(client net.Conn) {
		defer client.Close()
		_ = client.SetDeadline(time.Now().Add(20 * time.Second))
		if got, err := io.ReadAll(client); string(got) != "x" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	}
	blocked, other := make(chan struct{}), new(sync.Mutex)
	slow := start(new(sync.Mutex), func() { blocked <- struct{}{}; <-blocked })
	<-blocked
	for _, group := range []sync.Locker{nil, other, other} {
		finish(start(group, func() {}))
	}
	close(blocked)
	finish(slow)
}

// regrouping is in another group, or in none, after each byte.
type regrouping struct {
	*funcs
	groups []sync.Locker
	bytes  int
}

func (r *regrouping) Group() sync.Locker { return r.groups[r.bytes%len(r.groups)] }
func (*regrouping) ReadLimit() int       { return 1 }

// TestWorker_GroupChanges: no event is lost when a connection changes its runner, and the loop stops reading once it has a group.
func TestWorker_GroupChanges(t *testing.T) {
	s := newServer(Options{})
	defer s.Close(nil)
	groups := []sync.Locker{nil, new(sync.Mutex), new(sync.Mutex)}
	var clients sync.WaitGroup
	for range 8 {
		server, client := tcpPair(t)
		s.Add(server, func(c engine.Conn) engine.Handler {
			r := &regrouping{groups: groups}
			r.funcs = &funcs{receive: func(p []byte) (int, bool) {
				if r.Group() != nil && c.(*conn).worker == nil {
					t.Error("the loop has served a connection with a group")
				}
				r.bytes++
				return c.Write(p), false
			}}
			return r
		})
		clients.Go(func() {
			defer client.Close()
			_ = client.SetDeadline(time.Now().Add(20 * time.Second))
			for range 300 {
				_, _ = client.Write([]byte("xy"))
				if _, err := io.ReadFull(client, make([]byte, 2)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
}
