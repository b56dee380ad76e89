package mqtt

import (
	"math"
	"testing"
	"time"
)

func TestMessage_ExpiryInterval(t *testing.T) {
	published := time.Unix(1e9, 0)
	for _, c := range []struct {
		interval, want uint32
		waited         time.Duration
	}{
		{60, 60, 0},
		{60, 50, 10 * time.Second},
		{60, 1, time.Minute - time.Millisecond},
		{60, 60, -time.Millisecond}, // the subscriber has read the clock before the publisher
		{math.MaxUint32, math.MaxUint32, -time.Hour},
	} {
		m := Message{Expires: published.Add(time.Duration(c.interval) * time.Second)}
		if got := m.ExpiryInterval(published.Add(c.waited)); got != c.want {
			t.Errorf("%d s after %v: got %d, want %d", c.interval, c.waited, got, c.want)
		}
	}
}

func TestMessage_OrdinaryNamesAreFree(t *testing.T) {
	const id = "0b0e7c5e-54c1-4f0b-9d3c-6a1f6f1e2a77"
	m := Message{Mountpoint: "acme", Topic: "t", Publisher: SessionKey{"acme", id}, Owner: Identity{"acme", "users", id, 1}.Principal(),
		Permit: &Permit{Request: Request{Topic: "devices/" + id}, ClientID: id, Listener: "ssl.default", Certificate: id + id}}
	if got := m.Size(); got != 129 {
		t.Errorf("got %d bytes", got)
	}
}
