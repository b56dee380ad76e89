package mqtt

import (
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func TestPrincipal_EqualDuringAndAfterLoad(t *testing.T) {
	all := func() (list [3 * blockIdentities]Principal) {
		for i := range list {
			list[i] = Identity{Source: "passwd", Name: strconv.Itoa(i)}.Principal()
		}
		return list
	}
	done := LoadPrincipals()
	var other sync.WaitGroup
	var concurrent [3 * blockIdentities]Principal
	other.Go(func() { concurrent = all() })
	loaded := all()
	other.Wait()
	done()
	runtime.GC()
	if loaded != concurrent || loaded != all() {
		t.Error("an identity has several principals")
	}
	for i, p := range loaded {
		if p.Username() != strconv.Itoa(i) {
			t.Fatalf("principal %d is %v", i, p)
		}
	}
}

// TestInternTable_FreesUnused also has identities with equal hashes.
func TestInternTable_FreesUnused(t *testing.T) {
	for _, c := range []struct {
		loaders, length, remain int
	}{{0, 1, 1}, {1, 1, blockIdentities}, {1, maxBlockText + 1, 1}} {
		table := &internTable{byHash: map[uint64]*interned{}, loaders: c.loaders}
		intern := func(i uint64) *Identity {
			return table.intern(&Identity{Name: strings.Repeat("x", c.length), Generation: i}, i%7)
		}
		entries := func() (n int) {
			table.mu.RLock()
			defer table.mu.RUnlock()
			for _, e := range table.byHash {
				for ; e != nil; e = e.next {
					n++
				}
			}
			return n
		}
		const used = blockIdentities + 9
		var kept *Identity
		for i := range uint64(3*blockIdentities + 5) {
			if id := intern(i); i == used {
				kept = id
			}
		}
		table.addLoaders(-c.loaders)
		for entries() > c.remain { // a leak ends in the timeout of the test
			runtime.GC()
		}
		if intern(used) != kept || kept.Generation != used {
			t.Errorf("%+v: an identity in use was lost", c)
		}
	}
}
