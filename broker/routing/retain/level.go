package retain

import (
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Branch is a topic together with the topics below it.
type Branch struct {
	Topic    string        // its name, which need not have a message itself
	Message  *mqtt.Message // of Topic, or nil; read-only
	Count    int           // messages of Topic and below it, without expired ones
	Capped   bool          // counting has stopped at a limit, so there are more
	Children bool          // there are messages below Topic
}

// NextBranch returns the first branch whose name begins with prefix, has no "/" after that, and follows the branch with the
// name behind. behind is nil for the first one. ok is false if there is none. NextBranch visits at most limit messages, so
// its time depends neither on the size of the branch nor on that of the level. Count is 0 if all of them have expired.
func (s *Store) NextBranch(now time.Time, mountpoint, prefix string, behind *string, limit int) (b Branch, ok bool) {
	from := prefix
	if behind != nil && compare(below(*behind), from) > 0 {
		from = below(*behind)
	}
	sp := s.rlock(mountpoint)
	defer sp.mu.RUnlock()
	spent := 0
	sp.ascend(from, func(e *entry) bool {
		name := e.topic()
		if !ok {
			if ok = strings.HasPrefix(name, prefix); !ok {
				return false
			}
			b.Topic = name[:len(prefix)+len(firstLevel(name[len(prefix):]))]
		}
		rest, within := strings.CutPrefix(name, b.Topic)
		if !within || rest != "" && rest[0] != '/' {
			return false
		}
		b.Children = b.Children || rest != ""
		b.Capped = spent >= limit
		if b.Capped {
			return false
		}
		spent += cost(name)
		if !e.expired(now) {
			b.Count++
			if rest == "" {
				b.Message = Snapshot{*e, mountpoint}.Message()
			}
		}
		return true
	})
	return b, ok
}
