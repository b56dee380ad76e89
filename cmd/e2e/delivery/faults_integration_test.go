//go:build integration

package delivery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// destination is a running server to which the cluster delivers the topics load/+. The payload of a message is its number.
type destination struct {
	name        string
	settings    []string // of every node
	exactlyOnce bool     // otherwise at least once
	stop, start func()   // what the server has confirmed survives
	received    func() []int
	// plant, unless it is nil, deletes one message at the server and repeats another, to test the check itself.
	plant func(lost, repeated int)
}

// destinations start the servers of TestAcceptance_NothingIsLost.
var destinations = []func(*testing.T) destination{postgresSink, mosquittoBridge}

// TestAcceptance_NothingIsLost: three nodes under load deliver every acknowledged message, while the destinations
// restart and machines are lost with their disks.
func TestAcceptance_NothingIsLost(t *testing.T) {
	t.Parallel()
	x := e2etest.NewCluster(t)
	x.Replicas = 0
	var all []destination
	for _, start := range destinations {
		all = append(all, start(t))
		x.Set = append(x.Set, all[len(all)-1].settings...)
	}
	each := func(f func(d destination)) {
		for _, d := range all {
			f(d)
		}
	}
	l := newLoad(x)
	start := func(nodes ...int) {
		x.Start(nodes...)
		x.AwaitConverged()
		x.AwaitReplicated()
		l.start(nodes...)
	}
	start(1, 2, 3)
	l.more(1, 2, 3)

	t.Log("the destinations restart")
	each(func(d destination) { d.stop() })
	l.more(1, 2, 3)
	each(func(d destination) { d.start() })
	l.check(all)

	t.Log("a machine is lost with a backlog; it is delivered while the machine is still away")
	each(func(d destination) { d.stop() })
	l.more(1, 2, 3)
	x.Fail(3, "killed with its disk")
	l.more(1, 2)
	each(func(d destination) { d.start() })
	l.check(all)
	if out, err := x.Admin(1, "sink", "show"); err != nil || !strings.Contains(out, x.Name(3)) {
		t.Errorf("sink show lacks the node that has failed over: %v\n%s", err, out)
	}
	start(3)

	t.Log("a machine is lost while it delivers")
	l.more(1, 2, 3)
	x.Fail(1, "killed with its disk")
	l.more(2, 3)
	start(1)
	l.more(1, 2, 3)

	l.end()
	x.Until("the spools are empty", func() bool {
		out, err := x.Admin(2, "--json", "spool", "show")
		compact := strings.Join(strings.Fields(out), "")
		return err == nil && strings.Count(compact, `"entries":0`) == strings.Count(compact, `"entries":`) && strings.Contains(compact, `"entries":`)
	})
	l.check(all)
	t.Logf("%d messages were published and %d acknowledged", l.sent, len(l.acknowledged))

	each(func(d destination) {
		if d.plant != nil {
			d.plant(l.acknowledged[0], l.acknowledged[1])
			want := []string{fmt.Sprintf("1 lost: [%d]", l.acknowledged[0]), fmt.Sprintf("1 repeated: [%d]", l.acknowledged[1])}
			if got := violations(l.sent, l.acknowledged, d.received(), true); !slices.Equal(got, want) {
				t.Errorf("%s: the check finds %q, want the planted %q", d.name, got, want)
			}
		}
	})
}

// load has a publisher of QoS 1 for each node. No message is published twice, so a repeat is the cluster's doing.
type load struct {
	x          *e2etest.Cluster
	ctx        context.Context
	cancel     func()
	publishers sync.WaitGroup

	mu           sync.Mutex
	addresses    map[int]string // of each node's listener
	sent         int
	acknowledged []int
	byNode       map[int]int // number of acknowledgements
}

func newLoad(x *e2etest.Cluster) *load {
	l := &load{x: x, addresses: map[int]string{}, byNode: map[int]int{}}
	l.ctx, l.cancel = context.WithCancel(x.T.Context())
	x.T.Cleanup(l.end)
	return l
}

// start publishes to nodes that have been started. A publisher reconnects until the load ends.
func (l *load) start(nodes ...int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, node := range nodes {
		if l.addresses[node] == "" {
			l.publishers.Go(func() {
				for i := 0; l.ctx.Err() == nil; i++ {
					_ = l.publish(node, fmt.Sprint("publisher-", node, "-", i))
					<-time.After(50 * time.Millisecond)
				}
			})
		}
		l.addresses[node] = l.x.Nodes[node].Ready["tcp.default"]
	}
}

func (l *load) publish(node int, id string) error {
	const window = 20
	l.mu.Lock()
	address := l.addresses[node]
	l.mu.Unlock()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer nc.Close()
	c := client.New(nc, mqtt.V5)
	c.Timeout = 20 * time.Second
	if ack, err := c.Connect(&packet.Connect{ClientID: id, CleanStart: true}); err != nil || ack.Code.IsError() {
		return errors.Join(err, errors.New("not connected"))
	}
	for ; l.ctx.Err() == nil; <-time.After(10 * time.Millisecond) {
		l.mu.Lock()
		before := l.sent
		l.sent += window
		l.mu.Unlock()
		var batch []packet.Packet
		for i := 1; i <= window; i++ {
			batch = append(batch, &packet.Publish{Topic: fmt.Sprint("load/", node), QoS: 1, PacketID: uint16(i), Payload: []byte(strconv.Itoa(before + i))})
		}
		if err := c.Send(batch...); err != nil {
			return err
		}
		for range window {
			p, err := c.Receive()
			ack, ok := p.(*packet.Puback)
			if !ok {
				return errors.Join(err, errors.New("no PUBACK"))
			}
			if !ack.Code.IsError() {
				l.mu.Lock()
				l.acknowledged = append(l.acknowledged, before+int(ack.PacketID))
				l.byNode[node]++
				l.mu.Unlock()
			}
		}
	}
	return nil
}

// more waits until each of the nodes has acknowledged 500 more messages.
func (l *load) more(nodes ...int) {
	l.x.T.Helper()
	count := func(node int) int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.byNode[node]
	}
	want := map[int]int{}
	for _, node := range nodes {
		want[node] = count(node) + 500
	}
	l.x.Until(fmt.Sprint("acknowledgements of the nodes ", nodes), func() bool {
		return !slices.ContainsFunc(nodes, func(node int) bool { return count(node) < want[node] })
	})
}

func (l *load) end() {
	l.cancel()
	l.publishers.Wait()
}

// check waits until the destinations have the messages that are acknowledged now.
func (l *load) check(all []destination) {
	t := l.x.T
	t.Helper()
	l.mu.Lock()
	acknowledged := slices.Clone(l.acknowledged)
	l.mu.Unlock()
	for _, d := range all {
		for late := time.Now().Add(time.Minute); ; <-time.After(200 * time.Millisecond) {
			received := d.received()
			l.mu.Lock()
			sent := l.sent
			l.mu.Unlock()
			bad := violations(sent, acknowledged, received, d.exactlyOnce)
			if len(bad) == 0 {
				break
			}
			if time.Now().After(late) {
				out, _ := l.x.Admin(2, "spool", "show")
				t.Fatalf("%s: of %d acknowledged messages: %q\n%s\n%s", d.name, len(acknowledged), bad, out, l.x.Nodes[2].Log)
			}
		}
	}
}
