package pebblestore

import (
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// plan combines the batches of a group into one write of the database. Between groups it caches
// data that saves reads. Owned by the committer.
type plan struct {
	db           *pebble.DB
	b            *pebble.Batch // of the current group
	ids          idAllocator
	sessionCache *sessionCache
	trimEnds     *trimEnds
	refs         refCounts
	sharing      sharingTopics
	lookups      lookups

	groups    uint64  // begun so far
	entries   []entry // touched by the group
	index     map[entryID]int32
	recent    map[entryID]stored // cache of stored entries
	retained  map[mqtt.SessionKey]*plannedRetained
	gone      []recordKey // keys to delete
	kept      []*entry    // entries to write
	deleted   []uint64    // deleted sessions with references to release
	reclaimed []byte      // key at which reclaim continues with the first of them, nil = its start
	debt      reclaimDebt
	tallies   []*session // whose summaries the group may change
	unsynced  bool       // the last write was not synced
	trimmed   bool       // a range was deleted or reclaimed since flushTrimmed has last flushed
	newest    int64      // latest time in a record, ns since 1970
	scratch   []byte
	key       []byte
	owner     []byte
}

// entryID identifies an entry: the number of its session, and its number in the queue.
type entryID struct{ sid, number uint64 }

// entry is the planned state of one message of one session.
type entry struct {
	session *session
	at      recordKey   // its kind is that of the record to write
	item    store.Entry // Message is set only if fresh
	mid     uint64      // shared message, 0 = stored inside the entry
	disk    kind        // kind of the record before the group; kindEnd = none
	tracked bool        // see delTracked
	fresh   bool        // appended by the group
	gone    bool        // completed, or its session deleted
	state   bool        // packet identifier or release changed
}

// stored is the cached data of a stored entry that its deletion needs.
type stored struct {
	mid     uint64 // shared message, 0 = stored inside the entry
	tracked bool
}

// maxRecent is the number of stored entries in the cache. Entries above session.plainAfter are not cached.
const maxRecent = 1 << 17

// plannedRetained is the planned state of a retained message.
type plannedRetained struct {
	message *mqtt.Message // nil = deleted
	mid     uint64        // shared message, 0 = none
}

func newPlan(db *pebble.DB, known *sessionCache, ends *trimEnds) *plan {
	return &plan{db: db, sessionCache: known, trimEnds: ends, refs: refCounts{cache: map[uint64]*refCount{}}, recent: map[entryID]stored{},
		sharing: sharingTopics{}}
}

// renewEvery is the number of groups after which the maps are reallocated. A map never shrinks, so clearing
// it takes as long after a small group as after the largest.
const renewEvery = 64

// begin starts a group.
func (p *plan) begin() error {
	p.b = p.db.NewBatch()
	if p.groups%renewEvery == 0 {
		p.index, p.retained = map[entryID]int32{}, map[mqtt.SessionKey]*plannedRetained{}
		p.refs.seen = map[*mqtt.Message]uint64{}
	}
	p.groups++
	clear(p.index)
	p.sessionCache.trim()
	return p.reclaim()
}

// maxScratch is the largest capacity of scratch, in bytes, that is kept for the next group.
const maxScratch = 1 << 20

// release drops the references to the messages of a group. The next group may be hours away.
func (p *plan) release() {
	p.lookups.close()
	clear(p.entries)
	p.entries = p.entries[:0]
	clear(p.retained)
	if cap(p.scratch) > maxScratch {
		p.scratch = nil
	}
}

// batch adds the changes of one store.Batch to the group. It returns an error if the database
// cannot be read.
func (p *plan) batch(ops []store.Op) error {
	p.refs.findShared(ops)
	for i := range ops {
		if err := p.op(&ops[i]); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) op(op *store.Op) error {
	switch op.Kind {
	case store.PutRetained:
		return p.retain(op.Message, true)
	case store.DropRetained:
		return p.retain(op.Message, false)
	case store.PutSession:
		return p.putSession(op.Key, op.Session)
	}
	s, err := p.session(op.Key)
	if err != nil || s == nil { // of a session deleted meanwhile
		return err
	}
	switch op.Kind {
	case store.DeleteSession:
		return p.deleteSession(op.Key, s)
	case store.MoveQueue:
		return p.moveQueue(op.Key, s, op.Session)
	case store.PutSubscription, store.DeleteSubscription:
		return p.subscription(s, op)
	case store.Append:
		return p.append(s, op.Key, &op.Entry)
	case store.Assign, store.Release:
		return p.assign(s, op)
	case store.Complete:
		return p.complete(s, op.Entry.Number)
	case store.Trim:
		return p.trim(s, op.Entry.Number)
	case store.PutInbound:
		p.changes(s).identified = true
		p.key = recordKey{s.sid, kindInbound, uint64(op.PacketID)}.append(p.key[:0])
		return p.b.Set(p.key, nil, nil)
	case store.DropInbound:
		p.key = recordKey{s.sid, kindInbound, uint64(op.PacketID)}.append(p.key[:0])
		return p.b.Delete(p.key, nil)
	}
	return nil
}

// isScheduled reports whether a number is that of a new entry of a spool that is ordered by due time. The search for it would read
// its neighbour, which may be large.
func (p *plan) isScheduled(s *session, key mqtt.SessionKey, number uint64) bool {
	if number>>32 == 0 || !s.tally.off || s.shares || !store.IsSpool(key) {
		return false
	}
	_, planned := p.index[entryID{s.sid, number}]
	return !planned
}

// append adds one message to a session's queue. It ignores a number that the queue already has.
func (p *plan) append(s *session, key mqtt.SessionKey, e *store.Entry) (err error) {
	var x *entry
	if !p.isScheduled(s, key, e.Number) {
		if x, err = p.find(s, e.Number); err != nil {
			return err
		}
	}
	if x != nil && !x.gone {
		return nil
	}
	if x == nil {
		p.index[entryID{s.sid, e.Number}] = int32(len(p.entries))
		p.entries = append(p.entries, entry{disk: kindEnd})
		x = &p.entries[len(p.entries)-1]
	}
	was := x.disk
	*x = entry{session: s, at: recordKey{s.sid, kindInline, e.Number}, item: *e, disk: was, fresh: true}
	x.tracked = e.Delivery.QoS == mqtt.ExactlyOnce || e.Message.Size() > store.MaxRewrite && !store.IsSpool(key) // see track
	x.state = e.PacketID != 0 || e.Released
	x.mid = p.refs.refer(&p.ids, e.Message)
	if x.mid != 0 {
		x.at.kind = kindShared
		s.shares = true
	}
	p.sessionCache.appended(s, e.Number)
	return nil
}

// find returns an entry from the group or the database, or nil if there is none. The result is
// valid until the next call.
func (p *plan) find(s *session, number uint64) (*entry, error) {
	if number > s.last { // nothing with such a number was ever appended
		return nil, nil
	}
	if i, ok := p.index[entryID{s.sid, number}]; ok {
		return &p.entries[i], nil
	}
	if number <= s.trimmed || s.wasSkipped(number) {
		return nil, nil
	}
	x := entry{session: s, at: recordKey{s.sid, kindInline, number}}
	r, found := p.recent[entryID{s.sid, number}]
	var err error
	if found {
		x.mid, x.tracked = r.mid, r.tracked
		if x.mid != 0 {
			x.at.kind = kindShared
		}
	} else {
		found, err = p.load(&x)
	}
	if err == nil && !found && s.shares {
		x.at.kind = kindShared
		found, err = p.load(&x)
	}
	if err != nil || !found {
		return nil, err
	}
	return p.touch(x), nil
}

// touch adds an entry of the database to the group.
func (p *plan) touch(x entry) *entry {
	x.disk = x.at.kind
	p.index[entryID{x.at.sid, x.at.number}] = int32(len(p.entries))
	p.entries = append(p.entries, x)
	return &p.entries[len(p.entries)-1]
}

// load reads tracked and mid of an entry from the database.
func (p *plan) load(x *entry) (found bool, err error) {
	v, c, err := p.getEntry(x.at)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer c.Close()
	d := view(v)
	_, x.tracked = d.delivery()
	if x.at.kind == kindShared {
		x.mid = d.reference()
		d.end()
	}
	if d.err != nil {
		return false, damaged(p.key, d.err)
	}
	return true, nil
}

// assign records the packet identifier or the release of an entry in flight.
func (p *plan) assign(s *session, op *store.Op) error {
	x, err := p.find(s, op.Entry.Number)
	if err != nil || x == nil || x.gone {
		return err
	}
	x.item.Released = op.Kind == store.Release
	x.state = true
	if op.Entry.PacketID != 0 || op.Kind == store.Assign {
		x.item.PacketID = op.Entry.PacketID
		return nil
	}
	if x.item.PacketID != 0 || x.fresh {
		return nil
	}
	p.key = recordKey{s.sid, kindState, op.Entry.Number}.append(p.key[:0])
	v, c, err := p.db.Get(p.key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer c.Close()
	x.item.PacketID, _, err = decodeState(p.key, v)
	return err
}

// complete removes an entry from its queue. If the entry cannot refer to a shared message, it is not
// read first: deleting a missing key is harmless.
func (p *plan) complete(s *session, number uint64) error {
	at := entryID{s.sid, number}
	if _, planned := p.index[at]; !planned && (!s.shares || number > s.plainAfter) && number <= s.last {
		r, found := p.recent[at]
		tracked := r.tracked || !found && number <= s.plainAfter
		p.touch(entry{session: s, at: recordKey{s.sid, kindInline, number}, tracked: tracked, gone: true})
		return nil
	}
	x, err := p.find(s, number)
	if err != nil || x == nil || x.gone {
		return err
	}
	return p.remove(x)
}

// remove marks an entry as gone and releases its shared message.
func (p *plan) remove(x *entry) error {
	x.gone = true
	if x.mid == 0 {
		return nil
	}
	return p.refs.release(p, x.mid)
}

// stamp records a wall-clock time that a record contains.
func (p *plan) stamp(t time.Time) {
	if !t.IsZero() {
		p.newest = max(p.newest, t.UnixNano())
	}
}

// retain stores or deletes the retained message of a topic.
func (p *plan) retain(m *mqtt.Message, put bool) error {
	name := mqtt.SessionKey{Mountpoint: m.Mountpoint, ClientID: m.Topic}
	k := p.retained[name]
	p.key = appendName(p.key[:0], tagRetained, name)
	if k == nil && !p.sharing.mayShare(m.Mountpoint, p.key) {
		k = &plannedRetained{}
		p.retained[name] = k
	} else if k == nil {
		k = &plannedRetained{}
		v, c, err := p.db.Get(p.key)
		switch {
		case errors.Is(err, pebble.ErrNotFound):
		case err != nil:
			return err
		default:
			d := view(v)
			d.version()
			k.mid = d.reference()
			c.Close()
			if d.err != nil {
				return damaged(p.key, d.err)
			}
		}
		p.retained[name] = k
	}
	if k.mid != 0 {
		if err := p.refs.release(p, k.mid); err != nil {
			return err
		}
	}
	shared := k.mid != 0
	k.message, k.mid = nil, 0
	if put {
		k.message, k.mid = m, p.refs.refer(&p.ids, m)
	}
	if shares := k.mid != 0; shares != shared && m.Mountpoint != "" {
		p.key = appendName(p.key[:0], tagRetained, name)
		p.sharing.set(p.key, shares)
	}
	return nil
}
