package migrator_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/handover/migration"
)

// pauseAtLeave is a log handler that blocks the step migration.Leave until it is closed.
type pauseAtLeave chan struct{}

func (pauseAtLeave) Enabled(context.Context, slog.Level) bool { return true }
func (p pauseAtLeave) WithAttrs([]slog.Attr) slog.Handler     { return p }
func (p pauseAtLeave) WithGroup(string) slog.Handler          { return p }

func (p pauseAtLeave) Handle(_ context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if a.Key == "step" && a.Value.Any() == migration.Leave {
			<-p
		}
	}
	return nil
}

// TestLeave_NextOwnerRemoved: the next owner dies before it learns that a session is released, and is removed before or after the
// old owner has stored that decision. It rejoins later. No message is lost, even if the old owner crashes right after that commit.
func TestLeave_NextOwnerRemoved(t *testing.T) {
	for _, tc := range []struct{ removedFirst, crash bool }{{false, false}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", tc), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var x *clustertest.Nodes
				var deleted, stalled atomic.Bool
				pause := make(pauseAtLeave)
				x = clustertest.Open(t, 3, clustertest.Options{Log: slog.New(pause), Disk: func(b *store.Batch) {
					if tc.crash && deleted.Load() && !stalled.Swap(true) {
						x.Node(1).Stall()
					}
					if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.DeleteSession && op.Key.ClientID == "c" }) {
						deleted.Store(true)
					}
				}})
				c, pub := scenario.ConnectPair(x, 1, 1)
				c.Close()
				scenario.Quiesce()
				scenario.PublishEach(t, pub, "copied")
				scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
				scenario.Sleep(100 * time.Millisecond)
				x.Node(2).Kill()
				scenario.PublishEach(t, pub, "recorded")
				if !tc.removedFirst {
					close(pause)
				}
				scenario.Sleep(time.Minute)
				if err := x.Node(3).TakeOut(x.Node(2)); err != nil {
					t.Fatal(err)
				}
				scenario.Sleep(time.Minute)
				if tc.removedFirst {
					close(pause)
				}
				scenario.Sleep(time.Second)
				if tc.crash {
					x.Node(1).Kill()
					x.Node(1).Start()
				}
				scenario.Sleep(time.Minute)
				x.Node(2).Start()
				scenario.Sleep(time.Minute)
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)), "copied", "recorded")
			})
		})
	}
}

// TestLeave_RemovedAtAnyMoment: either node dies at some point of a migration, is removed, and rejoins at once or later. The session
// keeps the messages from before the migration, and those that were published while the node was down.
func TestLeave_RemovedAtAnyMoment(t *testing.T) {
	for _, victim := range []int{1, 2} {
		for _, absence := range []time.Duration{0, time.Minute} {
			for at := 500 * time.Microsecond; at < 20*time.Millisecond; at += longtest.Pick(6*time.Millisecond, time.Millisecond) {
				t.Run(fmt.Sprint(victim, absence, at), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { removeDuringMigration(t, victim, at, absence) })
				})
			}
		}
	}
}

func removeDuringMigration(t *testing.T, victim int, at, absence time.Duration) {
	x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond, Log: slog.New(slog.DiscardHandler)})
	c, pub := scenario.ConnectPair(x, 1, 3)
	c.Close()
	scenario.Quiesce()
	missing := map[string]bool{}
	publish := func() {
		name := fmt.Sprint(len(missing))
		missing[name] = true
		scenario.PublishEach(t, pub, fmt.Sprintf("%60000s", name))
	}
	for range 12 { // a part stays behind as a backlog
		publish()
	}
	scenario.Quiesce()
	c = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
	scenario.Sleep(at)
	scenario.CutLink(x, 1, 2) // so that its last output is lost
	x.Node(victim).Kill()
	x.Heal()
	c.Close()
	publish()
	scenario.Sleep(30 * time.Second)
	publish()
	if err := x.Node(3).TakeOut(x.Node(victim)); err != nil {
		t.Fatal(err)
	}
	scenario.Sleep(absence)
	x.Node(victim).Start()
	scenario.Sleep(time.Minute)
	publish()
	c = scenario.ExpectResumed(t, x.Node(3))
	for len(missing) > 0 {
		delete(missing, strings.TrimSpace(string(c.Take().Payload)))
	}
}
