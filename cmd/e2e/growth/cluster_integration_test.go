//go:build integration

package growth

import (
	"crypto/rand"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	realNodes      = flag.String("growth.nodes", "3,5,9", "sizes of the clusters of processes")
	simulatedNodes = flag.String("growth.simulated", "3,9,25,50", "sizes of the simulated clusters")
)

// TestGrowth_nodes measures clusters of processes with the default settings: embedded etcd and three replicas.
func TestGrowth_nodes(t *testing.T) {
	compare(t, *realNodes, func(t *testing.T, n int) []float64 {
		x := e2etest.NewCluster(t)
		x.Replicas = 0
		startCluster(x, n)
		x.AwaitReplicated()
		return measure(&site{t: t, nodes: n, traffic: 1000,
			dial: func(i int) net.Conn { return x.Dial(i + 1) },
			cpu: func() (sum time.Duration) {
				for _, d := range x.Nodes[1 : n+1] {
					sum += cpuTime(t, d.Cmd.Process.Pid)
				}
				return sum
			},
			state: func(i int) (sent float64, hash uint64) {
				metric := scrape(t, x.Nodes[i+1])
				return metric("cluster_bytes_sent"), uint64(metric("cluster_table_hash"))
			}})
	})
}

// TestGrowth_simulation measures clusters in one process, on simulated time. They have leases and shared records, but
// no etcd, Raft, disks or sockets. The CPU time includes that of the clients and of the simulated network.
func TestGrowth_simulation(t *testing.T) {
	compare(t, *simulatedNodes, func(t *testing.T, n int) (results []float64) {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, n, clustertest.Options{Log: slog.New(slog.DiscardHandler),
				Failover: 15 * time.Second, FailoverAfter: 5 * time.Second})
			results = measure(&site{t: t, nodes: n, traffic: 10000 / n,
				dial: func(i int) net.Conn { return x.Node(i + 1).Dial() },
				cpu:  func() time.Duration { return cpuTime(t, os.Getpid()) },
				state: func(i int) (sent float64, hash uint64) {
					for _, peer := range x.Node(i + 1).Cluster.Rows() {
						sent += float64(peer.BytesSent)
					}
					return sent, x.Node(i + 1).Cluster.Hash()
				}})
		})
		return results
	})
}

// rows name the results of measure. Each node has to learn of each subscription, retained message and client, so
// their cost is divided by the number of nodes. Growth is linear if these rows are flat, and the idle cost is at most
// proportional to the number of nodes.
var rows = []string{
	"Idle: CPU of a node, ms/s", "Idle: bytes that a node sends per second",
	"Message: CPU of all nodes, µs", "Message: bytes between nodes",
	"Subscription: CPU of each node, µs", "Subscription: bytes for each other node",
	"Retained message: CPU of each node, µs", "Retained message: bytes for each other node",
	"New client: CPU of each node, µs", "New client: bytes for each other node",
}

// compare prints a table with a column for each size of a cluster.
func compare(t *testing.T, sizes string, run func(t *testing.T, nodes int) []float64) {
	head, rule, cells := "| Nodes |", "|---|", make([]string, len(rows))
	for _, n := range numbers(t, sizes) {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			for i, v := range run(t, n) {
				if v < 100 {
					cells[i] += fmt.Sprintf(" %.1f |", v)
				} else {
					cells[i] += fmt.Sprintf(" %.0f |", v)
				}
			}
			head, rule = head+fmt.Sprintf(" %d |", n), rule+"--:|"
		})
	}
	fmt.Printf("%s\n%s\n", head, rule)
	for i, name := range rows {
		fmt.Printf("| %s |%s\n", name, cells[i])
	}
}

// site is a cluster under measurement. Its nodes are numbered from 0.
type site struct {
	t       *testing.T
	nodes   int
	traffic int // messages that each node's publisher sends
	dial    func(node int) net.Conn
	cpu     func() time.Duration // of all nodes
	// state returns the bytes that a node has sent to other nodes, and the hash of its gossip table.
	state func(node int) (sent float64, hash uint64)
}

// usage is what all nodes have used together.
type usage struct{ seconds, micros, bytes float64 }

// measure returns a result for each of rows.
func measure(s *site) []float64 {
	n := float64(s.nodes)
	<-time.After(2 * time.Second) // for the work of the start
	idle := s.used(func() { <-time.After(9 * time.Second) })
	results := []float64{idle.micros / 1000 / idle.seconds / n, idle.bytes / idle.seconds / n}
	for i, prepare := range []func() (run func(), count int){s.messages, s.subscriptions, s.retained, s.clients} {
		run, count := prepare()
		u := s.used(run)
		micros := (u.micros - idle.micros*u.seconds/idle.seconds) / float64(count)
		bytes := (u.bytes - idle.bytes*u.seconds/idle.seconds) / float64(count)
		if i > 0 { // a message involves two nodes, the rest all
			micros, bytes = micros/n, bytes/(n-1)
		}
		results = append(results, micros, bytes)
	}
	return results
}

// used returns what the nodes use for f, until their gossip tables are equal again.
func (s *site) used(f func()) usage {
	before := s.settle()
	began, cpu := time.Now(), s.cpu() // without the CPU time for reading metrics
	f()
	after := s.settle()
	return usage{after.at.Sub(began).Seconds(), float64((after.cpu - cpu).Microseconds()), after.sent - before.sent}
}

// reading has the counters of all nodes at one time.
type reading struct {
	at   time.Time
	cpu  time.Duration
	sent float64
}

// settle returns a reading once all gossip tables are equal.
func (s *site) settle() reading {
	for range 120 {
		<-time.After(snapshotAge)
		r, hashes := reading{at: time.Now(), cpu: s.cpu()}, map[uint64]bool{}
		for i := range s.nodes {
			sent, hash := s.state(i)
			r.sent, hashes[hash] = r.sent+sent, true
		}
		if len(hashes) == 1 {
			return r
		}
	}
	s.t.Fatal("the gossip tables of the nodes still differ after two minutes")
	return reading{}
}

// connect connects a client to a node, which is counted modulo the size of the cluster.
func (s *site) connect(node int, id string, persistent bool) *brokertest.Client {
	c, p := brokertest.NewClient(s.t, s.dial(node%s.nodes), mqtt.V5), packet.Connect{Version: mqtt.V5, ClientID: id}
	if persistent {
		p.HasSessionExpiry, p.SessionExpiry = true, 3600
	}
	if ack := c.Connect(p); ack == nil || ack.Code.IsError() {
		s.t.Fatalf("%s is refused: %+v", id, ack)
	}
	return c
}

func (s *site) subscribe(c *brokertest.Client, filters ...string) {
	for _, code := range c.Subscribe(mqtt.AtLeastOnce, filters...) {
		if code.IsError() {
			s.t.Fatalf("a subscription is refused: %v", code)
		}
	}
}

// messages has a publisher at each node send 500 QoS 1 messages a second to the subscribers of the other nodes in turn.
func (s *site) messages() (run func(), count int) {
	var publishers, subscribers []*brokertest.Client
	for i := range s.nodes {
		publishers = append(publishers, s.connect(i, fmt.Sprint("publisher-", i), false))
		subscribers = append(subscribers, s.connect(i, fmt.Sprint("subscriber-", i), false))
		s.subscribe(subscribers[i], fmt.Sprintf("to/%d/#", i))
	}
	return func() {
		var all sync.WaitGroup
		for i := range s.nodes {
			all.Go(func() {
				tick := time.NewTicker(2 * time.Millisecond)
				defer tick.Stop()
				for k := range s.traffic {
					<-tick.C
					to := (i + 1 + k%(s.nodes-1)) % s.nodes
					publishers[i].Publish(packet.Publish{Topic: fmt.Sprintf("to/%d/%s", to, deviceTopic(k)), QoS: 1, Payload: payload(256)})
				}
			})
			all.Go(func() {
				for range s.traffic { // each turn of the publishers has one message for each subscriber
					subscribers[i].Send(client.Answer(brokertest.Next[*packet.Publish](subscribers[i])))
				}
			})
		}
		all.Wait()
	}, s.nodes * s.traffic
}

// inBatches has a persistent session at each node call f in turn, for batches of 200 numbers.
func (s *site) inBatches(name string, f func(c *brokertest.Client, first, end int)) (run func(), count int) {
	const total, batch = 10000, 200
	var clients []*brokertest.Client
	for i := range s.nodes {
		clients = append(clients, s.connect(i, fmt.Sprint(name, "-", i), true))
	}
	return func() {
		for i := range total / batch {
			f(clients[i%s.nodes], i*batch, (i+1)*batch)
		}
	}, total
}

// subscriptions has persistent sessions subscribe to new filters.
func (s *site) subscriptions() (run func(), count int) {
	return s.inBatches("gateway", func(c *brokertest.Client, first, end int) {
		var filters []string
		for i := first; i < end; i++ {
			filters = append(filters, "gateway/"+deviceTopic(i))
		}
		s.subscribe(c, filters...)
	})
}

// retained publishes retained messages to new topics.
func (s *site) retained() (run func(), count int) {
	return s.inBatches("reporter", func(c *brokertest.Client, first, end int) {
		var batch []packet.Packet
		for i := first; i < end; i++ {
			batch = append(batch, &packet.Publish{Topic: deviceTopic(i), QoS: 1, PacketID: uint16(1 + i - first), Retain: true, Payload: payload(retainedSize)})
		}
		c.Send(batch...)
		for range batch {
			if ack := brokertest.Next[*packet.Puback](c); ack.Code.IsError() {
				s.t.Fatalf("a retained message is refused: %v", ack.Code)
			}
		}
	})
}

// clients has one client after the other create a persistent session, subscribe and disconnect. So no two of them share
// a commit or a frame of gossip.
func (s *site) clients() (run func(), count int) {
	const total = 200
	return func() {
		for i := range total {
			c := s.connect(i, deviceID(i), true)
			s.subscribe(c, "command/"+deviceTopic(i))
			c.Send(&packet.Disconnect{})
			c.Close()
		}
	}, total
}

// retainedSize is the payload size of retained messages, in bytes.
const retainedSize = 128

func deviceID(i int) string { return fmt.Sprintf("device-%08d", i) }

// deviceTopic returns a topic name of 32 to 40 bytes. The names are in the order of their numbers.
func deviceTopic(i int) string {
	return fmt.Sprintf("fleet/%04d/%s/%s", i/10000, deviceID(i), "state"+strings.Repeat("s", i%9))
}

// payload returns bytes that do not compress.
func payload(size int) []byte {
	p := make([]byte, size)
	_, _ = rand.Read(p)
	return p
}
