package replica

import (
	"fmt"
	"strings"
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
	// pacedPause is that of the pacer. It is longer than on a single broker, because a proposal costs several machines a sync.
	pacedPause = 12 * time.Millisecond
	// Changes of sessions are gathered too, for crowdedFor after crowd of them have waited for a quorum at once.
	crowd      = 6
	crowdedFor = 50 * time.Millisecond
	// crowdedBeat is the time between two proposals for them.
	crowdedBeat = 10 * time.Millisecond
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
	paced   atomic.Bool           // see Paced
	pacer   pebblestore.Pacer

	mu             sync.Mutex // guards the fields below
	changed        sync.Cond
	waiting        []*proposal // the last one may get further batches
	inFlight       int
	sessionChanges int // see proposal; of those without a result
	crowdedUntil   time.Time
	closed         bool
}

// proposal is a series of batches that become one entry of the log.
type proposal struct {
	ops   []store.Op
	done  []func(error)
	body  []byte // ops, encoded
	bytes int
	due   bool // must not wait for further batches
	// sessionChanges counts the batches with Sync and without messages: connects, subscriptions and steps of migrations.
	sessionChanges int
	gathering      *time.Timer // sets due
}

// proposals has empty proposals with the capacity of earlier ones.
var proposals = sync.Pool{New: func() any { return &proposal{} }}

// StartStore returns the store of an incarnation that has begun on this replica's group.
func (c *Replica) StartStore(log *raftlog.Incarnation) *Store {
	r := &Store{Store: c.store.Load(), replica: c, log: log, failing: make(chan struct{})}
	r.changed.L, r.pacer.Pause = &r.mu, pacedPause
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
	messages := b.Sync && hasMessages(b.Ops)
	if messages {
		r.noteMessages(b.Ops)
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
	urgent := b.Sync || len(b.Ops) == 0
	if urgent && !messages {
		urgent = !r.joinCrowd(p)
	}
	switch {
	case p.due:
	case urgent || p.bytes >= proposalBytes:
		p.due = true
		r.changed.Broadcast()
	case len(p.done) == 1:
		p.gathering = time.AfterFunc(r.gatherTime(), func() {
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

// noteMessages tells the pacer of each message in a batch. The number of batches from other nodes depends on Paced.
func (r *Store) noteMessages(ops []store.Op) {
	var last *mqtt.Message
	first := 0
	for i := range ops {
		if m := ops[i].Entry.Message; ops[i].Kind == store.Append && m != last {
			if last != nil {
				r.pacer.Note(ops[first:i])
				first = i
			}
			last = m
		}
	}
	r.pacer.Note(ops[first:])
}

// Paced reports whether the store pauses between proposals, because that slows no publisher.
func (r *Store) Paced() bool { return r.paced.Load() }

// gatherTime returns how long a new proposal waits for further batches. Crowded nodes propose at the same readings of their
// clocks, so that their groups share syncs and frames. Called with mu held.
func (r *Store) gatherTime() time.Duration {
	now := time.Now()
	if now.Before(r.crowdedUntil) {
		return now.Truncate(crowdedBeat).Add(crowdedBeat).Sub(now)
	}
	return gatherFor
}

// joinCrowd counts a change of a session, and reports whether many clients make such changes. Called with mu held.
func (r *Store) joinCrowd(p *proposal) bool {
	now := time.Now()
	p.sessionChanges++
	r.sessionChanges++
	if r.sessionChanges >= crowd {
		r.crowdedUntil = now.Add(crowdedFor)
	}
	return now.Before(r.crowdedUntil)
}

// hasMessages reports whether the flow of a client's messages may depend on one of the changes.
func hasMessages(ops []store.Op) bool {
	for i := range ops {
		switch op := &ops[i]; op.Kind {
		case store.PutSession, store.DeleteSession, store.PutSubscription, store.DeleteSubscription:
		case store.Append:
			if !op.Lazy || !store.IsHandoffQueue(op.Key) {
				return true
			}
		default:
			if !isRecord(op) || isOfPlugin(op.Message.Topic) {
				return true
			}
		}
	}
	return false
}

func isOfPlugin(record string) bool {
	return strings.HasPrefix(record, store.SpoolPrefix) || strings.HasPrefix(record, store.PluginStatePrefix) ||
		strings.HasPrefix(record, store.PluginRecordPrefix)
}

func isRecord(op *store.Op) bool {
	return (op.Kind == store.PutRetained || op.Kind == store.DropRetained) && op.Message.Mountpoint == store.InternalMountpoint
}

// withoutOverwritten keeps only the last change of each record. A proposal is applied as a whole. The result is the end of ops.
func withoutOverwritten(ops []store.Op) []store.Op {
	written, first := map[string]bool{}, len(ops)
	for i := len(ops) - 1; i >= 0; i-- {
		if op := &ops[i]; isRecord(op) {
			if written[op.Message.Topic] {
				continue
			}
			written[op.Message.Topic] = true
		}
		first--
		if first != i {
			ops[first] = ops[i]
		}
	}
	return ops[first:]
}

// proposeLoop proposes the waiting batches until the incarnation is closed.
func (r *Store) proposeLoop() {
	for p := r.next(); p != nil; p = r.next() {
		p.body = pebblestore.AppendOps(p.body, withoutOverwritten(p.ops))
		full := p.bytes >= proposalBytes
		r.log.Propose(p.body, func(err error) { r.finish(p, err) })
		pause := r.pacer.Next(time.Now())
		r.paced.Store(pause > 0)
		if pause > 0 && !full {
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
			if p.gathering != nil {
				p.gathering.Stop()
			}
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
	r.mu.Lock()
	r.sessionChanges -= p.sessionChanges
	r.mu.Unlock()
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
