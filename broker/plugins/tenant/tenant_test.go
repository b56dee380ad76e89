package tenant_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/telemetry/systree"
)

// pipes is a brokertest.Network in memory.
type pipes struct {
	accepted chan net.Conn
	closed   chan struct{}
}

type pipe struct{ net.Conn }

var address = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1883}

func (pipe) LocalAddr() net.Addr                   { return address }
func (pipe) RemoteAddr() net.Addr                  { return address }
func (pipe) CloseRead() error                      { return nil }
func (p pipe) CloseWrite() error                   { return p.Close() }
func (pipe) SetReadBuffer(int) error               { return nil }
func (pipe) SetWriteBuffer(int) error              { return nil }
func (pipe) SyscallConn() (syscall.RawConn, error) { return nil, errors.ErrUnsupported }
func (*pipes) Addr() net.Addr                      { return address }

func (p *pipes) Close() error {
	select {
	case <-p.closed:
	default:
		close(p.closed)
	}
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Dial() (net.Conn, error) {
	client, server := net.Pipe()
	p.accepted <- pipe{server}
	return client, nil
}

// simulate runs f with a broker whose clients belong to the tenant acme, which has limits.
func simulate(t *testing.T, limits string, f func(t *testing.T, b *brokertest.Broker)) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: &pipes{make(chan net.Conn), make(chan struct{})}, Plugins: []broker.Plugin{tenant.Plugin()},
			Set: []string{"listener.tcp.default.mountpoint=acme"}})
		says(t, b, "tenant add mountpoint=acme "+limits, "Done")
		f(t, b)
	})
}

func says(t *testing.T, b *brokertest.Broker, line, want string) {
	t.Helper()
	if got := b.Admin(line); !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
		t.Errorf("%s: want %q in\n%s", line, want, got)
	}
}

func expectMetric(t *testing.T, b *brokertest.Broker, name string, want int64) {
	t.Helper()
	timetest.Sleep(10 * time.Second) // snapshots are kept for some seconds
	if got := b.Catalogue.Snapshot(time.Now()).Get(name).Value; got != want {
		t.Errorf("%s is %d, want %d", name, got, want)
	}
}

func clean(id string) packet.Connect { return packet.Connect{ClientID: id, CleanStart: true} }

func persistent(id string) packet.Connect {
	return packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: 86400}
}

func TestConnections(t *testing.T) {
	simulate(t, "", func(t *testing.T, b *brokertest.Broker) {
		first, _ := b.Connect(clean("first"))
		second, _ := b.Connect(clean("second"))
		says(t, b, "tenant set mountpoint=acme max_connections=2", "Done")
		if _, ack := b.TryConnect(clean("third")); ack == nil || ack.Code != mqtt.QuotaExceeded {
			t.Errorf("got %+v", ack)
		}
		b.Connect(clean("second")) // a takeover needs no room
		second.Close()
		first.Close()
		synctest.Wait()
		b.Connect(clean("third"))
		expectMetric(t, b, "tenant_connections", 2)
		expectMetric(t, b, "tenant_connections_refused", 1)
		says(t, b, "tenant delete mountpoint=acme", "Done")
		b.Connect(clean("fourth"))
	})
}

// TestDelete: what a deleted tenant has left neither escapes its fair shares, nor passes to a new tenant by mistake.
func TestDelete(t *testing.T) {
	simulate(t, "max_connections=7", func(t *testing.T, b *brokertest.Broker) {
		isolated := func(want bool) {
			t.Helper()
			synctest.Wait()
			if got := b.Tenants.Of("acme") != nil; got != want {
				t.Errorf("isolated = %v, want %v", got, want)
			}
		}
		says(t, b, "tenant delete mountpoint=acme", "Done")
		isolated(true)
		for _, command := range []string{"show", "usage", "delete", "set max_connections=1"} {
			says(t, b, "tenant "+command+" mountpoint=acme", "is not a tenant")
		}
		says(t, b, "tenant show --deleted", "acme")
		says(t, b, "tenant add mountpoint=acme", "choose another name")
		says(t, b, "tenant add mountpoint=acme --yes", "Done")
		says(t, b, "tenant delete mountpoint=acme", "Done")
		says(t, b, "tenant delete mountpoint=acme --release", "listener.tcp.default; remove them first")
		says(t, b, "tenant delete mountpoint=acme --release --yes", "Done")
		isolated(false)
	})
}

// TestMessageRate: the limit holds for all publishers together, and loses nothing.
func TestMessageRate(t *testing.T) {
	simulate(t, "max_message_rate=20", func(t *testing.T, b *brokertest.Broker) {
		sub, _ := b.Connect(clean("sub"))
		sub.Subscribe(mqtt.AtMostOnce, "a")
		began := time.Now()
		for i := range 4 {
			p, _ := b.Connect(clean(fmt.Sprint("p", i)))
			var all []packet.Packet
			for range 30 {
				all = append(all, &packet.Publish{Topic: "a"})
			}
			p.Send(all...)
		}
		for range 120 {
			sub.Take()
		}
		if took := time.Since(began); took < 4500*time.Millisecond || took > 6*time.Second {
			t.Errorf("120 messages took %v", took)
		}
		expectMetric(t, b, "tenant_messages_received", 120)
		expectMetric(t, b, "tenant_deliveries", 120)
	})
}

// TestMessageRate_NewConnections: a client that connects for each message is slowed down, too.
func TestMessageRate_NewConnections(t *testing.T) {
	simulate(t, "max_message_rate=2", func(t *testing.T, b *brokertest.Broker) {
		began := time.Now()
		for range 11 {
			p, _ := b.Connect(clean("p"))
			p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce})
			p.Close()
		}
		if took := time.Since(began); took < 3500*time.Millisecond {
			t.Errorf("11 messages took %v", took)
		}
	})
}

// TestQueuedBytes: the limit holds for all sessions together, and room returns when a queue is read.
func TestQueuedBytes(t *testing.T) {
	simulate(t, "max_queued_bytes=45kB", func(t *testing.T, b *brokertest.Broker) {
		for _, id := range []string{"a", "b"} {
			c, _ := b.Connect(persistent(id))
			c.Subscribe(mqtt.AtLeastOnce, id)
			c.Close()
		}
		synctest.Wait()
		p, _ := b.Connect(clean("p"))
		publish := func(topic string, n int) {
			for range n {
				p.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: make([]byte, 10_000)})
			}
		}
		publish("a", 3)
		publish("b", 3)
		if got := b.Metrics.Dropped(int(mqtt.DropTenantFull)).Count(); got != 2 {
			t.Errorf("%d messages were dropped", got)
		}
		a, _ := b.Connect(persistent("a"))
		for range 3 {
			a.Send(&packet.Puback{PacketID: a.Take().PacketID})
		}
		expectMetric(t, b, "tenant_sessions", 3)
		publish("b", 3)
		expectMetric(t, b, "tenant_messages_dropped", 2)
		b.Balanced()
	})
}

func TestRetainedBytes(t *testing.T) {
	simulate(t, "max_retained_bytes=25kB", func(t *testing.T, b *brokertest.Broker) {
		p, _ := b.Connect(clean("p"))
		retain := func(topic string, size int, refused bool) {
			t.Helper()
			code := p.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: true, Payload: make([]byte, size)})
			if (code == mqtt.QuotaExceeded) != refused {
				t.Errorf("%s with %d bytes: %v", topic, size, code)
			}
		}
		retain("a", 10_000, false)
		retain("b", 10_000, false)
		retain("c", 10_000, true)
		p.Send(&packet.Publish{Topic: "d", Retain: true, Payload: make([]byte, 10_000)})
		retain("a", 10_000, false) // a replacement needs no room
		retain("a", 0, false)
		retain("c", 10_000, false)
		expectMetric(t, b, "tenant_retained_messages", 2)
		expectMetric(t, b, "tenant_retain_refused", 2)
		says(t, b, "explain last", "max_retained_bytes")
	})
}

// TestSessionExpiry: neither CONNECT nor DISCONNECT gets a longer interval, in any version.
func TestSessionExpiry(t *testing.T) {
	simulate(t, "max_session_expiry=1h", func(t *testing.T, b *brokertest.Broker) {
		c, ack := b.Connect(persistent("new"))
		if !ack.HasSessionExpiry || ack.SessionExpiry != 3600 {
			t.Errorf("got %+v", ack)
		}
		c.Send(&packet.Disconnect{HasSessionExpiry: true, SessionExpiry: 86400})
		old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old"})
		old.Close()
		timetest.Sleep(59 * time.Minute)
		expectMetric(t, b, "tenant_sessions", 2)
		timetest.Sleep(2 * time.Minute)
		expectMetric(t, b, "tenant_sessions", 0)
	})
}

func TestCommands(t *testing.T) {
	simulate(t, "max_connections=5 max_session_expiry=7d", func(t *testing.T, b *brokertest.Broker) {
		for _, c := range [][2]string{
			{"tenant add mountpoint=acme", "exists; tenant set"},
			{"tenant add mountpoint=", "mountpoint="},
			{"tenant add mountpoint=~.*", "must not begin with ~"},
			{"tenant set mountpoint=other max_connections=1", "is not a tenant"},
			{"tenant set mountpoint=acme max_connections=9 max_message_rate=0", "max_message_rate=0: want a number of at least 1, or unlimited"},
			{"tenant set mountpoint=acme max_queued_bytes=lots", "max_queued_bytes=lots: want a size"},
			{"tenant set mountpoint=acme max_session_expiry=1500ms", "max_session_expiry=1500ms: want whole seconds"},
			{"tenant show", "acme | 5 | unlimited | unlimited | unlimited |"},
			{"tenant set mountpoint=acme max_connections=unlimited max_queued_bytes=2048", "Done"},
			{"tenant show mountpoint=acme", "acme | unlimited | unlimited | 2048 |"},
			{"tenant usage", "acme | 0 | 0"},
		} {
			says(t, b, c[0], c[1])
		}
	})
}

func TestSysTopics(t *testing.T) {
	simulate(t, "", func(t *testing.T, b *brokertest.Broker) {
		says(t, b, "tenant add mountpoint=a/b+c", "Done")
		b.Connect(clean("c"))
		got := map[string]string{}
		tree := systree.Start(&systree.Config{Enabled: true, Interval: time.Second}, systree.Deps{Node: "n", Snapshots: b.Catalogue,
			Publish: func(_ time.Time, m *mqtt.Message) { got[m.Topic] = string(m.Payload) }})
		timetest.Sleep(5 * time.Second)
		tree.Close()
		if own, other := got["$SYS/n/tenants/acme/connections"], got["$SYS/n/tenants/a%2Fb%2Bc/connections"]; own != "1" || other != "0" {
			t.Errorf("the tenants have %q and %q connections", own, other)
		}
	})
}

func TestMaxMemory(t *testing.T) {
	simulate(t, "max_memory=100MB", func(t *testing.T, b *brokertest.Broker) {
		pool, who := b.Ledger.TenantMemory(), mqtt.Identity{Mountpoint: "acme"}.Principal()
		if pool.Check(who, 90<<20) != nil || pool.Check(who, 110<<20) == nil || pool.RoomIn("acme", 0) > 100<<20 {
			t.Errorf("the tenant has room for %d bytes", pool.RoomIn("acme", 0))
		}
		b.Ledger.SetAbsentNodes(1)
		if err := pool.Check(who, 190<<20); err != nil {
			t.Errorf("during a failover: %v", err)
		}
		pool.Charge(mqtt.Identity{Mountpoint: "other"}.Principal(), 1000)
		pool.Charge(who, 12345)
		expectMetric(t, b, "tenant_memory_bytes", 12345)
		says(t, b, "tenant usage", "| 12345 |")
		pool.Charge(mqtt.Identity{Mountpoint: "other"}.Principal(), -1000)
		pool.Charge(who, -12345)
	})
}

// TestDoctorWithoutBroker: lunemq doctor reports anonymous clients in a mountpoint, as lunemq check does.
func TestDoctorWithoutBroker(t *testing.T) {
	simulate(t, "", func(t *testing.T, b *brokertest.Broker) {
		found := tenant.Plugin().(broker.Examiner).Examine(t.Context(), b.Host.Config())
		if got := fmt.Sprint(found); !strings.Contains(got, "allow_anonymous admits anybody to the mountpoint acme") {
			t.Errorf("got %s", got)
		}
	})
}
