package events

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/store"
)

const filter = "$SYS/brokers/+/clients/d/+"

func start(t *testing.T, set ...string) (*brokertest.Broker, *brokertest.Client) {
	b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: set,
		Plugins: []broker.Plugin{Plugin(), stream.Plugin(), brokertest.Hooks("mount", mount{})},
		ACL:     "topic #\ntopic $SYS/brokers/+/clients/d/+\ntopic $stream/#\n"})
	return b, connect(b, "watcher")
}

func connect(b *brokertest.Broker, id string) *brokertest.Client {
	c, _ := b.Connect(packet.Connect{ClientID: id, CleanStart: true})
	return c
}

// mount puts clients into the mountpoint of their user name.
type mount struct{}

func (mount) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: r.Client.Username, ClientID: r.Client.Key.ClientID}}
}

// expect takes an event, and returns its connection number.
func expect(t *testing.T, c *brokertest.Client, kind, part string) uint64 {
	t.Helper()
	m := c.Take()
	var e event
	if json.Unmarshal(m.Payload, &e) != nil || path.Base(m.Topic) != kind || m.QoS != 1 || !strings.Contains(string(m.Payload), part) {
		t.Fatalf("got %s %s, want %s with %s", m.Topic, m.Payload, kind, part)
	}
	return e.Connection
}

func TestEvents_FollowAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, watcher := start(t, "plugins.events=on", "events.publish=connected,disconnected,subscribed,unsubscribed")
		watcher.Subscribe(1, filter)
		c := connect(b, "d")
		c.Subscribe(2, "x/#")
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"x/#"}}, &packet.Disconnect{})
		number := fmt.Sprintf(`"connection":%d,`, expect(t, watcher, "connected", `"clean_start":true`))
		expect(t, watcher, "subscribed", `"topic":"x/#","subopts":{"qos":2,`)
		expect(t, watcher, "unsubscribed", number)
		expect(t, watcher, "disconnected", number)
		b.Balanced()
	})
}

func TestEvents_HaveReasonsAndGrowingNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, watcher := start(t, "plugins.events=on")
		watcher.Subscribe(1, filter)
		var last uint64
		ends := func(reason string) {
			t.Helper()
			n := expect(t, watcher, "connected", "")
			if n <= last || expect(t, watcher, "disconnected", `"reason":"`+reason) != n {
				t.Fatalf("number %d after %d", n, last)
			}
			last = n
		}
		connect(b, "d").Send(&packet.Disconnect{})
		ends("normal")
		connect(b, "d").Close()
		ends("tcp_closed")
		connect(b, "d")
		connect(b, "d")
		ends("discarded")
		b.Connect(packet.Connect{ClientID: "d", KeepAlive: 1})
		ends("takenover")
		ends("keepalive_timeout")
		connect(b, "d")
		b.Admin("session disconnect client-id=d")
		ends("kicked")
		if n := records(b); n != 2 {
			t.Errorf("%d records, want those of the watcher and the last number", n)
		}
	})
}

func records(b *brokertest.Broker) (n int) {
	timetest.Sleep(time.Second)
	_ = b.Store.Records(store.ConnectionPrefix, func(string, []byte) bool { n++; return true })
	return n
}

func TestEvents_AreOffUntilEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, watcher := start(t)
		watcher.Subscribe(1, filter)
		c := connect(b, "d")
		if n := records(b); n != 0 {
			t.Errorf("%d records", n)
		}
		watcher.Quiet()
		b.Set("plugins.events=on")
		expect(t, watcher, "connected", "")
		c.Close()
		expect(t, watcher, "disconnected", "")
	})
}

func TestEvents_FeedShareGroupsAndStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, watcher := start(t, "plugins.events=on", "stream.log.topic="+filter)
		watcher.Subscribe(1, "$share/g/"+filter)
		connect(b, "d")
		expect(t, watcher, "connected", "")
		watcher.Subscribe(1, "$stream/log@earliest")
		expect(t, watcher, "connected", "")
	})
}

func TestEvents_RespectMountpointsAndACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, watcher := start(t, "plugins.events=on", "plugins.mount=on", "allow_anonymous=off")
		if codes := watcher.Subscribe(1, filter, "#"); codes[0].IsError() {
			t.Fatal(codes)
		}
		if codes := watcher.Subscribe(1, "$SYS/brokers/#"); !codes[0].IsError() {
			t.Errorf("a filter beyond the ACL: %v", codes)
		}
		tenant, _ := b.Connect(packet.Connect{ClientID: "watcher", HasUsername: true, Username: "acme"})
		tenant.Subscribe(1, filter)
		b.Connect(packet.Connect{ClientID: "d", HasUsername: true, Username: "acme"})
		expect(t, tenant, "connected", `"username":"acme"`)
		watcher.Publish(packet.Publish{Topic: "$SYS/brokers/n/clients/d/connected", QoS: 1, PacketID: 1})
		watcher.Quiet()
	})
}
