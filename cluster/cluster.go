package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/commands"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/lease"
	"github.com/lunemq/lunemq/cluster/gossip/routes"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/handover/recovery"
	"github.com/lunemq/lunemq/cluster/handover/sessions"
	"github.com/lunemq/lunemq/cluster/handover/spools"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/handover/wills"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/records"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// The dependencies and the configuration of a cluster.
type (
	Parts       = local.Parts
	Replication = local.Replication
	Config      = local.Config
	TLSLink     = local.TLSLink
	Event       = local.Event
)

// Kinds of an Event.
const (
	SessionMigrated = local.SessionMigrated
	BacklogKept     = local.BacklogKept
	OrderRestored   = local.OrderRestored
)

// Cluster is this node's part of the cluster. Safe for concurrent use.
type Cluster struct {
	node     *local.Node
	table    *table.Table
	members  *members.Members
	calls    *call.Calls
	lease    *lease.Lease
	local    *routes.Local
	remote   *routes.Remote
	retained *routes.Retained
	wills    *wills.Wills
	migrator *migrator.Migrator
	recovery *recovery.Recovery
	sessions *sessions.Sessions
	spools   *spools.Mover
	commands *commands.Commands
	records  *records.Records
}

// New reads what a broker's store has of the cluster, and connects it with the broker, which must not be in use yet. It
// fills in the fields of p that are parts of the broker.
func New(b *core.Broker, p Parts) (c *Cluster, err error) {
	p.Router, p.Registry, p.Services, p.Store, p.Metrics, p.Alarms = b.Router, b.Registry, b.Control(), b.Store, b.Metrics, b.Alarms
	p.PublishWill, p.Reserved, p.Limits = b.Server.PublishWill, b.Server.IsReserved, b.OfflineLimits
	p.Dropped = func(m *mqtt.Message, r mqtt.DropReason) { b.Registry.OnDrop(mqtt.SessionKey{}, m, r) }
	p.WaitingWill, p.ExpectWill, p.Pace = b.Server.WaitingWill, b.Server.ExpectWill, b.Server.Pace
	p.InTenantTurn, p.MemoryPool = b.Server.InTenantTurn, b.Node.MemoryPool
	p.Spans, p.Admission, p.AwaitsRecords = b.Server.Spans, b.Server.Admission, b.Server.AwaitsRecords
	if p.Replication.Failover > 0 {
		b.Ledger.ExpectFailovers()
	}
	n := local.New(p)
	c = &Cluster{node: n}
	rejoins, err := recovery.Identify(n)
	if err != nil {
		return nil, err
	}
	if c.table, err = table.Open(n); err != nil {
		return nil, err
	}
	p.Registry.ClusterShares = c.table
	p.Router.Retained().LimitTopics(c.table.MayAddRecord)
	if rejoins {
		b.ForgetWills()
	}
	c.calls = call.New(call.Config{Self: n.Self, Context: n.Context, Go: n.Go,
		Send: func(to membership.Node, frame []byte) bool { return c.members.Peer(to).Send(link.Call, frame) }})
	links := &peer.Links{Node: n, Table: c.table, Receive: c.receive}
	if c.members, err = members.New(links); err != nil {
		return nil, err
	}
	c.records = records.New(n, c.table, c.members)
	links.Ping, links.CatchUp, c.table.AwaitPeers = c.records.Ping, c.records.AskToCatchUp, c.records.AwaitPeers
	if c.lease, err = lease.New(n, c.table, c.members, c.calls); err != nil {
		return nil, err
	}
	c.local, c.remote = routes.NewLocal(n, c.table), routes.NewRemote(n, c.table, c.members)
	if c.retained, err = routes.NewRetained(n, c.table, c.members); err != nil {
		return nil, err
	}
	c.wills = wills.New(n, c.table, c.members, c.calls, c.lease, c.retained)
	transfers := transfer.New(n, c.calls, c.members.Linked)
	if c.migrator, err = migrator.New(n, c.table, c.members, c.calls, transfers); err != nil {
		return nil, err
	}
	c.recovery = recovery.New(n, c.table, c.members, c.calls, c.migrator)
	parts := sessions.Parts{Node: n, Table: c.table, Members: c.members, Calls: c.calls, Migrator: c.migrator,
		Recovery: c.recovery, Wills: c.wills, Lease: c.lease}
	if c.spools, err = spools.New(n, c.members, c.calls, transfers); err != nil {
		return nil, err
	}
	if c.sessions, err = sessions.New(parts); err != nil {
		return nil, err
	}
	c.commands = commands.New(parts, c.sessions, c.spools)
	links.Addressed, links.Hold, links.Unpublished = c.migrator.Addressed, c.migrator.Hold, c.retained.Unpublished
	c.wills.TakenOver, c.migrator.Wills = c.sessions.TakenOver, c.wills
	c.migrator.RoutesStale, c.migrator.Opened = c.remote.Stale, c.sessions.Opened()
	c.recovery.Opened, c.spools.Replicated = c.sessions.Opened(), c.lease.Replicated()
	c.lease.Uninformed = func() bool { return c.recovery.Learner() && c.sessions.Joining() }
	c.local.Changed = c.migrator.Subscribed
	c.table.Watch(func([]gossip.Change) { c.open() })
	c.members.Events = members.Events{Added: c.remote.Load, Presence: c.remote.Reload, Members: c.migrator.Members,
		Reach: c.reach, Link: c.link, Leaving: c.recovery.Leaving, Removing: c.recovery.Removing, Removed: c.removed,
		Opened: func(n membership.Node) { c.remote.Opened(n, c.local.Groups()) }}
	if err = c.members.Load(); err != nil {
		return nil, err
	}
	p.Router.Join(c.local, c.retained, n.LastID())
	r := p.Registry
	r.Coordinator, r.Elsewhere, r.Part, r.Publish = c.sessions, c.migrator.Elsewhere, c.part, c.wills.Publish
	r.RemoteTakers = routes.NewTakers(n, c.calls, func() bool { return c.members.AwaitsRestores() || c.migrator.LacksRoutes() }).Ask
	r.Lifecycle.Cluster = c.wills.Lifecycle()
	r.Subscribe = func(x *registry.Client, sub mqtt.Subscription) {
		p.Router.Subscribe(x.Key().Mountpoint, sub, x, x.Session().Persistent())
	}
	r.HoldRoute = func(x *registry.Client, sub mqtt.Subscription, b *store.Batch) { p.Router.HoldRoute(x, sub, b) }
	b.Server.Permits, b.Server.Lease = c.Permits, c.lease
	return c, nil
}

// receive is peer.Links.Receive.
func (c *Cluster) receive(from membership.Node, kind link.Kind, body []byte) error {
	switch kind {
	case link.Ownership:
		return c.sessions.Receive(from, body)
	case link.Migration:
		return c.migrator.Receive(from, body)
	case link.Records:
		return c.records.Receive(from, body)
	}
	return c.calls.Receive(from, body)
}

// link is members.Events.Link.
func (c *Cluster) link(n membership.Node, open bool) {
	c.migrator.Link(n, open)
	if !open {
		c.calls.Severed(n)
		c.records.Severed(n)
		c.sessions.Severed(n)
	}
}

// reach is members.Events.Reach.
func (c *Cluster) reach() {
	c.migrator.SetRevision(c.members.View().Revision)
	c.sessions.Reach()
	c.lease.Wake()
	c.records.Wake()
	c.open()
	c.node.Wake()
}

// removed is members.Events.Removed.
func (c *Cluster) removed(p *peer.Peer) {
	for c.remote.Stale() { // no further message must be routed to the peer
		c.remote.Turn()
	}
	c.recovery.Removed(p)
}

// open lets clients register if the router has the routes of the other nodes. Called with the table's lock held.
func (c *Cluster) open() {
	if !c.remote.Stale() {
		c.sessions.Open(time.Now())
	}
}

// part is registry.Deps.Part: each member begins with another part of the packet identifiers.
func (c *Cluster) part() (part, parts int) {
	all := c.node.Directory.View().Members
	self := slices.IndexFunc(all, func(m membership.Member) bool { return m.ID == c.node.Self })
	return max(0, self), max(1, len(all))
}

// Run begins to open links. It is called when sessions and retained messages are restored, and the directory has this
// node. The channel is closed when clients can register.
func (c *Cluster) Run() (opened <-chan struct{}) {
	c.table.Start()
	c.local.Reconcile() // first, so that pending migrations take back what they still need
	if err := errors.Join(c.recovery.Start(), c.migrator.Start()); err != nil {
		c.node.Log.Error("cluster: cannot read the session migrations that were pending when this node stopped", "err", err)
	}
	c.retained.Reconcile()
	c.wills.Start()
	c.table.Publish()
	c.spools.Start()
	c.node.Start(time.Now())
	c.node.Go(c.loop)
	c.node.Go(c.members.StepAside)
	c.node.Go(c.lease.Run)
	c.node.Go(c.table.RunInheritance)
	c.records.Start()
	return c.sessions.Opened()
}

// CatchUp returns when this node has the shared records of the reachable members, or ctx ends. It is called after Run.
func (c *Cluster) CatchUp(ctx context.Context) { c.records.CatchUp(ctx) }

// Accept serves a connection to this node's link listener. It returns at once.
func (c *Cluster) Accept(nc net.Conn) {
	if c.node.Started().IsZero() {
		_ = nc.Close()
		return
	}
	c.members.Mesh().Accept(nc)
}

// Stopping is called before the clients of a node that stops are disconnected. Their sessions stay here.
func (c *Cluster) Stopping() {
	c.migrator.Stopping()
	c.lease.Stopping()
	c.wills.Stopping()
}

// DismissClients disconnects all clients and refuses further ones, for a node that is no longer a member.
func (c *Cluster) DismissClients() {
	c.members.SetLeaving(true)
	c.members.Seal()
	c.members.DisconnectAll()
}

// Lease returns the lease without which this node acknowledges no QoS 1 or 2 message.
func (c *Cluster) Lease() *lease.Lease { return c.lease }

// Close waits up to a second for migrations to other nodes, closes all links, and waits for the cluster's goroutines.
// The directory stays open.
func (c *Cluster) Close() {
	c.Stopping()
	c.wills.Close()
	for began := time.Now(); time.Since(began) < local.Patience; {
		if _, wanted := c.migrator.Count(); wanted == 0 || !c.node.Sleep(c.node.Context, 10*time.Millisecond) {
			break
		}
	}
	c.node.Stop()
	c.records.Close()
	c.members.Mesh().Close()
	c.node.Wait()
	c.lease.Close()
	c.table.Publish()
	c.table.Close()
}

// Permits returns an error if a client's packet must be refused at present. It does not block.
func (c *Cluster) Permits(t packet.Type) error { return c.members.Permits(t) }

// Hash returns a number that is equal on nodes with equal tables. It includes the latest changes of this node's
// clients.
func (c *Cluster) Hash() uint64 {
	c.table.Publish()
	c.table.Lock()
	defer c.table.Unlock()
	return c.table.Hash()
}

// Links returns how many nodes take messages from this one.
func (c *Cluster) Links() int { return len(c.members.Reachable()) }

// Settled reports whether this node has completed its part in the last change of the members, and holds no tiebreaker.
func (c *Cluster) Settled() bool { return c.recovery.Settled() }

// Members returns all nodes of the cluster, by name.
func (c *Cluster) Members() []members.Member { return c.members.List() }

// Rows returns the metrics of the other nodes.
func (c *Cluster) Rows() []metric.PeerRow { return c.members.Rows() }

// Waiting returns how many messages other nodes have not acknowledged.
func (c *Cluster) Waiting() int64 { return c.members.Waiting() }

// Migrating returns the number of sessions for which this node still passes on messages, or waits for them.
func (c *Cluster) Migrating() int {
	n, _ := c.migrator.Count()
	return n + c.recovery.Drains()
}

// Commands returns the commands about the cluster. stop stops this process once its node has left. Those of a nil
// Cluster only describe themselves.
func (c *Cluster) Commands(stop func()) []admin.Command {
	if c == nil {
		c = &Cluster{}
	}
	return c.commands.List(stop)
}

// Nodes returns the other nodes, for commands about all of them.
func (c *Cluster) Nodes() admin.Nodes { return c.commands }

// Serve sets the function that runs the commands of other nodes.
func (c *Cluster) Serve(execute commands.Execute) { c.commands.Serve(execute) }
