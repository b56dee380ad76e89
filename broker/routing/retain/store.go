package retain

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/google/btree"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/shrink"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Store holds the retained messages of all mountpoints, one per topic name. Safe for concurrent
// use. Each mountpoint has its own lock. That is held for a limited number of steps, and not while the caller's functions run,
// except those of Publish and Join.
//
// Spec: MQTT 5.0 §3.3.1.3.
type Store struct {
	mayAddTopic func(mountpoint string) error // see LimitTopics; may be nil
	limit       func() int64                  // see Limit
	pool        *ledger.Pool                  // the bytes of all messages
	ledger      *ledger.Ledger

	unnamed space    // of the default mountpoint
	named   sync.Map // of *space, by mountpoint; empty ones stay until Sweep

	count      atomic.Int64
	generation atomic.Uint64

	mu    sync.Mutex // a leaf; guards the fields below
	order []*space   // those with messages, sorted by mountpoint
	// sweptRound is the greatest round of a swept space. Cursors may still refer to it, so new spaces begin above it.
	sweptRound uint64
	// reverted has messages that were reverted after another one had replaced them,
	// and the messages before them.
	reverted map[messageID]predecessor
}

// space holds the messages of one mountpoint.
type space struct {
	mountpoint string
	joins      sync.RWMutex // see HoldJoins; taken before mu
	swept      bool         // it is no longer in Store.named; set with both locks held
	writers    atomic.Int32 // that wait for mu; 0 in the default mountpoint

	mu       sync.RWMutex
	byTopic  map[string]*entry // nil without messages, like the next two
	sorted   any               // by compare; see sortedOf
	origins  *origins
	peak     int // of byTopic, see shrink.Delete
	expiring int // messages with an expiry time

	// round increases with the first change after a Join. So messages stored after a Join
	// are of a later round.
	round  uint64
	joined atomic.Bool // Join was called in this round; set with the lock held for reading
}

// treeDegree is half of the most entries of a node.
const treeDegree = 32

// space returns the space of a mountpoint, which it creates if necessary.
func (s *Store) space(mountpoint string) *space {
	if mountpoint == "" {
		return &s.unnamed
	}
	sp, found := s.named.Load(mountpoint)
	if !found {
		name := strings.Clone(mountpoint)
		sp, _ = s.named.LoadOrStore(name, &space{mountpoint: name})
	}
	return sp.(*space)
}

// noSpace stands for the mountpoints that have never been used, so that readers create nothing.
var noSpace space

// rlock returns the space of a mountpoint, locked for reading.
func (s *Store) rlock(mountpoint string) *space {
	sp := &noSpace
	if mountpoint == "" {
		sp = &s.unnamed
	} else if x, found := s.named.Load(mountpoint); found {
		sp = x.(*space)
	}
	sp.mu.RLock()
	return sp
}

// lock returns the space of a mountpoint, locked for writing.
func (s *Store) lock(mountpoint string) *space {
	sp := s.space(mountpoint)
	if mountpoint != "" {
		sp.writers.Add(1)
		defer sp.writers.Add(-1)
	}
	sp.mu.Lock()
	if sp.swept {
		sp.mu.Unlock()
		return s.lock(mountpoint)
	}
	return sp
}

// sweep forgets a space if it has no messages and is not in use.
func (s *Store) sweep(sp *space) {
	if !sp.joins.TryLock() {
		return
	}
	defer sp.joins.Unlock()
	if !sp.mu.TryLock() {
		return
	}
	defer sp.mu.Unlock()
	if sp.byTopic == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		sp.swept, s.sweptRound = true, max(s.sweptRound, sp.round)
		s.named.CompareAndDelete(sp.mountpoint, sp)
	}
}

// ascend calls f for each entry from a position on until f returns false.
func (sp *space) ascend(from string, f func(*entry) bool) {
	if sp.sorted != nil {
		sortedOf(sp).AscendGreaterOrEqual(&entry{name: unsafe.StringData(from), nameLen: uint32(len(from))}, f)
	}
}

// New returns an empty store.
func New() *Store {
	s := &Store{unnamed: space{round: 1}}
	s.ChargeTo(new(ledger.Ledger), ledger.Budget{})
	return s
}

func (s *Store) changed(sp *space) {
	if sp.joined.Load() {
		sp.joined.Store(false)
		sp.round++
	}
	s.generation.Add(1)
}

// Put stores m and returns the message that it replaces. The payload of m must not be empty, and m
// must not change afterwards.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-5].
func (s *Store) Put(m *mqtt.Message) (old Snapshot) {
	sp := s.lock(m.Mountpoint)
	defer sp.mu.Unlock()
	return s.putLocked(sp, m, nil)
}

// PutRemote is Put for a message that was published at another node. All cursors select it, because
// a new subscription may or may not receive it from there.
func (s *Store) PutRemote(m *mqtt.Message) {
	sp := s.lock(m.Mountpoint)
	defer sp.mu.Unlock()
	s.open(sp)
	s.putLocked(sp, m, sp.origins.of(m, 0))
}

// Publish stores m, or deletes the message of its topic if m is empty or there is no room. It calls match,
// which finds the subscribers, at the same point in the order of changes and Joins. match must neither
// block nor call the store. If promised is set, the message is always stored, because Refuses has accepted it
// and its publisher gets an acknowledgement.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-5], [MQTT-3.3.1-6].
func (s *Store) Publish(m *mqtt.Message, match func(), promised bool) (old Snapshot, kept bool) {
	sp := s.lock(m.Mountpoint)
	defer sp.mu.Unlock()
	match()
	if len(m.Payload) == 0 || !promised && s.refusesLocked(sp, m) != nil {
		return s.deleteLocked(sp, m.Topic, nil), false
	}
	return s.putLocked(sp, m, nil), true
}

// Join calls subscribe, which adds a subscription to a filter, at one point in the order of changes. The cursor
// selects the messages retained at that point. Later ones reach the subscription directly. has is
// false if the mountpoint has no messages, or none for a filter without wildcards. subscribe must neither block nor call the store.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-9], §4.3.3.
func (s *Store) Join(mountpoint, filter string, subscribe func()) (from Cursor, has bool) {
	sp := s.space(mountpoint)
	sp.joins.RLock()
	defer sp.joins.RUnlock()
	if sp.swept {
		return s.Join(mountpoint, filter, subscribe)
	}
	sp.mu.RLock()
	defer sp.mu.RUnlock()
	subscribe()
	if sp.byTopic == nil || sp.byTopic[filter] == nil && !topic.HasWildcard(filter) {
		return Cursor{}, false
	}
	if !sp.joined.Load() {
		sp.joined.Store(true)
	}
	return Cursor{maxRound: sp.round}, true
}

// HoldJoins makes calls of Join in a mountpoint wait until the result is unlocked. The caller can then find the subscribers
// for Publish in advance, without the locks that Publish is called with.
func (s *Store) HoldJoins(mountpoint string) sync.Locker {
	sp := s.space(mountpoint)
	sp.joins.Lock()
	if sp.swept {
		sp.joins.Unlock()
		return s.HoldJoins(mountpoint)
	}
	return &sp.joins
}

// open prepares a space for a message. Called with its lock held.
func (s *Store) open(sp *space) {
	if sp.byTopic != nil {
		return
	}
	sp.byTopic, sp.origins = map[string]*entry{}, &origins{seed: maphash.MakeSeed()}
	sp.sorted = btree.NewG(treeDegree, func(a, b *entry) bool { return compare(a.topic(), b.topic()) < 0 })
	s.mu.Lock()
	defer s.mu.Unlock()
	if sp.round == 0 {
		sp.round = s.sweptRound + 1
	}
	s.order = slices.Insert(s.order, s.find(sp.mountpoint), sp)
}

// putLocked is Put for callers that hold the lock. before is the origin of a message that is restored, otherwise nil.
func (s *Store) putLocked(sp *space, m *mqtt.Message, before *origin) (old Snapshot) {
	s.changed(sp)
	s.open(sp)
	if before == nil {
		before = sp.origins.of(m, sp.round)
	}
	e := sp.byTopic[m.Topic]
	if e == nil {
		e = new(entry)
		*e = entryOf(m, before)
		sp.byTopic[m.Topic] = e
		sortedOf(sp).ReplaceOrInsert(e)
		s.count.Add(1)
	} else {
		old = Snapshot{*e, sp.mountpoint}
		s.add(sp, e, -1)
		*e = entryOf(m, before)
		e.name = old.entry.name // byTopic refers to it
	}
	s.add(sp, e, 1)
	return old
}

// add counts an entry (by = 1) or removes it from the counts (by = -1).
func (s *Store) add(sp *space, e *entry, by int) {
	from := e.paidBy(sp.mountpoint)
	bytes := e.bytes() + headroom(from, int(e.dataLen)) + originCharge(from, e.origin.client)
	s.pool.Charge(ledger.Payer(from, e.origin.owner), bytes*int64(by))
	if e.expires() {
		sp.expiring += by
	}
}

// find returns the position in order that a mountpoint has or would have. Called with s.mu held.
func (s *Store) find(mountpoint string) int {
	i, _ := slices.BinarySearchFunc(s.order, mountpoint, func(sp *space, m string) int {
		return strings.Compare(sp.mountpoint, m)
	})
	return i
}

// spaceFrom returns the first space with messages whose mountpoint is not less than the given one, or nil.
func (s *Store) spaceFrom(mountpoint string) *space {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.find(mountpoint); i < len(s.order) {
		return s.order[i]
	}
	return nil
}

// Delete deletes and returns the retained message of a topic.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-6].
func (s *Store) Delete(mountpoint, topic string) (old Snapshot) {
	sp := s.lock(mountpoint)
	defer sp.mu.Unlock()
	return s.deleteLocked(sp, topic, nil)
}

// DeleteIf deletes m if it is still the retained message of its topic.
func (s *Store) DeleteIf(m *mqtt.Message) bool {
	sp := s.lock(m.Mountpoint)
	defer sp.mu.Unlock()
	return s.deleteLocked(sp, m.Topic, m).Exists()
}

// DeleteAllIf is DeleteIf for messages of one mountpoint. It calls then with the deleted ones before any topic there can change again.
// then must neither block nor use the Store.
func (s *Store) DeleteAllIf(mountpoint string, list []*mqtt.Message, then func(deleted []*mqtt.Message)) {
	sp := s.lock(mountpoint)
	defer sp.mu.Unlock()
	var deleted []*mqtt.Message
	for _, m := range list {
		if s.deleteLocked(sp, m.Topic, m).Exists() {
			deleted = append(deleted, m)
		}
	}
	then(deleted)
}

// deleteLocked deletes the message of a topic, for callers that hold the lock. If only is not nil, it must be
// that message.
func (s *Store) deleteLocked(sp *space, topic string, only *mqtt.Message) (old Snapshot) {
	e := sp.byTopic[topic]
	if e == nil || only != nil && !e.is(only) {
		return old
	}
	s.changed(sp)
	s.add(sp, e, -1)
	shrink.Delete(&sp.byTopic, &sp.peak, topic)
	sortedOf(sp).Delete(e)
	s.count.Add(-1)
	if len(sp.byTopic) == 0 {
		sp.byTopic, sp.sorted, sp.origins = nil, nil, nil
		s.mu.Lock()
		i := s.find(sp.mountpoint)
		s.order = slices.Delete(s.order, i, i+1)
		s.mu.Unlock()
	}
	return Snapshot{*e, sp.mountpoint}
}

// Generation returns a number that increases with each change, before the change is visible. While
// it stays the same, results of Page are up to date.
func (s *Store) Generation() uint64 { return s.generation.Load() }

// maxReverted limits reverted. It matters only while concurrent changes fail.
const maxReverted = 1024

// messageID identifies a message by the address of its payload.
type messageID struct {
	mountpoint, topic string
	payload           *byte
}

// predecessor is the message before one that was reverted.
type predecessor struct {
	Snapshot
	aged bool // Sweep has seen it
}

// Sweep frees empty mountpoints, and the messages that Revert has remembered since before the previous call. These
// are needed only until the commit of the next change of their topic has ended. Call it periodically.
func (s *Store) Sweep() {
	for _, sp := range s.named.Range {
		s.sweep(sp.(*space))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, p := range s.reverted {
		if p.aged {
			delete(s.reverted, id)
		} else {
			s.reverted[id] = predecessor{p.Snapshot, true}
		}
	}
}

// Revert undoes Put or Publish of m, or Delete if m is empty. old is the result of that call. A
// later message of the topic stays. If that one is reverted too, the topic has the message before m
// again.
func (s *Store) Revert(m *mqtt.Message, old Snapshot) {
	sp := s.lock(m.Mountpoint)
	defer sp.mu.Unlock()
	s.mu.Lock()
	for old.Exists() {
		k := messageID{m.Mountpoint, m.Topic, address(old.entry.payload())}
		before, refused := s.reverted[k]
		if !refused {
			break
		}
		delete(s.reverted, k) // no other message has replaced it
		old = before.Snapshot
	}
	s.mu.Unlock()
	e := sp.byTopic[m.Topic]
	switch {
	case len(m.Payload) > 0 && (e == nil || !e.is(m)):
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.reverted == nil || len(s.reverted) >= maxReverted {
			s.reverted = map[messageID]predecessor{}
		}
		s.reverted[messageID{m.Mountpoint, m.Topic, address(m.Payload)}] = predecessor{Snapshot: old}
	case len(m.Payload) == 0 && e != nil: // a later message stays
	case old.Exists():
		s.putLocked(sp, old.Message(), old.entry.origin)
	default:
		s.deleteLocked(sp, m.Topic, nil)
	}
}

// Get returns the retained message of a topic, or nil. It may have expired.
func (s *Store) Get(mountpoint, topic string) *mqtt.Message {
	sp := s.rlock(mountpoint)
	defer sp.mu.RUnlock()
	if e := sp.byTopic[topic]; e != nil {
		return Snapshot{*e, mountpoint}.Message()
	}
	return nil
}

// Current returns m if it is still the retained message of its topic. Otherwise it returns the
// message that PutRemote has stored instead, or nil.
func (s *Store) Current(m *mqtt.Message) *mqtt.Message {
	sp := s.rlock(m.Mountpoint)
	defer sp.mu.RUnlock()
	e := sp.byTopic[m.Topic]
	switch {
	case e == nil:
		return nil
	case e.is(m):
		return m
	case e.origin.round() > 0:
		return nil
	}
	return Snapshot{*e, m.Mountpoint}.Message()
}

// Mountpoints returns all mountpoints with messages, sorted.
func (s *Store) Mountpoints() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]string, len(s.order))
	for i, sp := range s.order {
		list[i] = sp.mountpoint
	}
	return list
}

// Len returns the number of messages, expired ones included.
func (s *Store) Len() int { return int(s.count.Load()) }

// Bytes returns an estimate of the memory in use, in bytes.
func (s *Store) Bytes() int64 { return s.pool.Used() }

// sortedOf returns sp.sorted. If a field or method had this type, each importer would compile its methods again.
func sortedOf(sp *space) *btree.BTreeG[*entry] { return sp.sorted.(*btree.BTreeG[*entry]) }
