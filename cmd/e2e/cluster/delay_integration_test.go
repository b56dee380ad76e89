//go:build integration

package cluster

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/Shopify/toxiproxy/v2"
	"github.com/rs/zerolog"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// proxied makes all links of a cluster that has not started yet use proxies, one for each node.
func proxied(t *testing.T, x *e2etest.Cluster) (proxies [4]*toxiproxy.Proxy) {
	t.Helper()
	linkOf := func(i int) string { return x.Hosts[i] + ":44053" } // fixed, because a new node is not ready until it reaches others
	server := toxiproxy.NewServer(toxiproxy.NewMetricsContainer(nil), zerolog.Nop())
	for i := 1; i <= 3; i++ {
		p := toxiproxy.NewProxy(server, fmt.Sprint("node", i), "127.0.0.1:0", linkOf(i))
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Stop)
		proxies[i] = p
	}
	x.Prepare = func(i int, cmd *exec.Cmd) {
		cmd.Args = append(cmd.Args, "--set", "cluster.advertise="+proxies[i].Listen, "--set", "listener.link.default="+linkOf(i))
	}
	return proxies
}

// TestAcceptance_ClusterDelay: nodes reach each other only at their advertised addresses, with
// varying delay and little bandwidth. No message is lost or repeated while clients move.
func TestAcceptance_ClusterDelay(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	proxies := proxied(t, x)
	x.Start(1, 2, 3)
	x.AwaitConverged()
	for _, p := range proxies[1:] {
		for _, stream := range []string{"upstream", "downstream"} {
			for _, toxic := range []string{`"latency", "attributes": {"latency": 40, "jitter": 20}`, `"bandwidth", "attributes": {"rate": 500}`} {
				if _, err := p.Toxics.AddToxicJson(strings.NewReader(`{"stream": "` + stream + `", "type": ` + toxic + `}`)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	subs := x.Subscribers(3, 3)
	subs[0].Connect(1)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2, 3)
	l.More(500)
	subs[1].Connect(2)
	subs[2].Connect(1)
	l.More(500)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged through links with a delay of 40 ms, more or less 20, and 500 kB/s; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), longest, took)
	x.CheckOneSession(subs)
}
