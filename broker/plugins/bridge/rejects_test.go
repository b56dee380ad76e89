package bridge_test

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

const tooDeep = "a/b/c/d/e/f/g/h/i/j/k"

// gated holds the commits of messages to tooDeep until open is closed.
type gated struct {
	store.Store
	open    chan struct{}
	err     error // their result
	commits atomic.Int32
}

func (s *gated) Commit(b *store.Batch, done func(error)) {
	if !slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Entry.Message != nil && op.Entry.Message.Topic == tooDeep }) {
		s.Store.Commit(b, done)
		return
	}
	s.commits.Add(1)
	go func() {
		if <-s.open; s.err != nil {
			done(s.err)
		} else {
			s.Store.Commit(b, done)
		}
	}()
}

// Dead letters do not hold up later messages. They are acknowledged only after their commit, and in order with those.
func TestBridge_IncomingDeadLettersDoNotBlock(t *testing.T) {
	const n = 100
	for _, failure := range []error{nil, errors.New("no quorum")} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		s := &gated{Store: memstore.New(), open: make(chan struct{}), err: failure}
		local, _ := start(t, brokertest.Options{Store: s, Set: []string{"topic_max_depth=10"}}, l.Addr().String(), "topic.1=# in 2", "mqtt_version=5", "restart_timeout=86400")
		sub, _ := local.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
		sub.Subscribe(0, "good")
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		remote := client.New(c, 0)
		_, _ = remote.Receive() // CONNECT
		_ = remote.Send(&packet.Connack{})
		var got, want []uint16
		for id := uint16(1); id <= n; id++ {
			_ = remote.Send(&packet.Publish{Topic: []string{"good", tooDeep}[id%2], QoS: mqtt.QoS(1 + id/2%2), PacketID: id})
			if failure == nil {
				want = append(want, id)
			}
		}
		func() {
			defer close(s.open)
			for range n / 2 {
				sub.Take()
			}
		}()
		for err == nil && len(got) < n {
			var p packet.Packet
			p, err = remote.Receive()
			switch p := p.(type) {
			case *packet.Puback:
				got = append(got, p.PacketID)
			case *packet.Pubrec:
				got = append(got, p.PacketID)
			}
		}
		if !slices.Equal(got, want) || s.commits.Load() == 0 || s.commits.Load() > 2 {
			t.Errorf("%d commits with the result %v: acknowledged %v", s.commits.Load(), failure, got)
		}
	}
}
