package bridge_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/crashtest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// scissors is a proxy between a bridge and the other broker. It interrupts the connection
// repeatedly at any point, for example within a packet or before an acknowledgement.
type scissors struct {
	net.Listener
	to   string
	cuts atomic.Int64           // how often it was cut
	all  atomic.Int64           // connections
	hurt atomic.Pointer[func()] // called after each cut
}

func newScissors(t *testing.T, to string) *scissors {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &scissors{Listener: l, to: to}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() { s.join(c) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	return s
}

// join copies in both directions until one ends or has copied its number of bytes.
func (s *scissors) join(c net.Conn) {
	defer c.Close()
	s.all.Add(1)
	d, err := net.Dial("tcp", s.to)
	if err != nil {
		return
	}
	var both sync.WaitGroup
	for _, way := range [][2]net.Conn{{c, d}, {d, c}} {
		both.Go(func() {
			defer c.Close()
			defer d.Close()
			share := 200 + rand.Int64N(4000)
			if s.cuts.Load() >= 3 { // else what is sent again may never get through
				share <<= rand.IntN(5)
			}
			if _, err := io.CopyN(way[1], way[0], share); err == nil {
				s.cuts.Add(1)
			}
		})
	}
	both.Wait()
	if f := s.hurt.Load(); f != nil {
		(*f)()
	}
}

// stream publishes messages 1 to n at one broker, and passes what arrives at the other one to the
// checker.
func stream(t *testing.T, from, to *brokertest.Broker, topic string, q mqtt.QoS, n int, check *crashtest.Checker, id int) (done func()) {
	t.Helper()
	name := fmt.Sprint(topic, id)
	sub, _ := to.Connect(packet.Connect{ClientID: "sub" + name, CleanStart: true})
	sub.Subscribe(2, topic)
	pub, _ := from.Connect(packet.Connect{ClientID: "pub" + name, CleanStart: true})
	var both sync.WaitGroup
	both.Go(func() {
		for i := 1; i <= n; i++ {
			check.Sent(id, q, i)
			if pub.Publish(packet.Publish{Topic: topic, Payload: strconv.AppendInt(nil, int64(i), 10), QoS: q}) == 0 {
				check.Acked(id, q, i)
			}
		}
	})
	both.Go(func() {
		for last := 0; last < n; {
			m, err := sub.Receive()
			if err != nil {
				return // Verdict tells what is missing
			}
			p, ok := m.(*packet.Publish)
			if !ok {
				continue
			}
			last, _ = strconv.Atoi(string(p.Payload))
			check.Got(id, id, q, last)
			if a := (packet.Ack{PacketID: p.PacketID}); p.QoS == 1 {
				sub.Send(&packet.Puback{Ack: a})
			} else {
				sub.Send(&packet.Pubrec{Ack: a}, &packet.Pubcomp{Ack: a})
			}
		}
	})
	return both.Wait
}

// judged returns a checker for one stream, with a separate subscriber.
func judged(t *testing.T, direction string, q mqtt.QoS, options ...string) (verdict []string, s *scissors) {
	t.Helper()
	remote := brokertest.Start(t, brokertest.Options{Set: []string{"listener.tcp.default.allowed_protocol_versions=3,4,5,131,132", "max_offline_messages=100000", "max_online_messages=100000"}})
	s = newScissors(t, remote.Addr)
	local, p := start(t, brokertest.Options{Set: []string{"max_offline_messages=100000", "max_online_messages=100000"}}, s.Addr().String(),
		append([]string{fmt.Sprintf("topic.1=* %s %d", direction, q), "restart_timeout=1"}, options...)...)
	p.wait("up", isUp)
	hurry := func() { p.Retry("") }
	s.hurt.Store(&hurry)
	check := crashtest.NewChecker(1)
	from, to := local, remote
	if direction == "in" {
		from, to = remote, local
	}
	done := stream(t, from, to, "t", q, 2000, check, 0)
	done()
	return check.Verdict(), s
}

// TestBridge_Cut: although the connection is interrupted repeatedly, no acknowledged message is
// lost, those of QoS 2 arrive once, and all arrive in order.
func TestBridge_Cut(t *testing.T) {
	for _, version := range longtest.Pick([]string{"5"}, []string{"3", "4", "5"}) {
		for _, direction := range []string{"out", "in"} {
			for _, q := range []mqtt.QoS{1, 2} {
				t.Run(fmt.Sprintf("v%s/%s/%d", version, direction, q), func(t *testing.T) {
					t.Parallel()
					verdict, s := judged(t, direction, q, "mqtt_version="+version)
					for _, bad := range verdict {
						t.Error(bad)
					}
					if all, cuts := s.all.Load(), s.cuts.Load(); cuts < 3 || all > cuts+2 {
						t.Errorf("%d connections, of which %d were cut: the others ended by themselves", all, cuts)
					}
				})
			}
		}
	}
}

// TestBridge_CutFault makes an error on purpose: the other broker forgets the bridge's session at
// each interruption, and takes repeated messages for new ones. The checker must detect that.
func TestBridge_CutFault(t *testing.T) {
	for range 10 {
		if verdict, _ := judged(t, "out", mqtt.ExactlyOnce, "cleansession=on"); len(verdict) > 0 {
			return
		}
	}
	t.Error("messages that come twice are not noticed")
}
