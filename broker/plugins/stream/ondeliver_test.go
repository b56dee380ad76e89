package stream

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// enlarger replaces each payload by 100 kB, and counts its calls.
type enlarger struct{ calls *atomic.Int32 }

func (e enlarger) OnDeliver(context.Context, *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	e.calls.Add(1)
	return hook.Accept, &hook.DeliverResult{Payload: new(make([]byte, 100_000))}
}

// TestEnlargedPage: what on_deliver returns is not reserved with the page, so it is asked only as fast as the client takes the results.
func TestEnlargedPage(t *testing.T) {
	const messages = 50
	var calls atomic.Int32
	b := start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Hooks("enlarger", enlarger{&calls})}, Set: []string{"plugins.enlarger=on"}})
	publisher := connect(b, "publisher")
	for i := range messages {
		publish(t, publisher, fmt.Sprintf("a/%d=x", i))
	}
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, ReceiveMaximum: 2})
	subscribe(c, "$stream/s@earliest")
	for i := range int32(messages) {
		if m := c.Take(); m.Topic != fmt.Sprint("a/", i) || len(m.Payload) != 100_000 {
			t.Fatalf("message %d is %s with %d bytes", i, m.Topic, len(m.Payload))
		}
		if n := calls.Load(); n > i+4 {
			t.Fatalf("%d calls after %d messages", n, i+1)
		}
	}
}
