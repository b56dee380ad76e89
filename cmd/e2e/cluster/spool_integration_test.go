//go:build integration

package cluster

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// collector is the target of an HTTP sink for the topics below data/.
type collector struct {
	settings []string
	down     atomic.Bool

	mu     sync.Mutex
	topics map[string]int // how often each has arrived
	acked  []string
}

func newCollector(t *testing.T) *collector {
	c := &collector{topics: map[string]int{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c.down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for lines := bufio.NewScanner(r.Body); lines.Scan(); {
			var row struct{ Topic string }
			if json.Unmarshal(lines.Bytes(), &row) == nil {
				c.topics[row.Topic]++
			}
		}
	}))
	t.Cleanup(server.Close)
	c.settings = []string{"sink.web.topic=data/#", "sink.web.url=" + server.URL, "sink.web.field.topic=topic"}
	return c
}

// publish publishes count messages at a node, each to a topic of its own.
func (c *collector) publish(x *e2etest.Cluster, node int, prefix, name string, count int) {
	x.T.Helper()
	client, _ := x.Connect(node, packet.Connect{ClientID: "pub", CleanStart: true})
	defer client.Close()
	for sent := 0; sent < count; sent += 10 {
		for i := sent; i < sent+10; i++ {
			c.acked = append(c.acked, fmt.Sprintf("data/%s/%d", name, i))
			client.Send(&packet.Publish{Topic: prefix + c.acked[len(c.acked)-1], QoS: mqtt.AtLeastOnce, PacketID: uint16(i + 1)})
		}
		for range 10 {
			if ack := brokertest.Await[*packet.Puback](client); ack.Code.IsError() {
				x.T.Fatalf("node %d: %+v", node, ack)
			}
		}
	}
}

// await waits until each acknowledged message has arrived, and checks that none has arrived twice.
func (c *collector) await(x *e2etest.Cluster) {
	x.T.Helper()
	c.down.Store(false)
	x.Until("all messages have arrived", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.topics) >= len(c.acked)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, topic := range c.acked {
		if c.topics[topic] != 1 {
			x.T.Fatalf("%s has arrived %d times", topic, c.topics[topic])
		}
	}
}

// TestAcceptance_SpoolsFailOverAndMove: a machine is lost with a backlog and with delayed messages. Its node continues with
// them on another machine, and answers commands there. Back on its own machine it leaves with a backlog.
func TestAcceptance_SpoolsFailOverAndMove(t *testing.T) {
	t.Parallel() // it mostly waits
	c, x := newCollector(t), e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, c.settings
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	c.down.Store(true)
	c.publish(x, 3, "$delayed/3600/", "cancelled", 10)
	c.acked = nil
	c.publish(x, 3, "", "backlog", 500)
	c.publish(x, 3, "$delayed/3/", "delayed", 100)
	x.Fail(3, "killed with its disk")
	x.Until("the failed-over node lists its messages", func() bool {
		out, err := x.Admin(1, "delayed", "show", "topic=data/cancelled/#")
		return err == nil && strings.Count(out, x.Name(3)) == 10
	})
	if out, err := x.Admin(2, "delayed", "delete", "topic=data/cancelled/0"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	c.await(x)

	x.Start(3)
	x.AwaitConverged()
	x.AwaitReplicated()
	c.down.Store(true)
	c.publish(x, 3, "", "moved", 500)
	var leaving sync.WaitGroup
	leaving.Go(func() {
		if out, err := x.Admin(3, "cluster", "leave", "node="+x.Name(3), "--kill_sessions", "--yes"); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	c.publish(x, 1, "", "meanwhile", 500)
	leaving.Wait()
	c.await(x)
	if out, err := x.Admin(1, "delayed", "show"); err != nil || strings.Count(out, "data/cancelled/") != 9 {
		t.Errorf("%v\n%s", err, out)
	}
}
