package pebblestore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// summary is the record that counts the entries of a session up to a number. The entries above it are the tail, which
// a reader must count itself. The zero value describes a session without any records of tagEntry, and is not stored.
type summary struct {
	through         uint64
	messages, bytes int64 // of the entries up to through
	tail            bool  // there may be entries above through
	identifiers     bool  // there may be records of kindState or kindInbound
}

// Flags of a summary.
const (
	sumTail        = 1 << 0
	sumIdentifiers = 1 << 1
)

// append writes version 1 | flags 1 | through | messages | bytes.
func (s summary) append(b []byte) []byte {
	var flags byte
	if s.tail {
		flags |= sumTail
	}
	if s.identifiers {
		flags |= sumIdentifiers
	}
	b = binary.AppendUvarint(append(b, codecVersion, flags), s.through)
	return binary.AppendVarint(binary.AppendVarint(b, s.messages), s.bytes)
}

func decodeSummary(key, v []byte) (s summary, err error) {
	d := view(v)
	d.version()
	flags := d.flags(sumTail | sumIdentifiers)
	s.tail, s.identifiers = flags&sumTail != 0, flags&sumIdentifiers != 0
	s.through = d.uvarint(math.MaxUint64)
	s.messages, s.bytes = d.varint(), d.varint()
	if err := d.end(); err != nil {
		return s, damaged(key, err)
	}
	return s, nil
}

// readSummary reads the summary record of a session.
func readSummary(r pebble.Reader, sid uint64) (summary, error) {
	key := appendID(nil, tagSummary, sid)
	v, c, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return summary{}, nil
	}
	if err != nil {
		return summary{}, err
	}
	defer c.Close()
	return decodeSummary(key, v)
}

// keySummaries exists while the summaries are valid. It has the form of the key of a deleted session, with the number
// 0, which no session has. Versions without summaries therefore delete it in their first commit, and so does Salvage.
var keySummaries = appendID(nil, tagDeleted, 0)

// ensureSummaries counts all queues if the store is new, or was last changed by a program that does not update summaries.
func (s *files) ensureSummaries() error {
	if _, c, err := s.db.Get(keySummaries); err == nil {
		return c.Close()
	} else if !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	var sids []uint64
	err := s.scan(s.db, []byte{tagSession}, func(k, v []byte) (bool, error) {
		name, err := parseName(k)
		d := view(v)
		if sid := d.sessionNumber(); name.Mountpoint != store.InternalMountpoint {
			sids = append(sids, sid)
		}
		err = cmp.Or(err, d.err)
		if err != nil {
			return false, damaged(k, err)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if len(sids) > 0 {
		s.log.Info("counting the queued messages in the store; this is needed once after an upgrade or a repair", "dir", s.dir, "sessions", len(sids))
	}
	slices.Sort(sids)
	c, b := counter{db: s.db}, s.db.NewBatch()
	defer c.close()
	defer b.Close()
	if err := s.scan(s.db, []byte{tagSummary}, func(k, _ []byte) (bool, error) { return true, b.Delete(k, nil) }); err != nil {
		return err
	}
	for _, sid := range sids {
		sum := summary{tail: true, identifiers: true}
		if err := c.settle(sid, &sum); err != nil {
			return err
		}
		if sum.messages > 0 || sum.identifiers {
			if err := b.Set(appendID(nil, tagSummary, sid), sum.append(nil), nil); err != nil {
				return err
			}
		}
	}
	if err := b.Set(keySummaries, nil, nil); err != nil {
		return err
	}
	return b.Commit(pebble.Sync)
}

// counter reads the sizes of entries. It sees the state of the database at its first use, and is fastest for
// ascending keys.
type counter struct {
	db      pebble.Reader
	entries *pebble.Iterator // limited to one session and kind, so that it steps over no other tombstones
	bodies  *pebble.Iterator
	sizes   map[uint64]int64 // of shared messages
	key     []byte
	at      recordKey // position of entries, if valid
	valid   bool
}

func (c *counter) close() {
	for _, it := range []*pebble.Iterator{c.entries, c.bodies} {
		if it != nil {
			it.Close()
		}
	}
}

// seek moves the iterator to the first record at or above to that has the same session and kind.
func (c *counter) seek(to recordKey) (err error) {
	if c.valid && c.at == to {
		return nil
	}
	c.key = recordKey{to.sid, to.kind + 1, 0}.append(to.append(c.key[:0]))
	from, below := c.key[:entryKeyLen], c.key[entryKeyLen:]
	if c.entries != nil {
		c.entries.SetBounds(from, below)
	} else if c.entries, err = c.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: below}); err != nil {
		return err
	}
	c.at, c.valid, err = iteratorKey(c.entries, c.entries.SeekGE(from))
	return err
}

// each calls f at the records of a session and kind with numbers from first to last.
func (c *counter) each(sid uint64, k kind, first, last uint64, f func() error) error {
	err := c.seek(recordKey{sid, k, first})
	for err == nil && c.valid && c.at.number <= last {
		if err = f(); err == nil {
			c.at, c.valid, err = iteratorKey(c.entries, c.entries.Next())
		}
	}
	return err
}

// maxSizes is the number of sizes of shared messages that a counter keeps.
const maxSizes = 1 << 16

// size returns the mqtt.Message.Size of the entry at the iterator's position.
func (c *counter) size() (int64, error) {
	v, err := c.entries.ValueAndErr()
	if err != nil {
		return 0, err
	}
	d := view(v)
	d.delivery()
	if c.at.kind == kindInline {
		return messageSize(c.entries.Key(), &d)
	}
	mid := d.reference()
	if err := d.end(); err != nil {
		return 0, damaged(c.entries.Key(), err)
	}
	if size, ok := c.sizes[mid]; ok {
		return size, nil
	}
	if c.bodies == nil {
		o := &pebble.IterOptions{LowerBound: []byte{tagMessage}, UpperBound: []byte{tagMessage + 1}}
		if c.bodies, err = c.entries.Clone(pebble.CloneOptions{IterOptions: o}); err != nil {
			return 0, err
		}
	}
	c.key = appendID(c.key[:0], tagMessage, mid)
	if !c.bodies.SeekGE(c.key) || !bytes.Equal(c.bodies.Key(), c.key) {
		return 0, cmp.Or(c.bodies.Error(), damaged(c.key, errMissing))
	}
	if v, err = c.bodies.ValueAndErr(); err != nil {
		return 0, err
	}
	d = view(v)
	d.count()
	if c.sizes == nil || len(c.sizes) == maxSizes {
		c.sizes = map[uint64]int64{}
	}
	c.sizes[mid], err = messageSize(c.key, &d)
	return c.sizes[mid], err
}

// messageSize returns the size of the message with which a record ends.
func messageSize(key []byte, d *decoder) (int64, error) {
	var m mqtt.Message
	d.messageInto(&m, false)
	if d.end() != nil {
		return 0, damaged(key, d.err)
	}
	return int64(m.Size()), nil
}

// count adds the entries of one kind with numbers from first to last to sum, or with sign -1 subtracts them.
func (c *counter) count(sid uint64, k kind, first, last uint64, sign int64, sum *summary) error {
	return c.each(sid, k, first, last, func() error {
		size, err := c.size()
		sum.messages, sum.bytes = sum.messages+sign, sum.bytes+sign*size
		sum.through = max(sum.through, c.at.number)
		return err
	})
}

// countTail adds the tail of a session to its summary.
func (c *counter) countTail(sid uint64, sum *summary) error {
	had, first := sum.tail, sum.through+1
	sum.tail = false
	if !had || first == 0 {
		return nil
	}
	if err := c.count(sid, kindInline, first, math.MaxUint64, 1, sum); err != nil {
		return err
	}
	return c.count(sid, kindShared, first, math.MaxUint64, 1, sum)
}

// settle is countTail, and also finds out whether the session has packet identifiers.
func (c *counter) settle(sid uint64, sum *summary) error {
	if sum.identifiers {
		err := c.seek(recordKey{sid, kindState, 0})
		if err == nil && !c.valid {
			err = c.seek(recordKey{sid, kindInbound, 0})
		}
		if err != nil {
			return err
		}
		sum.identifiers = c.valid
	}
	return c.countTail(sid, sum)
}

// complete returns the store.Summary that belongs to a summary record, and whether it has any content.
func (c *counter) complete(sid uint64, sum summary) (s store.Summary, filled bool, err error) {
	if sum.identifiers {
		err = c.each(sid, kindState, 0, math.MaxUint64, func() error {
			id, _, err := decodeState(c.entries.Key(), c.entries.Value())
			if id != 0 {
				s.Sent = c.at.number
			}
			return err
		})
	}
	if sum.identifiers && err == nil {
		err = c.each(sid, kindInbound, 0, math.MaxUint64, func() error {
			if c.at.number > math.MaxUint16 {
				return damaged(c.entries.Key(), errValue)
			}
			s.Inbound = append(s.Inbound, uint16(c.at.number))
			return nil
		})
	}
	if err == nil {
		err = c.countTail(sid, &sum)
	}
	if sum.messages > 0 { // earlier builds have added messages with long names at a smaller size than they are subtracted
		s.Messages, s.Bytes, s.Last = int(sum.messages), int(min(max(0, sum.bytes), math.MaxInt)), sum.through
	}
	return s, s.Messages > 0 || len(s.Inbound) > 0, err
}
