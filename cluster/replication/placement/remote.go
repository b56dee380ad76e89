package placement

import (
	"bytes"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// remoteMachine is another machine, and the link.User of the links to it.
type remoteMachine struct {
	machine *Machine
	node    membership.Node
	// replicas is Config.Replicas of that machine; 0 = unknown.
	replicas int

	// Guarded by Machine.mu.
	link   *link.Link // nil = none
	ended  time.Time  // when the last link ended
	frames [][]byte   // of the logs, to be sent
	bytes  int        // of frames
	status []byte     // report about this machine: its space, then its replicas
	sent   bool       // status was sent on this link
	// reports has the latest report about each replica on the other machine, by node.
	reports  map[membership.Node]report
	space    space                 // on the other machine's disk
	shortage pressure.DiskShortage // there, for tenants
	skew     time.Duration         // how far its clock is ahead
}

// report is what another machine has sent about its replica of a node's store.
type report struct {
	id         uint64
	changed    uint64   // raftlog.Status.Changed
	replicaIDs []uint64 // the IDs of all replicas of the group, as that one knows them
	// current are the machines with a current replica, if that machine leads the group, else nil.
	current []membership.Node
	leader  membership.Node // the machine that the replica follows; 0 = none
}

// hasForeignReplicas reports whether the machine has replicas of the stores of other nodes. Called with Machine.mu held.
func (o *remoteMachine) hasForeignReplicas() bool {
	_, own := o.reports[o.node]
	return len(o.reports) > 1 || len(o.reports) == 1 && !own
}

// queuedBytes is the size of queued frames above which further ones are dropped. Raft sends them again.
const queuedBytes = 64 << 20

// send implements raftlog.Options.Send.
func (m *Machine) send(to membership.Node, frame []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if o := m.remotes[to]; o != nil && o.link != nil && o.bytes < queuedBytes {
		o.frames = append(o.frames, frame)
		o.bytes += len(frame)
		o.link.Wake()
	}
}

// Up implements link.Handler.
func (m *Machine) Up(l *link.Link) link.User {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := &remoteMachine{machine: m, node: l.Peer.Node, replicas: int(l.Peer.Replicas), link: l}
	if before := m.remotes[o.node]; before != nil {
		o.reports, o.space, o.shortage, o.skew = before.reports, before.space, before.shortage, before.skew
	}
	m.remotes[o.node] = o
	m.wake()
	return o
}

// Down implements link.Handler. The reports of the other machine stay valid: each replica has an ID of its own.
func (m *Machine) Down(l *link.Link, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if o := m.remotes[l.Peer.Node]; o != nil && o.link == l {
		o.link, o.ended, o.frames, o.bytes = nil, time.Now(), nil, 0
	}
}

// report sends all other machines a report about the replicas on this one, if it has changed.
func (m *Machine) report() {
	shortage := m.config.Disk.DiskShortage()
	m.lastShortage.Store(&shortage)
	status := statusMessage{Space: spaceOn(m.config.Disk), WithQuota: shortage[pressure.HasQuota], WithoutQuota: shortage[pressure.NoQuota]}
	for _, node := range m.nodes() {
		s, ok := m.Status(node)
		if !ok {
			continue
		}
		x := replicaMessage{Node: node, ID: s.Self.ID, Changed: s.Changed, Current: m.current(s), Leader: s.Leader}
		for _, c := range s.Replicas {
			x.Group = append(x.Group, c.ID)
		}
		status.Replicas = append(status.Replicas, x)
	}
	b := wire.Marshal(status)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.remotes {
		if o.link != nil && !bytes.Equal(o.status, b) {
			o.status, o.sent = b, false
			o.link.Wake()
		}
	}
}

// Fill implements link.User.
func (o *remoteMachine) Fill(l *link.Link, b *link.Batch) {
	o.machine.mu.Lock()
	defer o.machine.mu.Unlock()
	if o.link != l {
		return
	}
	if !o.sent && o.status != nil {
		o.sent = true
		b.Add(link.Replicas, o.status, nil)
	}
	for len(o.frames) > 0 && b.Room() > 0 {
		b.Add(link.Log, nil, o.frames[0])
		o.bytes -= len(o.frames[0])
		o.frames = o.frames[1:]
	}
}

// statusMessage is the encoded form of a machine's reports.
type statusMessage struct {
	Space    space            `cbor:"1,keyasint,omitempty"`
	Replicas []replicaMessage `cbor:"2,keyasint,omitempty"`
	// WithQuota and WithoutQuota are its pressure.DiskShortage.
	WithQuota    byte `cbor:"3,keyasint,omitempty"`
	WithoutQuota byte `cbor:"4,keyasint,omitempty"`
}

// replicaMessage is the encoded form of a report.
type replicaMessage struct {
	Node    membership.Node   `cbor:"1,keyasint,omitempty"`
	ID      uint64            `cbor:"2,keyasint,omitempty"`
	Changed uint64            `cbor:"3,keyasint,omitempty"`
	Group   []uint64          `cbor:"4,keyasint,omitempty"`
	Current []membership.Node `cbor:"5,keyasint,omitempty"`
	Leader  membership.Node   `cbor:"6,keyasint,omitempty"`
}

// Receive implements link.User.
func (o *remoteMachine) Receive(l *link.Link, f link.Frame) error {
	switch f.Kind {
	case link.Log:
		// The bytes go to a log and to a replica, and from each to a table.
		o.machine.config.Disk.Storing(2 * len(f.Body))
		defer o.machine.config.Disk.Stored(2 * len(f.Body))
		if s := o.machine.lastShortage.Load(); s != nil && o.machine.config.Disk.DiskShortage().Exceeds(*s) {
			o.machine.wake() // the next pass could be a gigabyte too late
		}
		return o.machine.log.Receive(o.node, f.Body)
	case link.Replicas:
		var status statusMessage
		if err := wire.Unmarshal(f.Body, &status); err != nil {
			return err
		}
		reports := map[membership.Node]report{}
		for _, x := range status.Replicas {
			reports[x.Node] = report{x.ID, x.Changed, x.Group, x.Current, x.Leader}
		}
		o.machine.mu.Lock()
		o.reports, o.space = reports, status.Space
		o.shortage = pressure.DiskShortage{pressure.HasQuota: status.WithQuota, pressure.NoQuota: status.WithoutQuota}
		o.machine.mu.Unlock()
		o.machine.wake()
	}
	return nil
}

// Pause implements link.User.
func (*remoteMachine) Pause(*link.Link) {}

// Clock implements link.User.
func (o *remoteMachine) Clock(_ *link.Link, skew, _ time.Duration) {
	o.machine.mu.Lock()
	defer o.machine.mu.Unlock()
	o.skew = skew
}

// commonTime converts now to the clock of the linked machine with the lowest ID, which may be this one.
func (m *Machine) commonTime(now time.Time) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	lowest, skew := m.config.Self.ID, time.Duration(0)
	for node, o := range m.remotes {
		if o.link != nil && node < lowest {
			lowest, skew = node, o.skew
		}
	}
	return now.Add(skew)
}
