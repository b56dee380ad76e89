//go:build integration

package cluster

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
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
			x.AwaitReplicated()
			port, args = at(1, "-m", "end")
			e2etest.MosquittoPub(t, port, args...)
			if got := e2etest.NextLine(t, states); got != "end" {
				t.Errorf("got %q after the node had returned", got)
			}
		})
	}
}

// TestAcceptance_WillAfterFreeze: a node that continues after its failover finds closed sockets, requests for their sessions, and connections that
// their clients have given up. Its successor has published these wills, so its remaining clients do not get them.
func TestAcceptance_WillAfterFreeze(t *testing.T) {
	x := e2etest.StartReplicated(t)
	device := func(i int) packet.Connect {
		return packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("device", i), CleanStart: true, HasSessionExpiry: i%2 == 0, SessionExpiry: 60}
	}
	var old []*brokertest.Client
	for i := range 60 {
		p := device(i)
		p.Will = &packet.Will{Topic: "state", Payload: []byte(p.ClientID), QoS: mqtt.QoS(i % 3)}
		c, _ := x.Connect(3, p)
		old = append(old, c)
	}
	stranded, _ := x.Connect(3, packet.Connect{ClientID: "stranded", CleanStart: true})
	stranded.Subscribe(mqtt.AtLeastOnce, "state")
	monitor, _ := x.Connect(1, packet.Connect{ClientID: "monitor", CleanStart: true})
	monitor.Subscribe(mqtt.AtMostOnce, "state")
	x.AwaitConverged()

	x.Freeze(func() {
		for i, c := range old {
			if i%4 != 0 {
				c.Close()
			}
			if i < len(old)/2 {
				brokertest.NewClient(t, x.Dial(3), mqtt.V5).Send(new(device(i)))
			}
			brokertest.NewClient(t, x.Dial(2), mqtt.V5).Send(new(device(i)))
		}
		for range old {
			brokertest.Next[*packet.Publish](monitor)
		}
	})
	for p, err := stranded.Receive(); err == nil; p, err = stranded.Receive() {
		if m, ok := p.(*packet.Publish); ok {
			t.Errorf("the failed node has published the will of %s", m.Payload)
		}
	}
}
