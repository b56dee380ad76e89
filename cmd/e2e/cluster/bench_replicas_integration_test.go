//go:build integration

package cluster

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// natsModule is the cluster that TestBenchReplicas compares with. Its messages have three replicas on disk, too.
const natsModule = "github.com/nats-io/nats-server/v2@v2.15.2"

// stored is what it costs to store a message of 256 bytes and QoS 1 for a client that is away.
type stored struct {
	Rate float64 `json:"load"`     // messages per second
	CPU  float64 `json:"load CPU"` // microseconds of all brokers together per message
}

// TestBenchReplicas prints what messages for absent clients cost with three replicas on disk, beside one replica and beside
// NATS. `make bench-cluster` runs it.
func TestBenchReplicas(t *testing.T) {
	sites := []struct {
		name string
		url  string // of the node that publishers use
		pids []int
		all  []stored
	}{{name: "LuneMQ, one node"}, {name: "LuneMQ, three copies"}, {name: "NATS, three copies"}}
	one := e2etest.StartProcess(t, t.TempDir(), "max_offline_messages=-1")
	sites[0].url, sites[0].pids = one.Ready["tcp.default"], []int{one.Cmd.Process.Pid}
	three := e2etest.StartReplicated(t)
	sites[1].url = three.Nodes[1].Ready["tcp.default"]
	for _, d := range three.Nodes[1:4] {
		sites[1].pids = append(sites[1].pids, d.Cmd.Process.Pid)
	}
	urls, pids := startNATSCluster(t)
	sites[2].url, sites[2].pids = urls[0], pids
	for range *benchRounds {
		for i := range sites {
			s := &sites[i]
			s.all = append(s.all, fill(t, s.url, s.pids, 60000))
		}
	}
	fmt.Println("| messages for an absent client, QoS 1, 256 bytes | per second | CPU µs per message |\n|---|--:|--:|")
	for _, s := range sites {
		fmt.Printf("| %s | %.0f | %.1f |\n", s.name, median(s.all, func(x stored) float64 { return x.Rate }),
			median(s.all, func(x stored) float64 { return x.CPU }))
	}
}

// TestBenchReplicas_Migration prints how long the clients of a node wait for their sessions at other nodes, and how long
// publishers there wait for their acknowledgements meanwhile. `make bench-cluster` runs it.
func TestBenchReplicas_Migration(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	t.Run("runs", func(t *testing.T) { migrateClients(t, "", 5000, 500) })
	t.Run("all at once", func(t *testing.T) { migrateClients(t, "", 5000, 5000) })
	t.Run("stopped", func(t *testing.T) { migrateClients(t, "stopped", 5000, 500) })
	t.Run("killed", func(t *testing.T) { migrateClients(t, "killed", int(min(20000, files.Cur/4*3)), 500) })
}

// migrateClients has persistent clients of node 3 connect to the others, so many at a time, after a fault of that node if any.
func migrateClients(t *testing.T, fault string, clients, together int) {
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, []string{"listener.max_connections=infinity"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	dial := func(node, i int) (*client.Conn, *packet.Connack, error) {
		return dialPersistent(t.Context(), x.Nodes[node].Ready["tcp.default"], i)
	}
	each := func(together int, f func(i int) error) {
		t.Helper()
		var all sync.WaitGroup
		var next atomic.Int64
		for range together {
			all.Go(func() {
				for i := int(next.Add(1)) - 1; i < clients && !t.Failed(); i = int(next.Add(1)) - 1 {
					if err := f(i); err != nil {
						t.Errorf("client %d: %v", i, err)
					}
				}
			})
		}
		if all.Wait(); t.Failed() {
			t.FailNow()
		}
	}
	conns := make([]*client.Conn, clients)
	each(50, func(i int) (err error) {
		if conns[i], _, err = dial(3, i); err == nil {
			sub := &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: fmt.Sprint("t/", i), QoS: 1}}}
			if err = conns[i].Send(sub); err == nil {
				_, err = conns[i].Receive()
			}
		}
		return err
	})
	x.AwaitConverged()
	x.AwaitReplicated()
	waits := [...]func() time.Duration{startPublisher(t, x.Nodes[1], clients, clients+1), startPublisher(t, x.Nodes[2], clients, clients+2)}
	<-time.After(time.Second)
	usual := max(waits[0](), waits[1]())
	if fault != "" {
		x.Fail(3, fault)
	}
	began, absent := time.Now(), atomic.Int64{}
	each(together, func(i int) error {
		_ = conns[i].Close()
		for {
			c, ack, err := dial(1+i%2, i)
			if err == nil {
				if conns[i] = c; !ack.SessionPresent {
					absent.Add(1)
				}
				return nil
			}
			if time.Since(began) > 2*time.Minute {
				return err
			}
			<-time.After(100 * time.Millisecond)
		}
	})
	took := time.Since(began)
	fmt.Printf("%d clients leave a node (%s), %d at a time: the last one has its session after %.1f s (%d new ones); a publisher waits %v at most, before %v\n",
		clients, cmp.Or(fault, "it runs"), together, took.Seconds(), absent.Load(), max(waits[0](), waits[1]()), usual)
	for _, c := range conns {
		_ = c.Close()
	}
}

// startPublisher has client number id publish to the topics of so many clients until the test ends. The result returns
// its longest wait for an acknowledgement since the last call. It has a process of its own: here it would wait behind
// the goroutines of all other clients, for half a second.
func startPublisher(t *testing.T, d *e2etest.Process, clients, id int) (longest func() time.Duration) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestPublisherProcess$")
	cmd.Env = append(os.Environ(), fmt.Sprint("TEST_PUBLISHER=", d.Ready["tcp.default"], " ", clients, " ", id))
	cmd.Stderr = os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return func() (wait time.Duration) {
		_, _ = fmt.Fprintln(in)
		if _, err := fmt.Fscanln(out, &wait); err != nil {
			t.Fatalf("publisher %d: %v", id, err)
		}
		return wait.Round(time.Millisecond)
	}
}

// TestPublisherProcess is the process of startPublisher. It answers each line with the longest wait in ns.
func TestPublisherProcess(t *testing.T) {
	var address string
	var clients, id int
	if _, err := fmt.Sscan(os.Getenv("TEST_PUBLISHER"), &address, &clients, &id); err != nil {
		return
	}
	var longest atomic.Int64
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Println(longest.Swap(0))
		}
		os.Exit(0)
	}()
	c, _, err := dialPersistent(t.Context(), address, id)
	for i := 0; err == nil; i = (i + 7919) % clients {
		began := time.Now()
		if err = c.Send(&packet.Publish{Topic: fmt.Sprint("t/", i), QoS: 1, PacketID: 1}); err == nil {
			_, err = c.Receive()
		}
		longest.Store(max(longest.Load(), int64(time.Since(began))))
		<-time.After(time.Millisecond)
	}
	fmt.Fprintln(os.Stderr, "publisher:", err)
	os.Exit(1)
}

// dialPersistent connects a client with a persistent session.
func dialPersistent(ctx context.Context, address string, i int) (*client.Conn, *packet.Connack, error) {
	return dialVersion(ctx, address, mqtt.V5, i)
}

func dialVersion(ctx context.Context, address string, v mqtt.Version, i int) (*client.Conn, *packet.Connack, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 9, byte(i))}, Timeout: 5 * time.Second}
	nc, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, nil, err
	}
	c := client.New(nc, v)
	c.Timeout = 30 * time.Second
	ack, err := c.Connect(&packet.Connect{ClientID: fmt.Sprint("c", i), HasSessionExpiry: true, SessionExpiry: 3600, KeepAlive: 600})
	if err == nil && ack.Code != mqtt.Success {
		err = fmt.Errorf("refused: %v", ack.Code)
	}
	return c, ack, err
}

// fill has ten publishers send messages for a client that is away.
func fill(t *testing.T, url string, pids []int, count int) (r stored) {
	t.Helper()
	args := strings.Fields("drain --json --qos 1 --size 256 --url tcp://" + url + " --count " + strconv.Itoa(count))
	for _, pid := range pids {
		args = append(args, "--pid", strconv.Itoa(pid))
	}
	cmd := exec.CommandContext(t.Context(), e2etest.Binary(t, "lunemq-bench"), args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	if err != nil || r.Rate == 0 {
		t.Fatalf("lunemq-bench %q: %v\n%s", args, err, out)
	}
	return r
}

// installNATS builds nats-server, and returns its path.
func installNATS(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	install := exec.CommandContext(t.Context(), "go", "install", natsModule)
	install.Dir = dir
	install.Env = append(os.Environ(), "GOBIN="+dir, "GOFLAGS=-trimpath", "CGO_ENABLED=0")
	if said, err := install.CombinedOutput(); err != nil {
		t.Fatalf("go install %s: %v\n%s", natsModule, err, said)
	}
	return filepath.Join(dir, "nats-server")
}

// startNATSCluster starts three servers that store messages as safely as LuneMQ does with three replicas.
func startNATSCluster(t *testing.T) (urls []string, pids []int) {
	t.Helper()
	dir, server := t.TempDir(), installNATS(t)
	var ports []string // of each server: clients, its own protocol, other servers
	for range 9 {
		ports = append(ports, e2etest.FreePort(t, ports...))
	}
	var routes []string
	for i := range 3 {
		routes = append(routes, "nats://127.0.0.1:"+ports[3*i+2])
	}
	for i := range 3 {
		conf := filepath.Join(dir, fmt.Sprint(i, ".conf"))
		err := os.WriteFile(conf, fmt.Appendf(nil, `server_name: s%d
listen: "127.0.0.1:%s"
jetstream { store_dir: %q, sync_interval: always }
cluster { name: bench, listen: "127.0.0.1:%s", routes: [%s] }
mqtt { host: 127.0.0.1, port: %s, stream_replicas: 3, max_ack_pending: 65535 }
`, i, ports[3*i+1], filepath.Join(dir, fmt.Sprint(i)), ports[3*i+2], strings.Join(routes, ", "), ports[3*i]), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), server, "-c", conf)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		urls, pids = append(urls, "127.0.0.1:"+ports[3*i]), append(pids, cmd.Process.Pid)
	}
	for late := time.Now().Add(30 * time.Second); ; <-time.After(time.Second) { // until they have elected their leaders
		said, err := exec.CommandContext(t.Context(), e2etest.Binary(t, "lunemq-bench"), "drain", "--url", "tcp://"+urls[0], "--count", "10").CombinedOutput()
		if err == nil {
			return urls, pids
		}
		if time.Now().After(late) {
			t.Fatalf("NATS does not store messages: %v\n%s", err, said)
		}
	}
}
