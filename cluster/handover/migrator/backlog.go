package migrator

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	mqttsession "github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

const (
	// pagesPerHolder is how many pages this node fetches from another one at a time, for all its sessions.
	pagesPerHolder = 4
	// retryFetch is the pause after a page could not be fetched, retryStore after it could not be stored.
	retryFetch = 100 * time.Millisecond
	retryStore = time.Second
)

// readBacklogs reads which sessions of this node have messages on other nodes.
func (t *Migrator) readBacklogs() error {
	return t.node.EachRecord(format.Segments, func(client string, value []byte) error {
		s := t.get(client)
		s.backlog = new(migration.Backlog)
		return wire.Unmarshal(value, s.backlog)
	})
}

// saveBacklog adds the record of a backlog to b. nil deletes it.
func (s *session) saveBacklog(x *migration.Backlog, b *store.Batch) {
	if x == nil {
		b.DropRecord(format.Segments + s.name)
	} else {
		b.PinRecord(format.Segments+s.name, wire.Marshal(x))
	}
}

// gapOf describes the segments that are due to the registry. It returns nil if there are none.
func gapOf(x *migration.Backlog) *mqttsession.Gap {
	if x == nil || len(x.Due) == 0 {
		return nil
	}
	g := &mqttsession.Gap{After: x.Due[0].After, UpTo: x.Due[0].UpTo, Last: x.Due[len(x.Due)-1].UpTo}
	for _, s := range x.Due {
		g.Messages, g.Bytes = g.Messages+s.Messages, g.Bytes+s.Bytes
	}
	return g
}

// openBacklog begins to fetch the backlog of a session that has arrived or was restored, if it has one.
func (w *worker) openBacklog() {
	s := w.session
	var x *migration.Backlog
	if s.locked(func() { x = s.backlog }); x == nil {
		return
	}
	w.attach()
	found := w.migrations.OpenGap(s.key, w.t.node.Limits(), func(uint64) (g *mqttsession.Gap) {
		s.locked(func() { g = gapOf(s.backlog) })
		return g
	})
	if !found {
		s.DropBacklog(&w.b)
		return
	}
	s.locked(s.startFetching)
}

// startFetching starts fetchBacklog, unless it runs. Called with the lock held.
func (s *session) startFetching() {
	if s.backlog.Reserved().Node == s.t.node.Self {
		s.warnIfPinned()
	}
	if !s.fetching {
		s.fetching = true
		s.t.node.Go(s.fetchBacklog)
	}
}

// DropBacklog implements registry.Transit. The backlog of a session that is only prepared belongs to the old owner.
func (s *session) DropBacklog(b *store.Batch) {
	var x *migration.Backlog
	s.locked(func() {
		if s.backlog != nil && !s.state.Prepared {
			x, s.backlog = s.backlog, nil
			s.push(step{do: func(*worker) {}}) // the session may be at rest after it
		}
	})
	if x == nil {
		return
	}
	s.saveBacklog(nil, b)
	for _, first := range x.Holders() {
		s.release(first.Holder, first.From, true, b)
	}
}

// abandonBacklog has the holders forward the backlog of a session that is replaced.
func (w *worker) abandonBacklog() {
	s := w.session
	var x *migration.Backlog
	if s.locked(func() { x, s.backlog = s.backlog, nil }); x == nil {
		return
	}
	release := func(b *store.Batch) {
		s.saveBacklog(nil, b)
		for _, first := range x.Holders() {
			s.release(first.Holder, first.From, false, b)
		}
	}
	if err := w.migrations.FillGap(s.key, nil, nil, release, func() {}); errors.Is(err, registry.ErrNoGap) {
		release(&w.b)
		_ = w.commit()
	} else {
		w.report(err)
	}
}

// release tells a holder, after the commit of b, that its entries up to a number are not needed any more, and that no
// others will be fetched. ended says that the session has ended.
func (s *session) release(holder migration.Former, upTo uint64, ended bool, b *store.Batch) {
	x := &migration.Message{Type: migration.Fetched, Client: s.name, ID: holder.ID, Number: upTo, Ended: ended}
	if holder.Node == s.t.node.Self {
		s.t.fetched(x, b)
	} else {
		s.t.log(holder.Node, x, b)
	}
}

// fetchBacklog fetches the backlog page by page, until it is complete or the session has gone.
func (s *session) fetchBacklog() {
	t := s.t
	var failing outage
	for pause := time.Duration(0); pause == 0 && !t.node.Stopped() || t.node.Sleep(t.node.Context, pause); {
		var x *migration.Backlog
		var waits bool
		s.locked(func() {
			// Until the old owner has decided, it has no remainder, and would answer with an empty page.
			x, waits = s.backlog, s.state.Prepared || s.state.Wanted || s.state.Left
			s.fetching = x != nil
			waits = waits || s.state.Reserved && x != nil && x.Due[0].Holder == x.Reserved()
		})
		switch {
		case x == nil:
			return
		case waits:
			pause = min(pause+pause/2+time.Millisecond, retryFetch)
		default:
			pause = s.fetchPage(x, &failing)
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
// store and the backlog in agreement. If the backlog is frozen or no longer x, change returns errChanged.
func (s *session) change(x *migration.Backlog, f func(w *worker) error) error {
	done := make(chan error, 1)
	do := func(w *worker) {
		err, valid := w.commit(), false
		if s.locked(func() { valid = s.backlog == x && !s.frozen() }); !valid {
			err = errChanged
		} else if err == nil {
			err = f(w)
		}
		done <- err
	}
	s.locked(func() {
		if s.backlog == x {
			s.push(step{do: do})
		} else {
			done <- errChanged
		}
	})
	select {
	case err := <-done:
		return err
	case <-s.t.node.Context.Done():
		return errChanged
	}
}

// fill stores entries of the first segment of x, together with the backlog that follows. If they are the last ones of
// their holder, the same commit releases it.
func (s *session) fill(x, next *migration.Backlog, entries []store.Entry, last bool) error {
	return s.change(x, func(w *worker) error {
		joined := false
		err := w.migrations.FillGap(s.key, entries, gapOf(next), func(b *store.Batch) {
			if s.saveBacklog(next, b); last {
				s.release(x.Due[0].Holder, x.Due[0].To, false, b)
			}
		}, func() {
			joined = true
			s.locked(func() {
				if s.backlog == x {
					s.backlog = next
				}
			})
		})
		switch {
		case errors.Is(err, registry.ErrNoGap): // the session has ended
			s.DropBacklog(&w.b)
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
	flush := w.migrations.PassOnShared(time.Now(), w.session.key, shared, &w.b)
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
func (s *session) fetchPage(x *migration.Backlog, failing *outage) time.Duration {
	t, first := s.t, x.Due[0]
	n := t.node
	if failing.holder != first.Holder {
		*failing = outage{holder: first.Holder, since: time.Now()}
	}
	leave := t.awaitTurn(t.fetching, s.source(first.Holder.Node), pagesPerHolder)
	entries, through, err := t.requestPage(s.name, &first)
	pause := retryFetch
	if err == nil {
		bytes := 0
		for i := range entries {
			entries[i].Number = first.After + 1 + uint64(i)
			bytes += entries[i].Message.Size()
		}
		next, done := x.Advance(through, len(entries), bytes)
		pause = retryStore
		if first.Holder.Node != n.Self {
			err = n.Registry.Migrations().MayStore(s.key, bytes)
		}
		if err == nil {
			err = s.fill(x, next, entries, done)
		}
	}
	if leave(); err == nil {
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
	case t.removed(first.Holder.Node):
		if s.fill(x, x.Without(first.Holder), nil, false) == nil {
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
func (t *Migrator) removed(n membership.Node) bool {
	_, is := t.node.Directory.View().Member(n)
	return !is && n != t.node.Self && t.members.Peer(n) == nil
}

// awaitTurn waits until fewer than limit transfers of a kind run from a node. The caller calls leave when it has stored the data.
func (t *Migrator) awaitTurn(all map[source]chan struct{}, holder source, limit int) (leave func()) {
	t.mu.Lock()
	turns := all[holder]
	if turns == nil {
		turns = make(chan struct{}, limit)
		all[holder] = turns
	}
	t.mu.Unlock()
	turns <- struct{}{}
	return func() { <-turns }
}

// requestPage returns the first entries of a segment, and the holder's number up to which they are complete.
func (t *Migrator) requestPage(client string, s *migration.Segment) (entries []store.Entry, through uint64, err error) {
	if s.Holder.Node != t.node.Self && !t.members.Linked(s.Holder.Node) {
		return nil, 0, call.ErrNoLink
	}
	var p backlogPage
	request := wire.Marshal(backlogRequest{Client: client, ID: s.Holder.ID, After: s.From, UpTo: s.To})
	err = t.calls.Call(t.node.Context, s.Holder.Node, call.Backlog, request, func(part []byte) error {
		return wire.Unmarshal(part, &p)
	})
	if err != nil {
		return nil, 0, err
	}
	if p.Through <= s.From || p.Through > s.To || uint64(len(p.Entries)) > s.UpTo-s.After {
		return nil, 0, errors.New("the node has answered with another part of the backlog")
	}
	entries = make([]store.Entry, len(p.Entries))
	for i, data := range p.Entries {
		r := format.Read(data)
		entries[i] = r.Entry()
		if err := r.End(); err != nil {
			return nil, 0, err
		}
	}
	return entries, p.Through, nil
}
