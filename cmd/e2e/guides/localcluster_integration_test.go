//go:build integration

package guides

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const replicasComplete = "All replicas are complete"

// localCluster is a terminal in which make cluster runs.
type localCluster struct {
	t       *testing.T
	shell   *shell
	process *process
	dir     string
	keys    string // the named pipe that is its standard input
}

// startLocalCluster runs make cluster and waits until the replicas are complete.
func startLocalCluster(t *testing.T, s *shell) *localCluster {
	t.Helper()
	c := &localCluster{t: t, shell: s, dir: strings.TrimSpace(s.run("pwd").output()), keys: filepath.Join(tempDir(t), "keys")}
	c.process = s.run(fmt.Sprintf("mkfifo %[1]s; make cluster <>%[1]s &", c.keys))
	c.await(0, replicasComplete)
	return c
}

// await waits until the output after an offset contains a text.
func (c *localCluster) await(offset int, text string) {
	c.t.Helper()
	found := func() bool { return strings.Contains(c.process.output()[offset:], text) }
	poll(commandLimit, func() bool { return found() || syscall.Kill(-c.process.pid, 0) != nil })
	if !found() {
		c.t.Fatalf("make cluster did not print %q:\n%s", text, c.process.output())
	}
}

// runningNodes returns the names of the nodes that accept connections.
func (c *localCluster) runningNodes() (names []string) {
	for _, n := range []string{"1", "2", "3"} {
		if nc, err := net.Dial("tcp", "127.0.0.1:189"+n); err == nil {
			_ = nc.Close()
			names = append(names, "n"+n)
		}
	}
	return names
}

// awaitConverged waits until the running nodes know the same subscriptions.
func (c *localCluster) awaitConverged() {
	nodes := c.runningNodes()
	poll(*patience, func() bool {
		hashes := map[string]bool{}
		for _, node := range nodes {
			out := c.shell.run(fmt.Sprintf("%[1]s/dist/lunemq-admin --socket %[1]s/data/nodes/%s/admin.sock metrics show", c.dir, node)).output()
			hashes[e2etest.HashLine.FindString(out)] = true
		}
		return len(hashes) <= 1
	})
}

// restartNode presses Enter after a node was killed, and waits until the replicas are complete again.
func (c *localCluster) restartNode() {
	c.t.Helper()
	offset := strings.LastIndex(c.process.output(), replicasComplete) + len(replicasComplete)
	c.await(offset, "is down. Press Enter")
	c.shell.run("echo >" + c.keys)
	c.await(offset, replicasComplete)
}

// interrupt presses Ctrl-C and checks that no node is left.
func (c *localCluster) interrupt() {
	c.t.Helper()
	if err := syscall.Kill(-c.process.pid, syscall.SIGINT); err != nil {
		c.t.Fatal(err)
	}
	c.await(0, "The cluster has stopped")
	if nodes := c.runningNodes(); nodes != nil {
		c.t.Errorf("%v still accept connections", nodes)
	}
}

// TestAcceptance_LocalCluster covers what README.md does not show of make cluster: a port that is
// taken, a second start while it runs, and a restart with its data. Unlike the pages, it builds the programs.
func TestAcceptance_LocalCluster(t *testing.T) {
	if os.Getenv(isolatedVariable) == "" {
		t.Parallel()
		if out, err := isolated(t, t.Name()).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	dir := copyTree(t)
	fails := func(want string) {
		t.Helper()
		cmd := exec.Command("make", "cluster")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Fatalf("make cluster: %v, want a failure with %q:\n%s", err, want, out)
		}
	}
	taken, err := net.Listen("tcp", "127.0.0.1:1892")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	fails("127.0.0.1:1892")
	_ = taken.Close()

	r := newReader(t, dir)
	r.run("make cluster")
	fails("already running")
	r.run("mosquitto_sub -p 1891 -i meter -c -q 1 -t orders -E")
	r.run("mosquitto_pub -p 1891 -q 1 -t orders -m kept")
	r.cluster.interrupt()

	r.run("make cluster")
	if got := r.run("mosquitto_sub -p 1893 -i meter -c -q 1 -t orders -C 1 -W 30"); got != "kept\n" {
		t.Errorf("after a restart the session received %q", got)
	}
	r.cluster.interrupt()
}
