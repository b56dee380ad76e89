package engine

import "sync"

// Grouped is a Handler whose connection shares its processor time with others, such as those of one tenant. However many of
// them have work, the engine keeps serving the connections outside of the group.
type Grouped interface {
	// Group returns the group, which must be comparable, or nil. It is called where Receive could be. The result may
	// change. An engine with a goroutine for each connection holds the lock during Receive, so
	// it should admit one holder for each processor.
	Group() sync.Locker
}

// GroupOf returns the group of a handler, or nil.
func GroupOf(h Handler) sync.Locker {
	if g, ok := h.(Grouped); ok {
		return g.Group()
	}
	return nil
}
