package simulation

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

var noObservers = planted{broker: func(b *core.Broker) {
	b.Server.Permits = func(packet.Type) error {
		b.Registry.Lifecycle.Observe(nil)
		return nil
	}
}}

// plantedBugs have the rule that must notice them in a workload without faults.
var plantedBugs = map[string]struct {
	rule     history.Rule
	workload string
	planted
}{
	"no-coordinator": {TwoSessions, "none", noCoordinator},
	"no-merge":       {NotMerged, "none", noCoordinator},
	"old-retained": {history.RetainedStale, "retained", planted{broker: func(b *core.Broker) {
		b.Server.Permits = func(packet.Type) error {
			b.Router.Retained().Put(&mqtt.Message{Topic: "t/state/5", Payload: []byte("99999"), Retain: true})
			return nil
		}
	}}},
	"no-presence": {WrongPresence, "presence", noObservers},
	"no-events":   {EventLost, "presence", noObservers},
	"no-wills": {history.WillLost, "wills", planted{broker: func(b *core.Broker) {
		b.Registry.Publish = func(time.Time, *hook.Client, *mqtt.Will, *store.Batch) func() { return func() {} }
	}}},
	"wills-twice": {history.Duplicate, "wills", planted{broker: func(b *core.Broker) {
		publish := b.Registry.Publish
		b.Registry.Publish = func(now time.Time, c *hook.Client, w *mqtt.Will, sb *store.Batch) func() {
			first, second := publish(now, c, w, sb), publish(now, c, w, sb)
			return func() { first(); second() }
		}
	}}},
	"no-queues": {history.MessageLost, "none", planted{broker: func(b *core.Broker) { b.Server.Store = forgetful{b.Store} }}},
	"no-tenant-limit": {TenantLimit, "tenant", planted{broker: func(b *core.Broker) {
		b.Server.Tenants = new(tenancy.Accounts)
		b.Registry.Tenants = b.Server.Tenants
	}}},
	"uncounted": {Miscounted, "none", planted{broker: func(b *core.Broker) { b.Metrics.DeliveriesMade.Inc(1) }}},
	"two-disks-lost": {NotHealthy, "none", planted{round: func(w *world) {
		for _, m := range w.members()[:2] {
			defer m.loseDisk()()
		}
	}}},
}

var noCoordinator = planted{broker: func(b *core.Broker) { b.Registry.Coordinator = uncoordinated{b.Registry.Coordinator} }}

// uncoordinated lets a client have a session on each node.
type uncoordinated struct{ registry.Coordinator }

func (uncoordinated) Register(_ time.Time, _ *registry.Connection, then func(bool, error)) {
	then(false, nil)
}

// forgetful is a store that loses the messages of local sessions.
type forgetful struct{ store.Store }

func (s forgetful) Commit(b *store.Batch, done func(error)) {
	for i := range b.Ops {
		if op := &b.Ops[i]; op.Kind == store.Append && op.Key.Mountpoint != store.InternalMountpoint {
			op.Key.ClientID = "nobody"
		}
	}
	s.Store.Commit(b, done)
}

// withoutFaults runs three nodes in another process, and returns the failures.
func withoutFaults(t *testing.T, args ...string) []history.Failure {
	t.Helper()
	seed := 0
	for p := NewPlan(0); p.Nodes != 3 || p.Replicas != 3 || p.Rounds != 1; p = NewPlan(uint64(seed)) {
		seed++
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], append(args, "-test.run=^TestSeed$", "-test.timeout=5m", "-faults=none", "-seed", strconv.Itoa(seed))...)
	cmd.Env, cmd.Stderr = []string{"GOMAXPROCS=1", "GOGC=off", "TZ=UTC"}, t.Output()
	out, err := cmd.Output()
	var res history.Result
	if err != nil || json.Unmarshal(out, &res) != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return res.Failures
}

var checkPlanted = flag.Bool("planted", false, "run TestPlantedBugs_AreFound, which needs the deterministic runtime")

// TestPlantedBugs_AreFound is run by make simulate PLANTED=1.
func TestPlantedBugs_AreFound(t *testing.T) {
	if !*checkPlanted {
		return
	}
	t.Run("none", func(t *testing.T) {
		t.Parallel()
		for _, f := range withoutFaults(t, "-workloads", strings.Join(slices.Sorted(maps.Keys(workloads)), ",")) {
			t.Errorf("%s\n%s", f.Finding, strings.Join(f.Timeline, "\n"))
		}
	})
	for name, bug := range plantedBugs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := withoutFaults(t, "-plant", name, "-workloads", bug.workload)
			if !slices.ContainsFunc(got, func(f history.Failure) bool { return f.Rule == bug.rule }) {
				t.Errorf("got %v, want %s", got, bug.rule)
			}
		})
	}
}
