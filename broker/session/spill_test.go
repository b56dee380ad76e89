package session

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// A placeholder has the whole topic or none, because permissions are checked against it. Without one, the message may belong to
// any subscription that ends.
func TestPlaceholder_Topic(t *testing.T) {
	for length, want := range map[int]int{placeholderTopic: placeholderTopic, placeholderTopic + 1: 0} {
		p := Placeholder(&mqtt.Queued{Message: &mqtt.Message{Topic: strings.Repeat("t", length), Payload: make([]byte, 1000)}})
		if len(p.Topic) != want || p.Payload != nil {
			t.Errorf("the placeholder has a topic of %d bytes and a payload of %d", len(p.Topic), len(p.Payload))
		}
		s := new(State)
		ensure(&s.window).restore(&mqtt.Queued{Message: p}, 1, stepSent)
		if got := s.MayHold(mqtt.Subscription{Filter: "other"}); got != (want == 0) {
			t.Errorf("with a topic of %d bytes, MayHold returns %t", length, got)
		}
	}
}
