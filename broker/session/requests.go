package session

import (
	"github.com/lunemq/lunemq/broker/limits/shrink"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// RequestBytes returns the approximate memory of a request, which may be nil.
func RequestBytes(r *mqtt.Request) int64 {
	if r == nil {
		return 0
	}
	return 80 + int64(len(r.Topic))
}

// Requests returns each mqtt.Subscription.Requested that is set, by the filter of its subscription. The map is read-only,
// and guarded by the client's lock.
func (s *State) Requests() map[string]*mqtt.Request { return s.subscriptions.requests() }

func (l *subscriptions) requests() map[string]*mqtt.Request {
	if l.more == nil || l.more.extras == nil {
		return nil
	}
	return l.more.extras.requests
}

// setRequest sets the request of an existing subscription; nil removes it.
func (l *subscriptions) setRequest(filter string, r *mqtt.Request) {
	old := l.requests()[filter]
	if r == old {
		return
	}
	more := l.expand()
	more.bytes += RequestBytes(r) - RequestBytes(old)
	switch extras := ensure(&more.extras); {
	case r == nil:
		shrink.Delete(&extras.requests, &extras.peakRequests, filter)
		l.releaseExtras()
	case extras.requests == nil:
		extras.requests = map[string]*mqtt.Request{filter: r}
	default:
		extras.requests[filter] = r
	}
}
