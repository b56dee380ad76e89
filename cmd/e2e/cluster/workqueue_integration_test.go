//go:build integration

package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// nodeScripts installs an npm package, and returns a function that starts a script of testdata with it. The result of that
// kills the script, as the end of the test does.
func nodeScripts(t *testing.T, pkg string) func(script string, args ...string) (kill func()) {
	t.Helper()
	dir := t.TempDir()
	install := exec.Command(e2etest.Tool(t, "npm"), "install", "--prefix", dir, "--no-package-lock", "--no-save", "--no-audit", "--no-fund", "--prefer-offline", pkg)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm: %v\n%s", err, out)
	}
	return func(script string, args ...string) func() {
		cmd := exec.Command(e2etest.Tool(t, "node"), append([]string{filepath.Join("testdata", script)}, args...)...)
		cmd.Env, cmd.Stderr = append(cmd.Environ(), "NODE_PATH="+filepath.Join(dir, "node_modules")), os.Stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		kill := func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
		t.Cleanup(kill)
		return kill
	}
}

// withACL returns the setting for an ACL file that also permits a filter with $.
func withACL(t *testing.T, filter string) string {
	path := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(path, []byte("topic #\ntopic read "+filter+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return "acl.acl_file=" + path
}

// crew has three MQTT.js processes that work on $queue/jobs.
type crew struct {
	x     *e2etest.Cluster
	start func(script string, args ...string) func()
	mode  string
	kill  [3]func()
	jobs  []string // that were acknowledged to their publisher
}

func (c *crew) file(worker int) string { return filepath.Join(c.x.Dir, fmt.Sprint(c.mode, worker)) }

// replace kills a worker, and starts another one at the same node if that runs.
func (c *crew) replace(worker int) {
	if c.kill[worker] != nil {
		c.kill[worker]()
	}
	args := []string{fmt.Sprint(4 + worker%2), c.file(worker), c.mode}
	for i := range 3 {
		if n := c.x.Nodes[1+(worker+i)%3]; n != nil {
			args = append(args, n.Ready["tcp.default"])
		}
	}
	c.kill[worker] = c.start("worker.js", args...)
}

func (c *crew) done(worker int) []string {
	text, _ := os.ReadFile(c.file(worker)) // missing until the first job
	return strings.Fields(string(text))
}

func (c *crew) publish(node, count int) {
	client, _ := c.x.Connect(node, packet.Connect{ClientID: fmt.Sprint("publisher", len(c.jobs)), CleanStart: true})
	defer client.Close()
	for range count {
		job := fmt.Sprint(c.mode, len(c.jobs))
		if code := client.Publish(packet.Publish{Topic: "jobs/a", Payload: []byte(job), QoS: mqtt.AtLeastOnce, PacketID: 1}); code != mqtt.Success {
			c.x.T.Fatalf("PUBACK has %v", code)
		}
		c.jobs = append(c.jobs, job)
	}
}

// killBusy publishes jobs at a node until a random worker has done a further one, and kills that worker amid more.
func (c *crew) killBusy(node int) {
	worker := rand.IntN(3)
	before := len(c.done(worker))
	c.x.Until("the worker is busy", func() bool {
		c.publish(node, 30)
		return len(c.done(worker)) > before
	})
	c.publish(node, 30)
	c.replace(worker)
}

// check waits until the queue is empty on three nodes, and returns the numbers of jobs that no worker has done, and of repeats.
func (c *crew) check() (lost, repeats int) {
	c.x.Until("the queue is empty", func() bool {
		out, err := c.x.Admin(1, "queue", "show", "--json")
		return err == nil && strings.Count(strings.NewReplacer(" ", "", "\n", "").Replace(out), `"oldest":null`) == 3
	})
	if c.mode == "careless" {
		<-time.After(time.Second) // the survivors finish
	}
	done := map[string]int{}
	for worker, kill := range c.kill {
		kill()
		for _, job := range c.done(worker) {
			done[job]++
		}
	}
	for _, job := range c.jobs {
		if done[job] == 0 {
			lost++
		}
		repeats += max(0, done[job]-1)
	}
	return lost, repeats
}

// TestAcceptance_WorkQueueCompletesEveryJob: workers on three nodes are killed at random, and a machine is lost with its
// disk. Before that, the same check must notice workers that acknowledge too early, and find no repeat without faults.
func TestAcceptance_WorkQueueCompletesEveryJob(t *testing.T) {
	t.Parallel() // it mostly waits
	start, x := nodeScripts(t, "mqtt@5.18.1"), e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, []string{"queue.jobs.topic=jobs/+", "queue.jobs.max_attempts=20", withACL(t, "$queue/#")}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	hire := func(mode string) *crew {
		c := &crew{x: x, start: start, mode: mode}
		for worker := range c.kill {
			c.replace(worker)
		}
		return c
	}

	c := hire("undisturbed")
	x.Until("the workers of all nodes get jobs of one node", func() bool {
		c.publish(1, 10)
		return len(c.done(0)) > 0 && len(c.done(1)) > 0 && len(c.done(2)) > 0
	})
	if lost, repeats := c.check(); lost+repeats > 0 {
		t.Errorf("without faults %d jobs were lost, and %d repeated", lost, repeats)
	}

	c = hire("careless")
	for node := range 3 {
		c.killBusy(1 + node)
	}
	if lost, _ := c.check(); lost == 0 {
		t.Error("the check has not noticed the planted fault")
	}

	c = hire("careful")
	for round := range 8 {
		if round == 4 {
			c.publish(3, 200)
			x.Fail(3, "killed with its disk")
			x.Until("node 3 has failed over", func() bool {
				out, err := x.Admin(1, "queue", "show")
				return err == nil && strings.Count(out, "jobs/+") == 3
			})
		}
		c.killBusy(1 + round%2)
	}
	lost, repeats := c.check()
	t.Logf("%d jobs, %d lost, %d repeats", len(c.jobs), lost, repeats)
	if lost > 0 {
		t.Error("jobs were lost")
	}
}
