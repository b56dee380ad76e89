package bridge

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Timing has the delays of bridges. A zero field selects its default.
type Timing struct {
	Alarm    time.Duration // until a fault raises an alarm; 30 s
	Takeover time.Duration // until another node replaces an active node that does not answer; 10 s
	Ack      time.Duration // until a missing acknowledgement ends the connection; 30 s
	Quota    time.Duration // until a message that is refused with "quota exceeded" becomes a dead letter; 1 h
	Refusal  time.Duration // the same for reason codes that name no cause; 1 min
	Probe    time.Duration // between probes of the first address; 5 s
}

// Bridges are all enabled bridges of a machine. Safe for concurrent use.
type Bridges struct {
	host   *broker.Host
	log    *slog.Logger
	alarms *alarm.List
	claims *shared.Collection
	nodes  func() []*broker.Node // that run on this machine
	timing Timing
	memory *ledger.Pool // of the bridges of tenants
	input  fair.Gate    // see relay.reserveInput

	// brokerID identifies this broker, or its cluster, among all brokers with bridges.
	brokerID    string
	proof       string // from which brokerID is derived, see brokerIDOf; "" in a cluster
	peerClients peerClients

	mu   sync.Mutex                // held during changes of list
	list atomic.Pointer[[]*bridge] // in the order of Config.Specs; never nil
}

// New returns a set without bridges. They run as services of host, and so end when its plugin stops.
func New(host *broker.Host, t Timing) *Bridges {
	s := &Bridges{memory: host.MemoryPool("bridge_messages", memoryShare), input: fair.Gate{Pool: host.TenantPool("bridge_input", 2*memoryShare)},
		host: host, log: host.Log, alarms: host.Alarms, claims: host.Shared("bridges"), nodes: host.Nodes,
		timing: t.withDefaults(), brokerID: host.ClusterID()}
	if s.brokerID == "" {
		s.proof = rand.Text()
		s.brokerID = brokerIDOf(s.proof)
	}
	s.list.Store(new([]*bridge))
	return s
}

func (t Timing) withDefaults() Timing {
	if t.Alarm == 0 {
		t.Alarm = 30 * time.Second
	}
	if t.Takeover == 0 {
		t.Takeover = 10 * time.Second
	}
	if t.Ack == 0 {
		t.Ack = 30 * time.Second
	}
	if t.Quota == 0 {
		t.Quota = time.Hour
	}
	if t.Probe == 0 {
		t.Probe = 5 * time.Second
	}
	if t.Refusal == 0 {
		t.Refusal = time.Minute
	}
	return t
}

func (s *Bridges) clustered() bool { return s.proof == "" }

// Configure applies a configuration. It reconnects only bridges that differ, and does not wait for their
// connections. The spool of a removed bridge keeps its entries.
func (s *Bridges) Configure(cfg *Config) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := slices.Clone(*s.list.Load())
	var list, changed []*bridge
	for _, spec := range cfg.Specs() {
		b := s.newBridge(spec)
		if i := slices.IndexFunc(old, func(b *bridge) bool { return b.spec.Name == spec.Name }); i >= 0 {
			before := old[i]
			old = slices.Delete(old, i, i+1)
			if reflect.DeepEqual(before.spec, spec) && !before.unstarted {
				list = append(list, before)
				continue
			}
			if before.spec.mountpoint() == spec.mountpoint() { // or another tenant's broker would be told the old filters
				b.history = before.history
			}
		}
		list, changed = append(list, b), append(changed, b)
	}
	for _, b := range old {
		s.host.RemoveService(b.service())
	}
	s.list.Store(&list) // before they connect, because OnRegister uses it, and before forget looks for them
	for _, b := range old {
		s.host.Go(func() { s.forget(b) })
	}
	var errs []error
	for _, b := range changed {
		s.host.Reserve(mqtt.SessionKey{Mountpoint: b.spec.mountpoint(), ClientID: clientPrefix + b.spec.Name})
		err := s.host.SetService(b.service(), broker.Service{Spools: b.spools(), Run: b.run, Serve: b.serve})
		b.unstarted = err != nil
		if err != nil {
			errs = append(errs, fmt.Errorf("bridge %s: %w", b.spec.Name, err))
		}
	}
	s.host.OpenTopics(reservedFilters(list))
	return errors.Join(errs...)
}

// Close empties the set. The broker has ended the services of a plugin before it calls Stop.
func (s *Bridges) Close() {
	s.list.Store(new([]*bridge))
	s.host.OpenTopics(nil)
}

// forget deletes the local session of a removed bridge. The last node that had the bridge resets its claim too. The
// client identifier stays, because the session at the remote broker does.
func (s *Bridges) forget(b *bridge) {
	b.history.running.Lock() // a run that is still connecting would create the session again
	defer b.history.running.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	nodes := s.nodes()
	if len(nodes) == 0 || s.find(b.spec.Name) != nil {
		return
	}
	s.host.Disconnect(b.sessionKey(nodes[0]), true)
	for _, other := range nodes[0].Others() {
		if _, err := b.askStatus(ctx, nodes[0], other); !errors.Is(err, broker.ErrNoService) {
			return
		}
	}
	// A claim that remains only keeps a bridge of the same name from sending the retained messages again.
	_, _ = s.claims.Update(ctx, func(tx *shared.Tx) error {
		if s.find(b.spec.Name) != nil {
			return nil
		}
		id := parseClaim(tx.Get(b.spec.Name)).ClientID
		if id == "" {
			tx.Delete(b.spec.Name)
			return nil
		}
		value, err := json.Marshal(claim{ClientID: id, Setting: b.spec.ClientID})
		tx.Put(b.spec.Name, string(value))
		return err
	})
}

// find returns a bridge by name, or nil.
func (s *Bridges) find(name string) *bridge {
	for _, b := range *s.list.Load() {
		if b.spec.Name == name {
			return b
		}
	}
	return nil
}

// clientPrefix begins the client identifiers of bridges at the local broker.
const clientPrefix = "bridge:"

func (s *Bridges) newBridge(spec Spec) *bridge {
	b := &bridge{spec: spec, topics: spec.ordered(), set: s, mark: markOf(s.brokerID, spec.Name), history: new(history),
		retryNow: make(chan struct{}, 1), status: status{state: starting, since: time.Now()}}
	id := b.configuredClientID()
	b.clientID.Store(&id)
	return b
}

// configuredClientID returns the client identifier that this machine's settings give.
func (b *bridge) configuredClientID() string {
	if b.spec.ClientID != "auto" {
		return b.spec.ClientID
	}
	host, _ := os.Hostname()
	return host + "." + b.spec.Name
}

// Retry makes bridges that are down connect at once, and returns their number. An empty name selects all.
func (s *Bridges) Retry(name string) (n int) {
	for _, b := range *s.list.Load() {
		if name == "" || b.spec.Name == name {
			signal(b.retryNow)
			n++
		}
	}
	return n
}

// Rows returns the table of bridges for metrics. Queues are those of all nodes that run on this machine.
func (s *Bridges) Rows() (list []Row) {
	for _, b := range *s.list.Load() {
		list = append(list, b.row())
	}
	return list
}

func (b *bridge) row() Row {
	h := b.history
	row := Row{Name: b.spec.Name, Remote: b.address().String(), ClientID: *b.clientID.Load(),
		Out0: h.out[0].Load(), Out1: h.out[1].Load(), Out2: h.out[2].Load(),
		In0: h.in[0].Load(), In1: h.in[1].Load(), In2: h.in[2].Load(),
		Dropped: h.dropped.Load(), Looped: h.looped.Load(), Errors: h.errors.Load(), InFlight: b.inFlight.Load(), MaxWaiting: -1}
	if b.spec.Buffered > 0 {
		row.MaxWaiting = int64(b.spec.Buffered)
	}
	if b.set.clustered() {
		row.Active = b.claim().Node
	}
	row.SetAside = b.setAside.Load()
	for _, n := range b.set.nodes() {
		if s := n.Spool(b.service() + incomingSuffix); s != nil {
			row.SetAside += s.Stats().Entries
			row.Dropped += s.Stats().Dropped()
			row.DeadLetters += s.DeadLetters().Stats().Entries
		}
		for _, s := range b.spoolsOf(n) {
			st := s.Stats()
			row.Waiting += st.Entries
			row.Dropped += st.Dropped()
			row.DeadLetters += s.DeadLetters().Stats().Entries
			if st.Entries > 0 {
				row.OldestSeconds = max(row.OldestSeconds, int64(time.Since(st.Oldest)/time.Second))
			}
		}
	}
	row.Waiting = max(0, row.Waiting-row.InFlight)
	row.State, row.Since, row.Error = b.status.get()
	if row.State == up {
		row.Up = 1
	}
	return row
}

// service returns the name of the bridge's service and of its spool.
func (b *bridge) service() string { return "bridge." + b.spec.Name }

// initialSuffix ends the name of the spool for messages that precede those of the bridge's spool, see initial.go.
const initialSuffix = ".initial"

// spools returns the definitions of the bridge's spools.
func (b *bridge) spools() []spool.Config {
	main := spool.Config{Name: b.service(), Mountpoint: b.spec.mountpoint(), Accept: b.accept, Owners: b.spec.Version != int(mqtt.V5), // see wouldLoop
		MaxBytes: int64(b.spec.MaxBytes), MaxEntries: int64(b.spec.Buffered), DropOldest: b.spec.WhenFull == "drop_oldest"}
	for i := range b.topics {
		if t := &b.topics[i]; t.Out {
			main.Filters = append(main.Filters, t.Local+t.Pattern)
		}
	}
	// The initial messages are in the store already, so a limit would only lose them.
	list := []spool.Config{{Name: b.service() + initialSuffix, Mountpoint: main.Mountpoint, MaxBytes: spool.Unlimited}, main}
	if b.hasIncoming() {
		list = append(list, spool.Config{Name: b.service() + incomingSuffix, Mountpoint: main.Mountpoint, MaxBytes: main.MaxBytes, DropOldest: main.DropOldest})
	}
	return list
}

// spoolsOf returns the bridge's outgoing spools on a node, in the order in which they are sent.
func (b *bridge) spoolsOf(n *broker.Node) (list []*spool.Spool) {
	for _, name := range []string{b.service() + initialSuffix, b.service()} {
		if s := n.Spool(name); s != nil {
			list = append(list, s)
		}
	}
	return list
}

// sessionKey returns the key of the bridge's local session on a node.
func (b *bridge) sessionKey(n *broker.Node) mqtt.SessionKey {
	key := mqtt.SessionKey{Mountpoint: b.spec.mountpoint(), ClientID: clientPrefix + b.spec.Name}
	if b.set.clustered() {
		key.ClientID += ":" + n.Name()
	}
	return key
}
