package migrator

import (
	"context"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
)

// smallRecord is the recordBytes up to which migrationsPerOwner is limit enough.
const smallRecord = 32 << 10

// recordBytes returns about the memory that the record of a session needs on its way to another node.
func recordBytes(rec *store.Session) int64 {
	const subscriptionBytes = 32
	n := len(rec.Username) // with the rules of a token
	if rec.Will != nil {
		n += rec.Will.Message.Size()
	}
	for _, sub := range rec.Subscriptions {
		n += subscriptionBytes + len(sub.ShareName) + len(sub.Filter)
		if sub.Retained != nil {
			n += len(sub.Retained.After)
		}
		if sub.Requested != nil {
			n += len(sub.Requested.Topic)
		}
	}
	return transfer.Copies * int64(n)
}

// reservation is the room for the large record of a tenant's session. The old owner holds it until the migration is decided or given
// up, so it also bounds what the link and the new owner have. Guarded by Migrator.mu.
type reservation struct {
	id      uint64 // of the migration
	granted bool
	cancel  context.CancelFunc
}

// reserveRecord reports whether the step of a Ready may send rec now. Otherwise the step is repeated when there is room, unless its
// migration has ended. Other steps continue meanwhile, because the acknowledgements of a link may wait for them.
func (s *session) reserveRecord(ready *step, rec *store.Session) bool {
	m, id, bytes := s.migrator, ready.Message.ID, recordBytes(rec)
	if bytes <= smallRecord || m.node.Registry.Tenants.Of(s.key.Mountpoint) == nil {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.state.ID != id {
		return false
	}
	if s.reservation != nil {
		return s.reservation.granted
	}
	ctx, cancel := context.WithCancel(m.node.Context)
	r := &reservation{id: id, cancel: cancel}
	s.reservation = r
	m.node.Go(func() {
		leave, err := m.departures.Enter(ctx, s.key.Mountpoint, func() int64 { return bytes })
		if err != nil {
			return
		}
		defer leave()
		s.locked(func() {
			if s.reservation == r {
				r.granted = true
				s.push(*ready)
			}
		})
		<-ctx.Done()
	})
	return false
}
