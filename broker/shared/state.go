package shared

import (
	"maps"
	"slices"

	"github.com/google/btree"
)

// tree is a *btree.BTreeG, which importers would compile again if they could reach its type.
type tree any

func btreeOf(t tree) *btree.BTreeG[record] { return t.(*btree.BTreeG[record]) }

const (
	treeDegree = 32
	// journalBytes limits the memory of the journal. editCost is what an edit needs beside its record.
	journalBytes = 16 << 20
	editCost     = 64
)

// state is the content of a replica at one moment. It is immutable once readers can see it.
type state struct {
	trees   map[string]tree // by collection
	version version
	sum     uint64 // of the checksums of all records
	bytes   int64  // of all records
	member  string // the identity under which this replica has joined its cluster

	staged      []change // they follow version, and one of them may be committed
	journal     []change // the latest committed ones, up to version
	journalSize int
	successor   *successor
}

// successor leads from a state to the next one. It is filled in before that becomes visible.
type successor struct {
	edits map[string][]edit
	next  *successor
}

// change is what one transaction has written.
type change struct {
	link
	collection string
	writes     []write
}

// link is the place of a change in the chain.
type link struct {
	Parent, Version version
	Fence           uint64 // of the head that its writer expects
}

// write puts a record, or deletes the one with the same key.
type write struct {
	record  record
	deleted bool
}

func (c *change) size() int {
	n := 2 * editCost
	for _, w := range c.writes {
		n += editCost + len(w.record)
	}
	return n
}

// edit is the effect of a write on this replica. "" is no record.
type edit struct{ before, after record }

func newState() *state { return &state{trees: map[string]tree{}, successor: new(successor)} }

// get returns the record with the key of another one.
func (s *state) get(collection string, other record) (r record) {
	if t := s.trees[collection]; t != nil {
		r, _ = btreeOf(t).Get(other)
	}
	return r
}

// all yields the records with their collections.
func (s *state) all(yield func(collection string, r record) bool) {
	more := true
	for collection, t := range s.trees {
		btreeOf(t).Ascend(func(r record) bool {
			more = more && yield(collection, r)
			return more
		})
	}
}

// find returns a staged change.
func (s *state) find(v version) (change, bool) {
	if i := slices.IndexFunc(s.staged, func(c change) bool { return c.Version == v }); i >= 0 {
		return s.staged[i], true
	}
	return change{}, false
}

// since returns the changes after a version, or none if the journal does not have it.
func (s *state) since(v version) []change {
	for i, c := range slices.Backward(s.journal) {
		if c.Parent == v {
			return s.journal[i:]
		}
	}
	return nil
}

// draft is a changed copy of a state. Only that of Replica.modify may stage and commit.
type draft struct {
	state
	base     *state
	edits    map[string][]edit // by collection
	log      []func(*encoder)  // what to append to the file
	replaced bool              // the file has to be rewritten
}

func (s *state) draft() *draft {
	d := &draft{state: *s, base: s, edits: map[string][]edit{}}
	d.trees = maps.Clone(s.trees)
	return d
}

// tree returns the tree of a collection for writing. It shares its nodes with that of the base until they change.
func (d *draft) tree(collection string) tree {
	switch t := d.trees[collection]; t {
	case nil:
		d.trees[collection] = btree.NewG(treeDegree, less)
	case d.base.trees[collection]:
		private := *btreeOf(t) // Clone writes to its receiver, which other drafts read
		d.trees[collection] = private.Clone()
	}
	return d.trees[collection]
}

// store puts or deletes a record, and returns the one that its key had.
func (d *draft) store(collection string, w write) (before record) {
	if w.deleted {
		before, _ = btreeOf(d.tree(collection)).Delete(w.record)
	} else {
		before, _ = btreeOf(d.tree(collection)).ReplaceOrInsert(w.record)
		d.sum, d.bytes = d.sum+w.record.checksum(), d.bytes+int64(len(w.record))
	}
	if before != "" {
		d.sum, d.bytes = d.sum-before.checksum(), d.bytes-int64(len(before))
	}
	return before
}

// write is like store, and notes the edit for the watchers.
func (d *draft) write(collection string, w write) {
	e := edit{before: d.store(collection, w)}
	if !w.deleted {
		e.after = w.record
	}
	if e.before != e.after {
		d.edits[collection] = append(d.edits[collection], e)
	}
}

// stage keeps a change until it is committed or aborted, and reports whether it follows the present version.
func (d *draft) stage(c change) bool {
	if _, has := d.find(c.Version); !has && c.Parent == d.version {
		d.staged = append(slices.DeleteFunc(slices.Clone(d.staged), func(old change) bool { return old.Fence < c.Fence }), c)
		d.log = append(d.log, func(e *encoder) { e.change(c) })
	}
	return c.Parent == d.version
}

// commit applies the staged change with a version, if there is one.
func (d *draft) commit(v version) {
	c, ok := d.find(v)
	if !ok {
		return
	}
	d.edits[c.collection] = slices.Grow(d.edits[c.collection], len(c.writes))
	for _, w := range c.writes {
		d.write(c.collection, w)
	}
	d.version, d.staged = v, nil
	d.log = append(d.log, func(e *encoder) { e.entry(tagCommit, fixed(v)) })
	d.journal, d.journalSize = append(d.journal, c), d.journalSize+c.size()
	if d.journalSize <= journalBytes {
		return
	}
	for d.journalSize > journalBytes/2 {
		d.journal, d.journalSize = d.journal[1:], d.journalSize-d.journal[0].size()
	}
	d.journal = append([]change(nil), d.journal...) // frees the others
}

// replace takes over the records and the version of another state. It must be the first change of the draft.
func (d *draft) replace(other *state) {
	for collection, r := range d.base.all {
		if other.get(collection, r) == "" {
			d.edits[collection] = append(d.edits[collection], edit{before: r})
		}
	}
	for collection, r := range other.all {
		if before := d.base.get(collection, r); before != r {
			d.edits[collection] = append(d.edits[collection], edit{before, r})
		}
	}
	d.state, d.replaced = *other, true
}

// netEdits returns the edits of a collection with one for each key, so that watchers see no intermediate values.
func (d *draft) netEdits(collection string) []edit {
	edits := d.edits[collection]
	byKey := func(a, b edit) int { return compareKeys(a.record(), b.record()) }
	if !slices.IsSortedFunc(edits, byKey) {
		slices.SortStableFunc(edits, byKey)
	}
	net := edits[:0]
	for _, e := range edits {
		if n := len(net); n > 0 && byKey(net[n-1], e) == 0 {
			e.before, net = net[n-1].before, net[:n-1]
		}
		if e.before != e.after {
			net = append(net, e)
		}
	}
	return net
}

// record returns one of the records of the edit, for its key.
func (e edit) record() record {
	if e.after != "" {
		return e.after
	}
	return e.before
}
