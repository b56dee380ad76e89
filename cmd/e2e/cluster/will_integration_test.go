//go:build integration

package cluster

import (
	"net"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_WillBeforeCleanStart: a device makes a clean start at another node before its own has failed over. Subscribers get its will
// once, and then its new message.
func TestAcceptance_WillBeforeCleanStart(t *testing.T) {
	for name, fault := range map[string]func(x *e2etest.Cluster, meanwhile func()){
		"crash": func(x *e2etest.Cluster, meanwhile func()) {
			x.Kill(3)
			meanwhile()
			x.Start(3)
		},
		"freeze": (*e2etest.Cluster).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			x := e2etest.StartReplicated(t)
			at := func(node int, args ...string) (port string, all []string) {
				host, port, _ := net.SplitHostPort(x.Nodes[node].Ready["tcp.default"])
				return port, append(args, "-h", host, "-t", "state", "-q", "1")
			}
			port, args := at(1, "-i", "monitor", "-c")
			states := e2etest.MosquittoSub(t, port, args...)
			x.Connect(3, packet.Connect{ClientID: "device", CleanStart: true, Will: &packet.Will{Topic: "state", Payload: []byte("offline"), QoS: 1, Retain: true}})
			stranded, _ := x.Connect(3, packet.Connect{ClientID: "stranded", CleanStart: true})
			stranded.Subscribe(mqtt.AtLeastOnce, "state")
			x.AwaitConverged()

			fault(x, func() {
				began := time.Now()
				port, args := at(2, "-i", "device", "-r", "-m", "online")
				e2etest.MosquittoPub(t, port, args...)
				t.Logf("the message was acknowledged after %v", time.Since(began).Round(time.Millisecond))
				for _, want := range []string{"offline", "online"} {
					if got := e2etest.NextLine(t, states); got != want {
						t.Fatalf("got %q, want %q", got, want)
					}
				}
			})
			for p, err := stranded.Receive(); err == nil; p, err = stranded.Receive() {
				if m, ok := p.(*packet.Publish); ok {
					t.Errorf("the failed node has delivered %q", m.Payload)
				}
			}
			x.AwaitReplicated()
			port, args = at(1, "-m", "end")
			e2etest.MosquittoPub(t, port, args...)
			if got := e2etest.NextLine(t, states); got != "end" {
				t.Errorf("got %q after the node had returned", got)
			}
		})
	}
}
