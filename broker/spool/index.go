package spool

import (
	"math"
	"strings"

	"github.com/google/btree"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// searchSpans bounds the memory and the number of reads for a search in one mountpoint.
const searchSpans = 1 << 16

// index has the numbers of the committed entries of one mountpoint in a Schedule, so that a search need not read those of all others.
// It is a *btree.BTreeG, which importers would compile again if they could reach its type.
type index any

// indexEntryBytes is about the memory of an entry in an index.
const indexEntryBytes = 20

// checkIndex returns an error if a tenant has no memory for another entry in its index.
func (s *Schedule) checkIndex(mountpoint string) error {
	if isTenant := s.set.ledger.IsTenant; isTenant == nil || !isTenant(mountpoint) {
		return nil
	}
	return s.memory.Check(ledger.Mountpoint(mountpoint), indexEntryBytes)
}

// btreeOf returns the tree of an index, or nil for nil.
func btreeOf(x index) *btree.BTreeG[uint64] {
	tree, _ := x.(*btree.BTreeG[uint64])
	return tree
}

// toggleLocked adds an entry to the index of its mountpoint, or removes it if it is there. So the order of the two calls for an entry does not
// matter: one may be removed before the start has counted it. The default mountpoint has no index.
func (s *Schedule) toggleLocked(mountpoint string, number uint64) {
	if mountpoint == "" {
		return
	}
	x := btreeOf(s.indexes[mountpoint])
	if x == nil {
		if s.indexes == nil {
			s.indexes = map[string]index{}
		}
		x = btree.NewOrderedG[uint64](32)
		s.indexes[strings.Clone(mountpoint)] = x
	}
	if _, was := x.Delete(number); !was {
		x.ReplaceOrInsert(number)
		s.memory.Charge(ledger.Mountpoint(mountpoint), indexEntryBytes)
		return
	}
	s.memory.Release(ledger.Mountpoint(mountpoint), indexEntryBytes)
	if x.Len() == 0 {
		delete(s.indexes, mountpoint)
	}
}

// firstOfNext returns the mountpoint with an index that follows another one in alphabetical order, and the spans of its first page. After the last
// one, and while the indexes are incomplete, it returns "" and nil.
func (s *Schedule) firstOfNext(previous string) (next string, first []span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for mountpoint := range s.indexes {
		if s.loaded && mountpoint > previous && (next == "" || mountpoint < next) {
			next = mountpoint
		}
	}
	if next == "" {
		return "", nil
	}
	return next, spansIn(btreeOf(s.indexes[next]), 1, pageEntries, s.low)
}

// spansIn returns ascending ranges above low for the first entries of an index. Each has at least perSpan of them, and with 1 no others.
func spansIn(x *btree.BTreeG[uint64], perSpan, entries int, low uint64) (list []span) {
	i := 0
	x.Ascend(func(number uint64) bool {
		if n := len(list); n > 0 && (i%perSpan > 0 || list[n-1].through == number-1) {
			list[n-1].through = number
		} else {
			list = append(list, span{max(number-1, low), number})
		}
		i++
		return i < entries
	})
	return list
}

// spansOf returns ascending ranges that include all entries of a mountpoint, or with "" of all mountpoints. Up to searchSpans
// entries, they include no others.
func (s *Schedule) spansOf(mountpoint string) []span {
	s.mu.Lock()
	x, all, low := btreeOf(s.indexes[mountpoint]), mountpoint == "" || !s.loaded, s.low
	if x != nil && !all {
		x = x.Clone()
	}
	s.mu.Unlock()
	if all {
		return []span{{low, math.MaxUint64}}
	} else if x == nil {
		return nil
	}
	return spansIn(x, (x.Len()+searchSpans-1)/searchSpans, x.Len(), low)
}
