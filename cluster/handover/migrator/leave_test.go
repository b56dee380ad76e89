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

// onStep is a log handler that is called before each step of a migration.
type onStep func(migration.Action)

func (onStep) Enabled(context.Context, slog.Level) bool { return true }
func (f onStep) WithAttrs([]slog.Attr) slog.Handler     { return f }
func (f onStep) WithGroup(string) slog.Handler          { return f }

func (f onStep) Handle(_ context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if step, ok := a.Value.Any().(migration.Action); ok {
			f(step)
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
				pause := make(chan struct{})
				log := slog.New(onStep(func(step migration.Action) {
					if step == migration.Leave {
						<-pause
					}
				}))
				x = clustertest.Open(t, 3, clustertest.Options{Log: log, Disk: func(b *store.Batch) {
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
//
// The guarantees (exception 9) exclude an old owner that has released the session, and dies before it has sent that decision: a
// node that rejoins discards its handoff queues. The client may then get a new session, and nothing may stay behind.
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
	var unreported atomic.Bool // the session is released, and its new owner does not know
	x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond, Log: slog.New(onStep(func(step migration.Action) {
		if step == migration.Leave || step == migration.Own {
			unreported.Store(step == migration.Leave)
		}
	}))})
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
	excepted := victim == 1 && unreported.Load()
	c, ack := x.Node(3).Connect(scenario.Persistent("c"))
	if !ack.SessionPresent {
		if !excepted {
			t.Fatal("the session was not found")
		}
		scenario.ExpectAtRest(t, x, 3)
		return
	}
	for len(missing) > 0 {
		delete(missing, strings.TrimSpace(string(c.Take().Payload)))
	}
}
