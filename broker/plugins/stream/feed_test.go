package stream

import (
	"runtime"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/spool"
)

// TestAnnotate_MessageKeepsNoOther: a message that stays in flight after UNSUBSCRIBE is charged with its own size only.
func TestAnnotate_MessageKeepsNoOther(t *testing.T) {
	page := make([]broker.FeedMessage, 2)
	annotate(page, []step{{entry: &spool.Entry{Message: &mqtt.Message{Payload: make([]byte, 1<<20), Properties: make([]byte, 1<<20)}}},
		{}, {entry: &spool.Entry{Message: &mqtt.Message{Payload: []byte("x")}}}})
	payload, properties, small := weak.Make(&page[0].Message.Payload[0]), weak.Make(&page[0].Message.Properties[0]), page[1].Message
	clear(page)
	runtime.GC()
	if payload.Value() != nil || properties.Value() != nil {
		t.Error("a small message keeps a large one of its page in memory")
	}
	runtime.KeepAlive(small)
}
