package cluster_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// pass lets time of the bubble pass.
func pass(d time.Duration) { timetest.Sleep(d) }

// begin sends CONNECT, and does not wait for the answer.
func begin(t *testing.T, n *clustertest.Node, p packet.Connect) *brokertest.Client {
	t.Helper()
	p.Version = mqtt.V5
	c := brokertest.NewClient(t, n.Dial(), p.Version)
	c.Send(&p)
	return c
}

// homed returns a client identifier that has these nodes as its first homes, in this order.
func homed(nodes ...*clustertest.Node) string {
	ids := map[string]membership.Node{}
	for _, m := range nodes[0].Cluster.Members() {
		ids[m.Name] = m.ID
	}
	all, want := slices.Collect(maps.Values(ids)), make([]membership.Node, len(nodes))
	for i, n := range nodes {
		want[i] = ids[n.Name]
	}
	for i := 0; ; i++ {
		if id := fmt.Sprint("c", i); slices.Equal(ownership.Order("\x00"+id, all)[:len(want)], want) {
			return id
		}
	}
}

// converge waits until all running nodes have links and equal tables.
func converge(x *clustertest.Nodes) {
	synctest.Wait()
	x.Together()
	quiesce()
}

// quiesce waits until half a second after the nodes' periodic work, so that none is due for a while.
func quiesce() {
	synctest.Wait()
	pass(1500 * time.Millisecond)
	synctest.Wait()
}

// part cuts the links between two nodes.
func part(x *clustertest.Nodes, a, b int) {
	x.Cut(a, b)
	x.Cut(b, a)
	x.Sever(a, b)
}

// couple connects the persistent client c, which subscribes to a, and a publisher. It returns when all nodes know them.
func couple(x *clustertest.Nodes, at, from int) (c, pub *brokertest.Client) {
	c, _ = x.Node(at).Connect(durable("c"))
	c.Subscribe(mqtt.ExactlyOnce, "a")
	pub, _ = x.Node(from).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	converge(x)
	return c, pub
}

// found connects the client c to a node, and expects session present 1.
func found(t *testing.T, n *clustertest.Node) *brokertest.Client {
	t.Helper()
	c, ack := n.Connect(durable("c"))
	if !ack.SessionPresent {
		t.Error("the session was not found")
	}
	return c
}

// publish publishes x to a, and expects an acknowledgement.
func publish(t *testing.T, pub *brokertest.Client, q mqtt.QoS) {
	t.Helper()
	if code := pub.Publish(packet.Publish{Topic: "a", QoS: q, Payload: []byte("x")}); code.IsError() {
		t.Fatal(code)
	}
}

// publishEach publishes each payload to a with QoS 2, and expects acknowledgements.
func publishEach(t *testing.T, pub *brokertest.Client, payloads ...string) {
	t.Helper()
	for _, p := range payloads {
		if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, Payload: []byte(p)}); code.IsError() {
			t.Fatal(code)
		}
	}
}

// receiveAll acknowledges messages until none has come for brokertest.Patience, and returns their payloads. The
// connection must stay open.
func receiveAll(t *testing.T, c *brokertest.Client) (payloads []string) {
	t.Helper()
	for {
		p, err := c.Receive()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return payloads
		} else if err != nil {
			t.Fatalf("after %.20q: %v", payloads, err)
		}
		if m, ok := p.(*packet.Publish); ok {
			payloads = append(payloads, string(m.Payload))
		}
		if ack := client.Answer(p); ack != nil {
			c.Send(ack)
		}
	}
}

// expect checks that a client receives exactly these messages, in any order.
func expect(t *testing.T, c *brokertest.Client, want ...string) {
	t.Helper()
	if got := receiveAll(t, c); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// distinct returns the payloads in sorted order, each once.
func distinct(payloads []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(payloads)))
}

// numbers returns n payloads that count from 0.
func numbers(n int) (payloads []string) {
	for i := range n {
		payloads = append(payloads, fmt.Sprint(i))
	}
	return payloads
}

// atRest checks that the running nodes complete all migrations, and account for every message.
func atRest(t *testing.T, x *clustertest.Nodes, size int) {
	t.Helper()
	converge(x)
	for i := 1; i <= size; i++ {
		if n := x.Node(i); n.Broker != nil {
			if moving := n.Cluster.Migrating(); moving != 0 {
				t.Errorf("node %d: %d sessions are still moving", i, moving)
			}
			n.Balanced()
		}
	}
}

// trap runs a function once, before a chosen commit of a migration. That commit waits for it.
type trap struct{ armed atomic.Pointer[trigger] }

type trigger struct {
	kind   store.OpKind
	record string // the beginning of its name
	act    func()
}

// onCopy runs act when the new owner begins to copy a client's session.
func (p *trap) onCopy(id string, act func()) {
	p.armed.Store(&trigger{store.PutRetained, format.Draft + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// onPrepare runs act when the new owner has copied a client's queue, before it asks the old owner to decide.
func (p *trap) onPrepare(id string, act func()) {
	p.armed.Store(&trigger{store.DropRetained, format.Draft + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// onRelease runs act when the old owner stores its decision to give a client's session away.
func (p *trap) onRelease(id string, act func()) {
	p.armed.Store(&trigger{store.PutRetained, format.Former + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// onClaim runs act when the new owner has claimed a client's session, before it admits the client.
func (p *trap) onClaim(id string, act func()) {
	p.armed.Store(&trigger{store.DropRetained, format.NextOwnership + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// onDrain runs act when an earlier owner has found a greater ownership record, before it passes messages on.
func (p *trap) onDrain(act func()) { p.armed.Store(&trigger{store.PutRetained, format.Drain, act}) }

// disk is clustertest.Options.Disk.
func (p *trap) disk(b *store.Batch) {
	x := p.armed.Load()
	matches := func(op store.Op) bool { return op.Kind == x.kind && strings.HasPrefix(op.Message.Topic, x.record) }
	if x != nil && slices.ContainsFunc(b.Ops, matches) && p.armed.CompareAndSwap(x, nil) {
		x.act()
	}
}
