package bridge_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
)

// TestBridge_RetriesWithinItsShare: the messages that a bridge has set aside do not get a second share of a work queue.
func TestBridge_RetriesWithinItsShare(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	p := newPlugin(t, remote.Addr, "topic.1=jobs in 1")
	local := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p, workqueue.Plugin()},
		Set: []string{"plugins.bridge=on", "queue.q.topic=jobs", "queue.q.max_bytes=100000"}})
	p.wait("up", isUp)
	const n = 120
	send(t, remote, series("jobs", 1001, 1000+n)...)
	jobs, inbox := local.Node.Spool("queue.q"), local.Node.Spool("bridge.br.incoming")
	p.wait("a refused retry", func(r bridge.Row) bool {
		return r.In1 == n && r.Errors > 0 && jobs.Stats().Entries+inbox.Stats().Entries == n
	})
	own, _ := local.Connect(packet.Connect{ClientID: "own", CleanStart: true})
	if code := own.Publish(packet.Publish{Topic: "jobs", QoS: 1, Payload: make([]byte, 5000)}); code.IsError() {
		t.Errorf("another user gets %s, with %d bytes in the queue", code, jobs.Stats().Bytes)
	}
}
