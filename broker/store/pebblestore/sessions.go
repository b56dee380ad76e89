package pebblestore

import (
	"errors"
	"maps"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// session is cached data of a stored session, all of which can be read again. Owned by the
// committer.
type session struct {
	sid    uint64
	last   uint64 // the greatest number of an entry so far
	shares bool   // entries may refer to shared messages
	// subscribed is set if the session may have subscriptions.
	subscribed bool
	// Entries with numbers above plainAfter contain their messages and are not tracked. plan.recent omits them.
	plainAfter uint64
	// cached is set if plan.recent may have entries of the session.
	cached bool
	// Entries up to trimmed are deleted, or will be by the current group. Only plan.entries may have newer ones with
	// such numbers.
	trimmed uint64
	// skipped has the bit n % skipWindow set if n is one of the skipWindow numbers up to last, and was not appended.
	// Concurrent publishers commit their messages out of order, and this saves a read for each. nil = none is known.
	skipped *[skipWindow / 64]uint64
	tally   tally
}

// skipWindow is the number of bits in session.skipped.
const skipWindow = 2048

// wasSkipped reports whether number, which is at most s.last, is known not to have been appended.
func (s *session) wasSkipped(number uint64) bool {
	return s.skipped != nil && s.last-number < skipWindow && s.skipped[number%skipWindow/64]>>(number%64)&1 != 0
}

// advance records that number was appended.
func (s *session) advance(number uint64) {
	if number > s.last+1 && s.last > 0 && s.skipped == nil { // the first number of a session is arbitrary
		s.skipped = new([skipWindow / 64]uint64)
	}
	if s.skipped != nil && (number > s.last || s.last-number < skipWindow) {
		for n := max(s.last, number-min(number, skipWindow)) + 1; n < number; n++ {
			s.skipped[n%skipWindow/64] |= 1 << (n % 64)
		}
		s.skipped[number%skipWindow/64] &^= 1 << (number % 64)
	}
	s.last = max(s.last, number)
}

// sessionCache caches the sessions in use. The committer owns the map byKey. Readers share hints.
type sessionCache struct {
	byKey map[mqtt.SessionKey]*session // nil = the session does not exist
	// deleted is at least the size of the client identifiers with nil in byKey. No session is charged for them.
	deleted int

	mu    sync.Mutex // guards hints and their contents; no other lock is taken with it
	hints map[uint64]*hint
}

// hint is the number at which a queue begins. Readers then need not step over the tombstones of
// completed entries.
type hint struct {
	low  uint64 // no entry has a smaller number
	last uint64 // entries that become visible later have greater numbers
}

// maxSessions is the number of sessions in the cache.
const maxSessions = 1 << 16

// maxDeletedKeys limits sessionCache.deleted, in bytes.
const maxDeletedKeys = 2 << 20

func newSessions() *sessionCache {
	return &sessionCache{byKey: map[mqtt.SessionKey]*session{}, hints: map[uint64]*hint{}}
}

func (c *sessionCache) remember(key mqtt.SessionKey, s *session) {
	c.byKey[key] = s
	c.mu.Lock()
	c.hints[s.sid] = &hint{last: s.last}
	c.mu.Unlock()
}

// trim empties the cache when it is too large. It may be called only between groups, because within
// a group byKey has changes that the database lacks.
func (c *sessionCache) trim() {
	if c.deleted >= maxDeletedKeys {
		maps.DeleteFunc(c.byKey, func(_ mqtt.SessionKey, s *session) bool { return s == nil })
		c.deleted = 0
	}
	if len(c.byKey) < maxSessions {
		return
	}
	clear(c.byKey)
	c.mu.Lock()
	clear(c.hints)
	c.mu.Unlock()
}

func (c *sessionCache) forget(key mqtt.SessionKey, s *session) {
	delete(c.byKey, key)
	c.mu.Lock()
	delete(c.hints, s.sid)
	c.mu.Unlock()
}

// appended records the number of a new entry. If numbers do not rise, the session loses its hint,
// which is then no longer valid.
func (c *sessionCache) appended(s *session, number uint64) {
	if number <= s.last {
		c.mu.Lock()
		delete(c.hints, s.sid)
		c.mu.Unlock()
	}
	s.advance(number)
}

// visible records the numbers of new entries when readers can see them.
func (c *sessionCache) visible(entries []entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range entries {
		if x := &entries[i]; x.fresh && !x.gone {
			if h := c.hints[x.at.sid]; h != nil {
				h.last = max(h.last, x.at.number)
			}
		}
	}
}

// begin returns a copy of a session's hint, or zero if it has none. A reader must call it before it
// takes its snapshot.
func (c *sessionCache) begin(sid uint64) hint {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.hints[sid]; h != nil {
		return *h
	}
	return hint{}
}

// found updates a session's hint after a reader has read the queue from was.low. first is the
// number of the first entry, 0 if there was none.
func (c *sessionCache) found(sid uint64, was hint, first uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.hints[sid]
	if h == nil {
		return
	}
	low := was.last + 1 // later entries have greater numbers
	if first != 0 {
		low = min(low, first)
	}
	h.low = max(h.low, low)
}

// session returns a session from the cache or the database, or nil if it does not exist.
func (p *plan) session(key mqtt.SessionKey) (*session, error) {
	if s, ok := p.sessionCache.byKey[key]; ok {
		return s, nil
	}
	p.key = appendName(p.key[:0], tagSession, key)
	sid, found, err := readNumber(p.db, p.key)
	if err != nil || !found {
		return nil, err
	}
	s := &session{sid: sid, subscribed: true, cached: len(p.recent) > 0}
	if err := p.readSession(s); err != nil {
		return nil, err
	}
	if err := p.readTally(s, key.Mountpoint == store.InternalMountpoint); err != nil {
		return nil, err
	}
	s.plainAfter = s.last
	p.sessionCache.remember(key, s)
	return s, nil
}

// readNumber reads a session's number from its record.
func readNumber(r pebble.Reader, key []byte) (sid uint64, found bool, err error) {
	v, c, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	defer c.Close()
	d := view(v)
	sid = d.sessionNumber()
	if d.err != nil {
		return 0, false, damaged(key, d.err)
	}
	return sid, true, nil
}

// readSession finds the greatest entry number of a session, and whether entries refer to shared
// messages.
func (p *plan) readSession(s *session) error {
	middle := recordKey{s.sid, kindShared, 0}.append(nil)
	it, err := p.db.NewIter(&pebble.IterOptions{
		LowerBound: recordKey{s.sid, kindInline, 0}.append(nil), UpperBound: recordKey{s.sid, kindEnd, 0}.append(nil)})
	if err != nil {
		return err
	}
	defer it.Close()
	for ok := it.Last(); ok; ok = it.SeekLT(middle) {
		at, err := parseRecordKey(it.Key())
		if err != nil {
			return err
		}
		s.last = max(s.last, at.number)
		if at.kind == kindInline {
			break
		}
		s.shares = true
	}
	return it.Error()
}

// putSession writes a session's record. A new session gets a new number.
func (p *plan) putSession(key mqtt.SessionKey, r *store.Session) error {
	s, err := p.session(key)
	if err != nil {
		return err
	}
	if s == nil {
		s = &session{sid: p.ids.session(), tally: tally{off: key.Mountpoint == store.InternalMountpoint}}
		p.sessionCache.remember(key, s)
	}
	if !r.Offline.IsZero() {
		p.changes(s).left = true
	}
	p.stamp(r.Offline)
	p.key = appendName(p.key[:0], tagSession, key)
	p.scratch = appendSession(p.scratch[:0], s.sid, r)
	return p.b.Set(p.key, p.scratch, nil)
}

// moveQueue gives the number of a session, and with it all entries, to the record r.
func (p *plan) moveQueue(key mqtt.SessionKey, s *session, r *store.Session) error {
	old, err := p.session(r.Key)
	if err == nil && old != nil {
		err = p.deleteSession(r.Key, old)
	}
	if err == nil {
		err = p.deleteRecord(key, s)
	}
	if err == nil && r.Key.Mountpoint == store.InternalMountpoint {
		err = p.deleteSummary(s)
	}
	if err != nil {
		return err
	}
	p.sessionCache.byKey[r.Key], s.subscribed = s, false
	return p.putSession(r.Key, r)
}

// deleteRecord deletes the record and the subscriptions of a session.
func (p *plan) deleteRecord(key mqtt.SessionKey, s *session) error {
	p.sessionCache.byKey[key] = nil
	p.sessionCache.deleted += len(key.ClientID)
	p.key = appendName(p.key[:0], tagSession, key)
	if err := p.b.Delete(p.key, nil); err != nil || !s.subscribed {
		return err
	}
	return p.deleteSubscriptions(p.key)
}

// deleteSession deletes a session with its entries and subscriptions. reclaim releases its
// references to shared messages later.
func (p *plan) deleteSession(key mqtt.SessionKey, s *session) error {
	for i := range p.entries {
		switch x := &p.entries[i]; {
		case x.at.sid != s.sid || x.gone:
		case x.fresh:
			if err := p.remove(x); err != nil {
				return err
			}
		default: // DeleteRange below or reclaim deletes the stored entry
			x.gone, x.disk = true, kindEnd
		}
	}
	p.sessionCache.forget(key, s)
	p.trimEnds.forget(s.sid)
	if err := p.deleteRecord(key, s); err != nil {
		return err
	}
	if err := p.deleteSummary(s); err != nil {
		return err
	}
	if s.shares {
		p.deleted = append(p.deleted, s.sid)
		p.key = appendID(p.key[:0], tagDeleted, s.sid)
		if err := p.b.Set(p.key, nil, nil); err != nil {
			return err
		}
	}
	return p.deleteRange(recordKey{s.sid, 0, 0}.append(nil), recordKey{s.sid, kindShared, 0}.append(nil))
}
