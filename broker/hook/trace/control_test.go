package trace

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestWithhold_Requests: requests to services may have passwords, also behind a topic alias.
func TestWithhold_Requests(t *testing.T) {
	for _, tt := range []struct{ topic, aliased, want string }{{"$CONTROL/a", "", withheld}, {"", "$CONTROL/a", withheld}, {"a", "a", "text"}} {
		p, _ := withhold(&packet.Publish{Topic: tt.topic, Payload: []byte("text")}, tt.aliased)
		if got := string(p.(*packet.Publish).Payload); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
