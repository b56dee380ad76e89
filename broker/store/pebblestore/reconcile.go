package pebblestore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// reconciler restores the invariants of a store from which arbitrary records are missing. It deletes
// what cannot be decoded or refers to something that is gone, and counts references again.
type reconciler struct {
	files *files
	batch *pebble.Batch
	err   error // the first database error

	sessions map[uint64]mqtt.SessionKey // by number
	owners   map[string]bool            // prefixes of the keys of their subscriptions
	deleted  map[uint64]bool            // sessions whose entries only wait for reclaim
	refs     map[uint64]uint64          // reference counts of the readable shared messages
	lost     map[string]int             // number of records, by description
}

func newReconciler(s *files) *reconciler {
	return &reconciler{files: s, batch: s.db.NewBatch(), sessions: map[uint64]mqtt.SessionKey{}, owners: map[string]bool{},
		deleted: map[uint64]bool{}, refs: map[uint64]uint64{}, lost: map[string]int{}}
}

func (r *reconciler) set(key, value []byte) { r.added(r.batch.Set(key, value, nil)) }

func (r *reconciler) remove(key []byte) { r.added(r.batch.Delete(key, nil)) }

func (r *reconciler) added(err error) {
	r.err = cmp.Or(r.err, err)
	if r.batch.Len() > salvageBatch {
		r.flush()
	}
}

func (r *reconciler) flush() {
	if r.err == nil {
		r.err = r.batch.Commit(pebble.NoSync) // Close syncs it
	}
	r.batch = r.files.db.NewBatch()
}

// lose deletes a record and counts it for the report.
func (r *reconciler) lose(key []byte, what string) {
	r.lost[what]++
	r.remove(key)
}

// each calls f for the records of a tag, after all earlier changes.
func (r *reconciler) each(tag byte, f func(key, value []byte)) {
	r.flush()
	err := r.files.scan(r.files.db, []byte{tag}, func(key, value []byte) (bool, error) {
		f(key, value)
		return r.err == nil, nil
	})
	r.err = cmp.Or(r.err, err)
}

// reconcile repairs all records. inexact means that deletions may have been lost.
func (r *reconciler) reconcile(inexact bool) error {
	r.each(tagSession, r.session)
	r.each(tagSubscription, r.subscription)
	r.each(tagDeleted, func(key, _ []byte) {
		r.deleted[recordNumber(key)] = true
		r.remove(key)
	})
	r.each(tagMessage, func(key, value []byte) {
		if _, err := decodeBody(key, value); err == nil {
			r.refs[recordNumber(key)] = 0
		} else {
			r.remove(key)
		}
	})
	r.each(tagEntry, r.entry)
	r.inFlight(inexact)
	r.each(tagRetained, r.retainedMessage)
	r.each(tagCount, func(key, _ []byte) { r.remove(key) })
	var lastSession, lastMessage uint64
	for sid := range r.sessions {
		lastSession = max(lastSession, sid)
	}
	for mid, n := range r.refs {
		lastMessage = max(lastMessage, mid)
		if n == 0 {
			r.remove(appendID(nil, tagMessage, mid))
		} else {
			r.set(appendID(nil, tagCount, mid), appendCount(nil, n))
		}
	}
	r.set(keyIDs, binary.AppendUvarint(binary.AppendUvarint([]byte{codecVersion}, lastSession), lastMessage))
	r.flush()
	return r.err
}

// recordNumber returns the number that follows the tag of a key, 0 if the key is too short.
func recordNumber(key []byte) uint64 {
	d := view(key[1:])
	return d.uint64()
}

func (r *reconciler) session(key, value []byte) {
	s, err := decodeSession(key, value)
	if err != nil {
		r.lose(key, "unreadable records of sessions")
		return
	}
	d := view(value)
	r.sessions[d.sessionNumber()], r.owners[string(appendOwner(nil, key))] = s.Key, true
}

// splitOwner returns the prefix of a subscription's key that appendOwner wrote, and the session's name.
func splitOwner(key []byte) (owner []byte, name mqtt.SessionKey, err error) {
	_, w := binary.Uvarint(key[1:])
	start := 1 + max(w, 0)
	n := bytes.Index(key[start:], []byte{nameEscape, nameEnd})
	if n < 0 {
		return nil, name, errShort
	}
	plain := bytes.ReplaceAll(key[start:start+n], []byte{nameEscape, nameZero}, []byte{nameEscape})
	name, err = parseName(slices.Concat(key[:start], plain))
	return key[:start+n+2], name, err
}

func (r *reconciler) subscription(key, value []byte) {
	owner, name, err := splitOwner(key)
	if err == nil {
		_, err = decodeSubscription(key, key[len(owner):], value)
	}
	switch {
	case err != nil:
		r.lose(key, "unreadable subscriptions")
	case !r.owners[string(owner)]:
		r.lose(key, "subscriptions of "+describeSession(name)+", whose session no longer exists")
	}
}

// entry checks a queued message. It leaves other records of an existing session to inFlight.
func (r *reconciler) entry(key, value []byte) {
	at, err := parseRecordKey(key)
	if err != nil {
		r.lose(key, "unreadable queued messages")
		return
	}
	name, exists := r.sessions[at.sid]
	switch {
	case at.kind < kindInline && exists:
		return
	case at.kind < kindInline || !exists && r.deleted[at.sid]:
		r.remove(key)
		return
	case !exists:
		r.lose(key, "queued messages of sessions that no longer exist")
		return
	}
	d := view(value)
	d.delivery()
	var mid uint64
	if at.kind == kindShared {
		mid = d.reference()
	} else {
		d.messageInto(&mqtt.Message{}, false)
	}
	if d.end() != nil || at.kind == kindShared && !r.refer(mid) {
		r.lose(key, "queued messages of "+describeSession(name))
	}
}

// refer counts a reference to a shared message. It returns false if the message is gone.
func (r *reconciler) refer(mid uint64) bool {
	n, exists := r.refs[mid]
	if exists {
		r.refs[mid] = n + 1
	}
	return exists
}

// inFlight deletes packet identifiers that may be stale. A stale one could make the broker or the
// client take a new QoS 2 message for a duplicate and discard it. A missing one only causes a duplicate.
func (r *reconciler) inFlight(inexact bool) {
	var sid uint64
	used := map[uint16]recordKey{} // packet identifiers of session sid
	r.each(tagEntry, func(key, value []byte) {
		at, _ := parseRecordKey(key) // entry has deleted bad keys
		if at.kind == kindInbound && (inexact || at.number > math.MaxUint16) {
			r.remove(key)
		}
		if at.kind != kindState {
			return
		}
		id, _, err := decodeState(key, value)
		if err != nil || !r.tracked(at) {
			r.remove(key)
			return
		}
		if at.sid != sid {
			sid, used = at.sid, map[uint16]recordKey{}
		}
		if older, twice := used[id]; twice && id != 0 && inexact {
			r.remove(older.append(nil))
		}
		used[id] = at
	})
}

// tracked reports whether the entry that belongs to a kindState record exists and has delTracked set.
func (r *reconciler) tracked(at recordKey) bool {
	for _, at.kind = range []kind{kindInline, kindShared} {
		v, c, err := r.files.db.Get(at.append(nil))
		if err == nil {
			d := view(v)
			_, tracked := d.delivery()
			c.Close()
			return tracked
		}
		if !errors.Is(err, pebble.ErrNotFound) {
			r.err = cmp.Or(r.err, err)
		}
	}
	return false
}

func (r *reconciler) retainedMessage(key, value []byte) {
	d := view(value)
	if mid, _ := d.retained(); d.end() != nil || mid != 0 && !r.refer(mid) {
		r.lose(key, r.describeKey(key))
	}
}

// losses returns the sentences about the records that were deleted.
func (r *reconciler) losses() (list []string) {
	for _, what := range slices.Sorted(maps.Keys(r.lost)) {
		list = append(list, fmt.Sprintf("%s: %d", what, r.lost[what]))
	}
	return list
}

func describeSession(name mqtt.SessionKey) string {
	if store.IsSpool(name) {
		return fmt.Sprintf("the spool %q", name.ClientID[len(store.SpoolPrefix):])
	}
	if store.IsBacklog(name) {
		return fmt.Sprintf("the backlog %q of a migrated session", name.ClientID[len(store.BacklogPrefix):])
	}
	if name.Mountpoint == store.InternalMountpoint {
		return fmt.Sprintf("the handoff queue %q", name.ClientID)
	}
	return fmt.Sprintf("client %q", name.ClientID) + describeMountpoint(name)
}

func describeMountpoint(name mqtt.SessionKey) string {
	if name.Mountpoint == "" {
		return ""
	}
	return fmt.Sprintf(" in mountpoint %q", name.Mountpoint)
}

// describeKey names a record for an operator.
func (r *reconciler) describeKey(key []byte) string {
	name, nameErr := parseName(key)
	switch key[0] {
	case tagEntry:
		at, _ := parseRecordKey(key)
		name, exists := r.sessions[at.sid]
		switch {
		case !exists:
			return "the queue of a session that no longer exists"
		case at.kind < kindInline:
			return "the start of the queue of " + describeSession(name)
		}
		return fmt.Sprintf("message %d of %s", at.number, describeSession(name))
	case tagSubscription:
		if _, name, err := splitOwner(key); err == nil {
			return "the subscriptions of " + describeSession(name)
		}
	case tagMessage:
		return fmt.Sprintf("shared payload %d", recordNumber(key))
	case tagSession:
		if nameErr == nil {
			return "the session of " + describeSession(name)
		}
	case tagRetained:
		if nameErr == nil && name.Mountpoint != store.InternalMountpoint {
			return fmt.Sprintf("the retained message of %q", name.ClientID) + describeMountpoint(name)
		}
	}
	return "an internal record"
}

// maxNames is the number of clients that are named for one hole.
const maxNames = 20

// describeHole says what an unreadable part of a table may have held.
func (r *reconciler) describeHole(h keyRange) string {
	from, to := "the start of the store", "the end of the store"
	first, last := byte(0), byte(math.MaxUint8)
	if len(h.from) > 0 {
		from, first = r.describeKey(h.from), h.from[0]
	}
	if len(h.to) > 0 {
		to, last = r.describeKey(h.to), h.to[0]
	}
	var kinds []string
	for _, k := range []struct {
		tag  byte
		name string
	}{{tagEntry, "queued messages"}, {tagSubscription, "subscriptions"}, {tagMessage, "shared payloads"},
		{tagRetained, "retained messages"}, {tagSession, "sessions"}} {
		if first <= k.tag && k.tag <= last {
			kinds = append(kinds, k.name)
		}
	}
	if len(kinds) == 0 {
		return "internal records"
	}
	text := fmt.Sprintf("%s between %s and %s", strings.Join(kinds, ", "), from, to)
	if first != tagEntry || last != tagEntry {
		return text
	}
	// Queues are in the order in which their sessions began, which an operator cannot know.
	var names []string
	for sid, name := range r.sessions {
		if recordNumber(h.from) < sid && sid < recordNumber(h.to) {
			names = append(names, describeSession(name))
		}
	}
	slices.Sort(names)
	if len(names) > maxNames {
		names = append(names[:maxNames], fmt.Sprintf("%d more", len(names)-maxNames))
	}
	if len(names) > 0 {
		text += ", including those of " + strings.Join(names, ", ")
	}
	return text
}
