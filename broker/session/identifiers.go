package session

import "slices"

// identifiers is a set of packet identifiers. Clients assign them sequentially, so those in use are close
// together, and 64 share one block. Owned by the holder of the client's lock; nil is empty.
type identifiers struct {
	blocks []block // by first, none of them empty
	count  int
}

// block has a bit for each identifier from 64 times first.
type block struct {
	bits  uint64
	first uint16
}

const (
	blockBytes = 16
	// storedIDBytes is about what the store needs for an identifier.
	storedIDBytes = 16
	// fewBlocks and fewIDs suffice for the window of an ordinary client.
	fewBlocks, fewIDs = 4, 32
)

// bytes returns the size of the set in memory, and also in the store if stored is set.
func (s *identifiers) bytes(stored bool) (n int64) {
	if s == nil || s.count == 0 {
		return 0
	}
	if stored {
		n = int64(s.count) * storedIDBytes
	}
	return n + int64(cap(s.blocks))*blockBytes
}

// many reports whether the set is larger than that of an ordinary client.
func (s *identifiers) many(stored bool) bool {
	return s != nil && (len(s.blocks) > fewBlocks || stored && s.count > fewIDs)
}

// at returns the index of the block of an identifier, or where it belongs.
func (s *identifiers) at(id uint16) (i int, has bool) {
	first, low, high := id/64, 0, len(s.blocks)
	for low < high {
		if mid := (low + high) / 2; s.blocks[mid].first < first {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < len(s.blocks) && s.blocks[low].first == first
}

// all returns the identifiers in order.
func (s *identifiers) all() (ids []uint16) {
	if s == nil {
		return nil
	}
	for _, b := range s.blocks {
		for i := range uint16(64) {
			if b.bits>>i&1 != 0 {
				ids = append(ids, 64*b.first+i)
			}
		}
	}
	return ids
}

// has reports whether an identifier is in the set.
func (s *identifiers) has(id uint16) bool {
	if s == nil {
		return false
	}
	i, has := s.at(id)
	return has && s.blocks[i].bits>>(id%64)&1 != 0
}

// add adds an identifier, unless it is present.
func (s *identifiers) add(id uint16) {
	i, has := s.at(id)
	if !has {
		s.blocks = append(s.blocks, block{})
		copy(s.blocks[i+1:], s.blocks[i:])
		s.blocks[i] = block{first: id / 64}
	}
	if bit := uint64(1) << (id % 64); s.blocks[i].bits&bit == 0 {
		s.blocks[i].bits |= bit
		s.count++
	}
}

// remove removes an identifier, if it is present.
func (s *identifiers) remove(id uint16) {
	if !s.has(id) {
		return
	}
	i, _ := s.at(id)
	s.blocks[i].bits &^= 1 << (id % 64)
	s.count--
	if s.blocks[i].bits != 0 {
		return
	}
	s.blocks = slices.Delete(s.blocks, i, i+1)
	if cap(s.blocks) > max(2*fewBlocks, 4*len(s.blocks)) {
		s.blocks = append([]block(nil), s.blocks...) // slices.Clone would keep the array of an empty one
	}
}
