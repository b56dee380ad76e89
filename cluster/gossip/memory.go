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
// hole. Holes are closed when they are more than a quarter.
type memoryLog struct {
	name         Log
	marks        Marks
	chunks       []*chunk
	size, erased int  // bytes in the chunks, and in their holes
	last         Seq  // of the record that was added last
	unsorted     bool // a log that is sent again has added older records, which After has to sort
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
	if len(r.Value) > MaxCopied {
		c.large = append(c.large, r.Value)
	}
	x.size, x.last, x.unsorted = x.size+len(encoded), r.Seq, x.unsorted || r.Seq < x.last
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
	if x := c.log; x.erased >= max(chunkSize, x.size/4) {
		m.compact(x)
	}
}

// compact closes the holes of a log, and sorts it.
func (m *Memory) compact(x *memoryLog) {
	type entry struct {
		seq Seq
		at  place
	}
	var all []entry
	old := x.chunks
	for _, c := range old {
		c.each(0, func(p place, r Record) bool {
			all = append(all, entry{r.Seq, p})
			return true
		})
	}
	if x.unsorted {
		slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.seq, b.seq) })
	}
	*x = memoryLog{name: x.name, marks: x.marks}
	var r Record
	for _, e := range all {
		c, at := m.locate(e.at)
		c.decode(at, &r)
		m.index.move(m.hash(x.name, r.Kind, r.Key), e.at, m.append(x, &r))
	}
	m.freeChunks(old)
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
	i, _ := slices.BinarySearchFunc(x.chunks, after+1, func(c *chunk, s Seq) int { return cmp.Compare(c.first, s) })
	for _, c := range x.chunks[max(0, i-1):] {
		if !c.each(after, func(_ place, r Record) bool { return f(r) }) {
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
		c.each(0, func(p place, r Record) bool {
			m.index.remove(m.hash(l, r.Kind, r.Key), p)
			return true
		})
	}
	m.freeChunks(x.chunks)
	m.fingerprint -= markSum(l, x.marks.Have)
	delete(m.logs, l)
}
