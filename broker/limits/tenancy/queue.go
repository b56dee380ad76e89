package tenancy

import "sync"

// Queue runs tasks in order, on one goroutine that exists while there are any. Safe for concurrent use; its lock is a leaf. The
// zero value is empty.
type Queue struct {
	mu      sync.Mutex
	tasks   []task
	keys    map[any]bool // of tasks
	running bool
}

type task struct {
	key  any
	work func()
}

// Go adds a task. work must not wait for clients, or for a later task.
func (q *Queue) Go(work func()) { q.add(task{nil, work}) }

// add adds a task, unless it has a key and one with that key has not begun yet.
func (q *Queue) add(t task) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.key != nil {
		if q.keys[t.key] {
			return
		}
		if q.keys == nil {
			q.keys = map[any]bool{}
		}
		q.keys[t.key] = true
	}
	q.tasks = append(q.tasks, t)
	if !q.running {
		q.running = true
		go func() {
			for work := q.next(); work != nil; work = q.next() {
				work()
			}
		}()
	}
}

// next removes the oldest task. After nil the goroutine must end.
func (q *Queue) next() func() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.tasks) == 0 {
		q.tasks, q.keys, q.running = nil, nil, false
		return nil
	}
	t := q.tasks[0]
	q.tasks[0], q.tasks = task{}, q.tasks[1:]
	delete(q.keys, t.key)
	return t.work
}

// Later calls work in the background, unless a call with the same comparable key is still waiting. A tenant has one Queue
// for that. A nil account starts a goroutine for each call.
func (a *Account) Later(key any, work func()) {
	if a == nil {
		go work()
		return
	}
	a.later.add(task{key, work})
}

// WaitingTasks returns the number of calls of Later that have not begun.
func (a *Account) WaitingTasks() int {
	a.later.mu.Lock()
	defer a.later.mu.Unlock()
	return len(a.later.tasks)
}
