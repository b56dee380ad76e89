package retain

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestRoom: near the memory limit the user with the most messages cannot retain more, while others
// can. Replacing or deleting messages frees memory.
func TestRoom(t *testing.T) {
	s, limit := New(), int64(0)
	s.Limit(func() int64 { return limit })
	publish := func(owner uint16, topic string, size int) bool {
		m := &mqtt.Message{Topic: topic, Payload: make([]byte, size), Owner: user(owner)}
		room := s.Refuses(m) == nil
		if _, kept := s.Publish(m, func() {}, false); kept != room {
			t.Errorf("%s: room %t, kept %t", topic, room, kept)
		}
		return room
	}
	fill := func(owner uint16) (n int) {
		for publish(owner, fmt.Sprint(owner, "/", n), 1000) {
			n++
		}
		return n
	}
	if !publish(1, "first", 1_000_000) {
		t.Error("refused without a limit")
	}
	s.Delete("", "first")
	limit = 1_000_000
	if n := fill(1); n < 820 || n > 850 {
		t.Errorf("the first user has %d messages", n)
	}
	if _, kept := s.Publish(&mqtt.Message{Topic: "promised", Payload: make([]byte, 1000), Owner: user(1)}, func() {}, true); !kept {
		t.Error("a message whose publisher gets an acknowledgement is not kept")
	}
	s.Delete("", "promised")
	if !publish(1, "1/0", 1000) {
		t.Error("what takes no more is refused")
	}
	if n := fill(2); n < 60 {
		t.Errorf("the second user has %d messages", n)
	}
	if publish(1, "1/0", 2000) || s.Get("", "1/0") != nil {
		t.Error("what takes more is retained, or the old message stays")
	}
	for n := range 100 {
		s.Delete("", fmt.Sprint("1/", n))
	}
	if !publish(1, "new", 1000) {
		t.Error("refused although there is room")
	}
	if s.Bytes() > limit {
		t.Errorf("%d bytes are kept", s.Bytes())
	}
}

// TestRoom_Small: without free memory, a payload may still be replaced by one of up to smallPayload
// bytes.
func TestRoom_Small(t *testing.T) {
	s, limit := New(), int64(0)
	s.Limit(func() int64 { return limit })
	publish := func(topic string, size int) bool {
		_, kept := s.Publish(&mqtt.Message{Topic: topic, Payload: make([]byte, size), Owner: user(1)}, func() {}, false)
		return kept
	}
	publish("t", 1)
	limit = 1
	for _, x := range []struct {
		topic string
		size  int
		want  bool
	}{{"t", 2, true}, {"t", smallPayload, true}, {"t", smallPayload + 1, false}, {"t", 1, false}, {"new", 1, false}} {
		if got := publish(x.topic, x.size); got != x.want {
			t.Errorf("%d bytes at %s: kept %t, want %t", x.size, x.topic, got, x.want)
		}
	}
}

// A tenant takes its share with tiny payloads, and then lets each grow as far as is always permitted.
func TestRoom_TenantLeavesMemoryAndDisk(t *testing.T) {
	const limit = 100_000
	for _, resource := range []ledger.Resource{ledger.Memory, ledger.Disk} {
		s, l := New(), &ledger.Ledger{IsTenant: func(string) bool { return true }}
		if s.ChargeTo(l, ledger.Budget{}); resource == ledger.Memory {
			s.Limit(func() int64 { return limit })
		} else {
			l.DiskRoom = func(string) int64 { return max(0, limit-s.pool.Used()) }
		}
		publish := func(mountpoint string, topic, size int) bool {
			_, kept := s.Publish(&mqtt.Message{Mountpoint: mountpoint, Publisher: mqtt.SessionKey{Mountpoint: mountpoint}, Topic: fmt.Sprint(topic),
				Payload: make([]byte, size), Owner: user(1)}, func() {}, false)
			return kept
		}
		n := 0
		for n < 2000 && publish("acme", n, 1) {
			n++
		}
		for i := range n {
			if !publish("acme", i, smallPayload) {
				t.Fatalf("%s: a small value cannot grow", resource)
			}
		}
		if s.Bytes() > limit*9/10 || !publish("beta", 0, 5000) {
			t.Errorf("%s: the tenant has %d bytes", resource, s.Bytes())
		}
	}
}

func TestRoom_LongNamesAreCharged(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	for _, m := range []mqtt.Message{{Owner: mqtt.Identity{Name: long}.Principal()}, {Publisher: mqtt.SessionKey{ClientID: long}}} {
		s := New()
		m.Topic, m.Payload, m.Retain = "t", []byte("x"), true
		if s.Publish(&m, func() {}, false); s.Bytes() < int64(len(long)-mqtt.NameAllowance) || s.Bytes() != sizeOf(&m) {
			t.Errorf("%d bytes are charged, and %d were checked", s.Bytes(), sizeOf(&m))
		}
		if s.Publish(&mqtt.Message{Topic: "t", Retain: true}, func() {}, false); s.Bytes() != 0 {
			t.Errorf("%d bytes stay charged", s.Bytes())
		}
	}
}

func user(n uint16) mqtt.Principal { return mqtt.Identity{Name: fmt.Sprint(n)}.Principal() }

// A hook may move the messages of a tenant's users to another mountpoint.
func TestRoom_MovedMessagesCountForTheirTenant(t *testing.T) {
	s, l := New(), &ledger.Ledger{IsTenant: func(string) bool { return true }}
	s.ChargeTo(l, ledger.Budget{TenantLimit: func(mountpoint string) int64 { return 100_000 }})
	publish := func(i, size int) {
		owner := mqtt.Identity{Mountpoint: "acme", Source: mqtt.SourceBroker, Name: fmt.Sprint(i)}.Principal()
		s.Publish(&mqtt.Message{Publisher: mqtt.SessionKey{Mountpoint: "acme"}, Topic: fmt.Sprint(i), Payload: make([]byte, size), Owner: owner}, func() {}, false)
	}
	publish(0, 1)
	moved := s.pool.Used()
	s.Publish(&mqtt.Message{Mountpoint: "beta", Publisher: mqtt.SessionKey{Mountpoint: "beta"}, Topic: "0", Payload: []byte{1}}, func() {}, false)
	if stays := s.pool.UsedIn("beta"); moved < stays {
		t.Errorf("a moved message counts with %d bytes, and another with %d", moved, stays)
	}
	s.Publish(&mqtt.Message{Mountpoint: "beta", Topic: "0"}, func() {}, false)
	for i := range 100 {
		publish(i, 10_000)
	}
	if n := s.pool.UsedIn("acme"); n < 50_000 || n > 100_000 || n != s.pool.Used() {
		t.Errorf("%d of %d bytes are charged to the tenant", n, s.pool.Used())
	}
	for i := 50; i < 100; i++ {
		s.Publish(&mqtt.Message{Topic: fmt.Sprint(i), Payload: make([]byte, 1000)}, func() {}, false)
		publish(i, 1000)
	}
	if n := s.pool.UsedIn("acme"); n > 100_000 {
		t.Errorf("the tenant has %d bytes after it has replaced the messages of others", n)
	}
	for i := range 100 {
		publish(i, 0)
	}
	if s.pool.Used() != 0 {
		t.Errorf("still charged: %v", s.pool.Charges())
	}
}
