package core_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// squeezed starts a broker whose limits are set so that they are passed, or
// not, by what this process and machine are.
func squeezed(t *testing.T, set ...string) *brokertest.Broker {
	t.Helper()
	cfg := brokertest.Config(t, set...)
	alarms := new(alarm.List)
	w := pressure.New(&cfg.Pressure, t.TempDir(), alarms)
	t.Cleanup(func() {
		w.Apply(&brokertest.Config(t).Pressure)
		w.Close()
	})
	return brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: w, Alarms: alarms})
}

// TestDisk_Full: nothing persistent is acknowledged, all else goes on.
func TestDisk_Full(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := squeezed(t, "memory_limit=100GB", "min_free_disk=100%")
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		if code := pub.Publish(packet.Publish{QoS: 1, Topic: "t", Retain: true, Payload: []byte("x")}); code != mqtt.QuotaExceeded {
			t.Errorf("retained: %v", code)
		}
		live, _ := b.Connect(packet.Connect{ClientID: "live", CleanStart: true})
		live.Subscribe(mqtt.AtLeastOnce, "u")
		if code := pub.Publish(packet.Publish{QoS: 1, Topic: "u", Payload: []byte("x")}); code != mqtt.Success {
			t.Errorf("to a session that ends with its connection: %v", code)
		}
		live.Take()
		if _, ack := b.TryConnect(packet.Connect{ClientID: "durable", SessionExpiry: 100, HasSessionExpiry: true}); ack != nil {
			t.Error("a persistent session was accepted")
		}
		old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
		old.Send(&packet.Publish{QoS: 1, Topic: "t", PacketID: 1, Retain: true, Payload: []byte("x")})
		old.Ended() // without an acknowledgement
	})
}

// TestDisk_Fast: between two looks at the disk no more is acknowledged than the
// disk has room for.
func TestDisk_Fast(t *testing.T) {
	w := pressure.NewFixed(0, 0)
	w.SetDisk(60<<20, 50<<20)
	b := brokertest.Start(t, brokertest.Options{Pressure: w})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", SessionExpiry: 100, HasSessionExpiry: true})
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	sub.Close()
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	n, message := 0, packet.Publish{QoS: 1, Topic: "t", Payload: make([]byte, 1<<20)}
	for ; n < 20 && !pub.Publish(message).IsError(); n++ {
	}
	if n < 4 || n > 5 {
		t.Errorf("%d MB were acknowledged of 10 that may be written", n)
	}
	if w.SetDisk(200<<20, 50<<20); pub.Publish(message).IsError() {
		t.Error("refused although there is room")
	}
}

// ofClients calls f for the retained messages of a store.
func ofClients(s store.Reader, f func(*mqtt.Message)) error {
	return s.Retained(func(m *mqtt.Message) bool {
		f(m)
		return true
	})
}

// TestDisk_Refused: what is refused while the disk is low nobody gets, and it is
// not retained. What nobody waits for is retained in memory and in the store,
// also when it comes together with what is refused, and so is a deletion.
func TestDisk_Refused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ample := []string{"memory_limit=100GB", "min_free_disk=0"}
		b := squeezed(t, ample...)
		least := func(n int64) []string { return []string{"memory_limit=100GB", fmt.Sprint("min_free_disk=", n)} }
		low, full := least(b.Pressure.FreeDisk()*5/4), least(b.Pressure.FreeDisk()*4)
		sub, _ := b.Connect(packet.Connect{ClientID: "sub", SessionExpiry: 100, HasSessionExpiry: true})
		sub.Subscribe(mqtt.ExactlyOnce, "t")
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", SessionExpiry: 100, HasSessionExpiry: true})
		for _, topic := range []string{"r", "gone"} {
			pub.Publish(packet.Publish{QoS: 1, Topic: topic, Retain: true, Payload: []byte("old")})
		}
		b.Pressure.Apply(&brokertest.Config(t, low...).Pressure)
		message := packet.Publish{QoS: 2, Topic: "t", PacketID: 7, Payload: []byte("x")}
		for range 3 {
			if code := pub.Publish(message); code != mqtt.QuotaExceeded {
				t.Errorf("QoS 2: %v", code)
			}
		}
		if code := pub.Publish(packet.Publish{QoS: 1, Topic: "r", Retain: true, Payload: []byte("new")}); code != mqtt.QuotaExceeded {
			t.Errorf("retained: %v", code)
		}
		if code := pub.Publish(packet.Publish{QoS: 1, Topic: "gone", Retain: true}); code.IsError() {
			t.Errorf("deleted: %v", code)
		}
		b.Inject(&mqtt.Message{Topic: "will", QoS: 1, Retain: true, Payload: []byte("will")})
		pub.Send(&packet.Publish{Topic: "zero", Retain: true, Payload: []byte("zero")},
			&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "nothing"}}})
		if codes := brokertest.Await[*packet.Suback](pub).Codes; codes[0] != mqtt.QuotaExceeded {
			t.Errorf("SUBSCRIBE: %v", codes)
		}
		if b.Metrics.StoreErrors.Count() == 0 {
			t.Error("a refused commit is not counted")
		}
		var inMemory, stored []string
		b.Router.Retained().Each(func(m *mqtt.Message) bool {
			inMemory = append(inMemory, m.Topic+"="+string(m.Payload))
			return true
		})
		if err := ofClients(b.Store, func(m *mqtt.Message) { stored = append(stored, m.Topic+"="+string(m.Payload)) }); err != nil {
			t.Fatal(err)
		}
		slices.Sort(stored)
		b.Pressure.Apply(&brokertest.Config(t, full...).Pressure)
		b.Inject(&mqtt.Message{Topic: "unstored", Retain: true, Payload: []byte("x")})
		n := 0
		if err := ofClients(b.Store, func(*mqtt.Message) { n++ }); err != nil || n != 3 {
			t.Errorf("%d retained messages are stored, %v: the rest of the disk is filled with them", n, err)
		}
		if want := []string{"r=old", "will=will", "zero=zero"}; !slices.Equal(inMemory, want) || !slices.Equal(stored, want) {
			t.Errorf("retained in memory %q, in the store %q, want %q", inMemory, stored, want)
		}
		b.Pressure.Apply(&brokertest.Config(t, ample...).Pressure)
		if code := pub.Publish(message); code.IsError() {
			t.Errorf("once there is room: %v", code)
		}
		sub.Take()
		sub.Quiet()
		b.Balanced()
	})
}

// TestMemory_Severe: no new clients, and those who send much are slowed down.
func TestMemory_Severe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := squeezed(t, "memory_limit=1MB", "min_free_disk=0")
		for _, v := range []mqtt.Version{mqtt.V5, mqtt.V311} {
			if _, ack := b.TryConnect(packet.Connect{Version: v, ClientID: "c", CleanStart: true}); ack != nil {
				t.Errorf("%s: CONNACK %v", v, ack.Code)
			}
		}
		if n := b.Metrics.ConnectUnanswered.For(int(hook.MemoryOutage)).Count(); n != 2 {
			t.Errorf("%d connections closed without CONNACK are counted", n)
		}
		b.Pressure.Apply(&brokertest.Config(t, "memory_limit=100GB").Pressure)
		c, ack := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		if ack.Code != mqtt.Success {
			t.Fatal(ack.Code)
		}
		b.Pressure.Apply(&brokertest.Config(t, "memory_limit=1MB").Pressure)
		start := time.Now()
		for range 2 {
			c.Publish(packet.Publish{QoS: 1, Topic: "t", Payload: make([]byte, 8192)})
		}
		if d := time.Since(start); d < 500*time.Millisecond {
			t.Errorf("two large messages took %s", d)
		}
	})
}

// TestDisk_Resumed: while the disk is low, and while it is nearly full, who has a
// persistent session resumes it, subscribes again and acknowledges; a clean start
// replaces it. What is new is refused, and costs nobody the connection.
func TestDisk_Resumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := squeezed(t, "memory_limit=100GB", "min_free_disk=0")
		persistent := func(id string, clean bool) (*brokertest.Client, *packet.Connack) {
			return b.TryConnect(packet.Connect{ClientID: id, CleanStart: clean, SessionExpiry: 100, HasSessionExpiry: true})
		}
		old, _ := persistent("old", false)
		old.Subscribe(mqtt.AtLeastOnce, "t")
		away, _ := persistent("away", false)
		away.Subscribe(mqtt.AtLeastOnce, "t")
		away.Close()
		bare, _ := b.Connect(packet.Connect{ClientID: "bare", CleanStart: true})
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		for _, share := range []int64{5, 16} { // quarters of what is free: low, below half
			pub.Publish(packet.Publish{QoS: 1, Topic: "t", Payload: []byte("x")})
			least := fmt.Sprint("min_free_disk=", b.Pressure.FreeDisk()/4*share)
			b.Pressure.Apply(&brokertest.Config(t, "memory_limit=100GB", least).Pressure)
			for _, id := range []string{"old", "away"} {
				cleaned := id == "away" && share > 5
				for range 2 { // the second takes over
					c, ack := persistent(id, false)
					if ack.Code.IsError() || !ack.SessionPresent {
						t.Fatalf("%s: %v, session present %t", id, ack.Code, ack.SessionPresent)
					}
					if code := c.Subscribe(mqtt.AtLeastOnce, "t")[0]; code.IsError() != cleaned {
						t.Errorf("%s subscribes again: %v", id, code)
					}
					if code := c.Subscribe(mqtt.AtLeastOnce, "new")[0]; code != mqtt.QuotaExceeded {
						t.Errorf("%s subscribes: %v", id, code)
					}
				}
			}
			if _, ack := persistent("bare", false); ack != nil {
				t.Errorf("a new session: %v", ack.Code)
			}
			bare.Subscribe(mqtt.AtMostOnce, "still here")
			if _, ack := persistent("away", true); ack.Code.IsError() || ack.SessionPresent {
				t.Errorf("a clean start: %v, session present %t", ack.Code, ack.SessionPresent)
			}
			b.Pressure.Apply(&brokertest.Config(t, "memory_limit=100GB", "min_free_disk=0").Pressure)
		}
	})
}

// TestMemory_Users: while memory is short, the offline sessions of the user with the most messages
// get no more of them, and it begins no further ones. Another user notices nothing.
func TestMemory_Users(t *testing.T) {
	const limit = 1 << 20
	w := pressure.NewFixed(0, limit)
	b := brokertest.Start(t, brokertest.Options{Pressure: w, Plugins: brokertest.AnyUser(), Set: []string{"plugins.any_user=on"}})
	persistent := func(id, user string) (*brokertest.Client, *packet.Connack) {
		return b.TryConnect(packet.Connect{ClientID: id, HasUsername: true, Username: user, SessionExpiry: 100, HasSessionExpiry: true})
	}
	for _, user := range []string{"much", "little"} {
		c, _ := persistent(user, user)
		c.Subscribe(mqtt.AtLeastOnce, user)
		c.Close()
	}
	for i := range 400 {
		c, _ := persistent(fmt.Sprint(i), "much")
		c.Close()
	}
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	message := packet.Publish{QoS: 1, Topic: "much", Payload: make([]byte, 6<<10)}
	for range 90 {
		pub.Publish(message)
	}
	w.SetUsed(limit / 100 * 87)
	message.Payload = []byte("x")
	brokertest.Eventually(t, func() bool {
		pub.Publish(message)
		return b.Metrics.Dropped(int(mqtt.DropUserFull)).Count() > 0
	})
	if _, ack := persistent("more", "much"); ack != nil {
		t.Error("the user begins a further session")
	}
	for range 10 {
		pub.Publish(packet.Publish{QoS: 1, Topic: "little", Payload: []byte("x")})
	}
	if _, ack := persistent("more", "little"); ack == nil {
		t.Error("the other user begins no session")
	}
	c, ack := persistent("little", "little")
	if ack == nil || !ack.SessionPresent {
		t.Fatal("the other user has lost its session")
	}
	for range 10 {
		c.Take()
	}
	b.Balanced()
}
