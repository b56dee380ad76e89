package clustertest

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

var (
	seeds = flag.Int("seeds", 3, "clusters to simulate")
	first = flag.Int("first", 0, "the first seed")
	trace = flag.String("trace", "", "folder for the history and logs of clusters with findings")
	only  = flag.String("faults", strings.Join(Faults, ","), "what breaks; empty = clients move, and nothing breaks")
)

// result is what a simulation covers, and what is wrong.
type result struct {
	Covered map[string]int
	Bad     []string
}

// simulate runs a cluster.
func simulate(t *testing.T, seed int, faults []string) (r result) {
	o := Options{Faults: faults}
	name := filepath.Join(*trace, fmt.Sprintf("%d.%d.log", seed, time.Now().UnixNano()))
	if *trace != "" {
		f, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		o.Trace = f
	}
	synctest.Test(t, func(t *testing.T) { r.Covered, r.Bad = Simulate(t, uint64(seed), o) })
	if *trace != "" && len(r.Bad) == 0 {
		_ = os.Remove(name)
	}
	return r
}

// TestSimulation: whatever happens to nodes and links, clients lose nothing, and see
// nothing twice or out of order that they should not.
func TestSimulation(t *testing.T) {
	faults := strings.FieldsFunc(*only, func(r rune) bool { return r == ',' })
	var mu sync.Mutex
	total := map[string]int{}
	t.Run("seeds", func(t *testing.T) {
		for seed := *first; seed < *first+*seeds; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				r := simulate(t, seed, faults)
				mu.Lock()
				defer mu.Unlock()
				if len(r.Bad) > 0 {
					t.Errorf("seed %d (make simulate-clusters SEEDS=1 FIRST=%d): %s", seed, seed, strings.Join(r.Bad, "; "))
				}
				for k, n := range r.Covered {
					total[k] += n
				}
			})
		}
	})
	for _, k := range slices.Sorted(maps.Keys(total)) {
		t.Logf("%5d %s", total[k], k)
	}
	for _, k := range append(faults, "takeovers", "backlogs in transit", "repeats by clients", "repeats to clients", "wills published", "wills forgotten") {
		if total[k] < *seeds/4 {
			t.Errorf("%d clusters cover %d times %q", *seeds, total[k], k)
		}
	}
}

// free is a Coordinator that lets every client have a session of its own on each node.
type free struct{ registry.Coordinator }

func (free) Announce(_ mqtt.SessionKey, _ bool, then func(error)) { then(nil) }

func (free) Register(_ time.Time, _ *registry.Connection, then func(bool, error)) { then(false, nil) }
func (free) Registered(time.Time, *registry.Connection, error)                    {}
func (free) Owner(mqtt.SessionKey) string                                         { return "" }
func (free) ReadsRequests() bool                                                  { return true }
func (free) ReadsPositions() bool                                                 { return true }
func (free) Ended(mqtt.SessionKey)                                                {}
func (free) Will(mqtt.SessionKey, *mqtt.Will)                                     {}

// TestSimulation_Broken: the simulation notices a broker that does not keep what it
// promises.
func TestSimulation_Broken(t *testing.T) {
	for _, x := range []struct {
		name, want string
		o          Options
	}{
		{"nobody coordinates sessions, at the end", "has a session on", Options{Break: func(b *core.Broker) { b.Registry.Coordinator = free{} }}},
		{"nobody coordinates sessions, meanwhile", "though they reach each other", Options{Break: func(b *core.Broker) { b.Registry.Coordinator = free{} }}},
		{"an old retained message comes back", "has retained message", Options{Break: func(b *core.Broker) {
			b.Server.Permits = func(packet.Type) error {
				for _, topic := range retained {
					b.Router.Retained().Put(&mqtt.Message{Topic: topic, Payload: []byte("1"), Retain: true})
				}
				return nil
			}
		}}},
		{"no will is published", "lacks the will", Options{Break: func(b *core.Broker) {
			b.Registry.Publish = func(time.Time, *hook.Client, *mqtt.Will, *store.Batch) func() { return func() {} }
		}}},
		{"each will is published twice", "of QoS 2 at", Options{Break: func(b *core.Broker) {
			publish := b.Registry.Publish
			b.Registry.Publish = func(now time.Time, c *hook.Client, w *mqtt.Will, sb *store.Batch) func() {
				first, second := publish(now, c, w, sb), publish(now, c, w, sb)
				return func() { first(); second() }
			}
		}}},
		{"the old owner deletes the backlog", "lacks message", Options{Disk: func(b *store.Batch) {
			for i := range b.Ops {
				if op := &b.Ops[i]; op.Kind == store.MoveQueue {
					op.Kind = store.DeleteSession
				}
			}
		}}},
		{"queues are not stored", "lacks message", Options{Disk: func(b *store.Batch) {
			for i := range b.Ops {
				if op := &b.Ops[i]; op.Kind == store.Append && op.Key.Mountpoint != store.InternalMountpoint {
					op.Key.ClientID = "nobody"
				}
			}
		}}},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			x.o.Faults, x.o.Patience = []string{}, time.Second
			var bad []string
			synctest.Test(t, func(t *testing.T) { _, bad = Simulate(t, 1, x.o) })
			if !strings.Contains(strings.Join(bad, "\n"), x.want) {
				t.Errorf("got %q, want %q", bad, x.want)
			}
		})
	}
}
