package subtrie

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// key identifies a subscription in model.
type key struct {
	mountpoint, share, filter string
	s                         int
}

// model is the simplest correct table: a map whose filters are compared one by one with topic.Match.
type model map[key]Options

// pair has a table and its model. Each operation compares their results.
type pair struct {
	t     testing.TB
	trie  *Trie[int]
	model model
}

func newPair(t testing.TB) *pair { return &pair{t, New[int](), model{}} }

func (p *pair) insert(mountpoint string, sub mqtt.Subscription, s int) {
	p.t.Helper()
	k := key{mountpoint, sub.ShareName, sub.Filter, s}
	_, had := p.model[k]
	if isNew := p.trie.Insert(mountpoint, sub, s); isNew == had {
		p.t.Fatalf("Insert(%+v) = %v, want %v", k, isNew, !had)
	}
	p.model[k] = OptionsOf(sub)
}

func (p *pair) remove(k key) {
	p.t.Helper()
	_, want := p.model[k]
	if had := p.trie.Remove(k.mountpoint, k.share, k.filter, k.s); had != want {
		p.t.Fatalf("Remove(%+v) = %v, want %v", k, had, want)
	}
	delete(p.model, k)
}

// match compares Match for one topic name, and MatchAll for this and others.
func (p *pair) match(mountpoint, name string) {
	p.t.Helper()
	var r Result[int]
	p.trie.Match(mountpoint, name, &r)
	p.found(mountpoint, name, &r)
	for s := range 8 {
		if want := slices.ContainsFunc(r.Plain, func(m Match[int]) bool { return m.Subscriber == s }); p.trie.Matches(mountpoint, name, s) != want {
			p.t.Fatalf("Matches(%q, %q, %d) is not %t", mountpoint, name, s, want)
		}
	}
	names, results := []string{}, []*Result[int]{}
	for i := range MatchWidth + 2 {
		names, results = append(names, name[i*len(name)/(MatchWidth+1):]), append(results, new(Result[int]))
	}
	p.trie.MatchAll(mountpoint, names, results)
	for i, r := range results {
		p.found(mountpoint, names[i], r)
	}
}

// found compares a result with the model.
func (p *pair) found(mountpoint, name string, r *Result[int]) {
	p.t.Helper()
	var got, want []string
	for _, m := range r.Plain {
		got = append(got, fmt.Sprint(m))
	}
	for _, g := range r.Groups {
		for i := range g.Members.Len() {
			got = append(got, fmt.Sprint(g.Share.Name, " ", g.Share.Filter, " ", g.Members.At(i)))
		}
	}
	filters := map[string]bool{}
	for k, o := range p.model {
		if k.mountpoint != mountpoint || !topic.Match(k.filter, name) {
			continue
		}
		if k.share == "" {
			want = append(want, fmt.Sprint(Match[int]{k.s, o}))
			filters[k.filter] = true
		} else {
			want = append(want, fmt.Sprint(k.share, " ", k.filter, " ", Match[int]{k.s, o}))
		}
	}
	sort.Strings(got)
	sort.Strings(want)
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		p.t.Fatalf("Match(%q, %q) = %q, want %q", mountpoint, name, got, want)
	}
	if r.Filters != len(filters) {
		p.t.Fatalf("Match(%q, %q): %d filters, want %d", mountpoint, name, r.Filters, len(filters))
	}
}

// all compares Len and Each.
func (p *pair) all() {
	p.t.Helper()
	if got := p.trie.Len(); got != len(p.model) {
		p.t.Fatalf("Len() = %d, want %d", got, len(p.model))
	}
	p.each("")
	for k := range p.model { // any one
		p.each(k.filter)
		break
	}
	if got, want := p.trie.Bytes(), counted(p.trie); got != want {
		p.t.Fatalf("Bytes() = %d, want %d", got, want)
	}
}

// each compares Each for one filter.
func (p *pair) each(of string) {
	p.t.Helper()
	missing := maps.Clone(p.model)
	maps.DeleteFunc(missing, func(k key, _ Options) bool { return of != "" && !topic.Overlap(k.filter, of) })
	p.trie.Each(of, func(mountpoint, share, filter string, s int, o Options) bool {
		k := key{mountpoint, share, filter, s}
		if want, ok := missing[k]; !ok || o != want {
			p.t.Fatalf("Each(%q) saw %+v %+v, want %+v, %v", of, k, o, want, ok)
		}
		delete(missing, k)
		return true
	})
	if len(missing) > 0 {
		p.t.Fatalf("Each(%.100q) did not see %.300s", of, fmt.Sprint(missing))
	}
}

// empty removes the remaining subscriptions and checks that the table is empty.
func (p *pair) empty() {
	p.t.Helper()
	for k := range p.model {
		p.remove(k)
	}
	p.all()
	if p.trie.mounts.Load() != nil || p.trie.Bytes() != 0 {
		p.t.Fatalf("empty table holds %v, %d bytes", p.trie.mounts.Load(), p.trie.Bytes())
	}
}

// counted returns the total size of all structures.
func counted(t *Trie[int]) int64 { return countTable(t.mounts.Load()) }

func countTable(t *table[int]) (n int64) {
	if t == nil {
		return 0
	}
	n = t.bytes()
	t.each(func(c *node[int], sub *table[int]) {
		if sub != nil {
			n += countTable(sub)
		} else {
			n += countNode(c)
		}
	})
	return n
}

func countNode(c *node[int]) int64 {
	n, hash := c.bytes(), (*subs[int])(nil)
	if b := c.branch.Load(); b != nil {
		n += branchBytes + countTable(b.kids.Load())
		if plus := b.plus.node(); plus != nil {
			n += countNode(plus)
		}
		if hash = b.hash.Load(); b.empty() {
			panic("a branch without children")
		}
	}
	for _, s := range []*subs[int]{hash, c.subs.Load()} {
		n += s.bytes()
		if s == nil || s.many == nil {
			continue
		}
		n += countChunks(s.many.plain) + countChunks(s.many.groups)
		s.many.groups.each(func(gs []*group[int]) bool {
			for _, g := range gs {
				n += g.bytes() + countChunks(g.members.Load())
			}
			return true
		})
	}
	return n
}

func countChunks[E any](c *chunks[E]) (n int64) {
	if c == nil {
		return 0
	}
	n = c.bytes()
	if c.kids != nil {
		for _, k := range c.kids {
			n += countChunks(k)
		}
	}
	return n
}

// words are the levels that the programs of FuzzTrie use.
var words = []string{"", "a", "b", "c", "$SYS", "dd", "a", "b"}

// path converts bytes to the levels of a topic name or, with wild, of a filter.
func path(data []byte, wild bool) string {
	levels := make([]string, 0, len(data))
	for i, b := range data {
		switch {
		case wild && b&0x30 == 0x10:
			levels = append(levels, "+")
		case wild && b&0x70 == 0x20 && i == len(data)-1:
			levels = append(levels, "#")
		default:
			levels = append(levels, words[b%8])
		}
	}
	return strings.Join(levels, "/")
}

// run executes a program. Each operation has a byte for its kind, subscriber, mountpoint and share
// name, a byte for the number of levels, and the levels.
func run(p *pair, data []byte) {
	p.t.Helper()
	for len(data) >= 3 {
		op, n := data[0], min(int(data[1]%6)+1, len(data)-2)
		levels := data[2 : 2+n]
		data = data[2+n:]
		mountpoint, share := []string{"", "m/x"}[op>>2&1], []string{"", "", "g", "h"}[op>>3&3]
		filter, s := path(levels, true), int(op>>5)
		switch op & 3 {
		case 0, 1:
			p.insert(mountpoint, mqtt.Subscription{Filter: filter, ShareName: share, ID: uint32(n), QoS: mqtt.QoS(op & 1)}, s)
		case 2:
			p.remove(key{mountpoint, share, filter, s})
		case 3:
			p.match(mountpoint, path(levels, false))
		}
	}
	p.match("", "a/b")
	p.all()
	p.empty()
}

func FuzzTrie(f *testing.F) {
	f.Add([]byte("\x00\x01aa\x00\x02\x20ab\x03\x02aab"))
	f.Add([]byte("0123456789abcdefghijklmnopqrstuvwxyz 0123456789abcdefghijklmnopqrstuvwxyz"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 1<<12 {
			return
		}
		run(newPair(t), data)
	})
}
