package tasks

import "sync/atomic"

// Group is a sync.WaitGroup to which tasks may also be added during Wait. A sync.WaitGroup panics if that happens just as its last task
// ends. Safe for concurrent use. The zero value is ready.
type Group struct {
	count atomic.Int64
	idle  atomic.Pointer[chan struct{}] // closed when count falls to 0; nil = no goroutine waits
}

// Add counts one more task, which must call Done.
func (g *Group) Add() { g.count.Add(1) }

// Done ends a task.
func (g *Group) Done() {
	if g.count.Add(-1) != 0 {
		return
	}
	if idle := g.idle.Load(); idle != nil && g.idle.CompareAndSwap(idle, nil) {
		close(*idle)
	}
}

// Go runs f in a goroutine, as a task.
func (g *Group) Go(f func()) {
	g.Add()
	go func() {
		defer g.Done()
		f()
	}()
}

// Wait returns at a moment at which no task runs.
func (g *Group) Wait() {
	for {
		g.idle.CompareAndSwap(nil, new(make(chan struct{})))
		idle := g.idle.Load()
		if g.count.Load() == 0 {
			return
		}
		if idle != nil {
			<-*idle
		}
	}
}
