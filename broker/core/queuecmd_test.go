package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestQueue_Edit looks into the queue of a client that is away, drops and moves
// messages, with the queue in memory and in the store. What is left comes in its
// order, and no delivery is unaccounted for.
func TestQueue_Edit(t *testing.T) {
	for _, spilled := range []bool{false, true} {
		t.Run(fmt.Sprint("spilled=", spilled), func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{Set: []string{"max_offline_messages=5000", "max_online_messages=5000"}})
			for _, id := range []string{"from", "to"} {
				c, _ := b.Connect(persistentConnect(id))
				c.Subscribe(mqtt.AtLeastOnce, id+"/#")
				c.Close()
				offline(t, b, mqtt.SessionKey{ClientID: id})
			}
			pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			for i := range 2500 {
				pub.Publish(packet.Publish{QoS: 1, Topic: fmt.Sprint("from/", i%5), Payload: []byte(fmt.Sprint(i))})
			}
			if spilled {
				b.Registry.SpillAll()
			}
			has := func(line string, want ...string) {
				t.Helper()
				got := b.Admin(line)
				for _, w := range want {
					if !strings.Contains(got, w) {
						t.Errorf("%s: lacks %q:\n%s", line, w, got)
					}
				}
			}
			has("queue show client-id=from --limit=3", "from/2", "more messages follow; use --after=")
			has("queue peek client-id=from --topic=from/4 --limit=1", "| 4 ")
			has("queue drop client-id=from --topic=from/1", "500 messages with", "would be dropped; add --yes to do it")
			has("queue drop client-id=from --topic=from/1 --yes", "500 messages dropped")
			has("queue drop client-id=from --topic=from/1 --yes", "0 messages dropped")
			has("queue move client-id=from to=to --topic=from/2", "500 messages with", "would be moved")
			has("queue move client-id=from to=to --topic=from/2 --yes", "500 messages moved")
			has("queue move client-id=from to=nobody", "not found: nobody")
			has("queue drop client-id=nobody", "not found: nobody")
			has("queue drop client-id=from --msg=x", `"x" is not a message number`)
			if got := ask(t, b, "SELECT client_id, queue_size FROM queues WHERE queue_size > 0"); got != "from 1500\nto 500\n" {
				t.Error(got)
			}
			b.Balanced()
			takeAll(t, b, "from", 2500, func(i int) bool { return i%5 != 1 && i%5 != 2 })
			takeAll(t, b, "to", 2500, func(i int) bool { return i%5 == 2 })
			b.Balanced()
		})
	}
}

// takeAll connects a client and demands the messages that are wanted, in order,
// and no other.
func takeAll(t *testing.T, b *brokertest.Broker, id string, n int, wanted func(int) bool) {
	t.Helper()
	c, ack := b.Connect(packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: 3600})
	if !ack.SessionPresent {
		t.Fatalf("%s has no session", id)
	}
	for i := range n {
		if !wanted(i) {
			continue
		}
		p := c.Take()
		if string(p.Payload) != fmt.Sprint(i) {
			t.Fatalf("%s: got %s, want %d", id, p.Payload, i)
		}
		c.Send(&packet.Puback{PacketID: p.PacketID})
	}
	c.Quiet()
}

// TestQueue_MoveFull: what does not fit into the other queue stays.
func TestQueue_MoveFull(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_offline_messages=7"}})
	for _, id := range []string{"from", "to"} {
		c, _ := b.Connect(persistentConnect(id))
		c.Subscribe(mqtt.AtLeastOnce, id)
		c.Close()
		offline(t, b, mqtt.SessionKey{ClientID: id})
	}
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for i := range 5 {
		for _, to := range []string{"from", "to"} {
			pub.Publish(packet.Publish{QoS: 1, Topic: to, Payload: []byte(fmt.Sprint(i))})
		}
	}
	if got := b.Admin("queue move client-id=from to=to --yes"); !strings.Contains(got, "2 messages moved, then: the target queue is full") {
		t.Error(got)
	}
	if got := ask(t, b, "SELECT client_id, queue_size FROM queues WHERE queue_size > 0"); got != "from 3\nto 7\n" {
		t.Error(got)
	}
	b.Balanced()
	takeAll(t, b, "from", 5, func(i int) bool { return i > 1 })
}

// TestQueue_MoveRefused: a message that the target would drop stays.
func TestQueue_MoveRefused(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_queue_bytes=100KB"}})
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for id, size := range map[string]int{"from": 90_000, "to": 20_000} {
		c, _ := b.Connect(persistentConnect(id))
		c.Subscribe(mqtt.AtLeastOnce, id)
		c.Close()
		offline(t, b, mqtt.SessionKey{ClientID: id})
		pub.Publish(packet.Publish{QoS: 1, Topic: id, Payload: make([]byte, size)})
	}
	if got := b.Admin("queue move client-id=from to=to --yes"); !strings.Contains(got, "the target queue is full") {
		t.Error(got)
	}
	if got := ask(t, b, "SELECT client_id, queue_size FROM queues WHERE queue_size > 0"); got != "from 1\nto 1\n" {
		t.Error(got)
	}
}

// TestRetain_Bulk: retained messages are listed page by page, and deleted by
// filter after a look.
func TestRetain_Bulk(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	for i := range 2300 {
		b.Inject(&mqtt.Message{Topic: fmt.Sprintf("a/%04d/%d", i, i%2), Payload: []byte("x"), Retain: true})
	}
	b.Router.Retained().Put(&mqtt.Message{Mountpoint: "m", Topic: "a/b", Payload: []byte("y")})
	for _, x := range []struct{ line, want string }{
		{"retain show --limit=2", "--after=a/0001/1 shows the next"},
		{"retain show --limit=1 --after=a/0001/1", "a/0002/0 |"},
		{"retain show --topic=~1$ --limit=1 --after=a/0001/1", "a/0003/1 |"},
		{"retain show --after=a/2299/1", "a/b   |"},
		{"retain show --topic --mountpoint --after=a/b --after_mountpoint=m", "| topic | mountpoint |\n+-------+------------+\n"},
		{"retain delete topic=a/+/1", "1150 retained messages would be deleted; use --yes to delete them"},
		{"retain delete topic=a/+/1 --yes", "1150 deleted"},
		{"retain delete topic=a/+/1 --yes", "0 deleted"},
		{"retain delete topic=a/# --mountpoint=m --yes", "1 deleted"},
		{"query SELECT COUNT(*) FROM retain_srv", "1150"},
	} {
		if got := b.Admin(x.line); !strings.Contains(got, x.want) {
			t.Errorf("%s: want %q:\n%s", x.line, x.want, got)
		}
	}
}

// TestRetain_DeleteAll: the operator learns of the messages that "#" does not match.
func TestRetain_DeleteAll(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	for _, name := range []string{"!", "$SYS/a", "$a", "$a/b", "$ab/c/d", "b"} {
		b.Router.Retained().Put(&mqtt.Message{Mountpoint: "m", Topic: name, Payload: []byte("x")})
	}
	want := "2 deleted\nthe filter # does not match topics that begin with $; to delete these too, use topic='$a/#' and topic='$ab/#'\n"
	if got := b.Admin("retain delete topic=# --mountpoint=m --yes"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
