package bridge_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// series returns messages for send, with ascending sizes.
func series(topic string, first, last int) (list []string) {
	for size := first; size <= last; size++ {
		list = append(list, fmt.Sprint(topic, "=", size))
	}
	return list
}

// arrivals returns the accepted messages of a topic, including repeats.
func (f *fussy) arrivals(topic string) (list []string) {
	f.with(func() {
		list = slices.DeleteFunc(slices.Clone(f.messages), func(m string) bool { return !strings.HasPrefix(m, topic+"=") })
	})
	return list
}

// manyMessages is more than an outbox keeps in memory.
const manyMessages = 2500

// TestBridge_SetAside: a refused message holds up only its own topic, also after a restart. In the end each message has
// arrived once, and in order.
func TestBridge_SetAside(t *testing.T) {
	for name, c := range map[string]struct {
		qos      int
		reaction reaction
	}{"quota": {1, noQuota}, "quota with QoS 2": {2, noQuota}, "unspecified": {1, fail}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			full := true
			remote := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
				if m, ok := p.(*packet.Publish); ok && full && m.Topic == "odd" && len(m.Payload) == 1 {
					return c.reaction
				}
				return accept
			})
			o, options := brokertest.Options{Store: lasting{memstore.New()}}, []string{"mqtt_version=5", "restart_timeout=1", fmt.Sprint("topic.1=* out ", c.qos)}
			local, p := start(t, o, remote.addr, options...)
			waitAside := func(n int64, good int) {
				t.Helper()
				p.wait("past the refused topic", func(r bridge.Row) bool {
					return r.SetAside == n && r.Waiting+r.InFlight == n && len(remote.arrivals("good")) == good
				})
			}
			send(t, local, "odd=1")
			waitAside(1, 0)
			send(t, local, append(series("odd", 2, manyMessages), series("good", 1, 300)...)...)
			waitAside(manyMessages, 300)
			local.Stop()
			local, p = start(t, o, remote.addr, options...)
			send(t, local, "good=301")
			waitAside(manyMessages, 301)
			remote.with(func() { full = false })
			r := p.wait("idle", isIdle)
			for topic, n := range map[string]int{"odd": manyMessages, "good": 301} {
				if got := remote.arrivals(topic); !slices.Equal(got, series(topic, 1, n)) {
					t.Errorf("arrived %v", got)
				}
			}
			remote.with(func() {
				if remote.connections != 2 || r.DeadLetters+r.Dropped != 0 {
					t.Errorf("%d connections, bridge %+v", remote.connections, r)
				}
			})
		})
	}
}

// TestBridge_RefusedInFlight: if messages are refused while later ones are in flight, none is lost, and with QoS 1 their
// last arrivals are in order. With QoS 2 none is repeated.
func TestBridge_RefusedInFlight(t *testing.T) {
	for _, qos := range []int{1, 2} {
		t.Run(fmt.Sprint(qos), func(t *testing.T) {
			t.Parallel()
			refused := map[int]bool{}
			remote := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
				if m, ok := p.(*packet.Publish); ok && len(m.Payload)%450 == 7 && !refused[len(m.Payload)] {
					refused[len(m.Payload)] = true
					return noQuota
				}
				return accept
			})
			local, p := start(t, brokertest.Options{}, nowhere, "mqtt_version=5", fmt.Sprint("topic.1=* out ", qos))
			want := series("a", 1, 1500)
			send(t, local, want...)
			p.configure(append(p.set[1:], "bridge.tcp.br="+remote.addr)...)
			p.wait("idle", isIdle)
			got := remote.arrivals("a")
			var last []string
			for i, m := range got {
				if !slices.Contains(got[i+1:], m) {
					last = append(last, m)
				}
			}
			if len(last) != len(want) || qos == 1 && !slices.Equal(last, want) || qos == 2 && len(got) != len(want) {
				t.Errorf("arrived %v", got)
			}
		})
	}
}

// TestBridge_PurgeSetAside: a topic continues after its refused messages were purged.
func TestBridge_PurgeSetAside(t *testing.T) {
	t.Parallel()
	remote := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
		if m, ok := p.(*packet.Publish); ok && len(m.Payload) > 1 {
			return noQuota
		}
		return accept
	})
	local, p := start(t, brokertest.Options{}, remote.addr, "mqtt_version=5", "topic.1=* out 1")
	send(t, local, "a=2", "a=3")
	p.wait("refused", func(r bridge.Row) bool { return r.SetAside == 2 })
	local.Admin("spool purge name=bridge.br")
	send(t, local, "a=1")
	p.wait("idle", func(r bridge.Row) bool { return isIdle(r) && r.SetAside == 0 && len(remote.received()) == 1 })
}

// TestBridge_ClosedForBacklog: a remote broker closes the connection for a topic with a long backlog. The bridge finds
// the other topics behind it.
func TestBridge_ClosedForBacklog(t *testing.T) {
	t.Parallel()
	remote := startFussy(t, mqtt.V311, func(_ *fussy, p packet.Packet) reaction {
		if m, ok := p.(*packet.Publish); ok && m.Topic == "secret" {
			return hangUp
		}
		return accept
	})
	local, p := start(t, brokertest.Options{}, nowhere, "mqtt_version=4", "restart_timeout=1", "topic.1=* out 1")
	send(t, local, append(series("secret", 1, manyMessages), series("a", 1, 3)...)...)
	p.configure(append(p.set[1:], "bridge.tcp.br="+remote.addr)...)
	if r, got := p.wait("idle", isIdle), remote.received(); r.DeadLetters != manyMessages || !slices.Equal(got, series("a", 1, 3)) {
		t.Errorf("arrived %v, bridge %+v", got, r)
	}
}

// TestBridge_ClosedForWholePage: a tenant's bridge finds a witness against a message that is larger than its page, and releases its memory.
func TestBridge_ClosedForWholePage(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	remote := startFussy(t, mqtt.V311, func(_ *fussy, p packet.Packet) reaction {
		if m, ok := p.(*packet.Publish); ok && m.Topic == "secret" {
			attempts.Add(1)
			return hangUp
		}
		return accept
	})
	o := brokertest.Options{Pressure: pressure.NewFixed(0, 64<<20), Set: []string{"listener.tcp.default.mountpoint=acme"}}
	local, p := start(t, o, nowhere, "mountpoint=acme", "mqtt_version=4", "restart_timeout=1", "topic.1=* out 1")
	want := series("a", 300_000, 300_003)
	send(t, local, slices.Insert(slices.Clone(want), 1, "secret=300000")...)
	local.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())}) // a tenant's client could not have sent so much
	p.configure(append(p.set[1:], "bridge.tcp.br="+remote.addr)...)
	if r, got := p.wait("idle", isIdle), remote.received(); r.DeadLetters != 1 || attempts.Load() > 8 || !slices.Equal(got, want) {
		t.Errorf("arrived %v after %d attempts, bridge %+v", got, attempts.Load(), r)
	}
	brokertest.Eventually(t, func() bool { return local.Node.MemoryPool("bridge_messages", 16).Used() == 0 })
}

// TestBridge_IncomingSetAside: incoming messages for which this broker has no room hold up only their own topic, also
// after a restart, and are then published once, and in order.
func TestBridge_IncomingSetAside(t *testing.T) {
	for _, c := range [][2]int{{4, 1}, {5, 2}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			remote, o := brokertest.Start(t, brokertest.Options{}), brokertest.Options{Store: lasting{memstore.New()}}
			pub, _ := remote.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			publish := func(topic string, size int) {
				pub.Publish(packet.Publish{Topic: topic, Payload: make([]byte, size), QoS: mqtt.QoS(c[1])})
			}
			const each = 100
			for round := range 2 {
				p := newPlugin(t, remote.Addr, fmt.Sprint("mqtt_version=", c[0]), "restart_timeout=1", "topic.1=* in 2")
				withRoom := slices.Clone(p.set)
				p.set = append(p.set, "bridge.tcp.full="+nowhere, "bridge.tcp.full.topic.1=odd out 1", "bridge.tcp.full.max_bytes=2000")
				local := startWith(t, o, p)
				if round == 0 {
					send(t, local, "odd=1000", "odd=1000")
				}
				since, sub := p.wait("up", isUp).Since, subscriber(local, "odd")
				good, _ := local.Connect(packet.Connect{ClientID: "good", CleanStart: true})
				good.Subscribe(0, "good")
				for i := range each {
					publish("odd", round*each+i)
				}
				publish("good", round)
				for len(good.Take().Payload) != round { // QoS 1 may be repeated after the restart
					continue
				}
				r := p.wait("the messages stored", func(r bridge.Row) bool {
					_, unacknowledged := remote.Node.Session(mqtt.SessionKey{ClientID: r.ClientID})
					return r.SetAside == int64((round+1)*each) && unacknowledged == 0
				})
				if !r.Since.Equal(since) {
					t.Errorf("the bridge has reconnected: %+v", r)
				}
				if round == 0 {
					local.Stop()
					continue
				}
				sub.Subscribe(0, "odd")
				p.configure(withRoom...)
				publish("odd", 2*each)
				for want := range 2*each + 1 {
					if got := len(sub.Take().Payload); got != want {
						t.Fatalf("got message %d, want %d", got, want)
					}
				}
				p.wait("an empty inbox", func(r bridge.Row) bool { return r.SetAside+r.DeadLetters+r.Dropped == 0 })
				sub.Quiet()
			}
		})
	}
}

// TestBridge_AllRefused: a bridge that is connected but gets nothing across raises its alarm.
func TestBridge_AllRefused(t *testing.T) {
	t.Parallel()
	full := true
	remote := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
		if _, ok := p.(*packet.Publish); ok && full {
			return noQuota
		}
		return accept
	})
	var raised atomic.Bool
	alarms := new(alarm.List)
	alarms.Observe(func(e alarm.Event) {
		if e.Alarm.Name == bridge.AlarmDown {
			raised.Store(e.Change != alarm.Cleared)
		}
	})
	local, p := start(t, brokertest.Options{Alarms: alarms}, remote.addr, "mqtt_version=5", "restart_timeout=1", "topic.1=* out 1")
	send(t, local, "a=1", "b=1")
	brokertest.Eventually(t, raised.Load)
	remote.with(func() { full = false })
	brokertest.Eventually(t, func() bool { return !raised.Load() })

	p.wait("idle", isIdle)
	remote.with(func() { full = true })
	send(t, local, "a=2", "b=2")
	brokertest.Eventually(t, raised.Load)
	p.configure() // removes the bridge
	brokertest.Eventually(t, func() bool { return !raised.Load() })
}

func TestBridge_UndeliverableIncomingIsDeadLetter(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	local, p := start(t, brokertest.Options{Set: []string{"topic_max_depth=10", "max_payload_size=100"}}, remote.Addr, "topic.1=* in 2")
	p.wait("up", isUp)
	sub, _ := local.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	pub, _ := remote.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	sub.Subscribe(0, "#")
	deep := strings.Repeat("a/", 11) + "a"
	pub.Publish(packet.Publish{Topic: deep, QoS: 2})
	pub.Publish(packet.Publish{Topic: "large", QoS: 1, Payload: make([]byte, 101)})
	p.wait("two dead letters", func(r bridge.Row) bool { return r.DeadLetters == 2 && r.Dropped == 0 })
	local.Set("topic_max_depth=12")
	local.Admin("spool retry name=bridge.br.incoming")
	if got := sub.Take().Topic; got != deep {
		t.Errorf("got %s", got)
	}
	p.wait("one dead letter", func(r bridge.Row) bool { return r.DeadLetters == 1 && r.SetAside == 0 })
}

// TestBridge_ReservedIncomingIsDeadLetter: without its remote prefix, a name can begin with a $ that no pattern has opened.
func TestBridge_ReservedIncomingIsDeadLetter(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	local, p := start(t, brokertest.Options{}, remote.Addr, "topic.1=* in 1 $empty r/")
	p.wait("up", isUp)
	sub := subscriber(local, "good")
	send(t, remote, "r/$odd/x=1")
	for range 2 {
		send(t, remote, "r/good=1")
		sub.Take()
		p.wait("a dead letter", func(r bridge.Row) bool { return r.DeadLetters == 1 && r.SetAside+r.Dropped == 0 })
		local.Admin("spool retry name=bridge.br.incoming")
	}
}

// TestBridge_RefusedTopicDoesNotFillInbox: an incoming topic that waits makes room before the inbox stops the others, but only if
// there are others.
func TestBridge_RefusedTopicDoesNotFillInbox(t *testing.T) {
	t.Parallel()
	remote := brokertest.Start(t, brokertest.Options{})
	p := newPlugin(t, remote.Addr, "mqtt_version=5", "restart_timeout=1", "topic.1=* in 1", "max_bytes=100KB")
	p.set = append(p.set, "bridge.tcp.full="+nowhere, "bridge.tcp.full.topic.1=odd out 1", "bridge.tcp.full.max_bytes=2000")
	p.timing.Refusal = time.Millisecond
	local := startWith(t, brokertest.Options{}, p)
	send(t, local, "odd=1000", "odd=1000")
	since, good := p.wait("up", isUp).Since, subscriber(local, "good")
	send(t, remote, series("odd", 10000, 10007)...)
	failed := p.wait("all set aside", func(r bridge.Row) bool { return r.SetAside == 8 }).Errors
	p.wait("retries", func(r bridge.Row) bool { return r.Errors > failed+1 && r.DeadLetters == 0 })
	send(t, remote, "good=1")
	good.Take()
	if r := p.wait("room", func(r bridge.Row) bool { return r.DeadLetters > 0 && r.SetAside < 8 }); !r.Since.Equal(since) {
		t.Errorf("the bridge has reconnected: %+v", r)
	}
}

// TestBridge_QuotaDoesNotFillSpool: a topic that waits for its quota makes room before the spool refuses the publishers of others.
func TestBridge_QuotaDoesNotFillSpool(t *testing.T) {
	t.Parallel()
	remote := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
		if m, ok := p.(*packet.Publish); ok && m.Topic == "odd" {
			return noQuota
		}
		return accept
	})
	p := newPlugin(t, remote.addr, "mqtt_version=5", "restart_timeout=1", "topic.1=* out 1", "max_bytes=100KB")
	p.timing.Refusal = time.Millisecond
	local := startWith(t, brokertest.Options{}, p)
	send(t, local, "odd=10000", "good=1")
	if r := p.wait("one set aside", func(r bridge.Row) bool { return r.SetAside == 1 && len(remote.arrivals("good")) == 1 }); r.DeadLetters > 0 {
		t.Errorf("%+v", r)
	}
	send(t, local, append(series("odd", 10001, 10007), "good=2")...)
	p.wait("room", func(r bridge.Row) bool { return r.DeadLetters > 0 && r.SetAside < 8 })
}

// TestBridge_InvalidIncomingIsDeadLetter: messages that the local broker would take for a protocol error do not end the connection.
func TestBridge_InvalidIncomingIsDeadLetter(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	local, p := start(t, brokertest.Options{Set: []string{"max_qos=1"}}, l.Addr().String(), "topic.1=# in 2", "mqtt_version=5", "restart_timeout=86400")
	sub := subscriber(local, "#")
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	remote := client.New(c, 0)
	_, _ = remote.Receive() // CONNECT
	_ = remote.Send(&packet.Connack{})
	wildcardResponseTopic := []byte{0x08, 0, 1, '#'}
	for i, m := range []packet.Publish{{Topic: "a", QoS: 2}, {Topic: "b", QoS: 1, Properties: wildcardResponseTopic}, {Topic: "good", QoS: 1}} {
		m.PacketID = uint16(i + 1)
		_ = remote.Send(&m)
	}
	if got := sub.Take().Topic; got != "good" {
		t.Errorf("got %s", got)
	}
	p.wait("two dead letters", func(r bridge.Row) bool { return r.DeadLetters == 2 && r.Dropped == 0 })
}
