package lifecycle

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/tasks"
)

// Deps are the dependencies of a Journal.
type Deps struct {
	Store  store.Store
	Chain  func() *hook.Chain // the active one
	Memory *ledger.Pool       // for events that wait
	// InTurn is conn.Server.InTenantTurn.
	InTurn func(ctx context.Context, mountpoint string, route func()) error
	// Route is conn.Server.RouteEvent.
	Route func(now time.Time, m *mqtt.Message, clock uint64, b *store.Batch) (deliveries int, flush func())
	// Reconnected reports whether a client has connected to this incarnation, and still has its session.
	Reconnected func(mqtt.SessionKey) bool
	// Online reports whether a client is connected to this node.
	Online func(mqtt.SessionKey) bool
}

// Cluster orders connections among nodes. Safe for concurrent use.
type Cluster interface {
	// NextNumber returns a Connection.Number above after. It may be called with any lock held.
	NextNumber(after uint64) uint64
	// ClockOf converts a Connection.Number to an mqtt.Will.Clock.
	ClockOf(number uint64) uint64
	// HasLease reports whether a message would reach all persistent sessions.
	HasLease() bool
	// CaughtUp reports whether this node has had the time to learn what has happened before its start.
	CaughtUp() bool
	// ReachesAll reports whether all other nodes answer.
	ReachesAll() bool
	// ConnectedElsewhere reports whether the client has had a later connection to another node.
	ConnectedElsewhere(*Connection) bool
	// Routed is called when messages of a mountpoint are on their way.
	Routed(mountpoint string)
	// Reported follows Journal.NotifyWhenReported.
	Reported(mqtt.SessionKey)
}

// Journal has the connections of one node, and their events that are not published yet. Safe for concurrent use. The
// calls for one client are ordered by that client's lock.
type Journal struct {
	// Cluster is nil for a standalone broker. It is set before clients connect.
	Cluster Cluster

	deps      Deps
	observers atomic.Pointer[[]Observer]
	calling   atomic.Pointer[lostCall] // the latest
	ctx       context.Context
	cancel    context.CancelFunc
	workers   tasks.Group
	late      sync.Mutex // held during a lostCall
	storing   sync.Mutex // keeps the writes of numberRecord in order; before mu

	mu          sync.Mutex
	number      uint64 // the greatest so far
	started     bool
	lost        []*Connection // until Start
	unsure      []ended       // see postpone; a worker runs unless it is nil
	unsureBytes int64         // their sum
	clients     clients
	queues      map[string][]*Event // by mountpoint; once started, each has a worker
	backlog     int                 // events that are not committed
}

// client has an observed connection, or events that wait, or both.
type client struct {
	connection *Connection
	pending    int
	notify     bool // see NotifyWhenReported
}

// clients has the clients by mountpoint and client identifier.
type clients map[string]map[string]client

func (all clients) get(key mqtt.SessionKey) client { return all[key.Mountpoint][key.ClientID] }

func (all clients) put(key mqtt.SessionKey, x client) {
	if all[key.Mountpoint] == nil {
		all[key.Mountpoint] = map[string]client{}
	}
	all[key.Mountpoint][key.ClientID] = x
}

func (all clients) remove(key mqtt.SessionKey) {
	delete(all[key.Mountpoint], key.ClientID)
	if len(all[key.Mountpoint]) == 0 {
		delete(all, key.Mountpoint)
	}
}

// numberRecord has the greatest number that observers have seen.
const numberRecord = store.ConnectionPrefix

// Open reads the connections that the previous incarnation has left, before clients connect. The error is that of the store.
// The caller calls Start and Close.
func Open(d Deps) (*Journal, error) {
	j := &Journal{deps: d, clients: clients{}, queues: map[string][]*Event{}}
	j.ctx, j.cancel = context.WithCancel(context.Background())
	j.Observe(nil)
	return j, j.readLost()
}

// Observe replaces the observers.
func (j *Journal) Observe(list []Observer) { j.observers.Store(&list) }

// HasObservers reports whether there is an Observer.
func (j *Journal) HasObservers() bool { return len(*j.observers.Load()) > 0 }

func (j *Journal) selects(key mqtt.SessionKey) bool {
	return slices.ContainsFunc(*j.observers.Load(), func(o Observer) bool { return o.Selects(key) })
}

// fenced reports whether this is a cluster node whose store has failed. The next incarnation reports its connections.
func (j *Journal) fenced() bool { return j.Cluster != nil && j.deps.Store.Refuses(false) != nil }

// ErrBacklog is the error of Admit.
var ErrBacklog = errors.New("too many client events are waiting to be published; the client can retry, or connect to another node")

// Admit returns ErrBacklog if there is no memory for the events of a client, which must then be refused. j may be nil.
func (j *Journal) Admit(of *hook.Client) error {
	if j != nil && j.selects(of.Key) && j.deps.Memory.Check(ledger.Payer(of.Key.Mountpoint, of.Principal), 1) != nil && !internal(of) {
		return ErrBacklog
	}
	return nil
}

func internal(c *hook.Client) bool { return c.Principal.Identity().Source == mqtt.SourceBroker }

// Wants reports whether an observer or a hook needs to know of a client's connections. j may be nil.
func (j *Journal) Wants(of *hook.Client) bool {
	return j != nil && (j.deps.Chain().ReportsLost() || j.selects(of.Key)) && !internal(of) && !j.fenced()
}

// Begin returns a connection that began at a time, or nil unless the journal Wants it. The caller commits b
// before it tells hooks about the client, and finally calls Release.
func (j *Journal) Begin(at time.Time, of *hook.Client, expiry time.Duration, b *store.Batch) *Connection {
	if !j.Wants(of) {
		return nil
	}
	c := &Connection{Key: of.Key, Username: of.Username, Principal: of.Principal, Address: of.Peer.Addr(), Port: of.Through().Addr.Port(),
		Version: of.Version, ConnectedAt: at.UnixMilli(), Expiry: expiry}
	c.holds.Store(1)
	j.Renumber(c)
	if j.deps.Chain().ReportsLost() && j.deps.Store.Refuses(false) == nil {
		c.nameRecord()
		c.put(b)
	}
	return c
}

// Renumber makes c, which may be nil, the latest connection. It is called when c gets its session: concurrent connections of a
// client may have overtaken each other since Begin.
func (j *Journal) Renumber(c *Connection) {
	if c == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.Cluster != nil {
		j.number = j.Cluster.NextNumber(j.number)
	} else {
		j.number = max(j.number+1, uint64(max(0, time.Now().UnixMicro())))
	}
	c.Number = j.number
}

func (c *Connection) nameRecord() {
	if c.record == "" {
		c.record = store.ConnectionPrefix + c.Key.Mountpoint + "\x00" + strconv.FormatUint(c.Number, 36)
	}
}

func (c *Connection) put(b *store.Batch) {
	value, _ := json.Marshal(c) // cannot fail
	b.PinRecord(c.record, value)
	b.Sync = true
}

// Connected tells the observers that c, which may be nil, was accepted, unless they know that.
func (j *Journal) Connected(now time.Time, c *Connection, r Request) {
	if c == nil || c.Observed || !j.selects(c.Key) {
		return
	}
	c.Observed = true
	c.nameRecord()
	c.holds.Add(1) // until Disconnected is published
	j.mu.Lock()
	defer j.mu.Unlock()
	j.pushLocked(&Event{Kind: Connected, Time: now, Key: c.Key, Connection: c, Request: r}, c)
}

// Disconnected tells the observers that c, which may be nil, has ended. It returns the argument for the disconnect hooks.
func (j *Journal) Disconnected(now time.Time, c *Connection, reason string) hook.Disconnect {
	if c == nil {
		return hook.Disconnect{Reason: reason}
	}
	stale := j.postpone(c, reason)
	if c.Observed {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.pushLocked(&Event{Kind: Disconnected, Time: now, Key: c.Key, Connection: c, Reason: reason}, nil)
	}
	return hook.Disconnect{Reason: reason, Connection: c.Number, Stale: stale, Holder: func() func() {
		c.holds.Add(1)
		return func() { j.Release(c) }
	}}
}

// Release ends the caller's use of c, which may be nil: the disconnect hooks have returned, or c never got a session.
func (j *Journal) Release(c *Connection) {
	if c != nil && c.holds.Add(-1) == 0 && c.record != "" && j.ctx.Err() == nil {
		var b store.Batch
		b.DropRecord(c.record)
		b.Submit(j.deps.Store, func(error) {}) // after a failure, the end is reported again
	}
}

// Add queues an event of the kind Subscribed or Unsubscribed, and sets its Connection. It returns false if there is no memory
// for it. These events leave half of the share of a tenant or user to the others.
func (j *Journal) Add(e *Event) bool {
	j.mu.Lock()
	e.Connection = j.clients.get(e.Key).connection
	j.mu.Unlock()
	who := e.payer()
	if j.deps.Memory.Check(who, e.bytes()+j.deps.Memory.UsedByParty(who)) != nil {
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	e.Connection = j.clients.get(e.Key).connection // it may have ended meanwhile
	j.pushLocked(e, e.Connection)
	return true
}

// Check queues an event of the kind Checked, unless the client is Pending. So an observer can publish the present state of a
// client, in order with its changes.
func (j *Journal) Check(key mqtt.SessionKey) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if x := j.clients.get(key); x.pending == 0 {
		j.pushLocked(&Event{Kind: Checked, Time: time.Now(), Key: key, Connection: x.connection}, x.connection)
	}
}

// pushLocked queues an event, after which its client has the connection current.
func (j *Journal) pushLocked(e *Event, current *Connection) {
	mountpoint := e.Key.Mountpoint
	j.deps.Memory.Charge(e.payer(), e.bytes())
	x := j.clients.get(e.Key)
	j.clients.put(e.Key, client{current, x.pending + 1, x.notify && current == nil})
	j.backlog++
	queue, served := j.queues[mountpoint]
	j.queues[mountpoint] = append(queue, e)
	if j.started && !served {
		j.workers.Go(func() { j.work(mountpoint) })
	}
}

// Connections returns the open connections of a mountpoint that observers know of.
func (j *Journal) Connections(mountpoint string) (list []*Connection) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, x := range j.clients[mountpoint] {
		if x.connection != nil {
			list = append(list, x.connection)
		}
	}
	return list
}

// Pending reports whether a client has events whose messages are not committed. It may be called with any lock held.
func (j *Journal) Pending(key mqtt.SessionKey) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.clients.get(key).pending > 0
}

// NotifyWhenReported is Pending for a client whose session has ended. After the result true, Cluster.Reported is called when the
// client is no longer pending, unless it has connected again.
func (j *Journal) NotifyWhenReported(key mqtt.SessionKey) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	x := j.clients.get(key)
	if x.pending > 0 {
		x.notify = true
		j.clients.put(key, x)
	}
	return x.pending > 0
}

// Backlog returns the number of pending events of all clients.
func (j *Journal) Backlog() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.backlog
}
