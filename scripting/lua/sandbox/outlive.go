package sandbox

import (
	"cmp"
	"maps"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// Outlive prepares the State for functions that the current call has created, and that the host will call later. held
// returns all such functions that the host still has, each a *lua.LFunction.
//
// The argument tables of the current call stay valid, since the functions may refer to them. From now on Reset fails if
// the state and these functions together retain more than the memory limit of a call.
func (s *State) Outlive(L *lua.LState, held func() []any) {
	var arguments []lua.LValue
	for i := 0; i < s.lazyTables.used; i++ { // completing a table may add others
		s.Complete(L, s.lazyTables.list[i].table)
		arguments = append(arguments, s.lazyTables.list[i].table)
	}
	s.objects = objectPool{}
	s.outliving = held
	if !s.keeps {
		s.maxLive = s.account.limits.Memory
	}
	if s.retention == nil {
		s.retention = &retention{arguments: s.dataWalker().sizeUpTo(s.account.maxMemory(), arguments...), counted: s.dataWalker()}
		s.unmeasured += s.retention.arguments // they are not allocations
	}
}

// retention is what the functions that outlive one call keep alive.
type retention struct {
	arguments int64 // bytes
	counted   *walker
}

// Retained estimates the bytes that a function keeps alive after Outlive, beyond those of earlier functions of the call. Together they count
// for no more than the call's arguments and allocations, or than inherited: the estimate for the function that is being called.
func (s *State) Retained(fn *lua.LFunction, inherited int64) int64 {
	w := s.retention.counted
	before := w.size
	return max(0, w.sizeUpTo(max(inherited, s.retention.arguments+s.Allocated()), fn)-before)
}

// Shed saves a State whose Reset has failed because it retains too much, and reports whether it can be used again. groups has
// some of the functions of Outlive by their owner. Shed calls drop for the owners that retain the most, which must give up
// their functions. It drops none if all of them together retain too little.
func (s *State) Shed(groups map[string][]any, drop func(owner string)) (ok bool) {
	if !s.intact() || len(groups) == 0 {
		return false
	}
	w := walker{seen: map[lua.LValue]struct{}{}, strings: map[*byte]int{}}
	common := w.sizeUpTo(math.MaxInt64, append([]lua.LValue{s.L.G.Global, s.loaded}, s.roots...)...)
	sizes := map[string]int64{}
	for owner, functions := range groups {
		before := w.size
		for _, fn := range functions {
			w.add(fn.(*lua.LFunction))
		}
		sizes[owner] = w.sizeUpTo(math.MaxInt64) - before
	}
	excess := s.baseline - s.maxLive
	if w.size-common < excess {
		return false
	}
	for _, owner := range slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Compare(sizes[b], sizes[a]) }) {
		if excess > 0 {
			drop(owner)
			excess -= sizes[owner]
		}
	}
	s.measureKept()
	return s.baseline <= s.maxLive
}

// dataWalker returns a walker that leaves out code and global variables.
func (s *State) dataWalker() *walker {
	return &walker{seen: map[lua.LValue]struct{}{s.L.G.Global: {}}, strings: map[*byte]int{}}
}

// sizeUpTo visits further values until the walker's size has reached a limit, and returns that size.
func (w *walker) sizeUpTo(limit int64, values ...lua.LValue) int64 {
	w.add(values...)
	for len(w.todo) > 0 && w.size < limit {
		v := w.pop()
		if t, is := v.(*lua.LTable); is && int64(tableSize(t)) >= limit {
			w.size = limit
		} else {
			w.visit(v)
		}
	}
	w.size = min(w.size, limit)
	return w.size
}

// outlivingValues returns the functions of Outlive.
func (s *State) outlivingValues() (list []lua.LValue) {
	if s.outliving != nil {
		for _, fn := range s.outliving() {
			list = append(list, fn.(*lua.LFunction))
		}
	}
	return list
}
