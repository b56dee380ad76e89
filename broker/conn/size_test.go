package conn

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// TestSize: the structs of an idle client stay within their allocation size classes. State that few clients
// need belongs elsewhere.
func TestSize(t *testing.T) {
	if strconv.IntSize < 64 {
		t.Log("the sizes are those of 64 bits")
		return
	}
	for x, most := range map[reflect.Type]uintptr{
		reflect.TypeFor[Conn](): 144, reflect.TypeFor[session.Machine](): 128, reflect.TypeFor[session.State](): 144,
		reflect.TypeFor[registry.Client](): 160, reflect.TypeFor[hook.Client](): 144,
	} {
		if x.Size() > most {
			t.Errorf("%s takes %d bytes, want no more than %d", x, x.Size(), most)
		}
	}
}
