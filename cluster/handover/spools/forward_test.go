package spools_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// relay is a cluster whose nodes forward their spool "out" to the spool "in" of one node.
type relay struct {
	*clustertest.Nodes
	to atomic.Pointer[string] // nil = none yet
}

func openRelay(t *testing.T, nodes int, maxEntries int64, o clustertest.Options) *relay {
	r := &relay{}
	run := func(ctx context.Context, n *broker.Node) {
		c := n.Spool("out").NewConsumer(spool.ConsumerConfig{MaxPause: 100 * time.Millisecond})
		for c.Wait(ctx) == nil {
			c.Retry(ctx, func() error {
				if to := r.to.Load(); to != nil {
					return n.Forward(ctx, c.Spool(), *to, "in")
				}
				return broker.ErrNoService
			})
		}
	}
	o.Plugins = func() []broker.Plugin {
		return []broker.Plugin{brokertest.Services(map[string]broker.Service{"relay": {
			Spools: []spool.Config{{Name: "out"}, {Name: "in", MaxEntries: maxEntries}}, Run: run}})}
	}
	r.Nodes = clustertest.Open(t, nodes, o)
	scenario.Converge(r.Nodes)
	return r
}

// perParcel is the number of messages of fill in a parcel.
const perParcel = 2

// fill appends messages whose topics are scenario.Numbers to the spool "out" of a node.
func (r *relay) fill(t *testing.T, node, count int) {
	t.Helper()
	var list []*mqtt.Message
	for _, n := range scenario.Numbers(count) {
		list = append(list, &mqtt.Message{Topic: n, QoS: mqtt.ExactlyOnce, Payload: make([]byte, 512<<10/perParcel)})
	}
	if err := r.Node(node).Node.Spool("out").Append(list...); err != nil {
		t.Fatal(err)
	}
}

// arrived returns the topics in the spool "in" of a node.
func (r *relay) arrived(t *testing.T, node int) (topics []string) {
	t.Helper()
	if err := r.Node(node).Node.Spool("in").Each(t.Context(), func(e spool.Entry) bool {
		topics = append(topics, e.Message.Topic)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return topics
}

// expectFinished fails if one of the nodes has stored a parcel or a cursor.
func (r *relay) expectFinished(t *testing.T, nodes ...int) {
	t.Helper()
	for _, n := range nodes {
		for _, prefix := range []string{store.SpoolPrefix + "o", format.Cursor} {
			if err := r.Node(n).Store.Records(prefix, func(name string, _ []byte) bool {
				t.Errorf("node %d has the record %q", n, name)
				return true
			}); err != nil {
				t.Error(err)
			}
		}
	}
}

// isStep reports whether a batch is a step of a transfer.
func isStep(b *store.Batch) bool {
	return slices.ContainsFunc(b.Ops, func(op store.Op) bool {
		return (op.Kind == store.PutRetained || op.Kind == store.DropRetained) &&
			(strings.HasPrefix(op.Message.Topic, format.Cursor) || strings.HasPrefix(op.Message.Topic, store.SpoolPrefix+"o"))
	})
}

// TestForward_FaultAtEachCommit: the messages arrive once and in order.
func TestForward_FaultAtEachCommit(t *testing.T) {
	const count = 3 * perParcel
	for victim, fault := range []string{"link", "receiver", "holder"} {
		for step, struck := int32(1), true; struck; step++ {
			t.Run(fmt.Sprint(fault, step), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var steps atomic.Int32
					var r *relay
					r = openRelay(t, 2, 0, clustertest.Options{DiskLatency: 5 * time.Millisecond, Disk: func(b *store.Batch) {
						switch {
						case !isStep(b) || steps.Add(1) != step:
						case victim == 0:
							scenario.CutLink(r.Nodes, 1, 2)
						default:
							r.Node(victim).Unplug()
						}
					}})
					r.fill(t, 2, count)
					r.to.Store(&r.Node(1).Name)
					scenario.Sleep(5 * time.Second)
					if struck = steps.Load() >= step; !struck && step < 10 {
						t.Errorf("three parcels have taken only %d commits", step-1)
					}
					if r.Heal(); struck && victim != 0 {
						r.Node(victim).Kill()
						r.Node(victim).Start()
					}
					scenario.Converge(r.Nodes)
					scenario.Sleep(5 * time.Second)
					if got := r.arrived(t, 1); !slices.Equal(got, scenario.Numbers(count)) {
						t.Errorf("got %q", got)
					}
					r.expectFinished(t, 1, 2)
				})
			})
			struck = struck && !t.Failed() && step < 20
		}
	}
}

// TestForward_WaitsForRoom: the messages stay in their spool, where the operator sees them, and keep their order.
func TestForward_WaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := openRelay(t, 2, perParcel, clustertest.Options{})
		r.fill(t, 2, 2*perParcel)
		r.Node(1).LowDisk(true)
		r.to.Store(&r.Node(1).Name)
		want := scenario.Numbers(2 * perParcel)
		expect := func(waiting int64, arrived []string) {
			t.Helper()
			scenario.Sleep(5 * time.Second)
			if got, left := r.arrived(t, 1), r.Node(2).Node.Spool("out").Stats().Entries; !slices.Equal(got, arrived) || left != waiting {
				t.Errorf("%q have arrived and %d wait, want %q and %d", got, left, arrived, waiting)
			}
			r.expectFinished(t, 1, 2)
		}
		expect(2*perParcel, nil)
		r.Node(1).LowDisk(false)
		expect(perParcel, want[:perParcel])
		if _, err := r.Node(1).Node.Spool("in").Purge(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect(0, want[perParcel:])
	})
}

// TestForward_ReceiverIsRemoved: its parcel waits while the others go to another node, and then comes back.
func TestForward_ReceiverIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *relay
		var struck atomic.Bool
		r = openRelay(t, 3, 0, clustertest.Options{Disk: func(b *store.Batch) {
			if isStep(b) && !struck.Swap(true) {
				r.Node(1).Unplug()
			}
		}})
		r.fill(t, 3, 2*perParcel)
		r.to.Store(&r.Node(1).Name)
		scenario.Sleep(time.Second)
		r.Node(1).Kill()
		r.to.Store(&r.Node(2).Name)
		scenario.Sleep(time.Minute)
		if err := r.Node(2).TakeOut(r.Node(1)); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(5 * time.Second)
		if got := slices.Concat(r.arrived(t, 3), r.arrived(t, 2)); !slices.Equal(got, scenario.Numbers(2*perParcel)) {
			t.Errorf("got %q", got)
		}
		r.expectFinished(t, 2, 3)
	})
}

// TestForward_ParcelDoesNotHoldUpSpools: the holder cannot leave, but its services are paused, so their spools move meanwhile.
func TestForward_ParcelDoesNotHoldUpSpools(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *relay
		var struck atomic.Bool
		r = openRelay(t, 4, 0, clustertest.Options{Disk: func(b *store.Batch) {
			if isStep(b) && !struck.Swap(true) {
				r.Node(1).Unplug()
			}
		}})
		r.fill(t, 3, 2*perParcel)
		r.to.Store(&r.Node(1).Name)
		scenario.Sleep(time.Second)
		r.Node(1).Kill()
		left := make(chan error, 1)
		go func() { left <- r.Node(3).Leave() }()
		scenario.Sleep(4 * time.Second)
		if n := r.Node(3).Node.Spool("out").Stats().Entries; n > 0 {
			t.Errorf("%d messages have not moved", n)
		}
		if <-left == nil {
			t.Error("the node has left with its parcel")
		}
	})
}

// TestForward_OperatorPurges: the spool commands include a parcel that waits for its node.
func TestForward_OperatorPurges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *relay
		var struck atomic.Bool
		r = openRelay(t, 2, 0, clustertest.Options{Disk: func(b *store.Batch) {
			if isStep(b) && !struck.Swap(true) {
				scenario.CutLink(r.Nodes, 1, 2)
			}
		}})
		r.fill(t, 2, perParcel)
		r.to.Store(&r.Node(1).Name)
		scenario.Sleep(time.Second)
		for _, step := range [][2]string{
			{"spool show", fmt.Sprintf("| in | ok | %d |", perParcel)},
			{"spool list name=in", "| 1 | 2 |"},
			{"spool purge name=in", fmt.Sprintf("| %d |", perParcel)},
		} {
			if got := r.Node(2).Broker.Admin(step[0] + " --all=false"); !strings.Contains(strings.Join(strings.Fields(got), " "), step[1]) {
				t.Errorf("%s: %.500s", step[0], got)
			}
		}
		r.Heal()
		scenario.Converge(r.Nodes)
		scenario.Sleep(5 * time.Second)
		if got := r.arrived(t, 1); len(got) > 0 {
			t.Errorf("got %q", got)
		}
		r.expectFinished(t, 1, 2)
	})
}

// TestForward_HolderRejoins: it has not learned that its parcel has arrived, and comes back as another member.
func TestForward_HolderRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var strike atomic.Pointer[func()]
		r := openRelay(t, 3, 0, clustertest.Options{Disk: onImport(&strike)})
		holder := r.Node(3)
		r.fill(t, 3, 2*perParcel)
		strike.Store(new(holder.Unplug))
		r.to.Store(&r.Node(1).Name)
		scenario.Sleep(time.Second)
		holder.Kill()
		if err := r.Node(2).TakeOut(holder); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(time.Minute)
		holder.Start()
		scenario.Converge(r.Nodes)
		scenario.Sleep(5 * time.Second)
		if got := r.arrived(t, 1); !slices.Equal(got, scenario.Numbers(2*perParcel)) {
			t.Errorf("got %q", got)
		}
		r.expectFinished(t, 1, 3)
	})
}
