package gossip

import "iter"

// index finds the places of records by the hashes of their keys. It has no pointers and no keys, so a record costs it about
// 10 bytes and the garbage collector nothing. Shards grow one at a time, which keeps the pauses short.
type index [256]shard

// shard is a hash table with linear probing. A slot has the upper bits of a hash and a place, or is 0.
//
// Source: Knuth, The Art of Computer Programming, volume 3, §6.4, algorithms L and R.
type shard struct {
	slots []uint64
	used  int
}

// place is the number of a chunk, from 1 on, and an offset in it.
type place uint64

const (
	placeBits = 40
	placeMask = 1<<placeBits - 1
	minSlots  = 8
)

func slotOf(hash uint64, p place) uint64 { return hash&^placeMask | uint64(p) }

// home returns where the search for a hash or slot begins.
func (s *shard) home(hash uint64) int {
	return int(hash >> placeBits * uint64(len(s.slots)) >> (64 - placeBits))
}

func (s *shard) next(i int) int {
	if i+1 == len(s.slots) {
		return 0
	}
	return i + 1
}

// seek returns the first position from the home of a hash on that has a given content, which must exist.
func (s *shard) seek(hash, slot uint64) int {
	i := s.home(hash)
	for s.slots[i] != slot {
		i = s.next(i)
	}
	return i
}

// resize leaves two sevenths of the slots empty.
func (s *shard) resize() {
	old := s.slots
	s.slots = make([]uint64, max(minSlots, s.used*7/5))
	for _, slot := range old {
		if slot != 0 {
			s.slots[s.seek(slot, 0)] = slot
		}
	}
}

// candidates returns the places that were added with a hash, and rarely others.
func (x *index) candidates(hash uint64) iter.Seq[place] {
	return func(yield func(place) bool) {
		s := &x[byte(hash)]
		for i := s.home(hash); s.used > 0 && s.slots[i] != 0; i = s.next(i) {
			if (s.slots[i]^hash)>>placeBits == 0 && !yield(place(s.slots[i]&placeMask)) {
				return
			}
		}
	}
}

func (x *index) add(hash uint64, p place) {
	s := &x[byte(hash)]
	s.used++
	if 6*s.used > 5*len(s.slots) {
		s.resize()
	}
	s.slots[s.seek(hash, 0)] = slotOf(hash, p)
}

func (x *index) move(hash uint64, from, to place) {
	s := &x[byte(hash)]
	s.slots[s.seek(hash, slotOf(hash, from))] = slotOf(hash, to)
}

func (x *index) remove(hash uint64, p place) {
	s := &x[byte(hash)]
	free := s.seek(hash, slotOf(hash, p))
	for i := s.next(free); s.slots[i] != 0; i = s.next(i) {
		h := s.home(s.slots[i])
		if stays := free < h && h <= i || i < free && (free < h || h <= i); !stays {
			s.slots[free], free = s.slots[i], i
		}
	}
	s.slots[free] = 0
	s.used--
	if len(s.slots) > minSlots && 4*s.used < len(s.slots) {
		s.resize()
	}
}
