//go:build integration

package cluster

import (
	"bufio"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	queuesMessages = flag.Int("queues-messages", 10_000_000, "queued messages with which TestBenchQueues measures start and failover")
	queuesSessions = flag.Int("queues-sessions", 100_000, "sessions among which TestBenchQueues divides them")
	queuesMemory   = flag.Int("queues-memory", 300_000, "queued messages with which TestBenchQueues measures memory, and then with ten times as many")
	queuesBefore   = flag.String("queues-before", "", "another lunemq, whose memory TestBenchQueues measures too")
)

// unboundedQueues are settings that all versions know.
var unboundedQueues = []string{"max_offline_messages=-1", "max_queue_bytes=0", "min_free_disk=1GB", "log.console.level=warning"}

// backlogShape is a way to queue messages for offline sessions.
type backlogShape struct {
	name     string
	sessions int
	topics   int // session i subscribes to topic i % topics
}

func backlogShapes() []backlogShape {
	n := *queuesSessions
	return []backlogShape{{"one queue", 1, 1}, {fmt.Sprint(n, " queues"), n, n}, {"1000 queues that share each message", 1000, 1}}
}

// subscribe creates the sessions and leaves them offline.
func (s backlogShape) subscribe(t *testing.T, address string) {
	t.Helper()
	var all sync.WaitGroup
	var next atomic.Int64
	for range 50 {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < s.sessions && !t.Failed(); i = int(next.Add(1)) - 1 {
				c, _, err := dialPersistent(t.Context(), address, i)
				if err != nil {
					t.Error(err)
					return
				}
				err = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: fmt.Sprint("q/", i%s.topics), QoS: 1}}})
				if err == nil {
					_, err = c.Receive()
				}
				if err != nil || c.Send(&packet.Disconnect{}) != nil {
					t.Errorf("client %d: %v", i, err)
				}
				_, _ = c.Receive() // until the broker closes the connection
				_ = c.Close()
			}
		})
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
}

// queue publishes random messages of 256 bytes, until the sessions together have so many more.
func (s backlogShape) queue(t *testing.T, address string, messages int) {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	c := client.New(nc, mqtt.V5)
	c.Timeout = time.Minute
	if _, err := c.Connect(&packet.Connect{CleanStart: true}); err != nil {
		t.Fatal(err)
	}
	count := messages * s.topics / s.sessions
	window := make(chan struct{}, max(2, 1000*s.topics/s.sessions))
	go func() {
		w, random, payload := bufio.NewWriterSize(nc, 32<<10), rand.NewChaCha8([32]byte{}), make([]byte, 256)
		for i := range count {
			if len(window) == cap(window) {
				_ = w.Flush() // Receive reports a broken connection
			}
			select {
			case window <- struct{}{}:
			case <-t.Context().Done():
				return
			}
			_, _ = random.Read(payload)
			p := packet.Publish{Topic: fmt.Sprint("q/", i%s.topics), QoS: 1, PacketID: uint16(i%65535 + 1), Payload: payload}
			_, _ = w.Write(p.Append(w.AvailableBuffer(), mqtt.V5))
		}
		_ = w.Flush()
	}()
	for range count {
		if p, err := c.Receive(); err != nil || p.(*packet.Puback).Code != mqtt.Success {
			t.Fatalf("got %+v, %v; want PUBACK", p, err)
		}
		<-window
	}
}

// expectQueued checks the number of queued messages of a node.
func expectQueued(t *testing.T, d *e2etest.Process, want int) {
	t.Helper()
	for _, line := range d.Admin(t, "metrics", "show") {
		if name, n, _ := strings.Cut(line, "="); strings.HasSuffix(strings.TrimSpace(name), "deliveries_queued") && strings.TrimSpace(n) == fmt.Sprint(want) {
			return
		} else if strings.Contains(name, "deliveries_queued") {
			t.Fatalf("%s, want %d", line, want)
		}
	}
	t.Fatal("no metric deliveries_queued")
}

// residentMB returns the resident memory of a process in MB.
func residentMB(t *testing.T, d *e2etest.Process) float64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprint("/proc/", d.Cmd.Process.Pid, "/statm"))
	var size, pages int
	if err == nil {
		_, err = fmt.Sscan(string(text), &size, &pages)
	}
	if err != nil {
		t.Fatal(err)
	}
	return float64(pages*os.Getpagesize()) / 1e6
}

// runs returns a function for StartPrepared that selects another program; "" = dist/lunemq.
func runs(program string) func(*exec.Cmd) {
	return func(cmd *exec.Cmd) {
		if program != "" {
			cmd.Path = program
		}
	}
}

// TestBenchQueues_Memory prints the resident memory that a backlog adds. `make bench-queues` runs it.
func TestBenchQueues_Memory(t *testing.T) {
	n, one := *queuesMemory, backlogShapes()[0]
	measure := func(program string, steps ...int) (added []float64) {
		d := e2etest.StartPrepared(t, t.TempDir(), runs(program), unboundedQueues...)
		defer d.Kill()
		one.subscribe(t, d.Ready["tcp.default"])
		empty, queued := residentMB(t, d), 0
		for _, messages := range steps {
			one.queue(t, d.Ready["tcp.default"], messages-queued)
			<-time.After(2 * time.Second)
			added, queued = append(added, residentMB(t, d)-empty), messages
		}
		expectQueued(t, d, queued)
		return added
	}
	added := measure("", n, 10*n)
	fmt.Printf("resident memory added by %d queued messages of 256 bytes: %.0f MB; by %d: %.0f MB\n", n, added[0], 10*n, added[1])
	if *queuesBefore != "" {
		before := measure(*queuesBefore, n)[0]
		fmt.Printf("%s with %d: %.0f MB; ratios %.2f and %.2f\n", *queuesBefore, n, before, added[0]/before, added[1]/before)
	}
}

// TestBenchQueues_Start prints the time from the start of a broker to its first acknowledgement, with empty and with
// long queues. `make bench-queues` runs it.
func TestBenchQueues_Start(t *testing.T) {
	fmt.Printf("| start, %d messages | empty queues | after kill -9 | after a stop | memory, empty | memory, full |\n|---|--:|--:|--:|--:|--:|\n", *queuesMessages)
	for _, s := range backlogShapes() {
		t.Run(s.name, func(t *testing.T) {
			dir := t.TempDir()
			d := e2etest.StartProcess(t, dir, unboundedQueues...)
			restart := func(end func()) float64 {
				end()
				began := time.Now()
				d = e2etest.StartProcess(t, dir, unboundedQueues...)
				awaitAck(t, d.Ready["tcp.default"])
				return time.Since(began).Seconds()
			}
			s.subscribe(t, d.Ready["tcp.default"])
			empty, emptyMB := restart(d.Stop), residentMB(t, d)
			s.queue(t, d.Ready["tcp.default"], *queuesMessages)
			killed := restart(d.Kill)
			stopped, fullMB := restart(d.Stop), residentMB(t, d)
			expectQueued(t, d, *queuesMessages)
			fmt.Printf("| %s | %.2f s | %.2f s | %.2f s | %.0f MB | %.0f MB |\n", s.name, empty, killed, stopped, emptyMB, fullMB)
		})
	}
}

// awaitAck publishes a message without subscribers. A broker acknowledges it when it has restored all sessions.
func awaitAck(t *testing.T, address string) {
	t.Helper()
	c, _, err := dialPersistent(t.Context(), address, -1)
	if err == nil {
		defer c.Close()
		err = c.Send(&packet.Publish{Topic: "ready", QoS: 1, PacketID: 1})
	}
	if err == nil {
		_, err = c.Receive()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestBenchQueues_Failover prints the time from the loss of a machine until a client of its node, which has no backlog
// itself, has its session at another one. `make bench-queues` runs it.
func TestBenchQueues_Failover(t *testing.T) {
	fmt.Printf("| failover | empty queues | %d messages |\n|---|--:|--:|\n", *queuesMessages)
	for _, s := range backlogShapes() {
		t.Run(s.name, func(t *testing.T) {
			x := e2etest.NewCluster(t)
			x.Replicas, x.Set = 0, unboundedQueues
			x.Start(1, 2, 3)
			x.AwaitConverged()
			x.AwaitReplicated()
			s.subscribe(t, x.Nodes[3].Ready["tcp.default"])
			id := s.sessions
			failover := func() float64 {
				id++
				c, _, err := dialPersistent(t.Context(), x.Nodes[3].Ready["tcp.default"], id)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				x.AwaitConverged()
				x.AwaitReplicated()
				x.Kill(3)
				began := time.Now()
				x.Until("the session is at another node", func() bool {
					c, ack, err := dialPersistent(t.Context(), x.Nodes[1].Ready["tcp.default"], id)
					if c != nil {
						_ = c.Close()
					}
					if err == nil && !ack.SessionPresent {
						t.Fatal("the session is lost")
					}
					return err == nil
				})
				took := time.Since(began).Seconds()
				x.Start(3)
				x.AwaitConverged()
				x.AwaitReplicated()
				return took
			}
			rounds := func() float64 {
				var all []float64
				for range *benchRounds {
					all = append(all, failover())
				}
				return median(all, func(took float64) float64 { return took })
			}
			empty := rounds()
			s.queue(t, x.Nodes[3].Ready["tcp.default"], *queuesMessages)
			fmt.Printf("| %s | %.2f s | %.2f s |\n", s.name, empty, rounds())
			expectQueued(t, x.Nodes[3], *queuesMessages)
		})
	}
}

// TestAcceptance_QueuesAcrossVersions: this version and the previous one take turns with a data directory. Each finds
// the messages that the other has queued.
func TestAcceptance_QueuesAcrossVersions(t *testing.T) {
	t.Parallel()
	dir, s, queued := t.TempDir(), backlogShape{sessions: 4, topics: 2}, 0
	previous := e2etest.Binary(t, "previous-standalone/lunemq")
	for i, program := range []string{previous, "", previous, "", ""} {
		d := e2etest.StartPrepared(t, dir, runs(program), unboundedQueues...)
		if i == 0 {
			s.subscribe(t, d.Ready["tcp.default"])
		}
		s.queue(t, d.Ready["tcp.default"], 1200)
		queued += 1200
		found := 0
		for _, row := range d.Admin(t, "session", "show", "--queue_size") { // the previous version has no metric for it
			n, _ := strconv.Atoi(strings.Trim(row, "| "))
			found += n
		}
		if found != queued {
			t.Fatalf("start %d: %d messages are queued, want %d", i, found, queued)
		}
		if i%2 == 0 {
			d.Kill()
		} else {
			d.Stop()
		}
	}
}
