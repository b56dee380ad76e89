package retain

import (
	"unsafe"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Limit sets the function that returns the limit of all messages in bytes; 0 is unlimited. f must
// neither block nor call the store. Limit must be called before other methods.
func (s *Store) Limit(f func() int64) { s.limit = f }

// LimitTopics sets a function that may refuse further topics in a mountpoint. The rules of Limit apply.
func (s *Store) LimitTopics(f func(mountpoint string) error) { s.mayAddTopic = f }

// RefusesTopic returns the error of the function of LimitTopics, unless the topic of m has a message.
func (s *Store) RefusesTopic(m *mqtt.Message) error {
	if s.mayAddTopic == nil || m.Mountpoint == "" {
		return nil
	}
	sp := s.rlock(m.Mountpoint)
	defer sp.mu.RUnlock()
	return s.refusesTopicLocked(sp, m)
}

func (s *Store) refusesTopicLocked(sp *space, m *mqtt.Message) error {
	if s.mayAddTopic != nil {
		if err := s.mayAddTopic(m.Mountpoint); err != nil && sp.byTopic[m.Topic] == nil {
			return err
		}
	}
	return nil
}

// ChargeTo makes the store charge its messages to a ledger. b has further limits; its name and size are set here. The store must be
// empty and not in use.
func (s *Store) ChargeTo(l *ledger.Ledger, b ledger.Budget) {
	b.Name, b.Resource, b.LongLived = "retained", ledger.Memory, true
	b.Limit = func() int64 {
		if s.limit == nil {
			return 0
		}
		return s.limit()
	}
	s.pool, s.ledger = l.Pool(b).Replicated(), l
	l.CountOnDisk(s.pool)
}

// Usage returns the number and the bytes of the messages of a mountpoint other than the default one.
func (s *Store) Usage(mountpoint string) (messages int, bytes int64) {
	sp := s.rlock(mountpoint)
	defer sp.mu.RUnlock()
	return len(sp.byTopic), s.pool.UsedIn(mountpoint)
}

// growthLocked returns the bytes that m needs beyond the message that it replaces.
func (s *Store) growthLocked(sp *space, m *mqtt.Message) int64 {
	from := ledger.PaidBy(m.Mountpoint, m.Publisher.Mountpoint)
	// The tenant of a moved message gains nothing by replacing the message of another.
	if e := sp.byTopic[m.Topic]; e != nil && (from == m.Mountpoint || e.paidBy(m.Mountpoint) == from) {
		return sizeOf(m) - max(e.bytes(), overhead+int64(len(m.Topic))+smallPayload) +
			originCharge(from, m.Publisher.ClientID) - originCharge(from, e.origin.client)
	}
	return sizeOf(m) + headroom(from, len(m.Payload)) + originCharge(from, m.Publisher.ClientID)
}

// usualClientID is the length in bytes up to which client identifiers are charged alike, so that one client can replace the message of another.
const usualClientID = 48

// originCharge returns what is charged for the origin of a message. Messages often share one, but a tenant could prevent that.
func originCharge(mountpoint, client string) int64 {
	if mountpoint == "" {
		return 0
	}
	return int64(unsafe.Sizeof(origin{})) + int64(max(usualClientID, len(client)))
}

// smallPayload is the size in bytes up to which a payload can always replace another one. A
// sensor's value that grows by a digit must not be refused.
const smallPayload = 64

// headroom returns what is charged in advance for the growth of a payload to smallPayload, which would otherwise take a tenant
// beyond its share.
func headroom(mountpoint string, payload int) int64 {
	if mountpoint == "" {
		return 0
	}
	return int64(max(0, smallPayload-payload))
}

// Refuses returns an error of package ledger or of RefusesTopic if Publish would not store m. Near the limit it refuses messages of the
// tenants and users with the most retained data. A message that replaces one of similar size is always accepted.
func (s *Store) Refuses(m *mqtt.Message) error {
	sp := s.rlock(m.Mountpoint)
	defer sp.mu.RUnlock()
	return s.refusesLocked(sp, m)
}

// refusesLocked is Refuses for callers that hold the lock.
func (s *Store) refusesLocked(sp *space, m *mqtt.Message) error {
	if err := s.refusesTopicLocked(sp, m); err != nil {
		return err
	}
	payer := ledger.PayerOf(m)
	if mountpoint := payer.Identity().Mountpoint; s.ledger.DiskIsShort(mountpoint) && !payer.IsZero() {
		growth := s.growthLocked(sp, m)
		if !s.ledger.MayReplace(mountpoint) {
			growth = max(growth, int64(len(m.Payload)))
		}
		if err := s.ledger.CheckDisk(m.Mountpoint, payer, growth); err != nil {
			return err
		}
	}
	if s.pool.Check(payer, sizeOf(m)+smallPayload+originCharge(payer.Identity().Mountpoint, m.Publisher.ClientID)) == nil { // saves the lookup of the topic
		return nil
	}
	return s.pool.Check(payer, s.growthLocked(sp, m))
}

// sizeOf returns the bytes that m needs when stored.
func sizeOf(m *mqtt.Message) int64 {
	n := overhead + int64(len(m.Topic)+len(m.Payload)+len(m.Properties))
	if needsProperties(m) {
		n += propertiesOverhead + int64(m.ExcessNameBytes())
	}
	return n
}
