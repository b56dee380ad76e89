package users

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/shared"
)

// maxInlineWork is what a mountpoint's part of one change may cost in the watcher, in bytes of records to decode and
// compile. That is less than a millisecond.
const maxInlineWork = 32 << 10

// follower makes a snapshot for each change of the records. All tenants wait for the watcher of the records, so a
// tenant's large roles are compiled in the background. Until then its mountpoint lags: it keeps its users and roles as
// they were, and its later changes wait too. Safe for concurrent use.
type follower struct {
	view  func() shared.View
	spawn func(func())
	// announce is shared.Collection.Defer, for each backlog.
	announce func() (done func())
	// activate is called with each snapshot and the changes that take effect with it, one call at a time.
	activate func(before, after *snapshot, e shared.Event)

	mu      sync.Mutex // not held while the background work is done
	last    *snapshot
	waiting map[string]*backlog // by mountpoint; without those that are being compiled
}

// backlog has changes of one mountpoint that have not taken effect.
type backlog struct {
	changes map[string]shared.Change // by key
	view    shared.View              // after them
	done    chan struct{}            // closed when they have
	applied func()                   // the result of announce
}

// lag is the state of a mountpoint that has a backlog.
type lag struct {
	view shared.View     // of its active users and roles
	done <-chan struct{} // of its latest backlog
}

func newFollower(view func() shared.View, spawn func(func()), announce func() (done func()),
	activate func(before, after *snapshot, e shared.Event)) *follower {
	return &follower{view: view, spawn: spawn, announce: announce, activate: activate, last: new(snapshot), waiting: map[string]*backlog{}}
}

// changed is the watcher of the records. Nothing is activated in the background after ctx has ended.
func (f *follower) changed(ctx context.Context, e shared.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	view, all, lagging := f.view(), e.Changes, map[string]lag{}
	maps.Copy(lagging, f.last.lagging)
	if !e.Initial {
		for mountpoint, work := range f.work(all) {
			if _, lags := lagging[mountpoint]; !lags && work > maxInlineWork && limited(mountpoint) {
				lagging[mountpoint] = lag{view: f.last.view}
				f.spawn(func() { f.catchUp(ctx, mountpoint) })
			}
		}
	}
	if len(lagging) > 0 {
		var now []shared.Change
		for c := range all {
			_, mountpoint, _ := parseKey(c.Key)
			if l, lags := lagging[mountpoint]; lags {
				lagging[mountpoint] = lag{l.view, f.postpone(mountpoint, view, c)}
			} else {
				now = append(now, c)
			}
		}
		e.Changes = slices.Values(now)
	}
	f.advance(view, e, f.last.changedRealms(e.Changes), lagging)
}

// work estimates the cost of snapshot.changedRealms for each mountpoint.
func (f *follower) work(changes iter.Seq[shared.Change]) map[string]int {
	work := map[string]int{}
	for c := range changes {
		if k, mountpoint, _ := parseKey(c.Key); k.inRealm() {
			if r := f.last.realm(mountpoint); work[mountpoint] == 0 {
				work[mountpoint] = 4 * (len(r.roles) + len(r.groups)) // to clone it
			}
			work[mountpoint] += len(c.Key) + len(c.New)
		}
	}
	return work
}

// postpone adds a change to the backlog of its mountpoint.
func (f *follower) postpone(mountpoint string, view shared.View, c shared.Change) (done <-chan struct{}) {
	b := f.waiting[mountpoint]
	if b == nil {
		b = &backlog{changes: map[string]shared.Change{}, done: make(chan struct{}), applied: f.announce()}
		f.waiting[mountpoint] = b
	}
	if earlier, ok := b.changes[c.Key]; ok {
		c.Old, c.Existed = earlier.Old, earlier.Existed
	}
	b.view, b.changes[c.Key] = view, c
	if c.Deleted && !c.Existed {
		delete(b.changes, c.Key)
	}
	return b.done
}

// catchUp applies the backlogs of a mountpoint until it has none.
func (f *follower) catchUp(ctx context.Context, mountpoint string) {
	for more := true; more; {
		f.mu.Lock()
		b, base := f.waiting[mountpoint], f.last
		delete(f.waiting, mountpoint)
		f.mu.Unlock()

		e := shared.Event{Changes: maps.Values(b.changes)}
		realms := base.changedRealms(e.Changes)

		f.mu.Lock()
		lagging := maps.Clone(f.last.lagging)
		if more = f.waiting[mountpoint] != nil; more {
			lagging[mountpoint] = lag{b.view, f.waiting[mountpoint].done}
		} else {
			delete(lagging, mountpoint)
		}
		if ctx.Err() == nil {
			f.advance(f.last.view, e, realms, lagging)
		}
		f.mu.Unlock()
		close(b.done)
		b.applied()
	}
}

// advance activates the next snapshot. The caller holds f.mu.
func (f *follower) advance(view shared.View, e shared.Event, realms map[string]*realm, lagging map[string]lag) {
	before := f.last
	f.last = before.next(view, e.Changes, realms)
	f.last.lagging = lagging
	f.activate(before, f.last, e)
}

// awaitChanges returns when the changes of a mountpoint that this node has stored have taken effect, or ctx has ended.
func (p *plugin) awaitChanges(ctx context.Context, mountpoint string) {
	if l, lags := p.current.Load().lagging[mountpoint]; lags {
		select {
		case <-l.done:
		case <-ctx.Done():
		}
	}
}
