package wills_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/events"
	"github.com/lunemq/lunemq/broker/plugins/presence"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// lostClients is a plugin that collects the clients of lost connections, and permits all subscriptions.
type lostClients chan string

func (lostClients) Name() string                              { return "lost" }
func (lostClients) Start(context.Context, *broker.Host) error { return nil }
func (lostClients) Stop(context.Context) error                { return nil }
func (l lostClients) Hooks() hook.Plugin                      { return hook.Plugin{Hooks: l, ReportLost: true} }

func (lostClients) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return hook.Accept, nil
}

func (l lostClients) OnClientGone(key mqtt.SessionKey, d hook.Disconnect) {
	if d.Reason == hook.NodeLost {
		l <- fmt.Sprint(key.ClientID, " ", d.Stale)
	}
}

// withEvents runs a test on three nodes, with a subscriber at the first.
func withEvents(t *testing.T, filter string, test func(*testing.T, *clustertest.Nodes, *brokertest.Client, lostClients)) {
	synctest.Test(t, func(t *testing.T) {
		lost := make(lostClients, 10)
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler), Latency: 3 * time.Millisecond, DiskLatency: 3 * time.Millisecond,
			Set:     []string{"plugins.events=on", "plugins.lost=on", "plugins.lost.priority=1", "presence.p.clients=c"},
			Plugins: func() []broker.Plugin { return []broker.Plugin{events.Plugin(), presence.Plugin(), lost} }})
		watcher, _ := x.Node(1).Connect(scenario.Persistent("watcher"))
		watcher.Subscribe(1, filter)
		scenario.Converge(x)
		test(t, x, watcher, lost)
	})
}

const eventsOfC = "$SYS/brokers/+/clients/c/+"

func takeEvent(t *testing.T, watcher *brokertest.Client) (s presence.State) {
	if err := json.Unmarshal(watcher.Take().Payload, &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func clean(id string) packet.Connect { return packet.Connect{ClientID: id, CleanStart: true} }

func TestEvents_KeepTheirOrderBetweenNodes(t *testing.T) {
	for _, p := range []packet.Connect{clean("c"), scenario.Persistent("c")} {
		withEvents(t, eventsOfC, func(t *testing.T, x *clustertest.Nodes, watcher *brokertest.Client, _ lostClients) {
			const connections = 40
			for i := range connections {
				c, _ := x.Node(1 + i%3).Connect(p)
				if i%2 == 1 {
					c.Close()
				}
			}
			last := uint64(0)
			for range connections {
				began, ended := takeEvent(t, watcher), takeEvent(t, watcher)
				if began.Connection <= last || began.Reason != "" || ended.Connection != began.Connection || ended.Reason == "" {
					t.Fatalf("after %d: %+v, %+v", last, began, ended)
				}
				last = began.Connection
			}
		})
	}
}

func TestEvents_LeaveANodeThatStops(t *testing.T) {
	withEvents(t, eventsOfC, func(t *testing.T, x *clustertest.Nodes, watcher *brokertest.Client, _ lostClients) {
		x.Node(3).Connect(clean("c"))
		takeEvent(t, watcher)
		x.Node(3).Shutdown()
		if got := takeEvent(t, watcher); got.Reason != "server_shutting_down" {
			t.Errorf("got %+v", got)
		}
	})
}

func TestEvents_OfALostConnectionDoNotHideTheNext(t *testing.T) {
	withEvents(t, eventsOfC, func(t *testing.T, x *clustertest.Nodes, watcher *brokertest.Client, lost lostClients) {
		x.Node(3).Connect(clean("c"))
		x.Node(3).Connect(clean("away"))
		first := takeEvent(t, watcher)
		scenario.Sleep(3 * time.Second)
		x.Node(3).Kill()
		scenario.Reconnect(t, x.Node(2), clean("c"))
		takeEvent(t, watcher)
		x.Node(3).Start()
		if got := takeEvent(t, watcher); got.Connection != first.Connection || got.Reason != hook.NodeLost {
			t.Errorf("got %+v after %+v", got, first)
		}
		for range 100 {
			scenario.Sleep(100 * time.Millisecond)
			if m := x.Node(1).Router.Retained().Get("", "$SYS/presence/c"); !strings.Contains(string(m.Payload), `"online":true`) {
				t.Fatalf("the state is %s", m.Payload)
			}
		}
		if len(lost) != 2 || <-lost != "c true" || <-lost != "away false" {
			t.Error("the hook must be called for both clients, and be stale for the one that is back")
		}
	})
}

func TestPresence_LastMessageIsRightAfterAPartition(t *testing.T) {
	withEvents(t, "$SYS/presence/c", func(t *testing.T, x *clustertest.Nodes, watcher *brokertest.Client, _ lostClients) {
		old, _ := x.Node(3).Connect(clean("c"))
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		scenario.Reconnect(t, x.Node(2), clean("c"))
		scenario.Sleep(5 * time.Second)
		old.Close()
		scenario.Sleep(time.Second)
		x.Heal()
		scenario.Sleep(20 * time.Second)
		if got := scenario.ReceiveAll(t, watcher); !strings.Contains(got[len(got)-1], `"online":true`) {
			t.Errorf("got %v", got)
		}
	})
}
