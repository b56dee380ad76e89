package sandbox

import lua "github.com/yuin/gopher-lua"

// Outlive prepares the State for a function that the current call has created, and that the host will call later. held
// returns all such functions that the host still has, each a *lua.LFunction.
//
// The argument tables of the current call stay valid, since the functions may refer to them. From now on Reset fails if
// the state and these functions together retain more than the memory limit of a call.
//
// retained estimates the bytes that fn keeps alive: what it refers to, but at most the arguments and allocations of the call, plus
// inherited, which is that estimate for the function that is being called.
func (s *State) Outlive(L *lua.LState, fn *lua.LFunction, inherited int64, held func() []any) (retained int64) {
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
	size := s.sizeOf(L, s.account.maxMemory(), arguments...)
	retained = s.sizeOf(L, inherited+size+s.Allocated(), fn)
	s.unmeasured += min(size, retained) // arguments are not allocations
	return retained
}

// sizeOf returns the memory that values refer to, without code and global variables, or limit if that is less.
func (s *State) sizeOf(L *lua.LState, limit int64, values ...lua.LValue) int64 {
	w := walker{seen: map[lua.LValue]struct{}{s.L.G.Global: {}}, strings: map[*byte]int{}}
	w.add(values...)
	for len(w.todo) > 0 && w.size < limit {
		v := w.pop()
		if t, is := v.(*lua.LTable); is && int64(tableSize(t)) >= limit {
			w.size = limit
		} else {
			w.visit(v)
		}
	}
	s.Spend(L, int(w.values/4))
	return min(w.size, limit)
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
