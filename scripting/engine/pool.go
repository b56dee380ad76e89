package engine

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// maxWaitingCalls is the number of calls of a script that may wait for a free state. Further calls fail.
const maxWaitingCalls = 1000

// instance is a runner in a pool. Owned by the call that has taken it.
type instance struct {
	runner
	from   *cell        // where ready has found it; may be nil
	memory *ledger.Hold // of the tenant whose call has created it; may be nil
}

// Close frees the state and releases its charge.
func (in *instance) Close() {
	in.runner.Close()
	in.memory.Close()
}

// cell holds a free state. It fills a cache line.
type cell struct {
	atomic.Pointer[instance]
	_ [56]byte
}

// pool has the free states of a version. Taking and returning a state needs no lock. Only calls
// that must wait take mu.
type pool struct {
	free    []cell       // its length is the maximum number of states
	nearby  sync.Pool    // of *cell: those that each processor has used last
	created atomic.Int64 // states that exist or are being created
	keep    bool         // states are kept between calls and were all created in advance
	grow    func() (*instance, error)
	// replace runs a function that creates a replacement for a discarded state, and returns false if the engine has
	// stopped. failed is called if the creation fails.
	replace func(func()) bool
	failed  func(error)
	// A tenant whose call creates a state beyond the first uncharged ones reserves stateBytes in memory.
	memory     fair.Pool
	stateBytes int64
	uncharged  int64
	// neverBlocks is set if calls only compute. A tenant then creates and uses at most one state for each processor.
	neverBlocks bool
	// hasTimers reports whether calls have started timers that are pending.
	hasTimers func() bool

	wishes     atomic.Pointer[[]*wish] // see claim; written with mu held
	retired    atomic.Bool
	maxWaiting int          // maximum number of waiting calls
	waiting    atomic.Int64 // number of waiting calls
	tenants    fair.Slots   // see takeInTurn
	holders    fair.Slots   // see takeShare

	mu        sync.Mutex
	queue     []chan *instance
	creations map[string]int // charged states, by tenant
	calls     map[string]int // that have entered, by tenant
}

func newPool(size, waiting int, grow func() (*instance, error)) *pool {
	return &pool{free: make([]cell, size), maxWaiting: waiting, grow: grow, creations: map[string]int{}, calls: map[string]int{},
		hasTimers: func() bool { return true }}
}

// Errors of calls that did not get a state.
var (
	errBusy         = errors.New("too many calls are waiting for a Lua state; see script.max_states and num_states")
	errDisconnected = errors.New("the connection has ended while its hook waited for a state")
	errTimeout      = errors.New("no state became free within script.timeout")
	errRetired      = errors.New("scripting: the version was replaced") // try the new version
)

// prefill creates n states ahead of demand.
func (p *pool) prefill(n int) error {
	for range n {
		in, err := p.grow()
		if err != nil {
			return err
		}
		p.created.Add(1)
		p.put(in)
	}
	return nil
}

// grab returns a free state, or nil.
func (p *pool) grab() *instance {
	for i := range p.free {
		if p.free[i].Load() != nil {
			if in := p.free[i].Swap(nil); in != nil {
				return in
			}
		}
	}
	return nil
}

// fit says how well a state suits a call for a tenant; less is better. Tenants keep apart if they can: a timer waits for the state that has
// started it, and fills its heap.
type fit int

const (
	ownTimers fit = iota // and no others, which leaves the remaining states free of them
	noTimers
	paidFor  // the tenant has created it, and must not be charged for another because others use it
	borrowed // another tenant has created it, and it has no timers of others
	mixedTimers
	foreignTimers
)

func (in *instance) fitFor(tenant string) fit {
	creator := fair.Tenant(in.memory)
	own, others := in.Port().HasTimers(tenant)
	switch {
	case !others && creator != "" && creator != tenant:
		return borrowed
	case !others && own:
		return ownTimers
	case !others:
		return noTimers
	case creator == tenant:
		return paidFor
	case own:
		return mixedTimers
	}
	return foreignTimers
}

// grabFor returns the free state that suits a tenant best, or nil if none is at least as good as worst. For "" it is grab.
func (p *pool) grabFor(tenant string, worst fit) *instance {
	if tenant == "" || p.keep {
		return p.grab()
	}
	for {
		var best *instance
		at, least := 0, worst+1
		for i := 0; i < len(p.free) && least > ownTimers; i++ {
			if in := p.free[i].Load(); in != nil {
				if f := in.fitFor(tenant); f < least {
					best, at, least = in, i, f
				}
			}
		}
		if best == nil || p.free[at].CompareAndSwap(best, nil) {
			return best
		}
	}
}

// worstFit returns the worst state that a tenant takes instead of creating one. It creates no more for keeping apart than it has calls. It
// borrows no state for a second call, because the tenant that has paid for it would have to create another.
func (p *pool) worstFit(tenant string) fit {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch calls := p.calls[tenant]; {
	case !p.neverBlocks && p.creations[tenant] >= calls: // otherwise see countCreation
		return foreignTimers
	case calls <= 1 && !p.hasTimers():
		return borrowed
	}
	return paidFor
}

// ready returns a free state, or nil if there is none or the pool is retired. It prefers the state that this processor
// has used last, which is in its cache.
func (p *pool) ready() *instance {
	if p.retired.Load() {
		return nil
	}
	if c, ok := p.nearby.Get().(*cell); ok {
		in := c.Swap(nil)
		if in != nil {
			in.from = c
			return in
		}
	}
	return p.grab()
}

// readyFor returns a free state that suits a tenant, or nil if there is none or the pool is retired.
func (p *pool) readyFor(tenant string) *instance {
	if tenant == "" || p.retired.Load() {
		return p.ready()
	}
	return p.grabFor(tenant, paidFor)
}

// take returns a free state, a new one, or the first that is returned within the given time. tenant is "" for other
// callers. A tenant that has no room for a new state takes any, or waits.
func (p *pool) take(tenant string, timeout time.Duration) (*instance, error) {
	if p.retired.Load() {
		return nil, errRetired
	}
	if in := p.grabFor(tenant, p.worstFit(tenant)); in != nil {
		return in, nil
	}
	// With keep all states were created in advance, but a discarded one may be missing.
	if n := p.created.Add(1); n <= int64(len(p.free)) {
		memory, ok := p.reserve(tenant, n)
		if ok && (memory == nil || p.countCreation(tenant, 1)) {
			in, err := p.create(memory)
			if err != nil && memory != nil {
				p.countCreation(tenant, -1)
			}
			return in, err
		}
		memory.Close()
	}
	p.created.Add(-1)
	if in := p.grabFor(tenant, foreignTimers); in != nil {
		return in, nil
	}
	return p.wait(tenant, timeout)
}

// reserve charges a tenant with the nth state, and reports whether it has room for that. memory is nil if the state is not charged.
func (p *pool) reserve(tenant string, n int64) (memory *ledger.Hold, ok bool) {
	if tenant == "" || p.keep || n <= p.uncharged {
		return nil, true
	}
	memory = p.memory.Hold(tenant)
	return memory, memory.Reserve(p.stateBytes) == nil
}

// countCreation counts a charged state that a tenant is about to create (n = 1) or has failed to create (n = -1). It returns false if
// neverBlocks rules that out.
func (p *pool) countCreation(tenant string, n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.neverBlocks && p.creations[tenant]+n > runtime.GOMAXPROCS(0) {
		return false
	}
	p.creations[tenant] += n
	return true
}

// create creates a state that is already counted in created and charged to memory. An error reverses both.
func (p *pool) create(memory *ledger.Hold) (*instance, error) {
	in, err := p.grow()
	if err != nil {
		p.created.Add(-1)
		memory.Close()
		return nil, err
	}
	in.memory = memory
	return in, nil
}

// few reports whether the script has a fixed number of states, of which about all can compute at once.
func (p *pool) few() bool { return p.keep && int64(len(p.free)) <= p.uncharged }

// sizeFor returns the number of states that a tenant can count on: the maximum, or the existing ones if it has no room for another.
func (p *pool) sizeFor(tenant string) int {
	n := p.created.Load()
	memory, ok := p.reserve(tenant, n+1)
	memory.Close()
	if ok {
		return len(p.free)
	}
	return min(int(n), len(p.free))
}

// waitersPerTenant is how many calls of one tenant may be in the queue of a pool.
const waitersPerTenant = 2

// takeInTurn is take for the call of a tenant, "" = none. Its further calls wait outside the queue, so they neither fill it nor
// delay the calls of others. That wait also ends with ctx.
func (p *pool) takeInTurn(ctx context.Context, tenant string, timeout time.Duration) (*instance, error) {
	if tenant == "" {
		return p.take("", timeout)
	}
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	release, err := p.tenants.Take(ctx, tenant, waitersPerTenant)
	if err != nil {
		return nil, errTimeout
	}
	defer release()
	return p.take(tenant, time.Until(deadline))
}

// takeShare is takeInTurn for a call that may block. A tenant gets three quarters of the states for those, and at least one. Unless
// there is an error, the caller calls release after it has returned the state.
func (p *pool) takeShare(ctx context.Context, tenant string, timeout time.Duration) (in *instance, release func(), err error) {
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if release, err = p.enter(ctx, tenant); err != nil {
		return nil, nil, err
	}
	if in, err = p.takeInTurn(ctx, tenant, time.Until(deadline)); err != nil {
		release()
		return nil, nil, err
	}
	return in, release, nil
}

// enter waits until a tenant may hold one more state. It returns errTimeout if ctx ends first. Otherwise the caller must call release.
func (p *pool) enter(ctx context.Context, tenant string) (release func(), err error) {
	share := max(1, p.sizeFor(tenant)*3/4)
	if p.neverBlocks {
		share = min(share, runtime.GOMAXPROCS(0))
	}
	leave, err := p.holders.Take(ctx, tenant, share)
	if err != nil {
		return nil, errTimeout
	}
	p.countCall(tenant, 1)
	return func() {
		p.countCall(tenant, -1)
		leave()
	}, nil
}

func (p *pool) countCall(tenant string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls[tenant] += n
}

func (p *pool) wait(tenant string, timeout time.Duration) (*instance, error) {
	if p.waiting.Add(1) > int64(p.maxWaiting) {
		p.waiting.Add(-1)
		return nil, errBusy
	}
	defer p.waiting.Add(-1)
	mine := make(chan *instance, 1)
	p.mu.Lock()
	p.queue = append(p.queue, mine)
	in := p.grab() // a state may have been returned before mine was in the queue
	if p.retired.Load() && in == nil {
		mine <- nil
	}
	p.mu.Unlock()
	if in != nil {
		return p.leave(mine, in), nil
	}
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case in := <-mine:
		if in == nil { // a state was discarded: a new one may be created
			return p.take(tenant, timeout)
		}
		return in, nil
	case <-t.C:
		if in := p.leave(mine, nil); in != nil {
			return in, nil
		}
		return nil, errTimeout
	}
}

// leave removes mine from the queue. If a state was given to mine meanwhile, leave returns it, or
// passes it on if the caller has one already.
func (p *pool) leave(mine chan *instance, have *instance) *instance {
	p.mu.Lock()
	for i, c := range p.queue {
		if c == mine {
			p.queue = append(p.queue[:i], p.queue[i+1:]...)
			break
		}
	}
	p.mu.Unlock()
	select {
	case in := <-mine:
		switch {
		case in == nil: // the version was replaced, or a state was discarded
		case have == nil:
			return in
		default:
			p.put(in)
		}
	default:
	}
	return have
}

// put returns a state to the pool.
func (p *pool) put(in *instance) {
	if p.handToClaim(in) || p.handToWaiter(in) {
		return
	}
	if p.retired.Load() {
		in.Close()
		return
	}
	c := p.putFree(in)
	if !p.keep { // otherwise consecutive calls should find the same variables
		p.nearby.Put(c)
	}
	if p.waiting.Load() > 0 { // a call has begun to wait meanwhile
		if again := p.grab(); again != nil && !p.handToWaiter(again) {
			p.putFree(again)
		}
	}
	if p.retired.Load() {
		p.drain()
	}
}

// putClaimed is put after a claim. Waiting calls come first, so that the timers of several tenants cannot keep a state among themselves.
func (p *pool) putClaimed(in *instance) {
	if !p.handToWaiter(in) {
		p.put(in)
	}
}

// putFree stores a state, if possible where it was, and returns the cell. There is one for each state, but other calls may
// change which is empty.
func (p *pool) putFree(in *instance) *cell {
	c := in.from
	in.from = nil
	for i := 0; c == nil || c.Load() != nil || !c.CompareAndSwap(nil, in); i++ {
		c = &p.free[i%len(p.free)]
	}
	return c
}

// handToWaiter gives a state to the first waiting call, if there is one.
func (p *pool) handToWaiter(in *instance) bool {
	if p.waiting.Load() == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return false
	}
	p.queue[0] <- in
	p.queue = p.queue[1:]
	return true
}

// discard closes a state after an error and lets replace create another one, outside of the
// caller's loop. If that fails, the next call that needs a state tries again. The charge passes to the new state.
func (p *pool) discard(in *instance) {
	if p.retired.Load() {
		in.Close()
		return
	}
	in.runner.Close()
	memory := in.memory
	started := p.replace(func() {
		next, err := p.create(memory)
		if err != nil {
			p.handToWaiter(nil) // wake a waiting call, which may create a state
			p.failed(fmt.Errorf("a state was discarded and cannot be replaced: %w", err))
			return
		}
		p.put(next)
	})
	if !started {
		memory.Close()
	}
}

// retire closes the free states, and every other state when it is returned. The version is no
// longer active.
func (p *pool) retire() {
	p.retired.Store(true)
	p.drain()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.queue {
		c <- nil
	}
	p.queue = nil
}

func (p *pool) drain() {
	for in := p.grab(); in != nil; in = p.grab() {
		in.Close()
	}
}
