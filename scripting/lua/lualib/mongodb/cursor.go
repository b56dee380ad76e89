package mongodb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Limits for cursors that scripts do not close.
const (
	maxCursors    = 1000
	cursorIdle    = time.Minute
	sweepInterval = 5 * time.Second
)

// cursor is an open MongoDB cursor. Owned by the call that uses it.
type cursor struct {
	*mongo.Cursor
	used   time.Time
	pool   string       // whose connections it uses
	tenant string       // that has opened it, "" = none
	memory *ledger.Hold // its present batch; nil outside a tenant
}

// maxBatch is the size in bytes of the largest batch of documents that a server sends. A client can limit only their number.
const maxBatch = 16 << 20

// ChargeTo makes the driver charge the batches of tenants' cursors to a pool, and the largest possible one to another while it
// is being fetched. Call it before the first use.
func (d *Database) ChargeTo(batches, fetches fair.Pool) { d.batches, d.fetches.Pool = batches, fetches }

type replySizeKey struct{}

// replySizes tells fetch the size of a batch, which the driver's cursor does not.
var replySizes = &event.CommandMonitor{Succeeded: func(ctx context.Context, e *event.CommandSucceededEvent) {
	if size, ok := ctx.Value(replySizeKey{}).(*int64); ok {
		*size = int64(len(e.Reply))
	}
}}

// fetch calls f, which replaces the batch of a cursor. For a tenant it waits until there is room for the largest batch, or no other
// fetch is in progress. It fails if the tenant has no room to keep the batch.
func (d *Database) fetch(ctx context.Context, c *cursor, f func(context.Context) error) error {
	leave, err := d.fetches.Enter(ctx, c.tenant, func() int64 { return maxBatch })
	if err != nil {
		return fmt.Errorf("waiting for the tenant's other cursors: %w", err)
	}
	var size int64
	err = f(context.WithValue(ctx, replySizeKey{}, &size))
	leave()
	c.memory.Close()
	for err == nil && c.memory != nil && c.memory.Size() < size {
		// In pieces, because the last reservation of a tenant may exceed its part of the pool.
		if c.memory.Reserve(min(size-c.memory.Size(), 1<<20)) != nil {
			return fmt.Errorf("the tenant has no room for %d more bytes in open cursors (see ledger show pool=script_cursors); "+
				"close them with mongodb.close, or set a smaller batchsize", size)
		}
	}
	return err
}

// next advances a cursor, and reports whether it has a document.
func (d *Database) next(ctx context.Context, c *cursor) (found bool, err error) {
	advance := func(ctx context.Context) error {
		found = c.Next(ctx)
		return c.Err()
	}
	if c.RemainingBatchLength() > 0 || c.ID() == 0 {
		err = advance(ctx)
	} else {
		err = d.fetch(ctx, c, advance)
	}
	return found, err
}

// end closes the cursor in the background.
func (c *cursor) end() {
	c.memory.Close() // at once, so that the script can open another
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_ = c.Close(ctx)
	}()
}

// cursors has the idle cursors by random names. The zero value is ready
// for use. Safe for concurrent use. No other lock is taken while mu is held.
type cursors struct {
	mu      sync.Mutex
	all     map[string]*cursor
	sweeper *time.Timer // set while a call of sweep is pending
}

// add stores a cursor and returns its name.
func (c *cursors) add(one *cursor) (string, error) {
	one.used = time.Now()
	name := "cursor-" + rand.Text()
	if !c.hasRoomFor(one.tenant) || !c.put(name, one) {
		one.end()
		return "", errors.New("too many open cursors; close them with mongodb.close")
	}
	return name, nil
}

// hasRoomFor reports whether a tenant is below its share of maxCursors. "" has no share.
func (c *cursors) hasRoomFor(tenant string) bool {
	if tenant == "" {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	own := int64(0)
	for _, one := range c.all {
		if one.tenant == tenant {
			own++
		}
	}
	return quota.May(own, int64(maxCursors-len(c.all)))
}

func (c *cursors) put(name string, one *cursor) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = map[string]*cursor{}
	}
	if len(c.all) >= maxCursors {
		return false
	}
	c.all[name] = one
	if c.sweeper == nil {
		c.sweeper = time.AfterFunc(sweepInterval, func() { c.sweep(time.Now()) })
	}
	return true
}

// remove removes and returns a cursor. It returns nil if the cursor does not exist or another call
// uses it.
func (c *cursors) remove(name string) *cursor {
	c.mu.Lock()
	defer c.mu.Unlock()
	one := c.all[name]
	delete(c.all, name)
	return one
}

// sweep closes cursors that were not used for cursorIdle.
func (c *cursors) sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, one := range c.all {
		if now.Sub(one.used) > cursorIdle {
			delete(c.all, name)
			one.end()
		}
	}
	switch {
	case len(c.all) > 0:
		c.sweeper.Reset(sweepInterval)
	case c.sweeper != nil:
		c.sweeper.Stop()
		c.sweeper = nil
	}
}

// take pushes the next document, or with n > 0 an array of the next n documents. It pushes false if
// there is none. The cursor is closed after its last document.
func (d *Database) take(L *lua.LState, s *sandbox.State, what string, n int) int {
	name := lua.LVAsString(L.Get(1))
	c := d.cursors.remove(name)
	if c == nil {
		L.Push(lua.LFalse) // the cursor had ended
		return 1
	}
	ctx, cancel := s.Context()
	defer cancel()
	open := false
	defer func() {
		if !open || !d.cursors.put(name, c) {
			c.end()
		}
	}()
	_, release, err := d.pools.Use(ctx, c.pool)
	if err != nil {
		L.RaiseError("mongodb.%s: %s", what, err.Error())
	}
	defer release()
	list := lualib.NewTable(L, s, 0, 0)
	for i := 1; i <= max(n, 1); i++ {
		found, err := d.next(ctx, c)
		if err != nil {
			L.RaiseError("mongodb.%s: %s", what, err.Error())
		}
		if !found {
			break
		}
		var doc bson.D
		s.Charge(L, costRaw*len(c.Current))
		if err := c.Decode(&doc); err != nil {
			L.RaiseError("mongodb.%s: %s", what, err.Error())
		}
		s.Put(L, list, lua.LNumber(i), toLua(L, s, doc))
	}
	c.used, open = time.Now(), c.ID() != 0 || c.RemainingBatchLength() > 0
	switch {
	case list.Len() == 0:
		L.Push(lua.LFalse)
	case n == 0:
		L.Push(list.RawGetInt(1))
	default:
		L.Push(list)
	}
	return 1
}
