package clustertest

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/cluster/replication/replica/replicatest"
)

// disk has the store of a node, which survives restarts.
type disk interface {
	// open returns the store for an incarnation.
	open() store.Store
	// lose is called when the node was killed.
	lose()
}

func newDisk(t testing.TB, copies int) disk {
	if copies == 0 {
		return persistent{memstore.New()}
	}
	d := &replicated{t: t, replicas: copies}
	d.start()
	return d
}

// persistent is a disk that is never lost.
type persistent struct{ *memstore.Store }

func (d persistent) open() store.Store { return d.Store }
func (persistent) lose()               {}

// replicated is a store with replicas on several machines.
type replicated struct {
	t        testing.TB
	replicas int
	group    *replicatest.Group
}

func (d *replicated) start() {
	d.group = replicatest.Start(d.t, d.replicas, vfs.NewMem)
	d.t.Cleanup(d.group.Close)
}

func (d *replicated) open() store.Store {
	d.group.Repair()
	return d.group.Run()
}

func (d *replicated) lose() {
	switch {
	case d.replicas == 1: // nothing is left
		d.start()
	case d.group.Current():
		d.group.Lose()
	}
}

// power is what one incarnation of a node has of its disk.
type power struct {
	store.Store
	node  *Node
	slow  *slowStore // nil without Options.DiskLatency
	off   atomic.Bool
	full  atomic.Bool   // see Node.LowDisk
	ended chan struct{} // closed by Node.LoseQuorum

	unreadable atomic.Bool // see FailReads
	stalled    atomic.Bool // see Node.Stall
	mu         sync.Mutex
	waiting    []func(error) // the commits since then
}

// powerOn opens the store for a new incarnation.
func (n *Node) powerOn() {
	n.power = &power{Store: n.disk.open(), node: n, ended: make(chan struct{})}
	if d := n.nodes.o.DiskLatency; d > 0 {
		n.power.slow = &slowStore{Store: n.power.Store, latency: d}
		n.power.Store = n.power.slow
		n.nodes.t.Cleanup(n.power.slow.flush)
	}
}

// Stall has all further commits of this incarnation wait until it is killed, as when its replicas do not answer. From
// Options.Disk, that includes the batch at hand.
func (n *Node) Stall() { n.power.stalled.Store(true) }

// cut fails the waiting commits and all later ones.
func (p *power) cut() {
	p.mu.Lock()
	p.off.Store(true)
	waiting := p.waiting
	p.waiting = nil
	p.mu.Unlock()
	for _, done := range waiting {
		done(errOff)
	}
}

// LowDisk has the store of this incarnation refuse what needs more space, or accept it again.
func (n *Node) LowDisk(is bool) { n.power.full.Store(is) }

// FailReads has this incarnation fail to read the records of sessions, or read them again.
func (n *Node) FailReads(is bool) { n.power.unreadable.Store(is) }

// Session implements store.Reader.
func (p *power) Session(key mqtt.SessionKey) (*store.Session, error) {
	if p.unreadable.Load() {
		return nil, errors.New("clustertest: too many open files")
	}
	return p.Store.Session(key)
}

// LoseQuorum has all further commits of this incarnation fail.
func (n *Node) LoseQuorum() { close(n.power.ended) }

// Refuses implements store.Committer.
func (p *power) Refuses(grows bool) error {
	select {
	case <-p.ended:
		return store.ErrFenced
	default:
	}
	if grows && p.full.Load() {
		return store.ErrFull
	}
	return p.Store.Refuses(grows)
}

var errOff = errors.New("clustertest: the node was killed")

// Commit implements store.Committer.
func (p *power) Commit(b *store.Batch, done func(error)) {
	if p.off.Load() {
		done(errOff)
		return
	}
	if err := p.Refuses(false); err != nil {
		done(err)
		return
	}
	if spoil := p.node.nodes.o.Disk; spoil != nil {
		spoil(b)
	}
	if !p.stalled.Load() {
		p.Store.Commit(b, done)
		return
	}
	p.mu.Lock()
	p.waiting = append(p.waiting, done)
	p.mu.Unlock()
	if p.off.Load() {
		p.cut()
	}
}

// Close implements store.Store.
func (p *power) Close() error {
	p.slow.flush()
	return nil
}
