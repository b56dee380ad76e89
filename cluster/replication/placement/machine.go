package placement

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
	"github.com/lunemq/lunemq/cluster/replication/replica"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Config is what a Machine needs.
type Config struct {
	// Dir has the logs, and the replicas of the stores of other nodes. Own is the store of this machine's node.
	Dir, Own string
	// Bootstrap is set if the node of this machine has no group yet: its store becomes the first replica. If a group
	// exists and Bootstrap is set, the node has two stores from then on.
	Bootstrap bool
	// Replicas is the number of machines that keep the store of this machine's node, if there are so many. Other nodes
	// get the same number until their machines have sent their own.
	Replicas int
	// FailoverAfter is the silence after which a group replaces its leader. Default 5 s.
	FailoverAfter time.Duration
	// RestoreAfter is the time without a link after which a machine's replicas move to spare machines; 0 = never.
	RestoreAfter time.Duration
	// Alone reports whether this machine's node may run now although no other machine runs a node. Its store then
	// refuses all commits. It is polled, also while the node runs alone; nil = never.
	Alone func() bool

	Self  membership.Member
	Hello func() link.Hello
	Trust *link.Trust
	Dial  func(ctx context.Context, address string) (net.Conn, error) // nil = TCP
	Log   *slog.Logger
	// Alarms are raised about nodes that have failed over to this machine, and about missing replicas; nil = none.
	Alarms *alarm.List

	// Run runs a node with its store, until stop is called, which ends the incarnation as a crash would. It is called
	// for the node of this machine when that can run here, and for others while their machines do not run. stop is
	// called when another machine has taken over, or is about to because this one has a low disk or damage. In the
	// second case s.Failed is nil, and s commits until stop returns. After an error the node runs elsewhere. If
	// s.Failed is set from the beginning, the node runs alone, and stop is called as soon as it could run with other
	// machines.
	Run func(node membership.Node, s *replica.Store) (stop func(), err error)
	// Failed is called once if the disk has failed. It must not wait for Close.
	Failed func(error)
	// Restart is called, perhaps repeatedly, if only a new process can open or replace a replica or the log. It must not
	// wait for Close. Default Failed.
	Restart func(cause error)
	// ScrubRate is the number of bytes per second at which the files of the replicas are verified; 0 = they are not.
	ScrubRate int64
	// Disk watches the disk with Dir and Own; nil = it always has enough space.
	Disk *pressure.Watch
	// Port has the links of the nodes that run on this machine.
	Port *link.Port
	// Store has the sizes of each replica's store, and the file system for tests.
	Store pebblestore.Options
}

// Machine runs the replicas on this machine. Safe for concurrent use.
type Machine struct {
	config   Config
	log      *raftlog.Log
	mesh     *link.Mesh
	kick     chan struct{} // capacity 1: wakes run
	work     sync.WaitGroup
	stop     context.CancelFunc
	ended    <-chan struct{} // by stop
	opened   time.Time
	rebuilds chan rebuildRequest // capacity 1
	// view has the members of the last Update, and nothing else.
	view atomic.Pointer[membership.View]
	// peers are the machines with which this one keeps a link. Owned by run.
	peers []link.Peer
	// since records when each current problem began. Owned by run.
	since map[problem]time.Time
	// known is the last time at which a member may have known this machine. Owned by run.
	known time.Time
	// shortages are those of disk space. Owned by run.
	shortages shortages
	// incidents has the replicas that are or were damaged, by node. Owned by run.
	incidents map[membership.Node]*incident
	// lackedSpace has the nodes whose replica could not be opened for lack of disk space. Owned by run.
	lackedSpace map[membership.Node]bool
	// bootstrapped is set once Config.Bootstrap has been carried out: a replica that replaces the first one joins. Owned by
	// run.
	bootstrapped bool
	// startedHealthy is set if the replica of this machine's node had no known damage at the start. Constant.
	startedHealthy bool

	logDamage    atomic.Pointer[error] // what the last scrub has found in the log
	metrics      atomic.Pointer[Metrics]
	soleDamage   atomic.Pointer[string]                // describes the damage of this machine's node's only replica, if it does not open
	failed       atomic.Bool                           // Config.Failed was called
	forgotten    atomic.Bool                           // see checkForgotten
	replicated   atomic.Bool                           // the store of this machine's node has voters on other machines
	roomy        atomic.Bool                           // the disk has room for the snapshots of all replicas at once
	lastShortage atomic.Pointer[pressure.DiskShortage] // in the last report

	mu       sync.Mutex                        // guards the fields below
	replicas map[membership.Node]*localReplica // on this machine, by node
	remotes  map[membership.Node]*remoteMachine
	// learned is when Update first named each machine. For this one it is the start.
	learned map[membership.Node]time.Time
}

// localReplica is a replica on this machine.
type localReplica struct {
	group   *raftlog.Group
	replica *replica.Replica
	dir     string

	lead       chan bool            // see leads
	transferTo chan membership.Node // capacity 1: the machine that is to run the node instead
	end        func()               // ends host
	done       chan struct{}        // closed when host has ended
}

// local returns this machine's replica of a node's store, nil if there is none.
func (m *Machine) local(node membership.Node) *localReplica {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.replicas[node]
}

// close ends the incarnation of the node on this machine, if there is one.
func (r *localReplica) close() {
	r.end()
	<-r.done
}

// New opens the logs. The replicas are opened with the first Update.
func New(c Config) (*Machine, error) {
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	if c.Alarms == nil {
		c.Alarms = new(alarm.List)
	}
	if c.Restart == nil {
		c.Restart = c.Failed
	}
	m := &Machine{config: c, opened: time.Now(), kick: make(chan struct{}, 1), rebuilds: make(chan rebuildRequest, 1), since: map[problem]time.Time{}}
	m.replicas, m.remotes = map[membership.Node]*localReplica{}, map[membership.Node]*remoteMachine{}
	m.learned = map[membership.Node]time.Time{c.Self.ID: time.Now()}
	m.shortages, m.lackedSpace = shortages{}, map[membership.Node]bool{}
	m.view.Store(&membership.View{})
	m.incidents, m.startedHealthy = map[membership.Node]*incident{}, c.Store.MarkedDamage(c.Own) == ""
	var err error
	if m.log, err = m.openLog(); err != nil {
		return nil, err
	}
	local := &link.Local{Trust: c.Trust, Hello: func() link.Hello {
		h := c.Hello()
		h.Replicas = uint8(c.Replicas)
		return h
	}}
	m.mesh, err = link.New(link.Config{Local: local, Handler: m, Dial: m.dial, Log: c.Log, Port: c.Port, Machine: true})
	if err != nil {
		return nil, errors.Join(err, m.log.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	m.stop, m.ended = stop, ctx.Done()
	m.work.Go(func() { m.run(ctx) })
	if c.ScrubRate > 0 {
		m.work.Go(func() { m.scrub(ctx) })
	}
	return m, nil
}

// dial opens a connection. If the other machine refuses it, its process has ended.
func (m *Machine) dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := m.config.Dial(ctx, address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		for _, x := range m.view.Load().Members {
			if x.Machine == address {
				m.log.Refused(x.ID)
			}
		}
	}
	return nc, err
}

// Accept serves a connection from another machine. It returns at once.
func (m *Machine) Accept(nc net.Conn) { m.mesh.Accept(nc) }

// Update sets the members of the cluster. The store of a node that is not among them any more is deleted. Alive
// must be false while the directory does not answer.
func (m *Machine) Update(members []membership.Member) {
	m.mu.Lock()
	for _, x := range members {
		if m.learned[x.ID].IsZero() {
			m.learned[x.ID] = time.Now()
		}
	}
	m.mu.Unlock()
	m.view.Store(&membership.View{Members: members})
	m.wake()
}

// Status returns what this machine knows about the replicas of a node's store. ok is false if it has none, or if the
// logs are closed or have failed.
func (m *Machine) Status(node membership.Node) (s raftlog.Status, ok bool) {
	h := m.local(node)
	if h == nil {
		return s, false
	}
	s = h.group.Status()
	return s, s.Self.ID != 0
}

// Withdraw ends the links with the other machines, so that no node comes here: the process is about to end.
func (m *Machine) Withdraw() { m.mesh.Close() }

// Close stops the nodes on this machine and transfers the leadership of their groups, for at most a second. Then it
// closes the replicas and their links.
func (m *Machine) Close() error {
	m.stop()
	m.work.Wait()
	for _, node := range m.Lost() { // its incarnation would wait for commits until the leader gives up
		m.local(node).group.Close()
	}
	for _, h := range m.replicas {
		h.close()
	}
	m.release()
	m.mesh.Close()
	err := m.log.Close()
	for _, h := range m.replicas {
		err = errors.Join(err, h.replica.Close())
	}
	return err
}

// release gives the leadership of all groups to other machines.
func (m *Machine) release() {
	for range 20 {
		leads := false
		for _, node := range m.nodes() {
			s, ok := m.Status(node)
			if ok && s.Leader == m.config.Self.ID && slices.ContainsFunc(s.Replicas, func(c raftlog.ReplicaStatus) bool {
				return c.Node != m.config.Self.ID && c.Voter && c.Active
			}) {
				leads = true
				m.local(node).group.Transfer(0)
			}
		}
		if !leads {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}
