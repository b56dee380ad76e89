//go:build integration

package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_StreamSurvivesALostMachine: mosquitto_sub and MQTT.js replay a stream of three nodes, and one machine
// is lost with its disk before they have its messages. MQTT.js is connected to that machine.
func TestAcceptance_StreamSurvivesALostMachine(t *testing.T) {
	t.Parallel() // it mostly waits
	node, x := mqttJS(t), e2etest.NewCluster(t)
	rules := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(rules, []byte("topic cars/#\ntopic read $stream/trips\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	x.Replicas, x.Set = 0, []string{"stream.trips.topic=cars/+/trip", "acl.acl_file=" + rules}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	var acked []string
	publish := func(name string, count int, nodes ...int) {
		var clients []*brokertest.Client
		for _, n := range nodes {
			c, _ := x.Connect(n, packet.Connect{ClientID: fmt.Sprint(name, n), CleanStart: true})
			clients = append(clients, c)
		}
		for sent := 0; sent < count; sent += 10 {
			for k, c := range clients {
				for i := range 10 {
					acked = append(acked, fmt.Sprint(name, "-", nodes[k], "-", sent+i))
					c.Send(&packet.Publish{Topic: "cars/7/trip", Payload: []byte(acked[len(acked)-1] + strings.Repeat(" ", 1000)),
						QoS: mqtt.AtLeastOnce, PacketID: uint16(i + 1)})
				}
			}
			for i := range 10 * len(clients) {
				if ack := brokertest.Await[*packet.Puback](clients[i/10]); ack.Code.IsError() {
					t.Fatalf("got %+v", ack)
				}
			}
		}
	}
	publish("before", 1000, 1, 2, 3)

	address := func(n int) string { return x.Nodes[n].Ready["tcp.default"] }
	host, port, _ := net.SplitHostPort(address(1))
	mosquitto := exec.Command(e2etest.Tool(t, "mosquitto_sub"), "-V", "311", "-h", host, "-p", port, "-q", "1", "-t", "$stream/trips@-1h/cars/#")
	js := node(t.Context(), "mqttjs-stream.js", "$stream/trips", address(3), address(2))
	lost, release := context.WithCancel(t.Context())
	defer release()
	outputs := []*gatedOutput{{open: lost.Done()}, {open: lost.Done()}}
	e2etest.Background(t, mosquitto, outputs[0])
	e2etest.Background(t, js, outputs[1])
	x.Until("both have begun", func() bool { return len(outputs[0].messages()) > 0 && len(outputs[1].messages()) > 0 })
	x.Fail(3, "killed with its disk")
	release()
	publish("after", 100, 1, 2)

	slices.Sort(acked)
	for i, name := range []string{"mosquitto_sub", "MQTT.js"} {
		x.Until(name+" has each acknowledged message", func() bool {
			return slices.Equal(slices.Compact(slices.Sorted(slices.Values(outputs[i].messages()))), acked)
		})
		for connection := range strings.SplitSeq(outputs[i].String(), "connected\n") {
			if got := payloads(connection); len(slices.Compact(slices.Sorted(slices.Values(got)))) != len(got) {
				t.Errorf("%s has got a message twice on one connection", name)
			}
		}
	}
	if n := strings.Count(outputs[1].String(), "connected\n"); n < 2 {
		t.Errorf("MQTT.js has had %d connections", n)
	}

	out, err := x.Admin(2, "stream", "read", "name=trips", "from=-1h")
	var last int64
	for text := range strings.Lines(out) {
		var line struct{ TS int64 }
		if err := json.Unmarshal([]byte(text), &line); err != nil || line.TS < last {
			t.Fatalf("%v: %s", err, text)
		}
		last = line.TS
	}
	if n := strings.Count(out, "\n"); err != nil || n != len(acked) {
		t.Errorf("stream read: %d lines, %v", n, err)
	}
	if out, err := x.Admin(1, "stream", "show"); err != nil || !strings.Contains(out, x.Name(3)) {
		t.Errorf("%v\n%s", err, out)
	}
}

// gatedOutput takes the first messages of a client, and blocks it from then on until open is closed.
type gatedOutput struct {
	brokertest.Output
	open <-chan struct{}
}

func (o *gatedOutput) Write(p []byte) (int, error) {
	select {
	case <-o.open:
	default:
		if len(o.messages()) > 0 {
			<-o.open
		}
	}
	return o.Output.Write(p)
}

func (o *gatedOutput) messages() []string { return payloads(o.String()) }

// payloads returns the first word of each complete line that is a message.
func payloads(output string) (list []string) {
	for line := range strings.Lines(output) {
		if word, _, found := strings.Cut(line, " "); found && strings.HasSuffix(line, "\n") {
			list = append(list, word)
		}
	}
	return list
}
