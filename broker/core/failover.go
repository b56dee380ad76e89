package core

import (
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
)

// Failovers are the brokers of other nodes that have failed over to this one, their host. Safe for concurrent use.
type Failovers struct {
	host *Broker

	mu   sync.Mutex
	list []*Broker // immutable
	// recent has the revocations of the last recentFor. A machine may have failed before it saw them.
	recent []hook.Revocation
}

// New composes the broker of another node. It has the sessions and spools of that node and no listeners. Plugins, configuration,
// alarms, limits and metrics are those of the host. Load and Abandon are called as for other brokers.
func (f *Failovers) New(name string, s store.Store) (*Broker, error) {
	h := f.host
	p := Parts{Version: h.Version, Log: h.Log, Keys: h.Keys, Pressure: h.Pressure, Alarms: h.Alarms,
		Store: s, Engine: goroutine.New(goroutine.Options{})}
	b, err := compose(h.Config(), p, h.Metrics, h)
	if err != nil {
		return nil, err
	}
	b.replica = s
	b.Drained, b.closed = func() { f.remove(b) }, func() { f.handOver(b) }
	b.applyToNode(h.Config())
	if err := b.openNode(h.Services, name, true); err != nil {
		b.Registry.Close()
		return nil, err
	}
	b.checkClock(s)
	b.background.Go(b.purge)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = append(slices.Clone(f.list), b)
	f.followLocked() // a reload may have missed it
	for _, x := range f.recent {
		b.Go(b.reviewer(x, nil))
	}
	return b, nil
}

// follow gives the nodes the present configuration of the host, and tells them of its hooks.
func (f *Failovers) follow() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.followLocked()
}

func (f *Failovers) followLocked() {
	for _, b := range f.list {
		b.applyToNode(f.host.Config())
		b.Router.SetFiltered(f.host.chain.Load().FiltersDeliveries())
	}
}

// Owner returns the broker of this process that has the session of a client, or else the host.
func (f *Failovers) Owner(key mqtt.SessionKey) *Broker {
	list := f.all()
	if len(list) > 0 && f.host.Registry.Get(key) == nil {
		if i := slices.IndexFunc(list, func(b *Broker) bool { return b.Registry.Get(key) != nil }); i >= 0 {
			return list[i]
		}
	}
	return f.host
}

// recentFor is longer than the time from the failure of a machine to the failover of its node.
const recentFor = time.Minute

// review applies a revocation to the sessions of the nodes that have failed over to this machine, or do so soon.
func (f *Failovers) review(x hook.Revocation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.list {
		b.Go(b.reviewer(x, nil)) // b leaves the list before it waits for its goroutines
	}
	if r := f.host.shared; r == nil || !r.Clustered() {
		return
	}
	f.recent = append(f.recent, x)
	time.AfterFunc(recentFor, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.recent[0] = nil
		f.recent = f.recent[1:]
	})
}

// Commands returns the commands about the sessions of b, the failed-over broker of the named node.
func (f *Failovers) Commands(b *Broker, node string) []admin.Command {
	all := append(registry.Commands(b.Registry, node), b.subscriptionCommands(f.host)...)
	return append(all, query.Command(registry.Sources(b.Registry, node)), b.Router.SubscriptionShow(node))
}

// Stores returns the stores of the nodes that have failed over to this machine, by the name of the node.
func (f *Failovers) Stores() map[string]store.Store {
	stores := map[string]store.Store{}
	for _, b := range f.all() {
		stores[b.Node.name] = b.replica
	}
	return stores
}

// remove removes a stopped broker from the host's metrics.
func (f *Failovers) remove(b *Broker) {
	f.mu.Lock()
	f.list = slices.DeleteFunc(slices.Clone(f.list), func(x *Broker) bool { return x == b })
	f.mu.Unlock()
	f.host.Services.remove(b.Node)
}

// handOver counts the pending deliveries of a closed broker, which stay in its store, as handed over. Until its links
// and its store are closed, some may still complete or fail.
func (f *Failovers) handOver(b *Broker) {
	var t totals
	t.add(b)
	f.host.Metrics.DeliveriesHandedOver.Inc(t.queued + t.inflight + b.fromCluster(Cluster.Waiting))
}

func (f *Failovers) all() []*Broker {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.list
}

// tenantMemory implements ledger.Ledger.Hosted.
func (f *Failovers) tenantMemory(mountpoint string) (bytes int64) {
	for _, b := range f.all() {
		bytes += b.Ledger.TenantMemory().UsedIn(mountpoint)
	}
	return bytes
}

// sum adds up a value over the host and the brokers that have failed over to it.
func (f *Failovers) sum(value func(*Broker) int64) int64 {
	n := value(f.host)
	for _, b := range f.all() {
		n += value(b)
	}
	return n
}
