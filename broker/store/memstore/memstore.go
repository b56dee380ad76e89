package memstore

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// ErrClosed is the error of commits after Close.
var ErrClosed = errors.New("memstore: closed")

// Store is a store.Store in memory. Safe for concurrent use. It calls done functions without
// holding its lock.
type Store struct {
	mu       sync.Mutex
	closed   bool
	sessions map[mqtt.SessionKey]*log
	retained map[mqtt.SessionKey]*mqtt.Message // key: mountpoint and topic
}

// log is one session: its record, its subscriptions, and the entries that are not completed, by
// number.
type log struct {
	record  *store.Session
	subs    map[mqtt.Share]mqtt.Subscription // key: share name and filter
	entries []store.Entry
	inbound map[uint16]struct{}
	readers *int // calls of Queue that use the array of entries; nil = none
}

// unshare must be called before an element of entries is changed.
func (l *log) unshare() {
	if l.readers != nil && *l.readers > 0 {
		l.entries, l.readers = slices.Clone(l.entries), nil
	}
}

// dropFirst removes the first n entries.
func (l *log) dropFirst(n int) {
	if l.readers == nil || *l.readers == 0 {
		clear(l.entries[:n])
	}
	l.entries = l.entries[n:]
}

// New returns an empty store.
func New() *Store {
	return &Store{sessions: map[mqtt.SessionKey]*log{}, retained: map[mqtt.SessionKey]*mqtt.Message{}}
}

// Commit implements store.Committer. It calls done before it returns.
func (s *Store) Commit(b *store.Batch, done func(error)) {
	done(s.commit(b))
}

// Busy implements store.Committer.
func (*Store) Busy() bool { return false }

// Refuses implements store.Committer.
func (*Store) Refuses(bool) error { return nil }

func (s *Store) commit(b *store.Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	for i := range b.Ops {
		s.apply(&b.Ops[i])
	}
	return nil
}

func (s *Store) apply(op *store.Op) {
	switch op.Kind {
	case store.PutRetained:
		s.retained[mqtt.SessionKey{Mountpoint: op.Message.Mountpoint, ClientID: op.Message.Topic}] = op.Message
		return
	case store.DropRetained:
		delete(s.retained, mqtt.SessionKey{Mountpoint: op.Message.Mountpoint, ClientID: op.Message.Topic})
		return
	case store.DeleteSession:
		delete(s.sessions, op.Key)
		return
	}
	l := s.sessions[op.Key]
	if op.Kind == store.PutSession {
		if l == nil {
			l = &log{}
			s.sessions[op.Key] = l
		}
		l.record = op.Session
		return
	}
	if l == nil { // of a session deleted meanwhile
		return
	}
	if op.Kind == store.MoveQueue {
		delete(s.sessions, op.Key)
		l.record, l.subs = op.Session, nil
		s.sessions[op.Session.Key] = l
		return
	}
	l.apply(op)
}

func (l *log) apply(op *store.Op) {
	switch op.Kind {
	case store.PutSubscription:
		if l.subs == nil {
			l.subs = map[mqtt.Share]mqtt.Subscription{}
		}
		l.subs[mqtt.Share{Name: op.Subscription.ShareName, Filter: op.Subscription.Filter}] = *op.Subscription
	case store.DeleteSubscription:
		delete(l.subs, mqtt.Share{Name: op.Subscription.ShareName, Filter: op.Subscription.Filter})
	case store.PutInbound:
		if l.inbound == nil {
			l.inbound = map[uint16]struct{}{}
		}
		l.inbound[op.PacketID] = struct{}{}
	case store.DropInbound:
		delete(l.inbound, op.PacketID)
	case store.Append:
		i, found := l.search(op.Entry.Number)
		if i < len(l.entries) {
			l.unshare()
		}
		if !found {
			l.entries = slices.Insert(l.entries, i, op.Entry)
		}
	case store.Assign, store.Release:
		if i, found := l.search(op.Entry.Number); found {
			l.unshare()
			if op.Kind == store.Assign || op.Entry.PacketID != 0 {
				l.entries[i].PacketID = op.Entry.PacketID
			}
			l.entries[i].Released = op.Kind == store.Release
		}
	case store.Complete:
		switch i, found := l.search(op.Entry.Number); {
		case found && i == 0:
			l.dropFirst(1)
		case found:
			l.unshare()
			l.entries = slices.Delete(l.entries, i, i+1)
		}
	case store.Trim:
		l.dropFirst(l.above(op.Entry.Number))
	}
}

// search finds an entry by number. It tries the first and the last place first, since completions
// and appends happen there.
func (l *log) search(n uint64) (int, bool) {
	switch last := len(l.entries) - 1; {
	case last < 0 || l.entries[last].Number < n:
		return last + 1, false
	case l.entries[0].Number == n:
		return 0, true
	}
	return slices.BinarySearchFunc(l.entries, n, func(e store.Entry, n uint64) int { return cmp.Compare(e.Number, n) })
}

// above returns the index of the first entry with a number greater than n.
func (l *log) above(n uint64) int {
	i, found := l.search(n)
	if found {
		i++
	}
	return i
}

// session returns the record with the subscriptions.
func (l *log) session() *store.Session {
	r := *l.record
	r.Subscriptions, r.Queue = slices.Collect(maps.Values(l.subs)), nil
	return &r
}

// Sessions implements store.Reader.
func (s *Store) Sessions(f func(*store.Session) bool) error {
	s.mu.Lock()
	all := make([]*store.Session, 0, len(s.sessions))
	for _, l := range s.sessions {
		all = append(all, l.session())
	}
	s.mu.Unlock()
	for _, r := range all {
		if !f(r) {
			break
		}
	}
	return nil
}

// Session implements store.Loader.
func (s *Store) Session(key mqtt.SessionKey) (*store.Session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.sessions[key]; l != nil {
		return l.summarized(l.session()), nil
	}
	return nil, nil
}

// read is a store.QueueReader.
func (l *log) read(f func(store.Entry) bool) ([]uint16, error) {
	for _, e := range l.entries {
		if !f(e) {
			break
		}
	}
	return slices.Collect(maps.Keys(l.inbound)), nil
}

// summarized sets the summary of the queue in r, and returns r.
func (l *log) summarized(r *store.Session) *store.Session {
	if r.Key.Mountpoint != store.InternalMountpoint {
		r.Queue, _ = store.Summarize(l.read) // read does not fail
	}
	return r
}

// Load implements store.Loader.
func (s *Store) Load(f func(*store.Session, store.QueueReader) bool) error {
	return s.Sessions(func(r *store.Session) bool {
		var queue log
		s.mu.Lock()
		if l := s.sessions[r.Key]; l != nil {
			queue.entries, queue.inbound = slices.Clone(l.entries), maps.Clone(l.inbound)
		}
		s.mu.Unlock()
		return f(queue.summarized(r), queue.read)
	})
}

// Count implements store.Loader.
func (s *Store) Count() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions), nil
}

// Queue implements store.Reader.
func (s *Store) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	s.mu.Lock()
	l := s.sessions[key]
	if l == nil {
		s.mu.Unlock()
		return nil, nil
	}
	if l.readers == nil {
		l.readers = new(int)
	}
	entries, inbound, readers := l.entries[l.above(after):], slices.Collect(maps.Keys(l.inbound)), l.readers
	*readers++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		*readers--
	}()
	for _, e := range entries {
		if !f(e) {
			break
		}
	}
	return inbound, nil
}

// Retained implements store.Reader.
func (s *Store) Retained(f func(*mqtt.Message) bool) error {
	return s.eachRetained(func(m *mqtt.Message) bool { return m.Mountpoint == store.InternalMountpoint || f(m) })
}

// eachRetained is Retained with the records.
func (s *Store) eachRetained(f func(*mqtt.Message) bool) error {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.retained))
	s.mu.Unlock()
	for _, m := range all {
		if !f(m) {
			break
		}
	}
	return nil
}

// Records implements store.Reader.
func (s *Store) Records(prefix string, f func(name string, value []byte) bool) error {
	return s.eachRetained(func(m *mqtt.Message) bool {
		return m.Mountpoint != store.InternalMountpoint || !strings.HasPrefix(m.Topic, prefix) || f(m.Topic, m.Payload)
	})
}

// Close implements store.Store. It discards all data.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.sessions, s.retained = true, nil, nil
	return nil
}
