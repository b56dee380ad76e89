package spool

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

const (
	// releasePage is the number of messages that are published in one commit.
	releasePage = 256
	// maxSpans bounds the memory of a Lane. Beyond it the lane steps over the entries of others.
	maxSpans = 4096
	// retryAfter is the pause after entries could not be read or published.
	retryAfter = 250 * time.Millisecond
	// maxBlocked is the number of users whose entries a Lane steps over. A further one holds it up.
	maxBlocked = 1024
)

// Verdict says what a Lane does with an entry that is due.
type Verdict struct {
	// Stop leaves the entry and all later ones to the next Release.
	Stop bool
	// Blocked, unless nil, is why the entry has to wait. The later ones of its user wait too, and others pass them.
	Blocked error
}

// Lane has the due entries of one mountpoint in a Schedule. It is used by one goroutine.
type Lane struct {
	Mountpoint string

	schedule *Schedule
	// spans include the numbers of all those entries that Dispatch has found. They are sorted by their beginning, and may
	// overlap. Guarded by the schedule's lock.
	spans []span
	// early is set if the last Release has met an entry that is not due, for example after a change of the clock, or too many blocked users.
	early bool

	blocked []*blockedUser // oldest first
	retried bool           // the last Release was for one of them
}

// blockedUser has entries that those of other users pass.
type blockedUser struct {
	user    mqtt.Principal // see userOf
	numbers span           // includes its entries that the lane has stepped over
	cause   error
	retryAt time.Time
}

// userOf returns whose order an entry keeps. Anonymous clients count as one user, since their addresses change.
func userOf(e *Entry) (p mqtt.Principal) {
	if e.Message.Owner.Username() != "" {
		p = e.Message.Owner
	}
	return p
}

// Blocked returns why entries wait while those of other users pass them, or nil.
func (l *Lane) Blocked() error {
	if len(l.blocked) == 0 {
		return nil
	}
	return l.blocked[0].cause
}

// nextRetry returns the blocked user that has waited longest, or nil if none is due.
func (l *Lane) nextRetry(now time.Time) (next *blockedUser) {
	for _, u := range l.blocked {
		if !u.retryAt.After(now) && (next == nil || u.retryAt.Before(next.retryAt)) {
			next = u
		}
	}
	return next
}

// span has the numbers above after and up to through.
type span struct{ after, through uint64 }

func (l *Lane) addLocked(x span) {
	i, _ := slices.BinarySearchFunc(l.spans, x.after+1, func(s span, n uint64) int { return cmp.Compare(s.after, n) })
	if i > 0 && (l.spans[i-1].through >= x.after || len(l.spans) >= maxSpans) {
		l.spans[i-1].through = max(l.spans[i-1].through, x.through)
	} else {
		l.spans = slices.Insert(l.spans, i, x)
	}
}

// Release removes the first entries of the lane, or in turn those of a blocked user, as far as judge accepts them. If there are any, it calls
// publish, which must submit b with the effects of their messages and wait for the result. So a message is published in the commit that
// removes it. After an error of publish or of the store, the entries are kept.
func (l *Lane) Release(now time.Time, judge func(Entry) Verdict, publish func(due []Entry, b *store.Batch) error) error {
	s := l.schedule
	defer s.lockMountpoint(l.Mountpoint)()
	u := l.nextRetry(now)
	s.mu.Lock()
	l.retried = u != nil && (!l.retried || len(l.spans) == 0)
	var spans []span
	if !l.retried {
		spans = l.spans[:min(len(l.spans), releasePage)]
		l.spans = l.spans[len(spans):]
	}
	s.mu.Unlock()
	if l.retried {
		return l.retry(now, u, judge, publish)
	}
	blocked := len(l.blocked)
	done, err := l.release(now, spans, func(e Entry) choice { return l.choose(now, e, judge) }, publish)
	if err != nil { // these users may have earlier entries in the page
		l.blocked = l.blocked[:blocked]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range slices.Backward(spans) {
		if x.through > done {
			l.addLocked(span{max(x.after, done), x.through})
		}
	}
	return err
}

// choice is what read does with a due entry of the lane's mountpoint.
type choice uint8

const (
	take choice = iota
	stepOver
	endPage
)

// choose takes an entry, or leaves it to its blocked user.
func (l *Lane) choose(now time.Time, e Entry, judge func(Entry) Verdict) choice {
	user := userOf(&e)
	if i := slices.IndexFunc(l.blocked, func(u *blockedUser) bool { return u.user == user }); i >= 0 {
		x := &l.blocked[i].numbers
		x.after, x.through = min(x.after, e.Number-1), max(x.through, e.Number)
		return stepOver
	}
	switch v := judge(e); {
	case v.Stop:
		return endPage
	case v.Blocked == nil:
		return take
	case len(l.blocked) == maxBlocked:
		l.early = true
		return endPage
	default:
		l.blocked = append(l.blocked, &blockedUser{user, span{e.Number - 1, e.Number}, v.Blocked, now.Add(retryAfter)})
		return stepOver
	}
}

// retry is Release for a blocked user.
func (l *Lane) retry(now time.Time, u *blockedUser, judge func(Entry) Verdict, publish func([]Entry, *store.Batch) error) error {
	u.retryAt = now
	done, err := l.release(now, []span{u.numbers}, func(e Entry) choice {
		if userOf(&e) != u.user {
			return stepOver
		}
		began, v := time.Now(), judge(e)
		if v.Blocked != nil { // all users together get a tenth of the time at most
			u.cause, u.retryAt = v.Blocked, now.Add(max(retryAfter, time.Duration(10*len(l.blocked))*time.Since(began)))
		}
		if v.Stop || v.Blocked != nil {
			return endPage
		}
		return take
	}, publish)
	u.numbers.after = max(u.numbers.after, done)
	if done >= u.numbers.through {
		l.blocked = slices.DeleteFunc(l.blocked, func(o *blockedUser) bool { return o == u })
	}
	return err
}

// release publishes a page of the entries in some spans, and returns the number up to which it has dealt with all of them.
func (l *Lane) release(now time.Time, spans []span, choose func(Entry) choice, publish func([]Entry, *store.Batch) error) (done uint64, err error) {
	list, done, err := l.read(now, spans, choose)
	if err == nil && len(list) > 0 {
		var b store.Batch
		l.schedule.removeInto(list, &b)
		err = publish(list, &b)
	}
	if err != nil {
		return 0, err
	}
	return done, nil
}

// read returns a page of the lane's entries in some spans, and the number up to which it has taken or stepped over all of them.
func (l *Lane) read(now time.Time, spans []span, choose func(Entry) choice) (list []Entry, done uint64, err error) {
	room, scanned, full := pageBytes, 0, false
	l.early = false
	for _, x := range spans {
		err = l.schedule.scan(max(done, x.after), func(e Entry) bool {
			if e.Number > x.through {
				return false
			}
			own := e.Message.Mountpoint == l.Mountpoint
			l.early = own && e.Due.After(now)
			full = l.early || len(list) == releasePage || room <= 0 || scanned == pageEntries
			if own && !full {
				c := choose(e)
				if c == take {
					list = append(list, e)
				}
				full, room = c == endPage, room-e.Message.Size()
			}
			if full {
				return false
			}
			done, scanned = e.Number, scanned+1
			return e.Number < x.through
		})
		if err != nil || full {
			break
		}
		done = max(done, x.through)
	}
	return list, done, err
}

// dispatcher is a call of Dispatch.
type dispatcher struct {
	schedule *Schedule
	release  func(*Lane) error
	failed   func(mountpoint string, err error)
	searched uint64           // entries up to this number were given to their lanes
	overtook time.Time        // the last call of overtakeLocked
	lanes    map[string]*Lane // those with a goroutine; guarded by the schedule's lock
	running  sync.WaitGroup
	common   chan struct{} // held during release for a mountpoint that is not a tenant
}

// Dispatch calls release again and again for each mountpoint that has due entries, until ctx ends. release must call
// Lane.Release or return an error. Tenants are served concurrently, and other mountpoints take turns. failed gets the first
// of each series of errors, including those of the store; the work is tried again. A schedule has one such call at a time.
func (s *Schedule) Dispatch(ctx context.Context, release func(*Lane) error, failed func(mountpoint string, err error)) {
	d := &dispatcher{schedule: s, release: release, failed: failed, lanes: map[string]*Lane{}, common: make(chan struct{}, 1)}
	defer d.running.Wait()
	for failing := false; ctx.Err() == nil; {
		next, changed, err := d.search(ctx)
		overdue := false
		if err == nil {
			overdue, err = s.noteOverdue()
		}
		var due <-chan time.Time
		switch {
		case err != nil:
			due, changed = time.After(retryAfter), nil
			if !failing {
				failed("", err)
			}
		case !next.IsZero():
			due = time.After(min(time.Until(next), time.Second)) // timers do not follow changes of the clock
		case overdue:
			due = time.After(time.Second)
		}
		failing = err != nil
		select {
		case <-changed:
		case <-due:
		case <-ctx.Done():
		}
	}
}

// noteOverdue updates Stats.Oldest, and reports whether the first entry is due.
func (s *Schedule) noteOverdue() (bool, error) {
	first, err := s.head(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Oldest = (time.Time{})
	if len(first) > 0 && !first[0].Due.After(time.Now()) {
		s.stats.Oldest = first[0].Due
	}
	return !s.stats.Oldest.IsZero(), err
}

// search gives a page of due entries to their lanes. next is the due time of the entry that follows, zero if there is none.
// changed is closed when an entry is added before that one.
func (d *dispatcher) search(ctx context.Context) (next time.Time, changed <-chan struct{}, err error) {
	s, now := d.schedule, time.Now()
	s.mu.Lock()
	d.searched = max(s.low, min(d.searched, s.unseen))
	s.unseen, s.waitsFor, changed = math.MaxUint64, math.MaxUint64, s.changedLocked()
	s.mu.Unlock()
	type series struct {
		mountpoint string
		numbers    span
	}
	var found []series
	last, following, count := d.searched, uint64(math.MaxUint64), 0
	if err := s.scan(last, func(e Entry) bool {
		count++
		if count > pageEntries || e.Due.After(now) {
			next, following = e.Due, e.Number
			return false
		}
		if n := len(found); n == 0 || found[n-1].mountpoint != e.Message.Mountpoint {
			found = append(found, series{strings.Clone(e.Message.Mountpoint), span{after: last}})
		}
		found[len(found)-1].numbers.through, last = e.Number, e.Number
		return true
	}); err != nil {
		return next, changed, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d.searched, s.waitsFor = following-1, following
	for _, x := range found {
		d.laneLocked(ctx, x.mountpoint).addLocked(x.numbers)
	}
	if count > pageEntries && s.loaded && now.Sub(d.overtook).Abs() >= retryAfter {
		d.overtook = now
		d.overtakeLocked(ctx, now)
	}
	return next, changed, nil
}

// fewEntries is the size of an index up to which its entries overtake the search.
const fewEntries = 2048

// overtakeLocked gives the due entries of small indexes to their lanes. So few messages of one mountpoint do not wait until search has read a
// million of another.
func (d *dispatcher) overtakeLocked(ctx context.Context, now time.Time) {
	for mountpoint, numbers := range d.schedule.indexes {
		x := btreeOf(numbers)
		if x.Len() > fewEntries {
			continue
		}
		x.AscendRange(min(d.searched, d.schedule.unseen)+1, uint64(now.Unix()+1)<<32, func(number uint64) bool {
			d.laneLocked(ctx, mountpoint).addLocked(span{number - 1, number})
			return true
		})
	}
}

// laneLocked returns the lane of a mountpoint, and starts it if there is none.
func (d *dispatcher) laneLocked(ctx context.Context, mountpoint string) *Lane {
	l := d.lanes[mountpoint]
	if l == nil {
		l = &Lane{Mountpoint: mountpoint, schedule: d.schedule}
		d.lanes[mountpoint] = l
		d.running.Go(func() { d.serve(ctx, l) })
	}
	return l
}

// serve releases the entries of a lane until it has none, or ctx ends.
func (d *dispatcher) serve(ctx context.Context, l *Lane) {
	for failing := false; ctx.Err() == nil && !d.retire(l); {
		err := d.releaseInTurn(l)
		problem := cmp.Or(err, l.Blocked())
		if problem != nil && !failing && ctx.Err() == nil {
			d.failed(l.Mountpoint, problem)
		}
		failing = problem != nil
		if err != nil || l.idle() {
			select {
			case <-time.After(retryAfter):
			case <-ctx.Done():
			}
		}
	}
}

// idle reports whether the lane has entries, but none that Release should try now.
func (l *Lane) idle() bool {
	l.schedule.mu.Lock()
	defer l.schedule.mu.Unlock()
	return (l.early || len(l.spans) == 0 && len(l.blocked) > 0) && (l.retried && l.early || l.nextRetry(time.Now()) == nil)
}

func (d *dispatcher) releaseInTurn(l *Lane) error {
	if isTenant := d.schedule.set.ledger.IsTenant; isTenant == nil || !isTenant(l.Mountpoint) {
		d.common <- struct{}{}
		defer func() { <-d.common }()
	}
	return d.release(l)
}

// retire removes a lane if it is empty, and reports whether it was.
func (d *dispatcher) retire(l *Lane) bool {
	s := d.schedule
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(l.spans)+len(l.blocked) > 0 {
		return false
	}
	delete(d.lanes, l.Mountpoint)
	s.notifyLocked() // for noteOverdue
	return true
}
