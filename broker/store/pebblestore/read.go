package pebblestore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// withDB calls f and keeps the database open meanwhile.
func (s *files) withDB(f func() error) error {
	s.mu.Lock()
	if s.readersClosed {
		s.mu.Unlock()
		return ErrClosed
	}
	s.readers++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.readers--
		if s.readers == 0 {
			s.idle.Broadcast()
		}
		s.mu.Unlock()
	}()
	if err := f(); pebble.IsCorruptionError(err) {
		return s.openError(err)
	} else if err != nil {
		return fmt.Errorf("pebblestore: reading %s: %w", s.dir, err)
	}
	return nil
}

// scan calls f with each record of a tag, until f returns false.
func (s *files) scan(r pebble.Reader, prefix []byte, f func(key, value []byte) (bool, error)) error {
	return scanSpans(r, []span{{prefix, after(prefix)}}, f)
}

// span is the keys in [from, below).
type span struct{ from, below []byte }

// scanSpans calls f with each record in spans, until f returns false.
func scanSpans(r pebble.Reader, spans []span, f func(key, value []byte) (bool, error)) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: spans[0].from, UpperBound: spans[len(spans)-1].below})
	if err != nil {
		return err
	}
	defer it.Close()
	for _, x := range spans {
		it.SetBounds(x.from, x.below)
		for ok := it.First(); ok; ok = it.Next() {
			v, err := it.ValueAndErr()
			if err != nil {
				return err
			}
			more, err := f(it.Key(), v)
			if err != nil || !more {
				return err
			}
		}
		if err := it.Error(); err != nil {
			return err
		}
	}
	return nil
}

// Sessions implements store.Reader. It reads a snapshot from the time of the call. f may call other
// readers.
func (s *files) Sessions(f func(*store.Session) bool) error {
	return s.withDB(func() error {
		snap := s.db.NewSnapshot()
		defer snap.Close()
		subs, err := newSubscriptionReader(snap, nil)
		if err != nil {
			return err
		}
		defer subs.close()
		return s.scan(snap, []byte{tagSession}, func(k, v []byte) (bool, error) {
			r, err := subs.session(k, v)
			if err != nil {
				return false, err
			}
			return f(r), nil
		})
	})
}

// Retained implements store.Reader. It reads a snapshot from the time of the call.
func (s *files) Retained(f func(*mqtt.Message) bool) error {
	all, records := []byte{tagRetained}, recordKeyPrefix("")
	return s.retained(f, span{all, records}, span{after(records), after(all)})
}

// Records implements store.Reader. It reads a snapshot from the time of the call.
func (s *files) Records(prefix string, f func(name string, value []byte) bool) error {
	keys := recordKeyPrefix(prefix)
	return s.retained(func(m *mqtt.Message) bool { return f(m.Topic, m.Payload) }, span{keys, after(keys)})
}

func recordKeyPrefix(name string) []byte {
	return appendName(nil, tagRetained, mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: name})
}

// retained calls f for the retained messages or records in spans.
func (s *files) retained(f func(*mqtt.Message) bool, spans ...span) error {
	return s.withDB(func() error {
		snap := s.db.NewSnapshot()
		defer snap.Close()
		return scanSpans(snap, spans, func(k, v []byte) (bool, error) {
			d := view(v)
			mid, m := d.retained()
			if err := d.end(); err != nil {
				return false, damaged(k, err)
			}
			if mid != 0 {
				var err error
				if m, err = body(snap, mid); err != nil {
					return false, err
				}
			}
			return f(m), nil
		})
	})
}

// body reads a shared message.
func body(r pebble.Reader, mid uint64) (*mqtt.Message, error) {
	key := appendID(nil, tagMessage, mid)
	v, c, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, damaged(key, errMissing)
	}
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return decodeBody(key, v)
}

// Queue implements store.Reader. It reads the state at the time of the call. f may call other
// readers. Entries that share a small stored message get a copy each.
func (s *files) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) (inbound []uint16, err error) {
	err = s.withDB(func() error {
		sid, found, err := readNumber(s.db, appendName(nil, tagSession, key))
		if err != nil || !found {
			return err
		}
		h := s.sessionCache.begin(sid)
		q := queueReader{db: s.db, bodies: &s.bodies}
		defer q.close()
		first, err := q.read(sid, max(after+1, h.low), f)
		inbound = q.inbound
		if err == nil && after < max(h.low, 1) {
			s.sessionCache.found(sid, h, first)
		}
		return err
	})
	return inbound, err
}

// queueReader reads the queues of sessions, one after the other.
//
// Iterator a reads the packet identifiers, then the entries that contain their message. Iterator b
// reads the entries that refer to shared messages, and m reads those messages. The entries of a and
// b are merged by number.
type queueReader struct {
	db      pebble.Reader
	bodies  *bodyCache
	sid     uint64
	f       func(store.Entry) bool
	a, b, m *pebble.Iterator // all see the same state
	inbound []uint16
	state   map[uint64]uint32 // packet identifier, with bit 16 set if released
}

func (q *queueReader) close() {
	for _, it := range []*pebble.Iterator{q.a, q.b, q.m} {
		if it != nil {
			it.Close()
		}
	}
}

// read calls f with the entries of a session whose number is at least from. It returns the number
// of the first entry, or 0 if there is none.
func (q *queueReader) read(sid, from uint64, f func(store.Entry) bool) (first uint64, err error) {
	q.sid, q.f, q.inbound, q.state = sid, f, nil, nil
	small, inline := recordKey{q.sid, 0, 0}.append(nil), recordKey{q.sid, kindInline, 0}.append(nil)
	shared, end := recordKey{q.sid, kindShared, 0}.append(nil), recordKey{q.sid, kindEnd, 0}.append(nil)
	o := &pebble.IterOptions{LowerBound: small, UpperBound: end}
	if from > 1 { // do not step over the tombstones of completed entries
		o.UpperBound = inline
	}
	if q.a == nil {
		if q.a, err = q.db.NewIter(o); err != nil {
			return 0, err
		}
	} else {
		q.a.SetBounds(o.LowerBound, o.UpperBound)
	}
	if more, err := q.small(); err != nil || !more && from <= 1 {
		return 0, err
	}
	q.a.SetBounds(inline, shared)
	if q.b != nil {
		q.b.SetBounds(shared, end)
	} else if q.b, err = q.a.Clone(pebble.CloneOptions{IterOptions: &pebble.IterOptions{LowerBound: shared,
		UpperBound: end}}); err != nil {
		return 0, err
	}
	x, haveX, err := iteratorKey(q.a, q.a.SeekGE(recordKey{q.sid, kindInline, from}.append(nil)))
	if err != nil {
		return 0, err
	}
	y, haveY, err := iteratorKey(q.b, q.b.SeekGE(recordKey{q.sid, kindShared, from}.append(nil)))
	return q.merge(x, haveX, y, haveY, err)
}

// body reads a shared message.
func (q *queueReader) body(mid uint64) (m *mqtt.Message, err error) {
	if m = q.bodies.get(mid); m != nil {
		return m, nil
	}
	if q.m == nil {
		o := &pebble.IterOptions{LowerBound: []byte{tagMessage}, UpperBound: []byte{tagMessage + 1}}
		if q.m, err = q.a.Clone(pebble.CloneOptions{IterOptions: o}); err != nil {
			return nil, err
		}
	}
	key := appendID(nil, tagMessage, mid)
	if !q.m.SeekGE(key) || !bytes.Equal(q.m.Key(), key) {
		return nil, cmp.Or(q.m.Error(), damaged(key, errMissing))
	}
	v, err := q.m.ValueAndErr()
	if err != nil {
		return nil, err
	}
	if m, err = decodeBody(key, v); err != nil {
		return nil, err
	}
	return q.bodies.share(mid, m), nil
}

// small reads the packet identifiers. It reports whether an entry follows within the iterator's
// bounds.
func (q *queueReader) small() (more bool, err error) {
	for ok := q.a.First(); ok; ok = q.a.Next() {
		at, err := parseRecordKey(q.a.Key())
		if err != nil {
			return false, err
		}
		switch at.kind {
		case kindState:
			id, released, err := decodeState(q.a.Key(), q.a.Value())
			if err != nil {
				return false, err
			}
			if q.state == nil {
				q.state = map[uint64]uint32{}
			}
			q.state[at.number] = uint32(id)
			if released {
				q.state[at.number] |= 1 << 16
			}
		case kindInbound:
			if at.number > 0xffff {
				return false, damaged(q.a.Key(), errValue)
			}
			q.inbound = append(q.inbound, uint16(at.number))
		default:
			return true, nil
		}
	}
	return false, q.a.Error()
}

// iteratorKey returns the record key at the iterator's position.
func iteratorKey(it *pebble.Iterator, ok bool) (recordKey, bool, error) {
	if !ok {
		return recordKey{}, false, it.Error()
	}
	at, err := parseRecordKey(it.Key())
	return at, err == nil, err
}

// merge calls f with the entries of both iterators in the order of their numbers.
func (q *queueReader) merge(x recordKey, haveX bool, y recordKey, haveY bool, err error) (first uint64, _ error) {
	for err == nil && (haveX || haveY) {
		fromX := haveX && (!haveY || x.number < y.number)
		it, at := q.b, y
		if fromX {
			it, at = q.a, x
		}
		if first == 0 {
			first = at.number
		}
		e, err := q.entry(it, at)
		if err != nil {
			return first, err
		}
		if !q.f(e) {
			return first, nil
		}
		if fromX {
			x, haveX, err = iteratorKey(it, it.Next())
		} else {
			y, haveY, err = iteratorKey(it, it.Next())
		}
		if err != nil {
			return first, err
		}
	}
	return first, err
}

// entry decodes the entry at the iterator's position.
func (q *queueReader) entry(it *pebble.Iterator, at recordKey) (e store.Entry, err error) {
	v, err := it.ValueAndErr()
	if err != nil {
		return e, err
	}
	d := view(v)
	e.Number = at.number
	e.Delivery, _ = d.delivery()
	if at.kind == kindInline {
		e.Message = d.message()
		err = d.end()
	} else {
		mid := d.reference()
		if err = d.end(); err == nil {
			if e.Message, err = q.body(mid); err != nil {
				return e, err
			}
		}
	}
	if err != nil {
		return e, damaged(it.Key(), err)
	}
	if st, ok := q.state[at.number]; ok {
		e.PacketID, e.Released = uint16(st), st&(1<<16) != 0
	}
	return e, nil
}
