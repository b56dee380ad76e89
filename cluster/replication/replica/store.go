package replica

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
)

const (
	// maxInFlight is the number of proposals that may wait for a quorum at a time.
	maxInFlight = 2
	// proposalBytes is the size above which a proposal gets no further batches.
	proposalBytes = 1 << 20
	// waitingBytes is the size of unfinished batches above which the store is busy.
	waitingBytes = 32 << 20
	// gatherFor is the time for which changes that no acknowledgement waits for are gathered.
	gatherFor = 5 * time.Millisecond
)

// Store is a node's store during one incarnation of the node. Its methods are those of the local replica, but for
// commits.
type Store struct {
	*pebblestore.Store
	replica *Replica
	log     *raftlog.Incarnation

	failure atomic.Pointer[error] // why the incarnation has ended
	failing chan struct{}         // closed when failure is set
	bytes   atomic.Int64          // of the batches without a result
	pacer   pebblestore.Pacer

	mu       sync.Mutex // guards the fields below
	changed  sync.Cond
	waiting  []*proposal // the last one may get further batches
	inFlight int
	closed   bool
}

// proposal is a series of batches that become one entry of the log.
type proposal struct {
	ops   []store.Op
	done  []func(error)
	body  []byte // ops, encoded
	bytes int
	due   bool // must not wait for further batches
}

// proposals has empty proposals with the capacity of earlier ones.
var proposals = sync.Pool{New: func() any { return &proposal{} }}

// StartStore returns the store of an incarnation that has begun on this replica's group.
func (c *Replica) StartStore(log *raftlog.Incarnation) *Store {
	r := &Store{Store: c.store.Load(), replica: c, log: log, failing: make(chan struct{})}
	r.changed.L = &r.mu
	go r.proposeLoop()
	return r
}

// FencedStore returns the store of an incarnation that has ended: it can be read, and refuses all commits. It has no
// incarnation number.
func (c *Replica) FencedStore() *Store {
	r := &Store{Store: c.store.Load(), replica: c, closed: true, failing: make(chan struct{})}
	r.changed.L = &r.mu
	r.End()
	return r
}

// End records that the replica has lost the leadership. An idle store would otherwise learn that only from its next
// commit.
func (r *Store) End() { r.fail(store.ErrFenced) }

func (r *Store) fail(err error) {
	if r.failure.CompareAndSwap(nil, &err) {
		close(r.failing)
	}
}

// Failing returns a channel that is closed when the incarnation has ended.
func (r *Store) Failing() <-chan struct{} { return r.failing }

// Incarnation returns the number of the incarnation.
func (r *Store) Incarnation() uint32 { return r.log.Number() }

// Commit implements store.Committer. All errors are store.ErrEnded.
func (r *Store) Commit(b *store.Batch, done func(error)) {
	size := b.Size()
	if b.Sync {
		r.pacer.Note(b.Ops)
	}
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		done(store.ErrFenced)
		return
	}
	r.bytes.Add(int64(size))
	var p *proposal
	if n := len(r.waiting); n > 0 && r.waiting[n-1].bytes < proposalBytes {
		p = r.waiting[n-1]
	} else {
		p = proposals.Get().(*proposal)
		r.waiting = append(r.waiting, p)
	}
	p.ops = append(p.ops, b.Ops...)
	p.done = append(p.done, done)
	p.bytes += size
	switch {
	case p.due:
	case b.Sync || len(b.Ops) == 0 || p.bytes >= proposalBytes:
		p.due = true
		r.changed.Broadcast()
	case len(p.done) == 1:
		time.AfterFunc(gatherFor, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			if len(r.waiting) > 0 { // only the last one can be gathering
				r.waiting[len(r.waiting)-1].due = true
				r.changed.Broadcast()
			}
		})
	}
	r.mu.Unlock()
}

// proposeLoop proposes the waiting batches until the incarnation is closed.
func (r *Store) proposeLoop() {
	for p := r.next(); p != nil; p = r.next() {
		p.body = pebblestore.AppendOps(p.body, p.ops)
		full := p.bytes >= proposalBytes
		r.log.Propose(p.body, func(err error) { r.finish(p, err) })
		if pause := r.pacer.Next(time.Now()); pause > 0 && !full {
			time.Sleep(pause)
		}
	}
}

// next waits for a proposal that may be made. It returns nil when the incarnation is closed and all have been made.
func (r *Store) next() *proposal {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.waiting) > 0 || !r.closed {
		if len(r.waiting) > 0 && r.inFlight < maxInFlight && (r.waiting[0].due || r.closed) {
			p := r.waiting[0]
			r.waiting = r.waiting[1:]
			r.inFlight++
			return p
		}
		r.changed.Wait()
	}
	return nil
}

// finish reports the result of a proposal to the senders of its batches.
func (r *Store) finish(p *proposal, err error) {
	if err != nil {
		err = fmt.Errorf("%w: %w", store.ErrFenced, err)
		r.fail(err)
	}
	for _, done := range p.done {
		done(err)
	}
	r.bytes.Add(-int64(p.bytes))
	if p.bytes <= 2*proposalBytes { // a larger one would keep its memory for as long as messages flow
		clear(p.ops)
		clear(p.done)
		*p = proposal{ops: p.ops[:0], done: p.done[:0], body: p.body[:0]}
		proposals.Put(p)
	}
	r.mu.Lock()
	r.inFlight--
	r.changed.Broadcast()
	r.mu.Unlock()
}

// Retained implements store.Reader. It leaves out the mark of the replica.
func (r *Store) Retained(f func(*mqtt.Message) bool) error {
	return r.Store.Retained(func(m *mqtt.Message) bool {
		return m.Mountpoint == store.InternalMountpoint && m.Topic == markName || f(m)
	})
}

// Records implements store.Reader. It leaves out the mark of the replica.
func (r *Store) Records(prefix string, f func(string, []byte) bool) error {
	return r.Store.Records(prefix, func(name string, value []byte) bool { return name == markName || f(name, value) })
}

// Busy implements store.Committer.
func (r *Store) Busy() bool { return r.bytes.Load() > waitingBytes }

// Refuses implements store.Committer. It returns the error of an incarnation that has ended, or that of Replica.Refuse.
func (r *Store) Refuses(grows bool) error {
	if err := r.Failed(); err != nil || !grows {
		return err
	}
	if err := r.replica.refusal.Load(); err != nil {
		return *err
	}
	return nil
}

// Failed returns the error of an incarnation that has ended, nil while it is active.
func (r *Store) Failed() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return r.Store.Failed()
}

// Close implements store.Store. It waits for the results of all commits. The replica stays open.
func (r *Store) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.changed.Broadcast()
	for len(r.waiting) > 0 || r.inFlight > 0 {
		r.changed.Wait()
	}
	return r.Failed()
}
