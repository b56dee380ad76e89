package conn

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// loadBacklog retries if the store does not have the queued messages. It waits for pending commits without a limit.
const (
	loadRetryDelay = 2 * time.Millisecond
	loadTries      = 5000 // ten seconds in total
)

// loadBacklog reads queued messages that are only in the store, page by page, while the client accepts them.
// At most one runs per connection. A later Flush with room starts it again. No lock is held while the store
// is read.
func (c *Conn) loadBacklog() {
	for tries := 0; ; {
		cl := c.client.Load()
		want, ok := c.continueLoading()
		if !ok {
			return
		}
		endTurn := c.awaitLoadTurn()
		if endTurn == nil {
			return
		}
		memory := backlogPages.Get(session.LoadPage)
		page, err := c.readBacklog(want, memory[:0], endTurn)
		progress := c.backlogLoaded(want, page, err)
		clear(page)
		backlogPages.Put(memory)
		if len(page) == session.LoadPage { // the next page is read meanwhile
			c.spawn(func() { cl.Flush(time.Now()) })
		} else {
			cl.Flush(time.Now())
		}
		switch {
		case err != nil:
			return
		case progress:
			tries = 0
			if c.srv.Store.Busy() { // expired messages are completed as fast as they are read
				<-time.After(loadRetryDelay)
			}
		case want.before != math.MaxUint64:
			<-time.After(loadRetryDelay)
		default:
			tries++
			if tries > loadTries || !want.inflight && want.after >= want.newest {
				tries = 0
				c.dropMissingBacklog(want)
			}
			<-time.After(loadRetryDelay)
		}
	}
}

// backlogRange is the part of a queue that loadBacklog reads next: the numbers between after and before, both
// exclusive, and up to newest.
type backlogRange struct {
	after, before uint64
	newest        uint64 // number of the session's newest message
	inflight      bool   // for messages in flight, see session.Machine.WantsReload
}

// loadSlots limits how many connections read the store at a time, since a page can be as large as a
// message. The zero value is ready.
type loadSlots struct {
	once sync.Once
	used tenancy.Semaphore
}

const (
	maxLoaders = 4
	// loadPause is how long a slot stays taken after a large page while memory is short.
	loadPause = 250 * time.Millisecond
	// confinedLoadRate is how many bytes per second a tenant loads while it pins too much memory, so that the counts keep up.
	confinedLoadRate = 8 << 20
)

// backlogPages has the memory for readBacklog.
var backlogPages queue.Pool[store.Entry]

// awaitLoadTurn waits until the connection may read a page. The caller then calls end with the bytes that it has read. It returns nil if the
// connection ends first.
func (c *Conn) awaitLoadTurn() (end func(bytes int)) {
	slots, a, ended := &c.srv.loads, c.account(), c.info.WaitContext(context.Background()).Done()
	slots.once.Do(func() { slots.used = make(tenancy.Semaphore, maxLoaders) })
	confined := false
	if a == nil {
		if !slots.used.LockUnless(ended) {
			return nil
		}
	} else {
		if !a.Loading.LockUnless(ended) {
			return nil
		}
		cl := c.lock()
		confined = cl.OverAllowance()
		c.unlock(cl)
		slots.used.Lock()
	}
	return func(bytes int) {
		release := func() {
			slots.used.Unlock()
			if confined {
				time.AfterFunc(time.Duration(bytes)*time.Second/confinedLoadRate, a.Loading.Unlock)
			} else if a != nil {
				a.Loading.Unlock()
			}
		}
		c.srv.Pressure.AddReceived(bytes)
		if bytes >= 2*session.LoadBytes && c.srv.Pressure.Allowance() > 0 {
			time.AfterFunc(loadPause, release)
		} else {
			release()
		}
	}
}

// readBacklog reads one page into an empty list, and ends the turn of awaitLoadTurn.
func (c *Conn) readBacklog(want backlogRange, page []store.Entry, endTurn func(bytes int)) (_ []store.Entry, err error) {
	bytes := 0
	defer func() { endTurn(bytes) }()
	_, err = c.srv.StoreReader.Queue(c.info.Key, want.after, func(e store.Entry) bool {
		// Messages that have come since are committed in any order: the store may lack one and have the next.
		if e.Number >= want.before || e.Number > want.newest {
			return false
		}
		page, bytes = append(page, e), bytes+e.Message.Size()
		return len(page) < session.LoadPage && bytes < session.LoadBytes
	})
	return page, err
}

// continueLoading reports whether there is a page to read. If not, loadBacklog ends.
func (c *Conn) continueLoading() (want backlogRange, ok bool) {
	cl := c.lock()
	defer c.unlock(cl)
	if !c.ended && cl.Attached(c) {
		want, ok = c.nextBacklogPage(cl)
	}
	c.running.set(loadingBacklog, ok)
	return want, ok
}

// nextBacklogPage returns the page that the session needs, if any. Called with the lock held.
func (c *Conn) nextBacklogPage(cl *registry.Client) (want backlogRange, ok bool) {
	if c.m.PausedForDrops() {
		return want, false
	}
	want.newest = cl.Session().Number()
	if number, ok := c.m.WantsReload(); ok {
		return backlogRange{after: number - 1, before: math.MaxUint64, newest: want.newest, inflight: true}, true
	}
	want.after, want.before, ok = cl.Session().WantsLoad()
	return want, ok
}

// backlogLoaded gives a page to the machine.
func (c *Conn) backlogLoaded(want backlogRange, page []store.Entry, err error) (progress bool) {
	cl := c.lock()
	defer c.unlock(cl)
	if c.ended || !cl.Attached(c) {
		return true // continueLoading ends the loop
	}
	if err != nil {
		c.running.remove(loadingBacklog)
		c.fail(time.Now(), err)
		return false
	}
	c.lendBuffer()
	if want.inflight {
		c.m.Reloaded(want.after+1, page, &c.buf.own)
		return true
	}
	progress = c.m.Loaded(time.Now(), page, &c.buf.own) || len(page) == 0 && cl.Session().SkipToGap(want.after, want.before)
	return cl.Session().CatchUp(want.before) || progress
}

// dropMissingBacklog counts messages as dropped that are missing in the store, unless the queue has changed
// since want was read.
func (c *Conn) dropMissingBacklog(want backlogRange) {
	cl := c.lock()
	n := 0
	if !c.ended && cl.Attached(c) {
		if now, _ := c.nextBacklogPage(cl); now == want {
			n = cl.Session().LoseBacklog()
		}
	}
	c.unlock(cl)
	if n == 0 {
		return
	}
	c.srv.Registry.Lost(n)
	defer cl.Flush(time.Now()) // for feeds, which have waited behind the backlog
	c.log(slog.LevelError, "messages counted in the queue are not in the store", slog.Any("messages", n))
}
