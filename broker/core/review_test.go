package core_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// reviewed is a broker whose access files a test changes.
type reviewed struct {
	*brokertest.Broker
	t           *testing.T
	acl, passwd string
	set         []string
	log         *brokertest.Output
}

func startReviewed(t *testing.T, acl, passwd string, set ...string) *reviewed {
	t.Helper()
	dir := t.TempDir()
	x := &reviewed{t: t, log: &brokertest.Output{}, acl: filepath.Join(dir, "acl"), passwd: filepath.Join(dir, "passwd")}
	x.write(acl, passwd)
	x.set = append([]string{"acl.acl_file=" + x.acl, "passwd.password_file=" + x.passwd}, set...)
	x.Broker = brokertest.Start(t, brokertest.Options{Set: x.set, Log: slog.New(slog.NewTextHandler(x.log, nil))})
	return x
}

func (x *reviewed) write(acl, passwd string) {
	x.t.Helper()
	for file, text := range map[string]string{x.acl: acl, x.passwd: passwd} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			x.t.Fatal(err)
		}
	}
}

// setIf activates other files, and waits until is true.
func (x *reviewed) setIf(acl, passwd string, is func() bool) {
	x.t.Helper()
	x.write(acl, passwd)
	x.Set()
	brokertest.Eventually(x.t, is)
}

func (x *reviewed) refused() int64 { return x.Metrics.Dropped(int(mqtt.DropNoPermission)).Count() }

// TestReview_Subscriptions: what a new access control file no longer permits ends, online and
// offline, with the messages that wait because of it.
func TestReview_Subscriptions(t *testing.T) {
	for _, spill := range []bool{false, true} {
		x := startReviewed(t, "topic #", "")
		away, _ := x.Connect(persistentConnect("away"))
		away.Subscribe(mqtt.AtLeastOnce, "a/+", "a/kept", "b")
		away.Close()
		brokertest.Eventually(t, func() bool { return !x.Registry.Get(mqtt.SessionKey{ClientID: "away"}).Online() })
		here, _ := x.Connect(persistentConnect("here"))
		here.Subscribe(mqtt.AtLeastOnce, "a/+", "b")
		for _, name := range []string{"a/secret", "a/kept", "b"} {
			here.Publish(packet.Publish{QoS: mqtt.AtLeastOnce, Topic: name, Payload: []byte(name)})
			here.Take()
		}
		here.Quiet() // an active client would be checked before the review reaches it
		if spill {   // the messages are only in the store
			x.Registry.SpillAll()
		}
		x.setIf("topic read a/kept\ntopic b\ntopic write a/secret", "", func() bool { return x.refused() == 1 && x.Router.Subscriptions() == 3 })
		here.Publish(packet.Publish{QoS: mqtt.AtLeastOnce, Topic: "a/secret"})
		here.Quiet()
		brokertest.Eventually(t, func() bool {
			return strings.Contains(x.log.String(), "removed subscriptions that it no longer permits\" clients=2 subscriptions=2 messages_dropped=1")
		})
		if got := x.Broker.Admin("explain last --details client-id=here"); !strings.Contains(got, "| subscribe | a/+   | subscription removed |") {
			t.Errorf("explain last does not tell why messages no longer come:\n%s", got)
		}
		away, _ = x.Connect(persistentConnect("away"))
		payloads(t, away, "a/kept", "b")
		away.Quiet()
		x.Balanced()
	}
}

// TestReview_Retained: retained messages that are still to be sent are not sent any longer.
func TestReview_Retained(t *testing.T) {
	x := startReviewed(t, "topic #", "")
	pub, _ := x.Connect(packet.Connect{ClientID: "pub"})
	for i := range 300 {
		pub.Publish(packet.Publish{QoS: mqtt.AtLeastOnce, Topic: fmt.Sprint("a/", i), Retain: true, Payload: []byte("x")})
	}
	c, _ := x.Connect(packet.Connect{ClientID: "c", ReceiveMaximum: 1})
	c.Subscribe(mqtt.AtLeastOnce, "a/+")
	first := brokertest.Next[*packet.Publish](c)
	x.setIf("topic b", "", func() bool { return x.refused() > 0 })
	c.Send(&packet.Puback{PacketID: first.PacketID})
	c.Quiet()
}

// TestReview_Restart: what the file no longer permits after a restart ends as well.
func TestReview_Restart(t *testing.T) {
	s, acl := keeping{memstore.New()}, filepath.Join(t.TempDir(), "acl")
	start := func(rules string) *brokertest.Broker {
		if err := os.WriteFile(acl, []byte(rules), 0o600); err != nil {
			t.Fatal(err)
		}
		return brokertest.Start(t, brokertest.Options{Store: s, Set: []string{"acl.acl_file=" + acl}})
	}
	b := start("topic #")
	c, _ := b.Connect(persistentConnect("c"))
	c.Subscribe(mqtt.AtLeastOnce, "a", "b")
	b.Stop()
	b = start("topic b")
	brokertest.Eventually(t, func() bool { return b.Router.Subscriptions() == 1 })
}

// keeping is a store that can be used by one broker after another.
type keeping struct{ store.Store }

func (keeping) Close() error { return nil }

// TestReview_Wills: a will that may no longer be published is not, whether its client is
// connected or has left it behind for later.
func TestReview_Wills(t *testing.T) {
	x := startReviewed(t, "topic #", "")
	all, _ := x.Connect(persistentConnect("all"))
	all.Subscribe(mqtt.AtMostOnce, "will/#")
	with := func(name, topic string, delay uint32) *brokertest.Client {
		p := persistentConnect(name)
		p.Will = &packet.Will{Topic: topic, Delay: delay}
		c, _ := x.Connect(p)
		return c
	}
	late := with("late", "will/late", 1)
	late.Close()
	now, kept := with("now", "will/now", 0), with("kept", "will/kept", 0)
	x.setIf("topic read will/#\ntopic write will/kept", "", func() bool { return x.refused() == 2 })
	if got := x.Broker.Admin("explain last --details"); strings.Count(got, "| will removed ") != 2 {
		t.Errorf("explain last does not tell which wills are not published:\n%s", got)
	}
	now.Close()
	kept.Close()
	if p := all.Take(); p.Topic != "will/kept" {
		t.Errorf("got %s", p.Topic)
	}
	all.Quiet()
}

func passwordLine(user, password string) string {
	return user + ":" + passwd.HashPassword([]byte(password), []byte("salt of 12 b")) + "\n"
}

// TestReview_Passwords: connections end whose user was removed or has another password.
func TestReview_Passwords(t *testing.T) {
	x := startReviewed(t, "topic #", passwordLine("ann", "1")+passwordLine("bob", "1")+passwordLine("eve", "1"), "allow_anonymous=off", "plugins.passwd=on")
	login := func(user, password string) *brokertest.Client {
		c, ack := x.Connect(packet.Connect{ClientID: user, HasUsername: true, Username: user, HasPassword: true, Password: []byte(password)})
		if ack.Code != mqtt.Success {
			t.Fatalf("%s: %v", user, ack.Code)
		}
		return c
	}
	ann, bob, eve := login("ann", "1"), login("bob", "1"), login("eve", "1")
	x.setIf("topic #", passwordLine("ann", "2")+"# moved\n"+passwordLine("bob", "1"), func() bool { return x.Registry.Len() == 1 })
	for name, c := range map[string]*brokertest.Client{"ann": ann, "eve": eve} {
		if d := c.Ended(); d == nil || d.Code != mqtt.NotAuthorized {
			t.Errorf("%s: got %+v", name, d)
		}
	}
	bob.Quiet()
	brokertest.Eventually(t, func() bool {
		return strings.Count(x.Broker.Admin("explain last --details"), "| disconnected |") == 2
	})
	login("ann", "2").Quiet()
}
