package records

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestShare_Concurrent: a command that is reported as done stays in effect, although another one for the same key runs on the
// nodes afterwards. That one fails.
func TestShare_Concurrent(t *testing.T) {
	r := New(shared.New(), Deps{DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Alarms: new(alarm.List), Applied: func() {}})
	var node sync.Map
	r.Mirror(t.Context(), "c", func(records map[string]string) map[string]error {
		for key, value := range records {
			node.Store(key, strings.TrimSpace(value))
		}
		return nil
	})
	r.StartMirrors()
	commands := admin.NewRegistry()
	if err := commands.Add(r.Commands()...); err != nil {
		t.Fatal(err)
	}
	call, err := commands.Parse([]string{"records", "apply"})
	if err != nil {
		t.Fatal(err)
	}
	set := func(key, value string, first func()) error {
		defer r.applyMirrors()
		return r.Share(context.Background(), call, "c", func() []admin.Reply {
			first()
			node.Store(key, value)
			return nil
		}, func(tx *shared.Tx, _ []admin.Reply) error {
			tx.Put(key, value)
			return nil
		})
	}
	for _, key := range []string{"a", "b"} {
		err := set(key, "1", func() {
			if err := set("a", `"with `+key+`"`, func() {}); err != nil {
				t.Error(err)
			}
		})
		if a, _ := node.Load("a"); a != `"with `+key+`"` || (err != nil) != (key == "a") {
			t.Errorf("%s: the node has a = %v, and the error is %v", key, a, err)
		}
	}
	if err := set("a", `{"at":1}`, func() { _ = set("a", `{"at":2}`, func() {}) }); err != nil {
		t.Errorf("the same change twice: %v", err)
	}
}
