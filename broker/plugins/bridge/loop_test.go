package bridge

import (
	"strconv"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestEchoes_Limit(t *testing.T) {
	var e echoes
	now := time.Unix(1, 0)
	for i := range 5 * echoStep {
		e.sent(strconv.Itoa(i), nil, now, func() int { return 1 })
	}
	for i := range 5 * echoStep {
		if got := e.returned(strconv.Itoa(i), nil, now); got != (i >= 3*echoStep) {
			t.Fatalf("message %d is remembered: %v", i, got)
		}
	}
}

// TestIDAnswer_Limit: each incoming message gets a copy of the remote broker's ID.
func TestIDAnswer_Limit(t *testing.T) {
	b := &bridge{set: &Bridges{brokerID: "own"}}
	if !b.handleIDAnswer(&packet.Publish{Topic: idQueryPrefix + "own", Payload: make([]byte, 60_000)}) || len(*b.peer.Load()) != maxBrokerID {
		t.Errorf("the ID is not cut to %d bytes", maxBrokerID)
	}
}
