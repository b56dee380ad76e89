//go:build integration && linux

package security

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ResourcesOfCluster: a tenant stores as much as it can through all three nodes.
func TestAcceptance_ResourcesOfCluster(t *testing.T) {
	t.Run("retained", func(t *testing.T) { floodCluster(t, largestMessages(true)) })
	t.Run("queued", func(t *testing.T) { floodCluster(t, largestMessages(false)) })
	t.Run("token rules", func(t *testing.T) { floodCluster(t, changingTokens) })
	t.Run("leaving members", func(t *testing.T) { floodCluster(t, leavingMembers) })
	t.Run("scattered subscriptions", func(t *testing.T) { floodCluster(t, scatteredSubscriptions) })
	t.Run("expired retained", func(t *testing.T) { floodCluster(t, expiringRetained) })
	t.Run("presence churn", func(t *testing.T) {
		floodCluster(t, presenceChurn, "plugins.events=on", "presence.all.clients=*", "presence.all.mountpoint=acme")
	})
	for name, c := range map[string]struct {
		fields string
		size   int
	}{"retained": {"retain = true", 1000}, "streamed": {"qos = 1", 100_000}} {
		t.Run(name+" copies of a script in another mountpoint", func(t *testing.T) {
			dir, script := t.TempDir(), `topic_filters = {"copy/#"} hooks = {on_publish = function(m)
				lunemq.publish{mountpoint = "", topic = m.topic, payload = m.payload, `+c.fields+`} end}`
			if err := os.WriteFile(filepath.Join(dir, "s.lua"), []byte(script), 0o600); err != nil {
				t.Fatal(err)
			}
			floodCluster(t, unacknowledged(c.size), "plugins.lua=on", "script.script_dir="+dir, "stream.audit.topic=copy/+")
		})
	}
	t.Run("handshakes and large messages", func(t *testing.T) {
		pair := certtest.NewCA(t, "authority").Issue(t, "broker", nil)
		floodCluster(t, handshakesAndMessages, "listener.ssl.acme=127.0.0.1:0", "listener.ssl.acme.mountpoint=acme",
			"listener.ssl.acme.certfile="+pair.CertFile, "listener.ssl.acme.keyfile="+pair.KeyFile)
	})
}

// clusterFlood starts the clients of the greedy tenant in floods.
type clusterFlood func(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup)

func floodCluster(t *testing.T, flood clusterFlood, set ...string) {
	const limit, patience, longest = 512 << 20, 3 * time.Second, 10 * time.Second
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 3, []string{fmt.Sprint("memory_limit=", limit), "admin.rate_limit=0", "listener.tcp.acme=127.0.0.1:0",
		"listener.tcp.acme.mountpoint=acme", "listener.tcp.beta=127.0.0.1:0", "listener.tcp.beta.mountpoint=beta",
		"plugins.jwt=on", "jwt.a.secret=" + tokenSecret, "jwt.a.mountpoint=acme"}
	x.Set = append(x.Set, set...)
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	acme, beta := newTenant(t, x.Nodes[1], "acme"), newTenant(t, x.Nodes[1], "beta")
	for _, owner := range []*tenant{acme, beta} {
		owner.check(owner.do("user/import", "source", "user "+owner.user+"\ntopic #\ntopic read $SYS/#\n"))
	}
	var floods sync.WaitGroup
	flood(x, acme, &floods)
	done := make(chan struct{})
	go func() { floods.Wait(); close(done) }()
	var rounds []time.Duration
	for i := 0; i == 0 || !over(done); i++ {
		began := time.Now()
		beta.broker = x.Nodes[1+i%3]
		if err := beta.work(); err != nil {
			t.Errorf("the other tenant: %v", err)
		}
		rounds = append(rounds, time.Since(began).Round(time.Millisecond))
		time.Sleep(100 * time.Millisecond)
	}
	slices.Sort(rounds)
	median := rounds[len(rounds)/2]
	t.Logf("rounds of the other tenant: median %v, longest %v", median, slices.Max(rounds))
	if median > patience {
		t.Errorf("most rounds of the other tenant took more than %v", patience)
	}
	if slices.Max(rounds) > longest {
		t.Errorf("a round of the other tenant took more than %v", longest)
	}
	for _, node := range x.Nodes[1:4] {
		checkPeakMemory(t, node, limit)
	}
}

func largestMessages(retain bool) clusterFlood {
	return func(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
		_, ack := x.Connect(1, packet.Connect{ClientID: "size", CleanStart: true})
		payload := make([]byte, ack.MaximumPacketSize-100)
		_, _ = rand.Read(payload)
		for _, acme.broker = range x.Nodes[1:4] {
			if !retain {
				c, err := acme.connect(packet.Connect{SessionExpiry: 3600})
				acme.check(cmp.Or(err, c.subscribe("+"), c.Close()))
				for range 40 {
					acme.check(acme.client().subscribe("+"))
				}
			}
		}
		for i := range 12 {
			acme.broker = x.Nodes[1+i%3]
			c := acme.client()
			floods.Go(func() {
				if refused(6, func(int) error { return c.publish(fmt.Sprint(i%6), payload, retain) }) && retain {
					acme.t.Error("a retained message was refused")
				}
			})
		}
	}
}

// unacknowledged publishes messages of some bytes with QoS 0 to ever new topics.
func unacknowledged(size int) clusterFlood {
	return func(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
		payload, end := noise[:size], time.Now().Add(12*time.Second)
		for i := range 12 {
			acme.broker = x.Nodes[1+i%3]
			c := acme.client()
			floods.Go(func() {
				for n := 0; time.Now().Before(end); n++ {
					if c.Send(&packet.Publish{Topic: fmt.Sprint("copy/", i, "-", n), Payload: payload}) != nil {
						return // it has been paused for too long
					}
				}
			})
		}
	}
}

// changingTokens lets persistent clients authenticate again and again, each time with other rules of the largest size.
func changingTokens(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
	token := func(version int) []byte {
		rules := append(strings.Fields(strings.Repeat("${client_attrs.a} ", 100)), fmt.Sprint(version))
		return signedToken(map[string]any{"sub": "u", "exp": time.Now().Add(time.Hour).Unix(), "acl": map[string]any{"all": rules},
			"client_attrs": map[string]any{"a": strings.Repeat("<", 200)}})
	}
	for i := range 24 {
		acme.broker = x.Nodes[1+i%3]
		c, err := acme.connect(packet.Connect{SessionExpiry: 3600, AuthMethod: "JWT", AuthData: token(-1), Password: []byte{}})
		acme.check(err)
		floods.Go(func() {
			for version := range 200 {
				err := c.Send(&packet.Auth{Code: mqtt.Reauthenticate, HasMethod: true, Method: "JWT", Data: token(version)})
				if answer, _ := c.Receive(); err != nil || answer == nil || answer.Type() != packet.TypeAuth {
					acme.t.Errorf("re-authentication: %+v, %v", answer, err)
					return
				}
			}
		})
	}
}

// leavingMembers fills the queue of a clean member of a share group, which then leaves it to a persistent one.
func leavingMembers(_ *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
	floods.Go(func() {
		publisher := acme.client()
		for round := range 4 {
			member, name := acme.client(), fmt.Sprint("t", round)
			acme.check(member.subscribe("$share/g/" + name))
			go member.discard()
			for range 500 {
				acme.check(publisher.publish(name, noise[:largePayload], false))
			}
			away, err := acme.connect(packet.Connect{SessionExpiry: 3600})
			acme.check(err)
			acme.check(cmp.Or(away.subscribe("$share/g/"+name), away.Close(), member.Close()))
		}
	})
}

// presenceChurn connects and disconnects clients, while persistent sessions that do not read watch their presence and events.
func presenceChurn(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
	for i := range 150 {
		acme.broker = x.Nodes[1+i%3]
		c, err := acme.connect(packet.Connect{SessionExpiry: 3600})
		acme.check(err)
		acme.check(c.Send(subscribePacket("$SYS/presence/#", "$SYS/brokers/#")))
	}
	end := time.Now().Add(40 * time.Second)
	for i := range 30 {
		device := *acme
		device.broker = x.Nodes[1+i%3]
		floods.Go(func() {
			for time.Now().Before(end) {
				if c, _ := device.connect(packet.Connect{}); c.Conn != nil { // it may be refused
					_ = c.Close()
				}
			}
		})
	}
}

// scatteredSubscriptions changes long subscriptions in random order, so that each rewrites another page of the cluster's records.
func scatteredSubscriptions(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
	end := time.Now().Add(30 * time.Second)
	for i := range 12 {
		acme.broker = x.Nodes[1+i%3]
		c, err := acme.connect(packet.Connect{ClientID: fmt.Sprint(i), SessionExpiry: 3600})
		acme.check(err)
		filters := make([]string, 2000)
		for k := range filters {
			for range 9 {
				filters[k] += rand.Text()
			}
		}
		floods.Go(func() {
			for err := c.subscribe(filters...); err == nil && time.Now().Before(end); {
				p := subscribePacket()
				for range 60 {
					p.Topics = append(p.Topics, packet.TopicFilter{Filter: filters[mathrand.N(len(filters))], QoS: mathrand.N[mqtt.QoS](3)})
				}
				err = c.exchange(p)
			}
		})
	}
}

// expiringRetained stores small retained messages that soon expire, and then has all nodes delete them together.
func expiringRetained(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
	var stored sync.WaitGroup
	for i := 1; i <= 3; i++ {
		acme.broker = x.Nodes[i]
		c := acme.client()
		stored.Go(func() {
			for k, err := 0, error(nil); k < 30_000 && err == nil; k++ {
				err = c.Send(&packet.Publish{Topic: fmt.Sprint(i, "/", k), Payload: []byte("x"), Retain: true, HasMessageExpiry: true, MessageExpiry: 1})
				if k%1000 == 999 {
					err = cmp.Or(err, c.publish("pause", []byte("x"), true))
				}
			}
		})
	}
	for i := 1; i <= 3; i++ {
		floods.Go(func() {
			stored.Wait()
			if out, err := x.Admin(i, "retain", "delete-expired"); err != nil {
				acme.t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// handshakesAndMessages begins TLS handshakes at one node, while persistent clients of all nodes send large messages.
func handshakesAndMessages(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup) {
	end, hello := time.Now().Add(20*time.Second), clientHello()
	for range 48 {
		floods.Go(func() {
			for time.Now().Before(end) {
				if c, err := net.Dial("tcp", x.Nodes[1].Ready["ssl.acme"]); err == nil { // it may be refused
					_, _ = c.Write(hello)
					_, _ = c.Read(make([]byte, 1))
					_ = c.Close()
				}
			}
		})
	}
	payload := make([]byte, 900_000)
	_, _ = rand.Read(payload)
	for i := range 12 {
		acme.broker = x.Nodes[1+i%3]
		c := acme.client()
		floods.Go(func() {
			for err := error(nil); err == nil && time.Now().Before(end); {
				err = c.publish(fmt.Sprint(i%6), payload, true)
			}
		})
	}
}

// clientHello returns the first message of a TLS client. Its curve takes the server long.
func clientHello() []byte {
	client, server := net.Pipe()
	defer server.Close()
	go func() { // it fails when server is closed
		_ = tls.Client(client, &tls.Config{ServerName: "broker", CurvePreferences: []tls.CurveID{tls.CurveP521}}).Handshake()
	}()
	hello := make([]byte, 16<<10)
	n, _ := server.Read(hello)
	return hello[:n]
}
