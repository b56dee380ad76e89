package shared

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"time"
)

// request is the start of a call. The first part of each answer only confirms its arrival.
type request struct {
	Kind   byte
	Head   head          // the latest one that the caller has read
	From   position      // of the caller
	Staged version       // a staged change to transfer; may be empty
	Limit  time.Duration // of a turn
}

// Kinds of requests.
const (
	requestPull = iota + 1 // answer with what the caller lacks
	requestPush            // pull from the caller, then answer
	requestTurn            // followed by its name
)

// call sends a request to a member, which may be this one. It calls alive when that has received it.
func (s *Sync) call(ctx context.Context, member string, q request, name string, alive func(), each func([]byte) error) error {
	arrived := false
	return s.config.Network.Call(ctx, member, []byte(fixed(q)+name), func(part []byte) error {
		if arrived {
			return each(part)
		}
		arrived = true
		alive()
		return nil
	})
}

// Serve answers the request of a member. Each Write to w is one part.
func (s *Sync) Serve(ctx context.Context, from string, data []byte, w io.Writer) error {
	emit := func(part []byte) error {
		_, err := w.Write(part)
		return err
	}
	var q request
	n, err := binary.Decode(data, binary.BigEndian, &q)
	if err != nil || q.Kind < requestPull || q.Kind > requestTurn {
		return errMalformed
	}
	if err := emit([]byte{q.Kind}); err != nil {
		return err
	}
	if q.Kind == requestTurn {
		return s.grantTurn(ctx, string(data[n:]), q.Limit, emit)
	}
	if err := s.observe(q.Head); err != nil {
		return err
	}
	if q.Kind == requestPush {
		return s.servePush(ctx, from, q)
	}
	if p := s.position(); q.From.Joined && q.Head.known() && !p.Joined && p.outranks(q.Head.Version, q.Head) {
		if _, err := s.prepare(ctx); err != nil { // or the caller's change would displace the records that this node brings
			return err
		}
	}
	return s.servePull(q, &encoder{emit: emit})
}

func (s *Sync) servePush(ctx context.Context, from string, q request) error {
	done := func() bool {
		_, has := s.replica.current.Load().find(q.Staged)
		return has || q.Staged.empty() && s.position().includes(q.Head.Version)
	}
	if done() {
		return nil
	}
	if err := s.pull(ctx, from, q.Head, q.Staged, func() {}); err != nil || done() {
		return err
	}
	return errors.New("it has another version of the records")
}

func (s *Sync) servePull(q request, e *encoder) error {
	st := s.replica.current.Load()
	if q.From.lacks(s.positionOf(st), q.Head) {
		later := st.since(q.From.Version)
		if len(later) == 0 {
			e.snapshot(st)
		}
		for _, c := range later {
			e.change(c)
			e.entry(tagCommit, fixed(c.Version))
		}
	}
	if c, ok := st.find(q.Staged); ok {
		e.change(c)
	}
	return e.flush()
}

// Follow pulls from one member, which may be this one, and returns when its changes have taken effect. The errors are those of
// Network.Call and of ctx, and ErrNoQuorum outside a cluster.
func (r *Replica) Follow(ctx context.Context, member string) error {
	s, done := r.cluster.Load(), make(chan error, 1)
	if s == nil {
		return errNotJoined
	}
	if !s.spawn(func() {
		err := s.pull(ctx, member, head{}, version{}, func() {})
		r.lock()() // another pull may have brought the changes, and still be calling the watchers
		// A copy, because the work for later changes may never end.
		for work := range maps.Collect(r.deferred.Range) {
			select {
			case <-work.(chan struct{}):
			case <-ctx.Done():
			}
		}
		done <- err
	}) {
		return errClosed
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// errWaited ends a large transfer that had to wait for another one, which has probably made it unnecessary.
var errWaited = errors.New("another transfer was running")

// pull applies the changes that a member has, and stages one. A large transfer that has begun is completed after ctx has
// ended, or it might never be.
func (s *Sync) pull(ctx context.Context, member string, h head, staged version, alive func()) error {
	calling, cancel := context.WithCancel(s.ctx)
	defer cancel()
	detach, silence := context.AfterFunc(ctx, cancel), time.AfterFunc(silenceLimit, cancel)
	defer detach()
	defer silence.Stop()

	before := s.replica.current.Load()
	var steps []func(*draft)
	var release func()
	in := decoder{known: before, step: func(f func(*draft)) { steps = append(steps, f) }}
	q := request{Kind: requestPull, Head: h, From: s.positionOf(before), Staged: staged}
	err := s.call(calling, member, q, "", func() { silence.Reset(busyLimit); alive() }, func(part []byte) (err error) {
		if len(part) >= partSize && release == nil {
			if release, err = s.replica.turns.take(calling, transferTurn); err != nil {
				return err
			}
			now := s.replica.current.Load()
			if _, has := now.find(h.Version); has || now.version != before.version {
				return errWaited
			}
			detach()
		}
		silence.Reset(silenceLimit)
		return in.decode(part)
	})
	if err == nil && (in.snapshot != nil || len(steps) > 0) {
		err = s.replica.modify(func(d *draft) error { return s.apply(d, h, in.snapshot, steps) })
	}
	if release != nil {
		release()
	}
	if errors.Is(err, errWaited) {
		if err = s.observe(h); err == nil {
			return s.pull(ctx, member, h, staged, alive)
		}
	}
	return err
}

// apply applies the answer to a pull. Other pulls may have advanced the replica since its request.
func (s *Sync) apply(d *draft, h head, snapshot *draft, steps []func(*draft)) error {
	if p := s.positionOf(d.base); snapshot != nil && p.lacks(position{snapshot.version, true}, h) {
		mine, theirs := p.Version, snapshot.version
		diverged := mine.Origin != theirs.Origin || mine.Revision >= theirs.Revision || !p.Joined && mine.Epoch != theirs.Epoch
		if diverged && d.bytes > 0 && d.sum != snapshot.sum {
			if err := s.config.SetAside(s.replica.Backup); err != nil {
				return err
			}
		}
		d.replace(&snapshot.state)
	}
	for _, step := range steps {
		step(d)
	}
	if d.version != d.base.version {
		d.member = s.config.Member
	}
	return nil
}
