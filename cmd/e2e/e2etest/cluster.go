//go:build integration

package e2etest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// maxAckDelay limits how long a publisher may wait for an acknowledgement while another node is dead
// or paused, on a busy machine.
const maxAckDelay = 4 * time.Second

// CheckOneSession checks that each client has one session in the cluster.
func (x *Cluster) CheckOneSession(clients []*Subscriber) {
	x.T.Helper()
	for _, s := range clients {
		var at []int
		x.Until(s.ID+" has one session", func() bool { at = x.Sessions(s.ID); return len(at) == 1 })
	}
}

// Freeze pauses node 3 while f runs.
func (x *Cluster) Freeze(f func()) {
	x.T.Helper()
	p, began := x.Nodes[3].Cmd.Process, time.Now()
	x.Seen.Broken(3, 0)
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		x.T.Fatal(err)
	}
	if _, err := syscall.Wait4(p.Pid, nil, syscall.WUNTRACED, nil); err != nil { // its threads stop one by one
		x.T.Fatal(err)
	}
	f()
	if err := p.Signal(syscall.SIGCONT); err != nil {
		x.T.Fatal(err)
	}
	x.T.Logf("a node was frozen for %v", time.Since(began))
}

// Cluster is a cluster of three processes, numbered from 1, each at an address of its
// own and with five lines of configuration for the cluster.
type Cluster struct {
	T       *testing.T
	Dir     string
	Hosts   [10]string   // those after the third are for larger clusters
	Nodes   [10]*Process // nil: it does not run
	Prepare func(i int, cmd *exec.Cmd)
	Clients string   // listener.tcp.default, %d is the node's number
	Set     []string // further configuration of all nodes
	Peers   int      // how many nodes have a member of etcd
	// Replicas is cluster.replicas; 0 = the default.
	Replicas int
	Seen     *History
}

// NewCluster returns a cluster whose nodes are not started yet.
func NewCluster(t *testing.T) *Cluster {
	t.Helper()
	x := &Cluster{T: t, Dir: t.TempDir(), Clients: "127.0.0.%d:0", Peers: 3, Replicas: 1, Seen: &History{}}
	net := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255)) // etcd's ports are fixed
	for i := range x.Hosts {
		x.Hosts[i] = fmt.Sprint(net, i)
	}
	return x
}

// StartCluster starts three nodes, which know each other when it returns.
func StartCluster(t *testing.T) *Cluster {
	t.Helper()
	x := NewCluster(t)
	x.Start(1, 2, 3)
	x.AwaitConverged()
	return x
}

// Name returns the node name of node i.
func (x *Cluster) Name(i int) string { return "lunemq@" + x.Hosts[i] }

// Data returns the directory of node i.
func (x *Cluster) Data(i int) string { return filepath.Join(x.Dir, fmt.Sprint(i)) }

// Start starts nodes at the same time, as the first two wait for each other.
func (x *Cluster) Start(nodes ...int) {
	x.T.Helper()
	var peers []string
	for i := 1; i <= x.Peers; i++ {
		peers = append(peers, x.Name(i)+"="+x.Hosts[i]+":2380")
	}
	set := x.Set
	if x.Replicas > 0 {
		set = append([]string{fmt.Sprint("cluster.replicas=", x.Replicas)}, set...)
	}
	var all sync.WaitGroup
	for _, i := range nodes {
		if err := Mkdir(x.Data(i)); err != nil {
			x.T.Fatal(err)
		}
		all.Go(func() {
			x.Nodes[i] = StartPrepared(x.T, x.Data(i), func(cmd *exec.Cmd) {
				if x.Prepare != nil {
					x.Prepare(i, cmd)
				}
			}, append([]string{"listener.tcp.default=" + strings.ReplaceAll(x.Clients, "%d", fmt.Sprint(i)), "max_offline_messages=-1", "max_online_messages=-1",
				"nodename=" + x.Name(i), "cluster.secret=a secret of the tests", "cluster.etcd.mode=embedded", "cluster.etcd.peers=" + strings.Join(peers, ","),
				"listener.link.default=" + x.Hosts[i] + ":0"}, set...)...)
		})
	}
	all.Wait()
	if x.T.Failed() {
		x.T.FailNow()
	}
}

// Kill stops a node as a power cut would.
func (x *Cluster) Kill(i int) {
	x.Seen.Broken(i, 0)
	x.Nodes[i].Kill()
	x.Nodes[i] = nil
}

// Admin runs a command of a node.
func (x *Cluster) Admin(i int, words ...string) (string, error) {
	ctx, cancel := context.WithTimeout(x.T.Context(), 90*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, Binary(x.T, "lunemq-admin"), append([]string{"--socket", filepath.Join(x.Data(i), "admin.sock")}, words...)...).CombinedOutput()
	return string(out), err
}

// HashLine matches the hash of the cluster table in the output of "metrics show".
var HashLine = regexp.MustCompile(`cluster_table_hash\s*=\s*(\d+)`)

// Until polls ok until it reports true, and fails after a minute.
func (x *Cluster) Until(what string, ok func() bool) {
	x.T.Helper()
	for late := time.Now().Add(time.Minute); !ok(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(late) {
			for i, d := range x.Nodes {
				if d != nil {
					show, _ := x.Admin(i, "cluster", "show")
					x.T.Logf("node %d:\n%s\n%s", i, show, d.Log)
				}
			}
			x.T.Fatalf("%s: waited in vain", what)
		}
	}
}

// AwaitConverged waits until all nodes that run have links and equal tables, and returns
// how long that took.
func (x *Cluster) AwaitConverged() time.Duration {
	x.T.Helper()
	began := time.Now()
	defer func() {
		if !slices.Contains(x.Nodes[1:4], nil) {
			x.Seen.Add(history.Event{Kind: history.Healed})
		}
	}()
	x.Until("links and equal tables", func() bool {
		hashes, running := map[string]bool{}, 0
		for i, d := range x.Nodes {
			if d == nil {
				continue
			}
			running++
			out, err := x.Admin(i, "metrics", "show")
			if err != nil {
				return false
			}
			hash := HashLine.FindStringSubmatch(out)
			if hash == nil {
				x.T.Fatalf("no cluster_table_hash in\n%s", out)
			}
			hashes[hash[1]] = true
		}
		if len(hashes) != 1 {
			return false
		}
		for i, d := range x.Nodes {
			if d == nil {
				continue
			}
			if out, err := x.Admin(i, "cluster", "show"); err != nil || strings.Count(out, "true") < running {
				return false
			}
		}
		return true
	})
	return time.Since(began)
}

// Sessions returns the nodes on which a client has a session, according to the first running node.
func (x *Cluster) Sessions(id string) (at []int) {
	x.T.Helper()
	asked := slices.IndexFunc(x.Nodes[:], func(d *Process) bool { return d != nil })
	out, err := x.Admin(asked, "session", "show", "--node", "--client_id="+id)
	if err != nil {
		x.T.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(out) {
		for i, d := range x.Nodes {
			if d != nil && strings.Contains(line, x.Name(i)+" ") {
				at = append(at, i)
			}
		}
	}
	return at
}

// Dial opens a connection to a node, at whatever kind of address its clients have.
func (x *Cluster) Dial(i int) net.Conn {
	x.T.Helper()
	network, address := "tcp", x.Nodes[i].Ready["tcp.default"]
	if strings.HasPrefix(address, "/") {
		network = "unix"
	}
	nc, err := net.Dial(network, address)
	if err != nil {
		x.T.Fatal(err)
	}
	x.T.Cleanup(func() { _ = nc.Close() })
	return nc
}

// Connect connects a client.
func (x *Cluster) Connect(i int, c packet.Connect) (*brokertest.Client, *packet.Connack) {
	x.T.Helper()
	c.Version = mqtt.V5
	client := brokertest.NewClient(x.T, x.Dial(i), c.Version)
	return client, client.Connect(c)
}
