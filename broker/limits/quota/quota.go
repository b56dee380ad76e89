package quota

import (
	"hash/maphash"
	"sync/atomic"
)

// factor is the multiple of the free amount up to which a holder may take more.
const factor = 9

// May reports whether a holder with the amount has may take more. The amount that it is about to take still
// counts as free.
func May(has, free int64) bool { return has < factor*free }

// Room returns how much more a holder with the amount has may take: as much as May permits one unit at a time.
func Room(has, free int64) int64 { return max(0, (factor*free-has+factor)/(factor+1)) }

// The counters form a count-min sketch: each holder has one counter in each row.
const (
	rows   = 2
	places = 1024
)

// Shares counts what each holder has, in memory that does not grow with their number. Safe for
// concurrent use; the zero value is ready.
//
// Holders share counters. A small holder is mistaken for a large one only if it shares both of its counters
// with large holders, which happens to about one in a million.
type Shares struct{ rows [rows][places]atomic.Int64 }

var seed = maphash.MakeSeed()

// at returns the holder's place in each row.
func at(holder string) [rows]uint64 {
	h := maphash.String(seed, holder)
	return [rows]uint64{h % places, h / places % places}
}

// Add adds n, which may be negative, to the amount of a holder and returns the new amount.
func (s *Shares) Add(holder string, n int64) int64 {
	p := at(holder)
	return min(s.rows[0][p[0]].Add(n), s.rows[1][p[1]].Add(n))
}

// Of returns the amount of a holder.
func (s *Shares) Of(holder string) int64 {
	p := at(holder)
	return min(s.rows[0][p[0]].Load(), s.rows[1][p[1]].Load())
}
