//go:build integration

package soak

import (
	"cmp"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// workloads run concurrently, each in rounds. A round leaves nothing behind that the broker must keep
// for long, and uses new client identifiers and topics where it can, so that any table that keeps them
// grows.
var workloads = []struct {
	name  string
	every time.Duration
	// begin opens the long-lived connections and returns the function for round n.
	begin func(t *testing.T, p *process) (round func(n int))
	// plugins are the packages of the plugins without which a round fails.
	plugins string
}{
	{"steady", 100 * time.Millisecond, steady, ""},
	{"drops", 400 * time.Millisecond, drops, ""},
	{"reconnects", 100 * time.Millisecond, reconnects, ""},
	{"persistent", time.Second, persistent, ""},
	{"retained", 500 * time.Millisecond, retained, ""},
	{"reloads", 4 * time.Second, reloads, "acl scripting"},
	{"logins", time.Second, logins, "passwd ldap"},
	{"users", 10 * time.Second, users, "users"},
	{"tenants", time.Second, tenants, "tenant jwt"},
	{"bans", 2 * time.Second, bans, "ban"},
	{"rewrites", 500 * time.Millisecond, rewrites, "rewrite timestamp"},
	{"delays", time.Second, delays, "delayed"},
	{"streams", time.Second, streams, "stream"},
	{"jobs", time.Second, jobs, "workqueue"},
	{"devices", time.Second, devices, "sparkplug events presence"},
	{"webhooks", time.Second, webhooks, "webhook"},
	{"modules", 5 * time.Second, modules, "scripting"},
	{"bridges", 500 * time.Millisecond, bridges, "bridge"},
	{"sinks", time.Second, sinks, "sink source"},
	{"http", 2 * time.Second, httpClients, "httpapi httppub pubsub"},
	{"dashboard", 10 * time.Second, dashboard, "dashboard oidc explorer explain doctor"},
	{"exporters", 10 * time.Second, exporters, "topicmetric prometheus graphite systree tracing probe"},
	{"snmp", 20 * time.Second, snmp, "snmp"},
}

// connect connects a client, with MQTT 5.0 unless c has a version.
func (p *process) connect(t *testing.T, secure bool, c packet.Connect) *brokertest.Client {
	t.Helper()
	c.Version = cmp.Or(c.Version, mqtt.V5)
	client := brokertest.NewClient(t, p.dial(t, secure), c.Version)
	if ack := client.Connect(c); ack == nil || ack.Code != mqtt.Success {
		t.Fatalf("client %s got the CONNACK %+v", c.ClientID, ack)
	}
	return client
}

func clean(id ...any) packet.Connect {
	return packet.Connect{ClientID: fmt.Sprint(id...), CleanStart: true}
}

// publish publishes size bytes and waits for the acknowledgement.
func publish(t *testing.T, c *brokertest.Client, m packet.Publish, size int) {
	t.Helper()
	m.Payload = make([]byte, size)
	if code := c.Publish(m); code.IsError() {
		t.Fatalf("a message to %s was refused: %v", m.Topic, code)
	}
}

// steady sends messages of each QoS to subscribers that stay connected.
func steady(t *testing.T, p *process) func(int) {
	publisher := p.connect(t, false, clean("steady-publisher"))
	plain := p.connect(t, false, packet.Connect{ClientID: "steady-v311", CleanStart: true, Version: mqtt.V311})
	plain.Subscribe(mqtt.ExactlyOnce, "soak/steady/#")
	aliased := p.connect(t, true, packet.Connect{ClientID: "steady-aliases", CleanStart: true, TopicAliasMaximum: 8})
	aliased.Subscribe(mqtt.AtLeastOnce, "$share/group/soak/steady/+")
	properties := (&packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "k", Value: "v"}}}).Append(nil)
	return func(n int) {
		topic := fmt.Sprint("soak/steady/", n)
		var burst []packet.Packet
		for range 20 {
			burst = append(burst, &packet.Publish{Topic: topic, Payload: make([]byte, 100)})
		}
		publisher.Send(burst...)
		publish(t, publisher, packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Properties: properties}, 1000)
		publish(t, publisher, packet.Publish{Topic: topic, QoS: mqtt.ExactlyOnce}, 10_000)
		for range len(burst) + 2 {
			plain.Take()
			aliased.Take()
		}
	}
}

// drops ends sessions that have unacknowledged messages.
func drops(t *testing.T, p *process) func(int) {
	publisher := p.connect(t, false, clean("drops-publisher"))
	return func(n int) {
		subscriber := p.connect(t, false, clean("drops-", n))
		defer subscriber.Close()
		subscriber.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("soak/drops/", n, "/#"))
		for i := range 8 {
			publish(t, publisher, packet.Publish{Topic: fmt.Sprint("soak/drops/", n, "/", i), QoS: mqtt.AtLeastOnce}, 16<<10)
		}
	}
}

// reconnects connects clients with wills, and ends their connections in different ways.
func reconnects(t *testing.T, p *process) func(int) {
	return func(n int) {
		c := clean("reconnects-", n)
		c.Will = &packet.Will{Topic: fmt.Sprint("soak/wills/", n), Payload: make([]byte, 2000)}
		secure := n%5 == 0
		client := p.connect(t, secure, c)
		defer client.Close()
		client.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("soak/reconnects/", n, "/+"), fmt.Sprint("$share/", n, "/soak/none"))
		switch n % 4 {
		case 0:
			client.Send(&packet.Disconnect{})
		case 1: // takeover
			defer p.connect(t, secure, c).Close()
			client.Ended()
		case 2: // in the middle of a packet
			client.Raw((&packet.Publish{Topic: "soak/none", Payload: make([]byte, 10_000)}).Append(nil, mqtt.V5)[:5000])
		case 3: // after a refusal; another connection never sends CONNECT
			client.Publish(packet.Publish{Topic: fmt.Sprint("forbidden/", n), QoS: mqtt.AtLeastOnce})
			_ = p.dial(t, false).Close()
		}
	}
}

// persistent overfills the queues of offline sessions. Most clients return, the other sessions expire.
func persistent(t *testing.T, p *process) func(int) {
	publisher := p.connect(t, false, clean("persistent-publisher"))
	return func(n int) {
		topic := fmt.Sprint("soak/persistent/", n)
		returning := packet.Connect{ClientID: fmt.Sprint("returning-", n), HasSessionExpiry: true, SessionExpiry: 600}
		expiring := packet.Connect{ClientID: fmt.Sprint("expiring-", n), HasSessionExpiry: true, SessionExpiry: 2}
		sessions := []packet.Connect{returning}
		if n%5 == 0 { // the store has a bounded cache that keeps the entries of expired sessions
			sessions = append(sessions, expiring)
		}
		for _, c := range sessions {
			client := p.connect(t, false, c)
			client.Subscribe(mqtt.AtLeastOnce, topic)
			client.Send(&packet.Disconnect{})
			client.Ended()
			client.Close()
		}
		for range maxOffline + 4 {
			publish(t, publisher, packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce}, 2000)
		}
		returning.SessionExpiry = 0 // the session ends with this connection
		client := p.connect(t, false, returning)
		defer client.Close()
		for range maxOffline {
			client.Take()
		}
	}
}

// retained stores, replaces, reads and deletes retained messages.
func retained(t *testing.T, p *process) func(int) {
	publisher := p.connect(t, false, clean("retained-publisher"))
	return func(n int) {
		const topics = 4
		set := func(size int) {
			for i := range topics {
				publish(t, publisher, packet.Publish{Topic: fmt.Sprint("soak/retained/", n, "/", i), QoS: mqtt.AtLeastOnce, Retain: true}, size)
			}
		}
		set(4000)
		set(100)
		subscriber := p.connect(t, false, clean("retained-", n))
		defer subscriber.Close()
		subscriber.Subscribe(mqtt.AtLeastOnce, "soak/retained/#")
		for range topics {
			subscriber.Take()
		}
		set(0)
	}
}

// script returns version n of the Lua script, which refuses the filter soak/version/n. Every fourth
// version sees the messages; without that hook they take a shorter path through the broker.
func script(n int) string {
	return fmt.Sprintf(`
local version = %d
local function subscribe(s)
  if s.topics[1][1] == "soak/version/" .. version then return false end
end
local function publish(m)
  if m.payload:sub(1, 4) == "deny" then return false end
end
hooks = { auth_on_subscribe = subscribe, auth_on_subscribe_m5 = subscribe }
if version %% 4 == 3 then
  hooks.auth_on_publish, hooks.auth_on_publish_m5 = publish, publish
end
`, n)
}

// reloads replaces the script and the ACL file, and sends SIGHUP.
func reloads(t *testing.T, p *process) func(int) {
	client := p.connect(t, false, clean("reloads"))
	return func(n int) {
		p.write(t, "lua/soak.lua", script(n))
		if _, err := p.request(http.MethodPost, "/api/v1/script/reload?path=soak.lua"); err != nil {
			t.Fatal(err)
		}
		if code := client.Subscribe(mqtt.AtMostOnce, fmt.Sprint("soak/version/", n))[0]; !code.IsError() {
			t.Fatalf("version %d of the script is not active", n)
		}
		granted := fmt.Sprint("granted/", n)
		p.write(t, "acl", aclRules+"topic "+granted+"\n")
		if err := p.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		deadline := time.Now().Add(brokertest.Patience)
		for client.Publish(packet.Publish{Topic: granted, QoS: mqtt.AtLeastOnce}).IsError() {
			if <-time.After(50 * time.Millisecond); time.Now().After(deadline) {
				t.Fatalf("version %d of the ACL file is not active", n)
			}
		}
	}
}

// fillJournal fills the tables of explain last, which have the refusals and drops of 10000 clients
// with 8 topics each. The workloads would take most of an hour for that, which would look like a leak.
func fillJournal(t *testing.T, p *process) {
	for n := range 10_000 {
		client := p.connect(t, false, clean("journal-", n))
		packets := []packet.Packet{&packet.Subscribe{PacketID: 1,
			Topics: []packet.TopicFilter{{Filter: fmt.Sprint("soak/journal/", n, "/#"), QoS: mqtt.AtLeastOnce}}}}
		for i := range 8 {
			packets = append(packets, &packet.Publish{Topic: fmt.Sprint("forbidden/", n, "/", i)},
				&packet.Publish{Topic: fmt.Sprint("soak/journal/", n, "/", i), QoS: mqtt.AtLeastOnce, PacketID: uint16(2 + i)})
		}
		client.Send(packets...)
		for range 8 {
			brokertest.Await[*packet.Puback](client)
		}
		client.Close()
	}
}
