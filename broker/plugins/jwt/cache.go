package jwt

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// loadPause is the least time from the end of one load to the next, however many unknown tokens arrive.
	loadPause = time.Second
	// retryInterval replaces a longer refresh_interval after a failure.
	retryInterval = 5 * time.Second
)

// keyCache has the latest keys of a provider. One goroutine, run, loads them. Safe for concurrent use.
type keyCache struct {
	load    func(context.Context) (*keySet, error)
	refresh time.Duration
	// loaded is called after each load, with the keys before and after it, which may be nil.
	loaded func(before, after *keySet, err error)
	// saved has the keys from before a restart, or nil. They are used only if the first load fails, because the
	// provider may have withdrawn them.
	saved *keySet

	keys   atomic.Pointer[keySet] // nil before the first load
	wanted chan struct{}          // holds one request for a load

	mu   sync.Mutex
	next *pendingLoad // the load that has not begun yet
}

// pendingLoad is a load that logins wait for.
type pendingLoad struct {
	done chan struct{}
	err  error // valid after done
}

var errStopped = errors.New("the provider was removed or has changed")

func newKeyCache(load func(context.Context) (*keySet, error), refresh time.Duration) *keyCache {
	return &keyCache{load: load, refresh: refresh, wanted: make(chan struct{}, 1), next: &pendingLoad{done: make(chan struct{})}}
}

// run loads the keys now, at intervals and on request, until ctx ends.
func (c *keyCache) run(ctx context.Context) {
	defer func() {
		c.next.err = errStopped // only this goroutine changes c.next
		close(c.next.done)
	}()
	for {
		wait := c.refresh
		if c.loadOnce(ctx) != nil {
			wait = min(wait, retryInterval)
		}
		due := time.After(wait)
		select {
		case <-ctx.Done():
			return
		case <-time.After(loadPause):
		}
		select {
		case <-ctx.Done():
			return
		case <-due:
		case <-c.wanted:
		}
	}
}

func (c *keyCache) loadOnce(ctx context.Context) error {
	c.mu.Lock()
	this := c.next
	c.next = &pendingLoad{done: make(chan struct{})}
	select {
	case <-c.wanted: // this load serves the request
	default:
	}
	c.mu.Unlock()
	defer close(this.done)

	before := c.keys.Load()
	set, err := c.load(ctx)
	switch {
	case err == nil: // also without a usable key: the provider has withdrawn the old ones
		c.keys.Store(set)
		err = set.unusable()
	case before == nil:
		c.keys.Store(c.saved)
	}
	this.err = err
	if ctx.Err() == nil {
		c.loaded(before, c.keys.Load(), err)
	}
	return err
}

// request asks for a load, and returns one that begins after the call.
func (c *keyCache) request() *pendingLoad {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case c.wanted <- struct{}{}:
	default:
	}
	return c.next
}

// update waits for a load that begins after the call, and returns its error. So a token with a key that the provider
// has already published is never refused because of the limit on loads.
func (c *keyCache) update(ctx context.Context) error {
	load := c.request()
	select {
	case <-load.done:
		return load.err
	case <-ctx.Done():
		return errors.New("timeout while waiting for the provider")
	}
}
