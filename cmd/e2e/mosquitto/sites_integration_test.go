//go:build integration

package mosquitto

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const (
	firstListener = "user root\nlistener @0 127.0.0.1\n"
	webListener   = "listener @1 127.0.0.1\nprotocol websockets\n"
	withPasswords = "password_file @SHARED/all users\n"
	withStore     = "persistence true\npersistence_location @DIR/\n"
)

// TestIntegration_Sites compares the brokers on configurations that are modelled on public ones.
func TestIntegration_Sites(t *testing.T) {
	shared := newFixtures(t)
	for name, text := range map[string]string{
		"home server":  withStore + withPasswords + "acl_file @DIR/acl\nlog_timestamp_format %H:%M\nmax_queued_messages 1000\n" + webListener,
		"back end":     withStore + withPasswords + "allow_anonymous false\nacl_file @DIR/acl\nmax_connections 100\nmax_inflight_messages 20\n",
		"web app":      withPasswords + webListener + "allow_duplicate_messages false\nmax_connections -1\nconnection_messages true\n",
		"open testbed": "protocol mqtt\n" + webListener + withStore + "allow_anonymous true\nmax_queued_messages 1000\n",
		"size limit":   "allow_anonymous true\nmessage_size_limit 30\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := &generator{Rand: rand.New(rand.NewPCG(uint64(len(text)), 0))}
			g.files = map[string]string{"mosquitto.conf": firstListener + text,
				"acl": "pattern home/%u/#\nuser alice\ntopic #\nuser bob\ntopic read plant/#\nuser dev-1\ntopic write plant/+\n"}
			if g.listeners = []endpoint{{}}; strings.Contains(text, webListener) {
				g.listeners = append(g.listeners, endpoint{websocket: true})
			}
			for i := range 12 {
				g.clients = append(g.clients, g.visitor(i))
			}
			s := &g.scenario
			theirs := runMosquitto(t, s, shared)
			if d := differences(theirs, runLuneMQ(t, s, shared, theirs, 5*time.Second)); d != "" {
				t.Errorf("%s\n%s", d, s)
			}
		})
	}
}

// TestAcceptance_DifferentialBursts: in both brokers, a busy subscriber gets a whole burst that fits into its queue.
func TestAcceptance_DifferentialBursts(t *testing.T) {
	for _, c := range []struct {
		option         string
		messages, size int
		qos            mqtt.QoS
	}{{"max_queued_messages 0", 8000, 1500, 0}, {"max_queued_messages 9000", 8000, 1500, 0}, {"", 900, 15000, 0}, {"max_queued_messages 0", 3000, 100, 1}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			port := freePort()
			e2etest.StartMosquitto(t, port, c.option)
			s := site{t, t.TempDir()}
			s.write("acl", "topic #\n")
			for _, address := range []string{"127.0.0.1:" + port, s.serve(c.option + "\n").Ready["tcp.default"]} {
				sub, _ := brokertest.Connect(t, address, packet.Connect{Version: mqtt.V311, ClientID: "busy"})
				pub, _ := brokertest.Connect(t, address, packet.Connect{Version: mqtt.V311, CleanStart: true})
				sub.Subscribe(c.qos, "#")
				for i := range c.messages {
					pub.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: c.qos, Payload: make([]byte, c.size)})
				}
				pub.Quiet()
				for i := 0; i < c.messages && !t.Failed(); i++ {
					wantNext(t, sub, fmt.Sprint(i))
				}
			}
		})
	}
}
