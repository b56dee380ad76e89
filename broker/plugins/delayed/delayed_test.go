package delayed

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

func start(t *testing.T, o brokertest.Options) *brokertest.Broker {
	o.Network = brokertest.Pipes()
	o.Plugins = append(o.Plugins, Plugin())
	return brokertest.Start(t, o)
}

func connect(b *brokertest.Broker, id string) *brokertest.Client {
	c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
	return c
}

// send publishes with QoS 1, and returns the acknowledgement.
func send(c *brokertest.Client, topic, payload string) *packet.Puback {
	c.Send(&packet.Publish{Topic: topic, Payload: []byte(payload), QoS: mqtt.AtLeastOnce, PacketID: 1})
	return brokertest.Next[*packet.Puback](c)
}

// expect checks that the next message is "TOPIC=PAYLOAD", and comes within a second after a time.
func expect(t *testing.T, c *brokertest.Client, want string, due time.Time) *packet.Publish {
	t.Helper()
	m := c.Take()
	if got, late := m.Topic+"="+string(m.Payload), time.Since(due); got != want || late < 0 || late >= time.Second {
		t.Errorf("got %s, %v after its time; want %s", got, late, want)
	}
	return m
}

func TestPublishedWhenDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{})
		sub, pub := connect(b, "sub"), connect(b, "pub")
		sub.Subscribe(mqtt.AtLeastOnce, "#", "$delayed/#")
		<-time.After(700 * time.Millisecond)
		began := time.Now()
		at := began.Add(5 * time.Second).Truncate(time.Second)
		for _, m := range [][2]string{{"3/a/b", "1"}, {fmt.Sprint(at.Unix(), "/at"), "2"}, {"3/a/b", "3"}, {"1//", "4"}, {"42949670/past", "5"}} {
			if ack := send(pub, prefix+m[0], m[1]); ack.Code != mqtt.Success {
				t.Errorf("%s: %+v", m[0], ack)
			}
		}
		pub.Publish(packet.Publish{Topic: prefix + "7/kept", Payload: []byte("6"), Retain: true, HasMessageExpiry: true, MessageExpiry: 4})
		expect(t, sub, "past=5", began)
		expect(t, sub, "/=4", began.Add(time.Second))
		expect(t, sub, "a/b=1", began.Add(3*time.Second))
		expect(t, sub, "a/b=3", began.Add(3*time.Second))
		expect(t, sub, "at=2", at)
		if b.Router.Retained().Len() != 0 {
			t.Error("a message is retained before it is due")
		}
		if m := expect(t, sub, "kept=6", began.Add(7*time.Second)); m.MessageExpiry != 4 || m.QoS != mqtt.AtMostOnce || b.Router.Retained().Get("", "kept") == nil {
			t.Errorf("got %+v", m)
		}
		sub.Silent(time.Minute)
		if got := b.Catalogue.Snapshot(time.Now()).Get("delayed_published").Value; got != 6 || b.Node.Schedule(name).Stats().Bytes != 0 {
			t.Errorf("%d published, %+v", got, b.Node.Schedule(name).Stats())
		}
		b.Balanced()
	})
}

func TestInvalidTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{Set: []string{"delayed.max_delay=1h"}})
		pub := connect(b, "pub")
		for rest, reason := range map[string]string{"": "SECONDS", "soon/a": "SECONDS", "-1/a": "SECONDS", "1.5/a": "SECONDS", "/a": "SECONDS",
			"5": "must follow", "5/": "must follow", "5/$SYS/x": "reserved", "5/$delayed/5/a": "reserved", "3601/a": "max_delay",
			"99999999999999999999/a": "max_delay", fmt.Sprint(time.Now().Unix()+3601, "/a"): "max_delay"} {
			if ack := send(pub, prefix+rest, "x"); ack.Code != mqtt.TopicNameInvalid || !strings.Contains(ack.ReasonString, reason) {
				t.Errorf("%s: %+v", rest, ack)
			}
		}
		old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
		old.Send(&packet.Publish{Topic: prefix + "soon/a"})
		old.Quiet()
		old.Send(&packet.Publish{Topic: prefix + "soon/a", QoS: mqtt.AtLeastOnce, PacketID: 1})
		if p, err := old.Receive(); err == nil {
			t.Errorf("a 3.1.1 client got %+v", p)
		}
		if _, ack := b.TryConnect(packet.Connect{Version: mqtt.V5, ClientID: "w", Will: &packet.Will{Topic: prefix + "soon/a"}}); ack.Code != mqtt.TopicNameInvalid {
			t.Errorf("a will: %+v", ack)
		}
		if w := b.Post("/", "x", "topic", prefix+"soon/a", "client_id", "h", "user", "u", "password", "p"); w.Code != http.StatusBadRequest {
			t.Errorf("HTTP: %d %s", w.Code, w.Body)
		}
		if s := b.Node.Schedule(name).Stats(); s.Entries != 0 || s.Refused != 15 {
			t.Errorf("got %+v", s)
		}
		b.Balanced()
	})
}

// rewriter moves messages from old to new, and notes the topics of on_publish.
type rewriter struct{ seen chan string }

func (rewriter) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if p.Message.Topic != "old" {
		return hook.Verdict{}, nil
	}
	topic := "new"
	return hook.Accept, &hook.PublishResult{Topic: &topic}
}

func (r rewriter) OnPublish(p *hook.Publish) { r.seen <- p.Message.Topic }

func TestPluginsSeeTheFinalTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hooks := rewriter{make(chan string, 10)}
		b := start(t, brokertest.Options{ACL: "topic open\ntopic read #\ntopic write $delayed/#\n", Set: []string{"plugins.rewriter=on"},
			Plugins: []broker.Plugin{brokertest.Hooks("rewriter", hooks)}})
		sub, pub := connect(b, "sub"), connect(b, "pub")
		sub.Subscribe(mqtt.AtLeastOnce, "#")
		b.Server.OpenTopics("bridge", map[string][]string{"": {prefix + "#"}})
		began := time.Now()
		if ack := send(pub, prefix+"1/secret", "x"); ack.Code != mqtt.NotAuthorized {
			t.Errorf("got %+v", ack)
		}
		if _, ack := b.TryConnect(packet.Connect{Version: mqtt.V5, ClientID: "w", Will: &packet.Will{Topic: prefix + "1/secret"}}); ack.Code != mqtt.NotAuthorized {
			t.Errorf("a will: %+v", ack)
		}
		send(pub, prefix+"1/open", "1")
		send(pub, prefix+"2/old", "2")
		if got := []string{<-hooks.seen, <-hooks.seen}; !slices.Equal(got, []string{"open", "new"}) {
			t.Errorf("on_publish: %q", got)
		}
		expect(t, sub, "open=1", began.Add(time.Second))
		expect(t, sub, "new=2", began.Add(2*time.Second))
	})
}

func TestWillsScriptsAndHTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{})
		sub, began := connect(b, "sub"), time.Now()
		sub.Subscribe(mqtt.AtLeastOnce, "#")
		c, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: prefix + "1/will", QoS: mqtt.AtLeastOnce}})
		c.Close()
		b.Inject(&mqtt.Message{Topic: prefix + "2/script"})
		b.Inject(&mqtt.Message{Topic: prefix + "2/tenant", Mountpoint: "other"})
		b.Post("/", "", "topic", prefix+"3/http", "client_id", "h", "user", "u", "password", "p", "qos", "1")
		for i, topic := range []string{"will=", "script=", "http="} {
			expect(t, sub, topic, began.Add(time.Duration(i+1)*time.Second))
		}
	})
}

func TestLimitIsSharedFairlyAndSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		restart := func() (b *brokertest.Broker, greedy, modest *brokertest.Client) {
			st, err := pebblestore.Open("store", pebblestore.Options{FS: fs})
			if err != nil {
				t.Fatal(err)
			}
			b = start(t, brokertest.Options{Store: st, Set: append(brokertest.Passwords(t, "greedy:p", "modest:p"), "delayed.max_bytes=20KB")})
			login := func(user string) *brokertest.Client {
				c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: user, CleanStart: true, HasUsername: true, Username: user, HasPassword: true, Password: []byte("p")})
				return c
			}
			greedy, modest = login("greedy"), login("modest")
			synctest.Wait()
			return b, greedy, modest
		}
		due := time.Now().Add(8 * time.Second)
		topic, n := fmt.Sprint(prefix, due.Unix(), "/a"), 0
		b, greedy, _ := restart()
		for send(greedy, topic, fmt.Sprint(n)).Code == mqtt.Success {
			n++
		}
		b.Stop()

		b, greedy, modest := restart()
		if ack := send(greedy, topic, "x"); ack.Code != mqtt.QuotaExceeded || !strings.Contains(ack.ReasonString, "this user") {
			t.Errorf("after %d messages: %+v", n, ack)
		}
		greedy.Send(&packet.Publish{Topic: topic})
		greedy.Quiet()
		if ack := send(modest, topic, fmt.Sprint(n)); ack.Code != mqtt.Success {
			t.Errorf("another user: %+v", ack)
		}
		b.Set("delayed.enabled=off")
		if ack := send(modest, topic, "x"); ack.Code != mqtt.TopicNameInvalid {
			t.Errorf("while it is off: %+v", ack)
		}
		modest.Subscribe(mqtt.AtMostOnce, "a")
		for i := range n + 1 {
			expect(t, modest, fmt.Sprint("a=", i), due)
		}
		modest.Silent(time.Minute)
		if s := b.Node.Schedule(name).Stats(); s.Entries != 0 || s.Bytes != 0 || s.Refused != 2 {
			t.Errorf("got %+v", s)
		}
	})
}

func TestWillOutlastsTheSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{})
		sub := connect(b, "sub")
		sub.Subscribe(mqtt.AtLeastOnce, "#")
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: prefix + "5/status", Payload: []byte("gone"), QoS: 1}})
		b.Set("delayed.enabled=off")
		b.Server.GrantsChanged(mqtt.SessionKey{ClientID: "c"})
		synctest.Wait()
		c.Close()
		expect(t, sub, "status=gone", time.Now().Add(5*time.Second))
	})
}

func TestAFullSinkLosesNoDelayedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sink := broker.Service{Spools: []spool.Config{{Name: "sink", Filters: []string{"#"}, MaxBytes: 1}}}
		b := start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Services(map[string]broker.Service{"sink": sink})}})
		pub := connect(b, "pub")
		send(pub, prefix+"1/a", "delayed")
		send(pub, "a", "fills")
		if ack := send(pub, prefix+"1/a", "x"); ack.Code != mqtt.QuotaExceeded {
			t.Errorf("got %+v", ack)
		}
		<-time.After(2 * time.Second)
		if list, _ := b.Node.Spool("sink").Read(0, 10, 1<<20); len(list) != 2 || list[1].Message.Topic != "a" || list[1].Message.Publisher.ClientID != "pub" {
			t.Errorf("got %+v", list)
		}
	})
}

func TestShowAndDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{})
		sub, one, two, began := connect(b, "sub"), connect(b, "one"), connect(b, "two"), time.Now()
		sub.Subscribe(mqtt.AtLeastOnce, "#")
		send(one, prefix+"5/stays", "")
		send(one, prefix+"1/first", "")
		send(one, prefix+"2/lamp/1", "")
		send(two, prefix+"3/lamp/2", "")
		send(two, prefix+"4/other", "")
		first := b.Admin("delayed show --limit=1")
		if !strings.Contains(first, "first") || !strings.Contains(first, "more messages") {
			t.Error(first)
		}
		id := regexp.MustCompile(`[0-9a-f]{32}`).FindString(first)
		for _, c := range [][2]string{
			{"delete", "needs id="}, {"delete id=7", "not an ID"}, {"show topic=a/#/b", "#"},
			{"delete topic=# --mountpoint=other", "no delayed message matches"},
			{"delete id=" + id, " 1"}, {"delete id=" + id, "no delayed message matches"},
			{"show topic=lamp/+ client-id=two", "lamp/2"}, {"delete topic=lamp/+", " 2"}, {"delete client-id=two", " 1"},
		} {
			if got := b.Admin("delayed " + c[0]); !strings.Contains(got, c[1]) {
				t.Errorf("%s:\n%s", c[0], got)
			}
		}
		expect(t, sub, "stays=", began.Add(5*time.Second))
		if got := b.Catalogue.Snapshot(time.Now()).Get("delayed_cancelled").Value; got != 4 {
			t.Errorf("%d cancelled", got)
		}
	})
}

// TestRetainedLimitAppliesWhenDue: the check at the arrival reserves nothing.
func TestRetainedLimitAppliesWhenDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{})
		b.Router.Retained().Limit(func() int64 { return 1 << 20 })
		sub, pub := connect(b, "sub"), connect(b, "pub")
		sub.Subscribe(mqtt.AtLeastOnce, "#")
		for i := range 30 {
			p := packet.Publish{Topic: fmt.Sprint(prefix, "1/", i), QoS: mqtt.AtLeastOnce, Retain: true, Payload: make([]byte, 100_000)}
			if code := pub.Publish(p); code.IsError() {
				t.Fatal(code)
			}
		}
		for range 30 {
			sub.Take()
		}
		if refused := b.Metrics.RetainRefused.Count(); refused < 20 || refused > 25 {
			t.Errorf("%d of 30 are not retained", refused)
		}
	})
}

// TestDeleteDelaysNoOther: a deletion waits for a page of its own mountpoint that takes long, and others do not wait with it.
func TestDeleteDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var published atomic.Bool
		slow := broker.Interceptor{Prefix: "t/", Derive: func(topic string, _ func() *mqtt.Message) *mqtt.Message {
			if published.Store(topic == "t/beta"); topic == "t/slow" {
				<-time.After(10 * time.Second)
			}
			return nil
		}}
		b := start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Services(map[string]broker.Service{"slow": {Interceptors: []broker.Interceptor{slow}}})}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
		for topic, mountpoint := range map[string]string{"1/t/slow": "acme", "3600/late": "acme", "5/t/beta": "beta"} {
			b.Inject(&mqtt.Message{Mountpoint: mountpoint, Topic: prefix + topic, QoS: mqtt.AtLeastOnce})
		}
		<-time.After(3 * time.Second)
		time.AfterFunc(4*time.Second, func() {
			if !published.Load() {
				t.Error("the other tenant waits")
			}
		})
		b.Admin("delayed delete topic=late --mountpoint=acme")
		<-time.After(10 * time.Second)
	})
}
