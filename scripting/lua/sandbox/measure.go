package sandbox

import (
	"maps"
	"strings"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// walker visits all values that a State can reach, and adds up their memory. Its functions may be nil.
type walker struct {
	tables func(*lua.LTable) // called before the table is measured
	boxes  func(*lua.LTable) // tables of boxed variables

	size    int64 // bytes
	values  int64
	seen    map[lua.LValue]struct{}
	strings map[*byte]int                   // length of long strings by address
	protos  map[*lua.FunctionProto]struct{} // nil = code does not count
	todo    []lua.LValue
}

// longString is the length from which a string counts once, however many values refer to it.
const longString = 32

// walk visits everything that the script or the host can still use.
func (s *State) walk(w *walker) {
	w.seen, w.strings, w.protos = map[lua.LValue]struct{}{}, map[*byte]int{}, map[*lua.FunctionProto]struct{}{}
	for p := range s.programs { // the States share their code
		for _, proto := range p.functions {
			w.protos[proto] = struct{}{}
		}
	}
	w.add(s.L.G.Global, s.loaded, s.libraries, s.preload, s.L)
	for th := s.L.G.CurrentThread; th != nil; th = th.Parent {
		w.add(th)
	}
	w.add(s.roots...)
	w.add(s.outlivingValues()...)
	w.add(s.typeMetas[:]...)
	for _, l := range s.lazyTables.list[:s.lazyTables.used] {
		w.add(l.table)
	}
	s.journal.addTo(w)
	for len(w.todo) > 0 {
		w.visit(w.pop())
	}
	maps.DeleteFunc(s.views, func(meta, _ *lua.LTable) bool {
		_, used := w.seen[meta]
		return !used
	})
}

func (w *walker) pop() lua.LValue {
	v := w.todo[len(w.todo)-1]
	w.todo = w.todo[:len(w.todo)-1]
	return v
}

func (w *walker) add(values ...lua.LValue) {
	w.values += int64(len(values))
	for _, v := range values {
		switch x := v.(type) {
		case lua.LString:
			w.addString(string(x))
		case *lua.LTable, *lua.LFunction, *lua.LState, *lua.LUserData:
			if _, seen := w.seen[v]; !seen {
				w.seen[v] = struct{}{}
				w.todo = append(w.todo, v)
			}
		}
	}
}

func (w *walker) addString(v string) {
	if len(v) < longString {
		w.size += int64(len(v)) + costString/2
		return
	}
	if counted := w.strings[unsafe.StringData(v)]; len(v) > counted {
		w.strings[unsafe.StringData(v)] = len(v)
		w.size += int64(len(v)-counted) + costString
	}
}

func (w *walker) visit(v lua.LValue) {
	switch x := v.(type) {
	case *lua.LTable:
		if w.tables != nil && x.Metatable != lua.LValue(viewMark) {
			w.tables(x)
		}
		r := raw(x)
		w.size += int64(tableSize(x))
		w.add(x.Metatable)
		w.add(r.array...)
		w.add(r.keys...)
		for _, v := range r.strdict {
			w.add(v)
		}
		for _, v := range r.dict {
			w.add(v)
		}
	case *lua.LFunction:
		w.function(x)
	case *lua.LState:
		th := threadOf(x)
		w.size += max(costThread, int64(len(th.reg.array))*costSlot)
		w.add(th.reg.array[:th.reg.top]...)
		for f := th.currentFrame; f != nil; f = f.Parent {
			w.add(f.Fn)
		}
	case *lua.LUserData:
		weight, _ := x.Value.(Weight)
		w.size += costTable + int64(weight)
		w.add(x.Metatable)
	}
}

// Weight is the Value of a userdata that stands for so many bytes of Go memory, such as those that a Go function refers to.
type Weight int

func (w *walker) function(fn *lua.LFunction) {
	w.size += costClosure + int64(len(fn.Upvalues))*costSlot
	if fn.Env != nil {
		w.add(fn.Env)
	}
	if !fn.IsG && w.protos != nil {
		w.proto(fn.Proto)
	}
	for i, u := range fn.Upvalues {
		if u == nil {
			continue
		}
		if t, ok := u.Value().(*lua.LTable); ok && w.boxes != nil && !fn.IsG && strings.HasPrefix(fn.Proto.DbgUpvalues[i], boxPrefix) {
			w.boxes(t)
		}
		w.add(u.Value())
	}
}

func (w *walker) proto(p *lua.FunctionProto) {
	if _, seen := w.protos[p]; seen {
		return
	}
	w.protos[p] = struct{}{}
	w.size += costProto + int64(len(p.Code))*costInstruction
	w.add(p.Constants...)
	for _, l := range p.DbgLocals {
		w.addString(l.Name)
	}
	for _, inner := range p.FunctionPrototypes {
		w.proto(inner)
	}
}

// tableSize returns the memory of a table without its keys and values.
func tableSize(t *lua.LTable) int {
	r := raw(t)
	return TableCost(len(r.array), len(r.keys)) + max(0, cap(r.array)*costSlot-len(r.array)*costItem)
}

// held returns the memory that the current call has added to the State and can still reach, and the
// effort of finding out in instructions.
func (s *State) held() (bytes, steps int64) {
	s.journal.deduplicate()
	s.objects = objectPool{} // it must not hold what the script has discarded
	var w walker
	s.walk(&w)
	return max(0, w.size-s.baseline), w.values / 4
}

// Size returns the memory of the State in bytes when it was last measured, which Freeze and Keep do.
func (s *State) Size() int64 { return s.baseline }

// holding calls f, which may run Lua code, while a library holds n bytes that are not in a Lua value.
func (s *State) holding(n int, f func()) {
	a := s.account
	a.pinned += int64(n)
	defer func() { a.pinned, a.fresh = a.pinned-int64(n), max(a.fresh, int64(n)) }()
	f()
}

// measureInterval is the number of bytes that calls must allocate before the kept data are measured again.
const measureInterval = 1 << 20

// Keep ends the loading. Changes of calls are kept. Reset fails if the kept data exceed maxLive
// bytes, 0 = no limit. roots are passed to Root, except nil.
func (s *State) Keep(maxLive int64, roots ...*lua.LFunction) {
	s.keeps, s.maxLive = true, maxLive
	s.provenance.endLoad()
	for _, fn := range roots {
		if fn != nil {
			s.Root(fn)
		}
	}
	s.measureKept()
}

// withinLiveLimit reports whether the kept data are below the limit of Keep. It measures them only after
// enough allocations.
func (s *State) withinLiveLimit() bool {
	if s.maxLive == 0 {
		return true
	}
	s.unmeasured += s.Allocated()
	if s.unmeasured < min(measureInterval, s.maxLive/2) {
		return true
	}
	s.measureKept()
	return s.baseline <= s.maxLive
}

// measureKept sets the baseline. It first frees the memory of removed keys and elements.
func (s *State) measureKept() {
	w := walker{tables: func(t *lua.LTable) {
		if hasManyRemoved(t) {
			compact(t)
		}
		if r := raw(t); cap(r.array) > maxGap && t.Len() < cap(r.array)/4 {
			r.array = append([]lua.LValue{}, r.array[:t.Len()]...)
		}
	}}
	s.walk(&w)
	s.baseline, s.unmeasured = w.size, 0
}
