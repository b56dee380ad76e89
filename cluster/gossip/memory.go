package gossip

import (
	"cmp"
	"slices"
)

// Memory is a Storage without a disk: for logs that belong to one incarnation, and for tests. The zero value is ready.
type Memory struct {
	logs map[Log]*memoryLog
	// Shared keys have one index for all logs, so that a lookup does not depend on the number of members. Most keys are
	// in one log, and only in first. Each key of further is also in first.
	first   map[recordKey]place
	further map[recordKey][]place
	// fingerprint is the sum of markSum over all logs.
	fingerprint uint64
}

// memoryLog holds the records in the order of their numbers. A replaced or removed record leaves a
// hole. Holes are closed when they are more than half.
type memoryLog struct {
	name     Log
	marks    Marks
	records  []Record
	holes    int
	unsorted bool              // a log that is sent again has added older records, which After has to sort
	at       map[recordKey]int // of the keys that are not shared
}

// place is the position of a record. The zero value is none.
type place struct {
	log *memoryLog
	at  int
}

// hole is the kind of a record that is no longer there; it keeps its number.
const hole Kind = 0

func (m *Memory) log(l Log) *memoryLog {
	x := m.logs[l]
	if x == nil {
		if m.logs == nil {
			m.logs, m.first, m.further = map[Log]*memoryLog{}, map[recordKey]place{}, map[recordKey][]place{}
		}
		x = &memoryLog{name: l, at: map[recordKey]int{}}
		m.logs[l] = x
	}
	return x
}

// has reports whether a place is in this log.
func (x *memoryLog) has(p place) bool { return p.log == x }

// find returns the position of a key in a log.
func (m *Memory) find(x *memoryLog, k recordKey) (at int, ok bool) {
	if k.kind&Shared == 0 {
		at, ok = x.at[k]
		return at, ok
	}
	if p := m.first[k]; x.has(p) {
		return p.at, true
	}
	list := m.further[k]
	if i := slices.IndexFunc(list, x.has); i >= 0 {
		return list[i].at, true
	}
	return 0, false
}

// index notes the position of a key in a log.
func (m *Memory) index(x *memoryLog, k recordKey, at int) {
	if k.kind&Shared == 0 {
		x.at[k] = at
	} else if p, ok := m.first[k]; !ok || x.has(p) {
		m.first[k] = place{x, at}
	} else {
		m.further[k] = append(slices.DeleteFunc(m.further[k], x.has), place{x, at})
	}
}

// unindex undoes index.
func (m *Memory) unindex(x *memoryLog, k recordKey) {
	if k.kind&Shared == 0 {
		delete(x.at, k)
		return
	}
	list := m.further[k]
	if len(list) == 0 {
		delete(m.first, k)
		return
	}
	if x.has(m.first[k]) {
		m.first[k], x = list[0], list[0].log
	}
	list = slices.DeleteFunc(list, x.has)
	if len(list) > 0 {
		m.further[k] = list
	} else {
		delete(m.further, k)
	}
}

// Logs implements Storage.
func (m *Memory) Logs() map[Log]Marks {
	out := make(map[Log]Marks, len(m.logs))
	for l, x := range m.logs {
		out[l] = x.marks
	}
	return out
}

// Mark implements Storage.
func (m *Memory) Mark(l Log, marks Marks) {
	x := m.log(l)
	m.fingerprint += markSum(l, marks.Have) - markSum(l, x.marks.Have)
	x.marks = marks
}

// Fingerprint returns a hash of Marks.Have of all durable logs, in constant time.
func (m *Memory) Fingerprint() uint64 { return m.fingerprint }

// markSum returns the share of a log in Fingerprint. Nodes compare the results, so it is part of the protocol.
func markSum(l Log, have Seq) uint64 {
	if !l.Durable || have == 0 {
		return 0
	}
	return mix(uint64(have) ^ mix(uint64(l.Node)))
}

// Get implements Storage.
func (m *Memory) Get(l Log, k Kind, key string) (Record, bool) {
	if x := m.logs[l]; x != nil {
		if i, ok := m.find(x, recordKey{k, key}); ok {
			return x.records[i], true
		}
	}
	return Record{}, false
}

// Versions implements Storage.
func (m *Memory) Versions(dst []Version, k Kind, key string) []Version {
	p, ok := m.first[recordKey{k, key}]
	if !ok {
		return dst
	}
	dst = append(dst, Version{p.log.name, p.log.records[p.at]})
	for _, p := range m.further[recordKey{k, key}] {
		dst = append(dst, Version{p.log.name, p.log.records[p.at]})
	}
	return dst
}

// Put implements Storage.
func (m *Memory) Put(l Log, r Record) {
	x, k := m.log(l), recordKey{r.Kind, r.Key}
	if i, had := m.find(x, k); had {
		x.erase(i)
	}
	end := len(x.records)
	x.unsorted = x.unsorted || end > 0 && x.records[end-1].Seq > r.Seq
	x.records = append(x.records, r)
	m.index(x, k, end)
	m.compactIfSparse(x)
}

// erase replaces a record by a hole.
func (x *memoryLog) erase(i int) {
	x.records[i] = Record{Seq: x.records[i].Seq, Kind: hole}
	x.holes++
}

func (m *Memory) compactIfSparse(x *memoryLog) {
	if len(x.records) >= 32 && 2*x.holes >= len(x.records) {
		m.compact(x)
	}
}

// compact closes the holes of a log, and sorts it.
func (m *Memory) compact(x *memoryLog) {
	x.records = slices.Clip(slices.DeleteFunc(x.records, func(r Record) bool { return r.Kind == hole }))
	if x.unsorted {
		slices.SortFunc(x.records, func(a, b Record) int { return cmp.Compare(a.Seq, b.Seq) })
	}
	x.holes, x.unsorted = 0, false
	for i, r := range x.records {
		m.index(x, recordKey{r.Kind, r.Key}, i)
	}
}

// Remove implements Storage.
func (m *Memory) Remove(l Log, k Kind, key string) {
	x := m.logs[l]
	if x == nil {
		return
	}
	if i, had := m.find(x, recordKey{k, key}); had {
		x.erase(i)
		m.unindex(x, recordKey{k, key})
		m.compactIfSparse(x)
	}
}

// After implements Storage.
func (m *Memory) After(l Log, after Seq, f func(Record) bool) {
	x := m.logs[l]
	if x == nil {
		return
	}
	if x.unsorted {
		m.compact(x)
	}
	i, _ := slices.BinarySearchFunc(x.records, after+1, func(r Record, s Seq) int { return cmp.Compare(r.Seq, s) })
	for _, r := range x.records[i:] {
		if r.Kind != hole && !f(r) {
			return
		}
	}
}

// Clear implements Storage.
func (m *Memory) Clear(l Log) {
	x := m.logs[l]
	if x == nil {
		return
	}
	for _, r := range x.records {
		if r.Kind&Shared != 0 {
			m.unindex(x, recordKey{r.Kind, r.Key})
		}
	}
	m.fingerprint -= markSum(l, x.marks.Have)
	delete(m.logs, l)
}
