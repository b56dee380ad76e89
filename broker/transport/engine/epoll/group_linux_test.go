package epoll

import (
	"slices"
	"sync"
	"testing"
	"time"
)

type grouped struct {
	*funcs
	group sync.Locker
}

func (g grouped) Group() sync.Locker { return g.group }

// TestGroups: the connections of a busy group take turns, and all others are served in each.
func TestGroups(t *testing.T) {
	l, busy := newStepped(t), new(sync.Mutex)
	served := make([]int, 5)
	for i, group := range []sync.Locker{busy, busy, busy, new(sync.Mutex), nil} {
		server, client := tcpPair(t)
		var c *conn
		h := &funcs{closed: make(chan error, 1), receive: func([]byte) (int, bool) {
			for began := time.Now(); time.Since(began) < groupShare; {
			}
			served[i]++
			c.Wake()
			return 0, true
		}}
		c = l.serve(server, h)
		c.h = grouped{h, group}
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	for len(l.next) < len(served) {
		l.poller.poll(0)
		l.collect(time.Now())
	}
	for range 6 {
		l.turn(time.Now())
	}
	if want := []int{2, 2, 2, 6, 6}; !slices.Equal(served, want) {
		t.Errorf("served %v times, want %v", served, want)
	}
}
