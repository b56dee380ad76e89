package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// endedBacklog is the backlog of a session that has ended. It stays in the store, under another name, until other members
// have its messages for share groups. The exported fields are its record.
//
// Spec: MQTT 5.0 §4.8.2.
type endedBacklog struct {
	Session mqtt.SessionKey
	Backlog session.Backlog
	Bytes   int64 // at most
	OfGroup bool  `json:",omitempty"` // it is a segment of groupBacklogs
	Length  int   `json:",omitempty"` // of such a segment; approximate after a restart

	name      string         // of the record
	payer     mqtt.Principal // zero after a restart
	awaited   *mqtt.Share    // the group that had no room for the next page; may be nil
	pause     time.Duration  // after the last page, see Registry.pace
	pageLimit int            // limits the next page to about what has last found room; 0 = no limit

	memory, disk *ledger.Hold
}

// endedBytes is about the memory of an endedBacklog with its goroutine.
const endedBytes = 16 << 10

func (x *endedBacklog) queue() mqtt.SessionKey {
	return mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: store.BacklogPrefix + x.name}
}

// trim adds the deletion of all messages up to the end of a page to b.
func (x *endedBacklog) trim(page []mqtt.Queued, b *store.Batch) {
	if len(page) > 0 {
		through := page[len(page)-1].Number
		x.Backlog.Advance(through)
		x.Bytes = x.bytesWithout(page)
		b.Add(store.Op{Kind: store.Trim, Key: x.queue(), Entry: store.Entry{Queued: mqtt.Queued{Number: through}}})
	}
}

// bytesWithout returns the size of the backlog without a page.
func (x *endedBacklog) bytesWithout(page []mqtt.Queued) int64 {
	return max(0, x.Bytes-int64(sizeOf(page)))
}

// keepEnded changes b, which deletes a session and passes on the first page of its backlog, so that it keeps the rest.
func (r *Registry) keepEnded(key mqtt.SessionKey, f *followUp, first []mqtt.Queued, b *store.Batch) *endedBacklog {
	x := &endedBacklog{Session: key, Backlog: f.unread, Bytes: f.unreadBytes, payer: f.payer}
	r.addEnded(x)
	b.Ops = slices.Insert(b.Ops, 0, store.Op{Kind: store.MoveQueue, Key: key, Session: &store.Session{Key: x.queue(), Expiry: store.Forever}})
	x.trim(first, b)
	x.save(b)
	return x
}

// addEnded names a new backlog, and keeps resumeEnded from taking it.
func (r *Registry) addEnded(x *endedBacklog) {
	x.name = fmt.Sprintf("%s%016x", store.EndedPrefix, rand.Uint64())
	r.ended.Store(x.name, struct{}{})
}

// save adds the record to b.
func (x *endedBacklog) save(b *store.Batch) {
	value, _ := json.Marshal(x) // cannot fail
	b.PinRecord(x.name, value)
	b.Admitted = true
}

// deleteEnded adds the deletion of a backlog and its record to b.
func (r *Registry) deleteEnded(x *endedBacklog, b *store.Batch) {
	b.Add(store.Op{Kind: store.DeleteSession, Key: x.queue()})
	b.DropRecord(x.name)
	b.Then(func(error) { r.ended.Delete(x.name) })
}

// resumeEnded passes on the backlogs that an earlier incarnation has left, in the background.
func (r *Registry) resumeEnded() {
	if r.isClosed() {
		return
	}
	if r.readEndedRecords() == nil {
		return
	}
	r.leavings.Add(1) // see EndedBacklogs
	go func() {
		defer r.leavings.Add(-1)
		for retry.SleepUnless(r.closed, rereadPause) && r.readEndedRecords() != nil {
		}
	}()
}

// rereadPause is the time before a failed read is repeated.
const rereadPause = time.Second

// errUnread marks the failure of a read, which is repeated.
var errUnread = errors.New("registry: the backlog cannot be read")

// readEndedRecords is one attempt of resumeEnded.
func (r *Registry) readEndedRecords() error {
	return r.Store.Records(store.EndedPrefix, func(name string, value []byte) bool {
		x := &endedBacklog{name: name}
		if json.Unmarshal(value, x) != nil {
			return true
		}
		if _, running := r.ended.LoadOrStore(name, struct{}{}); !running {
			r.Metrics.DeliveriesRestored.Inc(int64(x.Length))
			r.backlogs.messages.Add(int64(x.Length))
			go r.passOnCounted(x)
		}
		return true
	})
}

// chargeEnded charges the ledger for a backlog, unless that is done.
func (r *Registry) chargeEnded(x *endedBacklog) {
	if x.memory == nil {
		payer := ledger.Payer(x.Session.Mountpoint, x.payer)
		x.memory, x.disk = r.pools.sessions.Hold(payer), r.pools.queues.Hold(payer)
		x.memory.Charge(endedBytes)
		x.disk.Charge(x.Bytes)
	}
}

// passOnEnded drops or redistributes the messages of a backlog, and deletes it. It calls count with the length of each page. It
// returns false if the next incarnation has to continue instead. No page is in memory while it waits for a share group.
func (r *Registry) passOnEnded(x *endedBacklog, count func(messages int)) bool {
	c := r.Migrations().Former(x.Session, nil) // not the client itself: its next session may be a member
	r.chargeEnded(x)
	defer x.memory.Close()
	defer x.disk.Close()
	var polls retry.Backoff
	for !r.isClosed() {
		n, err := r.passEndedPage(c, x)
		count(n)
		switch {
		case err == errUnread:
			retry.SleepUnless(r.closed, rereadPause)
		case err != nil:
			return false
		case x.awaited != nil:
			retry.SleepUnless(r.closed, nextPoll(&polls))
		case n > 0:
			polls.Reset()
			retry.SleepUnless(r.closed, x.pause)
		default:
			var b store.Batch
			r.deleteEnded(x, &b)
			r.commit(&b, nil)
			return true
		}
	}
	return false
}

// reserveEndedPage waits until a mountpoint may pass on a page of messages that belong to no session.
func (r *Registry) reserveEndedPage(mountpoint string) (release func()) {
	ending := r.ending
	if a := r.Tenants.Of(mountpoint); a != nil {
		ending = a.Ending
	}
	ending.Lock()
	return ending.Unlock
}

// passEndedPage handles the next page for passOnEnded and returns how many messages have left, or sets x.awaited.
func (r *Registry) passEndedPage(c *Client, x *endedBacklog) (int, error) {
	full := func(share *mqtt.Share) bool {
		return !x.OfGroup && r.movesWait(x.Session.Mountpoint, *share) || r.groupIsFull(x.Session.Mountpoint, *share)
	}
	if x.awaited != nil && full(x.awaited) { // which may be slow, and must not hold up other groups
		return 0, r.Store.Refuses(false)
	}
	defer r.reserveEndedPage(x.Session.Mountpoint)()
	if r.isClosed() {
		return 0, context.Canceled
	}
	if err := r.Store.Refuses(false); err != nil {
		return 0, err
	}
	x.awaited = nil
	next := x.Backlog
	next.Messages = cmp.Or(x.pageLimit, next.Messages)
	page, err := r.firstPage(x.queue(), next)
	if err != nil {
		return 0, errUnread
	}
	if page == nil {
		return 0, nil
	}
	if x.OfGroup {
		page = ofFirstGroup(page)
	}
	var f followUp
	f.sort(page)
	checked := map[mqtt.Share]bool{}
	for _, it := range f.moved {
		share := it.Delivery.Share
		if !checked[*share] && full(share) {
			x.awaited = share
			return 0, nil
		}
		checked[*share] = true
	}
	for _, it := range f.dropped {
		r.Dropped(c.key, it.Message, mqtt.DropSessionEnded)
	}
	x.pause = r.pace(x.Session.Mountpoint, f.moved)
	return r.commitEndedPage(c, x, page, f.moved)
}

// commitEndedPage redistributes the shared messages of a page, and removes the page. The backlog of a group keeps the messages that
// find no room. That of a session moves them there, so that one group does not hold up the others for long.
func (r *Registry) commitEndedPage(c *Client, x *endedBacklog, page, shared []mqtt.Queued) (int, error) {
	n, postpone := len(page), r.Postpone
	if x.OfGroup {
		postpone = func(mqtt.Queued, mqtt.Principal, *store.Batch) bool { n--; return true }
	}
	why := mqtt.DropSessionEnded
	if x.OfGroup && r.Chain().FiltersDeliveries() && len(r.Members(x.Session.Mountpoint, *page[0].Delivery.Share)) > 0 {
		why = mqtt.DropNoPermission // nothing else keeps a message from all members
	}
	var b store.Batch
	x.disk.Release(x.disk.Size() - x.bytesWithout(page)) // first, so that the other members have the room
	flush := r.handOverOrDrop(time.Now(), c, postpone, shared, why, &b)
	x.trim(page[:n], &b)
	x.disk.Charge(x.Bytes - x.disk.Size())
	if x.OfGroup {
		x.pageLimit, x.Length = 2*n+1, max(0, x.Length-n)
	}
	if n == 0 {
		x.awaited = page[0].Delivery.Share
	} else if len(x.Backlog.Gone) == 0 && len(x.Backlog.Spilled) <= session.LoadPage { // else the record may be large
		x.save(&b) // for the charge after a restart
	}
	done := make(chan error, 1)
	r.commit(&b, func(err error) { done <- err })
	flush()
	return n, <-done
}

// groupIsFull reports whether the next page of a backlog should wait, because the connected members of a share group, or the
// handoff queues for their nodes, have no room. It may wait for other nodes.
func (r *Registry) groupIsFull(mountpoint string, group mqtt.Share) bool {
	connected, ready := r.allTakers(mountpoint, group, true)
	return connected && !ready
}

// EndedBacklogs returns the number of queues that have messages for share groups and belong to no persistent session.
func (r *Registry) EndedBacklogs() (n int) {
	for range r.ended.Range {
		n++
	}
	return n + int(r.leavings.Load())
}
