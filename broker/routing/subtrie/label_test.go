package subtrie

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestNode_Label stores labels of all lengths around the longest that fits into a node, while the
// garbage collector runs.
func TestNode_Label(t *testing.T) {
	const each = 300
	text := func(i int) string { return strings.Repeat(string(rune('a'+i%26)), i%(2*inlineLen)) }
	nodes := make([]*node[*int], each*2*inlineLen)
	for i := range nodes {
		nodes[i] = newNode[*int](strings.Clone(text(i)), i < len(nodes)/2)
	}
	runtime.GC()
	for i := range nodes { // takes what was given back
		_ = strings.Repeat("#", i%(2*inlineLen))
	}
	for i, n := range nodes {
		if got, want := n.label(), text(i); got != want {
			t.Fatalf("label %d is %q, want %q", i, got, want)
		}
	}
}

// TestMatch_Abreast matches a topic name with more wildcard branches than are visited together.
func TestMatch_Abreast(t *testing.T) {
	const levels = 6
	p := newPair(t)
	for i := range 1 << levels {
		var filter []string
		for level := range levels {
			filter = append(filter, []string{"+", fmt.Sprint("level", level)}[i>>level&1])
		}
		p.insert("", plain(strings.Join(filter, "/")), i)
		p.insert("", plain(strings.Join(filter[:levels-1], "/")+"/#"), i)
	}
	p.match("", "level0/level1/level2/level3/level4/level5")
	p.match("", "level0/level1/level2/level3/level4")
	p.match("", "level0/x/level2/level3/x/level5")
}

// TestRemove_KeepsNoPrefixes: a filter needs no more memory because its prefixes were subscribed for a while.
func TestRemove_KeepsNoPrefixes(t *testing.T) {
	const filters, levels = 50, 100
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	for _, order := range []string{"extended", "shortened", "short levels"} {
		trie, before, length := New[int](), heap(), 0
		for i := range filters {
			level := "/" + strings.Repeat("l", mergeLen/2)
			if order == "short levels" {
				level = "/l"
			}
			prefix := func(k int) string { return fmt.Sprint(i, strings.Repeat(level, k)) }
			put := func(filter string) { trie.Put("", mqtt.Share{Filter: filter}, Options{}, 1) }
			for k := 0; order == "extended" && k < levels; k++ {
				put(prefix(k))
			}
			whole := prefix(levels) + "/" + strings.Repeat("x", mergeLen)
			put(whole)
			length += len(whole)
			for k := range levels {
				if order == "shortened" {
					k = levels - k
				}
				put(prefix(k))
				trie.Remove("", "", prefix(k), 1)
			}
		}
		if kept := heap() - before; kept > 3*length+100<<10 || trie.Len() != filters {
			t.Errorf("%s: %d filters of %d bytes keep %d", order, trie.Len(), length, kept)
		}
	}
}

// TestPut_Remote: a route refers to no memory of its caller, also after its node was split.
func TestPut_Remote(t *testing.T) {
	trie, names := New[int](), []string{}
	var freed []weak.Pointer[byte]
	for length := range 2 * inlineLen {
		name := strings.Repeat("m", 20) + fmt.Sprint(length/4, "/+/a/b/c/d/e/+/", strings.Repeat("x", length))
		key := name + strings.Repeat(" ", 4096)
		trie.Put(key[:20], mqtt.Share{Filter: key[20:len(name)]}, Options{Flags: Remote}, 1)
		names, freed = append(names, name), append(freed, weak.Make(unsafe.StringData(key)))
	}
	runtime.GC()
	for i, name := range names {
		if _, had := trie.Get(name[:20], mqtt.Share{Filter: name[20:]}, 1); !had || freed[i].Value() != nil {
			t.Errorf("%s: found %v, freed %v", name, had, freed[i].Value() == nil)
		}
	}
}
