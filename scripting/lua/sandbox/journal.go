package sandbox

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// journal records what a call changes in data that existed before, and restores it. Owned by its
// State.
type journal struct {
	old     map[*lua.LTable]struct{} // tables that existed at Freeze
	threads map[*lua.LState]struct{} // coroutines that existed at Freeze
	locals  []entry                  // variables that functions share and change, with their values at Freeze

	entries   []entry
	snapshots []tableSnapshot
	metas     []meta
	newKeys   int  // new keys in old tables since Freeze; removed keys still need memory
	boxes     bool // a program has such variables

	guards []lua.LValue
	kept   kept
	next   *lua.LFunction // for pairs
}

// entry is an overwritten value.
type entry struct {
	t        *lua.LTable
	key, old lua.LValue
}

// tableSnapshot is a copy of a table before a library has rearranged it.
type tableSnapshot struct {
	t    *lua.LTable
	copy *lua.LTable
}

type meta struct {
	t   *lua.LTable
	old lua.LValue
}

// maxNewKeys is the number of new keys in old tables after which the State is replaced.
const maxNewKeys = 4096

// note records t[key] before it is overwritten.
func (j *journal) note(t *lua.LTable, key, old lua.LValue) {
	if _, is := j.old[t]; !is {
		return
	}
	if old == lua.LNil {
		j.newKeys++
	}
	j.entries = append(j.entries, entry{t, key, old})
}

// noteMeta records a metatable before it is replaced.
func (j *journal) noteMeta(t *lua.LTable) {
	if _, is := j.old[t]; is {
		j.metas = append(j.metas, meta{t, t.Metatable})
	}
}

// Freeze ends the loading. Each call then finds the current state, because Reset restores it.
// States that keep the changes of calls use Keep instead.
func (s *State) Freeze() {
	j := &s.journal
	j.old = map[*lua.LTable]struct{}{}
	w := walker{tables: func(t *lua.LTable) { j.old[t] = struct{}{} }}
	if j.boxes {
		w.boxes = func(t *lua.LTable) { j.locals = append(j.locals, entry{t, lua.LNumber(1), t.RawGetInt(1)}) }
	}
	w.walk(s.L.G.Global)
	w.walk(s.loaded)
	for _, v := range s.roots {
		w.walk(v)
	}
	j.entries, j.snapshots, j.metas = j.entries[:0], j.snapshots[:0], j.metas[:0]
}

// Touch records the content of a table that existed before the call. Libraries must call it before
// they change a table of the script.
func (s *State) Touch(L *lua.LState, t *lua.LTable) {
	if s.lazyTables.owns(t) {
		s.changed(L, t, lua.LNil)
	}
	if _, is := s.journal.old[t]; !is {
		return
	}
	for _, w := range s.journal.snapshots {
		if w.t == t {
			return
		}
	}
	c := s.journal.originalContent(t)
	n := 0
	c.ForEach(func(lua.LValue, lua.LValue) { n++ })
	s.Charge(L, TableCost(c.MaxN(), max(0, n-c.MaxN())))
	s.journal.snapshots = append(s.journal.snapshots, tableSnapshot{t, c})
}

// originalContent returns a copy of t with its content at the beginning of the call. It undoes all
// changes, copies the table, and repeats them.
func (j *journal) originalContent(t *lua.LTable) *lua.LTable {
	var again []entry
	for i := len(j.entries) - 1; i >= 0; i-- {
		if e := j.entries[i]; e.t == t {
			again = append(again, entry{t, e.key, t.RawGet(e.key)})
			t.RawSet(e.key, e.old)
		}
	}
	c := &lua.LTable{Metatable: lua.LNil}
	t.ForEach(func(k, v lua.LValue) { c.RawSet(k, v) })
	for i := len(again) - 1; i >= 0; i-- {
		t.RawSet(again[i].key, again[i].old)
	}
	return c
}

// Reset restores the state before the call. It returns false if that is impossible; the State must
// then be discarded. After Keep it only takes back lazy tables and checks the size of the kept
// data.
func (s *State) Reset() (ok bool) {
	s.L.SetTop(0)
	s.account.release()
	s.lazyTables.reset()
	s.nested = 0
	if s.keeps {
		return !s.tainted && s.withinLiveLimit()
	}
	if s.outliving != nil && !s.withinLiveLimit() {
		return false
	}
	s.account.start(s.account.Context, Limits{})
	j := &s.journal
	for i := len(j.entries) - 1; i >= 0; i-- {
		e := j.entries[i]
		e.t.RawSet(e.key, e.old)
	}
	for i := len(j.snapshots) - 1; i >= 0; i-- {
		restore(j.snapshots[i].t, j.snapshots[i].copy)
	}
	for i := len(j.metas) - 1; i >= 0; i-- {
		j.metas[i].t.Metatable = j.metas[i].old
	}
	for _, l := range j.locals {
		if l.t.RawGetInt(1) != l.old {
			l.t.RawSetInt(1, l.old)
		}
	}
	clear(j.entries)
	clear(j.snapshots)
	j.entries, j.snapshots, j.metas = j.entries[:0], j.snapshots[:0], j.metas[:0]
	return !s.tainted && j.newKeys < maxNewKeys
}

// restore replaces the content of t by that of c.
func restore(t, c *lua.LTable) {
	m := t.Metatable
	*t = *c
	t.Metatable = m
}

// resumed reports whether a resumed coroutine existed before the call. Its state cannot be
// restored.
func (j *journal) resumed(th *lua.LState) (old bool) {
	_, old = j.threads[th]
	return old
}

// walker visits all values that can be reached from a value. Its functions may be nil.
type walker struct {
	tables func(*lua.LTable)
	boxes  func(*lua.LTable) // of boxed variables
	value  func(lua.LValue) (goOn bool)

	seenT map[*lua.LTable]bool
	seenF map[*lua.LFunction]bool
	seenU map[*lua.Upvalue]bool
	stop  bool
}

func (w *walker) walk(v lua.LValue) {
	if w.seenT == nil {
		w.seenT, w.seenF, w.seenU = map[*lua.LTable]bool{}, map[*lua.LFunction]bool{}, map[*lua.Upvalue]bool{}
	}
	todo := []lua.LValue{v}
	for len(todo) > 0 && !w.stop {
		v := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if w.value != nil && !w.value(v) {
			w.stop = true
			return
		}
		switch x := v.(type) {
		case *lua.LTable:
			if x == nil || x == arrayMark || w.seenT[x] {
				continue
			}
			w.seenT[x] = true
			if w.tables != nil {
				w.tables(x)
			}
			todo = append(todo, x.Metatable)
			x.ForEach(func(k, v lua.LValue) { todo = append(todo, k, v) })
		case *lua.LFunction:
			if x == nil || w.seenF[x] {
				continue
			}
			w.seenF[x] = true
			for i, u := range x.Upvalues {
				if u == nil || w.seenU[u] {
					continue
				}
				w.seenU[u] = true
				v := u.Value()
				if t, ok := v.(*lua.LTable); ok && w.boxes != nil && !w.seenT[t] && !x.IsG &&
					strings.HasPrefix(x.Proto.DbgUpvalues[i], boxPrefix) {
					w.boxes(t)
				}
				todo = append(todo, v)
			}
		}
	}
}

// measureInterval is the number of bytes that calls must allocate before the kept data are measured again.
const measureInterval = 1 << 20

// kept has the measurements of a State after Keep.
type kept struct {
	charged int64 // bytes since the last measurement
}

// Keep ends the loading. Changes of calls are kept. Reset fails if the kept data exceed maxLive
// bytes, 0 = no limit. roots has functions that the host uses and that may not be reachable from
// globals.
func (s *State) Keep(maxLive int64, roots ...*lua.LFunction) {
	s.keeps, s.maxLive = true, maxLive
	for _, fn := range roots {
		if fn != nil {
			s.Root(fn)
		}
	}
}

// withinLiveLimit reports whether the kept data are below the limit of Keep. It measures them only after
// enough allocations, and then also compacts tables with removed keys.
func (s *State) withinLiveLimit() bool {
	if s.maxLive == 0 {
		return true
	}
	used := s.account.limits.Memory - s.account.memory
	s.journal.kept.charged += max(used, 0)
	if s.journal.kept.charged < min(measureInterval, s.maxLive/2) {
		return true
	}
	s.journal.kept.charged = 0
	live := int64(0)
	w := walker{
		value: func(v lua.LValue) bool {
			switch x := v.(type) {
			case lua.LString:
				live += int64(len(x)) + costString
			case *lua.LFunction:
				live += costClosure
			case *lua.LState:
				live += costThread
			}
			return live <= s.maxLive
		},
		tables: func(t *lua.LTable) {
			n := 0
			t.ForEach(func(lua.LValue, lua.LValue) { n++ })
			items := t.MaxN()
			live += int64(TableCost(items, max(0, n-items)))
			compact(t, n)
		},
	}
	w.walk(s.L.G.Global)
	w.walk(s.loaded)
	for _, v := range s.roots {
		w.walk(v)
	}
	for _, v := range s.outlivingValues() {
		w.walk(v)
	}
	return live <= s.maxLive
}

// compact frees the memory of removed keys, which gopher-lua keeps.
func compact(t *lua.LTable, n int) {
	if n == t.MaxN() {
		if n == 0 {
			m := t.Metatable
			*t = lua.LTable{Metatable: m}
		}
		return
	}
	c := &lua.LTable{Metatable: lua.LNil}
	t.ForEach(func(k, v lua.LValue) { c.RawSet(k, v) })
	restore(t, c)
}
