package gossip

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

const digestEvery = time.Second

// Config configures a Table.
type Config struct {
	Self        Node
	Incarnation uint32        // greater than in every incarnation before, at least 1
	Rand        *rand.Rand    // chooses the peer for a digest
	ForgetAfter time.Duration // 0 = 24 h
	Page        int           // bytes of records in one message; 0 = 64 kB
	// Inherited reports whether the records of a shared kind stay after their writer has left the
	// cluster; nil = no kind does.
	Inherited func(Kind) bool
	// InheritPage is the number of such records that one call of Members or Inherit copies from a log at most; 0 = 512.
	InheritPage int
	// Retains reports whether this node still stores what its durable value of a shared key stands for. Another node's deletion
	// is then not forgotten, so that it is still there after a crash. It may be nil.
	Retains func(k Kind, key string) bool
}

// Entry is the state of a key.
type Entry struct {
	Node    Node // the writer of the record
	Stamp   Stamp
	Present bool // false for a deleted or unknown key
	// Volatile is set by Get for a value that does not survive a restart of Node.
	Volatile bool
	Value    []byte
	// Durable is set if the value or deletion of a shared key is in a durable log.
	Durable bool
}

// Change describes a key that has a new value. For a shared kind it covers all writers, so the last
// Change of a key is its state. For other kinds it covers the value of another node, which both
// entries name.
type Change struct {
	Kind        Kind
	Key         string
	Before, Now Entry
	// Lost marks a record of this node's own log that its disk has lost and a peer has kept. Now holds
	// the record, which the caller must put or delete again.
	Lost bool
	// Over is set if the value ended with the incarnation of its writer.
	Over bool
}

// Table is a node's part of the replicated table: its logs, and the protocol that keeps them equal to
// those of its peers. Owned by the holder of one lock. Methods wait only for the Storage.
type Table struct {
	c         Config
	st        Storage
	clock     clusterClock
	logs      map[Log]*logState // this node's logs and its replicas of the others
	changes   []Change          // since the last call of Changes
	scratch   []Version         // see versions
	retaining map[string]tomb   // the keys for yieldRetained, by kind and key

	// Since the last call of Notify:
	written bool              // an own log has grown
	touched map[Node]struct{} // peers that may have become pending for another reason

	accepted Clock // Marks.Overruled of the own log in stable storage

	ownEnd  Seq // up to where the durable log of earlier incarnations is on disk
	members map[Node]*member
	peers   map[Node]*peer
	next    time.Time // of the next digest
}

// member is the state of another member, connected or not.
type member struct {
	lastSeen  time.Time // when it last sent a digest or joined
	marks     map[Log]Seq
	stored    map[Log]Seq // marks without LogMark.Unstored
	overruled bool        // it has accepted an overruling of this node, and still overrules this node
}

// New returns a table over the content of a storage. It clears this node's log of its last incarnation. The logs of
// other nodes stay until their next incarnation is known.
func New(now time.Time, c Config, st Storage) *Table {
	if c.Self == 0 || c.Incarnation == 0 || c.Rand == nil {
		panic(fmt.Sprintf("gossip: incomplete config %+v", c))
	}
	c.ForgetAfter, c.Page = cmp.Or(c.ForgetAfter, 24*time.Hour), cmp.Or(c.Page, 64<<10)
	c.InheritPage = cmp.Or(c.InheritPage, 512)
	t := &Table{
		c:         c,
		st:        st,
		clock:     clusterClock{start: now, offset: now.UnixMicro()},
		logs:      map[Log]*logState{},
		members:   map[Node]*member{},
		peers:     map[Node]*peer{},
		touched:   map[Node]struct{}{},
		next:      now.Add(digestEvery),
		retaining: map[string]tomb{},
	}
	for l, m := range st.Logs() {
		if !l.Durable && l.Node == c.Self {
			st.Clear(l)
			continue
		}
		t.load(l, m)
	}
	t.clock.synchronize(now, t.clock.latest)
	for _, durable := range []bool{false, true} {
		l := Log{c.Self, durable}
		s := t.log(l)
		if durable {
			t.ownEnd, t.accepted = s.Have, s.Overruled
		}
		s.Have = max(s.Have, membership.FirstSeq(c.Incarnation))
		st.Mark(l, s.Marks)
	}
	if t.ownEnd.Incarnation() >= c.Incarnation {
		panic(fmt.Sprintf("gossip: incarnation %d, but the log is at %v", c.Incarnation, t.ownEnd))
	}
	t.writeGap()
	return t
}

// Began records the present incarnation of a member and clears its log of earlier incarnations. Changes omits the
// cleared keys of the kind unreported.
func (t *Table) Began(n Node, incarnation uint32, unreported Kind) {
	l := Log{Node: n}
	if s := t.peek(l); t.members[n] == nil || s.Have.Incarnation() >= incarnation {
		return
	}
	s := t.log(l)
	t.void(l, s, unreported)
	s.Have = membership.FirstSeq(incarnation)
	t.st.Mark(l, s.Marks)
}
