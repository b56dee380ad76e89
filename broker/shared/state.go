package shared

import (
	"maps"
	"slices"

	"github.com/google/btree"
)

type tree = btree.BTreeG[record]

const (
	treeDegree = 32
	// journalBytes limits the memory of the journal. editCost is what an edit needs beside its record.
	journalBytes = 16 << 20
	editCost     = 64
)

// state is the content of a replica at one moment. It is immutable once readers can see it.
type state struct {
	trees  map[string]*tree // by collection
	seen   vector
	sum    uint64 // of the checksums of all records
	bytes  int64  // of all records
	member string // the identity under which this replica has last synchronized with a quorum

	// journal has the latest changes in the order in which they were applied. It has all changes that seen includes and
	// floor does not.
	journal     []change
	journalSize int
	floor       vector
}

// change is what one transaction has written.
type change struct {
	id         changeID
	collection string
	writes     []write
}

// write puts a record, or deletes the one with the same key and creation.
type write struct {
	record  record
	deleted bool
}

func (c *change) size() int {
	n := editCost
	for _, w := range c.writes {
		n += editCost + len(w.record)
	}
	return n
}

// edit is the effect of a write on this replica. "" is no record.
type edit struct{ before, after record }

func newState() *state { return &state{trees: map[string]*tree{}, seen: vector{}, floor: vector{}} }

func (s *state) get(collection, key string) (r record) {
	if t := s.trees[collection]; t != nil && len(key) <= maxKey {
		r, _ = t.Get(probe(key))
	}
	return r
}

// nextStamp returns the stamp of a new change, which is later than all that the replica has seen.
func (s *state) nextStamp(now uint64) uint64 {
	for _, stamp := range s.seen {
		now = max(now, stamp+1)
	}
	return now
}

// draft is the successor of a state while it is built. Only one draft of a replica exists at a time.
type draft struct {
	state
	base  *state
	edits map[string][]edit // by collection
}

func (s *state) draft() *draft {
	d := &draft{state: *s, base: s, edits: map[string][]edit{}}
	d.trees, d.seen, d.floor = maps.Clone(s.trees), maps.Clone(s.seen), maps.Clone(s.floor)
	return d
}

// tree returns the tree of a collection for writing. It shares its nodes with that of the base until they change.
func (d *draft) tree(collection string) *tree {
	switch t := d.trees[collection]; t {
	case nil:
		d.trees[collection] = btree.NewG(treeDegree, less)
	case d.base.trees[collection]:
		d.trees[collection] = t.Clone()
	}
	return d.trees[collection]
}

// store puts or deletes a record regardless of conflicts, and returns the one that its key had.
func (d *draft) store(collection string, w write) (before record) {
	if w.deleted {
		before, _ = d.tree(collection).Delete(w.record)
	} else {
		before, _ = d.tree(collection).ReplaceOrInsert(w.record)
		d.sum, d.bytes = d.sum+w.record.checksum(), d.bytes+int64(len(w.record))
	}
	if before != "" {
		d.sum, d.bytes = d.sum-before.checksum(), d.bytes-int64(len(before))
	}
	return before
}

// write is like store, and notes the edit for the file and the watchers.
func (d *draft) write(collection string, w write) {
	e := edit{before: d.store(collection, w)}
	if !w.deleted {
		e.after = w.record
	}
	d.edits[collection] = append(d.edits[collection], e)
}

// apply applies a change of another writer, unless the replica has it. It must have all changes that the writer had.
func (d *draft) apply(c change) {
	if d.seen.has(c.id) {
		return
	}
	for _, w := range c.writes {
		mine := d.get(c.collection, w.record.key())
		same := mine != "" && mine.created() == w.record.created()
		switch {
		case w.deleted && !same:
		case !same && d.seen.has(w.record.created()): // it was deleted here
		case w.deleted || mine == "" || w.record.wins(mine):
			d.write(c.collection, w)
		}
	}
	d.log(c)
}

// log adds a change to the version vector and the journal.
func (d *draft) log(c change) {
	d.seen[c.id.writer] = c.id.stamp
	d.journal, d.journalSize = append(d.journal, c), d.journalSize+c.size()
	if d.journalSize <= journalBytes {
		return
	}
	for d.journalSize > journalBytes/2 {
		old := &d.journal[0]
		d.floor[old.id.writer] = max(d.floor[old.id.writer], old.id.stamp)
		d.journal, d.journalSize = d.journal[1:], d.journalSize-old.size()
	}
	d.journal = slices.Clone(d.journal) // frees the others
}

// merge merges all records of another replica, which has the version vector seen. Each list is sorted.
func (d *draft) merge(records map[string][]record, seen vector) {
	for collection := range records {
		d.tree(collection)
	}
	for _, collection := range slices.Collect(maps.Keys(d.trees)) {
		theirs := records[collection]
		var writes []write
		resolve := func(mine, other record) {
			switch r := d.survivor(mine, other, seen); r {
			case mine:
			case "":
				writes = append(writes, write{mine, true})
			default:
				writes = append(writes, write{record: r})
			}
		}
		d.trees[collection].Ascend(func(mine record) bool {
			for ; len(theirs) > 0 && less(theirs[0], mine); theirs = theirs[1:] {
				resolve("", theirs[0])
			}
			var other record
			if len(theirs) > 0 && !less(mine, theirs[0]) {
				other, theirs = theirs[0], theirs[1:]
			}
			resolve(mine, other)
			return true
		})
		for _, r := range theirs {
			resolve("", r)
		}
		for _, w := range writes {
			d.write(collection, w)
		}
	}
	for w, stamp := range seen {
		if stamp > d.seen[w] {
			d.seen[w], d.floor[w] = stamp, stamp
		}
	}
}

// survivor returns the record that a key has after a merge with a replica that has the version vector seen.
func (d *draft) survivor(mine, other record, seen vector) record {
	if mine == "" || other == "" || mine.created() != other.created() {
		if mine != "" && seen.has(mine.created()) {
			mine = ""
		}
		if other != "" && d.seen.has(other.created()) {
			other = ""
		}
	}
	if mine == "" || other != "" && other.wins(mine) {
		return other
	}
	return mine
}

// clear deletes all records and the history.
func (d *draft) clear() {
	for collection, t := range d.base.trees {
		t.Ascend(func(r record) bool {
			d.write(collection, write{r, true})
			return true
		})
	}
	d.seen, d.floor, d.journal, d.journalSize = vector{}, vector{}, nil, 0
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

// foreign reports whether a replica that joins a cluster has a history of its own, which must not be merged into that
// of the cluster: it has changed records as a standalone broker, or comes from another cluster.
func foreign(joining, cluster vector) bool {
	written := func(v vector) bool {
		for w := range v {
			if w.kind() != adoptedWriter {
				return true
			}
		}
		return false
	}
	related := false
	for w, stamp := range joining {
		if w.kind() == standaloneWriter && stamp > cluster[w] {
			return written(cluster)
		}
		related = related || w.kind() != adoptedWriter && cluster[w] > 0
	}
	return !related && written(joining) && written(cluster)
}
