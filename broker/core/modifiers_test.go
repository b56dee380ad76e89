package core_test

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// modifier is a plugin compiled in, under the name lua, that lets everything
// through, with modifiers by client identifier, and for messages by topic.
type modifier struct {
	register map[string]*hook.RegisterResult
	publish  map[string]*hook.PublishResult
}

func (modifier) Name() string                              { return "lua" }
func (modifier) Start(context.Context, *broker.Host) error { return nil }
func (modifier) Stop(context.Context) error                { return nil }
func (m modifier) Hooks() hook.Plugin                      { return hook.Plugin{Name: "lua", Hooks: m} }

func (m modifier) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, m.register[r.Client.Key.ClientID]
}

func (m modifier) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Accept, m.publish[p.Message.Topic]
}

func startModifier(t *testing.T, m modifier) *brokertest.Broker {
	return brokertest.Start(t, brokertest.Options{Set: []string{"allow_anonymous=off", "plugins.lua=on", "plugins.lua.priority=1"}, Plugins: []broker.Plugin{m}})
}

// fields returns the names of a structure's fields.
func fields[T any]() (names []string) {
	for field := range reflect.TypeFor[T]().Fields() {
		names = append(names, field.Name)
	}
	return names
}

// world is a broker with a client that was modified, and one that was not.
type world struct {
	*testing.T
	b   *brokertest.Broker
	c   *brokertest.Client
	ack *packet.Connack
	pub *brokertest.Client
	id  string
}

func (w *world) info() (connected bool, queued int, persistent bool, user string) {
	c := w.b.Registry.Get(mqtt.SessionKey{ClientID: w.id})
	if c == nil {
		return false, 0, false, ""
	}
	i, _ := c.Info(false)
	return i.Online, i.Queued, i.Persistent, i.Username
}

// publish sends n messages of QoS 1 on the client's own topic.
func (w *world) publish(n int) {
	for i := range n {
		w.pub.Publish(packet.Publish{Topic: w.id, Payload: []byte{'0' + byte(i)}, QoS: 1})
	}
}

// away ends the client's connection and waits until the broker knows.
func (w *world) away() {
	w.c.Send(&packet.Disconnect{})
	w.c.Ended()
	brokertest.Eventually(w.T, func() bool {
		online, _, _, _ := w.info()
		return !online
	})
}

// registerCases are the modifiers of a registration and how each is seen.
var registerCases = map[string]struct {
	mod     hook.RegisterResult
	connect packet.Connect
	check   func(w *world)
}{
	"Key": {hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: "m", ClientID: "renamed"}}, packet.Connect{Version: 5}, func(w *world) {
		w.c.Subscribe(0, "t")
		w.pub.Publish(packet.Publish{Topic: "t"})
		w.c.Publish(packet.Publish{Topic: "t", Payload: []byte("own"), QoS: 1})
		if w.b.Registry.Get(mqtt.SessionKey{Mountpoint: "m", ClientID: "renamed"}) == nil || string(w.c.Take().Payload) != "own" {
			w.Error("not moved")
		}
	}},
	"Username": {hook.RegisterResult{Username: new("other")}, packet.Connect{Version: 4, CleanStart: true}, func(w *world) {
		if _, _, _, user := w.info(); user != "other" {
			w.Errorf("user name %q", user)
		}
	}},
	"CleanStart": {hook.RegisterResult{CleanStart: new(false)}, packet.Connect{Version: 4, CleanStart: true}, func(w *world) {
		if _, _, persistent, _ := w.info(); !persistent {
			w.Error("the session is not kept")
		}
	}},
	"SessionExpiry": {hook.RegisterResult{SessionExpiry: new(7 * time.Second)}, packet.Connect{Version: 5}, func(w *world) {
		if _, _, persistent, _ := w.info(); !persistent || w.ack.SessionExpiry != 7 {
			w.Errorf("announced %d s, kept %v", w.ack.SessionExpiry, persistent)
		}
	}},
	"MaxMessageSize": {hook.RegisterResult{MaxMessageSize: new(50)}, packet.Connect{Version: 5}, func(w *world) {
		w.c.Send(&packet.Publish{Topic: "t", Payload: make([]byte, 60)})
		if d := w.c.Ended(); d == nil || d.Code != mqtt.PacketTooLarge || w.ack.MaximumPacketSize != 50 {
			w.Errorf("got %+v, announced %d", d, w.ack.MaximumPacketSize)
		}
	}},
	"MaxMessageRate": {hook.RegisterResult{MaxMessageRate: new(1)}, packet.Connect{Version: 5}, func(w *world) {
		w.c.Send(&packet.Publish{Topic: "t"}, &packet.Pingreq{})
		w.c.Silent(30 * time.Millisecond)
	}},
	"MaxDeliveryRate": {hook.RegisterResult{MaxDeliveryRate: new(5)}, packet.Connect{Version: 5}, func(w *world) {
		w.c.Subscribe(0, w.id)
		began := time.Now()
		w.publish(2)
		w.c.Take()
		w.c.Take()
		if took := time.Since(began); took < 50*time.Millisecond {
			w.Errorf("two messages within %s", took)
		}
	}},
	"Subscriptions": {hook.RegisterResult{Subscriptions: []hook.Topic{{Filter: "${clientid}"}}}, packet.Connect{Version: 5}, func(w *world) {
		w.publish(1)
		w.c.Take()
	}},
	"MaxInflight": {hook.RegisterResult{MaxInflight: new(2)}, packet.Connect{Version: 4, CleanStart: true}, func(w *world) {
		w.c.Subscribe(1, w.id)
		w.publish(4)
		brokertest.Next[*packet.Publish](w.c)
		brokertest.Next[*packet.Publish](w.c)
		w.c.Quiet()
	}},
	"ReceiveMaximum": {hook.RegisterResult{ReceiveMaximum: new(uint16(9)), MaxInflight: new(100)}, packet.Connect{Version: 5, ReceiveMaximum: 1}, func(w *world) {
		if w.ack.ReceiveMaximum != 9 {
			w.Errorf("announced %d", w.ack.ReceiveMaximum)
		}
		w.c.Subscribe(1, w.id) // MaxInflight does not exceed what the client takes
		w.publish(2)
		brokertest.Next[*packet.Publish](w.c)
		w.c.Quiet()
	}},
	"Grants": {hook.RegisterResult{Grants: &acl.Grants{Roles: []string{"reader"}}}, packet.Connect{Version: 5}, func(w *world) {
		cl := w.b.Registry.Get(mqtt.SessionKey{ClientID: w.id})
		cl.Lock()
		defer cl.Unlock()
		if g := cl.Session().Grants; g == nil || len(g.Roles) != 1 {
			w.Errorf("the session has %+v", g)
		}
	}},
	"Expires": {hook.RegisterResult{Expires: time.Unix(1, 0)}, packet.Connect{Version: 5}, func(w *world) {
		if !w.ack.Code.IsError() {
			w.Error("a client with an expired credential is accepted")
		}
	}},
	"MaxConnectionLifetime": {hook.RegisterResult{MaxConnectionLifetime: new(30 * time.Millisecond)}, packet.Connect{Version: 5}, func(w *world) {
		if d := w.c.Ended(); d == nil || d.Code != mqtt.AdministrativeAction {
			w.Errorf("got %+v", d)
		}
	}},
	"RetryInterval": {hook.RegisterResult{RetryInterval: new(20 * time.Millisecond)}, packet.Connect{Version: 4, CleanStart: true}, func(w *world) {
		w.c.Subscribe(1, w.id)
		w.publish(1)
		brokertest.Next[*packet.Publish](w.c)
		if !brokertest.Next[*packet.Publish](w.c).Dup {
			w.Error("no repeat")
		}
	}},
	"UpgradeQoS": {hook.RegisterResult{UpgradeQoS: new(true)}, packet.Connect{Version: 4, CleanStart: true}, func(w *world) {
		w.c.Subscribe(1, w.id)
		w.pub.Publish(packet.Publish{Topic: w.id})
		if w.c.Take().QoS != 1 {
			w.Error("QoS not raised")
		}
	}},
	"MaxOnlineMessages": {hook.RegisterResult{MaxOnlineMessages: new(2), MaxInflight: new(1)}, packet.Connect{Version: 4, CleanStart: true}, func(w *world) {
		w.c.Subscribe(1, w.id)
		w.publish(6)
		if _, queued, _, _ := w.info(); queued != 2 {
			w.Errorf("%d wait", queued)
		}
	}},
	"MaxOfflineMessages": {hook.RegisterResult{MaxOfflineMessages: new(2)}, packet.Connect{Version: 4}, func(w *world) {
		w.c.Subscribe(1, w.id)
		w.away()
		w.publish(6)
		if _, queued, _, _ := w.info(); queued != 2 {
			w.Errorf("%d wait", queued)
		}
	}},
	"QueueType": {hook.RegisterResult{QueueType: new("lifo")}, packet.Connect{Version: 4}, func(w *world) {
		w.c.Subscribe(1, w.id)
		w.away()
		w.publish(2)
		w.c, _ = w.b.Connect(packet.Connect{Version: 4, ClientID: w.id})
		payloads(w.T, w.c, "1", "0")
	}},
	"SharedSubscriptionPolicy": {hook.RegisterResult{SharedSubscriptionPolicy: new("random")}, packet.Connect{Version: 5}, func(w *world) {
		if turns(w, w.c) || !turns(w, w.pub) {
			w.Error("messages of the one client are to be shared at random, those of the other turn by turn")
		}
	}},
	"UserProperties": {hook.RegisterResult{UserProperties: []mqtt.UserProperty{{Key: "k", Value: "v"}}}, packet.Connect{Version: 5}, func(w *world) {
		if len(w.ack.UserProperties) != 1 || w.ack.UserProperties[0].Key != "k" {
			w.Errorf("got %v", w.ack.UserProperties)
		}
	}},
}

// TestRegisterResult: each modifier of a registration has its effect.
func TestRegisterResult(t *testing.T) {
	m := modifier{register: map[string]*hook.RegisterResult{}}
	for name, c := range registerCases {
		m.register[name] = &c.mod
	}
	b := startModifier(t, m)
	for _, name := range fields[hook.RegisterResult]() {
		t.Run(name, func(t *testing.T) {
			c, tested := registerCases[name]
			if !tested {
				t.Fatal("this modifier is not tested")
			}
			w := &world{T: t, b: b, id: name}
			w.pub, _ = b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			c.connect.ClientID = name
			w.c, w.ack = b.Connect(c.connect)
			c.check(w)
			w.c.Close()
			w.pub.Close()
		})
	}
	b.Balanced()
}

// turns reports whether 40 messages of a client go to two members of a share
// group in turns.
func turns(w *world, from *brokertest.Client) bool {
	var members [2]*brokertest.Client
	for i := range members {
		members[i], _ = w.b.Connect(packet.Connect{ClientID: "member" + string('0'+rune(i)), CleanStart: true})
		members[i].Subscribe(0, "$share/g/shared")
	}
	order := ""
	for range 40 {
		from.Publish(packet.Publish{Topic: "shared", QoS: 1}) // acknowledged when it is routed
		for i, m := range members {
			m.Send(&packet.Pingreq{})
			if p, _ := m.Receive(); p.Type() == packet.TypePublish {
				order += string('0' + rune(i))
				_, _ = m.Receive()
			}
		}
	}
	for _, m := range members {
		m.Close()
	}
	return strings.Contains("0"+strings.Repeat("10", 20), order) && len(order) == 40
}

// TestPublishResult: each modifier of a message has its effect, on wills too.
func TestPublishResult(t *testing.T) {
	properties := (&packet.MessageProperties{ContentType: "text", HasContentType: true}).Append(nil)
	cases := map[string]struct {
		mod  hook.PublishResult
		want packet.Publish // of what a subscriber of everything gets
	}{
		"Topic":      {hook.PublishResult{Topic: new("other")}, packet.Publish{Topic: "other", QoS: 1, Payload: []byte("x")}},
		"Payload":    {hook.PublishResult{Payload: new([]byte("new"))}, packet.Publish{Topic: "Payload", QoS: 1, Payload: []byte("new")}},
		"QoS":        {hook.PublishResult{QoS: new(mqtt.ExactlyOnce)}, packet.Publish{Topic: "QoS", QoS: 2, Payload: []byte("x")}},
		"Retain":     {hook.PublishResult{Retain: new(true)}, packet.Publish{Topic: "Retain", QoS: 1, Payload: []byte("x"), Retain: true}},
		"Mountpoint": {hook.PublishResult{Mountpoint: new("m")}, packet.Publish{Topic: "Mountpoint", QoS: 1, Payload: []byte("x")}},
		"Throttle":   {hook.PublishResult{Throttle: 400 * time.Millisecond}, packet.Publish{Topic: "Throttle", QoS: 1, Payload: []byte("x")}},
		"Properties": {hook.PublishResult{Properties: &properties}, packet.Publish{Topic: "Properties", QoS: 1, Payload: []byte("x"), Properties: properties}},
		"Expiry":     {hook.PublishResult{Expiry: new(100 * time.Second)}, packet.Publish{Topic: "Expiry", QoS: 1, Payload: []byte("x"), HasMessageExpiry: true, MessageExpiry: 100}},
		"Publisher":  {hook.PublishResult{Publisher: &mqtt.SessionKey{ClientID: "else"}}, packet.Publish{Topic: "Publisher", QoS: 1, Payload: []byte("x")}},
		"WillDelay":  {hook.PublishResult{WillDelay: new(time.Duration(0))}, packet.Publish{Topic: "WillDelay", QoS: 1, Payload: []byte("x")}},
	}
	m := modifier{register: map[string]*hook.RegisterResult{"elsewhere": {Key: &mqtt.SessionKey{Mountpoint: "m", ClientID: "elsewhere"}}}, publish: map[string]*hook.PublishResult{}}
	for name, c := range cases {
		m.publish[name] = &c.mod
	}
	b := startModifier(t, m)
	for _, name := range fields[hook.PublishResult]() {
		for _, will := range []bool{false, true} {
			c, tested := cases[name]
			if !tested {
				t.Fatalf("modifier %s is not tested", name)
			}
			sub, other := packet.Connect{ClientID: "here", CleanStart: true}, packet.Connect{ClientID: "elsewhere", CleanStart: true}
			if name == "Mountpoint" {
				sub, other = other, sub
			}
			to, _ := b.Connect(sub)
			to.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "#", QoS: 2, RetainAsPublished: true, RetainHandling: mqtt.DoNotSendRetained}}})
			brokertest.Next[*packet.Suback](to)
			none, _ := b.Connect(other)
			none.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "#", QoS: 2, RetainHandling: mqtt.DoNotSendRetained}}})
			brokertest.Next[*packet.Suback](none)
			publishModified(b, name, will)
			got := to.Take()
			got.PacketID, got.Payload, got.Properties = 0, append([]byte{}, got.Payload...), append([]byte(nil), got.Properties...)
			if got.MessageExpiry == 99 { // a second has passed
				got.MessageExpiry++
			}
			if !reflect.DeepEqual(*got, c.want) {
				t.Errorf("%s, will %v: got %+v, want %+v", name, will, *got, c.want)
			}
			none.Quiet()
			to.Close()
			none.Close()
		}
	}
	if b.Router.Retained().Get("", "Retain") == nil {
		t.Error("Retain: nothing was retained")
	}
	b.Balanced()
}

// TestPublishResult_Invalid: what a plugin makes of a message that no client
// could publish is refused.
func TestPublishResult_Invalid(t *testing.T) {
	b := startModifier(t, modifier{publish: map[string]*hook.PublishResult{"wildcard": {Topic: new("a/#")}, "empty": {Topic: new("")}, "qos": {QoS: new(mqtt.QoS(3))}}})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(2, "#")
	for _, name := range []string{"wildcard", "empty", "qos"} {
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		if code := pub.Publish(packet.Publish{Topic: name, QoS: 1}); code != mqtt.NotAuthorized {
			t.Errorf("%s: %s", name, code)
		}
		pub.Close()
		x := brokertest.NewClient(t, b.Dial(), mqtt.V5)
		x.Send(&packet.Connect{Version: 5, ClientID: "will", Will: &packet.Will{Topic: name}})
		if ack := brokertest.Next[*packet.Connack](x); ack.Code != mqtt.NotAuthorized {
			t.Errorf("will %s: %s", name, ack.Code)
		}
	}
	sub.Quiet()
	if n := b.Metrics.HookErrors.Count(); n != 6 {
		t.Errorf("%d errors of plugins were counted, want 6", n)
	}
	b.Balanced()
}

// publishModified publishes, or leaves a will, of QoS 1. A publisher that is
// throttled is not heard for a while.
func publishModified(b *brokertest.Broker, topic string, will bool) {
	connect := packet.Connect{ClientID: "publisher", CleanStart: true}
	if will {
		connect.Will = &packet.Will{Topic: topic, Payload: []byte("x"), QoS: 1}
	}
	if will && topic == "WillDelay" { // which the plugin makes none
		connect.HasSessionExpiry, connect.SessionExpiry, connect.Will.Delay = true, 1000, 1000
	}
	pub, _ := b.Connect(connect)
	defer pub.Close()
	switch {
	case will:
	case topic == "Throttle":
		pub.Send(&packet.Publish{Topic: topic, Payload: []byte("x"), QoS: 1, PacketID: 1}, &packet.Pingreq{})
		brokertest.Next[*packet.Puback](pub)
		pub.Silent(20 * time.Millisecond)
	default:
		pub.Publish(packet.Publish{Topic: topic, Payload: []byte("x"), QoS: 1})
	}
}

// private is a modifier that gives each user topics of his own.
type private struct{ modifier }

func (p private) Hooks() hook.Plugin { return hook.Plugin{Name: "lua", Hooks: p} }

func (private) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	topics := slices.Clone(q.Topics)
	for i := range topics {
		topics[i].Subscription.Filter = q.Client.Username + "/" + topics[i].Subscription.Filter
	}
	return hook.Accept, &hook.SubscribeResult{Topics: topics}
}

// TestSession_PrivateTopics: a user for whom a plugin puts other topics in place of those that another one's
// session is subscribed to does not get that session.
func TestSession_PrivateTopics(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"allow_anonymous=off", "plugins.lua=on", "plugins.lua.priority=1"}, Plugins: []broker.Plugin{private{}}})
	as := func(user string) (*brokertest.Client, bool) {
		c, ack := b.Connect(packet.Connect{ClientID: "s", Username: user, HasUsername: true, SessionExpiry: 100, HasSessionExpiry: true})
		return c, ack.SessionPresent
	}
	ann, _ := as("ann")
	ann.Subscribe(mqtt.AtLeastOnce, "inbox")
	if _, present := as("ann"); !present {
		t.Error("ann does not have her session")
	}
	if _, present := as("eve"); present {
		t.Error("eve has ann's session")
	}
}

// TestRegisterResult_Takeover: a client with a policy of its own may take over a connection, which waits
// for the store.
func TestRegisterResult_Takeover(t *testing.T) {
	b := startModifier(t, modifier{register: map[string]*hook.RegisterResult{"c": {SharedSubscriptionPolicy: new("random")}}})
	for range 2 {
		c, ack := b.Connect(packet.Connect{Version: 5, ClientID: "c", HasSessionExpiry: true, SessionExpiry: 3600})
		if ack.Code != mqtt.Success {
			t.Fatalf("CONNACK %s", ack.Code)
		}
		c.Publish(packet.Publish{Topic: "t", QoS: 1})
	}
}

// tenant moves clients to the mountpoint t1, and lets them publish there only.
type tenant struct{ modifier }

func (p tenant) Hooks() hook.Plugin { return hook.Plugin{Name: "lua", Hooks: p} }

func (tenant) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: "t1", ClientID: r.Client.Key.ClientID}}
}

func (tenant) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if p.Client.Key.Mountpoint != "t1" || p.Message.Mountpoint != "t1" {
		return hook.Verdict{Decision: hook.Deny}, nil
	}
	return hook.Accept, nil
}
