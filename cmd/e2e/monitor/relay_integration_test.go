//go:build integration

package monitor

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// Behind an HAProxy that closes idle connections, a relay gets no point more than twice, and most of them once.
func TestIntegration_GraphiteRelayBehindHAProxy(t *testing.T) {
	t.Parallel()
	dir, front, back := t.TempDir(), e2etest.PortOfFive(t), e2etest.PortOfFive(t)
	points := filepath.Join(dir, "points")
	var log brokertest.Output
	serve := func(port, config, program string, args ...string) {
		file := certtest.Write(t, dir, port+".conf", []byte(config))
		e2etest.Background(t, exec.Command(e2etest.Tool(t, program), append(args, "-f", file)...), &log)
		brokertest.Eventually(t, func() bool {
			c, err := net.Dial("tcp", "127.0.0.1:"+port)
			return err == nil && c.Close() == nil
		})
	}
	serve(back, fmt.Sprintf("listen type linemode 127.0.0.1:%s proto tcp;\ncluster out file %s;\nmatch \\.socket\\.open send to out;\n", back, points),
		"carbon-c-relay", "-w", "1")
	serve(front, fmt.Sprintf("listen carbon\nbind 127.0.0.1:%s\ntimeout connect 30s\ntimeout client 1500ms\ntimeout server 30s\nserver relay 127.0.0.1:%s\n", front, back),
		"/usr/sbin/haproxy", "-db")
	e2etest.StartProcess(t, t.TempDir(), "graphite_enabled=on", "graphite_host=127.0.0.1", "graphite_port="+front,
		"graphite_interval=2000", "graphite_reconnect_timeout=100")

	const rounds = 5
	seen, lines := map[string]int{}, 0
	for end := time.Now().Add(time.Minute); len(seen) < rounds; <-time.After(200 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("got %v\n%s", seen, &log)
		}
		text, _ := os.ReadFile(points)
		clear(seen)
		lines = 0
		for line := range strings.Lines(string(text)) {
			seen[line]++
			lines++
		}
	}
	t.Logf("%d lines for %d points", lines, len(seen))
	for line, n := range seen {
		if n > 2 || lines >= 2*len(seen)-1 {
			t.Errorf("%d times: %s", n, line)
		}
	}
}
