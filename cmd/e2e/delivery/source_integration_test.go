//go:build integration

package delivery

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_SourceFailsOver: every record that kcat writes reaches a persistent session, although a machine is lost
// with its disk while it consumes.
func TestAcceptance_SourceFailsOver(t *testing.T) {
	t.Parallel()
	kafka, x := kafkatest.Start(t, 6, "orders"), e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, []string{"source.k.url=" + kafka.URL("orders"), "source.k.topic=orders/{key}", "max_offline_messages=-1"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	session := packet.Connect{ClientID: "reader", HasSessionExpiry: true, SessionExpiry: 3600}
	c, _ := x.Connect(1, session)
	c.Subscribe(1, "orders/+")
	c.Send(&packet.Disconnect{})
	c.Ended()
	allUp := func() bool {
		out, _ := x.Admin(1, "--json", "source", "show")
		return len(regexp.MustCompile(`"state":\s*"up"`).FindAllString(out, -1)) == 3
	}
	count := 0
	produce := func() {
		var lines strings.Builder
		for range 2000 {
			count++
			fmt.Fprintf(&lines, "%d:%d\n", count%50, count)
		}
		cmd := exec.Command(e2etest.Tool(t, "kcat"), "-P", "-b", kafka.Address, "-t", "orders", "-K:")
		cmd.Stdin = strings.NewReader(lines.String())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("kcat: %v\n%.1000s", err, out)
		}
	}
	x.Until("all nodes are in the group", allUp)
	produce()
	x.Fail(3, "killed with its disk")
	produce()
	x.Until("the source follows its node", allUp)
	x.Until("all offsets are committed", func() bool { return kafka.Committed("lunemq-k") == int64(count) })
	c, _ = x.Connect(1, session)
	seen, received := map[string]bool{}, 0
	for ; len(seen) < count; received++ {
		seen[string(c.Take().Payload)] = true
	}
	t.Logf("%d records, %d messages", count, received)
}
