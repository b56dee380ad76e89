package sandbox

import lua "github.com/yuin/gopher-lua"

// Outlive prepares the State for functions that the current call has created, and that the host will call later. held
// returns all such functions that the host still has, each a *lua.LFunction.
//
// The argument tables of the current call stay valid, since the functions may refer to them. From now on Reset fails if
// the state and these functions together retain more than the memory limit of a call.
func (s *State) Outlive(L *lua.LState, held func() []any) {
	for i := 0; i < s.lazyTables.used; i++ { // completing a table may add others
		s.Complete(L, s.lazyTables.list[i].table)
	}
	s.objects = objectPool{}
	s.outliving = held
	if !s.keeps {
		s.maxLive = s.account.limits.Memory
	}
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
