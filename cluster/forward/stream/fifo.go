package stream

// fifo is a queue in a slice with a moving front. It is compacted once more than half of it is unused.
type fifo[T any] struct {
	all  []T
	head int
}

func (q *fifo[T]) len() int   { return len(q.all) - q.head }
func (q *fifo[T]) items() []T { return q.all[q.head:] }
func (q *fifo[T]) push(x T)   { q.all = append(q.all, x) }

// drop takes n off the front.
func (q *fifo[T]) drop(n int) {
	clear(q.all[q.head : q.head+n])
	q.head += n
	if q.head > len(q.all)/2 {
		q.set(append(q.all[:0], q.items()...))
	}
}

// keptItems is the capacity that a fifo keeps however few items it has.
const keptItems = 16 << 10

// set replaces what is queued by a prefix of the slice's own memory.
func (q *fifo[T]) set(items []T) {
	clear(q.all[len(items):])
	if cap(items) > keptItems && len(items) < cap(items)/4 {
		items = append([]T(nil), items...)
	}
	q.all, q.head = items, 0
}

// remove removes the items that keep refuses, and returns how many of them were before an index.
func (q *fifo[T]) remove(before int, keep func(*T) bool) (n int) {
	kept := q.all[:0]
	for i := range q.items() {
		x := q.all[q.head+i]
		if keep(&x) {
			kept = append(kept, x)
		} else if i < before {
			n++
		}
	}
	q.set(kept)
	return n
}
