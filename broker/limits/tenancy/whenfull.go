package tenancy

import "slices"

// WhenFull says what happens to a QoS 1 or 2 message for a queue that is full or has reached a quota.
type WhenFull int64

// Values of queue_when_full. The numbers are stored.
const (
	DropNew WhenFull = iota
	DropOldest
	Refuse
)

var whenFullNames = [...]string{"drop_new", "drop_oldest", "refuse"}

// ParseWhenFull returns the value with a name, or DropNew and false.
func ParseWhenFull(name string) (WhenFull, bool) {
	i := slices.Index(whenFullNames[:], name)
	return WhenFull(max(0, i)), i >= 0
}

func (w WhenFull) valid() bool { return w == DropNew || w == DropOldest || w == Refuse }

// String returns the name of w, or "default" if it leaves the choice to the broker.
func (w WhenFull) String() string {
	if !w.valid() {
		return "default"
	}
	return whenFullNames[w]
}

// SetWhenFull sets the choice of the broker.
func (s *Accounts) SetWhenFull(w WhenFull) { s.whenFull.Store(int64(w)) }

// WhenFull returns the choice for a mountpoint: that of its tenant, or else that of the broker.
func (s *Accounts) WhenFull(mountpoint string) WhenFull {
	if s == nil {
		return DropNew
	}
	if w := s.Of(mountpoint).Limits().WhenFull; w.valid() {
		return w
	}
	return WhenFull(s.whenFull.Load())
}
