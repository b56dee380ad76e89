package shared

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

const (
	// maxAttempts limits the repetitions after conflicts. Turns make them rare.
	maxAttempts = 20
	// maxStaged is the number of uncommitted changes from which a writer aborts them, so that they can be deleted.
	maxStaged = 3
)

var errConflict = errors.New("other changes of the shared records keep interfering; repeat the command")

// unchanged adds to an error that the transaction has no effect.
func unchanged(err error) error { return fmt.Errorf("%w; nothing was changed", err) }

func unknown(cause error) error {
	return fmt.Errorf("%w (%s); check it, or repeat the command, when the cluster has a quorum", ErrUnknownOutcome, cause.Error())
}

// Update calls f and commits its writes atomically, whatever their number. If f returns an error, nothing changes and
// Update returns that error. Updates are linearizable: f sees all changes that were made before on any node. If a
// concurrent one touches a key that f has used, f is called again, so its other effects must be repeatable. Only the
// updates of the same collection and tenant wait for f, see For.
//
// Update returns nil when the change is on the disk and the watchers have run: on this node, on a quorum of the members,
// and on all that the receipt does not name. The error wraps ErrNoQuorum if most members or etcd do not answer, and so
// also during Plugin.Start in a cluster. It wraps ErrUnknownOutcome if they stop answering during the commit; only then
// may a failed change take effect in a cluster. Update must not be called from a watcher.
func (c *Collection) Update(ctx context.Context, f func(tx *Tx) error) (Receipt, error) {
	r, s, began := c.replica, c.replica.cluster.Load(), time.Now()
	if s == nil && r.Clustered() {
		return Receipt{}, unchanged(errNotJoined)
	}
	release, err := r.turns.take(ctx, c.turn())
	if err != nil {
		return Receipt{}, unchanged(err)
	}
	defer release()
	if s == nil {
		return Receipt{}, repeatOnConflict(ctx, func() error { return c.updateAlone(f) })
	}
	if last := s.outage.Load(); last != nil && last.at.After(began) { // or each one in the queue would wait for a timeout
		return Receipt{}, unchanged(last.err)
	}
	var h head
	var made change
	err = repeatOnConflict(ctx, func() (err error) {
		defer s.takeTurn(ctx, c.turn(), answerWait)()
		if h, err = s.prepare(ctx); err != nil {
			return unchanged(err)
		}
		var tx *Tx
		if tx, made, err = c.run(f); err == nil && len(made.writes) > 0 {
			h, err = s.commit(ctx, tx, made)
		}
		return err
	})
	release()
	if err != nil {
		return Receipt{}, err
	}
	receipt, err := s.announce(context.WithoutCancel(ctx), h, made.patience())
	switch {
	case err == nil:
		return receipt, nil
	case len(made.writes) == 0:
		return Receipt{}, unchanged(err)
	}
	return Receipt{}, unknown(err)
}

// repeatOnConflict repeats f while it returns errConflict.
func repeatOnConflict(ctx context.Context, f func() error) error {
	for i := range time.Duration(maxAttempts) {
		if err := f(); !errors.Is(err, errConflict) {
			return err
		}
		retry.Sleep(ctx, rand.N(1+i*10*time.Millisecond))
	}
	return unchanged(errConflict)
}

// updateAlone makes one attempt of Update on a standalone broker.
func (c *Collection) updateAlone(f func(tx *Tx) error) error {
	tx, made, err := c.run(f)
	if err != nil || len(made.writes) == 0 {
		return err
	}
	return c.replica.modify(func(d *draft) error {
		if err := tx.validate(d.base); err != nil {
			return err
		}
		made.link = link{Parent: d.version, Version: standaloneVersion()}
		d.stage(made)
		d.commit(made.Version)
		d.member = "" // if it was a member, it has to join again
		return nil
	})
}

// patience returns how long members may take to fetch or apply the change.
func (c *change) patience() time.Duration {
	return answerWait + time.Duration(c.size()/slowestTransfer)*time.Second
}

// commit appends the change of a transaction to the chain, and returns the head that names it. After errConflict the
// change can no longer be committed.
func (s *Sync) commit(ctx context.Context, tx *Tx, c change) (head, error) {
	defer s.takeTurn(ctx, commitTurn, c.patience())()
	h, err := s.prepare(ctx)
	if err == nil && len(s.replica.current.Load().staged) >= maxStaged {
		fenced := head{h.Version, h.Epoch, h.Fence + 1}
		err, h = s.swap(ctx, h, fenced), fenced
	}
	if err != nil {
		return h, unchanged(err)
	}
	c.link = link{h.Version, h.Version.next(h.Epoch), h.Fence}
	if err := s.replica.modify(func(d *draft) error {
		if !d.stage(c) {
			return errConflict
		}
		return tx.validate(d.base)
	}); err != nil {
		return h, err
	}
	_, err = s.ask(ctx, c.patience(), func(bool, int) bool { return true }, s.push(h, c.Version))
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		if now, _ := s.read(ctx, stragglerWait); now.known() && now != h {
			err = errConflict
		}
		return h, unchanged(err)
	}

	ctx, next := context.WithoutCancel(ctx), head{c.Version, h.Epoch, h.Fence}
	if err = s.swap(ctx, h, next); err == nil {
		return next, nil
	} else if errors.Is(err, errConflict) { // perhaps with a change that follows this one, if an answer of etcd was lost
		_, err = s.prepare(ctx)
	}
	if err != nil {
		return h, unknown(err)
	}
	st := s.replica.current.Load()
	switch later := st.since(c.Parent); {
	case st.version == c.Version, len(later) > 0 && later[0].Version == c.Version:
		return next, nil
	case st.version == c.Parent, len(later) > 0:
		return h, errConflict
	}
	return h, unknown(errors.New("a large change of another node has interfered"))
}

// announce makes all members apply the change that h names, and waits for those that answer.
func (s *Sync) announce(ctx context.Context, h head, wait time.Duration) (Receipt, error) {
	applied := make(chan error, 1)
	go func() { applied <- s.observe(h) }()
	unreached, err := s.ask(ctx, wait, func(late bool, busy int) bool { return late && busy == 0 }, s.push(h, version{}))
	slices.Sort(unreached)
	return Receipt{Unreached: unreached}, errors.Join(err, <-applied)
}

// push returns the question that makes a member catch up with h, and stage a change of this replica unless it is empty.
func (s *Sync) push(h head, staged version) question {
	return func(ctx context.Context, member string, alive func()) error {
		return s.call(ctx, member, request{Kind: requestPush, Head: h, Staged: staged}, "", alive, func([]byte) error { return errMalformed })
	}
}
