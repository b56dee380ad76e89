package shared

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
)

// Network connects a replica with those of the other members. Its methods are called concurrently.
type Network interface {
	// Others returns the names of all other members, reachable or not. ok is false while this node is not a member.
	Others() (names []string, ok bool)
	// Call passes a request to Sync.Serve of a member, which may be this one, and calls each for every Write of the
	// answer. It fails at once if the member is known to be unreachable.
	Call(ctx context.Context, member string, request []byte, each func(part []byte) error) error
}

// Register is a linearizable value that all members share. It is "" at first.
type Register interface {
	// Head returns the value. Afterwards Network.Others is at least as recent.
	Head(ctx context.Context) (string, error)
	// SwapHead sets the value to next if it is old, and returns a value that it had afterwards. After an error the swap
	// may still happen.
	SwapHead(ctx context.Context, old, next string) (string, error)
}

var errNotJoined = fmt.Errorf("%w: this node has not joined its cluster yet", ErrNoQuorum)

// SyncConfig configures Replica.Join.
type SyncConfig struct {
	Network  Network
	Register Register
	// Name is that of this node in the Network.
	Name string
	// Member identifies this node. It changes when the node joins a cluster, or joins again.
	Member string
	// SetAside is called before a node that joins replaces its records by those of the cluster. save writes them to a
	// file. An error keeps the node from joining.
	SetAside func(save func(path string) error) error
	// Report is called after each periodic synchronization with nil, or with the reason why the records may be outdated.
	Report func(error)
	Log    *slog.Logger
}

// Times of the synchronization.
const (
	// pullInterval is the time between two pulls from a member. They only matter if an announcement was lost.
	pullInterval = 500 * time.Millisecond
	// idlePullInterval replaces it while all members answer.
	idlePullInterval = 2 * time.Second
	// stragglerWait is how long a change waits for a silent member that it can do without.
	stragglerWait = time.Second
	// answerWait is how long it waits for a quorum.
	answerWait = 4 * time.Second
	// busyLimit replaces it while members that have received the request are working on it.
	busyLimit = 30 * time.Second
	// registerWait is how long it waits for etcd, which may have to elect a leader.
	registerWait = 10 * time.Second
	// slowestTransfer extends answerWait for a large change, in bytes per second.
	slowestTransfer = 2 << 20
	// silenceLimit is the time without data after which a pull fails.
	silenceLimit = 10 * time.Second
)

// Sync keeps a replica equal to those of the other members of a cluster. Safe for concurrent use.
type Sync struct {
	replica *Replica
	config  SyncConfig
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	wake    chan struct{}
	turns   turns                  // those that this node grants
	outage  atomic.Pointer[outage] // the last failure of prepare

	mu      sync.Mutex
	running sync.WaitGroup // added to with mu held
}

type outage struct {
	at  time.Time // when the attempt began
	err error
}

// Join makes the replica a member of a cluster: from now on changes need a quorum. The caller passes requests of other
// members to Serve, and calls Start and Close.
func (r *Replica) Join(config SyncConfig) *Sync {
	s := &Sync{replica: r, config: config, wake: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	r.cluster.Store(s)
	r.member.Store(true)
	return s
}

// Start starts the periodic synchronization. It does not ask etcd while the cluster is healthy and idle.
func (s *Sync) Start() {
	s.spawn(func() {
		for next, settled := beat.After(pullInterval), false; ; {
			select {
			case <-s.ctx.Done():
				return
			case <-next:
			case <-s.wake:
				settled = false
			}
			next = beat.After(pullInterval)
			var h head
			if !settled || len(s.replica.current.Load().staged) > 0 {
				h, _ = s.read(s.ctx, stragglerWait) // members can be followed without it
				settled = h.known()
			}
			all, err := s.follow(s.ctx, h, answerWait, false)
			if s.ctx.Err() == nil && !errors.Is(err, errConflict) {
				s.config.Report(err)
			}
			settled = settled && err == nil
			if settled && all {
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

func (s *Sync) position() position { return s.positionOf(s.replica.current.Load()) }

func (s *Sync) positionOf(st *state) position {
	return position{st.version, st.member == s.config.Member}
}

// firstHead stands for an empty register.
var firstHead = head{Epoch: 1}

func (h head) encode() string {
	if h == firstHead {
		return ""
	}
	text, _ := json.Marshal(h) // it always encodes
	return string(text)
}

// read returns the head, or the zero value with an error.
func (s *Sync) read(ctx context.Context, wait time.Duration) (head, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	text, err := s.config.Register.Head(ctx)
	if err != nil {
		return head{}, fmt.Errorf("%w in etcd: %w", ErrNoQuorum, err)
	}
	h := firstHead
	_ = json.Unmarshal([]byte(text), &h)
	if h.encode() != text {
		return head{}, fmt.Errorf("etcd has the invalid value %.200q in the key records; delete that key, and the nodes restore it", text)
	}
	return h, nil
}

// swap replaces the head, and returns errConflict if it then finds another one.
func (s *Sync) swap(ctx context.Context, old, next head) error {
	ctx, cancel := context.WithTimeout(ctx, registerWait)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	switch now, err := s.config.Register.SwapHead(ctx, old.encode(), next.encode()); {
	case err != nil:
		return fmt.Errorf("%w in etcd: %w", ErrNoQuorum, err)
	case now != next.encode():
		return errConflict
	}
	return nil
}

// observe applies the staged change that a head names, if the replica has it.
func (s *Sync) observe(h head) error {
	if !h.known() {
		return nil
	}
	return s.replica.modify(func(d *draft) error {
		d.commit(h.Version)
		if d.version == h.Version {
			d.member = s.config.Member
		}
		return nil
	})
}

// CatchUp pulls from the reachable members, as long as that takes. It returns an error that wraps ErrNoQuorum if the
// replica may still lack changes. It works without etcd.
func (s *Sync) CatchUp(ctx context.Context) error {
	return repeatOnConflict(ctx, func() error {
		h, _ := s.read(ctx, stragglerWait)
		_, err := s.follow(ctx, h, time.Hour, false)
		return err
	})
}

// prepare returns a current head that the replica includes, after a quorum has answered.
func (s *Sync) prepare(ctx context.Context) (h head, err error) {
	began := time.Now()
	if h, err = s.read(ctx, stragglerWait); err != nil {
		if _, err = s.follow(ctx, h, answerWait, true); err == nil { // missing members are the quicker and better explanation
			h, err = s.read(ctx, registerWait)
		}
	}
	if err == nil {
		_, err = s.follow(ctx, h, answerWait, true)
	}
	if errors.Is(err, ErrNoQuorum) && ctx.Err() == nil {
		s.outage.Store(&outage{began, err})
	}
	return h, err
}

// follow pulls from the members until the replica includes h, and reports whether all have answered. With hurry a quorum
// is enough. If the head has to be reset, it does so and returns errConflict.
func (s *Sync) follow(ctx context.Context, h head, wait time.Duration, hurry bool) (all bool, err error) {
	defer func() {
		if err == nil {
			s.replica.joined.Store(true)
		}
	}()
	if err := s.observe(h); err != nil {
		return false, err
	}
	unreached, err := s.ask(ctx, wait, func(late bool, _ int) bool {
		return (late || hurry && !h.provisional()) && (!h.known() || s.position().includes(h.Version))
	}, func(ctx context.Context, member string, alive func()) error {
		return s.pull(ctx, member, h, version{}, alive)
	})
	p, all := s.position(), len(unreached) == 0
	if err != nil || !h.known() || p.Version == h.Version {
		return all, err
	}
	lost := !p.outranks(h.Version, h)
	if lost && !all {
		return all, fmt.Errorf("%w: no reachable node has the latest change; missing: %s", ErrNoQuorum, strings.Join(unreached, ", "))
	}
	err = s.swap(ctx, h, head{p.Version, max(h.Epoch, p.Version.Epoch) + 1, h.Fence + 1})
	switch {
	case errors.Is(err, errConflict) && p.includes(h.Version): // the head has merely advanced
		return all, nil
	case err != nil:
		return all, err
	case lost:
		s.config.Log.Warn("no member has the latest shared records; continuing with the newest that are left",
			"revision", p.Version.Revision, "lost_revision", h.Version.Revision, "remedy", "check the recent changes of users, bans and API keys")
	}
	return all, errConflict
}

// question is a call to a member. It calls alive when that has received it.
type question func(ctx context.Context, member string, alive func()) error

// ask asks all other members, and fails unless a quorum succeeds. With a quorum it returns after wait, or as soon as
// enough does: late is set after stragglerWait, and busy counts the members that are working on their answer.
func (s *Sync) ask(ctx context.Context, wait time.Duration, enough func(late bool, busy int) bool, q question) (unreached []string, err error) {
	others, ok := s.config.Network.Others()
	if !ok {
		return nil, errNotJoined
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	type result struct {
		member string
		err    error
	}
	var busy atomic.Int32
	results, answers := make(chan result, len(others)), map[string]error{}
	for _, m := range others {
		if !s.spawn(func() {
			alive := sync.OnceFunc(func() { busy.Add(1) })
			err := q(ctx, m, alive)
			alive() // so that each answer has been counted
			results <- result{m, err}
		}) {
			return nil, errClosed
		}
	}
	reached, members := 1, len(others)+1
	for began := time.Now(); len(answers) < len(others); {
		waited, working := time.Since(began), int(busy.Load())-len(answers)
		if 2*reached > members && (waited >= wait || enough(waited >= stragglerWait, working)) ||
			waited >= wait && (working == 0 || waited >= busyLimit) {
			break
		}
		select {
		case r := <-results:
			answers[r.member] = r.err
			if r.err == nil {
				reached++
			}
		case <-time.After(stragglerWait - waited%stragglerWait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	var missing []string
	for _, m := range others {
		err, answered := answers[m]
		if !answered || errors.Is(err, context.Canceled) {
			err = errors.New("no answer")
		}
		if err != nil {
			unreached, missing = append(unreached, m), append(missing, fmt.Sprintf("%s (%v)", m, err))
		}
	}
	if 2*reached <= members {
		err = fmt.Errorf("%w: this node has synchronized with %d of %d nodes, itself included; missing: %s",
			ErrNoQuorum, reached, members, strings.Join(missing, ", "))
	}
	return unreached, err
}
