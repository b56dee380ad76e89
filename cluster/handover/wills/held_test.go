package wills

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestHeld_Turns: mountpoints take turns, each keeps its order, and one that waits delays no other.
func TestHeld_Turns(t *testing.T) {
	var h held
	for name := range strings.FieldsSeq("a1 a2 a3 w1 w2 b1 b2") {
		h.add(&due{name: name, key: mqtt.SessionKey{Mountpoint: name[:1]}})
	}
	expect := func(want, waiting string) {
		t.Helper()
		var got []string
		ready := func(pending *due) bool { return pending.name != waiting }
		for pending := h.pop(ready); pending != nil; pending = h.pop(ready) {
			got = append(got, pending.name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	expect("a1 b1 a2 b2 a3", "w1")
	expect("w1 w2", "")
	if len(h.queues)+len(h.turns) != 0 {
		t.Errorf("left: %v, %v", h.queues, h.turns)
	}
}
