package fair

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// Pool is a pool of the ledger in which only tenants are charged, see broker.Host.TenantPool. nil has no tenants.
type Pool func(mountpoint string) *ledger.Hold

// Hold returns an empty Hold of a mountpoint, or nil if that is not a tenant. It does not block.
func (p Pool) Hold(mountpoint string) *ledger.Hold {
	if p == nil {
		return nil
	}
	return p(mountpoint)
}

// All returns a Pool that treats every mountpoint as a tenant.
func All(p *ledger.Pool) Pool {
	return func(mountpoint string) *ledger.Hold { return p.Hold(ledger.Mountpoint(mountpoint)) }
}

// Tenant returns the mountpoint of a result of Pool.Hold, "" for nil.
func Tenant(h *ledger.Hold) string { return h.Principal().Identity().Mountpoint }

// Queue returns the items of each mountpoint in order, and those of different mountpoints in turns. The zero value is empty.
// Not safe for concurrent use.
type Queue[T any] struct {
	items map[string][]T // none is empty
	turns []string       // the keys of items, the next one first
	total int
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.total }

// LenOf returns the number of items of a mountpoint.
func (q *Queue[T]) LenOf(mountpoint string) int { return len(q.items[mountpoint]) }

// Push adds an item.
func (q *Queue[T]) Push(mountpoint string, x T) {
	if q.items == nil {
		q.items = map[string][]T{}
	}
	own := q.items[mountpoint]
	if own == nil {
		q.turns = append(q.turns, mountpoint)
	}
	q.items[mountpoint] = append(own, x)
	q.total++
}

// Pop removes the next item. The queue must not be empty.
func (q *Queue[T]) Pop() (x T) {
	mountpoint := q.turns[0]
	own := q.items[mountpoint]
	x, own[0] = own[0], x
	q.turns = q.turns[1:]
	if len(own) > 1 {
		q.items[mountpoint], q.turns = own[1:], append(q.turns, mountpoint)
	} else {
		delete(q.items, mountpoint)
	}
	q.total--
	return x
}

// Slots has a semaphore for each mountpoint. In front of a queue that serves in the order of arrival, it bounds how many
// callers of one mountpoint can be ahead of another's. Safe for concurrent use. The zero value is ready.
type Slots struct {
	semaphores sync.Map // of chan struct{}, by slotsKey
}

type slotsKey struct {
	mountpoint string
	limit      int
}

// Take waits until fewer than limit callers with this mountpoint and limit hold a slot. The caller must call release, unless Take
// returns the error of ctx.
func (s *Slots) Take(ctx context.Context, mountpoint string, limit int) (release func(), err error) {
	key := slotsKey{mountpoint, limit}
	entry, found := s.semaphores.Load(key)
	if !found {
		entry, _ = s.semaphores.LoadOrStore(key, make(chan struct{}, limit))
	}
	slots := entry.(chan struct{})
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ErrBusy is the error of Slots.TakeForRequest if there was no slot in time.
var ErrBusy = errors.New("the tenant's share of the connections is in use")

// TakeForRequest is Take for a request to a server, which goes on working after the caller has given up. If ctx has a deadline, it waits for
// half of the remaining time at most, and then returns ErrBusy: otherwise each request of a long queue would time out just after it is sent.
// A caller that abandons its request should keep the slot.
func (s *Slots) TakeForRequest(ctx context.Context, mountpoint string, limit int) (release func(), err error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return s.Take(ctx, mountpoint, limit)
	}
	wait, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	release, err = s.Take(wait, mountpoint, limit)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), ErrBusy)
	}
	return release, nil
}
