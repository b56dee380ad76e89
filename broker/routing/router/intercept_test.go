package router

import (
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// TestInterceptor_CopiesHaveTheirIdentifiers: a burst copies its messages once, for taps, interceptors and subscribers.
// A session that migrates recognizes repeats by these identifiers.
func TestInterceptor_CopiesHaveTheirIdentifiers(t *testing.T) {
	r := New(new(metric.Broker), false, nil)
	r.Join(nil, nil, 100)
	var ids []uint64
	r.SetTaps(nil, Interceptor{Prefix: "a/", Derive: func(_ string, message func() *mqtt.Message) *mqtt.Message {
		ids = append(ids, message().ID)
		return nil
	}})
	burst := &packet.Burst{Template: &mqtt.Message{Topic: "a/b"}}
	burst.Add("a/b", []byte("1"))
	burst.Add("a/b", []byte("2"))
	if r.PublishBurst(time.Now(), burst, &Batch{}); !slices.Equal(ids, []uint64{101, 102}) {
		t.Errorf("got %v", ids)
	}
}
