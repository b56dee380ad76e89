package core_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// withUsers starts a broker that asks for a password, which is that of all users: "secret".
func withUsers(t *testing.T, o brokertest.Options, users ...string) *brokertest.Broker {
	t.Helper()
	var lines strings.Builder
	for _, u := range users {
		fmt.Fprintf(&lines, "%s:%s\n", u, passwd.HashPassword([]byte("secret"), []byte(u)))
	}
	file := filepath.Join(t.TempDir(), "passwd")
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	o.Set = append([]string{"allow_anonymous=off", "plugins.passwd=on", "passwd.password_file=" + file}, o.Set...)
	return brokertest.Start(t, o)
}

func as(user, id string) packet.Connect {
	return packet.Connect{ClientID: id, CleanStart: true, HasUsername: true, Username: user, HasPassword: true, Password: []byte("secret")}
}

// inTime has a client connect and fails the test if that takes a second.
func inTime(t *testing.T, b *brokertest.Broker, c packet.Connect) *brokertest.Client {
	t.Helper()
	start := time.Now()
	x, ack := b.TryConnect(c)
	if d := time.Since(start); ack == nil || ack.Code.IsError() || d > time.Second {
		t.Errorf("%s: CONNACK %+v after %s", c.Username, ack, d)
	}
	return x
}

// TestScarce_Connections: one user does not get all connections of a listener, but may replace
// those it has; another one connects meanwhile.
func TestScarce_Connections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withUsers(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.max_connections=20"}}, "many", "few")
		got := 0
		for i := range 40 {
			if _, ack := b.TryConnect(as("many", fmt.Sprint("many", i))); ack != nil {
				got++
			}
		}
		if got != 18 {
			t.Errorf("one user has %d of 20 connections", got)
		}
		if n := b.Metrics.ConnectUnanswered.For(int(hook.ConnectionsOutage)).Count(); n != 22 {
			t.Errorf("%d refusals are counted", n)
		}
		if text := b.Admin("explain connect client-id=new username=many --password=secret"); !strings.Contains(text, "listener.tcp.default.max_connections is nearly reached") {
			t.Errorf("explain connect: %s", text)
		}
		if text := b.Admin("explain last --details"); !strings.Contains(text, "the client's user has most of the connections") {
			t.Errorf("explain last: %s", text)
		}
		inTime(t, b, as("few", "few")).Close()
		inTime(t, b, as("many", "many0"))
	})
}

// TestScarce_OneUser: with share_connections = off, devices with one user name get all connections.
func TestScarce_OneUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withUsers(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.max_connections=20", "share_connections=off"}}, "device")
		for i := range 20 {
			inTime(t, b, as("device", fmt.Sprint(i)))
		}
	})
}

// TestScarce_Logins: connections that never log in do not keep clients out, even of the same
// address.
func TestScarce_Logins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withUsers(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.max_connections=50"}}, "few")
		for range 200 {
			b.Dial()
		}
		inTime(t, b, as("few", "few"))
	})
}

// TestScarce_Retained: retained messages of one user do not fill the memory, also not after a
// restart. What is there can be replaced, and others have room for theirs.
func TestScarce_Retained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10 << 10
		limit := pressure.NewFixed(0, 200*size)
		st := memstore.New()
		b := withUsers(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: limit, Store: st}, "many", "few")
		countText := inTime(t, b, as("many", "many"))
		message := func(topic string, qos mqtt.QoS) packet.Publish {
			return packet.Publish{Topic: topic, QoS: qos, Retain: true, Payload: make([]byte, size-200)}
		}
		took := 0
		for i := range 150 {
			if code := countText.Publish(message(fmt.Sprint("many/", i), 1)); code == mqtt.QuotaExceeded {
				continue
			} else if code.IsError() {
				t.Fatal(code)
			}
			took++
		}
		if took < 88 || took > 92 {
			t.Errorf("one user has %d of 100 retained messages", took)
		}
		countText.Publish(message("many/not", 0))
		if code := countText.Publish(message("many/0", 1)); code.IsError() {
			t.Errorf("a message is replaced: %v", code)
		}
		b.Inject(&mqtt.Message{Topic: "will", Owner: b.Router.Retained().Get("", "many/0").Owner, Retain: true, Payload: make([]byte, size)})
		few := inTime(t, b, as("few", "few"))
		for i := range 4 {
			if code := few.Publish(message(fmt.Sprint("few/", i), 1)); code.IsError() {
				t.Errorf("another user: %v", code)
			}
		}
		for _, topic := range []string{"many/not", "will"} {
			if b.Router.Retained().Get("", topic) != nil {
				t.Errorf("%s is retained", topic)
			}
		}
		if n := b.Metrics.RetainRefused.Count(); n != int64(150-took+2) {
			t.Errorf("%d refusals are counted", n)
		}
		if text := b.Admin("explain publish client-id=many topic=new --payload=x --qos=1 --retain"); !strings.Contains(text, "max_retained_memory") {
			t.Errorf("explain publish: %s", text)
		}
		limit.SetUsed(200 * size / 10 * 9)
		if code := few.Publish(message("few/new", 1)); code != mqtt.QuotaExceeded {
			t.Errorf("memory is short: %v", code)
		}
		inTime(t, b, as("few", "few"))
	})
}

// TestScarce_Sessions: while nearly no memory is left, a user that has little still begins a persistent
// session, and gets messages into its queue.
func TestScarce_Sessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 100 << 20
		w := pressure.NewFixed(0, limit)
		b := withUsers(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: w}, "few")
		w.SetUsed(limit / 100 * 92)
		b.Registry.CountUsers(false)
		c := as("few", "few")
		c.Version, c.CleanStart = mqtt.V311, false
		few := inTime(t, b, c)
		few.Subscribe(mqtt.AtLeastOnce, "a")
		few.Close()
		b.Registry.CountUsers(false)
		inTime(t, b, as("few", "other")).Publish(packet.Publish{QoS: mqtt.AtLeastOnce, Topic: "a"})
		if n := b.Metrics.Dropped(int(mqtt.DropUserFull)).Count(); n != 0 {
			t.Errorf("%d messages are dropped as user_full", n)
		}
	})
}

// TestScarce_LoginInput: packets that clients send before they are logged in do not fill the
// memory, and small ones are always taken.
func TestScarce_LoginInput(t *testing.T) {
	const limit = 64 << 20
	b := withUsers(t, brokertest.Options{Pressure: pressure.NewFixed(0, limit), Set: []string{"mqtt_connect_timeout=600000"}}, "few")
	begun := as("none", "none")
	begun.Password = make([]byte, 60<<10)
	begun.Version = mqtt.V311
	text := begun.Append(nil, mqtt.V311)
	for range 2 * limit / 16 / len(text) {
		if _, err := b.Dial().Write(text[:len(text)-1]); err != nil {
			t.Fatal(err)
		}
	}
	refused := b.Metrics.ConnectUnanswered.For(int(hook.InputOutage))
	brokertest.Eventually(t, func() bool { return refused.Count() >= limit/16/int64(len(text)) })
	if _, ack := b.TryConnect(as("few", "few")); ack == nil || ack.Code.IsError() { // while the others hold their memory
		t.Errorf("CONNACK %+v", ack)
	}
}
