package gossip

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// Memory is a Storage without a disk. It packs records into chunks. The keys and values that it returns stay valid, but keep
// their chunk from being freed: a caller that holds one for long should copy it. The zero value is ready.
type Memory struct {
	logs   map[Log]*memoryLog
	chunks []*chunk // of all logs, by number; nil = free
	free   []place  // the starts of free chunks
	index  index
	seed   maphash.Seed
	// fingerprint is the sum of markSum over all logs.
	fingerprint uint64
}

// memoryLog holds the records in the order of their numbers. A replaced or removed record leaves a
// hole. The holes of a chunk are closed when they are a third of it.
type memoryLog struct {
	name     Log
	marks    Marks
	chunks   []*chunk
	last     Seq  // of the record that was added last
	unsorted bool // a log that is sent again has added older records, which After has to sort
}

// search returns the index of the first chunk that begins with a number or later. The log must be sorted.
func (x *memoryLog) search(s Seq) int {
	i, _ := slices.BinarySearchFunc(x.chunks, s, func(c *chunk, s Seq) int { return cmp.Compare(c.first, s) })
	return i
}

// indexOf returns the index of a chunk.
func (x *memoryLog) indexOf(c *chunk) int {
	if i := x.search(c.first); i < len(x.chunks) && x.chunks[i] == c {
		return i
	}
	return slices.Index(x.chunks, c) // the log is not sorted
}

func (m *Memory) log(l Log) *memoryLog {
	x := m.logs[l]
	if x == nil {
		if m.logs == nil {
			m.logs, m.chunks, m.seed = map[Log]*memoryLog{}, []*chunk{nil}, maphash.MakeSeed()
		}
		x = &memoryLog{name: l}
		m.logs[l] = x
	}
	return x
}

// hash is the same for a shared key in all logs, so that a lookup does not depend on the number of members.
func (m *Memory) hash(l Log, k Kind, key string) uint64 {
	if m.logs == nil {
		return 0
	}
	if k&Shared != 0 {
		l.Node = 0
	}
	return maphash.String(m.seed, key) ^ mix(uint64(l.Node)<<8|uint64(k))
}

func (m *Memory) locate(p place) (c *chunk, offset int) {
	return m.chunks[p/chunkSize], int(p % chunkSize)
}

// find returns the record of a key in a log and its place, which is 0 if there is none.
func (m *Memory) find(hash uint64, l Log, k Kind, key string) (r Record, _ place) {
	for p := range m.index.candidates(hash) {
		c, at := m.locate(p)
		c.decode(at, &r)
		if c.log.name == l && r.Kind == k && r.Key == key {
			return r, p
		}
	}
	return Record{}, 0
}

// append adds a record to the end of a log, but not to the index.
func (m *Memory) append(x *memoryLog, r *Record) place {
	if len(x.chunks) == 0 {
		m.addChunk(x, r.Seq)
	}
	c := x.chunks[len(x.chunks)-1]
	var scratch [128]byte
	encoded := c.encode(scratch[:0], r)
	at := len(c.data)
	if at > 0 && at+len(encoded) > chunkSize {
		if at < chunkSize*7/8 { // long keys would waste up to half of each chunk
			c.data = slices.Clone(c.data)
		}
		m.addChunk(x, r.Seq)
		return m.append(x, r)
	}
	c.data, c.stops[at/stopEvery] = append(c.data, encoded...), uint16(at)
	c.kinds |= kindsOf(r.Kind)
	if len(r.Value) > MaxCopied {
		c.large = append(c.large, r.Value)
	}
	x.last, x.unsorted = r.Seq, x.unsorted || r.Seq < x.last
	return c.start + place(at)
}

func (m *Memory) addChunk(x *memoryLog, first Seq) {
	if len(m.free) == 0 {
		m.free, m.chunks = append(m.free, place(len(m.chunks))*chunkSize), append(m.chunks, nil)
	}
	c := &chunk{log: x, start: m.free[len(m.free)-1], first: first, data: make([]byte, 0, chunkSize)}
	m.free, m.chunks[c.start/chunkSize], x.chunks = m.free[:len(m.free)-1], c, append(x.chunks, c)
}

func (m *Memory) freeChunks(list []*chunk) {
	for _, c := range list {
		m.chunks[c.start/chunkSize], m.free = nil, append(m.free, c.start)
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
	r, p := m.find(m.hash(l, k, key), l, k, key)
	return r, p != 0
}

// Versions implements Storage.
func (m *Memory) Versions(dst []Version, k Kind, key string) []Version {
	var r Record
	for p := range m.index.candidates(m.hash(Log{}, k, key)) {
		c, at := m.locate(p)
		c.decode(at, &r)
		if r.Kind == k && r.Key == key {
			dst = append(dst, Version{c.log.name, r})
		}
	}
	return dst
}

// Put implements Storage.
func (m *Memory) Put(l Log, r Record) {
	x := m.log(l)
	hash := m.hash(l, r.Kind, r.Key)
	if _, old := m.find(hash, l, r.Kind, r.Key); old != 0 {
		m.index.move(hash, old, m.append(x, &r))
		m.erase(old)
	} else {
		m.index.add(hash, m.append(x, &r))
	}
}

// Load fills a Memory that has no records. read calls put like Put. The index is then built one shard at a time, which is several
// times faster than visiting a random one for each record.
func (m *Memory) Load(read func(put func(Log, *Record))) {
	var lists [len(m.index)][]uint64
	var x *memoryLog
	read(func(l Log, r *Record) {
		if x == nil || x.name != l {
			x = m.log(l)
		}
		hash := m.hash(l, r.Kind, r.Key)
		lists[byte(hash)] = append(lists[byte(hash)], slotOf(hash, m.append(x, r)))
	})
	for i, list := range lists {
		s := &m.index[i]
		s.used = len(list)
		s.resize()
		for _, slot := range list {
			at := s.home(slot)
			for s.slots[at] != 0 && !m.sameKey(s.slots[at], slot) {
				at = s.next(at)
			}
			if old := s.slots[at]; old != 0 {
				c, offset := m.locate(place(old & placeMask))
				c.erase(offset)
				s.used--
			}
			s.slots[at] = slot
		}
	}
}

// sameKey reports whether two slots of a shard refer to records of one key in one log.
func (m *Memory) sameKey(a, b uint64) bool {
	if (a^b)>>placeBits != 0 {
		return false
	}
	var x, y Record
	c, at := m.locate(place(a & placeMask))
	c.decode(at, &x)
	d, at := m.locate(place(b & placeMask))
	d.decode(at, &y)
	return c.log == d.log && x.Kind == y.Kind && x.Key == y.Key
}

// Remove implements Storage.
func (m *Memory) Remove(l Log, k Kind, key string) {
	hash := m.hash(l, k, key)
	if _, p := m.find(hash, l, k, key); p != 0 {
		m.index.remove(hash, p)
		m.erase(p)
	}
}

// erase replaces a record that is not in the index by a hole.
func (m *Memory) erase(p place) {
	c, at := m.locate(p)
	c.erase(at)
	if c.erased >= cap(c.data)/3 {
		m.shrink(c)
	}
}

// shrink closes the holes of a chunk, and joins it with its neighbours if they fit. So no change takes time in proportion to its log.
func (m *Memory) shrink(c *chunk) {
	x, size := c.log, c.live()
	from := x.indexOf(c)
	to := from + 1
	if from > 0 && size+x.chunks[from-1].live() <= chunkSize*7/8 {
		from--
		size += x.chunks[from].live()
	}
	if to < len(x.chunks) && size+x.chunks[to].live() <= chunkSize*7/8 {
		to++
	}
	part := &memoryLog{name: x.name}
	for _, old := range x.chunks[from:to] {
		old.each(allKinds, 0, func(p place, r Record) bool {
			m.move(part, p, &r)
			return true
		})
	}
	for _, c := range part.chunks {
		c.log = x
		if to < len(x.chunks) { // it gets no further records
			c.data = slices.Clone(c.data)
		}
	}
	m.freeChunks(x.chunks[from:to])
	x.chunks = slices.Replace(x.chunks, from, to, part.chunks...)
}

// move copies the record at a place to the end of a log, and updates the index.
func (m *Memory) move(to *memoryLog, from place, r *Record) {
	m.index.move(m.hash(to.name, r.Kind, r.Key), from, m.append(to, r))
}

// sort rewrites a log in the order of its numbers.
func (m *Memory) sort(x *memoryLog) {
	type entry struct {
		seq Seq
		at  place
	}
	var all []entry
	old := x.chunks
	for _, c := range old {
		c.each(allKinds, 0, func(p place, r Record) bool {
			all = append(all, entry{r.Seq, p})
			return true
		})
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.seq, b.seq) })
	*x = memoryLog{name: x.name, marks: x.marks}
	var r Record
	for _, e := range all {
		c, at := m.locate(e.at)
		c.decode(at, &r)
		m.move(x, e.at, &r)
	}
	m.freeChunks(old)
}

// After implements Storage.
func (m *Memory) After(l Log, after Seq, f func(Record) bool) {
	m.each(l, allKinds, after, func(_ place, r Record) bool { return f(r) })
}

// Present is After for the records of one kind that are no deletions. It is much faster than After if there are few.
func (m *Memory) Present(l Log, k Kind, after Seq, f func(Record) bool) {
	m.each(l, kindsOf(k), after, func(_ place, r Record) bool { return r.Kind != k || r.Op != Put || f(r) })
}

func (m *Memory) each(l Log, of kinds, after Seq, f func(place, Record) bool) {
	x := m.logs[l]
	if x == nil {
		return
	}
	if x.unsorted {
		m.sort(x)
	}
	for _, c := range x.chunks[max(0, x.search(after+1)-1):] {
		if !c.each(of, after, f) {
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
	for _, c := range x.chunks {
		c.each(allKinds, 0, func(p place, r Record) bool {
			m.index.remove(m.hash(l, r.Kind, r.Key), p)
			return true
		})
	}
	m.freeChunks(x.chunks)
	m.fingerprint -= markSum(l, x.marks.Have)
	delete(m.logs, l)
}
