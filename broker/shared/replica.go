package shared

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Replica has all shared records of one machine. Safe for concurrent use.
type Replica struct {
	current atomic.Pointer[state]
	cluster atomic.Pointer[Sync] // nil = a standalone broker
	member  atomic.Bool          // see ExpectCluster
	joined  atomic.Bool          // see Blank
	turns   turns                // of transactions on this node
	fs      FS

	collections sync.Map // name: *Collection
	changed     atomic.Pointer[chan struct{}]
	deferred    sync.Map // the channels of Collection.Defer that are not closed yet

	mu       chan struct{} // a fair lock; held while a change is applied, stored and shown to the watchers
	file     *file         // nil = the records are in memory only
	watchers []*watcher
	closed   bool
}

type watcher struct {
	ctx        context.Context
	collection string
	f          func(Event)
}

var errClosed = errors.New("shared records: the broker is stopping")

// New returns a replica without records, which keeps them in memory only.
func New() *Replica {
	r := &Replica{mu: make(chan struct{}, 1), fs: Disk{}}
	r.current.Store(newState())
	r.changed.Store(new(make(chan struct{})))
	return r
}

// Open returns the replica that is stored in a file. A missing file has no records; the first change creates it with
// the mode 0600. The error for a file that cannot be decoded wraps ErrDamaged.
func Open(path string) (*Replica, error) { return OpenFS(Disk{}, path) }

// OpenFS is Open for another file system, which also gets the files of Backup.
func OpenFS(files FS, path string) (*Replica, error) {
	r := New()
	r.fs = files
	s, size, err := readFile(files, path)
	if err == nil {
		r.current.Store(s)
		r.joined.Store(s.member != "")
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r.file = &file{path, size}
	return r, nil
}

// ExpectCluster makes changes fail with ErrNoQuorum until Join is called.
func (r *Replica) ExpectCluster() { r.member.Store(true) }

// Clustered reports whether ExpectCluster or Join was called.
func (r *Replica) Clustered() bool { return r.member.Load() }

// Blank reports whether the replica is Clustered, but has never had the records of a cluster: it is new, or its file was lost or
// restored. Until a quorum has answered, the absence of a record then means nothing. It does not block.
func (r *Replica) Blank() bool { return r.member.Load() && !r.joined.Load() }

// Close waits for a change that is being stored, and makes later ones fail. Records can still be read.
func (r *Replica) Close() {
	defer r.lock()()
	r.closed = true
}

// Collection returns the collection with a name. It is empty until a record is put.
func (r *Replica) Collection(name string) *Collection {
	c, _ := r.collections.LoadOrStore(name, &Collection{replica: r, name: name})
	return c.(*Collection)
}

// Collections returns the sorted names of the collections that have records.
func (r *Replica) Collections() []string {
	trees := r.current.Load().trees
	return slices.DeleteFunc(slices.Sorted(maps.Keys(trees)), func(name string) bool { return btreeOf(trees[name]).Len() == 0 })
}

// Status describes the content of a replica.
type Status struct {
	Records, Bytes int64
	// Checksum is equal on replicas with the same records.
	Checksum uint64
}

// Status returns the present status. It does not block.
func (r *Replica) Status() Status {
	s := r.current.Load()
	status := Status{Bytes: s.bytes, Checksum: s.sum}
	for _, t := range s.trees {
		status.Records += int64(btreeOf(t).Len())
	}
	return status
}

// LastChange returns a number that identifies the latest change, or 0 if there was none. It does not block.
func (r *Replica) LastChange() uint64 { return r.current.Load().version.ID }

// Changed returns a channel that is closed at the next change.
func (r *Replica) Changed() <-chan struct{} { return *r.changed.Load() }

// Backup writes the present records to a file that Open accepts. Changes continue meanwhile.
func (r *Replica) Backup(path string) error {
	s := *r.current.Load()
	s.member, s.staged = "", nil // a node that is restored from it joins as a new member
	_, err := writeFile(r.fs, path, &s)
	return err
}

func (r *Replica) lock() (unlock func()) {
	r.mu <- struct{}{}
	return func() { <-r.mu }
}

// modify lets f build the next state, stores it, makes it visible and calls the watchers.
func (r *Replica) modify(f func(d *draft) error) error {
	defer r.lock()()
	if r.closed {
		return errClosed
	}
	d := r.current.Load().draft()
	if err := f(d); err != nil {
		return err
	}
	if len(d.log) == 0 && !d.replaced && d.member == d.base.member {
		return nil
	}
	for collection := range d.edits {
		d.edits[collection] = d.netEdits(collection)
	}
	if r.file != nil {
		if err := r.file.commit(r.fs, d); err != nil {
			return fmt.Errorf("cannot store the shared records: %w", err)
		}
	}
	next := d.state // a copy, which keeps neither the edits nor the base alive
	next.successor = new(successor)
	*d.base.successor = successor{d.edits, next.successor}
	r.current.Store(&next)
	if next.version != d.base.version {
		close(*r.changed.Swap(new(make(chan struct{}))))
	}
	r.watchers = slices.DeleteFunc(r.watchers, func(w *watcher) bool { return w.ctx.Err() != nil })
	for _, w := range r.watchers {
		if edits := d.edits[w.collection]; len(edits) > 0 {
			w.f(Event{Changes: changes(edits)})
		}
	}
	return nil
}
