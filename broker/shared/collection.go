package shared

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"strings"
)

// Limits of a record, in bytes.
const (
	maxKey   = 1<<16 - 1
	maxValue = 16 << 20
)

// Errors of Collection.Update.
var (
	ErrNoQuorum = errors.New("no quorum")
	ErrTooLarge = errors.New("a shared record needs a key of 1 to 65535 bytes and a value of at most 16 MB")
)

// Collection is a named, sorted map of records that is the same on all nodes. Keys and values are arbitrary bytes. The
// strings that it returns point into the stored record, so keeping them costs no memory. A record needs about 70 bytes
// in addition to its key and value. Safe for concurrent use.
type Collection struct {
	replica *Replica
	name    string
}

// View returns a snapshot, for several reads that must be consistent. It costs nothing.
func (c *Collection) View() View { return View{c.replica.current.Load().trees[c.name]} }

// Get returns the value of a key. It takes no lock.
func (c *Collection) Get(key string) (value string, ok bool) { return c.View().Get(key) }

// Scan returns the keys with a prefix and their values, in the order of the keys. It reads a snapshot.
func (c *Collection) Scan(prefix string) iter.Seq2[string, string] { return c.View().Scan(prefix) }

// Len returns the number of records.
func (c *Collection) Len() int { return c.View().Len() }

// View is an immutable snapshot of a collection. The zero value is empty.
type View struct{ tree *tree }

// Get returns the value of a key.
func (v View) Get(key string) (value string, ok bool) {
	if v.tree == nil || len(key) > maxKey {
		return "", false
	}
	r, ok := v.tree.Get(probe(key))
	if !ok {
		return "", false
	}
	return r.value(), true
}

// From returns the keys from key on and their values, in the order of the keys.
func (v View) From(key string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		if v.tree != nil {
			v.tree.AscendGreaterOrEqual(probe(key[:min(len(key), maxKey)]), func(r record) bool {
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
	return v.tree.Len()
}

// Tx is a transaction. Its reads see its own writes. It is valid only during the function that Update calls.
type Tx struct {
	draft      *draft
	collection string
	id         changeID
	err        error
}

// Get returns the value of a key.
func (tx *Tx) Get(key string) (value string, ok bool) {
	return View{tx.draft.trees[tx.collection]}.Get(key)
}

// Scan is like Collection.Scan. It reads a snapshot, so the loop may call Put and Delete.
func (tx *Tx) Scan(prefix string) iter.Seq2[string, string] {
	return View{tx.draft.tree(tx.collection).Clone()}.Scan(prefix)
}

// From is like View.From. It reads a snapshot, as Scan does.
func (tx *Tx) From(key string) iter.Seq2[string, string] {
	return View{tx.draft.tree(tx.collection).Clone()}.From(key)
}

// Put sets the value of a key. If either is too large, the transaction fails with ErrTooLarge.
func (tx *Tx) Put(key, value string) {
	if key == "" || len(key) > maxKey || len(value) > maxValue {
		tx.err = ErrTooLarge
		return
	}
	created := tx.id
	if old := tx.draft.get(tx.collection, key); old != "" && old.value() == value {
		return
	}
	if old := tx.draft.base.get(tx.collection, key); old != "" {
		created = old.created()
	}
	tx.draft.write(tx.collection, write{record: newRecord(key, created, tx.id.stamp, value)})
}

// Delete removes a key, if it exists.
func (tx *Tx) Delete(key string) {
	if old := tx.draft.get(tx.collection, key); old != "" {
		tx.draft.write(tx.collection, write{old, true})
	}
}

// Changes returns the writes so far, in order. A key may occur several times.
func (tx *Tx) Changes() iter.Seq[Change] { return changes(tx.draft.edits[tx.collection]) }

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

// Update calls f once and commits its writes atomically, whatever their number. If f returns an error, nothing changes
// and Update returns that error. The updates of a node run one at a time, so slow work belongs before Update. f sees all
// changes that the reachable nodes had when Update was called.
//
// Update returns when the change is on the disk and the watchers have run, on this node and on all reachable ones. In a
// cluster it fails with an error that wraps ErrNoQuorum unless most members answer, and so also during Plugin.Start. It
// must not be called from a watcher.
//
// If two nodes change a key at the same moment, the later Put wins. But a Delete always wins over a Put that updates the
// deleted record.
func (c *Collection) Update(ctx context.Context, f func(tx *Tx) error) (Receipt, error) {
	r, cluster := c.replica, c.replica.cluster.Load()
	var reached []string
	err := ctx.Err()
	if err == nil && cluster != nil {
		reached, err = cluster.prepare(ctx)
	} else if err == nil && r.Clustered() {
		err = errNotJoined
	}
	if err != nil {
		return Receipt{}, fmt.Errorf("%w; nothing was changed", err)
	}
	size := 0
	err = r.modify(func(d *draft) error {
		tx := &Tx{draft: d, collection: c.name, id: r.nextID(d)}
		if err := f(tx); err != nil {
			return err
		} else if tx.err != nil {
			return tx.err
		}
		edits := d.netEdits(c.name)
		if d.edits[c.name] = edits; len(edits) == 0 {
			clear(d.edits)
			return nil
		}
		made := change{id: tx.id, collection: c.name, writes: make([]write, len(edits))}
		for i, e := range edits {
			made.writes[i] = write{e.record(), e.after == ""}
		}
		if cluster == nil {
			d.member = "" // if it was a member, it has to join again
		}
		size = made.size()
		d.log(made)
		return nil
	})
	if err != nil || cluster == nil {
		return Receipt{}, err
	}
	return cluster.announce(ctx, reached, size), nil
}

// Adoption is a record from outside the shared records, such as a file of an earlier version.
type Adoption struct {
	Key, Value string
	// Version distinguishes adoptions of one key. Each takes effect once in the life of a cluster.
	Version string
	// Deleted makes the adoption delete the record that an adoption of the same Key and Version creates.
	Deleted bool
}

// Adopt adds records that several nodes may each find on their own disk. Unlike Update it needs no other node. It does
// not replace a record that was put, and does not revive one that was adopted and then deleted on any node.
func (c *Collection) Adopt(list []Adoption) error {
	return c.replica.modify(func(d *draft) error {
		for _, a := range list {
			if a.Key == "" || len(a.Key) > maxKey || len(a.Value) > maxValue {
				return ErrTooLarge
			}
			sum := sha256.Sum256(fmt.Appendf(nil, "%q%q%q", c.name, a.Key, a.Version))
			created := changeID{writer(binary.BigEndian.Uint64(sum[:]))&^kindMask | adoptedWriter, 1}
			id := created
			if a.Deleted {
				id.stamp++
			}
			d.apply(change{id, c.name, []write{{newRecord(a.Key, created, created.stamp, a.Value), a.Deleted}}})
		}
		return nil
	})
}

// Event reports a change of a collection.
type Event struct {
	// Initial is set in the first event, which has all existing records as additions.
	Initial bool
	// Changes has one element for each key that has changed, in the order of the keys. It is valid during the call of
	// the watcher.
	Changes iter.Seq[Change]
}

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
	r.mu.Lock()
	defer r.mu.Unlock()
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
