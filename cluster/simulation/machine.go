package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/node"
	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cluster/simulation/sched"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
	"github.com/lunemq/lunemq/cluster/simulation/simos"
	"github.com/lunemq/lunemq/conf"
)

// Ports of each machine.
const (
	mqttPort   = 1883
	tenantPort = 1890
	linkPort   = 44053
)

// etcdMembers is the number of machines with a member of the embedded etcd.
const etcdMembers = 3

// machine has a disk, a clock, and a service manager that keeps a broker running.
type machine struct {
	w      *world
	number int
	disk   simos.Disk

	// Guarded by world.mu. Faults are counted, because they may overlap.
	process *process // nil while none runs
	down    int      // the broker must not be started
	frozen  int
	noEtcd  int
	clock   time.Duration
	leaving bool // an operator is taking its node out of the cluster
	retired bool // its node has left the cluster
}

func address(number int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 1, byte(number)}) }
func nodeName(number int) string    { return fmt.Sprintf("node%d@%s", number, address(number)) }

// nodeNumber is the inverse of nodeName. It returns 0 for another text.
func nodeNumber(name string) (n int) {
	_, _ = fmt.Sscanf(name, "node%d@", &n)
	return n
}

// addMachine starts a new node of the cluster.
func (w *world) addMachine() *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.newMachine(len(w.machines) + 1)
	w.machines = append(w.machines, m)
	m.startLocked()
	return m
}

func (w *world) newMachine(number int) *machine {
	m := &machine{w: w, number: number, disk: simos.Disk{Latency: w.plan.DiskLatency}}
	m.disk.Format()
	return m
}

// members returns the machines whose nodes have not left.
func (w *world) members() []*machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.membersLocked()
}

func (w *world) membersLocked() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.retired })
}

// change calls f with the lock held, and then updates which machines reach etcd.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	w.updateEtcdLocked()
}

// updateEtcdLocked models the embedded etcd: a machine can use it through a member that has a link to its leader.
func (w *world) updateEtcdLocked() {
	voters := w.membersLocked()
	voters = voters[:min(len(voters), etcdMembers)]
	linked := func(a *machine, among []*machine) []*machine {
		return slices.DeleteFunc(slices.Clone(among), func(b *machine) bool {
			return a.process == nil || b.process == nil || a.frozen+b.frozen > 0 || !w.net.Connected(address(a.number), address(b.number))
		})
	}
	var quorum []*machine
	for _, leader := range voters {
		if followers := linked(leader, voters); len(followers) > max(len(quorum), etcdMembers/2) {
			quorum = followers
		}
	}
	for _, m := range w.machines {
		w.book.Cut(nodeName(m.number), m.noEtcd > 0 || len(linked(m, quorum)) == 0)
	}
}

// settings returns the configuration of the machine's broker.
func (m *machine) settings() []string {
	host := address(m.number)
	list := []string{"nodename=" + nodeName(m.number), "data_dir=" + simos.DataDir, "log.console.level=debug",
		fmt.Sprintf("listener.tcp.default=%s:%d", host, mqttPort), "max_offline_messages=-1", "max_online_messages=-1"}
	if m == m.w.remote {
		return list
	}
	var peers []string
	for i := 1; i <= max(m.w.plan.Nodes, m.number); i++ {
		peers = append(peers, fmt.Sprintf("%s=%s:2380", nodeName(i), address(i)))
	}
	list = append(list, fmt.Sprintf("listener.link.default=%s:%d", host, linkPort), "cluster.secret=the secret of a simulation",
		"cluster.etcd.mode=embedded", "cluster.etcd.peers="+strings.Join(peers, ","), fmt.Sprint("cluster.replicas=", m.w.plan.Replicas),
		fmt.Sprintf("listener.tcp.tenant=%s:%d", host, tenantPort), "listener.tcp.tenant.mountpoint="+tenantName)
	for _, name := range m.w.plan.Workloads {
		list = append(list, workloadSettings[name]...)
	}
	return append(list, m.w.plan.Settings...)
}

// process is one run of lunemq serve.
type process struct {
	machine    *machine
	goroutines sched.Process
	system     *simos.System
	terminate  context.CancelFunc // SIGTERM
	dead       chan struct{}      // closed when it has exited or was killed

	directory atomic.Pointer[memory.Directory]
	cluster   atomic.Pointer[cluster.Cluster]
	broker    atomic.Pointer[broker.Broker] // nil until it has started
}

// startLocked starts the broker, unless it runs or must not.
func (m *machine) startLocked() {
	if m.process != nil || m.down > 0 || m.leaving && m.hasLeft() {
		return
	}
	w := m.w
	ctx, terminate := context.WithCancel(context.Background())
	p := &process{machine: m, goroutines: sched.NewProcess(), terminate: terminate, dead: make(chan struct{})}
	p.system = simos.New(w.net.Host(address(m.number)), &m.disk, 192<<20)
	p.goroutines.SetClock(m.clock)
	if m.frozen > 0 {
		p.goroutines.Freeze()
	}
	m.process = p
	w.updateEtcdLocked()
	w.history.Add(history.Event{Kind: history.Started, Node: m.number})
	exit := make(chan error, 2)
	p.goroutines.Go(func() { exit <- p.serve(ctx, exit) })
	go func() {
		select {
		case err := <-exit:
			p.exited(err)
		case <-p.dead:
		}
	}()
}

var errWatchdog = errors.New("the shutdown did not finish")

// serve follows lunemq serve, whose watchdog sends to exit.
func (p *process) serve(ctx context.Context, exit chan<- error) error {
	w := p.machine.w
	program := &broker.Program{Version: "simulation", Plugins: p.plugins(), Cluster: node.New(node.Options{
		OpenDirectory: p.openDirectory, Adjust: p.adjust,
		Attached: func(b *core.Broker, c *cluster.Cluster) {
			p.cluster.Store(c)
			if w.planted.broker != nil {
				w.planted.broker(b)
			}
		}})}
	cfg := must(program.Load(conf.Sources{Set: p.machine.settings()}))
	b := must(program.New(cfg, broker.Options{System: p.system, Sockets: p.system, Stderr: p}))
	go func() {
		<-b.Done()
		p.add(history.Event{Kind: history.Broken, Node: p.machine.number})
		time.Sleep(2*broker.Core(cfg).ShutdownTimeout + 10*time.Second)
		exit <- errWatchdog
	}()
	if err := b.Start(ctx); err != nil {
		return errors.Join(b.Err(), err)
	}
	p.broker.Store(b)
	select {
	case <-ctx.Done():
	case <-b.Done():
	}
	p.broker.Store(nil)
	err := b.Close()
	return errors.Join(b.Err(), err)
}

// Classes of the connections between machines.
const (
	replicationLinks = simnet.DefaultClass
	nodeLinks        = simnet.DefaultClass + 1
)

// adjust implements node.Options.Adjust.
func (p *process) adjust(parts *cluster.Parts) {
	parts.StormSize = p.machine.w.plan.StormSize
	parts.QueuePage, parts.Observe = p.machine.w.plan.QueuePage, p.observe
	dial := parts.Dial
	parts.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		return dial(simnet.WithClass(ctx, nodeLinks), address)
	}
}

// Write is the console of the log.
func (p *process) Write(text []byte) (int, error) {
	if m := p.machine; !p.isDead() {
		if bytes.Contains(text, []byte("panic")) { // connections and hooks recover from them, and only log them
			m.w.report.add(Panic, "node %d: %s", m.number, text)
		}
		m.w.report.log(time.Since(m.w.history.Start), m.number, string(text))
	}
	return len(text), nil
}

func (p *process) openDirectory() membership.MachineDirectory {
	book := p.machine.w.book
	d := book.Open(nodeName(p.machine.number))
	p.directory.Store(d)
	if p.isDead() {
		book.Kill(d)
	}
	return directory{d, p}
}

// directory records failovers.
type directory struct {
	*memory.Directory
	process *process
}

// OpenFailover implements membership.MachineDirectory.
func (d directory) OpenFailover(id membership.Node, name string, incarnation uint32) (membership.Directory, error) {
	d.process.add(history.Event{Kind: history.FailedOver, Node: nodeNumber(name), Other: d.process.machine.number})
	return d.Directory.OpenFailover(id, name, incarnation)
}

// exited restarts the broker as it does itself, or as the systemd unit does.
func (p *process) exited(err error) {
	m, w := p.machine, p.machine.w
	w.note("node %d exits: %s", m.number, strings.ReplaceAll(fmt.Sprint(err), "\n", "; "))
	w.change(func() {
		if m.process == p {
			m.killLocked()
		}
	})
	if errors.Is(err, broker.ErrRestart) {
		time.Sleep(50 * time.Millisecond)
	} else {
		time.Sleep(time.Second)
	}
	w.change(m.startLocked)
}

// killLocked ends the process, if one runs, as SIGKILL does.
func (m *machine) killLocked() {
	p := m.process
	if p == nil {
		return
	}
	p.goroutines.Freeze()
	m.process = nil
	close(p.dead)
	m.w.history.Add(history.Event{Kind: history.Killed, Node: m.number})
	p.system.Sockets.Close()
	if d := p.directory.Load(); d != nil {
		m.w.book.Kill(d)
	}
	if !sched.Deterministic { // it still runs, so it keeps the old files until it has stopped
		m.disk.LosePower(m.w.rand("disk"))
		p.terminate()
	}
}

// powerOff stops the machine at once. It does not answer on the network until powerOn is called.
func (m *machine) powerOff(damage func()) (powerOn func()) {
	w, host := m.w, address(m.number)
	var heal func()
	w.change(func() {
		heal = w.net.Cut(simnet.Route{From: host}, simnet.Route{To: host})
		m.down++
		m.killLocked()
		w.net.Reset(simnet.Route{From: host})
		damage()
	})
	return func() {
		heal()
		m.release()
	}
}

// release ends one reason why the broker must not be started.
func (m *machine) release() {
	m.w.change(func() {
		m.down--
		m.startLocked()
	})
}

func (p *process) isDead() bool {
	select {
	case <-p.dead:
		return true
	default:
		return false
	}
}

// add records an event of a process that is alive.
func (p *process) add(e history.Event) {
	if !p.isDead() {
		p.machine.w.history.Add(e)
	}
}

// observe implements cluster.Parts.Observe.
func (p *process) observe(e cluster.Event) {
	switch e.Kind {
	case cluster.SessionMigrated:
		p.add(history.Event{Kind: history.Migrated, Client: e.Session.ClientID, Node: nodeNumber(e.Node)})
	case cluster.BacklogKept:
		p.machine.w.report.cover("backlogs in transit")
	case cluster.OrderRestored:
		p.machine.w.report.cover("messages put back in order")
	}
}

// callLimit is the time after which a broker is considered to hang.
const callLimit = time.Minute

// call runs f in the process of a machine, so that it is frozen or killed with that.
func call[T any](m *machine, f func(*broker.Broker, *cluster.Cluster) (T, error)) (none T, err error) {
	m.w.mu.Lock()
	p := m.process
	m.w.mu.Unlock()
	var b *broker.Broker
	if p != nil {
		b = p.broker.Load()
	}
	if b == nil {
		return none, errors.New("the broker is not running or has not finished its start")
	}
	var result T
	done := make(chan error, 1)
	p.goroutines.Go(func() {
		var err error
		result, err = f(b, p.cluster.Load())
		done <- err
	})
	select {
	case err := <-done:
		return result, err
	case <-p.dead:
		return none, errors.New("the broker has exited")
	case <-time.After(callLimit):
		return none, errors.New("the broker does not answer")
	}
}

// admin runs a command of lunemq-admin.
func (m *machine) admin(words ...string) (admin.Result, error) {
	return call(m, func(b *broker.Broker, _ *cluster.Cluster) (admin.Result, error) {
		return b.Commands().Execute(context.Background(), must(b.Commands().Parse(words)))
	})
}
