package routes

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/telemetry/metric"
)

func open(t *testing.T) (*local.Node, *table.Table) {
	n := local.New(local.Parts{Config: &local.Config{}, Directory: memory.NewBook(0).Open("n"), Store: memstore.New(),
		Router: router.New(metric.NewBroker(), false, nil), Registry: &registry.Registry{}})
	tab, err := table.Open(n)
	if err != nil {
		t.Fatal(err)
	}
	return n, tab
}

// TestOwn_Order: if two goroutines publish at the same time, the last change of a route is written last.
func TestOwn_Order(t *testing.T) {
	n, tab := open(t)
	o, durable := NewLocal(n, tab), &router.Interest{Persistent: true}
	change := func(filter string, before, now *router.Interest) {
		o.Subscribed(mqtt.SessionKey{ClientID: "c"}, mqtt.Subscription{Filter: filter}, before, now)
	}
	taken := func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return len(o.changed) == 0
	}
	change("a", nil, durable)
	tab.Publish()
	for round := range 8 {
		change("a", durable, nil)
		for i := range 2000 { // so that the first Publish takes a while
			change(fmt.Sprint("b/", round, "/", i), nil, durable)
		}
		var first sync.WaitGroup
		first.Go(tab.Publish)
		for !taken() {
			runtime.Gosched()
		}
		change("a", nil, durable)
		tab.Publish()
		first.Wait()
		if !tab.Of(n.Self, table.PersistentRoute, "\x00\x00a").Present {
			t.Fatal("the table lacks the route")
		}
	}
}

// TestRetained_Local: retained messages below $SYS are neither published nor taken from other nodes.
func TestRetained_Local(t *testing.T) {
	for topic, want := range map[string]bool{"a": true, "$SYS/a": false} {
		n, tab := open(t)
		r, err := NewRetained(n, tab, nil)
		if err != nil {
			t.Fatal(err)
		}
		n.Router.Join(NewLocal(n, tab), r, 0)
		m := &mqtt.Message{Topic: topic, Payload: []byte("x"), Retain: true}
		tab.Put(true, table.Retained, "\x00"+topic, tab.Stamp(0), format.AppendRetained(nil, m))
		r.follow(place{topic: topic})
		if got := n.Router.Retained().Get("", topic) != nil; got != want || r.Unpublished() {
			t.Errorf("%s is taken: %v, and published again: %v", topic, got, r.Unpublished())
		}
		if n.Router.Publish(time.Now(), m, &router.Batch{}); r.Unpublished() != want {
			t.Errorf("%s is published: %v", topic, !want)
		}
	}
}

// TestOwn_LargeRosterWaits: each member that joins a large group must not cause a record with all of them.
func TestOwn_LargeRosterWaits(t *testing.T) {
	n, tab := open(t)
	n.Router.SetStrategies(router.Strategies{Default: router.HashTopic})
	o, rewrites := NewLocal(n, tab), 0
	for i := range 10 * promptRoster {
		o.Subscribed(mqtt.SessionKey{ClientID: fmt.Sprint(i)}, mqtt.Subscription{ShareName: "g", Filter: "t"}, nil, &router.Interest{})
		rewrites += len(o.changed)
		clear(o.changed)
	}
	if rewrites != promptRoster {
		t.Errorf("%d records were written, want %d", rewrites, promptRoster)
	}
}
