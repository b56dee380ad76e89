package retain

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestSweep_EmptyMountpoints(t *testing.T) {
	s, m := New(), &mqtt.Message{Mountpoint: "a", Topic: "t", Payload: []byte("x")}
	s.Put(m)
	cursor, _ := s.Join("a", "#", func() {})
	s.Join("b", "#", func() {})
	s.Sweep()
	if !s.Delete("a", "t").Exists() {
		t.Fatal("a mountpoint with a message was swept")
	}
	s.Sweep()
	for name := range s.named.Range {
		t.Errorf("the mountpoint %v stays", name)
	}
	s.Put(m)
	if cursor.sees(s.space("a").byTopic["t"]) {
		t.Error("a cursor selects a message that its subscription has received directly")
	}
}
