package shared

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
)

// Network connects a replica with those of the other members. Its methods are called concurrently.
type Network interface {
	// Others returns the names of all other members, reachable or not. ok is false while this node is not a member.
	Others() (names []string, ok bool)
	// Call passes a request to Sync.Serve of a member, and calls each for every Write of the answer. It fails at once
	// if the member is known to be unreachable, and with ErrUnsupported if that runs a version without shared records.
	Call(ctx context.Context, member string, request []byte, each func(part []byte) error) error
}

// ErrUnsupported is the error of Network.Call for a member of an earlier version. It does not count for the quorum.
var ErrUnsupported = errors.New("it runs an earlier version")

var errNotJoined = fmt.Errorf("%w: this node has not joined its cluster yet", ErrNoQuorum)

// SyncConfig configures Replica.Join.
type SyncConfig struct {
	Network Network
	// Member identifies this node. It changes when the node joins a cluster, or joins again.
	Member string
	// SetAside is called before a node that joins replaces its records by those of the cluster. save writes them to a
	// file. An error keeps the node from joining.
	SetAside func(save func(path string) error) error
	// Report is called after each periodic synchronization with nil, or with the reason why the records may be outdated.
	Report func(error)
}

// Times of the synchronization.
const (
	// pullInterval is the time between two pulls from a member. They only matter if an announcement was lost.
	pullInterval = 500 * time.Millisecond
	// idlePullInterval replaces it while all members answer. It is less than answerWait, for which a change waits
	// if a link has failed unnoticed.
	idlePullInterval = 2 * time.Second
	// stragglerWait is how long a change waits for the remaining members once a quorum has answered.
	stragglerWait = time.Second
	// answerWait is how long a change waits for a quorum, and then for confirmations.
	answerWait = 4 * time.Second
	// slowestTransfer extends answerWait for a large change, in bytes per second.
	slowestTransfer = 2 << 20
	// silenceLimit is the time without data after which a pull fails.
	silenceLimit = 10 * time.Second
)

// The first byte of a request.
const (
	requestPull        = 'p' // followed by the version vector and the checksum
	requestPullJoining = 'j' // the same, from a node that has not synchronized with this cluster yet
	requestAnnounce    = 'a' // pull from the caller, then answer
)

// The first part of the answer to a pull is one byte. There is none if the caller lacks nothing.
const (
	answerChanges = 'c' // changes from the journal
	answerMerge   = 'm' // all records
	answerReplace = 'r' // all records, which replace those of a caller with a foreign history
)

// Sync keeps a replica equal to those of the other members of a cluster. Safe for concurrent use.
type Sync struct {
	replica *Replica
	config  SyncConfig
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	wake    chan struct{}
	merging chan struct{} // a lock: one transfer of all records at a time

	mu      sync.Mutex
	running sync.WaitGroup           // added to with mu held
	pulling map[string]chan struct{} // a lock for each member
}

// Join makes the replica a member of a cluster: from now on changes need a quorum. The caller passes requests of other
// members to Serve, and calls Start and Close.
func (r *Replica) Join(config SyncConfig) *Sync {
	s := &Sync{replica: r, config: config, wake: make(chan struct{}, 1), merging: make(chan struct{}, 1),
		pulling: map[string]chan struct{}{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	r.cluster.Store(s)
	r.member.Store(true)
	return s
}

// Start starts the periodic synchronization.
func (s *Sync) Start() {
	s.spawn(func() {
		for next := beat.After(pullInterval); ; {
			select {
			case <-s.ctx.Done():
				return
			case <-next:
			case <-s.wake:
			}
			next = beat.After(pullInterval)
			reached, err := s.prepare(s.ctx)
			if s.ctx.Err() == nil {
				s.config.Report(err)
			}
			if others, _ := s.config.Network.Others(); err == nil && len(reached) == len(others) {
				next = beat.After(idlePullInterval)
			}
		}
	})
}

// Wake makes the replica synchronize now, for example because a member has become reachable or unreachable. It does not block.
func (s *Sync) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Close stops the synchronization. Later changes fail.
func (s *Sync) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// spawn runs f in a goroutine that Close waits for, and returns false after Close.
func (s *Sync) spawn(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.running.Go(f)
	return true
}

// CatchUp pulls from all reachable members, as long as that takes. It returns an error that wraps ErrNoQuorum if the
// replica may still lack changes.
func (s *Sync) CatchUp(ctx context.Context) error {
	_, err := s.round(ctx, false)
	return err
}

// prepare pulls from the members before a change, and returns those that have answered.
func (s *Sync) prepare(ctx context.Context) (reached []string, err error) { return s.round(ctx, true) }

type result struct {
	member string
	err    error
}

// each calls f for all members concurrently. The channel receives one result for each.
func (s *Sync) each(members []string, f func(member string) error) <-chan result {
	results := make(chan result, len(members))
	for _, m := range members {
		if !s.spawn(func() { results <- result{m, f(m)} }) {
			results <- result{m, errClosed}
		}
	}
	return results
}

// round pulls from all members, and fails unless a quorum has answered. With hurry it does not wait for slow ones.
func (s *Sync) round(ctx context.Context, hurry bool) (reached []string, err error) {
	others, ok := s.config.Network.Others()
	if !ok {
		return nil, errNotJoined
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	results := s.each(others, func(m string) error { return s.pull(waiting, m) })
	var soft, hard <-chan time.Time
	if hurry {
		soft, hard = time.After(stragglerWait), time.After(answerWait)
	}
	voters, problems, late := len(others)+1, map[string]error{}, false
	quorum := func() bool { return 2*(len(reached)+1) > voters }
	for pending := len(others); pending > 0 && (!late || !quorum()); {
		select {
		case r := <-results:
			pending--
			if problems[r.member] = r.err; r.err == nil {
				reached = append(reached, r.member)
			} else if errors.Is(r.err, ErrUnsupported) {
				voters--
			}
		case <-soft:
			late = true
		case <-hard:
			pending = 0
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if !quorum() {
		var missing []string
		for _, m := range others {
			if err, answered := problems[m]; !answered {
				missing = append(missing, m+" (no answer)")
			} else if err != nil {
				missing = append(missing, fmt.Sprintf("%s (%v)", m, err))
			}
		}
		return nil, fmt.Errorf("%w: this node has synchronized with %d of %d nodes, itself included; missing: %s",
			ErrNoQuorum, len(reached)+1, voters, strings.Join(missing, ", "))
	}
	if s.joining(s.replica.current.Load()) {
		err = s.replica.modify(func(d *draft) error {
			d.member = s.config.Member
			return nil
		})
	}
	return reached, err
}

// joining reports whether the replica has yet to synchronize with a quorum of this cluster.
func (s *Sync) joining(st *state) bool { return st.member != s.config.Member }

// announce makes members pull a change of size bytes, and waits for them.
func (s *Sync) announce(ctx context.Context, members []string, size int) Receipt {
	wait := answerWait + time.Duration(size/slowestTransfer)*time.Second
	if size > journalBytes/2 { // the members receive all records
		wait += time.Duration(s.replica.current.Load().bytes/slowestTransfer) * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	results := s.each(members, func(m string) error {
		return s.config.Network.Call(ctx, m, []byte{requestAnnounce}, func([]byte) error { return nil })
	})
	others, _ := s.config.Network.Others()
	unreached := slices.Sorted(slices.Values(others))
	for range members {
		if r := <-results; r.err == nil {
			unreached = slices.DeleteFunc(unreached, func(m string) bool { return m == r.member })
		}
	}
	return Receipt{Unreached: unreached}
}

// Serve answers the request of another member. Each Write to w is one part.
func (s *Sync) Serve(ctx context.Context, from string, request []byte, w io.Writer) error {
	if len(request) == 0 {
		return errMalformed
	}
	switch request[0] {
	case requestAnnounce:
		return s.pull(ctx, from)
	case requestPull, requestPullJoining:
		return s.servePull(request[0] == requestPullJoining, request[1:], w)
	}
	return errMalformed
}

func encodeSum(sum uint64) string { return string(binary.BigEndian.AppendUint64(nil, sum)) }

func (s *Sync) servePull(joining bool, request []byte, w io.Writer) error {
	seen, sum := vector{}, ""
	if err := decode(request, func(e entry) error {
		switch e.tag {
		case tagSeen:
			seen[e.id.writer] = e.id.stamp
		case tagSum:
			sum = e.text
		}
		return nil
	}); err != nil {
		return err
	}
	st := s.replica.current.Load()
	var kind byte
	switch {
	case joining && !s.joining(st) && foreign(seen, st.seen):
		kind = answerReplace
	case !joining && s.joining(st) && foreign(st.seen, seen):
		return nil // this replica is about to be replaced
	case seen.includes(st.seen) && (sum == encodeSum(st.sum) || !st.seen.includes(seen)):
		return nil
	case seen.includes(st.floor) && !seen.includes(st.seen):
		kind = answerChanges
	default:
		kind = answerMerge
	}
	if _, err := w.Write([]byte{kind}); err != nil {
		return err
	}
	e := encoder{emit: func(part []byte) error {
		_, err := w.Write(part)
		return err
	}}
	if kind != answerChanges {
		e.state(st)
		return e.flush()
	}
	for _, c := range st.journal[firstMissing(st, seen):] {
		if !seen.has(c.id) {
			e.entry(tagCollection, c.collection)
			e.id(tagChange, c.id)
			for _, w := range c.writes {
				e.write(w)
			}
		}
	}
	return e.flush()
}

// firstMissing returns an index of the journal before which a replica with the version vector seen has all changes. It
// searches from the end, so that its time depends on how far that replica is behind.
func firstMissing(st *state, seen vector) int {
	behind := map[writer]bool{}
	for w, stamp := range st.seen {
		if seen[w] < stamp {
			behind[w] = true
		}
	}
	i := len(st.journal)
	for ; i > 0 && len(behind) > 0; i-- {
		if id := st.journal[i-1].id; seen.has(id) {
			delete(behind, id.writer)
		}
	}
	return i
}

// errMerging ends a pull of all records while another one runs, which probably makes it unnecessary.
var errMerging = errors.New("another transfer is running")

// pull applies the changes that a member has. ctx limits only the wait for earlier pulls: a transfer that has begun is
// completed, or a large one would never end.
func (s *Sync) pull(ctx context.Context, member string) error {
	s.mu.Lock()
	turn := s.pulling[member]
	if turn == nil {
		turn = make(chan struct{}, 1)
		s.pulling[member] = turn
	}
	s.mu.Unlock()
	if err := s.acquire(ctx, turn); err != nil {
		return err
	}
	defer func() { <-turn }()
	for {
		if err := s.transfer(member); !errors.Is(err, errMerging) {
			return err
		}
		if err := s.acquire(ctx, s.merging); err != nil {
			return err
		}
		<-s.merging
	}
}

func (s *Sync) acquire(ctx context.Context, lock chan struct{}) error {
	select {
	case lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.ctx.Done():
		return errClosed
	}
}

// transfer sends one pull request and applies the answer.
func (s *Sync) transfer(member string) error {
	st := s.replica.current.Load()
	request := []byte{requestPull}
	if s.joining(st) {
		request[0] = requestPullJoining
	}
	e := encoder{emit: func(part []byte) error {
		request = append(request, part...)
		return nil
	}}
	e.vector(st.seen, nil)
	e.entry(tagSum, encodeSum(st.sum))
	_ = e.flush() // emit does not fail

	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	silence := time.AfterFunc(silenceLimit, cancel)
	defer silence.Stop()
	in := &answer{local: st, seen: vector{}, records: map[string][]record{}}
	err := s.config.Network.Call(ctx, member, request, func(part []byte) error {
		silence.Reset(silenceLimit)
		switch {
		case in.kind != 0:
			return decode(part, in.add)
		case len(part) != 1:
			return errMalformed
		case part[0] == answerMerge || part[0] == answerReplace:
			select {
			case s.merging <- struct{}{}:
			default:
				return errMerging
			}
		case part[0] != answerChanges:
			return errMalformed
		}
		in.kind = part[0]
		return nil
	})
	if in.kind == answerMerge || in.kind == answerReplace {
		defer func() { <-s.merging }()
	}
	if err != nil || in.kind == 0 {
		return err
	}
	return s.replica.modify(func(d *draft) error { return s.applyAnswer(d, in) })
}

func (s *Sync) applyAnswer(d *draft, in *answer) error {
	if !d.seen.includes(in.local.seen) {
		return errors.New("the records were replaced during the transfer")
	}
	for _, c := range in.changes {
		d.apply(c)
	}
	if in.kind == answerReplace && foreign(d.seen, in.seen) {
		if err := s.config.SetAside(s.replica.Backup); err != nil {
			return err
		}
		d.clear()
		s.replica.writer = 0
	}
	if in.kind != answerChanges {
		d.merge(in.records, in.seen)
	}
	return nil
}

// answer is the decoded answer to a pull.
type answer struct {
	kind       byte
	local      *state // of this replica at the time of the request
	collection string
	changes    []change
	records    map[string][]record
	seen       vector
}

func (a *answer) add(e entry) error {
	switch all := a.kind != answerChanges; {
	case e.tag == tagCollection:
		a.collection = e.text
	case all && e.tag == tagSeen:
		a.seen[e.id.writer] = e.id.stamp
	case all && e.tag == tagPut:
		r, list := e.write.record, a.records[a.collection]
		if len(list) > 0 && !less(list[len(list)-1], r) {
			return errMalformed
		}
		if t := a.local.trees[a.collection]; t != nil {
			if mine, _ := t.Get(r); mine == r {
				r = mine // so that equal records are not in memory twice
			}
		}
		a.records[a.collection] = append(list, r)
	case !all && e.tag == tagChange:
		a.changes = append(a.changes, change{id: e.id, collection: a.collection})
	case len(a.changes) > 0 && (e.tag == tagPut || e.tag == tagDelete):
		c := &a.changes[len(a.changes)-1]
		c.writes = append(c.writes, e.write)
	default:
		return errMalformed
	}
	return nil
}
