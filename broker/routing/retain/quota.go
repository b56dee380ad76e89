package retain

import (
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Limit sets the function that returns the limit of all messages in bytes; 0 is unlimited. f must
// neither block nor call the store. Limit must be called before other methods.
func (s *Store) Limit(f func() int64) { s.limit = f }

// LimitMountpoints is like Limit for the messages of each mountpoint. A negative limit is none.
func (s *Store) LimitMountpoints(f func(mountpoint string) int64) { s.spaceLimit = f }

// Usage returns the number and the bytes of the messages of a mountpoint.
func (s *Store) Usage(mountpoint string) (messages int, bytes int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if sp := s.spaces[mountpoint]; sp != nil {
		return len(sp.byTopic), sp.bytes
	}
	return 0, 0
}

// RoomInMountpoint is like Room, but considers only the limit of the mountpoint.
func (s *Store) RoomInMountpoint(m *mqtt.Message) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.roomInSpaceLocked(m)
}

func (s *Store) roomInSpaceLocked(m *mqtt.Message) bool {
	if s.spaceLimit == nil {
		return true
	}
	limit, used := s.spaceLimit(m.Mountpoint), int64(0)
	if limit < 0 {
		return true
	}
	if sp := s.spaces[m.Mountpoint]; sp != nil {
		used = sp.bytes
	}
	more := s.growthLocked(m)
	return more <= 0 || used+more <= limit
}

// growthLocked returns the bytes that m needs beyond the message that it replaces.
func (s *Store) growthLocked(m *mqtt.Message) int64 {
	if e := s.getLocked(m.Mountpoint, m.Topic); e != nil {
		return sizeOf(m) - max(e.bytes(), overhead+int64(len(m.Topic))+smallPayload)
	}
	return sizeOf(m)
}

// smallPayload is the size in bytes up to which a payload can always replace another one. A
// sensor's value that grows by a digit must not be refused.
const smallPayload = 64

// Room reports whether Publish would store m. Near the limit it refuses messages of users with the
// most retained data. A message that replaces one of similar size is always accepted.
func (s *Store) Room(m *mqtt.Message) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.roomLocked(m)
}

// roomLocked is Room for callers that hold the lock.
func (s *Store) roomLocked(m *mqtt.Message) bool {
	if !s.roomInSpaceLocked(m) {
		return false
	}
	if s.limit == nil {
		return true
	}
	limit := s.limit()
	if limit == 0 || s.bytes+sizeOf(m) < limit/10*9 { // for all users
		return true
	}
	more, free := s.growthLocked(m), limit-s.bytes
	return more <= 0 || more <= free && (m.Owner.IsZero() || quota.May(s.owned[m.Owner], free))
}

// sizeOf returns the bytes that m needs when stored.
func sizeOf(m *mqtt.Message) int64 {
	n := overhead + int64(len(m.Topic)+len(m.Payload)+len(m.Properties))
	if len(m.Properties) > 0 || !m.Expires.IsZero() || m.Publisher.Mountpoint != m.Mountpoint {
		n += propertiesOverhead
	}
	return n
}
