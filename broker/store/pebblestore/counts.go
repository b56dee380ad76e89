package pebblestore

import (
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// refCounts holds the reference counts of shared messages. Owned by the committer.
type refCounts struct {
	cache map[uint64]*refCount
	dirty []uint64 // changed by the group, in order of first change
	read  int64    // total bytes that readCount has read; a first count is stored with its message

	// seen has the messages of the current store.Batch. The value is 0 for a message with one reference,
	// unnumbered for a shared message without a number, and otherwise its number.
	seen map[*mqtt.Message]uint64
}

// refCount is the reference count of a shared message.
type refCount struct {
	n       uint64
	message *mqtt.Message // while it is not in the database
	dirty   bool
}

// maxCounts is the number of counts that are cached between groups.
const maxCounts = 1 << 16

// unnumbered marks a message that has no number yet.
const unnumbered = 1<<64 - 1

// findShared finds the messages to which several changes of a batch refer.
func (c *refCounts) findShared(ops []store.Op) {
	clear(c.seen)
	if len(ops) < 2 {
		return
	}
	for i := range ops {
		var m *mqtt.Message
		switch ops[i].Kind {
		case store.Append:
			m = ops[i].Entry.Message
		case store.PutRetained:
			m = ops[i].Message
		default:
			continue
		}
		if _, again := c.seen[m]; again {
			c.seen[m] = unnumbered
		} else {
			c.seen[m] = 0
		}
	}
}

// refer adds a reference to m and returns its number, 0 if m is not shared.
func (c *refCounts) refer(ids *idAllocator, m *mqtt.Message) uint64 {
	mid := c.seen[m]
	switch mid {
	case 0:
		return 0
	case unnumbered:
		mid = ids.message()
		c.seen[m] = mid
		c.cache[mid] = &refCount{message: m, dirty: true}
		c.dirty = append(c.dirty, mid)
	}
	c.cache[mid].n++
	return mid
}

// release removes one reference to a shared message.
func (c *refCounts) release(p *plan, mid uint64) error {
	x := c.cache[mid]
	if x == nil {
		n, err := p.readCount(mid)
		if err != nil {
			return err
		}
		x = &refCount{n: n}
		c.cache[mid] = x
	}
	if x.n == 0 {
		return damaged(appendID(nil, tagMessage, mid), errCount)
	}
	x.n--
	if !x.dirty {
		x.dirty = true
		c.dirty = append(c.dirty, mid)
	}
	return nil
}

var errCount = errors.New("has fewer references than entries refer to it")

// readCount reads the reference count of a shared message from the database.
func (p *plan) readCount(mid uint64) (uint64, error) {
	for _, tag := range []byte{tagCount, tagMessage} {
		p.key = appendID(p.key[:0], tag, mid)
		v, c, err := p.db.Get(p.key)
		if errors.Is(err, pebble.ErrNotFound) {
			continue
		}
		if err != nil {
			return 0, err
		}
		d := view(v)
		n := d.count()
		p.refs.read += int64(len(v))
		c.Close()
		if d.err != nil {
			return 0, damaged(p.key, d.err)
		}
		return n, nil
	}
	return 0, damaged(p.key, errMissing)
}

var errMissing = errors.New("is missing, although an entry refers to it")

// write stores new messages and changed counts. It deletes messages without references.
func (c *refCounts) write(p *plan) error {
	for _, mid := range c.dirty {
		if err := p.writeCount(mid, c.cache[mid]); err != nil {
			return err
		}
		if x := c.cache[mid]; x.n == 0 {
			delete(c.cache, mid)
		} else {
			x.dirty, x.message = false, nil
		}
	}
	c.dirty = c.dirty[:0]
	clear(c.seen)
	if len(c.cache) > maxCounts {
		clear(c.cache)
	}
	return nil
}

func (p *plan) writeCount(mid uint64, x *refCount) error {
	body := appendID(nil, tagMessage, mid)
	switch {
	case x.n == 0 && x.message != nil:
		return nil // never stored
	case x.n == 0:
		if err := p.b.Delete(body, nil); err != nil {
			return err
		}
		return p.b.Delete(appendID(nil, tagCount, mid), nil)
	case x.message != nil:
		p.scratch = appendBody(p.scratch[:0], x.n, x.message)
		return p.b.Set(body, p.scratch, nil)
	}
	p.scratch = appendCount(p.scratch[:0], x.n)
	return p.b.Set(appendID(nil, tagCount, mid), p.scratch, nil)
}

// idAllocator assigns the numbers of sessions and shared messages. They are reserved in blocks, so that
// no number is used twice, even after a crash. Owned by the committer.
type idAllocator struct {
	next, reserved [2]uint64 // [0] for sessions, [1] for messages
}

const numberBlock = 1 << 16

func (a *idAllocator) session() uint64 { a.next[0]++; return a.next[0] }
func (a *idAllocator) message() uint64 { a.next[1]++; return a.next[1] }

// write reserves a new block if the current group uses numbers beyond the last one.
func (a *idAllocator) write(p *plan) error {
	if a.next[0] <= a.reserved[0] && a.next[1] <= a.reserved[1] {
		return nil
	}
	v := []byte{codecVersion}
	for i := range a.next {
		if a.next[i] > a.reserved[i] {
			a.reserved[i] = a.next[i] + numberBlock
		}
		v = binary.AppendUvarint(v, a.reserved[i])
	}
	return p.b.Set(keyIDs, v, nil)
}

// read continues after the reserved numbers.
func (a *idAllocator) read(db *pebble.DB) error {
	v, c, err := db.Get(keyIDs)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer c.Close()
	d := view(v)
	d.version()
	for i := range a.next {
		a.next[i] = d.uvarint(unnumbered - numberBlock)
		a.reserved[i] = a.next[i]
	}
	if err := d.end(); err != nil {
		return damaged(keyIDs, err)
	}
	return nil
}
