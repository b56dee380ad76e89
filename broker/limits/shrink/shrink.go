package shrink

import "maps"

// Delete deletes a key, and replaces the map by a copy once it has less than a quarter of its peak length. Delete maintains
// peak, which starts at 0. The amortized cost is constant. A loop over the map may delete only its current key.
func Delete[K comparable, V any](m *map[K]V, peak *int, key K) {
	const smallest = 8 // the slots of any map
	*peak = max(*peak, len(*m))
	delete(*m, key)
	if n := len(*m); *peak > smallest && 4*n < *peak {
		smaller := make(map[K]V, n)
		maps.Copy(smaller, *m)
		*m, *peak = smaller, n
	}
}

// Pop removes and returns the first element of a list, which must have one. It replaces the list by a copy once that fills less
// than a quarter of its array. Pop maintains peak, which starts at 0. The amortized cost is constant.
func Pop[E any](list *[]E, peak *int) E {
	const smallest = 16
	first := (*list)[0]
	clear((*list)[:1])
	*list, *peak = (*list)[1:], max(*peak, cap(*list))
	if *peak > smallest && 4*len(*list) < *peak {
		*list, *peak = append([]E(nil), *list...), 0
	}
	return first
}
