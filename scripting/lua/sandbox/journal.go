package sandbox

import (
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// journal records what a call changes in data that existed before, and restores it. Owned by its
// State.
type journal struct {
	old       map[*lua.LTable]struct{}       // tables that existed at Freeze
	functions map[*lua.LFunction]*lua.LTable // functions that existed at Freeze, with their environments
	threads   map[*lua.LState]struct{}       // coroutines that existed at Freeze
	variables []entry                        // boxes of the variables that functions share and change, with their values at Freeze
	typeMetas typeMetas                      // at Freeze

	entries   []entry
	snapshots map[*lua.LTable]*lua.LTable // original content of tables that were rearranged
	metas     map[*lua.LTable]lua.LValue  // original metatables
	envs      bool                        // the environment of an old function or the metatable of a type was changed
}

// entry is an overwritten value.
type entry struct {
	table    *lua.LTable
	key, old lua.LValue
	items    int // length of the array part
}

// note records t[key] before it is overwritten. It returns the memory of the record.
func (j *journal) note(t *lua.LTable, key, old lua.LValue) int {
	if _, is := j.old[t]; !is {
		return 0
	}
	j.entries = append(j.entries, entry{t, key, old, len(raw(t).array)})
	return costRecord
}

// noteMeta records a metatable before it is replaced.
func (j *journal) noteMeta(t *lua.LTable) {
	if _, is := j.old[t]; is && j.metas[t] == nil {
		j.metas[t] = t.Metatable
	}
}

// deduplicate keeps only the first record of each key, so that the journal does not hold values that the
// call has stored and replaced.
func (j *journal) deduplicate() {
	seen := map[cell]bool{}
	j.entries = slices.DeleteFunc(j.entries, func(e entry) bool {
		again := seen[cell{e.table, e.key}]
		seen[cell{e.table, e.key}] = true
		return again
	})
}

// cell is a place in a table.
type cell struct {
	table *lua.LTable
	key   lua.LValue
}

// addTo passes the values that the journal holds to a walker.
func (j *journal) addTo(w *walker) {
	w.size += int64(len(j.entries)) * costRecord
	for _, e := range j.entries {
		w.add(e.table, e.key, e.old)
	}
	for t, c := range j.snapshots {
		w.add(t, c)
	}
	for t, meta := range j.metas {
		w.add(t, meta)
	}
	for _, v := range j.variables {
		w.add(v.table, v.old)
	}
	for fn, env := range j.functions {
		w.add(fn, env)
	}
	w.add(j.typeMetas[:]...)
}

// Freeze ends the loading. Each call then finds the current state, because Reset restores it.
// States that keep the changes of calls use Keep instead.
func (s *State) Freeze() {
	s.provenance.endLoad()
	j := journal{old: map[*lua.LTable]struct{}{}, functions: map[*lua.LFunction]*lua.LTable{}, threads: s.journal.threads,
		typeMetas: s.typeMetas, snapshots: map[*lua.LTable]*lua.LTable{}, metas: map[*lua.LTable]lua.LValue{}}
	boxes := map[*lua.LTable]lua.LValue{}
	w := walker{
		tables: func(t *lua.LTable) { j.old[t] = struct{}{} },
		boxes:  func(t *lua.LTable) { boxes[t] = t.RawGetInt(1) },
	}
	s.walk(&w)
	for v := range w.seen {
		if fn, ok := v.(*lua.LFunction); ok && !fn.IsG {
			j.functions[fn] = fn.Env
		}
	}
	for t, v := range boxes {
		j.variables = append(j.variables, entry{table: t, old: v})
	}
	s.journal, s.baseline = j, w.size
}

// Touch records the content of a table that existed before the call. Libraries must call it before
// they change a table of the script.
func (s *State) Touch(L *lua.LState, t *lua.LTable) {
	if s.lazyTables.owns(t) {
		s.changed(L, t, lua.LNil)
	}
	s.snapshot(t)
}

// snapshot records the original content of an old table. A breach takes effect at the next instruction.
func (s *State) snapshot(t *lua.LTable) {
	j := &s.journal
	if _, is := j.old[t]; !is || j.snapshots[t] != nil {
		return
	}
	c, r := &lua.LTable{}, raw(t)
	*raw(c) = rawTable{lua.LNil, slices.Clone(r.array), maps.Clone(r.dict), maps.Clone(r.strdict), slices.Clone(r.keys), maps.Clone(r.k2i)}
	for _, e := range slices.Backward(j.entries) {
		if e.table == t {
			s.undo(c, e)
		}
	}
	j.snapshots[t] = c
	s.account.spend(int64(len(j.entries) / 16))
	s.Take(tableSize(c))
}

// undo reverts an assignment in t. The later ones have been reverted.
func (s *State) undo(t *lua.LTable, e entry) {
	r := raw(t)
	if len(r.array) > e.items {
		clear(r.array[e.items:])
		r.array = r.array[:e.items]
	}
	if i, ok := arrayIndex(e.key); ok && i <= len(r.array) {
		r.array[i-1] = e.old
		return
	}
	s.putHash(t, e.key, e.old)
	if last := len(r.keys) - 1; e.old == lua.LNil && last >= 0 && r.keys[last] == e.key {
		delete(r.k2i, e.key)
		r.keys = slices.Delete(r.keys, last, last+1)
	}
}

// maxJournal is the number of records whose memory is kept for the next call.
const maxJournal = 1024

// Reset restores the state before the call. It returns false if that is impossible; the State must
// then be discarded. After Keep it only takes back lazy tables and checks the size of the kept
// data.
func (s *State) Reset() (ok bool) {
	s.L.SetTop(0)
	s.account.release()
	s.lazyTables.reset()
	s.objects.reset()
	s.provenance.reset()
	s.nested, s.lastConcat, s.retention = 0, nil, nil
	if s.keeps {
		return s.intact() && s.withinLiveLimit()
	}
	j := &s.journal
	if len(j.entries) > 0 {
		for _, e := range slices.Backward(j.entries) {
			s.undo(e.table, e)
		}
		clear(j.entries)
		j.entries = j.entries[:0]
		if cap(j.entries) > maxJournal {
			j.entries = nil
		}
	}
	for _, v := range j.variables {
		raw(v.table).array[0] = v.old
	}
	if len(j.snapshots)+len(j.metas)+len(s.views) > 0 || j.envs {
		s.restoreStructure()
	}
	return s.intact() && s.withinLiveLimit()
}

// intact reports whether the calls so far have left the State usable, whatever its size.
func (s *State) intact() bool { return !s.tainted && !s.aborted }

// restoreStructure reverts the changes that few calls make.
func (s *State) restoreStructure() {
	j := &s.journal
	for t, c := range j.snapshots {
		c.Metatable = t.Metatable
		*t = *c
	}
	for t, meta := range j.metas {
		t.Metatable = meta
	}
	clear(j.snapshots)
	clear(j.metas)
	maps.DeleteFunc(s.views, func(meta, _ *lua.LTable) bool {
		_, old := j.old[meta]
		return !old && s.outliving == nil
	})
	if j.envs {
		for fn, env := range j.functions {
			fn.Env = env
		}
		for _, v := range typeSamples {
			s.setTypeMeta(v, j.typeMetas[v.Type()])
		}
		j.envs = false
	}
}

// resumed reports whether a resumed coroutine existed before the call. Its state cannot be
// restored.
func (j *journal) resumed(th *lua.LState) (old bool) {
	_, old = j.threads[th]
	return old
}
