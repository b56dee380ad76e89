package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// core runs this machine's replicas of all groups. It has no goroutine, clock or lock, and reads only the disk that it
// is given.
//
// After an input its user calls turn, executes the output, and calls written. Other inputs may come
// meanwhile, but no second turn.
type core struct {
	config
	groups    []*group                // by ID
	now       int                     // ticks
	uptime    time.Duration           // at the start of this turn
	beat      bool                    // this tick is the one in auditEvery at which audits and the heartbeats of idle groups are sent
	nextBeat  int                     // tick of the next one
	low       bool                    // the disk has little space
	short     bool                    // see Options.Short
	nearlyLow bool                    // see Options.NearlyLow
	crowded   bool                    // see Options.Crowded
	refused   map[membership.Node]int // tick of the first refused connection since the last frame
	after     []response              // to be delivered once this turn's writes are on disk
	out       output
}

// config is constant.
type config struct {
	self        membership.Node
	failover    int // ticks of silence after which a leader is replaced
	logBytes    int // how much of a group's log is kept for replicas that are behind
	recentLimit int // see entries
	rand        *rand.Rand
	disk        disk
	logger      raft.Logger
}

// output is the work of one turn. Its parts may overlap.
type output struct {
	frames []frame              // for other nodes; may be lost, but not be reordered
	jobs   []job                // for state machines; those of one group are done in order
	writes []pebblestore.Change // to be made together, with fsync
}

type frame struct {
	to   membership.Node
	data []byte
}

// response is a message of raft that promises what is being written. It may be for this replica itself.
type response struct {
	g *group
	m *pb.Message // nil = the audits are due
}

func newCore(c config) *core {
	return &core{config: c, nextBeat: auditEvery, refused: map[membership.Node]int{}}
}

// load reads this machine's replica of a group. mark is that of its state machine. fresh becomes its ID if the replica
// is a new one. The writes of its log must be on disk before add.
func (c *core) load(id membership.Node, mark []byte, fresh uint64) (*group, error) {
	at, err := decodePosition(mark)
	if err != nil {
		return nil, wrap(id, err)
	}
	g := &group{core: c, id: id, at: at, contacts: map[uint64]contact{}, asked: map[uint64]int{}}
	g.log = entries{group: id, disk: c.disk, at: &g.at, recentLimit: c.recentLimit}
	if err := g.log.load(); err != nil {
		return nil, wrap(id, err)
	}
	if err := g.log.reconcile(fresh); err != nil {
		return nil, wrap(id, err)
	}
	if err := g.loadAudit(fresh); err != nil {
		return nil, wrap(id, err)
	}
	g.node, err = raft.NewRawNode(&raft.Config{
		ID: g.log.self, Storage: &g.log, Applied: g.at.index, Logger: c.logger,
		ElectionTick: c.failover, HeartbeatTick: heartbeat,
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		AsyncStorageWrites: true, // committed entries are applied only when they are on this disk
		MaxSizePerMsg:      maxEntry, MaxCommittedSizePerReady: 4 * maxEntry, MaxInflightMsgs: 16, MaxInflightBytes: maxInflight,
	})
	return g, err
}

// add begins to run a replica.
func (c *core) add(g *group) {
	g.log.writes = nil
	if g.id != c.self { // the machine of the group's own node stands for election first
		g.campaignIn = c.failover + c.rand.IntN(retry)
	}
	i, _ := c.search(g.id)
	c.groups = slices.Insert(c.groups, i, g)
}

// firstMark returns the mark with which this machine's replica begins a group, nil if the replica has a log. mark is
// that of the state so far.
func (c *core) firstMark(id membership.Node, mark []byte, fresh uint64) ([]byte, error) {
	at, err := decodePosition(mark)
	l := entries{group: id, disk: c.disk, at: &at}
	if err == nil {
		err = l.load()
	}
	if err != nil || l.self != 0 { // otherwise the mark is that of another group, to which the state belonged
		return nil, err
	}
	at = position{index: 1, term: 1, changed: 1, replicas: []member{{Replica{fresh, c.self}, true}}}
	return at.encode(), nil
}

// entriesAhead is how much further the log of a rebuilt group begins, so that replicas of the time before are behind it
// in any case.
const entriesAhead = 1 << 40

// Generation returns how often a group was rebuilt before a change of its replicas, see Status.Changed.
func Generation(changed uint64) uint64 { return changed / entriesAhead }

// rebuild returns what makes this machine's replica the only one of its group: the bodies of entries that the state
// does not have, whether a quorum had them or not, and the mark to be stored with them. The log must be deleted then.
// mark is nil if the replica never belonged to a group.
func (c *core) rebuild(id membership.Node, mark []byte, fresh uint64) (bodies [][]byte, next []byte, err error) {
	g := &group{core: c, id: id}
	if g.at, err = decodePosition(mark); err != nil || g.at.changed == 0 {
		return nil, nil, err
	}
	g.log = entries{group: id, disk: c.disk, at: &g.at, recentLimit: c.recentLimit}
	if err := errors.Join(g.log.load(), g.log.reconcile(fresh)); err != nil {
		return nil, nil, err
	}
	var j job
	if g.at.index < g.log.last {
		list, err := g.log.Entries(g.at.index+1, g.log.last+1, math.MaxUint64)
		if err != nil {
			return nil, nil, err
		}
		for _, e := range list {
			if e.GetType() == pb.EntryNormal {
				g.take(e, &j)
			}
		}
	}
	first := g.log.last + entriesAhead
	at := position{index: first, term: g.log.term + 1, incarnation: g.at.incarnation, changed: first,
		replicas: []member{{Replica{fresh, c.self}, true}}}
	return j.bodies, at.encode(), nil
}

// remove removes a replica.
func (c *core) remove(g *group) {
	i, _ := c.search(g.id)
	c.groups = slices.Delete(c.groups, i, i+1)
}

// deletion deletes a replica's log. It must be written before another replica is loaded.
func deletion(group membership.Node) pebblestore.Change {
	l := entries{group: group}
	return pebblestore.Change{Key: l.key(0, 0), Below: l.key(3, 0)}
}

func (c *core) search(id membership.Node) (int, bool) {
	return slices.BinarySearchFunc(c.groups, id, func(g *group, id membership.Node) int {
		return cmp.Compare(g.id, id)
	})
}

// tick advances the time by a tenth of a second.
func (c *core) tick(low bool) {
	c.now++
	c.low = low
	for c.beat = false; c.nextBeat <= c.now; c.nextBeat += auditEvery {
		c.beat = true
	}
	for _, g := range c.groups {
		g.tick()
	}
}

// skip records that n ticks were left out. They count for no timeout, but the beats keep their rhythm.
func (c *core) skip(n int) { c.nextBeat -= n % auditEvery }

// idleTicks returns the number of ticks until the next beat if no group has anything to do before it, otherwise 0.
// The caller may then make these ticks together, but must make those that are due before the next input.
func (c *core) idleTicks() int {
	if slices.ContainsFunc(c.groups, func(g *group) bool { return !g.idle() }) {
		return 0
	}
	return max(1, c.nextBeat-c.now)
}

// refuse records that a node refuses connections: its process has ended.
func (c *core) refuse(n membership.Node) {
	if _, known := c.refused[n]; !known {
		c.refused[n] = c.now
	}
}

// receive takes a frame from another node.
func (c *core) receive(from membership.Node, data []byte) error {
	delete(c.refused, from)
	for d := (&wire.Reader{Rest: data}); len(d.Rest) > 0; {
		id, encoded := membership.Node(d.Uvarint()), d.Bytes()
		m := &pb.Message{}
		if d.Bad || proto.Unmarshal(encoded, m) != nil {
			return fmt.Errorf("raftlog: unreadable frame from node %v", from)
		}
		if i, ok := c.search(id); ok && m.GetType() == msgAudit {
			c.groups[i].stepAudit(from, m)
		} else if ok && c.groups[i].log.self == m.GetTo() {
			c.groups[i].contacts[m.GetFrom()] = contact{from, c.now}
			c.groups[i].step(m)
		}
	}
	return nil
}

// shortLogBytes returns about the most that the logs hold if they have all been cut because disk space is short, and otherwise 0.
// It is also 0 if there may be no room to rewrite them.
func (c *core) shortLogBytes() int64 {
	if !c.short || c.low || slices.ContainsFunc(c.groups, func(g *group) bool { return len(g.log.parts) > fewParts+1 }) {
		return 0
	}
	return int64(len(c.groups)) * (fewParts + 1) * int64(c.logBytes/logParts)
}

// turn returns the work that the inputs have caused.
func (c *core) turn() output {
	for _, g := range c.groups {
		g.ready()
	}
	out := c.out
	c.out = output{}
	return out
}

// written confirms that the writes of the last turn are on disk.
func (c *core) written() {
	list := c.after
	c.after = nil
	for _, r := range list {
		switch {
		case r.m == nil:
			r.g.sendAudits()
		case r.m.GetTo() == r.g.log.self:
			_ = r.g.node.Step(r.m)
		default:
			r.g.send(r.m)
		}
	}
}

// send adds a message to the last frame for a node, or to a new one if that is long.
func (c *core) send(to, group membership.Node, m *pb.Message) {
	i := slices.IndexFunc(c.out.frames, func(f frame) bool { return f.to == to && len(f.data) < maxEntry })
	if i < 0 {
		i = len(c.out.frames)
		c.out.frames = append(c.out.frames, frame{to: to, data: newFrame()})
	}
	f := &c.out.frames[i]
	f.data = appendMessage(f.data, group, m)
}
