//go:build integration

package cluster

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// balancer is a load balancer between one client of another project and the nodes. It chooses the
// node, and records the packets.
type balancer struct {
	x      *e2etest.Cluster
	client string
	door   net.Listener

	mu         sync.Mutex
	node       int // for the next connection
	address    string
	pair       [2]net.Conn
	open       int // the node that has sent a CONNACK on the present connection, 0 = none
	dialed     int // the node of the last connection
	unanswered int // message that the client has not been told about, 0 = none
}

// startBalancer opens the way for a client.
func startBalancer(x *e2etest.Cluster, client string, node int) *balancer {
	x.T.Helper()
	door, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		x.T.Fatal(err)
	}
	b := &balancer{x: x, client: client, door: door}
	b.move(node)
	x.T.Cleanup(func() {
		_ = door.Close()
		b.cut()
	})
	go func() {
		for {
			nc, err := door.Accept()
			if err != nil {
				return
			}
			b.serve(nc)
		}
	}()
	return b
}

func (b *balancer) port() string {
	_, port, _ := net.SplitHostPort(b.door.Addr().String())
	return port
}

// move ends the connection; the client's next one is to a node.
func (b *balancer) move(node int) {
	b.mu.Lock()
	b.node, b.address, b.open = node, b.x.Nodes[node].Ready["tcp.default"], 0
	b.mu.Unlock()
	b.cut()
}

func (b *balancer) cut() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, nc := range b.pair {
		if nc != nil {
			_ = nc.Close()
		}
	}
}

// arrived reports whether the client is connected to the node that it was moved to.
func (b *balancer) arrived() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open == b.node
}

// serve connects a client until the connection ends.
func (b *balancer) serve(client net.Conn) {
	defer func() { _ = client.Close() }()
	b.mu.Lock()
	node := b.node
	server, err := net.Dial("tcp", b.address)
	if err != nil { // the client tries again
		b.mu.Unlock()
		return
	}
	b.pair = [2]net.Conn{client, server}
	b.dialed = node
	b.x.Seen.Add(history.Event{Kind: history.Asked, Client: b.client, Node: node})
	b.mu.Unlock()
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	var connack [4]byte // type, length, flags, code
	if _, err := io.ReadFull(server, connack[:]); err == nil {
		b.mu.Lock()
		if connack[3] != 0 {
			b.x.T.Errorf("%s: CONNACK % x from node %d", b.client, connack, node)
		}
		b.x.Seen.Add(history.Event{Kind: history.Opened, Client: b.client, Node: node, Present: connack[2] == 1})
		if b.unanswered != 0 { // perhaps it was sent on the connection before
			b.x.Seen.Add(history.Event{Kind: history.Repeated, Client: b.client, Message: b.unanswered, Node: node})
		}
		if b.pair[1] == server && b.node == node {
			b.open = node
		}
		b.mu.Unlock()
		_, _ = client.Write(connack[:])
		_, _ = io.Copy(client, server)
	}
	_ = server.Close()
}

// paho starts the Eclipse client for Python, see testdata/roamer.py.
func (b *balancer) paho(version, topic string, q mqtt.QoS) (tell io.Writer, lines <-chan string) {
	t := b.x.T
	t.Helper()
	cmd := exec.Command("/usr/bin/python3", filepath.Join("testdata", "roamer.py"), b.client, b.port(), version, fmt.Sprint(q), topic)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out := e2etest.StartOutput(t, cmd)
	said := make(chan string, 100)
	go func() {
		defer close(said)
		for s := bufio.NewScanner(out); s.Scan(); {
			said <- s.Text()
		}
	}()
	if l := e2etest.NextLine(t, said); l != "subscribed" {
		t.Fatalf("%s says %q", b.client, l)
	}
	return in, said
}

// hears reads the lines in which a client reports received messages and acknowledgements.
func (b *balancer) hears(lines <-chan string, acked chan<- struct{}) {
	for l := range lines {
		var q mqtt.QoS
		var n int
		b.mu.Lock()
		node := b.node
		if _, err := fmt.Sscanf(l, "got %d %d", &q, &n); err == nil {
			b.x.Seen.Got(b.client, node, n, q)
		} else if _, err := fmt.Sscanf(l, "acked %d", &n); err == nil {
			b.x.Seen.Ack(b.client, node, n)
			b.unanswered = 0
			acked <- struct{}{}
		} else if !b.x.T.Failed() {
			b.x.T.Errorf("%s says %q", b.client, l)
		}
		b.mu.Unlock()
	}
	if b.x.T.Context().Err() == nil {
		b.x.T.Errorf("%s has ended", b.client)
	}
}

// publishes has a client publish one message after another until stop is closed.
func (b *balancer) publishes(topic string, tell io.Writer, acked <-chan struct{}, stop <-chan struct{}) {
	b.x.Seen.Begin(topic)
	for {
		b.mu.Lock()
		n := int(b.x.Seen.Messages.Add(1))
		b.unanswered = n
		b.x.Seen.Add(history.Event{Kind: history.Sent, Client: b.client, Message: n, Topic: topic, QoS: mqtt.ExactlyOnce, Node: b.dialed})
		b.mu.Unlock()
		if _, err := fmt.Fprintln(tell, n); err != nil {
			b.x.T.Errorf("%s: %v", b.client, err)
			return
		}
		select {
		case <-acked:
		case <-b.x.T.Context().Done():
			return
		}
		select {
		case <-stop:
			return
		default:
		}
	}
}

// TestIntegration_ClusterThirdParty: a load balancer moves clients of other projects, with persistent
// sessions, between nodes, while one node is killed and another is paused. They receive every
// acknowledged message, those of QoS 2 once. The clients of the missing node wait for it.
func TestIntegration_ClusterThirdParty(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	o := &thirdPartyClients{x: x}
	o.mosquitto("mqttv311")
	o.mosquitto("mqttv5")
	for _, v := range []string{"3.1.1", "5"} {
		b := o.add("paho-"+v, 2)
		_, lines := b.paho(v, "", 2)
		go b.hears(lines, nil)
	}
	b := o.add("paho-publisher", 1)
	tell, lines := b.paho("5", "load/paho", 1)
	stop, acked := make(chan struct{}), make(chan struct{}, 1)
	go b.hears(lines, acked)
	x.AwaitConverged()
	var publishing sync.WaitGroup
	publishing.Go(func() { b.publishes("load/paho", tell, acked, stop) })
	l := x.Publish(mqtt.ExactlyOnce, 1, 2)
	o.move(l, 3, 3)
	o.move(l, 2, 1)
	x.Kill(3)
	l.More(200)
	x.Start(3)
	x.AwaitConverged()
	o.move(l, 0, 2)
	o.move(l, 2, 1)
	x.Freeze(func() { l.More(200) })
	x.AwaitConverged()
	o.move(l, 3, 3)
	close(stop)
	publishing.Wait()
	longest := l.End()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged while %d clients moved %d times; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), len(o.all), o.moves, longest, took)
	for _, b := range o.all {
		x.Until(b.client+" has one session", func() bool { return len(x.Sessions(b.client)) == 1 })
	}
}

// thirdPartyClients are clients of other projects, each with a balancer.
type thirdPartyClients struct {
	x     *e2etest.Cluster
	all   []*balancer
	qos   []mqtt.QoS
	moves int
}

// add opens the way for one that subscribes with a quality of service.
func (o *thirdPartyClients) add(name string, q mqtt.QoS) *balancer {
	b := startBalancer(o.x, name, 1+len(o.all)%3)
	o.all, o.qos = append(o.all, b), append(o.qos, q)
	o.x.Seen.Reads(name)
	return b
}

// mosquitto adds a mosquitto_sub. Its library keeps each message of QoS 2 that is repeated
// on a new connection a second time, and later takes it for another one: so it has QoS 1.
func (o *thirdPartyClients) mosquitto(version string) {
	b := o.add("mosquitto-"+version, 1)
	args := []string{"-i", b.client, "-c", "-V", version, "-q", "1", "-t", "load/+", "-F", "got %q %p"}
	if version == "mqttv5" {
		args = append(args, "-x", "3600")
	}
	go b.hears(e2etest.MosquittoSub(o.x.T, b.port(), args...), nil)
}

// move redistributes the clients: those with QoS 2 over the first nodes, of which there are
// as many as twice says, 0 = they stay where they are; the others over as many as once
// says, 1 = all to node 3. One moves after the other, and then messages pass.
func (o *thirdPartyClients) move(l *e2etest.Load, twice, once int) {
	o.x.T.Helper()
	o.moves++
	for i, b := range o.all {
		node, turn := b.node, i+o.moves
		switch {
		case o.qos[i] == mqtt.ExactlyOnce && twice > 0:
			node = 1 + turn%twice
		case o.qos[i] == mqtt.ExactlyOnce:
		case once == 1:
			node = 3
		default:
			node = 1 + turn%once
		}
		if node != b.node {
			b.move(node)
			o.x.Until(b.client+" is connected", b.arrived)
		}
	}
	l.More(200)
}
