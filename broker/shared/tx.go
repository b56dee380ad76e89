package shared

import (
	"hash/maphash"
	"iter"
	"slices"
	"strings"
)

// Tx is a transaction. Its reads see its own writes. It is valid only during the function that Update calls.
type Tx struct {
	draft      *draft
	collection string
	err        error
	checks     []func() error

	keys   map[uint64]struct{} // hashes of those that were read or written
	ranges []func(key string) bool
	since  *successor // the first changes that were not compared with these
}

var keySeed = maphash.MakeSeed()

// Get returns the value of a key.
func (tx *Tx) Get(key string) (value string, ok bool) {
	tx.keys[maphash.String(keySeed, key)] = struct{}{}
	return View{tx.draft.trees[tx.collection]}.Get(key)
}

// Scan is like Collection.Scan. It reads a snapshot, so the loop may call Put and Delete.
func (tx *Tx) Scan(prefix string) iter.Seq2[string, string] {
	tx.ranges = append(tx.ranges, func(key string) bool { return strings.HasPrefix(key, prefix) })
	return View{btreeOf(tx.draft.tree(tx.collection)).Clone()}.Scan(prefix)
}

// From is like View.From. It reads a snapshot, as Scan does. A concurrent change of any later key repeats the
// transaction, so prefer Scan.
func (tx *Tx) From(first string) iter.Seq2[string, string] {
	tx.ranges = append(tx.ranges, func(key string) bool { return key >= first })
	return View{btreeOf(tx.draft.tree(tx.collection)).Clone()}.From(first)
}

// Put sets the value of a key. If either is too large, the transaction fails with ErrTooLarge.
func (tx *Tx) Put(key, value string) {
	if key == "" || len(key) > maxKey || len(value) > maxValue {
		tx.err = ErrTooLarge
	} else if old, ok := tx.Get(key); !ok || old != value {
		tx.draft.write(tx.collection, write{record: newRecord(key, value)})
	}
}

// Delete removes a key, if it exists.
func (tx *Tx) Delete(key string) {
	if _, ok := tx.Get(key); ok {
		tx.draft.write(tx.collection, write{probe(key), true})
	}
}

// Changes returns the writes so far, in order. A key may occur several times.
func (tx *Tx) Changes() iter.Seq[Change] { return changes(tx.draft.edits[tx.collection]) }

// Require adds a condition for the writes. check is called when the watchers have seen all earlier changes, and Update
// returns its error. All other changes wait for it.
func (tx *Tx) Require(check func() error) { tx.checks = append(tx.checks, check) }

// run calls f with a transaction on a snapshot, and returns its writes as a change without a position in the chain.
func (c *Collection) run(f func(*Tx) error) (*Tx, change, error) {
	base := c.replica.current.Load()
	tx := &Tx{draft: base.draft(), collection: c.name, keys: map[uint64]struct{}{}, since: base.successor}
	if err := f(tx); err != nil {
		return nil, change{}, err
	}
	edits := tx.draft.netEdits(c.name)
	made := change{collection: c.name, writes: make([]write, len(edits))}
	for i, e := range edits {
		made.writes[i] = (write{record: e.after})
		if e.after == "" {
			made.writes[i] = write{probe(e.before.key()), true}
		}
	}
	tx.draft = nil
	return tx, made, tx.err
}

// validate returns errConflict if the transaction could have another result in a later state, or the error of a check.
func (tx *Tx) validate(now *state) error {
	for ; tx.since != now.successor; tx.since = tx.since.next {
		for _, e := range tx.since.edits[tx.collection] {
			key := e.record().key()
			_, read := tx.keys[maphash.String(keySeed, key)]
			if read || slices.ContainsFunc(tx.ranges, func(has func(string) bool) bool { return has(key) }) {
				return errConflict
			}
		}
	}
	for _, check := range tx.checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}
