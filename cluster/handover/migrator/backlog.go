package migrator

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	mqttsession "github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

const (
	// retryFetch is the pause after a page could not be fetched, retryStore after it could not be stored.
	retryFetch = 100 * time.Millisecond
	retryStore = time.Second
)

// readBacklogs reads which sessions of this node have messages on other nodes.
func (m *Migrator) readBacklogs() error {
	return m.node.EachRecord(format.Segments, func(client string, value []byte) error {
		s := m.get(client)
		s.backlog = new(migration.Backlog)
		return wire.Unmarshal(value, s.backlog)
	})
}

// saveBacklog adds the record of a backlog to b. nil deletes it.
func (s *session) saveBacklog(backlog *migration.Backlog, b *store.Batch) {
	if backlog == nil {
		b.DropRecord(format.Segments + s.name)
	} else {
		b.PinRecord(format.Segments+s.name, wire.Marshal(backlog))
	}
}

// gapOf describes the segments that are due to the registry. It returns nil if there are none.
func gapOf(backlog *migration.Backlog) *mqttsession.Gap {
	if backlog == nil || len(backlog.Due) == 0 {
		return nil
	}
	g := &mqttsession.Gap{After: backlog.Due[0].After, UpTo: backlog.Due[0].UpTo, Last: backlog.Due[len(backlog.Due)-1].UpTo}
	for _, s := range backlog.Due {
		g.Messages, g.Bytes = g.Messages+s.Messages, g.Bytes+s.Bytes
	}
	return g
}

// openBacklog begins to fetch the backlog of a session that has arrived or was restored, if it has one.
func (w *worker) openBacklog() {
	s := w.session
	var backlog *migration.Backlog
	s.locked(func() { backlog = s.backlog })
	if backlog == nil {
		return
	}
	w.attach()
	found := w.migrations.OpenGap(s.key, w.migrator.node.Limits(), func(uint64) (g *mqttsession.Gap) {
		s.locked(func() { g = gapOf(s.backlog) })
		return g
	})
	if !found {
		s.DropBacklog(&w.batch)
		return
	}
	s.locked(s.startFetching)
}

// startFetching starts fetchBacklog, unless it runs. Called with the lock held.
func (s *session) startFetching() {
	if s.backlog.Reserved().Node == s.migrator.node.Self {
		s.warnIfPinned()
	}
	if !s.fetching {
		s.fetching = true
		s.migrator.node.Go(s.fetchBacklog)
	}
}

// DropBacklog implements registry.Transit. The backlog of a session that is only prepared belongs to the old owner.
func (s *session) DropBacklog(b *store.Batch) {
	var backlog *migration.Backlog
	s.locked(func() {
		if s.backlog != nil && !s.state.Prepared {
			backlog, s.backlog = s.backlog, nil
			s.push(step{do: func(*worker) {}}) // the session may be at rest after it
		}
	})
	if backlog == nil {
		return
	}
	s.saveBacklog(nil, b)
	for _, first := range backlog.Holders() {
		s.release(first.Holder, first.From, true, b)
	}
}

// abandonBacklog has the holders forward the backlog of a session that is replaced.
func (w *worker) abandonBacklog() {
	s := w.session
	var backlog *migration.Backlog
	s.locked(func() { backlog, s.backlog = s.backlog, nil })
	if backlog == nil {
		return
	}
	release := func(b *store.Batch) {
		s.saveBacklog(nil, b)
		for _, first := range backlog.Holders() {
			s.release(first.Holder, first.From, false, b)
		}
	}
	if err := w.migrations.FillGap(s.key, nil, nil, release, func() {}); errors.Is(err, registry.ErrNoGap) {
		release(&w.batch)
		_ = w.commit()
	} else {
		w.report(err)
	}
}

// release tells a holder, after the commit of b, that its entries up to a number are not needed any more, and that no
// others will be fetched. ended says that the session has ended.
func (s *session) release(holder migration.Former, upTo uint64, ended bool, b *store.Batch) {
	msg := &migration.Message{Type: migration.Fetched, Client: s.name, ID: holder.ID, Number: upTo, Ended: ended}
	if holder.Node == s.migrator.node.Self {
		s.migrator.fetched(msg, b)
	} else {
		s.migrator.sendDurably(holder.Node, msg, b)
	}
}

// fetchBacklog fetches the backlog page by page, until it is complete or the session has gone.
func (s *session) fetchBacklog() {
	defer s.migrator.HoldMemory(s.name, goroutineBytes).Close()
	m := s.migrator
	var failing outage
	var polls retry.Backoff
	for pause := time.Duration(0); pause == 0 && !m.node.Stopped() || m.node.Sleep(m.node.Context, pause); {
		var backlog *migration.Backlog
		var waits bool
		s.locked(func() {
			// Until the old owner has decided, it has no remainder, and would answer with an empty page.
			backlog, waits = s.backlog, s.state.Prepared || s.state.Wanted || s.state.Left
			s.fetching = backlog != nil
			waits = waits || s.state.Reserved && backlog != nil && backlog.Due[0].Holder == backlog.Reserved()
		})
		switch {
		case backlog == nil:
			return
		case waits:
			pause = polls.Next(time.Millisecond, retryFetch)
		default:
			polls.Reset()
			pause = s.fetchPage(backlog, &failing)
		}
	}
}

// frozen reports whether the backlog must stay as it is: the next owner may have a copy of it, or it is not this node's
// yet. Called with the lock held.
func (s *session) frozen() bool {
	return s.state.Wanted || s.state.Left || s.arriving || s.replacing > 0
}

var errChanged = errors.New("the session has migrated or ended")

// change runs f as a step, and returns its error. A later step, such as the Ready for the next owner, thus finds the
// store and the backlog in agreement. If the backlog is frozen or no longer backlog, change returns errChanged.
func (s *session) change(backlog *migration.Backlog, f func(w *worker) error) error {
	done := make(chan error, 1)
	do := func(w *worker) {
		err, valid := w.commit(), false
		s.locked(func() { valid = s.backlog == backlog && !s.frozen() })
		if !valid {
			err = errChanged
		} else if err == nil {
			err = f(w)
		}
		done <- err
	}
	s.locked(func() {
		if s.backlog == backlog {
			s.push(step{do: do})
		} else {
			done <- errChanged
		}
	})
	select {
	case err := <-done:
		return err
	case <-s.migrator.node.Context.Done():
		return errChanged
	}
}

// fill stores entries of the first segment of backlog, together with the backlog that follows. If they are the last ones of
// their holder, the same commit releases it.
func (s *session) fill(backlog, next *migration.Backlog, entries []store.Entry, last bool) error {
	return s.change(backlog, func(w *worker) error {
		joined := false
		err := w.migrations.FillGap(s.key, entries, gapOf(next), func(b *store.Batch) {
			s.saveBacklog(next, b)
			if last {
				s.release(backlog.Due[0].Holder, backlog.Due[0].To, false, b)
			}
		}, func() {
			joined = true
			s.locked(func() {
				if s.backlog == backlog {
					s.backlog = next
				}
			})
		})
		switch {
		case errors.Is(err, registry.ErrNoGap): // the session has ended
			s.DropBacklog(&w.batch)
			return nil
		case err == nil && last && !joined: // it has ended meanwhile, and the holder no longer has this page
			return w.passOnShared(entries)
		}
		return err
	})
}

// passOnShared gives those of the entries of an ended session that are for share groups to other members.
func (w *worker) passOnShared(entries []store.Entry) error {
	var shared []mqtt.Queued
	for _, e := range entries {
		if e.Delivery.Share != nil {
			shared = append(shared, e.Queued)
		}
	}
	flush := w.migrations.PassOnShared(time.Now(), w.session.key, shared, &w.batch)
	defer flush()
	return w.commit()
}

// outage is a series of failed attempts to transfer a page.
type outage struct {
	holder migration.Former
	since  time.Time
	logged bool
}

// fetchPage transfers the next page of a backlog, and returns the pause before the next attempt.
func (s *session) fetchPage(backlog *migration.Backlog, failing *outage) time.Duration {
	m, first := s.migrator, backlog.Due[0]
	n := m.node
	if failing.holder != first.Holder {
		*failing = outage{holder: first.Holder, since: time.Now()}
	}
	pause := retryFetch
	q := transfer.Request{Kind: transfer.Backlog, ID: first.Holder.ID, After: first.From, UpTo: first.To}
	err := m.transfers.Fetch(n.Context, s.lane(first.Holder.Node), q, func(p *transfer.Page) error {
		if uint64(len(p.Entries)) > first.UpTo-first.After {
			return errors.New("the node has answered with more messages than the backlog has")
		}
		for i := range p.Entries {
			p.Entries[i].Number = first.After + 1 + uint64(i)
		}
		bytes := p.Entries.Size()
		next, done := backlog.Advance(p.Through, len(p.Entries), bytes)
		pause = retryStore
		if first.Holder.Node != n.Self {
			if err := n.Registry.Migrations().MayStore(s.key, bytes); err != nil {
				return err
			}
		}
		return s.fill(backlog, next, p.Entries, done)
	})
	if err == nil {
		*failing = outage{}
		return 0
	}
	if errors.Is(err, errChanged) {
		*failing = outage{}
		return retryFetch
	}
	if n.Stopped() || time.Since(failing.since) < n.Config.TakeoverTimeout {
		return pause
	}
	id, holder := s.key.ClientID, n.NameOf(first.Holder.Node)
	switch {
	case m.removed(first.Holder.Node):
		if s.fill(backlog, backlog.Without(first.Holder), nil, false) == nil {
			n.Log.Warn("cluster: a part of a session's backlog is on a node that was removed; it is delivered if that node rejoins",
				"client_id", id, "node", holder, "messages", first.Messages)
		}
	case !failing.logged:
		failing.logged = true
		n.Log.Warn("cluster: cannot transfer the backlog of a session; its messages of QoS 1 and 2 wait",
			"client_id", id, "node", holder, "err", err)
	}
	return pause
}

// removed reports whether a node is no longer a member.
func (m *Migrator) removed(n membership.Node) bool {
	_, is := m.node.Directory.View().Member(n)
	return !is && n != m.node.Self && m.members.Peer(n) == nil
}
