package core_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// TestFailovers: the sessions of another node are restored from its store, counted with those of the host, and stay in
// that store at the end.
func TestFailovers(t *testing.T) {
	disk := &fuse{Store: memstore.New()}
	disk.left.Store(100)
	lasting := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60}
	other := brokertest.Start(t, brokertest.Options{Store: disk})
	c, _ := other.Connect(lasting)
	c.Subscribe(mqtt.AtLeastOnce, "a")
	c.Close()
	p, _ := other.Connect(packet.Connect{ClientID: "p", CleanStart: true})
	p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte("1")})
	other.Stop()

	host := brokertest.Start(t, brokertest.Options{})
	host.Connect(packet.Connect{ClientID: "online", CleanStart: true})
	failover, err := host.Failovers.New("other@host", disk)
	if err != nil {
		t.Fatal(err)
	}
	if err := failover.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if failover.Ledger.ReplicatedMemory() == nil {
		t.Error("the node has the ledger of a standalone broker")
	}
	later := time.Now()
	sessions := func(want int64) {
		t.Helper()
		later = later.Add(time.Hour) // snapshots are kept for some seconds
		if got := host.Catalogue.Snapshot(later).Get("queue_processes").Value; got != want {
			t.Errorf("%d sessions, want %d", got, want)
		}
		host.Balanced()
	}
	sessions(2)
	if failover.Registry.Get(mqtt.SessionKey{ClientID: "c"}) == nil {
		t.Error("the session was not restored")
	}
	if err := failover.Abandon(10 * time.Second); err != nil {
		t.Error(err)
	}
	sessions(1)
	if s, err := disk.Session(mqtt.SessionKey{ClientID: "c"}); err != nil || s == nil {
		t.Errorf("the store has %+v, %v", s, err)
	}
}

func TestFailovers_SubscriptionCommands(t *testing.T) {
	disk := &fuse{Store: memstore.New()}
	disk.left.Store(100)
	other := brokertest.Start(t, brokertest.Options{Store: disk})
	other.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
	other.Stop()

	host, commands := brokertest.Start(t, brokertest.Options{}), admin.NewRegistry()
	failover, err := host.Failovers.New("other@host", disk)
	if err == nil {
		err = errors.Join(failover.Load(t.Context()), commands.Add(host.Failovers.Commands(failover, "other@host")...))
	}
	if err != nil {
		t.Fatal(err)
	}
	failover.SetReady()
	for _, verb := range []string{"subscribe", "unsubscribe"} { // the second fails without a subscription
		call, err := commands.Parse([]string{"session", verb, "client-id=c", "topic=a"})
		if err == nil {
			_, err = commands.ExecuteLocal(t.Context(), call)
		}
		if err != nil {
			t.Errorf("%s: %v", verb, err)
		}
	}
	if err := failover.Abandon(10 * time.Second); err != nil {
		t.Error(err)
	}
}

// revokeAll revokes every subscription.
type revokeAll struct{}

func (revokeAll) Connection(*hook.Client) bool           { return false }
func (revokeAll) Subscription(*hook.Client, string) bool { return true }
func (revokeAll) Will(*hook.Client, string) bool         { return false }

// TestFailovers_Review: a revocation reaches the sessions of a node that has failed over.
func TestFailovers_Review(t *testing.T) {
	disk := &fuse{Store: memstore.New()}
	disk.left.Store(100)
	other := brokertest.Start(t, brokertest.Options{Store: disk})
	c, _ := other.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
	c.Subscribe(mqtt.AtLeastOnce, "a")
	other.Stop()

	host := brokertest.Start(t, brokertest.Options{})
	failover, err := host.Failovers.New("other@host", disk)
	if err == nil {
		err = errors.Join(failover.Load(t.Context()), host.SetHooks(nil)) // no plugin permits anything
	}
	if err != nil {
		t.Fatal(err)
	}
	failover.SetReady()
	host.Review(revokeAll{}, nil)
	brokertest.Eventually(t, func() bool { return failover.Router.Subscriptions() == 0 })
	if err := failover.Abandon(10 * time.Second); err != nil {
		t.Error(err)
	}
}

// lastAcknowledgement is a cluster whose peer acknowledges a delivery while the links close.
type lastAcknowledgement struct {
	core.Cluster
	broker  *core.Broker
	waiting atomic.Int64
}

func (c *lastAcknowledgement) Waiting() int64 { return c.waiting.Load() }
func (*lastAcknowledgement) Stopping()        {}
func (c *lastAcknowledgement) Close()         { c.broker.Metrics.DeliveriesHandedOver.Inc(c.waiting.Swap(0)) }

// TestFailovers_CountDeliveriesOnce: a delivery that completes during the failback is not also counted as left behind.
func TestFailovers_CountDeliveriesOnce(t *testing.T) {
	host := brokertest.Start(t, brokertest.Options{})
	failover, err := host.Failovers.New("other@host", memstore.New())
	if err != nil {
		t.Fatal(err)
	}
	c := &lastAcknowledgement{broker: failover}
	failover.Cluster = c
	host.Metrics.DeliveriesMade.Inc(c.waiting.Add(1))
	if err := failover.Abandon(10 * time.Second); err != nil {
		t.Error(err)
	}
	if bad := host.Imbalance(); bad != "" {
		t.Error(bad)
	}
}

// TestFailovers_ShareTheHostsRules: a node that has failed over queues what the host's listeners would deliver, and knows what
// plugins have told the host.
func TestFailovers_ShareTheHostsRules(t *testing.T) {
	disk, key := memstore.New(), mqtt.SessionKey{ClientID: "c"}
	var b store.Batch
	b.AddSession(&store.Session{Key: key, Expiry: store.Forever, Offline: time.Now(), Subscriptions: []mqtt.Subscription{{Filter: "#", QoS: 1}}})
	disk.Commit(&b, func(error) {})
	host := brokertest.Start(t, brokertest.Options{ACL: "topic read permitted", Set: []string{"acl.format=mosquitto"}})
	guest, err := host.Failovers.New("other@host", disk)
	if err == nil {
		err = guest.Load(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Abandon(10 * time.Second)
	for _, name := range []string{"denied", "permitted"} {
		guest.Server.Inject(time.Now(), nil, &mqtt.Message{Topic: name, QoS: mqtt.AtLeastOnce}, nil)
	}
	if x := guest.Registry.Migrations().Extent(key); x.Messages != 1 {
		t.Errorf("%d messages are queued", x.Messages)
	}
	host.Server.OpenTopics("bridge", map[string][]string{"": {"$aws/#"}})
	if guest.Server.IsReservedTopic(&mqtt.Message{Topic: "$aws/a"}) {
		t.Error("its bridges cannot publish to an opened topic")
	}
	if host.Failovers.Owner(key) != guest {
		t.Error("a script cannot reach its sessions")
	}
}
