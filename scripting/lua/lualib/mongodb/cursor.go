package mongodb

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Limits for cursors that scripts do not close.
const (
	maxCursors = 1000
	cursorIdle = time.Minute
)

// cursor is an open MongoDB cursor. Owned by the call that uses it.
type cursor struct {
	*mongo.Cursor
	used   time.Time
	pool   string // whose connections it uses
	tenant string // that has opened it, "" = none
}

// end closes the cursor in the background.
func (c *cursor) end() {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_ = c.Close(ctx)
	}()
}

// cursors has the idle cursors by random names. The zero value is ready
// for use. Safe for concurrent use. No other lock is taken while mu is held.
type cursors struct {
	mu  sync.Mutex
	all map[string]*cursor
}

// add stores a cursor and returns its name.
func (c *cursors) add(one *cursor) (string, error) {
	one.used = time.Now()
	c.sweep(one.used)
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
		if !c.Next(ctx) {
			break
		}
		var doc bson.D
		s.Charge(L, costRaw*len(c.Current))
		if err := c.Decode(&doc); err != nil {
			L.RaiseError("mongodb.%s: %s", what, err.Error())
		}
		s.Put(L, list, lua.LNumber(i), toLua(L, s, doc))
	}
	if err := c.Err(); err != nil {
		L.RaiseError("mongodb.%s: %s", what, err.Error())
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
