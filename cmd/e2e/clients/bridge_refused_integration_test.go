//go:build integration

package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestIntegration_BridgeRefused: a message that Mosquitto refuses, or one of Mosquitto for which there is no room here,
// does not hold up other topics.
func TestIntegration_BridgeRefused(t *testing.T) {
	for _, version := range []string{"4", "5"} {
		t.Run(version, func(t *testing.T) {
			there := e2etest.PortOfFive(t)
			e2etest.StartMosquitto(t, there, map[string]string{"4": "max_packet_size 1000", "5": "message_size_limit 1000"}[version])
			d := e2etest.StartProcess(t, t.TempDir(), "plugins.bridge=on", "bridge.tcp.br=127.0.0.1:"+there, "bridge.tcp.br.mqtt_version="+version,
				"bridge.tcp.br.restart_timeout=1", "bridge.tcp.br.topic.1=up/* out 1", "bridge.tcp.br.topic.2=down/* in 2",
				"bridge.tcp.full=127.0.0.1:9", "bridge.tcp.full.topic.1=down/odd out 1", "bridge.tcp.full.max_bytes=2000")
			e2etest.AwaitOutput(t, d.Log, "bridge connected")
			here, large := d.Port("tcp.default"), strings.Repeat("x", 1000)
			expect := func(lines <-chan string, want string) {
				t.Helper()
				if got := e2etest.NextLine(t, lines); got != want {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
			e2etest.MosquittoPub(t, here, "-t", "down/odd", "-m", large, "-q", "1", "--repeat", "2")
			in, out := e2etest.MosquittoSub(t, here, "-t", "down/#"), e2etest.MosquittoSub(t, there, "-t", "up/#")
			const messages = 30 // more than Mosquitto has in flight
			for i := range messages {
				e2etest.MosquittoPub(t, there, "-t", "down/odd", "-m", fmt.Sprint(i), "-q", fmt.Sprint(1+i/15))
			}
			e2etest.MosquittoPub(t, there, "-t", "down/good", "-m", "in", "-q", "2")
			expect(in, "in")
			e2etest.MosquittoPub(t, here, "-t", "up/odd", "-m", large+large, "-q", "1")
			e2etest.MosquittoPub(t, here, "-t", "up/good", "-m", "out", "-q", "1")
			expect(out, "out")
			e2etest.AwaitOutput(t, d.Log, "dead-letter spool")
			d.Admin(t, "set", "bridge.tcp.full.max_bytes=1MB")
			for i := range messages {
				expect(in, fmt.Sprint(i))
			}
		})
	}
}
