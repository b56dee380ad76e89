//go:build integration

package cluster

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var benchBacklog = flag.Int("bench-backlog", 300000, "messages that wait for the client of TestBenchBacklog")

// roamer is a client with a persistent session. Each of its messages begins with a sequence number.
type roamer struct {
	t    *testing.T
	x    *e2etest.Cluster
	id   int
	conn *client.Conn
	next uint32          // sequence number of the next message
	held map[uint16]bool // packet identifiers of QoS 2 that are not released
}

// newRoamer creates a session on node 1, and queues messages of 256 random bytes for it.
func newRoamer(t *testing.T, x *e2etest.Cluster, id, backlog int, q mqtt.QoS) *roamer {
	r := &roamer{t: t, x: x, id: id, held: map[uint16]bool{}}
	topic := fmt.Sprint("backlog/", id)
	r.connect(1)
	r.check(r.conn.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: topic, QoS: q}}}))
	_, err := r.conn.Receive()
	r.check(err)
	_ = r.conn.Close()
	pub, _ := x.Connect(1, packet.Connect{ClientID: "pub", CleanStart: true})
	defer pub.Close()
	random := rand.NewChaCha8([32]byte{})
	for sent := 0; sent < backlog; {
		var batch []packet.Packet
		for ; len(batch) < 500 && sent < backlog; sent++ {
			payload := make([]byte, 256)
			_, _ = random.Read(payload)
			binary.BigEndian.PutUint32(payload, uint32(sent))
			batch = append(batch, &packet.Publish{Topic: topic, QoS: q, PacketID: uint16(len(batch) + 1), Payload: payload})
		}
		pub.Send(batch...)
		for open := len(batch); open > 0; {
			p, err := pub.Receive()
			r.check(err)
			if answer := client.Answer(p); answer != nil {
				pub.Send(answer)
			} else {
				open--
			}
		}
	}
	x.AwaitConverged()
	return r
}

func (r *roamer) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("client %d, before message %d: %v", r.id, r.next, err)
	}
}

// connect moves the client to a node, and returns the time until CONNACK.
func (r *roamer) connect(node int) time.Duration {
	r.t.Helper()
	resumes := r.conn != nil
	if resumes {
		_ = r.conn.Close()
	}
	began := time.Now()
	c, ack, err := dialPersistent(r.t.Context(), r.x.Nodes[node].Ready["tcp.default"], r.id)
	r.check(err)
	if r.conn = c; ack.SessionPresent != resumes {
		r.t.Fatalf("session present is %v on node %d", ack.SessionPresent, node)
	}
	return time.Since(began)
}

// read receives the messages before a sequence number. They must be in order, and only those of QoS 1 may be repeated.
func (r *roamer) read(before int) {
	r.t.Helper()
	for int(r.next) < before {
		p, err := r.conn.Receive()
		r.check(err)
		switch p := p.(type) {
		case *packet.Pubrel:
			delete(r.held, p.PacketID)
		case *packet.Publish:
			switch n := binary.BigEndian.Uint32(p.Payload); {
			case r.held[p.PacketID], p.QoS == mqtt.AtLeastOnce && n < r.next:
			case n != r.next:
				r.t.Fatalf("got message %d, want %d", n, r.next)
			default:
				r.next++
				r.held[p.PacketID] = p.QoS == mqtt.ExactlyOnce
			}
		}
		if answer := client.Answer(p); answer != nil {
			r.check(r.conn.Send(answer))
		}
	}
}

// TestAcceptance_BacklogInTransit: a client with a backlog changes nodes twice, and then the machine that had the backlog
// first is killed. Each message arrives once and in order.
func TestAcceptance_BacklogInTransit(t *testing.T) {
	t.Parallel() // it mostly waits
	const backlog = 10000
	x := e2etest.StartReplicated(t)
	r := newRoamer(t, x, 1, backlog, mqtt.ExactlyOnce)
	x.AwaitReplicated()
	r.connect(2)
	r.read(1)
	r.connect(3)
	x.Kill(1)
	r.read(backlog)
}

// TestBenchBacklog prints how long a client waits for CONNACK from another node, without and with a backlog. It changes
// nodes a second time while the backlog is in transit. `make bench-backlog` runs it.
func TestBenchBacklog(t *testing.T) {
	x := e2etest.StartReplicated(t)
	type result struct{ connack, first, again, all, memory float64 }
	ms := func(d time.Duration) float64 { return d.Seconds() * 1000 }
	backlogs, results := []int{0, *benchBacklog}, [2][]result{}
	for round := range *benchRounds {
		for i, backlog := range backlogs {
			r := newRoamer(t, x, 2*round+i, backlog, mqtt.AtLeastOnce)
			x.AwaitReplicated()
			<-time.After(2 * time.Second) // for compactions
			growth := watchMemory(x)
			var m result
			began := time.Now()
			m.connack = ms(r.connect(2))
			r.read(min(1, backlog))
			m.first = ms(time.Since(began))
			m.again = ms(r.connect(3))
			r.read(backlog)
			m.all, m.memory = ms(time.Since(began)), growth()
			_ = r.conn.Close()
			results[i] = append(results[i], m)
		}
	}
	fmt.Println("| waiting messages | CONNACK, ms | first message, ms | CONNACK from a third node, ms | last message, ms | most memory added on a node, MB |\n|--:|--:|--:|--:|--:|--:|")
	for i, list := range results {
		fmt.Printf("| %d | %.1f | %.1f | %.1f | %.0f | %.0f |\n", backlogs[i], median(list, func(m result) float64 { return m.connack }),
			median(list, func(m result) float64 { return m.first }), median(list, func(m result) float64 { return m.again }),
			median(list, func(m result) float64 { return m.all }), median(list, func(m result) float64 { return m.memory }))
	}
}

// watchMemory samples the anonymous resident memory of the nodes. The result ends that, and returns the largest growth of
// a node in MB.
func watchMemory(x *e2etest.Cluster) (growth func() float64) {
	sample := func() (kB [3]float64) {
		for i := range kB {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", x.Nodes[i+1].Cmd.Process.Pid))
			_, rest, _ := strings.Cut(string(status), "RssAnon:")
			_, _ = fmt.Sscan(rest, &kB[i])
		}
		return kB
	}
	before, result := sample(), make(chan float64)
	go func() {
		for most := 0.0; ; {
			for i, kB := range sample() {
				most = max(most, (kB-before[i])/1000)
			}
			select {
			case result <- most:
				return
			case <-x.T.Context().Done():
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	return func() float64 { return <-result }
}
