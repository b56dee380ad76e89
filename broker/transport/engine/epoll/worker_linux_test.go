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
