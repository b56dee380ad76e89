package session

import (
	"math/rand/v2"
	"testing"
)

// TestIdentifiers_Model compares with a map.
func TestIdentifiers_Model(t *testing.T) {
	var none *identifiers
	if none.remove(1); none.has(1) {
		t.Error("nil has an identifier")
	}
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		set, twin := &identifiers{}, map[uint16]bool{}
		around, width := rnd.IntN(1<<16), 1+rnd.IntN(2000)
		for range 2000 {
			id := uint16(around + rnd.IntN(width))
			if rnd.IntN(2) == 0 {
				set.add(id)
				twin[id] = true
			} else {
				set.remove(id)
				delete(twin, id)
			}
			if id = uint16(around + rnd.IntN(width)); set.has(id) != twin[id] {
				t.Fatalf("seed %d: %d: %v, want %v", seed, id, set.has(id), twin[id])
			}
		}
		for id := range uint16(1<<16 - 1) {
			set.remove(id)
		}
		if set.remove(1<<16 - 1); len(set.blocks) > 0 {
			t.Fatalf("seed %d: %d blocks are left", seed, len(set.blocks))
		}
	}
}

func TestIdentifiers_Shrink(t *testing.T) {
	var s identifiers
	for i := range uint16(1000) {
		s.add(64 * i)
	}
	if n := s.bytes(true); n < 1000*(blockBytes+storedIDBytes) || !s.many(false) {
		t.Errorf("they count %d bytes", n)
	}
	for i := range uint16(1000) {
		s.remove(64 * i)
	}
	if cap(s.blocks) > 2*fewBlocks || s.bytes(true) != 0 {
		t.Errorf("%d blocks and %d bytes stay", cap(s.blocks), s.bytes(true))
	}
}
