package spool

import (
	"maps"
	"math"
	"slices"
	"strings"
)

// maxBuckets bounds the memory of a mountpoint's index, and the number of reads for a search.
const maxBuckets = 2048

// index counts the committed entries of one mountpoint in a Schedule by ranges of their numbers, so that a search need not read those of all others.
// The ranges are single numbers at first, and grow when there are too many.
type index struct {
	shift   uint
	buckets map[uint64]int64 // by number >> shift; negative while a removed entry has yet to be counted
}

// indexLocked adds an entry to the index of its mountpoint, or with -1 removes it. The default mountpoint has none.
func (s *Schedule) indexLocked(mountpoint string, number uint64, sign int64) {
	if mountpoint == "" {
		return
	}
	x := s.indexes[mountpoint]
	if x == nil {
		if s.indexes == nil {
			s.indexes = map[string]*index{}
		}
		x = &index{buckets: map[uint64]int64{}}
		s.indexes[strings.Clone(mountpoint)] = x
	}
	x.add(number>>x.shift, sign)
	for len(x.buckets) > maxBuckets {
		fine := x.buckets
		x.shift, x.buckets = x.shift+2, map[uint64]int64{}
		for bucket, n := range fine {
			x.add(bucket>>2, n)
		}
	}
	if len(x.buckets) == 0 && s.loaded {
		delete(s.indexes, mountpoint)
	}
}

func (x *index) add(bucket uint64, n int64) {
	x.buckets[bucket] += n
	if x.buckets[bucket] == 0 {
		delete(x.buckets, bucket)
	}
}

// spansOf returns ascending ranges that include all entries of a mountpoint, or with "" of all mountpoints.
func (s *Schedule) spansOf(mountpoint string) (list []span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if mountpoint == "" || !s.loaded {
		return []span{{s.low, math.MaxUint64}}
	}
	x := s.indexes[mountpoint]
	if x == nil {
		return nil
	}
	for _, bucket := range slices.Sorted(maps.Keys(x.buckets)) {
		next := span{max(bucket<<x.shift, 1) - 1, (bucket+1)<<x.shift - 1}
		if n := len(list); n > 0 && list[n-1].through == next.after {
			list[n-1].through = next.through
		} else {
			list = append(list, span{max(next.after, s.low), next.through})
		}
	}
	return list
}
