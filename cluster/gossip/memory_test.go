package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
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
