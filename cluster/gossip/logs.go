package gossip

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// logState is the part of a log, own or replicated, that is kept in memory.
type logState struct {
	Marks
	sum    uint64
	puts   int
	tombs  []tomb  // deletions and withdrawals, by number
	pruned int     // length of tombs after the last call of pruneTombs
	reset  *reset  // set while the log is sent from its beginning
	orphan *orphan // set if the writer has left
	newest Seq     // of the records that were stored; above Have while a reset is incomplete
	stored Seq     // Have in stable storage, see Table.Storing
	// dropped is set by dropFormer. The log is then not merged with replicas that may still have those values.
	dropped bool
	// lastTombs is the length of tombs after the last Tick.
	lastTombs int
	// behind is Have + 1 at the writer's last digest, so that 0 is none.
	behind Seq
	asked  time.Time
	from   Node // the peer that has not answered a Want yet; 0 = none
}

type tomb struct {
	seq  Seq
	kind Kind
	key  string
}

type recordKey struct {
	kind Kind
	key  string
}

func (s *logState) count(r *Record, n int) {
	s.newest = max(s.newest, r.Seq)
	if r.Op == Put {
		s.puts += n
		s.sum += uint64(n) * r.sum()
	}
}

// load builds the state of a stored log. Records beyond its mark count: their incarnation ended before it wrote the
// mark.
func (t *Table) load(l Log, m Marks) {
	s := t.log(l)
	s.Marks = m
	t.st.After(l, 0, func(r Record) bool {
		s.count(&r, 1)
		if r.Op != Put {
			s.tombs = append(s.tombs, tomb{r.Seq, r.Kind, strings.Clone(r.Key)})
		}
		t.clock.latest = max(t.clock.latest, r.Stamp.Clock)
		if l.Node == t.c.Self {
			s.Have = max(s.Have, r.Seq)
		}
		return true
	})
	s.lastTombs, s.stored = len(s.tombs), s.Have
}

// storedHave returns the part of Have that a crash cannot undo. A log of an incarnation is not stored, so all of it counts.
func (s *logState) storedHave(l Log) Seq {
	if !l.Durable {
		return s.Have
	}
	return min(s.stored, s.Have)
}

// Storing returns nil if the present state is known to be in stable storage. Otherwise the caller calls stored once it is. Until then
// no node forgets its deletions, and the peers keep overruling this node, since a crash would undo what it has learned.
func (t *Table) Storing() (stored func()) {
	overruled, have := t.log(Log{t.c.Self, true}).Overruled, map[*logState]Seq{}
	for l, s := range t.logs {
		if s.storedHave(l) < s.Have {
			have[s] = s.Have
		}
	}
	if len(have) == 0 && overruled == t.accepted {
		return nil
	}
	return func() {
		for s, upTo := range have {
			s.stored = upTo
		}
		if overruled > t.accepted {
			t.accepted = overruled
			t.Refresh()
		}
	}
}

func (t *Table) log(l Log) *logState {
	s := t.logs[l]
	if s == nil {
		s = &logState{}
		t.logs[l] = s
	}
	return s
}

// peek returns the state of a log without creating it.
func (t *Table) peek(l Log) logState {
	if s := t.logs[l]; s != nil {
		return *s
	}
	return logState{}
}

// Put gives a key a value in this node's log, durable or of this incarnation. A key of a kind that is not shared must
// stay in the same log. If a shared key has a greater stamp, Put does nothing and returns false. value is retained.
func (t *Table) Put(durable bool, k Kind, key string, stamp Stamp, value []byte) bool {
	return t.write(durable, Record{Kind: k, Op: Put, Key: key, Stamp: stamp, Value: value})
}

// Delete removes this node's value of a key, or the value of a shared key in the whole cluster unless
// that has a greater stamp. The deletion is sent to peers even if the key has no value here.
func (t *Table) Delete(durable bool, k Kind, key string, stamp Stamp) bool {
	return t.write(durable, Record{Kind: k, Op: Delete, Key: key, Stamp: stamp})
}

// DeleteSuperseded writes a durable deletion of a shared key that has a greater stamp in a volatile log. It changes only GetDurable.
func (t *Table) DeleteSuperseded(k Kind, key string, stamp Stamp) {
	l := Log{t.c.Self, true}
	t.change(l, k, key, func() { t.add(l, Record{Kind: k, Op: Delete, Key: key, Stamp: stamp}) })
}

// Recover writes a Lost record of a shared key again, with its original stamp. If that record is a withdrawal or has
// been superseded, Recover withdraws what an earlier incarnation has left of the key. But a value that still wins stays: what it was
// withdrawn for may be lost too.
func (t *Table) Recover(lost *Change) {
	r := Record{Kind: lost.Kind, Op: Delete, Key: lost.Key, Stamp: lost.Now.Stamp}
	if lost.Now.Present {
		r.Op, r.Value = Put, lost.Now.Value
	}
	l := Log{t.c.Self, true}
	old, had := t.st.Get(l, r.Kind, r.Key)
	if had && old.Seq.Incarnation() == t.c.Incarnation && old.Stamp.Compare(r.Stamp) >= 0 {
		return
	}
	if r.Stamp == (Stamp{}) && had && old.Op == Put && old.Stamp.Clock > t.overruled() {
		r = old
	}
	if r.Stamp == (Stamp{}) || !t.write(true, r) {
		t.change(l, r.Kind, r.Key, func() { t.add(l, Record{Kind: r.Kind, Op: Withdraw, Key: r.Key}) })
	}
}

// write adds a record to an own log, unless its key is shared and has a greater stamp.
func (t *Table) write(durable bool, r Record) bool {
	l := Log{t.c.Self, durable}
	if r.Kind&Shared == 0 {
		t.add(l, r)
		return true
	}
	best, _ := t.best(r.Kind, r.Key)
	if best.Stamp.Compare(r.Stamp) > 0 {
		return false
	}
	t.clock.observe(r.Stamp.Clock)
	t.change(l, r.Kind, r.Key, func() {
		t.add(l, r)
		t.yield(r.Kind, r.Key, l)
	})
	return true
}

// add gives a record the next number of an own log and stores it.
func (t *Table) add(l Log, r Record) {
	s := t.log(l)
	r.Seq = s.Have + 1
	t.keep(l, s, r)
	s.Have, t.written = r.Seq, true
	t.st.Mark(l, s.Marks)
}

// keep stores a record in place of the one its key has in that log.
func (t *Table) keep(l Log, s *logState, r Record) {
	if old, had := t.st.Get(l, r.Kind, r.Key); had {
		s.count(&old, -1)
	}
	s.count(&r, 1)
	t.st.Put(l, r)
	if r.Op == Put {
		return
	}
	i := len(s.tombs)
	for i > 0 && s.tombs[i-1].seq > r.Seq {
		i--
	}
	s.tombs = slices.Insert(s.tombs, i, tomb{r.Seq, r.Kind, r.Key})
	s.pruned = min(s.pruned, len(s.tombs))
	if len(s.tombs) > 2*s.pruned+64 {
		t.pruneTombs(l, s)
	}
}

// pruneTombs removes the tombstones whose key has a newer record. While a member is offline, deleting one key again and again
// would otherwise take more and more memory.
func (t *Table) pruneTombs(l Log, s *logState) {
	s.tombs = slices.DeleteFunc(s.tombs, func(x tomb) bool {
		r, ok := t.st.Get(l, x.kind, x.key)
		return !ok || r.Seq != x.seq
	})
	s.pruned = len(s.tombs)
}

// drop removes the record of a key from a log, as if it had never been there.
func (t *Table) drop(l Log, s *logState, r Record) {
	s.count(&r, -1)
	t.st.Remove(l, r.Kind, r.Key)
}

// versions returns the records of a shared key in all logs. The result is valid until the next call.
func (t *Table) versions(k Kind, key string) []Version {
	t.scratch = t.st.Versions(t.scratch[:0], k, key)
	return t.scratch
}

// best returns the winning record of a shared key, deletions included, and its log.
func (t *Table) best(k Kind, key string) (e Entry, in Log) { return bestOf(t.versions(k, key)) }

// GetDurable returns the winning record of a shared key in the durable logs, or zero.
func (t *Table) GetDurable(k Kind, key string) Entry {
	e, _ := bestOf(slices.DeleteFunc(t.versions(k, key), func(v Version) bool { return !v.Log.Durable }))
	return e
}

func bestOf(versions []Version) (e Entry, in Log) {
	for _, r := range versions {
		if r.Op == Withdraw {
			continue
		}
		// Equal stamps come from the two logs of one node. The choice must be the same everywhere.
		if c := r.Stamp.Compare(e.Stamp); in.Node == 0 || c > 0 || c == 0 && r.Log.compare(in) > 0 {
			e, in = Entry{Node: r.Log.Node, Stamp: r.Stamp, Present: r.Op == Put, Value: r.Value, Durable: r.Log.Durable}, r.Log
		}
	}
	return e, in
}

// yield withdraws the values of a shared key from the own logs, except from the log best.
func (t *Table) yield(k Kind, key string, best Log) {
	for _, durable := range []bool{false, true} {
		l := Log{t.c.Self, durable}
		if l == best {
			continue
		}
		if r, ok := t.st.Get(l, k, key); ok && r.Op == Put {
			t.add(l, Record{Kind: k, Op: Withdraw, Key: key})
		}
	}
}

// yieldIfSuperseded withdraws the own values of a key if another node has a greater stamp. If they are retained, Tick
// calls it again, and after a restart forget does.
func (t *Table) yieldIfSuperseded(k Kind, key string) {
	switch e, best := t.best(k, key); {
	case e.Node == t.c.Self:
	case t.peek(best).orphan != nil && t.hasCopy(k, key, e.Stamp): // other members withdraw theirs for it, and do not have the orphan's
	case t.retained(k, key):
		t.retaining[string([]byte{byte(k)})+key] = tomb{kind: k, key: key}
	default:
		t.yield(k, key, best)
	}
}

// yieldRetained calls yieldIfSuperseded for the values that were retained.
func (t *Table) yieldRetained() {
	for _, name := range slices.Sorted(maps.Keys(t.retaining)) {
		x := t.retaining[name]
		delete(t.retaining, name)
		t.yieldIfSuperseded(x.kind, x.key)
	}
}

// retained reports whether a deletion has superseded an own value that Config.Retains keeps.
func (t *Table) retained(k Kind, key string) bool {
	own, has := t.st.Get(Log{t.c.Self, true}, k, key)
	if !has || own.Op != Put || t.c.Retains == nil {
		return false
	}
	deleted := slices.ContainsFunc(t.versions(k, key), func(o Version) bool { return o.Op == Delete && o.Stamp.Compare(own.Stamp) > 0 })
	return deleted && t.c.Retains(k, key)
}

// Get returns the state of a shared key. A deleted key keeps its stamp until the deletion is
// forgotten. The epoch of an unknown key is at least that of any forgotten deletion.
func (t *Table) Get(k Kind, key string) Entry {
	e, in := t.best(k, key)
	if in.Node == 0 {
		e.Stamp.Epoch = t.log(Log{t.c.Self, true}).Floor
	}
	e.Volatile = e.Present && !in.Durable
	return e
}

// Have returns the number up to which a log is here.
func (t *Table) Have(l Log) Seq { return t.peek(l).Have }

// Newest returns the latest incarnation of a node whose durable records have taken effect here.
func (t *Table) Newest(n Node) uint32 {
	s := t.peek(Log{n, true})
	return max(s.Have, s.newest).Incarnation()
}

// Of returns a node's value of a key of a kind that is not shared.
func (t *Table) Of(n Node, k Kind, key string) Entry {
	for _, durable := range []bool{true, false} {
		if r, ok := t.st.Get(Log{n, durable}, k, key); ok && r.Op == Put {
			return Entry{Node: n, Present: true, Value: r.Value}
		}
	}
	return Entry{}
}

// Changes returns the changes since the last call, in order.
func (t *Table) Changes() []Change {
	c := t.changes
	t.changes = nil
	return c
}

// void clears a log and reports the changes. A log may be very large, so only shared keys are looked
// up in the other logs.
func (t *Table) void(l Log, s *logState, unreported Kind) {
	var shared []Record
	var before []Entry
	if unreported == 0 {
		t.changes = slices.Grow(t.changes, s.puts) // append would leave four times as much garbage
	}
	t.st.After(l, 0, func(r Record) bool {
		switch {
		case r.Kind&Shared != 0:
			shared, before = append(shared, r), append(before, t.entry(l, r.Kind, r.Key))
		case r.Op == Put && r.Kind != unreported:
			old := Entry{Node: l.Node, Present: true, Value: r.Value}
			t.report(r.Kind, r.Key, old, Entry{Node: l.Node}, !l.Durable)
		}
		return true
	})
	t.st.Clear(l)
	*s = logState{}
	for i, r := range shared {
		t.report(r.Kind, r.Key, before[i], t.entry(l, r.Kind, r.Key), !l.Durable)
	}
}

// change runs f, which modifies a key of a log, and reports the resulting change.
func (t *Table) change(l Log, k Kind, key string, f func()) {
	before := t.entry(l, k, key)
	f()
	t.report(k, key, before, t.entry(l, k, key), false)
}

// entry returns the state of a shared key or, for other kinds, the value of the log's node.
func (t *Table) entry(l Log, k Kind, key string) Entry {
	if k&Shared != 0 {
		e, _ := t.best(k, key)
		return e
	}
	e := t.Of(l.Node, k, key)
	e.Node = l.Node
	return e
}

// report records a Change if the two entries differ.
func (t *Table) report(k Kind, key string, before, now Entry, over bool) {
	if before.Present != now.Present || now.Present &&
		(before.Node != now.Node || before.Stamp != now.Stamp || string(before.Value) != string(now.Value)) {
		t.changes = append(t.changes, Change{Kind: k, Key: key, Before: before, Now: now, Over: over})
	}
}

// Hash returns a sum over all values in all logs, whatever their order. Equal tables have equal
// hashes.
func (t *Table) Hash() uint64 {
	var h uint64
	for l, s := range t.logs {
		if s.puts > 0 {
			h += mix(s.sum ^ mix(uint64(l.Node)))
		}
	}
	return h
}

// marks lists the logs for a digest, and returns the hash of the list.
func (t *Table) marks() (out []LogMark, hash uint64) {
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		s := t.logs[l]
		if s.Have == 0 {
			continue
		}
		x := LogMark{Log: l, Have: s.Have, Forgot: s.Forgot, Sum: s.sum, Unstored: s.Have - s.storedHave(l)}
		out = append(out, x)
		for _, v := range []uint64{uint64(l.Node), uint64(x.Have), uint64(x.Forgot), x.Sum, uint64(x.Unstored)} {
			hash = mix(hash ^ v)
		}
	}
	return out, hash
}

// VolatileLogs calls f with the records of the present incarnations of other nodes, log by log, in the order that a Storage
// expects.
func (t *Table) VolatileLogs(f func(*Records)) {
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		if s := t.logs[l]; l.Durable || l.Node == t.c.Self || s.Have == 0 {
			continue
		}
		for m := t.page(l, 0); ; m = t.page(l, m.Last) {
			f(m)
			if !m.More {
				break
			}
		}
	}
}

// page returns the records of a log after a number, as many as fit in one message. It omits records
// beyond Have: a log that is being sent again has gaps there.
func (t *Table) page(l Log, after Seq) *Records {
	have := t.peek(l).Have
	m := &Records{Log: l, Prev: after, Last: max(after, have)}
	size := 0
	t.st.After(l, after, func(r Record) bool {
		if r.Seq > have {
			return false
		}
		if size >= t.c.Page {
			m.More = true
			return false
		}
		size += len(r.Key) + len(r.Value) + 8
		m.Records = append(m.Records, r)
		return true
	})
	if m.More {
		m.Last = m.Records[len(m.Records)-1].Seq
	}
	return m
}
