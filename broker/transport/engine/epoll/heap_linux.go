package epoll

import "container/heap"

// timers is a heap of connections, ordered by the time at which the loop must serve them. The heap and the
// fields due and heapIndex of its members are guarded by loop.mu.
type timers []*conn

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, k int) bool { return t[i].pos.due < t[k].pos.due }
func (t timers) Swap(i, k int) {
	t[i], t[k] = t[k], t[i]
	t[i].pos.heapIndex, t[k].pos.heapIndex = int32(i+1), int32(k+1)
}

func (t *timers) Push(c any) {
	*t = append(*t, c.(*conn))
	c.(*conn).pos.heapIndex = int32(len(*t))
}

func (t *timers) Pop() any {
	last := len(*t) - 1
	c := (*t)[last]
	(*t)[last], *t = nil, (*t)[:last]
	c.pos.heapIndex = 0
	return c
}

// first returns the earliest time.
func (t timers) first() int64 {
	if len(t) == 0 {
		return never
	}
	return t[0].pos.due
}

// set adds c or changes its time.
func (t *timers) set(c *conn, at int64) {
	c.pos.due = at
	if c.pos.heapIndex == 0 {
		heap.Push(t, c)
	} else {
		heap.Fix(t, int(c.pos.heapIndex)-1)
	}
}

// remove removes c if it is a member.
func (t *timers) remove(c *conn) {
	if c.pos.heapIndex != 0 {
		heap.Remove(t, int(c.pos.heapIndex)-1)
	}
}
