//go:build integration && linux

package security

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ResourcesOfCluster: a tenant stores messages of the largest size through all three nodes.
func TestAcceptance_ResourcesOfCluster(t *testing.T) {
	t.Run("retained", func(t *testing.T) { floodCluster(t, true) })
	t.Run("queued", func(t *testing.T) { floodCluster(t, false) })
}

func floodCluster(t *testing.T, retain bool) {
	const limit = 512 << 20
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 3, []string{fmt.Sprint("memory_limit=", limit), "admin.rate_limit=0", "listener.tcp.acme=127.0.0.1:0",
		"listener.tcp.acme.mountpoint=acme", "listener.tcp.beta=127.0.0.1:0", "listener.tcp.beta.mountpoint=beta"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	acme, beta := newTenant(t, x.Nodes[1], "acme"), newTenant(t, x.Nodes[1], "beta")
	for _, owner := range []*tenant{acme, beta} {
		owner.check(owner.do("user/import", "source", "user "+owner.user+"\ntopic #\n"))
	}
	_, ack := x.Connect(1, packet.Connect{ClientID: "size", CleanStart: true})
	payload := make([]byte, ack.MaximumPacketSize-100)
	_, _ = rand.Read(payload)
	var floods sync.WaitGroup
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
				t.Error("a retained message was refused")
			}
		})
	}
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
