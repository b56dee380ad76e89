package members

import (
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// Events report changes to the other parts of the cluster. They are called with the table's lock held, and do not
// block.
type Events struct {
	// Added is called for a new peer, Presence when a peer is gone or no longer.
	Added, Presence func(n membership.Node)
	// Members is called with this node and all peers when they have changed, but not before the node has started.
	Members func(nodes []membership.Node)
	// Reach is called when Reachable or the revision of the view may have changed.
	Reach func()
	// Link is called when a link has opened or ended.
	Link func(n membership.Node, open bool)
	// Leaving is called repeatedly for a peer that is no member, until it returns false.
	Leaving func(n membership.Node) bool
	// Removing is called after that, while the table still has the peer's records. Removed follows without them,
	// and must lead to a call of Retire.
	Removing, Removed func(p *peer.Peer)
	// Opened is called when a peer begins to take messages.
	Opened func(membership.Node)
}

// Members are the other nodes. Callers hold the table's lock, unless a method says otherwise.
type Members struct {
	Events Events // set before Load

	node     *local.Node
	table    *table.Table
	links    *peer.Links
	mesh     *link.Mesh
	peers    atomic.Pointer[map[membership.Node]*peer.Peer] // replaced under the table's lock
	split    atomic.Pointer[split]
	restored atomic.Pointer[restored] // see AwaitsRestores
	retiring sync.Map                 // of *peer.Peer by node, from Events.Removed until Retire

	view     *membership.View
	saved    []byte                       // the record format.Members
	reported []membership.Node            // to Events.Members
	gone     map[membership.Node]struct{} // see IsGone
	parting  bool                         // a peer is no member
	opening  []*peer.Peer                 // whose links may not have sent Open yet
	leaving  bool                         // this node leaves
	sealed   bool                         // see Seal
}

// New returns Members without peers. It sets links.Opened.
func New(links *peer.Links) (*Members, error) {
	n := links.Node
	m := &Members{node: n, table: links.Table, links: links, view: &membership.View{},
		gone: map[membership.Node]struct{}{}}
	if err := errors.Join(m.restoreMembers(), m.readRestored()); err != nil {
		return nil, err
	}
	m.peers.Store(&map[membership.Node]*peer.Peer{})
	links.Opened = func(p *peer.Peer) {
		m.presence(p.ID)
		m.reach()
		m.Events.Opened(p.ID)
	}
	m.table.Watch(m.watch)
	self := &link.Local{Trust: n.Trust, Hello: func() link.Hello {
		return link.Hello{Cluster: n.Config.Name, Node: n.Self, Name: n.Name, Build: n.Version, Incarnation: n.Incarnation,
			Machine: n.Machine, Revision: n.Directory.View().Revision, Clock: time.Now()}
	}}
	var err error
	m.mesh, err = link.New(link.Config{Local: self, Handler: m, Dial: n.Dial, LookUp: net.DefaultResolver.LookupHost,
		Log: n.Log, Port: n.Replication.Port})
	return m, err
}

// watch follows the table. It precedes the watchers that change routes.
func (m *Members) watch(changes []gossip.Change) {
	last := m.node.Self
	for i := range changes {
		if n := changes[i].Now.Node; n != last && n != 0 {
			last = n
			m.setNewest(n)
		}
	}
	m.wakeLinks()
}

func (m *Members) setNewest(n membership.Node) {
	if p := m.Peer(n); p != nil && m.table.Keeps(n) {
		p.SetNewest(m.table.Newest(n))
	}
}

// wakeLinks wakes the links that have gossip to send, or wait to send Open. It runs for each frame of gossip from any
// node, so it must not visit the other links.
func (m *Members) wakeLinks() {
	m.table.Notify(func(n membership.Node) { m.Peer(n).WakeSoon() })
	m.opening = slices.DeleteFunc(m.opening, func(p *peer.Peer) bool { return !p.Opening() })
	for _, p := range m.opening {
		p.Wake()
	}
}

// Load adds the members, and former members of which the store still has records or a handoff queue. It takes the lock.
func (m *Members) Load() (err error) {
	m.table.Lock()
	defer m.table.Unlock()
	for l := range m.table.Logs() {
		if l.Durable {
			err = errors.Join(err, m.add(l.Node))
		}
	}
	queued, failed := peer.Stored(m.node)
	for _, n := range queued {
		err = errors.Join(err, m.add(n))
	}
	err = errors.Join(err, failed, m.update())
	m.view = &membership.View{} // the next update opens the links
	return err
}

// Mesh returns the links. It needs no lock.
func (m *Members) Mesh() *link.Mesh { return m.mesh }

// Peer returns a peer, nil if there is none. It needs no lock.
func (m *Members) Peer(n membership.Node) *peer.Peer { return m.Peers()[n] }

// Peers returns all peers, which the caller must not change. It needs no lock.
func (m *Members) Peers() map[membership.Node]*peer.Peer { return *m.peers.Load() }

// Pass is peer.Peer.Pass for a node. It returns false if the node is no peer, unless it was one earlier in the same call
// of router.Router.Routing. It needs no lock.
func (m *Members) Pass(now time.Time, n membership.Node, to peer.Address, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) (ok bool) {
	m.node.Router.Routing(msg.Mountpoint, func() {
		p := m.Peer(n)
		if p == nil {
			found, _ := m.retiring.Load(n)
			p, _ = found.(*peer.Peer)
		}
		if ok = p != nil; ok {
			p.Pass(now, to, msg, d, b)
		}
	})
	return ok
}

// Retire waits until no sender can add to the handoff queue of a removed peer. Called without a lock.
func (m *Members) Retire(p *peer.Peer) {
	m.table.Lock()
	//lint:ignore SA2001 waits for the end of the update that has removed the peer
	m.table.Unlock()
	m.node.Router.Barrier() // for senders that have chosen the node
	m.retiring.CompareAndDelete(p.ID, p)
	m.node.Router.Barrier() // for calls of Pass that have found it since
}

// Reachable returns the peers that take messages, in the order of their numbers. It needs no lock.
func (m *Members) Reachable() (nodes []membership.Node) {
	for n, p := range m.Peers() {
		if p.Up() {
			nodes = append(nodes, n)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// View returns the list of members that is in use.
func (m *Members) View() *membership.View { return m.view }

// IsGone reports whether a peer has neither link nor lease.
func (m *Members) IsGone(n membership.Node) bool {
	_, is := m.gone[n]
	return is
}

// Parting reports whether a peer is no member any longer.
func (m *Members) Parting() bool { return m.parting }

// Current reports whether this node has the records of all members that run.
func (m *Members) Current() bool {
	return !slices.ContainsFunc(m.view.Members, func(x membership.Member) bool {
		return x.ID != m.node.Self && x.Alive && !m.table.Current(x.ID)
	})
}

// Update follows the directory. It takes the lock.
func (m *Members) Update() error {
	m.table.Lock()
	defer m.table.Unlock()
	if m.node.Directory.View() == m.view && !m.parting {
		return nil
	}
	return m.update()
}

func (m *Members) update() error {
	now, before, started := time.Now(), m.view, !m.node.Started().IsZero()
	m.view = m.node.Directory.View()
	if m.view != before {
		m.saveMembers()
		m.endRestore()
	}
	var list []link.Peer
	for _, x := range m.view.Members {
		if err := m.add(x.ID); err != nil {
			return err
		} else if x.ID != m.node.Self {
			list = append(list, link.Peer{Node: x.ID, Name: x.Name, Address: x.Address, Incarnation: x.Incarnation})
		}
	}
	ids, left := []membership.Node{m.node.Self}, []*peer.Peer(nil)
	m.parting = false
	for n, p := range m.Peers() {
		_, member := m.view.Member(n)
		if !member && started && !m.Events.Leaving(n) {
			m.Events.Removing(p)
			left = append(left, p)
			continue
		}
		m.parting, ids = m.parting || !member, append(ids, n)
		m.presence(n)
	}
	slices.Sort(ids)
	m.table.Members(now, ids)
	m.table.Apply()
	for _, p := range left {
		m.retiring.Store(p.ID, p)
		m.Events.Removed(p)
		peers := maps.Clone(m.Peers())
		delete(peers, p.ID)
		delete(m.gone, p.ID)
		m.peers.Store(&peers)
	}
	if started && !slices.Equal(ids, m.reported) {
		m.reported = ids
		m.Events.Members(ids)
	}
	if m.view != before || len(left) > 0 { // reach wakes the loop, which calls update again while a peer is parting
		m.reach()
	}
	if started {
		m.logChanges(before)
		m.mesh.Peers(list)
	}
	return nil
}

// add adds a peer, unless it is there.
func (m *Members) add(n membership.Node) error {
	if n == m.node.Self || m.Peer(n) != nil {
		return nil
	}
	p, err := peer.New(m.links, n)
	if err != nil {
		return err
	}
	peers := maps.Clone(m.Peers())
	peers[n] = p
	m.peers.Store(&peers)
	m.Events.Added(n)
	return nil
}

// logChanges logs the nodes that have joined or left.
func (m *Members) logChanges(before *membership.View) {
	log, count := m.node.Log, len(m.view.Members)
	if m.view.Revision == before.Revision {
		return
	}
	if before.Revision == 0 {
		names := make([]string, count)
		for i, x := range m.view.Members {
			names[i] = x.Name
		}
		log.Info("cluster: members", "nodes", strings.Join(names, " "))
		return
	}
	for _, x := range m.view.Members {
		if _, was := before.Member(x.ID); !was && x.ID != m.node.Self {
			log.Info("cluster: node joined", "node", x.Name, "members", count)
		}
	}
	for _, x := range before.Members {
		if _, is := m.view.Member(x.ID); !is && x.ID != m.node.Self {
			log.Info("cluster: node left or was removed", "node", x.Name, "members", count)
		}
	}
}

// presence updates whether a peer is gone.
func (m *Members) presence(n membership.Node) {
	x, _ := m.view.Member(n)
	p := m.Peer(n)
	gone := !x.Alive && !p.Up()
	if p == nil || gone == m.IsGone(n) {
		return
	}
	m.clearOldIncarnations(n, x.Incarnation)
	delete(m.gone, n)
	if gone {
		m.gone[n] = struct{}{}
	}
	m.Events.Presence(n)
}

// clearOldIncarnations drops the records of the earlier incarnations of a peer that was gone. Their routes are inactive, and must
// not return with the peer.
func (m *Members) clearOldIncarnations(n membership.Node, run uint32) {
	if m.IsGone(n) {
		m.table.Began(n, run, table.LiveRoute)
		m.table.Apply()
	}
}

// Up implements link.Handler.
func (m *Members) Up(l *link.Link) link.User {
	n := l.Peer.Node
	m.table.Lock()
	defer m.table.Unlock()
	p := m.Peer(n)
	if p == nil {
		l.End(errLeft)
		return ignored{}
	}
	m.setNewest(n)
	user := p.Attach(l)
	if !slices.Contains(m.opening, p) {
		m.opening = append(m.opening, p)
	}
	m.clearOldIncarnations(n, l.Peer.Incarnation)
	m.table.Connected(n)
	m.Events.Link(n, true)
	l.Wake()
	return user
}

// Down implements link.Handler.
func (m *Members) Down(l *link.Link, _ error) {
	n := l.Peer.Node
	if p := m.Peer(n); p != nil {
		p.Detach()
	}
	m.table.Lock()
	defer m.table.Unlock()
	m.table.Disconnected(n)
	m.presence(n)
	m.Events.Link(n, false)
	m.reach()
}

var errLeft = errors.New("cluster: the node has left the cluster")

// ignored is the user of a link that is ending.
type ignored struct{}

func (ignored) Fill(*link.Link, *link.Batch)                   {}
func (ignored) Receive(*link.Link, link.Frame) error           { return errLeft }
func (ignored) Pause(*link.Link)                               {}
func (ignored) Clock(*link.Link, time.Duration, time.Duration) {}
