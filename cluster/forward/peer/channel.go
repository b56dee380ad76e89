package peer

import (
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Bytes of messages that are sent before the peer has stored the first of them.
const (
	window      = 32 << 20 // of the default mountpoint, and of all others together
	namedWindow = 4 << 20  // of one of the others
	leastWindow = 64 << 10 // of one of the others, whatever the rest have
)

// windowBytes returns what a frame with so many messages counts in a window. It depends only on the frame, so the receiver returns
// exactly the credit that the sender has spent.
func windowBytes(body, messages int) int64 {
	const structures = 128 // of a decoded message
	return int64(body + messages*structures)
}

// channel has the messages of one mountpoint to and from a peer. Guarded by the peer's lock.
type channel struct {
	peer       *Peer  // immutable
	mountpoint string // immutable
	scheduled  bool   // it is in Peer.turns
	// marking is held from when marks are added to a batch until it is submitted. It is taken before the peer's lock.
	marking sync.Mutex

	out       *stream.Outbox[*outgoing]
	inTransit int64 // bytes sent on the present link for which no credit has come
	fences    []fence
	progress  chan struct{} // closed by the next passFences; nil = not awaited
	ticking   bool          // a call of tick is pending

	in       *stream.Inbox
	credit   int64             // bytes from the present link that are done, and not granted again yet
	failed   bool              // a commit of received messages has failed: they are to come again
	held     [][]numbered      // by batch, received messages that are below the stored mark, but not stored yet
	marked   [2]membership.Seq // by class, the last mark that was submitted
	unrouted []parcel
	routing  bool // routeParcels runs
	offers   []offered
	offering bool // repeatOffers runs
}

// fence calls f when the peer has acknowledged all messages of a channel up to marks.
type fence struct {
	marks [2]membership.Seq
	f     func()
}

// channelLocked returns the channel of a mountpoint, which it adds if necessary.
func (p *Peer) channelLocked(mountpoint string) *channel {
	if ch := p.byMountpoint[mountpoint]; ch != nil {
		return ch
	}
	return p.addChannel(strings.Clone(mountpoint), &storedChannel{})
}

// storedChannel is what the store has of a channel.
type storedChannel struct {
	items []item
	marks [2][]byte // by class, see appendMark
}

func (p *Peer) addChannel(mountpoint string, stored *storedChannel) *channel {
	n, payer := p.node, ledger.Mountpoint(mountpoint)
	limits := stream.Config{SpillAfter: n.Config.SpillAfter, SpillLimit: int64(n.Config.SpillLimit), Numbers: &p.numbers,
		Log: p.pools.handoff.Hold(payer), Essential: func(x any) bool { return x.(*outgoing).essential() }}
	if mountpoint != "" {
		limits.Queue = p.pools.unsent.Hold(payer)
		limits.Overhead = func(x any) int { return x.(*outgoing).overhead() }
		limits.Fits = func(x any, bytes int64) bool { return p.fitsOnDisk(mountpoint, x.(*outgoing), bytes) }
	}
	var marks [2]membership.Seq
	var missing [2][]membership.Seq
	for k := range marks {
		marks[k], missing[k] = parseMark(stored.marks[k])
	}
	ch := &channel{peer: p, mountpoint: mountpoint, out: stream.NewOutbox(limits, n.Incarnation, stored.items), in: stream.NewInbox(marks)}
	for k := range missing {
		ch.in.Lacks(stream.Class(k), missing[k])
	}
	if p.conn != nil { // the link may have opened without this channel
		ch.in.Repeat()
		ch.schedule()
		p.conn.link.Wake()
	}
	if p.takes {
		ch.out.Up(time.Now(), [2]membership.Seq{})
	}
	p.byMountpoint[mountpoint], p.channels = ch, append(p.channels, ch)
	return ch
}

// fitsOnDisk reports whether a delivery for the handoff queue respects the margin above min_free_disk. An addressed one only moves
// what is stored already. Below min_free_disk the store refuses the publisher, who then keeps the message.
func (p *Peer) fitsOnDisk(mountpoint string, x *outgoing, bytes int64) bool {
	return p.pools.handoff.CheckMargin(mountpoint, bytes) == nil || addressOf(x.d.Share).Kind != 0 || p.node.Store.Refuses(true) != nil
}

// schedule gives the channel a turn on the link, because it may have something to send.
func (ch *channel) schedule() {
	if !ch.scheduled {
		ch.scheduled, ch.peer.turns = true, append(ch.peer.turns, ch)
	}
}

// next returns about room bytes of messages for the link, if the channel's window is open.
func (ch *channel) next(room int) []item {
	limit := int64(namedWindow)
	if ch.mountpoint == "" {
		limit = window
	} else if ch.peer.inTransit >= window {
		limit = leastWindow
	}
	if ch.inTransit >= limit {
		return nil
	}
	return ch.out.Next(room)
}

func (ch *channel) addInTransit(bytes int64) {
	bytes = max(bytes, -ch.inTransit) // credit may come after Detach
	ch.inTransit += bytes
	if ch.mountpoint != "" {
		ch.peer.inTransit += bytes
	}
}

// owesCredit reports whether credit is to be sent. Channels that share a window keep none back.
func (ch *channel) owesCredit() bool {
	return ch.credit >= window/8 || ch.credit > 0 && ch.mountpoint != ""
}

// passFences calls the functions that are due. Later fences have greater marks. Called without the lock.
func (ch *channel) passFences() {
	ch.peer.mu.Lock()
	if ch.progress != nil {
		close(ch.progress)
		ch.progress = nil
	}
	n := 0
	for n < len(ch.fences) && ch.out.Done(ch.fences[n].marks) {
		n++
	}
	due := ch.fences[:n]
	ch.fences = ch.fences[n:]
	ch.peer.mu.Unlock()
	for _, x := range due {
		x.f()
	}
	clear(due)
}
