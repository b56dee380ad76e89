package bridge

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// subscriptions keeps the subscriptions of a bridge at the remote broker. It sends one filter at a time, because cloud
// brokers limit the filters per packet, and close the connection for one that they do not permit. It outlives
// connections. One goroutine owns it.
type subscriptions struct {
	b       *bridge
	list    []*request
	pending *request // sent and not answered, nil = none
	sentAt  time.Time
}

// request is one SUBSCRIBE or UNSUBSCRIBE, or the PUBLISH of the state.
type request struct {
	kind   requestKind
	filter packet.TopicFilter
	id     uint16

	done    bool
	err     error     // why it is not done, nil before the first answer
	retryAt time.Time // after a refusal; zero = now
	backoff retry.Backoff
	closes  int // consecutive connections that ended while it was pending
}

type requestKind uint8

const (
	unsubscribe requestKind = iota // from a pattern that was removed
	subscribe
	queryID  // see idQueryPrefix
	announce // publish stateConnected, with the filter as topic name
)

// firstRequestID is the packet identifier of the first request. Those of messages are lower.
const firstRequestID = 60000

// A request for which the remote broker has closed maxCloses connections in a row is sent less and less often, but at
// least every maxClosedBackoff. One that the bridge can do without is given up.
const (
	maxCloses        = 2
	maxClosedBackoff = 5 * time.Minute
)

func newSubscriptions(b *bridge) *subscriptions {
	s := &subscriptions{b: b}
	add := func(kind requestKind, f packet.TopicFilter) {
		s.list = append(s.list, &request{kind: kind, filter: f, id: firstRequestID + uint16(len(s.list))})
	}
	b.history.filters.Range(func(f, _ any) bool {
		if !slices.ContainsFunc(b.topics, func(t Topic) bool { return t.In && t.remote() == f }) {
			add(unsubscribe, packet.TopicFilter{Filter: f.(string)})
		}
		return true
	})
	for i := range b.topics {
		if t := &b.topics[i]; t.In {
			add(subscribe, packet.TopicFilter{Filter: t.remote(), QoS: t.QoS, NoLocal: t.Share == "", RetainAsPublished: true,
				RetainHandling: t.retained()})
		}
	}
	add(queryID, packet.TopicFilter{Filter: idQueryPrefix + b.set.brokerID})
	if b.spec.notifiesRemote() {
		add(announce, packet.TopicFilter{Filter: b.stateTopic()})
	}
	return s
}

// retained returns the retain handling of the subscription.
func (t *Topic) retained() mqtt.RetainHandling {
	if t.Retain {
		return mqtt.SendRetainedIfNew
	}
	return mqtt.DoNotSendRetained
}

// connected starts a connection. With MQTT 3.x, subscriptions that the session has are not repeated, because retained
// messages would be sent again.
func (s *subscriptions) connected(sessionPresent, private bool) {
	v5 := s.b.spec.Version == int(mqtt.V5)
	for _, r := range s.list {
		switch {
		case r.kind == queryID: // even without incoming topics, because the other side may have a bridge too
			r.done = v5 || !private || r.closes >= maxCloses
		case r.kind == subscribe && (v5 || !sessionPresent), r.kind == announce:
			r.done = false
		}
		if r.closes < maxCloses {
			r.err, r.retryAt = nil, time.Time{}
		}
	}
}

// next returns the packet to send now, or nil.
func (s *subscriptions) next(now time.Time, limit mqtt.QoS) packet.Packet {
	if r := s.pending; r != nil {
		if now.Sub(s.sentAt) < answerTimeout {
			return nil
		}
		s.refuse(r, errors.New("no answer"), now)
	}
	for _, r := range s.list {
		if r.done || now.Before(r.retryAt) {
			continue
		}
		s.pending, s.sentAt = r, now
		if r.kind == announce {
			return &packet.Publish{PacketID: r.id, Topic: r.filter.Filter, Payload: []byte(stateConnected), QoS: mqtt.AtLeastOnce, Retain: true}
		}
		if r.kind == unsubscribe {
			return &packet.Unsubscribe{PacketID: r.id, Filters: []string{r.filter.Filter}}
		}
		if r.kind == subscribe {
			s.b.history.filters.Store(r.filter.Filter, nil)
		}
		f := r.filter
		f.QoS = min(f.QoS, limit)
		return &packet.Subscribe{PacketID: r.id, Topics: []packet.TopicFilter{f}}
	}
	return nil
}

// answered handles a SUBACK or UNSUBACK. refusal is nil for success.
func (s *subscriptions) answered(id uint16, refusal error, now time.Time) {
	i := int(id) - firstRequestID
	if i < 0 || i >= len(s.list) {
		return
	}
	r := s.list[i]
	r.closes = 0
	if refusal != nil {
		s.refuse(r, refusal, now)
		return
	}
	if s.pending == r {
		s.pending = nil
	}
	r.done, r.err = true, nil
	r.backoff.Reset()
	if r.kind == unsubscribe {
		s.b.history.filters.Delete(r.filter.Filter)
	}
}

// announced handles a PUBACK if it is that of the state, and reports whether it is.
func (s *subscriptions) announced(a packet.Ack, now time.Time) bool {
	r := s.list[len(s.list)-1]
	if r.kind != announce || r.id != a.PacketID {
		return false
	}
	if a.Code.IsError() {
		s.b.logOnce("the remote broker refuses the state of the bridge; "+stateRemedy, r.filter.Filter, withReason(a.Code, a.ReasonString))
	}
	s.answered(r.id, nil, now)
	return true
}

const stateRemedy = "change notification_topic, or set notifications_local_only"

func (s *subscriptions) refuse(r *request, why error, now time.Time) {
	if s.pending == r {
		s.pending = nil
	}
	if r.kind != subscribe {
		r.done = true
		return
	}
	r.err = fmt.Errorf("the subscription to %s was refused: %w", r.filter.Filter, why)
	r.retryAt = now.Add(r.backoff.Next(time.Second, s.b.spec.Restart))
	s.b.lacksSubscription(r.err)
}

// disconnected ends a connection. If a request was pending, the returned error may name it.
func (s *subscriptions) disconnected(err error, now time.Time) error {
	r := s.pending
	s.pending = nil
	if r == nil {
		return err
	}
	r.closes++
	if r.closes < maxCloses {
		return err
	}
	if r.kind == announce {
		r.err = errors.New("the remote broker closes the connection when the bridge publishes its state; " + stateRemedy)
		r.retryAt = now.Add(r.backoff.Next(time.Second, maxClosedBackoff))
		return &blamed{err, "the state of the bridge was pending"}
	}
	r.done = r.kind != subscribe
	r.err = fmt.Errorf("the remote broker closes the connection when the bridge subscribes to %s", r.filter.Filter)
	r.retryAt = now.Add(r.backoff.Next(time.Second, maxClosedBackoff))
	return &blamed{err, "the subscription to " + r.filter.Filter + " was pending"}
}

// settled reports whether each request has been tried on this connection, and none is pending. missing is the reason
// for a subscription that is not granted, or nil.
func (s *subscriptions) settled() (ok bool, missing error) {
	for _, r := range s.list {
		if !r.done && r.err == nil {
			return false, nil
		}
		if !r.done && missing == nil {
			missing = r.err
		}
	}
	return s.pending == nil, missing
}

// refusalOf returns the error for a SUBACK that refuses its subscription.
func refusalOf(p *packet.Suback) error {
	for _, code := range p.Codes {
		if code.IsError() {
			return errors.New(withReason(code, p.ReasonString))
		}
	}
	return nil
}

// maxReason is how many bytes of a reason string are kept. Each message in flight may get one.
const maxReason = 200

func withReason(code mqtt.ReasonCode, reason string) string {
	if reason == "" {
		return code.String()
	}
	return code.String() + ": " + logs.Shorten(reason, maxReason)
}
