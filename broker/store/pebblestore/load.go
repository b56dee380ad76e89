package pebblestore

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Session implements store.Loader.
func (s *files) Session(key mqtt.SessionKey) (r *store.Session, err error) {
	err = s.withDB(func() error {
		snap := s.db.NewSnapshot()
		defer snap.Close()
		k := appendName(nil, tagSession, key)
		v, c, err := snap.Get(k)
		if errors.Is(err, pebble.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		defer c.Close()
		subs, err := newSubscriptionReader(snap, k)
		if err != nil {
			return err
		}
		defer subs.close()
		if r, err = subs.session(k, v); err != nil || key.Mountpoint == store.InternalMountpoint {
			return err
		}
		d := view(v)
		sid := d.sessionNumber()
		sum, err := readSummary(snap, sid)
		if err != nil {
			return err
		}
		count := counter{db: snap}
		defer count.close()
		queue, filled, err := count.complete(sid, sum)
		if filled {
			r.Queue = &queue
		}
		return err
	})
	return r, err
}

// Count implements store.Loader.
func (s *files) Count() (n int, err error) {
	err = s.withDB(func() error {
		return s.scan(s.db, []byte{tagSession}, func(_, _ []byte) (bool, error) {
			n++
			return true, nil
		})
	})
	return n, err
}

// Load implements store.Loader. It reads a snapshot from the time of the call. It first collects the summaries,
// which have the order of the entries and not that of the sessions.
func (s *files) Load(f func(*store.Session, store.QueueReader) bool) error {
	return s.withDB(func() error {
		snap := s.db.NewSnapshot()
		defer snap.Close()
		sids, queues, err := s.summaries(snap)
		if err != nil {
			return err
		}
		subs, err := newSubscriptionReader(snap, nil)
		if err != nil {
			return err
		}
		defer subs.close()
		q := queueReader{db: snap, bodies: &s.bodies}
		defer q.close()
		var sid uint64
		var empty bool
		read := func(g func(store.Entry) bool) ([]uint16, error) {
			if empty {
				return nil, nil
			}
			_, err := q.read(sid, 1, g)
			if pebble.IsCorruptionError(err) {
				err = s.openError(err)
			}
			return q.inbound, err
		}
		return s.scan(snap, []byte{tagSession}, func(k, v []byte) (bool, error) {
			r, err := subs.session(k, v)
			if err != nil {
				return false, err
			}
			d := view(v)
			sid = d.sessionNumber()
			if empty = r.Key.Mountpoint != store.InternalMountpoint; empty {
				if i, found := slices.BinarySearch(sids, sid); found {
					r.Queue, empty = queues[i], false
				}
			}
			return f(r, read), nil
		})
	})
}

// summaries returns the numbers of the sessions that have entries or inbound identifiers, in ascending order, and their
// summaries.
func (s *files) summaries(r pebble.Reader) (sids []uint64, queues []*store.Summary, err error) {
	c := counter{db: r}
	defer c.close()
	var spare []store.Summary
	err = s.scan(r, []byte{tagSummary}, func(k, v []byte) (bool, error) {
		sum, err := decodeSummary(k, v)
		if err != nil {
			return false, err
		}
		queue, filled, err := c.complete(recordNumber(k), sum)
		if filled {
			if len(spare) == 0 {
				spare = make([]store.Summary, 256)
			}
			spare[0] = queue
			sids, queues, spare = append(sids, recordNumber(k)), append(queues, &spare[0]), spare[1:]
		}
		return true, err
	})
	return sids, queues, err
}
