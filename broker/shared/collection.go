package shared

import (
	"context"
	"errors"
	"iter"
	"strings"
	"time"
)

// Limits of a record, in bytes.
const (
	maxKey   = 1<<16 - 1
	maxValue = 16 << 20
)

// Errors of Collection.Update.
var (
	ErrNoQuorum       = errors.New("no quorum")
	ErrUnknownOutcome = errors.New("it is unknown whether the change was made")
	ErrTooLarge       = errors.New("a shared record needs a key of 1 to 65535 bytes and a value of at most 16 MB")
)

// Collection is a named, sorted map of records that is the same on all nodes. Keys and values are arbitrary bytes. The
// strings that it returns point into the stored record, so keeping them costs no memory. A record needs about 50 bytes
// in addition to its key and value. Safe for concurrent use.
type Collection struct {
	replica *Replica
	name    string
	tenant  string
}

// For returns the same collection with a separate queue of updates. Each queue runs one transaction at a time, and they
// commit in turns, so a tenant's slow or frequent updates do not hold up others that use different keys.
func (c *Collection) For(tenant string) *Collection { return &Collection{c.replica, c.name, tenant} }

func (c *Collection) turn() string { return c.name + "\x00" + c.tenant }

// View returns a snapshot, for several reads that must be consistent. It costs nothing.
func (c *Collection) View() View { return View{c.replica.current.Load().trees[c.name]} }

// Get returns the value of a key. It takes no lock.
func (c *Collection) Get(key string) (value string, ok bool) { return c.View().Get(key) }

// Scan returns the keys with a prefix and their values, in the order of the keys. It reads a snapshot.
func (c *Collection) Scan(prefix string) iter.Seq2[string, string] { return c.View().Scan(prefix) }

// Len returns the number of records.
func (c *Collection) Len() int { return c.View().Len() }

// View is an immutable snapshot of a collection. The zero value is empty.
type View struct{ tree tree }

// Get returns the value of a key.
func (v View) Get(key string) (value string, ok bool) {
	if v.tree == nil || len(key) > maxKey {
		return "", false
	}
	r, ok := btreeOf(v.tree).Get(probe(key))
	if !ok {
		return "", false
	}
	return r.value(), true
}

// From returns the keys from key on and their values, in the order of the keys.
func (v View) From(key string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		if v.tree != nil {
			btreeOf(v.tree).AscendGreaterOrEqual(probe(key[:min(len(key), maxKey)]), func(r record) bool {
				return r.key() < key || yield(r.key(), r.value())
			})
		}
	}
}

// Scan returns the keys with a prefix and their values, in the order of the keys.
func (v View) Scan(prefix string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for key, value := range v.From(prefix) {
			if !strings.HasPrefix(key, prefix) || !yield(key, value) {
				return
			}
		}
	}
}

// Len returns the number of records.
func (v View) Len() int {
	if v.tree == nil {
		return 0
	}
	return btreeOf(v.tree).Len()
}

// Receipt is the result of a change.
type Receipt struct {
	// Unreached has the sorted names of the members that have not confirmed the change. They receive it later.
	Unreached []string
}

// Note returns a sentence about the members that were not reached, or "".
func (r Receipt) Note() string {
	if len(r.Unreached) == 0 {
		return ""
	}
	return "not reached: " + strings.Join(r.Unreached, ", ") + "; a node receives the change when it is reachable again"
}

// Text returns the answer of a command, followed by a line with Note if there is one.
func (r Receipt) Text(answer string) string {
	if note := r.Note(); note != "" {
		return answer + "\n" + note
	}
	return answer
}

// Event reports a change of a collection.
type Event struct {
	// Initial is set in the first event, which has all existing records as additions.
	Initial bool
	// Changes has one element for each key that has changed, in the order of the keys. It is valid during the call of
	// the watcher.
	Changes iter.Seq[Change]
}

// KeepExpired is how long a record that has expired should be kept. The clock of this node may be ahead, and a deletion reaches all nodes.
const KeepExpired = 2 * time.Hour

// Change is the change of one key.
type Change struct {
	Key      string
	Old, New string
	Existed  bool // Old is valid
	Deleted  bool // New is not
}

func changes(edits []edit) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for _, e := range edits {
			c := Change{Key: e.record().key(), Existed: e.before != "", Deleted: e.after == ""}
			if c.Existed {
				c.Old = e.before.value()
			}
			if !c.Deleted {
				c.New = e.after.value()
			}
			if !yield(c) {
				return
			}
		}
	}
}

// Watch calls f after each change of the collection, by this node or another, until ctx ends. Reads already return the new
// values. Before Watch returns, it calls f with the existing records. The next change waits for f, so f should only
// update an index and start other work. It must not call Update or Watch.
func (c *Collection) Watch(ctx context.Context, f func(Event)) {
	r := c.replica
	defer r.lock()()
	r.watchers = append(r.watchers, &watcher{ctx, c.name, f})
	view := c.View()
	f(Event{Initial: true, Changes: func(yield func(Change) bool) {
		for key, value := range view.Scan("") {
			if !yield(Change{Key: key, New: value}) {
				return
			}
		}
	}})
}

// Defer is called by a watcher that leaves work to the background, without which a change has no effect. A node that was cut off gets no
// messages until done is called, or for a few seconds.
func (c *Collection) Defer() (done func()) {
	work := make(chan struct{})
	c.replica.deferred.Store(work, nil)
	return func() {
		c.replica.deferred.Delete(work)
		close(work)
	}
}
