package raftlog

import (
	"cmp"
	"maps"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Raft assumes that a replica keeps what it has synced. A disk that is restored from a backup or a snapshot breaks that
// assumption, and nothing on it shows so. So replicas are each other's witnesses.
//
// A replica has a stamp, which advances with each start and as its log is written. Twice a second it sends each other
// replica an audit with its synced stamp, and with the latest stamp that it has seen of the receiver. An audit also
// precedes each message of an election. A replica that is shown a stamp that it does not remember was rolled back.
//
// From then on it neither votes nor acknowledges, and the leader of the others has it replaced. If the others have no
// leader, it votes only when it hears all voters, and only for the newest log among them: that log has every committed
// entry that is left anywhere. When it has caught up with that log, it is healthy again.
//
// Such a replica no longer applies the log, so its list of the group's replicas may be outdated and stay so. Therefore
// a replica answers the audits of replicas that it does not know, and each audit names the machines of the voters.

// Health says how far a replica can be trusted. Greater is worse. The values are stored and sent.
type Health uint8

// The values of Health.
const (
	Healthy    Health = iota
	Damaged           // its state is partly unreadable; its log and its votes are valid
	RolledBack        // it has forgotten entries or votes
	Diverged          // it has committed entries that the group does not have
)

// msgAudit is the type of an audit. Raft never sends this type. An audit has no To.
const msgAudit = pb.MsgUnreachable

const (
	auditEvery = 5              // ticks
	auditValid = 3 * auditEvery // ticks for which an audit describes its sender
	maxStarts  = 64             // that a replica remembers
)

// stamp is a point in the history of a replica's disk. The zero value is none.
type stamp struct {
	start uint64 // random, for each start of the replica
	count uint64 // grows over all starts
}

// audit is what a replica knows about its own health and that of the others.
type audit struct {
	// On disk:
	fault     Health           // Healthy, RolledBack or Diverged
	forgotten uint64           // greatest count of the starts that were dropped from history
	history   []stamp          // the last stamp of each start; the present one is last
	witnessed map[uint64]stamp // by replica: its latest stamp

	written bool // the log has changed since the stamp has
	dirty   bool // the fields above are not on disk
	due     bool // the audits are to be sent

	damaged, stopped bool // see Group.SetDamaged and Status.Stopped
	leaderless       int  // ticks without a leader
	reports          map[uint64]report
}

// report is the content of an audit.
type report struct {
	to              uint64
	own             stamp  // of the sender
	seen            stamp  // the latest of the receiver that the sender has witnessed
	checked         stamp  // the seen of the receiver's last audit: the receiver may now replace it by own
	health          uint64 // of the sender
	changed         uint64 // see Status.Changed
	logTerm, logEnd uint64 // of the sender's last entry, if it knows no leader
	led             uint64 // 1 if it knows one
	evict           uint64 // 1 if the sender leads, and the receiver may be replaced

	voters []membership.Node // their machines, as of changed

	// Not sent:
	node membership.Node // of the sender
	at   int             // tick of the receipt
}

func (r *report) fields() []*uint64 {
	return []*uint64{&r.to, &r.own.start, &r.own.count, &r.seen.start, &r.seen.count, &r.checked.start, &r.checked.count,
		&r.health, &r.changed, &r.logTerm, &r.logEnd, &r.led, &r.evict}
}

// loadAudit reads the record of the replica, if it has one, and begins a start with a random number.
func (g *group) loadAudit(start uint64) error {
	a := &g.audit
	*a = audit{witnessed: map[uint64]stamp{}, reports: map[uint64]report{}, dirty: true, due: true}
	var bad error
	err := g.log.disk.Read(g.log.key(2, 0), g.log.key(2, 1), func(_, value []byte) bool {
		d := newReader(value)
		if d.Uvarint() == g.log.self { // otherwise it is that of an earlier replica
			a.fault, a.forgotten = Health(d.Uvarint()), d.Uvarint()
			for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
				a.history = append(a.history, stamp{d.Uvarint(), d.Uvarint()})
			}
			for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
				id := d.Uvarint()
				a.witnessed[id] = stamp{d.Uvarint(), d.Uvarint()}
			}
		}
		bad = formatError(d)
		return false
	})
	next := stamp{start, a.forgotten + 1}
	for _, s := range a.history {
		next.count = max(next.count, s.count+1)
	}
	a.history = append(a.history, next)
	for ; len(a.history) > maxStarts; a.history = a.history[1:] {
		a.forgotten = max(a.forgotten, a.history[0].count)
	}
	return cmp.Or(err, bad)
}

// saveAudit adds the record to the writes.
func (g *group) saveAudit() {
	a := &g.audit
	maps.DeleteFunc(a.witnessed, func(id uint64, _ stamp) bool { return g.at.find(id) < 0 })
	b := appendUints([]byte{format}, g.log.self, uint64(a.fault), a.forgotten, uint64(len(a.history)))
	for _, s := range a.history {
		b = appendUints(b, s.start, s.count)
	}
	b = appendUints(b, uint64(len(a.witnessed)))
	for _, id := range slices.Sorted(maps.Keys(a.witnessed)) {
		b = appendUints(b, id, a.witnessed[id].start, a.witnessed[id].count)
	}
	g.log.writes, a.dirty = append(g.log.writes, pebblestore.Change{Key: g.log.key(2, 0), Value: b}), false
}

// remembers reports whether the replica has had a stamp.
func (a *audit) remembers(s stamp) bool {
	return s.count <= a.forgotten || slices.ContainsFunc(a.history, func(h stamp) bool {
		return h.start == s.start && h.count >= s.count
	})
}

func (g *group) tickAudit() {
	a := &g.audit
	a.leaderless++
	if g.leader != 0 {
		a.leaderless = 0
	}
	if g.core.beat {
		a.due = true
		maps.DeleteFunc(a.reports, func(id uint64, r report) bool { return g.at.find(id) < 0 && g.core.now-r.at > auditValid })
		g.chooseEvicted()
	}
}

// flushAudit advances the stamp, and has the audits sent once it is on disk. The stamp changes nowhere else.
func (g *group) flushAudit() {
	a := &g.audit
	if !a.due {
		return
	}
	if a.written && len(g.at.replicas) > 1 {
		a.history[len(a.history)-1].count++
		a.written, a.dirty = false, true
	}
	a.due = false
	if a.dirty {
		g.saveAudit()
	}
	g.core.after = append(g.core.after, response{g: g})
}

func (g *group) sendAudits() {
	for _, c := range g.at.replicas {
		if c.ID != g.log.self {
			g.core.send(c.Node, g.id, g.auditFor(c.ID, g.audit.history[len(g.audit.history)-1]))
		}
	}
}

// auditFor returns the audit for another replica. own must be on disk, or zero.
func (g *group) auditFor(id uint64, own stamp) *pb.Message {
	r := report{to: id, own: own, seen: g.audit.witnessed[id], health: uint64(g.health(g.log.self)), changed: g.at.changed}
	if g.audit.fault == Healthy || own != (stamp{}) && !g.audit.dirty { // a fault must be on disk before its evidence goes
		r.checked = g.audit.reports[id].seen
	}
	if g.leader != 0 {
		r.led = 1
	} else {
		r.logTerm, r.logEnd = g.lastTerm(), g.log.last
	}
	if id == g.evicted && g.spares(id) {
		r.evict = 1
	}
	b := []byte{format}
	for _, field := range r.fields() {
		b = appendUints(b, *field)
	}
	for _, n := range g.at.voterNodes() {
		b = appendUints(b, uint64(n))
	}
	return &pb.Message{Type: msgAudit.Enum(), From: &g.log.self, Context: b}
}

func (g *group) lastTerm() uint64 {
	term, err := g.log.Term(g.log.last)
	if err != nil {
		panic(wrap(g.id, err))
	}
	return term
}

// stepAudit takes the audit of another replica, which is on a node.
func (g *group) stepAudit(node membership.Node, m *pb.Message) {
	a, from, r := &g.audit, m.GetFrom(), report{node: node, at: g.core.now}
	d := newReader(m.GetContext())
	for _, field := range r.fields() {
		*field = d.Uvarint()
	}
	for len(d.Rest) > 0 && !d.Bad {
		r.voters = append(r.voters, membership.Node(d.Uvarint()))
	}
	if d.Bad || r.to != g.log.self {
		return
	}
	if !a.remembers(r.seen) {
		a.history = slices.Insert(a.history, len(a.history)-1, r.seen) // this evidence counts once
		switch {
		case g.at.voters() != 1 || g.at.find(g.log.self) < 0:
			g.distrust(RolledBack)
		case r.changed > g.at.changed: // it has led on its own, while the group has other voters
			g.distrust(Diverged)
		}
		a.dirty = true
	}
	if _, heard := a.reports[from]; !heard { // so that a start is witnessed at once
		a.due = true
	}
	a.reports[from] = r
	if g.at.find(from) < 0 && r.own != (stamp{}) { // sendAudits omits it; an answer has no stamp, and so gets no answer
		g.core.send(node, g.id, g.auditFor(from, stamp{}))
	}
	// The stamp of an earlier start is evidence until its replica has checked it.
	switch w := a.witnessed[from]; {
	case r.own == (stamp{}) || r.own == w || g.at.find(from) < 0:
	case r.checked == w || r.own.start == w.start && r.own.count > w.count:
		a.witnessed[from], a.dirty = r.own, true
		a.due = a.due || r.own.start != w.start
	}
}

// distrust takes this replica out of the quorum.
func (g *group) distrust(h Health) {
	a := &g.audit
	if a.fault > h {
		return
	}
	a.fault, a.dirty, a.due = h, true, true
	clear(a.reports) // they may be as old as the disk, if a virtual machine was resumed
	// A new term ends its leadership or candidacy, and makes each vote from now on one that admit has checked.
	_ = g.node.Step(&pb.Message{Type: pb.MsgForgetLeader.Enum(), Term: new(g.node.BasicStatus().GetTerm() + 1)})
}

// reinstate ends a rollback, once this replica has the log that has won an election by the rule of newest.
func (g *group) reinstate() {
	if a := &g.audit; a.fault == RolledBack {
		a.fault, a.dirty, a.due = Healthy, true, true
	}
}

// admit reports whether raft may see a message. It distrusts this replica if the message contradicts its log.
func (g *group) admit(m *pb.Message) bool {
	kind, follows := m.GetType(), g.audit.fault == Healthy
	if g.audit.fault == RolledBack {
		switch s := g.node.BasicStatus(); kind {
		case pb.MsgPreVote, pb.MsgVote:
			return g.newest(m.GetLogTerm(), m.GetIndex())
		case pb.MsgPreVoteResp, pb.MsgVoteResp: // to a campaign that mayCampaign has permitted
			return true
		case pb.MsgApp, pb.MsgHeartbeat, pb.MsgSnap:
			// A leader that it has elected since assumes nothing about its log. Parts of a snapshot have no term.
			follows = s.GetVote() == m.GetFrom() && (m.GetTerm() == s.GetTerm() || m.GetTerm() == 0)
			if follows && g.at.term == s.GetTerm() { // it has everything of earlier terms again
				g.reinstate()
			}
		}
	}
	switch {
	case !follows || m.GetTerm() < g.log.term:
	case kind == pb.MsgHeartbeat && m.GetCommit() > g.log.last: // it names only what this replica has acknowledged
		g.distrust(RolledBack)
		return false
	case kind == pb.MsgApp && g.contradicts(m):
		g.distrust(Diverged)
		return false
	}
	return follows
}

// contradicts reports whether a leader sends other entries than this replica has committed. Raft would not notice.
func (g *group) contradicts(m *pb.Message) bool {
	commit := min(max(g.log.commit, g.at.index), g.log.last)
	if m.GetIndex() >= commit || len(m.GetEntries()) == 0 {
		return false
	}
	e := m.GetEntries()[min(commit-m.GetIndex(), uint64(len(m.GetEntries())))-1]
	term, err := g.log.Term(e.GetIndex())
	return err == nil && term != e.GetTerm()
}

// newest reports whether all other voters are heard, have no leader, and have no log that ends after an entry.
//
// The voters are those of the latest configuration that this replica knows or hears of. They are identified by their
// machines: a machine has one replica of a group, so if it has another ID now, nothing is left of the earlier one.
func (g *group) newest(term, index uint64) bool {
	voters, changed := g.at.voterNodes(), g.at.changed
	heard, ahead := map[membership.Node]bool{}, map[membership.Node]bool{}
	for _, r := range g.audit.reports {
		if g.core.now-r.at > auditValid {
			continue
		}
		valid := Health(r.health) != Diverged
		if valid && r.changed > changed && r.voters != nil {
			voters, changed = r.voters, r.changed
		}
		heard[r.node] = true
		if r.led != 0 || valid && cmp.Or(cmp.Compare(r.logTerm, term), cmp.Compare(r.logEnd, index)) > 0 {
			ahead[r.node] = true
		}
	}
	if changed > g.at.changed && index < changed { // a removed voter may be the only one that has the entries up to there
		return false
	}
	return !slices.ContainsFunc(voters, func(n membership.Node) bool { return n != g.core.self && (!heard[n] || ahead[n]) })
}

// mayCampaign reports whether the health of this replica lets it stand for election now.
func (g *group) mayCampaign() bool {
	switch g.health(g.log.self) {
	case Damaged: // after the others have had their turn
		return g.at.voters() == 1 || g.audit.leaderless > g.core.failover+2*second
	case RolledBack:
		return g.newest(g.lastTerm(), g.log.last)
	case Diverged:
		return false
	}
	return true
}

// health returns the health of this replica, or what another has reported last.
func (g *group) health(id uint64) Health {
	switch {
	case id != g.log.self:
		return Health(g.audit.reports[id].health)
	case g.audit.damaged:
		return max(g.audit.fault, Damaged)
	}
	return g.audit.fault
}

// chooseEvicted has a leader choose the next replica to be replaced, once the last one has left the group or has
// recovered. Two at a time could cost the quorum.
func (g *group) chooseEvicted() {
	if !g.leads || g.at.find(g.evicted) >= 0 && g.health(g.evicted) != Healthy {
		return
	}
	g.evicted = 0
	for _, c := range g.at.replicas {
		if c.ID != g.log.self && g.health(c.ID) != Healthy && g.spares(c.ID) {
			g.evicted = c.ID
			return
		}
	}
}

// spares reports whether this replica leads, is healthy, and has a quorum of current voters without another replica.
func (g *group) spares(id uint64) bool {
	if !g.caughtUp || g.transferring || g.health(g.log.self) != Healthy {
		return false
	}
	progress, others := g.node.Status().Progress, 0
	for _, c := range g.at.replicas {
		if c.voter && c.ID != id && g.active(c.ID) && g.health(c.ID) <= Damaged && g.current(progress[c.ID]) {
			others++
		}
	}
	return 2*others > g.at.voters()
}

// replaceable reports whether this replica is unhealthy, and a leader has just confirmed that it is not needed.
func (g *group) replaceable() bool {
	if g.health(g.log.self) == Healthy || g.leads {
		return false
	}
	for _, r := range g.audit.reports {
		if r.evict != 0 && g.core.now-r.at <= auditValid {
			return true
		}
	}
	return false
}

// voters returns the number of replicas that vote.
func (p *position) voters() (n int) {
	for _, c := range p.replicas {
		if c.voter {
			n++
		}
	}
	return n
}

// voterNodes returns the machines of the replicas that vote.
func (p *position) voterNodes() (list []membership.Node) {
	for _, c := range p.replicas {
		if c.voter {
			list = append(list, c.Node)
		}
	}
	return list
}

// Replicated reports whether the group has more than one voter, according to the mark of a state machine.
func Replicated(mark []byte) bool {
	at, err := decodePosition(mark)
	return err == nil && at.voters() > 1
}
