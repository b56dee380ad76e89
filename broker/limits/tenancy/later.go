package tenancy

import "sync"

// tasks is the background work of a tenant. Its lock is a leaf.
type tasks struct {
	mu      sync.Mutex
	order   []any
	waiting map[any]func() // nil while no goroutine runs them
}

// Later calls work in the background, unless a call with the same comparable key is still waiting. A tenant has one goroutine
// for that, so work must not wait for clients. A nil account starts a goroutine for each call.
func (a *Account) Later(key any, work func()) {
	if a == nil {
		go work()
		return
	}
	t := &a.tasks
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting == nil {
		t.waiting = map[any]func(){}
		go func() {
			for work := t.next(); work != nil; work = t.next() {
				work()
			}
		}()
	}
	if t.waiting[key] == nil {
		t.order, t.waiting[key] = append(t.order, key), work
	}
}

// next removes the oldest task. After nil the goroutine must end.
func (t *tasks) next() func() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.order) == 0 {
		t.order, t.waiting = nil, nil
		return nil
	}
	work := t.waiting[t.order[0]]
	delete(t.waiting, t.order[0])
	t.order = t.order[1:]
	return work
}

// WaitingTasks returns the number of calls of Later that have not begun.
func (a *Account) WaitingTasks() int {
	a.tasks.mu.Lock()
	defer a.tasks.mu.Unlock()
	return len(a.tasks.order)
}
