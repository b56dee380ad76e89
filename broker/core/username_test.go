package core_test

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// TestUsername: where anonymous clients are accepted, a user name gives permissions only if a plugin has checked it.
func TestUsername(t *testing.T) {
	const rules = "topic read public\npattern read of/%u\nuser alice\ntopic alice/#\n"
	for _, tt := range []struct {
		name           string
		set            []string
		user, password string
		want           string // the topic filters that may be subscribed to, or the reason code of CONNACK
	}{
		{"right password", brokertest.Passwords(t, "alice:secret"), "alice", "secret", "public alice/x of/alice"},
		{"wrong password", brokertest.Passwords(t, "alice:secret"), "alice", "guess", "bad_username_or_password"},
		{"no password", brokertest.Passwords(t, "alice:secret"), "alice", "", "bad_username_or_password"},
		{"unknown user", brokertest.Passwords(t, "alice:secret"), "bob", "guess", "bad_username_or_password"},
		{"no user name", brokertest.Passwords(t, "alice:secret"), "", "", "public"},
		{"no users", brokertest.Passwords(t), "alice", "secret", "public"},
		{"no plugin", nil, "alice", "secret", "public"},
		{"unchecked", append(brokertest.Passwords(t, "alice:secret"), "check_usernames=off"), "alice", "guess", "public alice/x of/alice"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{ACL: rules, Set: tt.set})
			c, ack := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Username: tt.user, HasUsername: tt.user != "",
				Password: []byte(tt.password), HasPassword: tt.password != ""})
			got := []string{ack.Code.String()}
			if ack.Code == mqtt.Success {
				got = nil
				for _, f := range []string{"public", "alice/x", "of/alice"} {
					if !c.Subscribe(mqtt.AtMostOnce, f)[0].IsError() {
						got = append(got, f)
					}
				}
			}
			if strings.Join(got, " ") != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			answer := b.Post("/?topic=alice/x&client_id=c&user="+tt.user+"&password="+tt.password, "x").Code
			if may := strings.Contains(tt.want, "alice/x"); (answer == http.StatusOK) != may {
				t.Errorf("HTTP answers %d, permitted: %t", answer, may)
			}
		})
	}
}

// TestUsername_WithoutCertificate: on a listener where certificates give user names, a client without one does not
// get the permissions of the name that it sends.
func TestUsername_WithoutCertificate(t *testing.T) {
	ca := certtest.NewCA(t, "authority")
	server := ca.Issue(t, "broker", nil)
	b := brokertest.Start(t, brokertest.Options{ACL: aliceOnly, Set: append(append(tlsKeys("ssl", ca, server), brokertest.Passwords(t)...),
		"allow_anonymous=off", "listener.ssl.t.require_certificate=off", "listener.ssl.t.allow_anonymous_override=on")})
	for _, cert := range [][]*certtest.Pair{{ca.Issue(t, "alice", nil)}, nil} {
		nc, err := tls.Dial("tcp", b.Addrs["ssl.t"], ca.Client(cert...))
		if err != nil {
			t.Fatal(err)
		}
		c := brokertest.NewClient(t, nc, mqtt.V5)
		c.Send(&packet.Connect{Version: mqtt.V5, CleanStart: true, Username: "alice", HasUsername: true})
		brokertest.Next[*packet.Connack](c)
		if code := c.Subscribe(mqtt.AtMostOnce, "alice/x")[0]; code.IsError() != (cert == nil) {
			t.Errorf("with %d certificates: %v", len(cert), code)
		}
	}
}

// TestSessionOwner_Before: a session that a version without session_owner has stored belongs to no user, since
// nothing had proven the name. Its client finds it also as an anonymous one, and the session is its own then.
func TestSessionOwner_Before(t *testing.T) {
	key := mqtt.SessionKey{ClientID: "c"}
	st := memstore.New()
	var batch store.Batch
	batch.AddSession(&store.Session{Key: key, Username: "device", Expiry: store.Forever, Offline: time.Now(), Subscriptions: []mqtt.Subscription{{Filter: "a"}}})
	batch.Submit(st, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	b := brokertest.Start(t, brokertest.Options{Store: st})
	p := packet.Connect{ClientID: "c", Username: "device", HasUsername: true, HasSessionExpiry: true, SessionExpiry: 100}
	for range 2 {
		c, ack := b.Connect(p)
		if ack.Code != mqtt.Success || !ack.SessionPresent {
			t.Fatalf("%v, session present: %t", ack.Code, ack.SessionPresent)
		}
		c.Close()
	}
	if got := b.Admin("explain connect client-id=x username=device"); !strings.Contains(got, "no plugin can check the user name") {
		t.Errorf("explain does not say why the user name is ignored:\n%s", got)
	}
	if u := b.Registry.Get(key).Owner(); u.Principal.Username() != "" || !u.Owned {
		t.Errorf("the session belongs to %+v", u)
	}
}
