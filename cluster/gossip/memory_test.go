package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	"unsafe"
)

// twin is a Storage as one would write it first.
type twin map[Log]map[recordKey]Record

func (t twin) after(l Log, s Seq) (out []Record) {
	for r := range maps.Values(t[l]) {
		if r.Seq > s {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b Record) int { return cmp.Compare(a.Seq, b.Seq) })
	return out
}

func TestMemory(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		m, dumb := &Memory{}, twin{}
		seq := map[Log]Seq{}
		for range 600 {
			l := Log{Node(1 + r.IntN(2)), r.IntN(2) == 0}
			key := recordKey{[]Kind{kindRoute, kindSub, kindSession}[r.IntN(3)], fmt.Sprint(r.IntN(60))}
			if dumb[l] == nil {
				dumb[l] = map[recordKey]Record{}
			}
			switch n := r.IntN(100); {
			case n < 70:
				seq[l] += Seq(2 + r.IntN(3))
				x := Record{Seq: seq[l], Kind: key.kind, Key: key.key}
				if n < 5 { // between two others, as a log that is sent again may have it
					x.Seq = Seq(r.IntN(int(seq[l]))) | 1
					if slices.ContainsFunc(dumb.after(l, 0), func(o Record) bool { return o.Seq == x.Seq }) {
						continue
					}
				}
				seq[l] = max(seq[l], x.Seq)
				m.Put(l, x)
				dumb[l][key] = x
			case n < 99:
				m.Remove(l, key.kind, key.key)
				delete(dumb[l], key)
			default:
				m.Clear(l)
				delete(dumb, l)
			}
			from := Seq(r.IntN(300))
			var got []Record
			m.After(l, from, func(r Record) bool { got = append(got, r); return true })
			if want := dumb.after(l, from); !slices.EqualFunc(got, want, func(a, b Record) bool { return a.Seq == b.Seq && a.Kind == b.Kind && a.Key == b.Key }) {
				t.Fatalf("after %v: got %v, want %v", from, got, want)
			}
			if key.kind&Shared != 0 {
				got, want := map[Log]Seq{}, map[Log]Seq{}
				for _, v := range m.Versions(nil, key.kind, key.key) {
					got[v.Log] += v.Seq
				}
				for l, records := range dumb {
					if x, ok := records[key]; ok {
						want[l] = x.Seq
					}
				}
				if !maps.Equal(got, want) {
					t.Fatalf("versions of %v: got %v, want %v", key, got, want)
				}
			}
			a, found := m.Get(l, key.kind, key.key)
			if b, ok := dumb[l][key]; ok != found || a.Seq != b.Seq {
				t.Fatalf("%v: got %v, want %v", key, a, b)
			}
		}
	}
}

func TestMemory_Fingerprint(t *testing.T) {
	a, b := &Memory{}, &Memory{}
	a.Mark(Log{1, true}, Marks{Have: 5})
	a.Mark(Log{2, true}, Marks{Have: 7})
	b.Mark(Log{1, true}, Marks{Have: 7})
	b.Mark(Log{2, true}, Marks{Have: 5})
	if a.Fingerprint() == b.Fingerprint() {
		t.Error("different positions have the same fingerprint")
	}
	b.Mark(Log{2, true}, Marks{Have: 7, Forgot: 3})
	b.Mark(Log{1, true}, Marks{Have: 5})
	b.Mark(Log{1, false}, Marks{Have: 9})
	b.Mark(Log{3, true}, Marks{})
	b.Mark(Log{4, true}, Marks{Have: 1})
	b.Clear(Log{4, true})
	if a.Fingerprint() != b.Fingerprint() {
		t.Error("equal positions in the durable logs have different fingerprints")
	}
}

// TestMemory_Load: the result is that of Put, also if a salvaged store has several records of a key.
func TestMemory_Load(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	logs := []Log{{1, true}, {1, false}, {2, true}}
	loaded, dumb := &Memory{}, twin{logs[0]: {}, logs[1]: {}, logs[2]: {}}
	record := func(seq Seq) (Log, Record) {
		l, x := logs[r.IntN(3)], Record{Seq: seq, Kind: []Kind{kindRoute, kindSession}[r.IntN(2)], Key: fmt.Sprint(r.IntN(20_000))}
		dumb[l][recordKey{x.Kind, x.Key}] = x
		return l, x
	}
	const count = 100_000
	loaded.Load(func(put func(Log, *Record)) {
		for seq := range Seq(count) {
			l, x := record(seq + 1)
			put(l, &x)
		}
	})
	for round := range Seq(2) {
		for _, l := range logs {
			var got []Record
			loaded.After(l, 0, func(x Record) bool { got = append(got, x); return true })
			if want := dumb.after(l, 0); !slices.EqualFunc(got, want, func(a, b Record) bool { return a.Seq == b.Seq && a.Key == b.Key }) {
				t.Fatalf("round %d: %v has %d records, want %d", round, l, len(got), len(want))
			}
			for key, want := range dumb[l] {
				if x, _ := loaded.Get(l, key.kind, key.key); x.Seq != want.Seq {
					t.Fatalf("round %d: %v of %v has number %v, want %v", round, key, l, x.Seq, want.Seq)
				}
			}
		}
		for seq := range Seq(count) {
			loaded.Put(record((round+1)*count + seq + 1))
		}
	}
}

// TestMemory_Holes: whatever the order of removals, memory follows the records that are left, and no call moves more than a few chunks.
func TestMemory_Holes(t *testing.T) {
	const count = 30_000
	l, r := Log{1, true}, rand.New(rand.NewPCG(1, 2))
	ascending := slices.Sorted(slices.Values(r.Perm(count)))
	descending := slices.Clone(ascending)
	slices.Reverse(descending)
	key := func(i int) string { return fmt.Sprintf("%050d", i) }
	for name, order := range map[string][]int{"ascending": ascending, "descending": descending, "random": r.Perm(count)} {
		m := &Memory{}
		for i := range count {
			m.Put(l, Record{Seq: Seq(i + 1), Kind: kindRoute, Key: key(i)})
		}
		for _, i := range order {
			if i%100 == 0 {
				continue
			}
			before := slices.Clone(m.chunks)
			m.Remove(l, kindRoute, key(i))
			freed := 0
			for k, c := range before {
				if c != nil && m.chunks[k] != c {
					freed++
				}
			}
			if freed > 3 {
				t.Fatalf("%s: one removal has replaced %d chunks", name, freed)
			}
		}
		bytes, next := 0, 0
		for _, c := range m.logs[l].chunks {
			bytes += cap(c.data) + int(unsafe.Sizeof(*c))
		}
		m.After(l, 0, func(x Record) bool {
			if got, _ := m.Get(l, kindRoute, key(next)); x.Key != key(next) || got.Seq != Seq(next+1) {
				t.Fatalf("%s: got %v and %v in place of record %d", name, x, got, next)
			}
			next += 100
			return true
		})
		if live := count / 100 * 56; next != count || bytes > live*3/2+chunkSize {
			t.Errorf("%s: %d records of %d bytes take %d", name, next/100, live, bytes)
		}
	}
}

// BenchmarkMemory_Replace replaces random ones of a million records, and reports the longest call, for which the table is locked.
func BenchmarkMemory_Replace(b *testing.B) {
	const count = 1_000_000
	m, l, seq := &Memory{}, Log{1, true}, Seq(0)
	var longest time.Duration
	put := func(i int) {
		seq++
		x, began := Record{Seq: seq, Kind: kindSession, Key: fmt.Sprintf("device-%040d", i)}, time.Now()
		m.Put(l, x)
		longest = max(longest, time.Since(began))
	}
	for i := range count {
		put(i)
	}
	for b.Loop() {
		put(rand.IntN(count))
	}
	b.ReportMetric(longest.Seconds()*1000, "longest-ms")
}
