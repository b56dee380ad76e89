//go:build integration

package clients

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestIntegration_BridgeStateAndAddresses: a bridge falls back to a second Mosquitto and returns to the first, over TCP and
// WebSocket. Both show its state.
func TestIntegration_BridgeStateAndAddresses(t *testing.T) {
	const state = "$SYS/broker/connection/site/state"
	for _, x := range []struct{ version, protocol, path string }{{"4", "mqtt", ""}, {"5", "websockets", "/mqtt"}} {
		t.Run(x.protocol, func(t *testing.T) {
			expect := func(lines <-chan string, want ...string) {
				t.Helper()
				for _, w := range want {
					if got := e2etest.NextLine(t, lines); got != w {
						t.Fatalf("got %.40q, want %.40q", got, w)
					}
				}
			}
			start := func(bridgePort string) (port string, lines <-chan string) {
				port = e2etest.PortOfFive(t)
				e2etest.StartMosquitto(t, port, "listener "+bridgePort+" 127.0.0.1", "socket_domain ipv4", "protocol "+x.protocol)
				return port, e2etest.MosquittoSub(t, port, "-t", state, "-t", "up")
			}
			first, second := e2etest.PortOfFive(t), e2etest.PortOfFive(t)
			port, atSecond := start(second)
			set := []string{"plugins.bridge=on", "bridge.tcp.b=127.0.0.1:" + first}
			for _, option := range []string{"fallback_addresses=127.0.0.1:" + second, "mqtt_version=" + x.version, "websocket_path=" + x.path,
				"client_id=site", "notifications=on", "topic.1=up out 2", "topic.2=down in 2"} {
				set = append(set, "bridge.tcp.b."+option)
			}
			d := e2etest.StartProcess(t, t.TempDir(), set...)
			here := e2etest.MosquittoSub(t, d.Port("tcp.default"), "-t", "down")
			exchange := func(there <-chan string) {
				t.Helper()
				expect(there, "1")
				large := strings.Repeat("x", 20000)
				e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", "up", "-m", large, "-q", "2")
				expect(there, large)
				e2etest.MosquittoPub(t, port, "-t", "down", "-m", large, "-q", "2")
				expect(here, large)
			}
			exchange(atSecond)
			port, atFirst := start(first)
			expect(atSecond, "0")
			exchange(atFirst)
			d.Kill()
			expect(atFirst, "0")
		})
	}
}
