package engine_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// open are the settings of a broker whose ACL permits everything that the script leaves to it.
var open = []string{"allow_anonymous=on", "plugins.acl=on", "plugins.lua.priority=1", "plugins.acl.priority=2"}

func (l *lua) client(id string, v mqtt.Version, clean bool) *brokertest.Client {
	c, _ := l.Connect(packet.Connect{ClientID: id, Version: v, CleanStart: clean, HasSessionExpiry: !clean && v == mqtt.V5, SessionExpiry: 60})
	return c
}

func (l *lua) count(text string, want int) {
	l.t.Helper()
	if got := strings.Count(l.log.String(), text); got != want {
		l.t.Fatalf("got %q %d times, want %d:\n%s", text, got, want, l.log.String())
	}
}

// TestAcked: the hook is called once for each delivery that the subscriber accepts, and not before.
func TestAcked(t *testing.T) {
	l := startLua(t, `topic_filters = {"t/#"}
		hooks = { on_message_acked = function(m) log.info("acked " .. m.client_id .. " " .. m.topic .. " " .. m.qos .. " " .. #m.payload) end }`, open...)
	pub := l.client("pub", mqtt.V5, true)
	for i, v := range []mqtt.Version{mqtt.V311, mqtt.V5, mqtt.V311, mqtt.V5} {
		id := fmt.Sprint("s", i)
		name, acked := "t/"+id, "acked "+id
		sub := l.client(id, v, i < 2)
		sub.Subscribe(2, name, "other/"+id)
		pub.Publish(packet.Publish{Topic: name})
		pub.Publish(packet.Publish{Topic: "other/" + id, QoS: 1})
		sub.Take()
		sub.Take()
		pub.Publish(packet.Publish{Topic: name, QoS: 1, Payload: []byte("1")})
		ack := packet.Ack{PacketID: brokertest.Next[*packet.Publish](sub).PacketID}
		sub.Quiet()
		l.count(acked, 0)
		sub.Send(&packet.Puback{Ack: ack}, &packet.Puback{Ack: ack})
		sub.Quiet()
		l.logs(acked + " " + name + " 1 1") // the end of a commit may flush PINGRESP before the hook is called
		l.count(acked+" "+name+" 1 1", 1)

		pub.Publish(packet.Publish{Topic: name, QoS: 2, Payload: make([]byte, 100_000)}) // the hook runs on a worker
		ack = packet.Ack{PacketID: brokertest.Next[*packet.Publish](sub).PacketID}
		for range 2 {
			sub.Send(&packet.Pubrec{Ack: ack})
			brokertest.Next[*packet.Pubrel](sub)
		}
		sub.Send(&packet.Pubcomp{Ack: ack})
		sub.Quiet()
		l.count(acked+" "+name+" 2 100000", 1)
		if v == mqtt.V5 {
			pub.Publish(packet.Publish{Topic: name, QoS: 1})
			sub.Send(&packet.Puback{PacketID: brokertest.Next[*packet.Publish](sub).PacketID, Code: mqtt.UnspecifiedError})
			sub.Quiet()
		}
		l.count(acked, 2)

		pub.Publish(packet.Publish{Topic: name, QoS: 1, Payload: []byte("end")})
		sub.Send(&packet.Puback{PacketID: brokertest.Next[*packet.Publish](sub).PacketID}, &packet.Disconnect{})
		l.logs(acked + " " + name + " 1 3")
	}
}

// TestTopicFilters_MixedTraffic: messages inside and outside the filters keep their order, and only those inside
// reach the hooks.
func TestTopicFilters_MixedTraffic(t *testing.T) {
	l := startLua(t, `unified_hooks = true
		topic_filters = { auth_on_publish = {"auth/#"}, on_publish = {"seen"}, on_deliver = {"out/+"} }
		hooks = {
		  auth_on_publish = function(m) return { payload = m.payload .. "a" } end,
		  on_publish = function(m) log.info("published " .. m.topic .. " " .. m.payload) end,
		  on_deliver = function(m) return { payload = m.payload .. "d" } end,
		}`, open...)
	for i, v := range []mqtt.Version{mqtt.V5, mqtt.V311} {
		qos := mqtt.QoS(i) // with QoS 1 the session is persistent, so that messages pass through its queue
		pub, sub := l.client("pub", v, true), l.client("sub", v, i == 0)
		sub.Subscribe(qos, "#")
		topics := []string{"x", "x", "auth/1", "y", "seen", "out/1", "x", "y", "out/1", "out/2", "auth", "x"}
		var wire []byte
		for i := range 120 {
			wire = (&packet.Publish{Topic: topics[i%len(topics)], Payload: fmt.Append(nil, i), QoS: qos, PacketID: uint16(i + 1)}).Append(wire, v)
		}
		pub.Raw(wire)
		for i := range 120 {
			name := topics[i%len(topics)]
			want := fmt.Sprint(i) + map[byte]string{'a': "a", 'o': "d"}[name[0]]
			if p := sub.Take(); p.Topic != name || string(p.Payload) != want {
				t.Fatalf("got %s %s, want %s %s", p.Topic, p.Payload, name, want)
			}
		}
		for range 120 * int(qos) {
			brokertest.Next[*packet.Puback](pub)
		}
		pub.Quiet()
	}
	l.count("published ", 20)
	l.count("published seen", 20)
	if c := l.Chain(); c.SelectsPublish("x") || c.DecidesDelivery("x") || !c.PermitsTopic(&hook.Client{}, "x", new(hook.Counts)) {
		t.Error("the hook selects other messages")
	}
}

// TestLog_NamesTheMountpoint: that makes the lines of a script count for the log quota of a tenant.
func TestLog_NamesTheMountpoint(t *testing.T) {
	l := startLua(t, `hooks = { on_publish = function(m) log.info("logged") print("printed") end }`,
		append([]string{"listener.tcp.default.mountpoint=acme"}, open...)...)
	l.client("pub", mqtt.V5, true).Publish(packet.Publish{Topic: "t"})
	l.logs("printed")
	if !regexp.MustCompile(`logged.*mountpoint=acme(?s:.*)printed.*mountpoint=acme`).MatchString(l.log.String()) {
		t.Error(l.log.String())
	}
}
