package bridge_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
)

// TestTenant_RemoteClaimsLoopback: a tenant's remote broker answers with this broker's ID. It gets no proof of that ID, even
// before tenant add, and its messages do not suppress equal ones in a bridge of another mountpoint.
func TestTenant_RemoteClaimsLoopback(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	b, p := start(t, brokertest.Options{}, nowhere)
	p.configure("bridge.tcp.br="+b.Addr, "bridge.tcp.br.topic.1=t in 1 copy/ $empty", "bridge.tcp.br.mqtt_version=4",
		"bridge.tcp.acme="+l.Addr().String(), "bridge.tcp.acme.topic.1=* both 1", "bridge.tcp.acme.mqtt_version=4", "bridge.tcp.acme.mountpoint=acme")
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	message := packet.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1}
	for remote, acknowledged := client.New(c, 0), false; !acknowledged; {
		got, err := remote.Receive()
		if err != nil {
			t.Fatal(err)
		}
		switch got := got.(type) {
		case *packet.Connect:
			_ = remote.Send(&packet.Connack{})
		case *packet.Subscribe:
			_ = remote.Send(&packet.Suback{PacketID: got.PacketID, Codes: make([]mqtt.ReasonCode, len(got.Topics))})
			if id, ok := strings.CutPrefix(got.Topics[0].Filter, "$lunemq-bridge/"); ok {
				_ = remote.Send(&packet.Publish{Topic: got.Topics[0].Filter, Payload: []byte(id)})
			}
		case *packet.Unsubscribe:
			if len(got.Filters) != 1 {
				t.Errorf("the remote broker got %q", got.Filters)
			}
			b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
			p.wait("up", func(bridge.Row) bool {
				return slices.ContainsFunc(p.Rows(), func(r bridge.Row) bool { return r.Name == "br" && isUp(r) })
			})
			_ = remote.Send(&message)
		case *packet.Puback:
			acknowledged = true
		}
	}
	sub := subscriber(b, "copy/t")
	sub.Publish(message)
	sub.Take()
}

// TestTenant_BridgeChangesHands: the broker of the next mountpoint does not learn the filters of the previous one.
func TestTenant_BridgeChangesHands(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, p := start(t, brokertest.Options{}, brokertest.Start(t, brokertest.Options{}).Addr, "topic.1=secret/* in 1", "mountpoint=acme")
	p.wait("up", isUp)
	p.configure("bridge.tcp.br="+l.Addr().String(), "bridge.tcp.br.topic.1=t in 1", "bridge.tcp.br.mountpoint=beta")
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for remote := client.New(c, 0); ; {
		switch got, err := remote.Receive(); got.(type) {
		case *packet.Connect:
			_ = remote.Send(&packet.Connack{})
		case *packet.Subscribe:
			return
		default:
			t.Fatalf("got %+v, %v", got, err)
		}
	}
}

// TestTenant_LargeIncomingMessage: a bridge does not let a tenant publish more than its clients may.
func TestTenant_LargeIncomingMessage(t *testing.T) {
	far := brokertest.Start(t, brokertest.Options{})
	b, p := start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 64<<20), Set: []string{"listener.tcp.default.mountpoint=acme"}},
		far.Addr, "topic.1=* in 1", "mountpoint=acme")
	p.wait("up", isUp)
	sub, pub := subscriber(b, "t/#"), subscriber(far, "x")
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	pub.Publish(packet.Publish{Topic: "t/large", QoS: 1, Payload: make([]byte, 300<<10)})
	pub.Publish(packet.Publish{Topic: "t/small", QoS: 1, Payload: make([]byte, 200<<10)})
	if got := sub.Take().Topic; got != "t/small" {
		t.Errorf("got %s", got)
	}
}

// TestTenant_IncomingMessageAboveLimit: a message that a tenant may never publish becomes a dead letter, also at a retry, and
// does not block the bridge.
func TestTenant_IncomingMessageAboveLimit(t *testing.T) {
	var many []byte
	for range 1001 {
		many = append(many, 0x26, 0, 1, 'k', 0, 1, 'v') // User Property
	}
	far := brokertest.Start(t, brokertest.Options{})
	b, p := start(t, brokertest.Options{Set: []string{"listener.tcp.default.mountpoint=acme"}},
		far.Addr, "topic.1=* in 1 retain", "mountpoint=acme", "mqtt_version=5")
	p.wait("up", isUp)
	sub, pub := subscriber(b, "t/#"), subscriber(far, "x")
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	pub.Publish(packet.Publish{Topic: "t/properties", QoS: 1, Properties: many})
	pub.Publish(packet.Publish{Topic: "t/" + strings.Repeat("x", tenancy.MaxKey), QoS: 1, Retain: true, Payload: []byte("x")})
	for range 2 {
		p.wait("two dead letters", func(r bridge.Row) bool { return r.DeadLetters == 2 && r.SetAside == 0 })
		pub.Publish(packet.Publish{Topic: "t/small", QoS: 1})
		if got := sub.Take().Topic; got != "t/small" {
			t.Fatalf("got %.20s", got)
		}
		b.Admin("spool retry name=bridge.br.incoming")
	}
}

// TestTenant_RemoteIgnoresWindow: if a remote broker does not wait for acknowledgements, the pauses of a tenant's bridge neither
// lose nor reorder any.
func TestTenant_RemoteIgnoresWindow(t *testing.T) {
	const messages = 20_000
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	b, _ := start(t, brokertest.Options{}, l.Addr().String(), "topic.1=t in 1", "mountpoint=acme", "mqtt_version=5")
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	remote := client.New(c, 0)
	for acknowledged := uint16(0); acknowledged < messages; {
		got, err := remote.Receive()
		if err != nil {
			t.Fatal(acknowledged, err)
		}
		switch got := got.(type) {
		case *packet.Connect:
			_ = remote.Send(&packet.Connack{})
		case *packet.Subscribe:
			all := (&packet.Suback{PacketID: got.PacketID, Codes: []mqtt.ReasonCode{1}}).Append(nil, mqtt.V5)
			for i := range uint16(messages) {
				all = (&packet.Publish{Topic: "t", QoS: 1, PacketID: i + 1}).Append(all, mqtt.V5)
			}
			go c.Write(all)
		case *packet.Puback:
			if acknowledged++; got.PacketID != acknowledged {
				t.Fatalf("got PUBACK %d, want %d", got.PacketID, acknowledged)
			}
		}
	}
}

// TestTenant_RetainedAfterChangeOfHands: the retained messages of the next mountpoint are sent, also with the same pattern.
func TestTenant_RetainedAfterChangeOfHands(t *testing.T) {
	far := brokertest.Start(t, brokertest.Options{})
	sub := subscriber(far, "#")
	b, p := start(t, brokertest.Options{}, far.Addr, "topic.1=t/* out 1 retain", "mountpoint=acme")
	b.Inject(&mqtt.Message{Mountpoint: "beta", Topic: "t/old", Payload: []byte("x"), QoS: 1, Retain: true})
	p.wait("up", isUp)
	p.configure(append(p.set, "bridge.tcp.br.mountpoint=beta")...)
	if got := sub.Take().Topic; got != "t/old" {
		t.Errorf("got %s", got)
	}
}
