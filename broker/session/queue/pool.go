package queue

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Pool keeps slices of up to 2048 elements for reuse. The lists of a busy client fill and empty many times a second,
// and those of an idle one must hold no memory. Safe for concurrent use; the zero value is empty.
type Pool[T any] struct {
	bySize [12]sync.Pool // of the first elements, by the logarithm of the length
}

// Get returns n zero elements. n must be a power of two.
func (p *Pool[T]) Get(n int) []T {
	if i := bits.TrailingZeros(uint(n)); i < len(p.bySize) {
		if first, ok := p.bySize[i].Get().(*T); ok {
			return unsafe.Slice(first, n)
		}
	}
	return make([]T, n)
}

// Put takes a result of Get, or nil. The caller must have zeroed its elements, and must not use them afterwards.
func (p *Pool[T]) Put(list []T) {
	if i := bits.TrailingZeros(uint(cap(list))); i < len(p.bySize) {
		p.bySize[i].Put(unsafe.SliceData(list))
	}
}
