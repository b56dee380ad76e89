//go:build integration

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var tickLine = regexp.MustCompile(`singleton tick (\d+)`)

// ticks returns the seconds in which a node has called the singleton timer.
func ticks(p *e2etest.Process) (seconds []int) {
	for _, m := range tickLine.FindAllStringSubmatch(p.Log.String(), -1) {
		n, _ := strconv.Atoi(m[1])
		seconds = append(seconds, n)
	}
	return seconds
}

// TestAcceptance_SingletonTimer: topic_metric counts a message on one node. One node calls a singleton timer; when it is
// cut off, it stops before another one begins.
func TestAcceptance_SingletonTimer(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	w, ok := isolate(t, x)
	if !ok {
		t.SkipNow()
	}
	script := filepath.Join(t.TempDir(), "tick.lua")
	if err := os.WriteFile(script, []byte(`timer.every(0.5, function() log.info("singleton tick " .. os.time()) end, {singleton = true})`), 0o644); err != nil {
		t.Fatal(err)
	}
	x.Replicas, x.Set = 0, []string{"script.tick.file=" + script, "topic_metric.t.filter=counted/+"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	nodes := x.Nodes

	for i := 1; i <= 3; i++ {
		c, _ := x.Connect(i, packet.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true})
		c.Subscribe(mqtt.AtLeastOnce, "counted/#")
	}
	c, _ := x.Connect(1, packet.Connect{ClientID: "publisher", CleanStart: true})
	c.Publish(packet.Publish{Topic: "counted/a", QoS: 1, Retain: true, Payload: []byte("x")})
	x.AwaitConverged()
	for i, want := range map[int]string{1: "= 1", 2: "= 0", 3: "= 0"} {
		x.Until(fmt.Sprintf("t_messages %s on node %d", want, i), func() bool {
			out, _ := x.Admin(i, "metrics", "show", "t_messages")
			return strings.Contains(out, want)
		})
	}

	// next waits until another node than not calls the timer, and returns it.
	next := func(not int) (leader int) {
		var before [4]int
		for i := 1; i <= 3; i++ {
			before[i] = len(ticks(nodes[i]))
		}
		x.Until("a node calls the timer", func() bool {
			for leader = 1; leader <= 3; leader++ {
				if leader != not && len(ticks(nodes[leader])) >= before[leader]+4 {
					return true
				}
			}
			return false
		})
		return leader
	}
	first := next(0)
	w.all(first, linkState{cut: true}, linkState{cut: true})
	second := next(first)
	stopped, taken := slices.Max(ticks(nodes[first])), ticks(nodes[second])
	began := taken[len(taken)-4]
	if stopped > began {
		t.Errorf("node %d called the timer until %d, and node %d from %d on", first, stopped, second, began)
	}
	if third := 6 - first - second; slices.ContainsFunc(ticks(nodes[third]), func(at int) bool { return at > began }) {
		t.Errorf("nodes %d and %d both call the timer", second, third)
	}
	t.Logf("no node called the timer for %d s", began-stopped)
}
