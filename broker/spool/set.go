package spool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
)

// Names of records, see the package documentation.
const (
	kindRecord   = store.SpoolPrefix + "k"
	stateRecord  = store.SpoolPrefix + "c"
	parcelRecord = store.SpoolPrefix + "o"
)

// Queue is a *Spool or a *Schedule.
type Queue interface {
	Name() string
	Stats() Stats
	LastError() (text, at any)
	Purge(ctx context.Context) (int, error)
	movable
}

// Set has the spools of one node. Safe for concurrent use.
type Set struct {
	// DroppedTraced, if set before a spool is used, gets the drops of messages that have a mqtt.Trace. It must not block.
	DroppedTraced func(m *mqtt.Message, spool, reason string)
	// AwaitCommits, if set before a spool is used, waits until a mountpoint may write again, or until ctx ends. See Consumer.Retry.
	AwaitCommits func(ctx context.Context, mountpoint string)

	store   store.Store
	ledger  *ledger.Ledger
	node    string // its name
	changed func()
	sealed  atomic.Bool
	closed  atomic.Bool
	keeps   atomic.Bool // see KeepOldest
	scans   fair.Slots  // see queue.scanInTurn

	moving sync.Mutex // held while entries are taken from or given to another node
	turns  turns      // guarded by moving

	mu      sync.Mutex
	queues  map[string]Queue
	logs    map[string]*Log
	parcels []*Parcel // those that are stored

	spawning sync.Mutex // a leaf
	work     sync.WaitGroup
}

// Open returns the spools in the store of a node, none of them configured. It reads a few megabytes of each at most. changed
// is called when statistics may have changed. It must not block, or call this package. Each spool has a pool in l.
func Open(st store.Store, l *ledger.Ledger, node string, changed func()) (*Set, error) {
	s := &Set{store: st, ledger: l, node: node, changed: changed, queues: map[string]Queue{}, logs: map[string]*Log{}}
	kinds := map[string]byte{}
	err := st.Records(kindRecord, func(name string, value []byte) bool {
		kinds[name[len(kindRecord):]] = value[0]
		return true
	})
	for name, kind := range kinds {
		switch { // other kinds are of a later version
		case err != nil:
		case kind == kindSpool || kind == kindSchedule:
			_, err = s.open(name, kind)
		case kind == kindLog:
			_, err = s.openPartition(name)
		}
	}
	if err == nil {
		err = s.loadParcels()
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("reading the spools: %w", err)
	}
	return s, nil
}

// Close waits for background work. Afterwards the store may be closed.
func (s *Set) Close() {
	s.spawning.Lock()
	s.closed.Store(true)
	s.spawning.Unlock()
	s.work.Wait()
}

// KeepOldest sets whether spools that drop their oldest entries may keep the size that they had at Open, even above their limits. It is for
// limits that may not be those of this store.
func (s *Set) KeepOldest(keep bool) {
	s.keeps.Store(keep)
	var all []*Spool
	for _, q := range s.All() {
		if x, is := q.(*Spool); is {
			all = append(all, x)
		}
	}
	for _, p := range s.allPartitions() {
		all = append(all, &p.spool)
	}
	for _, x := range all {
		x.mu.Lock()
		x.maintainLocked()
		x.mu.Unlock()
	}
}

// spawn runs f in a goroutine, unless the set is closed.
func (s *Set) spawn(f func()) bool {
	s.spawning.Lock()
	defer s.spawning.Unlock()
	if s.closed.Load() {
		return false
	}
	s.work.Go(f)
	return true
}

// open returns a queue of a kind, and reads it from the store if this is the first call for its name.
func (s *Set) open(name string, kind byte) (Queue, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[name] == nil {
		add := s.addSpoolLocked
		if kind == kindSchedule {
			add = s.addScheduleLocked
		}
		if err := add(name); err != nil {
			return nil, err
		}
	}
	q := s.queues[name]
	if _, is := q.(*Schedule); is != (kind == kindSchedule) {
		return nil, fmt.Errorf("spool %s: the name is in use for another kind of spool", name)
	}
	return q, nil
}

// addSpoolLocked adds a spool and its dead letters; name may be that of either.
func (s *Set) addSpoolLocked(name string) error {
	name = strings.TrimSuffix(name, DeadLetterSuffix)
	if s.queues[name] != nil {
		return fmt.Errorf("spool %s: the name is in use for another kind of spool", name)
	}
	x := &Spool{dead: &Spool{}}
	x.init(s, name, kindSpool, name)
	x.dead.init(s, name+DeadLetterSuffix, kindSpool, "")
	if err := errors.Join(x.load(), x.dead.load()); err != nil {
		return err
	}
	s.queues[name], s.queues[x.dead.name] = x, x.dead
	return nil
}

func (s *Set) addScheduleLocked(name string) error {
	x := &Schedule{waitsFor: math.MaxUint64}
	x.init(s, name, kindSchedule, name)
	x.memory = s.ledger.Pool(ledger.Budget{Name: name + "_index", Resource: ledger.Memory})
	marker, err := s.record(kindRecord + name)
	x.loaded = marker == nil
	if err == nil && marker != nil {
		err = x.load()
	}
	if err == nil {
		s.queues[name] = x
		s.ledger.CountOnDisk(x.pool)
	}
	return err
}

func checkName(name string) error {
	if name == "" || strings.HasSuffix(name, DeadLetterSuffix) {
		return fmt.Errorf("spool %q: the name must not be empty or end in %s", name, DeadLetterSuffix)
	}
	return nil
}

// Check returns an error if the name or a filter is invalid.
func (c *Config) Check() error {
	for _, f := range c.Filters {
		if err := topic.ValidateFilter(f, 0); err != nil {
			return fmt.Errorf("spool %s: filter %q: %w", c.Name, f, err)
		}
		if strings.HasPrefix(f, "$share/") {
			return fmt.Errorf("spool %s: filter %q: a spool cannot be a member of a share group", c.Name, f)
		}
	}
	return checkName(c.Name)
}

// Check returns an error if the name or the prefix is invalid.
func (c *ScheduleConfig) Check() error {
	if c.Prefix != "" && (c.Prefix[0] != '$' || !strings.HasSuffix(c.Prefix, "/") || c.Due == nil) {
		return fmt.Errorf("spool %s: the prefix %q must begin with $ and end with /, and needs a function Due", c.Name, c.Prefix)
	}
	return checkName(c.Name)
}

// Configure returns a spool with the limits of a valid configuration. The caller connects it with the router.
func (s *Set) Configure(c *Config) (*Spool, error) {
	q, err := s.open(c.Name, kindSpool)
	if err != nil {
		return nil, err
	}
	x := q.(*Spool)
	note := c.Note
	x.note.Store(&note)
	for _, part := range []*Spool{x, x.dead} {
		part.fair.Store(c.Fair)
		part.owners.Store(c.Owners)
		part.setMountpoint(c.Mountpoint)
	}
	x.configure(cmp.Or(c.MaxBytes, DefaultMaxBytes), c.MaxEntries, c.DropOldest)
	return x, nil
}

// ConfigureSchedule is Configure for a Schedule. downstream returns an error if a message to its final topic would be
// refused at present.
func (s *Set) ConfigureSchedule(c ScheduleConfig, downstream func(*mqtt.Message) error) (*Schedule, error) {
	q, err := s.open(c.Name, kindSchedule)
	if err != nil {
		return nil, err
	}
	x := q.(*Schedule)
	c.MaxBytes = cmp.Or(c.MaxBytes, DefaultMaxBytes)
	x.configure(c, downstream)
	return x, nil
}

// Unconfigure marks a spool, schedule or log as not configured. It keeps its entries.
func (s *Set) Unconfigure(name string) {
	switch x := s.Get(name).(type) {
	case *Spool:
		x.configure(0, 0, false)
	case *Schedule:
		x.configure(ScheduleConfig{}, nil)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.logs[name]; l != nil {
		l.configure(0)
	}
}

// Get returns a spool or schedule by its name, or nil.
func (s *Set) Get(name string) Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queues[name]
}

// All returns the spools, dead-letter spools and schedules, by name.
func (s *Set) All() []Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.queues), func(a, b Queue) int { return strings.Compare(a.Name(), b.Name()) })
}

// record returns a record of the store, or nil.
func (s *Set) record(name string) ([]byte, error) { return store.ReadRecord(s.store, name) }

// commit submits a batch, and waits until it is in stable storage.
func (s *Set) commit(b *store.Batch) error {
	done := make(chan error, 1)
	b.Sync = true
	b.Submit(s.store, func(err error) { done <- err })
	return <-done
}
