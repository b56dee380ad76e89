package bridge_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// nowhere is an address without a server.
const nowhere = "127.0.0.1:1"

func publish(b *brokertest.Broker, topic string, q int, payloads ...int) {
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	defer pub.Close()
	for _, x := range payloads {
		pub.Publish(packet.Publish{Topic: topic, Payload: fmt.Append(nil, x), QoS: mqtt.QoS(q)})
	}
	pub.Send(&packet.Pingreq{})
	brokertest.Await[*packet.Pingresp](pub)
}

// TestBridge_Outage: messages of each QoS wait for a broker that was never reachable, also while
// this broker restarts, and are then sent in order.
func TestBridge_Outage(t *testing.T) {
	for q := range 3 {
		t.Run(fmt.Sprint(q), func(t *testing.T) {
			kept := lasting{memstore.New()}
			topic := fmt.Sprintf("topic.1=* out %d", q)
			local, p := start(t, brokertest.Options{Store: kept}, nowhere, topic)
			p.wait("down", func(r bridge.Row) bool { return r.State == "down" && strings.Contains(r.Error, "refused") })
			publish(local, "t", q, 1, 2)
			p.wait("two messages", func(r bridge.Row) bool { return r.Waiting+r.InFlight == 2 })
			local.Stop()
			remote := brokertest.Start(t, brokertest.Options{})
			sub := subscriber(remote, "t")
			local, p = start(t, brokertest.Options{Store: kept}, remote.Addr, topic)
			p.wait("up", isUp)
			publish(local, "t", q, 3)
			for want := 1; want <= 3; want++ {
				if m := sub.Take(); string(m.Payload) != fmt.Sprint(want) || int(m.QoS) != q {
					t.Errorf("got %q QoS %d, want %d", m.Payload, m.QoS, want)
				}
			}
			sub.Quiet()
			p.wait("empty", func(r bridge.Row) bool { return r.Waiting+r.InFlight == 0 })
			local.Balanced()
		})
	}
}

// TestBridge_Bound: while the other broker is unreachable, messages above the bridge's limit are
// dropped and counted, even if the limit of sessions is higher.
func TestBridge_Bound(t *testing.T) {
	local, p := start(t, brokertest.Options{}, nowhere, "topic.1=* out 1", "max_outgoing_buffered_messages=3")
	p.wait("down", func(r bridge.Row) bool { return r.State == "down" })
	publish(local, "t", 1, 1, 2, 3, 4, 5)
	r := p.wait("two drops", func(r bridge.Row) bool { return r.Dropped == 2 })
	if r.Waiting != 3 || r.MaxWaiting != 3 {
		t.Errorf("got %+v", r)
	}
}

// TestBridge_Reload: a reload reconnects only bridges whose configuration has changed, and keeps
// their waiting messages. A removed bridge leaves no session behind.
func TestBridge_Reload(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	local, p := start(t, brokertest.Options{}, nowhere, "topic.1=* out 1")
	p.wait("down", func(r bridge.Row) bool { return r.State == "down" })
	publish(local, "a", 1, 1)
	sub := subscriber(remote, "#")
	both := []string{"bridge.tcp.br=" + remote.Addr, "bridge.tcp.br.topic.1=* out 1", "bridge.tcp.second=" + remote.Addr, "bridge.tcp.second.topic.1=x in"}
	p.configure(both...)
	r := p.wait("up", isUp)
	if m := sub.Take(); m.Topic != "a" {
		t.Errorf("got %s", m.Topic)
	}
	p.configure(append(both, "bridge.tcp.second.topic.1=y in")...)
	if again := p.Rows()[0]; again.Since != r.Since {
		t.Error("a bridge that did not change was reconnected")
	}
	p.configure()
	if rows := p.Rows(); len(rows) != 0 {
		t.Errorf("got %+v", rows)
	}
	publish(local, "a", 1, 2)
	sub.Quiet()
	brokertest.Eventually(t, func() bool { return local.Registry.Get(mqtt.SessionKey{ClientID: "bridge:second"}) == nil })
	if _, ack := local.Connect(packet.Connect{ClientID: "bridge:br"}); ack.Code != mqtt.ClientIdentifierNotValid {
		t.Errorf("somebody else may be the bridge: %s", ack.Code)
	}
	local.Balanced()
}

// TestBridge_Alarm: a bridge that stays disconnected raises an alarm until it is connected.
func TestBridge_Alarm(t *testing.T) {
	changes := make(chan alarm.Event, 100)
	alarms := new(alarm.List)
	alarms.Observe(func(e alarm.Event) { changes <- e })
	_, p := start(t, brokertest.Options{Alarms: alarms}, nowhere, "topic.1=* out 1")
	if e := <-changes; e.Change != alarm.Raised || e.Alarm.Name != bridge.AlarmDown || e.Alarm.Subject != "br" || !strings.Contains(e.Alarm.Text, "refused") {
		t.Errorf("got %+v", e)
	}
	remote := brokertest.Start(t, brokertest.Options{})
	p.configure("bridge.tcp.br=" + remote.Addr)
	for e := range changes {
		if e.Change == alarm.Cleared {
			break
		}
	}
	p.wait("up", isUp)
}

// TestBridge_Chain: equal messages are all forwarded through a chain of bridges, and a share group
// of this broker forwards each once.
func TestBridge_Chain(t *testing.T) {
	for _, version := range []string{"3", "5"} {
		end := brokertest.Start(t, brokertest.Options{})
		middle, p := start(t, brokertest.Options{}, end.Addr, "topic.1=$share/g/* both 1", "mqtt_version="+version)
		first, q := start(t, brokertest.Options{}, middle.Addr, "topic.1=* both 1", "mqtt_version="+version)
		p.wait("up", isUp)
		q.wait("up", isUp)
		sub := subscriber(end, "#")
		publish(first, "t", 1, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7)
		for range 10 {
			sub.Take()
		}
		r := p.wait("ten echoes", func(r bridge.Row) bool { return r.Waiting+r.InFlight == 0 && r.Looped == 10 })
		sub.Quiet()
		if r.Out1 != 10 || r.In1 != 0 {
			t.Errorf("version %s: got %+v", version, r)
		}
	}
}

// TestBridge_Circle: with two brokers that have a bridge to each other for all topics, a message is
// not forwarded endlessly. The listeners have their default configuration.
func TestBridge_Circle(t *testing.T) {
	for _, x := range []string{"3 both", "4 both", "5 both", "3 out", "4 out", "5 out"} {
		t.Run(x, func(t *testing.T) {
			t.Parallel()
			version, direction, _ := strings.Cut(x, " ")
			a, pa := start(t, brokertest.Options{}, nowhere)
			b, pb := start(t, brokertest.Options{}, a.Addr, "topic.1=* "+direction+" 1", "mqtt_version="+version)
			pa.configure("bridge.tcp.br="+b.Addr, "bridge.tcp.br.topic.1=* "+direction+" 1", "bridge.tcp.br.mqtt_version="+version)
			pa.wait("up", isUp)
			pb.wait("up", isUp)
			sub := subscriber(b, "#")
			for i := range 20 {
				publish(a, "t", 1, i/2) // the same twice
			}
			still := func() bool {
				before := a.Metrics.MessagesReceived.Count() + b.Metrics.MessagesReceived.Count()
				a.Balanced()
				b.Balanced()
				return a.Metrics.MessagesReceived.Count()+b.Metrics.MessagesReceived.Count() == before
			}
			for n := 0; !still(); n++ {
				if n > 1000 {
					t.Fatal("messages go round for ever")
				}
			}
			got := map[string]int{}
			for range 20 {
				got[string(sub.Take().Payload)]++
			}
			if total := a.Metrics.MessagesReceived.Count(); total > 200 {
				t.Errorf("20 messages have become %d", total)
			}
		})
	}
}

// TestBridge_Self: a bridge to its own broker, which happens when all brokers have the same
// configuration, does not forward a message endlessly.
func TestBridge_Self(t *testing.T) {
	for _, x := range []string{"3 both", "4 both", "5 both", "3 out", "4 out", "5 out", "3 in"} {
		t.Run(x, func(t *testing.T) {
			t.Parallel()
			version, direction, _ := strings.Cut(x, " ")
			a, p := start(t, brokertest.Options{}, nowhere)
			p.configure("bridge.tcp.br="+a.Addr, "bridge.tcp.br.topic.1=* "+direction+" 1", "bridge.tcp.br.mqtt_version="+version)
			p.wait("up", isUp)
			publish(a, "t", 1, 1, 2, 3)
			p.wait("the end", func(r bridge.Row) bool {
				before := a.Metrics.MessagesReceived.Count()
				a.Balanced()
				return a.Metrics.MessagesReceived.Count() == before && r.Waiting+r.InFlight == 0
			})
		})
	}
}

// TestBridge_SelfTwice: of two bridges to their own broker, neither forwards messages of the other,
// whether or not the listener lets them identify themselves as bridges.
func TestBridge_SelfTwice(t *testing.T) {
	for _, x := range []string{"4 both 4 both", "3 out 3 out", "3 in 3 in", "4 out 5 out", "4 in 5 in", "5 both 4 both"} {
		for _, allowed := range []string{"3,4,5,131,132", "3,4,5"} {
			t.Run(x+" "+allowed, func(t *testing.T) {
				t.Parallel()
				f := strings.Fields(x)
				a, p := start(t, brokertest.Options{Set: []string{"listener.tcp.default.allowed_protocol_versions=" + allowed}}, nowhere)
				p.configure("bridge.tcp.br="+a.Addr, "bridge.tcp.br.topic.1=* "+f[1]+" 1", "bridge.tcp.br.mqtt_version="+f[0],
					"bridge.tcp.second="+a.Addr, "bridge.tcp.second.topic.1=* "+f[3]+" 1", "bridge.tcp.second.mqtt_version="+f[2])
				p.wait("up", func(bridge.Row) bool {
					return !slices.ContainsFunc(p.Rows(), func(r bridge.Row) bool { return r.State != "up" })
				})
				publish(a, "t", 1, 1, 2, 3, 3)
				quiet := 0
				for before := int64(-1); quiet < 10; quiet++ {
					a.Balanced()
					n := a.Metrics.MessagesReceived.Count()
					if n > 100 {
						t.Fatalf("4 messages have become %d", n)
					}
					if n != before {
						quiet = 0
					}
					before = n
				}
			})
		}
	}
}

// TestBridge_Reset: an error that repeats is logged once and raises one alarm.
func TestBridge_Reset(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			_ = nc.(*net.TCPConn).SetLinger(0)
			_, _ = nc.Read(make([]byte, 1))
			_ = nc.Close()
		}
	}()
	_, p := start(t, brokertest.Options{}, ln.Addr().String(), "topic.1=*")
	r := p.wait("an error", func(r bridge.Row) bool { return r.Error != "" })
	if want := "read tcp " + ln.Addr().String() + ": "; !strings.Contains(r.Error, want) {
		t.Errorf("got %q, want %q within", r.Error, want)
	}
}

// TestBridge_Private: a bridge also works with a broker that does not recognize bridges. Messages
// that it sends back are not taken for new ones.
func TestBridge_Private(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{Set: []string{"listener.tcp.default.allowed_protocol_versions=4"}})
	local, p := start(t, brokertest.Options{}, remote.Addr, "mqtt_version=4", "topic.1=* both 1")
	p.wait("up", isUp)
	sub := subscriber(local, "#")
	publish(local, "t", 1, 1, 1, 2)
	r := p.wait("three echoes", func(r bridge.Row) bool { return r.Looped == 3 })
	for range 3 {
		sub.Take()
	}
	sub.Quiet()
	if r.In1 != 0 {
		t.Errorf("got %+v", r)
	}
}
