//go:build integration && linux

package security

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ResourcesOfCluster: a tenant stores as much as it can through all three nodes.
func TestAcceptance_ResourcesOfCluster(t *testing.T) {
	t.Run("retained", func(t *testing.T) { floodCluster(t, largestMessages(true)) })
	t.Run("queued", func(t *testing.T) { floodCluster(t, largestMessages(false)) })
	t.Run("token rules", func(t *testing.T) { floodCluster(t, changingTokens) })
	t.Run("leaving members", func(t *testing.T) { floodCluster(t, leavingMembers) })
}

// clusterFlood starts the clients of the greedy tenant in floods.
type clusterFlood func(x *e2etest.Cluster, acme *tenant, floods *sync.WaitGroup)

func floodCluster(t *testing.T, flood clusterFlood) {
	const limit = 512 << 20
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 3, []string{fmt.Sprint("memory_limit=", limit), "admin.rate_limit=0", "listener.tcp.acme=127.0.0.1:0",
		"listener.tcp.acme.mountpoint=acme", "listener.tcp.beta=127.0.0.1:0", "listener.tcp.beta.mountpoint=beta",
		"plugins.jwt=on", "jwt.a.secret=" + tokenSecret, "jwt.a.mountpoint=acme"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	acme, beta := newTenant(t, x.Nodes[1], "acme"), newTenant(t, x.Nodes[1], "beta")
	for _, owner := range []*tenant{acme, beta} {
		owner.check(owner.do("user/import", "source", "user "+owner.user+"\ntopic #\n"))
	}
	var floods sync.WaitGroup
	flood(x, acme, &floods)
	done := make(chan struct{})
	go func() { floods.Wait(); close(done) }()
	for i := 0; !over(done); i++ {
		beta.broker = x.Nodes[1+i%3]
		if err := beta.work(); err != nil {
			t.Errorf("the other tenant: %v", err)
		}
		time.Sleep(100 * time.Millisecond)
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
