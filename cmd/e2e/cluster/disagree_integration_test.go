//go:build integration

package cluster

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_NodesDisagree: alarms report that one node has other settings than the rest, and that it cannot apply a
// change that was made for all. They clear when its settings are corrected.
func TestAcceptance_NodesDisagree(t *testing.T) {
	t.Parallel()
	x := e2etest.NewCluster(t)
	x.Set = []string{"plugins.bridge=on", "bridge.tcp.up=127.0.0.1:1", "sink.web.url=http://127.0.0.1:1/"}
	topics := func(topic string) []string {
		return []string{"bridge.tcp.up.topic.1=" + topic + " out 1", "sink.web.topic=" + topic, "queue.jobs.topic=" + topic}
	}
	extra := []string{"topic_metric.temp.filter=temp"} // the third node lacks it
	x.Prepare = func(i int, cmd *exec.Cmd) {
		set := append(topics("right"), extra...)
		if i == 3 {
			set = topics("wrong")
		}
		for _, s := range set {
			cmd.Args = append(cmd.Args, "--set", s)
		}
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	_, _ = x.Admin(1, "set", "topic_metric.temp.value=celsius", "--all") // it fails on the third node

	await := func(state string) {
		t.Helper()
		for _, name := range []string{"shared_record_not_applied", "sink_differs", "bridge_incomplete", "queue_differs"} {
			x.Until(name+" is "+state, func() bool {
				for _, d := range x.Nodes[1:4] {
					for line := range strings.Lines(d.Log.String()) {
						if strings.Contains(line, "alarm "+state) && strings.Contains(line, name) {
							return true
						}
					}
				}
				return false
			})
		}
	}
	await("raised")
	x.Nodes[3].Admin(t, append(append([]string{"set"}, topics("right")...), extra...)...)
	x.Nodes[1].Admin(t, "set", "topic_metric.temp.value=celsius", "--all")
	await("cleared")
}
