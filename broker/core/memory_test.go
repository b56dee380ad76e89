package core_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// startLimited starts a broker with a memory limit and the store in dir. It believes user names.
func startLimited(t *testing.T, dir string, limit int64, set ...string) *brokertest.Broker {
	t.Helper()
	st, err := pebblestore.Open(dir, pebblestore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return brokertest.Start(t, brokertest.Options{Store: st, Pressure: pressure.NewFixed(0, limit),
		Plugins: brokertest.AnyUser(), Set: append(set, "plugins.any_user=on")})
}

func transient(user, id string) packet.Connect {
	return packet.Connect{ClientID: id, CleanStart: true, HasUsername: true, Username: user}
}

func persistent(user, id string) packet.Connect {
	return packet.Connect{ClientID: id, HasUsername: true, Username: user, SessionExpiry: 1000, HasSessionExpiry: true}
}

// hangUp closes a connection, and waits until the broker has noticed.
func hangUp(t *testing.T, b *brokertest.Broker, c *brokertest.Client, id string) {
	t.Helper()
	c.Close()
	brokertest.Eventually(t, func() bool {
		cl := b.Registry.Get(mqtt.SessionKey{ClientID: id})
		return cl == nil || !cl.Online()
	})
}

// messageBytes returns the size of the messages that a session has in memory.
func messageBytes(b *brokertest.Broker, id string) (n int) {
	cl := b.Registry.Get(mqtt.SessionKey{ClientID: id})
	cl.Lock()
	defer cl.Unlock()
	cl.Session().Each(func(it mqtt.Queued) { n += it.Message.Size() })
	return n
}

// fillSubscriptions subscribes to long filters until one is refused, and returns the granted ones.
func fillSubscriptions(t *testing.T, c *brokertest.Client, prefix string) (granted []string) {
	t.Helper()
	for i := range 1000 {
		f := fmt.Sprint(prefix, i, "/", strings.Repeat("x", 5000))
		if code := c.Subscribe(mqtt.AtLeastOnce, f)[0]; code == mqtt.QuotaExceeded {
			return granted
		}
		granted = append(granted, f)
	}
	t.Fatal("no subscription is refused")
	return nil
}

// TestMemory_SessionShare: a user that has its share of max_session_memory gets no further
// subscriptions, persistent sessions or large wills, also after a restart. Other users do.
func TestMemory_SessionShare(t *testing.T) {
	const limit = 1 << 20
	dir := t.TempDir()
	b := startLimited(t, dir, limit)
	c, _ := b.Connect(persistent("much", "much"))
	granted := fillSubscriptions(t, c, "$share/g/")
	if n := len(granted); n < 30 || n > 37 {
		t.Errorf("%d subscriptions of 10 kB in 400 kB", n)
	}
	for i := 0; ; i++ { // the rest of the share
		if _, ack := b.TryConnect(persistent("much", fmt.Sprint(i))); ack == nil {
			break
		} else if i > 100 {
			t.Fatal("no session is refused")
		}
	}
	for round := range 2 {
		c, _ = b.Connect(persistent("much", "much"))
		if more := fillSubscriptions(t, c, "more/"); len(more) > 0 {
			t.Errorf("round %d: %d further subscriptions", round, len(more))
		}
		if code := c.Subscribe(mqtt.AtMostOnce, granted[0])[0]; code.IsError() {
			t.Errorf("round %d: replacing a subscription: %v", round, code)
		}
		will := transient("much", "will")
		will.Will = &packet.Will{Topic: "w", Payload: make([]byte, 5000)}
		if _, ack := b.TryConnect(will); ack != nil {
			t.Errorf("round %d: a large will is accepted", round)
		}
		will.Will.Payload = []byte("offline")
		b.Connect(will)
		if _, ack := b.TryConnect(persistent("much", "will")); ack != nil {
			t.Errorf("round %d: a takeover begins a persistent session", round)
		}
		little, _ := b.Connect(persistent("little", "little"))
		if code := little.Subscribe(mqtt.AtLeastOnce, fmt.Sprint(round))[0]; code.IsError() {
			t.Errorf("round %d: another user: %v", round, code)
		}
		if text := b.Admin("explain last --details"); !strings.Contains(text, "max_session_memory") {
			t.Errorf("explain last: %s", text)
		}
		b.Stop()
		b = startLimited(t, dir, limit)
	}
	c, _ = b.Connect(transient("much", "much")) // ends the session
	first := len(fillSubscriptions(t, c, "a/"))
	hangUp(t, b, c, "much")
	c, _ = b.Connect(transient("much", "other"))
	if second := len(fillSubscriptions(t, c, "a/")); first < 30 || second != first {
		t.Errorf("ended sessions leave room for %d, then %d subscriptions", first, second)
	}
}

// TestMemory_RetainedShare: a restart gives a user no new share of max_retained_memory.
func TestMemory_RetainedShare(t *testing.T) {
	dir := t.TempDir()
	for round := range 2 {
		b := startLimited(t, dir, 1<<20)
		retain := func(c *brokertest.Client, name string) bool {
			return !c.Publish(packet.Publish{QoS: 1, Retain: true, Topic: fmt.Sprint(round, name), Payload: make([]byte, 5000)}).IsError()
		}
		much, _ := b.Connect(transient("much", fmt.Sprint("much", round)))
		n := 0
		for retain(much, fmt.Sprint(n)) {
			n++
		}
		if (n > 0) != (round == 0) {
			t.Errorf("round %d: %d messages are retained", round, n)
		}
		if little, _ := b.Connect(transient("little", "little")); !retain(little, "little") {
			t.Errorf("round %d: another user has no room", round)
		}
		b.Stop()
	}
}

// TestReady_Memory: a broker that refuses logins for lack of memory is not ready.
func TestReady_Memory(t *testing.T) {
	b := startLimited(t, t.TempDir(), 100<<20)
	b.Pressure.SetUsed(98 << 20)
	if why := strings.Join(b.Ready(), " "); why != "connections are refused: 98 of 100 MB of memory_limit are in use" {
		t.Errorf("not ready because of %q", why)
	}
	b.Pressure.SetUsed(96 << 20)
	if why := b.Ready(); len(why) > 0 {
		t.Error(why)
	}
}

// TestMemory_PacketSize: packets are limited by memory_limit whatever the other settings say, and are
// refused by their header.
func TestMemory_PacketSize(t *testing.T) {
	for _, set := range []string{"compatibility=lunemq", "compatibility=vernemq", "max_message_size=100MB"} {
		b := startLimited(t, t.TempDir(), 128<<20, set)
		for _, first := range []byte{0x30, 0x82} {
			c, ack := b.Connect(transient("u", "c"))
			if ack.MaximumPacketSize != 1<<20 {
				t.Errorf("%s: Maximum Packet Size %d", set, ack.MaximumPacketSize)
			}
			if code := c.Publish(packet.Publish{QoS: 1, Topic: "t", Payload: make([]byte, 1<<20-20)}); code.IsError() {
				t.Errorf("%s: %v", set, code)
			}
			c.Raw([]byte{first, 0x80, 0x80, map[byte]byte{0x30: 0x40, 0x82: 0x20}[first]}) // 1 MB, 512 kB
			if d := c.Ended(); d == nil || d.Code != mqtt.PacketTooLarge {
				t.Errorf("%s: packet %#x: %+v", set, first, d)
			}
		}
	}
}

// TestMemory_LargePacketsWait: a user's large packets beyond its part of the budget are not read until
// others have ended. Other users go on.
func TestMemory_LargePacketsWait(t *testing.T) {
	b := startLimited(t, t.TempDir(), 16<<20) // 512 kB for one user
	filters := &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: strings.Repeat("x", 20<<10)}}}
	subscribe := filters.Append(nil, mqtt.V5)
	ping := []byte{0xc0, 0}
	slow, _ := b.Connect(transient("much", "slow"))
	slow.Raw(append(ping, subscribe[:100]...))
	brokertest.Next[*packet.Pingresp](slow)
	next, _ := b.Connect(transient("much", "next"))
	next.Raw(append(ping, subscribe...))
	brokertest.Next[*packet.Pingresp](next)
	other, _ := b.Connect(transient("little", "other"))
	for range 3 {
		other.Raw(subscribe)
		brokertest.Next[*packet.Suback](other)
	}
	if n := b.Router.Subscriptions(); n != 1 {
		t.Errorf("%d subscriptions: the second packet of the user has not waited", n)
	}
	slow.Close()
	brokertest.Next[*packet.Suback](next)
}

// TestMemory_LargePacketsRelease: reservations end with their packets, on each path through the broker.
func TestMemory_LargePacketsRelease(t *testing.T) {
	b := startLimited(t, t.TempDir(), 64<<20) // four packets at a time
	sub, _ := b.Connect(persistent("u", "sub"))
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	c, _ := b.Connect(transient("u", "c"))
	for i := range 18 {
		payload := bytes.Repeat([]byte{byte(i)}, 500<<10)
		c.Publish(packet.Publish{QoS: mqtt.QoS(i % 3), Retain: i%2 == 0, Topic: "t", Payload: payload})
		if p := sub.Take(); !bytes.Equal(p.Payload, payload) {
			t.Fatalf("message %d differs", i)
		}
	}
}

// TestMemory_OfflineMessagesSpill: unacknowledged and queued messages of an offline session leave memory
// when it is short, and are not loaded beyond a budget at a start. The client gets all of them.
func TestMemory_OfflineMessagesSpill(t *testing.T) {
	const limit, size, inflight, count = 4 << 20, 200 << 10, 6, 12
	payload := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, size) }
	for _, restart := range []bool{false, true} {
		dir := t.TempDir()
		b := startLimited(t, dir, limit)
		login := persistent("u", "sub")
		login.ReceiveMaximum = inflight
		sub, _ := b.Connect(login)
		sub.Subscribe(mqtt.ExactlyOnce, "t")
		pub, _ := b.Connect(transient("u", "pub"))
		var ids []uint16
		for i := range count {
			pub.Publish(packet.Publish{QoS: mqtt.QoS(1 + i%2), Topic: "t", Payload: payload(i)})
			if i < inflight {
				ids = append(ids, brokertest.Next[*packet.Publish](sub).PacketID)
			}
		}
		hangUp(t, b, sub, "sub")
		most := 2000
		if restart {
			b.Stop()
			b, most = startLimited(t, dir, limit), most+limit/registry.StartShare
		} else {
			b.Pressure.SetUsed(limit / 100 * 85)
			b.Registry.SpillAll()
		}
		if n := messageBytes(b, "sub"); n > most {
			t.Errorf("restart %t: %d bytes are in memory", restart, n)
		}
		listed := 0
		if err := b.Registry.Get(mqtt.SessionKey{ClientID: "sub"}).Messages(context.Background(), func(h registry.QueuedMessage) bool {
			listed += len(h.Message.Payload)
			return true
		}); err != nil || listed != count*size {
			t.Errorf("restart %t: %d bytes are listed, error %v", restart, listed, err)
		}
		b.Pressure.SetUsed(0)
		login.ReceiveMaximum = 1
		sub, _ = b.Connect(login)
		for i := range count {
			p := sub.Take()
			if !bytes.Equal(p.Payload, payload(i)) || p.Topic != "t" || i < inflight && (!p.Dup || p.PacketID != ids[i]) {
				t.Fatalf("restart %t: message %d: %d bytes, identifier %d, DUP %t", restart, i, len(p.Payload), p.PacketID, p.Dup)
			}
		}
		b.Stop()
	}
}

// TestMemory_ShareGroupMessagesSpill: those of an offline member leave memory too. They reach it when it returns, or another member when
// its session ends, except one with QoS 2 that was sent.
func TestMemory_ShareGroupMessagesSpill(t *testing.T) {
	const limit, size, inflight = 4 << 20, 200 << 10, 6
	payload := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, size) }
	for _, c := range []struct {
		restart, ends bool
		count         int
	}{{false, false, 9}, {true, false, 9}, {false, true, 9}, {true, true, 9}, {false, true, inflight}} {
		dir := t.TempDir()
		b := startLimited(t, dir, limit)
		login := persistent("u", "sub")
		login.ReceiveMaximum = inflight
		sub, _ := b.Connect(login)
		sub.Subscribe(mqtt.ExactlyOnce, "$share/g/t")
		pub, _ := b.Connect(transient("u", "pub"))
		var want []int
		for i := range c.count {
			pub.Publish(packet.Publish{QoS: mqtt.QoS(1 + i%2), Topic: "t", Payload: payload(i)})
			if i < inflight {
				brokertest.Next[*packet.Publish](sub)
			}
			if !c.ends || i >= inflight || i%2 == 0 {
				want = append(want, i)
			}
		}
		hangUp(t, b, sub, "sub")
		most := 2000
		if c.restart {
			b.Stop()
			b, most = startLimited(t, dir, limit), most+limit/registry.StartShare
		}
		brokertest.Eventually(t, func() bool {
			if !c.restart {
				b.Registry.SpillAll()
			}
			return messageBytes(b, "sub") <= most
		})
		login.ReceiveMaximum = 1
		if c.ends {
			login.ClientID = "heir"
		}
		sub, _ = b.Connect(login)
		if c.ends {
			sub.Subscribe(mqtt.ExactlyOnce, "$share/g/t")
			b.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "sub"}, mqtt.AdministrativeAction, true)
		}
		var got []int
		for range want {
			p := sub.Take()
			if len(p.Payload) != size || p.Topic != "t" {
				t.Fatalf("%+v: %d bytes for %q", c, len(p.Payload), p.Topic)
			}
			got = append(got, int(p.Payload[0]))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", c, got, want)
		}
		sub.Quiet()
		b.Balanced()
		b.Stop()
	}
}

// TestMemory_FanOutAfterRestart: a large message for many sessions is in memory once.
func TestMemory_FanOutAfterRestart(t *testing.T) {
	dir := t.TempDir()
	b := startLimited(t, dir, 64<<20)
	for _, id := range []string{"a", "b"} {
		c, _ := b.Connect(persistent("u", id))
		c.Subscribe(mqtt.AtLeastOnce, "t")
		hangUp(t, b, c, id)
	}
	pub, _ := b.Connect(transient("u", "pub"))
	pub.Publish(packet.Publish{QoS: 1, Topic: "t", Payload: make([]byte, 100<<10)})
	b.Stop()
	b = startLimited(t, dir, 64<<20)
	distinct := map[*mqtt.Message]bool{}
	b.Registry.Each(func(c *registry.Client) bool {
		return c.Messages(t.Context(), func(m registry.QueuedMessage) bool { distinct[m.Message] = true; return true }) == nil
	})
	if len(distinct) != 1 {
		t.Errorf("%d messages are in memory", len(distinct))
	}
}

// TestMemory_PinnedMessages: the messages of a queue with lifo are not spilled. While memory is short, a user
// that pins much of it gets no further ones.
func TestMemory_PinnedMessages(t *testing.T) {
	const limit = 4 << 20
	b := startLimited(t, t.TempDir(), limit, "queue_type=lifo")
	for _, user := range []string{"much", "little"} {
		c, _ := b.Connect(persistent(user, user))
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/"+user)
		hangUp(t, b, c, user)
	}
	pub, _ := b.Connect(transient("pub", "pub"))
	publish := func(name string, size int) {
		pub.Publish(packet.Publish{QoS: 1, Topic: name, Payload: make([]byte, size)})
	}
	for i := range 6 {
		id := fmt.Sprint("much", i)
		c, _ := b.Connect(persistent("much", id))
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/"+id)
		hangUp(t, b, c, id)
		publish(id, 200<<10)
	}
	b.Pressure.SetUsed(limit/100*80 + 1000)
	dropped := b.Metrics.Dropped(int(mqtt.DropUserFull))
	brokertest.Eventually(t, func() bool {
		return b.Registry.Get(mqtt.SessionKey{ClientID: "much"}).DropReason(&mqtt.Message{}, mqtt.Delivery{QoS: 1, Share: &mqtt.Share{}}) == mqtt.DropUserFull
	})
	publish("much", 10)
	publish("little", 10)
	if n := dropped.Count(); n != 1 {
		t.Errorf("%d messages are dropped", n)
	}
	b.Balanced()
}

// TestMemory_ShedCountsConnectionState: wills and topic aliases count when connections are closed for
// lack of memory.
func TestMemory_ShedCountsConnectionState(t *testing.T) {
	b := startLimited(t, t.TempDir(), 64<<20, "topic_alias_max_client=10")
	login := transient("will", "will")
	login.Will = &packet.Will{Topic: "w", Payload: make([]byte, 60<<10)}
	will, _ := b.Connect(login)
	will.Subscribe(mqtt.AtMostOnce, strings.Repeat("x", 4000))
	aliases, _ := b.Connect(transient("aliases", "aliases"))
	for i := range uint16(10) {
		aliases.Publish(packet.Publish{QoS: 1, Topic: fmt.Sprint(i, strings.Repeat("x", 10<<10)), HasTopicAlias: true, TopicAlias: i + 1})
	}
	idle, _ := b.Connect(transient("idle", "idle"))
	b.Server.Shed(time.Now(), pressure.Shortage{Stopped: 1 << 20, Any: 1 << 20})
	for _, c := range []*brokertest.Client{will, aliases} {
		if d := c.Ended(); d == nil || d.Code != mqtt.QuotaExceeded {
			t.Errorf("got %+v", d)
		}
	}
	idle.Quiet()
}

// TestMemory_ShareGroupAfterRestart: the queues of other sessions do not keep the messages of a share group
// from being loaded at a start, so that they still go to the next member that subscribes.
func TestMemory_ShareGroupAfterRestart(t *testing.T) {
	const limit = 4 << 20
	dir := t.TempDir()
	b := startLimited(t, dir, limit)
	pub, _ := b.Connect(transient("u", "pub"))
	offline := func(id, filter string, size int) {
		c, _ := b.Connect(persistent("u", id))
		c.Subscribe(mqtt.AtLeastOnce, filter)
		hangUp(t, b, c, id)
		pub.Publish(packet.Publish{QoS: 1, Topic: id, Payload: make([]byte, size)})
	}
	for _, id := range []string{"a", "b"} {
		offline(id, id, limit/registry.StartShare/2-2000)
	}
	offline("z", "$share/g/z", 10<<10)
	b.Stop()
	b = startLimited(t, dir, limit)
	member, _ := b.Connect(transient("u", "member"))
	member.Subscribe(mqtt.AtLeastOnce, "$share/g/z")
	if p := member.Take(); p.Topic != "z" {
		t.Errorf("got a message for %s", p.Topic)
	}
}
