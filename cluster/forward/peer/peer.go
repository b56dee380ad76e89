package peer

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// Links is what all peers need of this node. Immutable once the node has started.
type Links struct {
	Node  *local.Node
	Table *table.Table
	// Receive takes a frame of another node's Peer.Send. The body is valid during the call. An error ends the link.
	Receive func(from membership.Node, kind link.Kind, body []byte) error
	// Addressed takes a message with an Address, and adds to b what has to be stored. An error ends the link.
	Addressed func(now time.Time, from membership.Node, to Address, m *mqtt.Message, b *router.Batch) error
	// Hold reports whether other nodes should keep their messages a moment longer. It does not block.
	Hold func() bool
	// Unpublished reports whether retained messages have changed that the table does not have. It does not block.
	Unpublished func() bool
	// Ping returns when a node has answered, and CatchUp when it has the shared records of this machine or cannot get them at present.
	// Both use only frames of the kind link.Records, and return when the link ends.
	Ping, CatchUp func(membership.Node)
	// Opened is called with the table's lock held when a peer begins to take messages.
	Opened func(p *Peer)
}

// Peer is another node. Safe for concurrent use.
type Peer struct {
	ID membership.Node
	// Gossiped is when gossip last came from it. Guarded by the table's lock.
	Gossiped time.Time

	links   *Links
	node    *local.Node        // links.Node
	origin  uint32             // mqtt.Message.Origin of its messages
	logs    [2]mqtt.SessionKey // the handoff queue in the store, by class
	pools   pools
	soon    local.Throttle // of wake
	newest  atomic.Uint32  // see SetNewest
	logging atomic.Int64   // messages whose commits to the handoff queue have not ended, and calls that may add some

	mu           sync.Mutex // guards what follows
	channels     []*channel // only appended to, so a copy of the slice may be used without the lock
	byMountpoint map[string]*channel
	turns        []*channel        // those that may have something to send, the next one first
	numbers      [2]membership.Seq // see stream.Config.Numbers
	inTransit    int64             // sum of the channels of named mountpoints
	conn         *conn             // nil = there is no link
	attached     int               // number of links so far
	takes        bool              // the other side has sent Open
	added        time.Time
	changed      time.Time // when the last link began or ended; zero = there was none in this incarnation
	dirty        bool      // a call of Flush or Fill is pending
	paced        bool      // the last acknowledgement had ackPaced
	removed      bool      // Remove has taken the messages of the channels; any later one is dropped and counted
}

// pools are the peer's parts of the ledger. Only the first one counts the default mountpoint.
type pools struct {
	handoff  *ledger.Pool // the handoff queue, which is in memory too
	unsent   *ledger.Pool // messages of QoS 0 that wait for the link
	unrouted *ledger.Pool // of all peers; the windows bound it
}

// New returns a peer without a link, with the messages that the store has for it.
func New(links *Links, id membership.Node) (*Peer, error) {
	n := links.Node
	p := &Peer{ID: id, links: links, node: n, origin: n.Origin(id), added: time.Now(), byMountpoint: map[string]*channel{}}
	p.soon.Do = p.wake
	pool := func(name string, limit int64) *ledger.Pool {
		return n.Registry.Ledger.Pool(ledger.Budget{Name: name, Resource: ledger.Memory, Limit: func() int64 { return limit }})
	}
	p.pools = pools{pool("handoff."+p.Node(), int64(n.Config.SpillLimit)), pool("link_unsent."+p.Node(), window), pool("link_unrouted", 0)}
	var b store.Batch
	for k := range p.logs {
		p.logs[k] = mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: logName(id, k)}
		b.AddSession(&store.Session{Key: p.logs[k], Expiry: store.Forever, Offline: time.Now()})
	}
	if err := p.restore(); err != nil {
		return nil, err
	}
	b.PinRecord(format.NodeName(format.Peer, id), nil)
	b.Submit(n.Store, n.Committed)
	return p, nil
}

// Stored returns the nodes for which the store has a handoff queue.
func Stored(n *local.Node) (nodes []membership.Node, err error) {
	err = n.EachRecord(format.Peer, func(name string, _ []byte) error {
		if len(name) != 8 {
			return format.ErrMalformed
		}
		nodes = append(nodes, membership.Node(binary.BigEndian.Uint64([]byte(name))))
		return nil
	})
	return nodes, err
}

// restore adds the channels that have messages or marks in the store.
func (p *Peer) restore() (err error) {
	st, all := p.node.Store, map[string]*storedChannel{}
	of := func(mountpoint string) *storedChannel {
		if all[mountpoint] == nil {
			all[strings.Clone(mountpoint)] = &storedChannel{}
		}
		return all[mountpoint]
	}
	for k := range p.logs {
		if _, err := st.Queue(p.logs[k], 0, func(e store.Entry) bool {
			x := of(channelName(e.Message, e.Delivery.Share))
			x.items = append(x.items, item{Seq: membership.Seq(e.Number), Class: stream.Class(k),
				Size: e.Message.Size() + addressOf(e.Delivery.Share).excessBytes(), Message: &outgoing{m: e.Message, d: e.Delivery}})
			return true
		}); err != nil {
			return err
		}
		prefix := markName(p.ID, k, "")
		if err := st.Records(prefix, func(name string, value []byte) bool {
			of(name[len(prefix):]).marks[k] = slices.Clone(value)
			return true
		}); err != nil {
			return err
		}
	}
	for _, mountpoint := range slices.Sorted(maps.Keys(all)) {
		p.node.Metrics.DeliveriesRestored.Inc(int64(len(all[mountpoint].items)))
		p.addChannel(mountpoint, all[mountpoint])
	}
	return nil
}

// logName returns the name of the handoff queue for a peer.
func logName(n membership.Node, class int) string {
	return format.NodeName(format.LinkMark, n) + string([]byte{byte(class)})
}

// parseLogName undoes logName, and reports whether name is a result of it.
func parseLogName(name string) (n membership.Node, class int, valid bool) {
	r := format.Read([]byte(name))
	letter := r.Byte()
	n, class = membership.Node(r.Uint64()), int(r.Byte())
	return n, class, letter == format.LinkMark[0] && r.Complete()
}

// markName returns the name of the mark of a mountpoint's messages from a peer.
func markName(n membership.Node, class int, mountpoint string) string {
	return logName(n, class) + "/" + mountpoint
}

// Key implements router.Subscriber: a node is no session.
func (*Peer) Key() mqtt.SessionKey { return mqtt.SessionKey{} }

// Node returns the nodename, for explanations.
func (p *Peer) Node() string { return p.node.NameOf(p.ID) }

// Persistent implements router.Subscriber: without a link, messages go to the handoff queue.
func (p *Peer) Persistent() bool { return !p.Up() }

// Readiness implements router.Subscriber.
func (p *Peer) Readiness() mqtt.Readiness {
	if p.Up() {
		return mqtt.Busy
	}
	return mqtt.Offline
}

// Up reports whether the peer takes messages. A nil peer does not.
func (p *Peer) Up() bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takes
}

// Status describes a peer.
type Status struct {
	LinkIncarnation uint32    // the incarnation at the other end of the link; 0 = there is no link
	FailedOver      bool      // the peer has failed over to another node's machine
	Takes           bool      // messages; that begins a moment after the link
	Added           time.Time // when this incarnation learned of the peer
	Changed         time.Time // when the last link began or ended; zero = there was none in this incarnation
	// Heard is a time up to which this node has the peer's gossip, at the earliest 1970.
	Heard   time.Time
	Waiting int   // messages that the peer has not acknowledged
	Bytes   int64 // of them
	Logged  int64 // bytes of them on this node's disk
	// Receiving is set if there is a link, and this node has not acknowledged all messages from it.
	Receiving bool
}

// Status returns the present state.
func (p *Peer) Status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := Status{Takes: p.takes, Added: p.added, Changed: p.changed}
	for _, ch := range p.channels {
		messages, bytes, logged := ch.out.Backlog()
		s.Waiting, s.Bytes, s.Logged = s.Waiting+messages, s.Bytes+bytes, s.Logged+logged
		s.Receiving = s.Receiving || p.conn != nil && (ch.routing || ch.in.Pending())
	}
	s.Heard = time.Unix(0, 0)
	if p.takes && p.conn != nil {
		s.Heard = p.conn.link.Heard()
	} else if !p.changed.IsZero() && p.conn == nil {
		s.Heard = p.changed.Add(-link.Silence)
	}
	if p.conn != nil {
		s.LinkIncarnation, s.FailedOver = p.conn.link.Peer.Incarnation, p.conn.link.Peer.Machine != ""
	}
	return s
}

// HasRoom reports whether a mountpoint has used at most half of what it can have of the handoff queue.
func (p *Peer) HasRoom(mountpoint string) bool {
	return p.handoffTakes(mountpoint, max(leastWindow, p.pools.handoff.UsedBy(ledger.Mountpoint(mountpoint))))
}

// Flush implements router.Subscriber.
func (p *Peer) Flush(time.Time) { p.wake() }

func (p *Peer) wake() {
	p.mu.Lock()
	c := p.conn
	p.mu.Unlock()
	if c != nil {
		c.link.Wake()
	}
}

// Wake has the link send what is due. A nil peer has no link.
func (p *Peer) Wake() {
	if p != nil {
		p.wake()
	}
}

// WakeSoon is Wake for gossip. Under load that waits up to local.BatchFor, unless a frame or message takes it along.
func (p *Peer) WakeSoon() {
	if p != nil {
		p.soon.Call(local.BatchFor)
	}
}

// Opening reports whether there is a link on which this node has not sent Open yet.
func (p *Peer) Opening() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conn != nil && !p.conn.openBy.IsZero()
}

// Send queues a frame behind the gossip for the peer, and reports whether there is a link. A nil peer has none.
func (p *Peer) Send(kind link.Kind, body []byte) bool {
	defer p.Wake()
	return p.Queue(kind, body)
}

// Queue is Send without Wake.
func (p *Peer) Queue(kind link.Kind, body []byte) bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	c, f := p.conn, link.Frame{Kind: kind, Body: body}
	switch {
	case c == nil:
		return false
	case kind == link.Records:
		c.records = append(c.records, f)
	default:
		c.frames = append(c.frames, f)
	}
	return true
}

// After calls f, perhaps before it returns, once the peer has acknowledged all earlier messages or was removed.
func (p *Peer) After(f func()) {
	p.mu.Lock()
	all := p.channels
	p.mu.Unlock()
	var left atomic.Int64
	left.Store(int64(len(all)) + 1)
	passed := func() {
		if left.Add(-1) == 0 {
			f()
		}
	}
	for _, ch := range all {
		p.AfterIn(ch.mountpoint, passed)
	}
	passed()
}

// AfterIn is After for the messages of one mountpoint.
func (p *Peer) AfterIn(mountpoint string, f func()) {
	p.mu.Lock()
	ch := p.channelLocked(mountpoint)
	ch.fences = append(ch.fences, fence{p.numbers, f})
	p.mu.Unlock()
	ch.passFences()
}

// AwaitIn waits for what AfterIn does, or returns the error of ctx. A caller that gives up leaves nothing behind.
func (p *Peer) AwaitIn(ctx context.Context, mountpoint string) error {
	p.mu.Lock()
	ch, marks := p.channelLocked(mountpoint), p.numbers
	for !ch.out.Done(marks) {
		if ch.progress == nil {
			ch.progress = make(chan struct{})
		}
		progress := ch.progress
		p.mu.Unlock()
		select {
		case <-progress:
		case <-ctx.Done():
			return ctx.Err()
		}
		p.mu.Lock()
	}
	p.mu.Unlock()
	return nil
}

// Attach returns the user of a link that has opened.
func (p *Peer) Attach(l *link.Link) link.User {
	now := time.Now()
	c := &conn{link: l, openBy: now.Add(local.Patience)}
	c.writer = writer{p: p}
	c.reader = reader{p: p, conn: c, began: now, intakes: map[string]*intake{}}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.attached++
	p.conn, p.changed, c.number = c, now, p.attached
	for _, ch := range p.channels {
		ch.credit = 0
		if ch.failed && p.node.Store.Refuses(false) == nil { // else they would be delivered again, and still not be stored
			ch.failed, ch.held, ch.marked = false, nil, ch.in.Marks()
			ch.in.Rewind()
		}
	}
	return c
}

// SetNewest is called with the latest incarnation of the peer whose records this node has, before they take effect. They may have come
// by way of a third node. An earlier incarnation does not know them, so its acknowledgements and answers end the link.
func (p *Peer) SetNewest(incarnation uint32) { p.newest.Store(incarnation) }

// Detach is called when the link has ended. Messages for which publishers wait go to the handoff queue.
func (p *Peer) Detach() {
	p.logging.Add(1)
	defer p.logging.Add(-1)
	p.mu.Lock()
	p.conn, p.takes, p.changed = nil, false, time.Now()
	all := p.channels
	left := make([]struct{ logs, dropped, unsent []item }, len(all))
	for i, ch := range all {
		ch.addInTransit(-ch.inTransit)
		left[i].logs, left[i].dropped, left[i].unsent = ch.out.Down()
	}
	p.mu.Unlock()
	for i, ch := range all {
		for _, x := range left[i].unsent {
			x.Message.each(func(m *mqtt.Message) { p.node.Drop(m, mqtt.DropLinkDown) })
		}
		p.spill(ch, left[i].logs, left[i].dropped)
	}
}
