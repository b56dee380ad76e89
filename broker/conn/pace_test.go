package conn_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// timedSocket is a socket that remembers its deadline.
type timedSocket struct {
	*socket
	deadline time.Time
}

func (s *timedSocket) SetDeadline(t time.Time) { s.deadline = t }

// TestPace: a busy subscriber of slow publishers gets about one write per millisecond, and no message waits longer.
// Other messages do not wait.
func TestPace(t *testing.T) {
	const messages = 1000
	for _, c := range []struct {
		name       string
		publishers int
		gap        time.Duration // between two messages
		paced      bool
	}{
		{"slow publishers", messages, 200 * time.Microsecond, true},
		{"fast publishers", 10, 200 * time.Microsecond, false},
		{"few messages", 100, 2 * time.Millisecond, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{})
			sub := &timedSocket{socket: &socket{t: t, room: 1 << 20}}
			d := &conn.Listener{Info: hook.ListenerInfo{Name: "tcp.default"}, Versions: []int{4}, Chain: b.Server.Chain}
			sub.h = conn.New(b.Server, d, sub, &hook.Client{}, time.Now())
			defer sub.h.Closed(time.Now(), nil)
			sub.feed((&packet.Connect{Version: mqtt.V311, ClientID: "sub", CleanStart: true}).Append(nil, mqtt.V311))
			sub.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "#"}}}).Append(nil, mqtt.V311))
			var pubs []*socket
			for i := range c.publishers {
				pubs = append(pubs, dial(t, b, fmt.Sprint("pub", i), mqtt.V311))
			}
			sub.out.Reset()
			writes, now := 0, time.Now().Add(time.Second)
			sub.onWrite = func([]byte) { writes++ }
			var want []byte
			var oldest time.Time // arrival of the first message that waits
			for i := range messages {
				p := (&packet.Publish{Topic: "t", Payload: fmt.Append(nil, i)}).Append(nil, mqtt.V311)
				pubs[i%len(pubs)].feedAt(now, p)
				if want = append(want, p...); sub.out.Len() < len(want) && oldest.IsZero() {
					oldest = now
				}
				if !oldest.IsZero() && (!c.paced || sub.deadline.Before(now) || sub.deadline.Sub(oldest) > time.Millisecond) {
					t.Fatalf("message %d waits from %v until %v", i, oldest, sub.deadline)
				}
				if now = now.Add(c.gap); !oldest.IsZero() && (!now.Before(sub.deadline) || i == messages-1) {
					sub.h.Deadline(sub.deadline)
					oldest = time.Time{}
				}
			}
			if !bytes.Equal(sub.out.Bytes(), want) {
				t.Errorf("the subscriber got %d bytes, want %d in the order of publication", sub.out.Len(), len(want))
			}
			if c.paced && writes > messages/4 {
				t.Errorf("%d writes for %d messages", writes, messages)
			}
		})
	}
}
