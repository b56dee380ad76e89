package session

import (
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
)

// Messages can outlive their subscription, in the queue or in flight. Permissions apply to subscriptions, so a session remembers
// an ended one as long as it may have such messages. They are not sent if it is revoked. A message that came through no
// subscription, because an operator has moved it, is not affected.

// endedSubscriptions is stored as JSON in the session record. nil is empty.
type endedSubscriptions struct {
	List []endedSubscription `json:"list,omitempty"`
	// Overflow is set if List had no room for one. A message without a subscription then needs an ACL rule for its topic.
	Overflow bool `json:"overflow,omitempty"`
	// Shared is set if one was a shared subscription, even if List had no room for it.
	Shared bool `json:"shared,omitempty"`
	// Unlisted is set if List had no room for one that a hook has granted.
	Unlisted bool `json:"unlisted,omitempty"`
	// Unchecked is set by State.RequestCheck. It applies to the active subscriptions too.
	Unchecked bool `json:"unchecked,omitempty"`

	check   uint64    // see checkNumbers; 0 if the request is from the record
	endedAt time.Time // of the last subscription that has ended in this process
	// recent have ended without messages. One moves to List if a message for it was still being routed.
	recent []endedSubscription
	forgot bool // recent has overflowed, and stays empty: NoteStray handles such messages
}

type endedSubscription struct {
	Sent      string        `json:"filter"`
	QoS       mqtt.QoS      `json:"qos,omitempty"`
	Requested *mqtt.Request `json:"requested,omitempty"`
	ByHook    bool          `json:"by_hook,omitempty"`
	Revoked   bool          `json:"revoked,omitempty"`
}

const (
	maxEndedBytes = 4 << 10 // of one session
	// maxScan is the number of messages or subscriptions up to which they are compared one by one.
	maxScan = 128
	// routingTime is how long messages that were being routed at the end of a subscription may still arrive.
	routingTime = time.Second
)

func (e *endedSubscription) subscription() mqtt.Subscription {
	sub := options{qos: e.QoS}.of(e.Sent)
	sub.Requested, sub.ByHook = e.Requested, e.ByHook
	return sub
}

func (e *endedSubscription) bytes() int64 { return 48 + int64(len(e.Sent)) + RequestBytes(e.Requested) }

// delivers reports whether a message may have come through a subscription.
func delivers(sub mqtt.Subscription, it *mqtt.Queued) bool {
	if share := it.Delivery.Share; share != nil {
		return share.Name == sub.ShareName && share.Filter == sub.Filter
	}
	return sub.ShareName == "" && topic.Match(sub.Filter, it.Message.Topic)
}

func (l *endedSubscriptions) bytes() int64 {
	if l == nil {
		return 0
	}
	return endedBytes(l.List) + endedBytes(l.recent)
}

func endedBytes(list []endedSubscription) (n int64) {
	for i := range list {
		n += list[i].bytes()
	}
	return n
}

func (l *endedSubscriptions) encode() string {
	if l == nil {
		return ""
	}
	text, _ := json.Marshal(l) // cannot fail
	return string(text)
}

func decodeEnded(text string) *endedSubscriptions {
	if text == "" {
		return nil
	}
	l := new(endedSubscriptions)
	if json.Unmarshal([]byte(text), l) != nil {
		return &endedSubscriptions{Overflow: true, Shared: true}
	}
	return l
}

// NoteEnded records that the subscription to a filter as sent ends, or with revoked that its messages must not be sent any
// more. It reports whether the session record must be stored again.
func (s *State) NoteEnded(now time.Time, sent string, sub mqtt.Subscription, revoked bool) (changed bool) {
	e := endedSubscription{Sent: sent, Revoked: true}
	s.PruneEnded(now)
	l := ensure(&s.ended)
	if now.Sub(l.endedAt) > routingTime {
		l.recent, l.forgot = nil, false
	}
	l.endedAt, l.recent = now, slices.DeleteFunc(l.recent, func(x endedSubscription) bool { return x.Sent == sent })
	if !revoked {
		e = (endedSubscription{sent, sub.QoS, sub.Requested, sub.ByHook, false})
		if !s.MayHold(sub) {
			if !l.forgot && endedBytes(l.recent)+e.bytes() <= maxEndedBytes {
				l.recent = append(l.recent, e)
			} else {
				l.recent, l.forgot = nil, true
			}
			return sub.ShareName != "" && s.NoteLeftGroup(now) // one may still be being routed
		}
	}
	if sub.ShareName != "" && !l.Shared {
		l.Shared, changed = true, true
	}
	return s.addEnded(e) || changed
}

// JustEnded reports whether a subscription has ended so recently that the router may still deliver a message for it.
func (s *State) JustEnded(now time.Time) bool {
	return s.ended != nil && now.Sub(s.ended.endedAt) <= routingTime
}

// NoteRouted precedes a message from the router while JustEnded. It reports the same as NoteStray.
func (s *State) NoteRouted(now time.Time, it *mqtt.Queued, r Routes) (changed bool) {
	l := s.ended
	for i := len(l.recent) - 1; i >= 0; i-- {
		e := l.recent[i]
		if _, active := s.Subscription(e.Sent); !active && delivers(e.subscription(), it) {
			l.recent = slices.Delete(l.recent, i, i+1)
			changed = s.addEnded(e) || changed
		}
	}
	return l.forgot && !s.Subscribes(it, r) && s.NoteStray(now, it) || changed
}

// NoteLate precedes retained messages for a subscription that has ended since it was permitted. It reports the same as NoteStray.
func (s *State) NoteLate(now time.Time, sub mqtt.Subscription) (changed bool) {
	l := ensure(&s.ended)
	l.endedAt = now
	known := slices.ContainsFunc(l.List, func(e endedSubscription) bool { return e.Sent == sub.Filter })
	return !known && s.addEnded(endedSubscription{sub.Filter, sub.QoS, sub.Requested, sub.ByHook, false})
}

// NoteStray precedes a message for a subscription that has ended, and that the session may have forgotten since. The message then needs a
// permission for its topic, or for its share group. It reports whether the session record must be stored again, and the client's permissions be checked.
func (s *State) NoteStray(now time.Time, it *mqtt.Queued) (changed bool) {
	l := ensure(&s.ended)
	if now.After(l.endedAt) { // keeps the list until the message is queued
		l.endedAt = now
	}
	known := slices.ContainsFunc(l.List, func(e endedSubscription) bool { return delivers(e.subscription(), it) })
	e := endedSubscription{Sent: it.Message.Topic, QoS: it.Delivery.QoS}
	if g := it.Delivery.Share; g != nil {
		e.Sent, l.Shared, changed = topic.Join(g.Name, g.Filter), true, !l.Shared
	}
	return !known && s.addEnded(e) || changed
}

// addEnded adds or replaces an entry of s.ended, which must exist.
func (s *State) addEnded(e endedSubscription) (changed bool) {
	l := s.ended
	had := len(l.List)
	full := !l.Overflow && endedBytes(l.List)+e.bytes() > maxEndedBytes
	l.List = slices.DeleteFunc(l.List, func(x endedSubscription) bool { return x.Sent == e.Sent || full && !s.MayHold(x.subscription()) })
	if endedBytes(l.List)+e.bytes() > maxEndedBytes {
		flag := &l.Overflow
		if e.ByHook && !l.Unchecked { // what a hook has granted stands
			flag = &l.Unlisted
		}
		first := !l.Overflow && !*flag
		*flag = true
		return first || len(l.List) < had
	}
	l.List = append(l.List, e)
	return true
}

// WithUnknownEnded calls store, whose record then says that the session may have messages of further ended subscriptions.
func (s *State) WithUnknownEnded(store func()) {
	l := ensure(&s.ended)
	overflow, shared := l.Overflow, l.Shared
	l.Overflow, l.Shared = true, true
	store()
	l.Overflow, l.Shared = overflow, shared
}

// NoteLeftGroup sets LeftGroup, for at least routingTime. It reports whether the session record must be stored again.
func (s *State) NoteLeftGroup(now time.Time) (changed bool) {
	l := ensure(&s.ended)
	changed, l.Shared, l.endedAt = !l.Shared, true, now
	return changed
}

// LeftGroup reports whether the session may have messages of a share group that it has left.
func (s *State) LeftGroup() bool { return s.ended != nil && s.ended.Shared }

// RevokedGroup reports whether the session is known to have lost its subscription to a share group by a revocation.
func (s *State) RevokedGroup(g mqtt.Share) bool {
	sent := topic.Join(g.Name, g.Filter)
	return s.ended != nil && slices.ContainsFunc(s.ended.List, func(e endedSubscription) bool { return e.Revoked && e.Sent == sent })
}

// InGroup reports whether the session is a member of a share group.
func (s *State) InGroup(g mqtt.Share) bool {
	_, is := s.Subscription(topic.Join(g.Name, g.Filter))
	return is
}

// ResetEndedGrants forgets which ended subscriptions a hook has granted, because the session has another user now. incomplete says
// that the session may have had others, which it does not know.
func (s *State) ResetEndedGrants(incomplete bool) {
	if incomplete {
		ensure(&s.ended).Overflow = true
	}
	for i := 0; s.ended != nil && i < len(s.ended.List); i++ {
		s.ended.List[i].ByHook = false
	}
	for i := 0; s.ended != nil && i < len(s.ended.recent); i++ {
		s.ended.recent[i].ByHook = false
	}
}

// checkNumbers numbers the requests of all sessions.
var checkNumbers atomic.Uint64

// RequestCheck notes that the session must get no message before all plugins have decided about all its subscriptions again. What hooks have
// granted to subscriptions that it has forgotten ends. The session record must then be stored again.
func (s *State) RequestCheck() {
	l := ensure(&s.ended)
	l.Unchecked, l.check, l.Overflow = true, checkNumbers.Add(1), l.Overflow || l.Unlisted
}

// RequestedCheck returns a number for the latest RequestCheck, or 0 if a check has followed it.
func (s *State) RequestedCheck() uint64 {
	if s.ended == nil || !s.ended.Unchecked {
		return 0
	}
	return s.ended.check + 1
}

// CompleteCheck ends the request with a number, unless another has followed. It reports whether the session record must be stored again.
func (s *State) CompleteCheck(number uint64) bool {
	if number == 0 || number != s.RequestedCheck() {
		return false
	}
	s.ended.Unchecked = false
	return true
}

// ResetGrants forgets all that hooks have granted, before the session gets another user. b gets the subscriptions that change.
func (s *State) ResetGrants(b *store.Batch) {
	s.ResetEndedGrants(true)
	granted := map[string]mqtt.Subscription{}
	for sent, sub := range s.Subscriptions() {
		if sub.ByHook {
			sub.ByHook = false
			granted[sent] = sub
		}
	}
	for sent, sub := range granted {
		s.Subscribed(sent, sub)
		s.PutSubscription(b, sent, false)
	}
}

// MayHold reports whether the session may have messages of a subscription.
func (s *State) MayHold(sub mqtt.Subscription) (holds bool) {
	if s.backlog.len() > 0 || s.Queue.Len()+s.window.len() > maxScan {
		return true
	}
	s.Each(func(it mqtt.Queued) { holds = holds || it.Message.Topic == "" || delivers(sub, &it) }) // see Placeholder
	return holds
}

// PruneEnded forgets the ended subscriptions of a session that has no messages.
func (s *State) PruneEnded(now time.Time) {
	if s.ended != nil {
		s.pruneEnded(now)
	}
}

// pruneEnded is separate so that PruneEnded is inlined.
func (s *State) pruneEnded(now time.Time) {
	if s.Queue.Len()+s.window.len()+s.backlog.len() == 0 && !s.ended.Unchecked && now.Sub(s.ended.endedAt) > routingTime {
		s.ended = nil
	}
}

// Ended returns the subscriptions that have ended, but whose remaining messages are still permitted, by their filters as sent.
func (s *State) Ended() (all map[string]mqtt.Subscription) {
	for i := 0; s.ended != nil && i < len(s.ended.List); i++ {
		e := &s.ended.List[i]
		if _, active := s.Subscription(e.Sent); !e.Revoked && !active {
			if all == nil {
				all = map[string]mqtt.Subscription{}
			}
			all[e.Sent] = e.subscription()
		}
	}
	return all
}

// Restricted reports whether the session may have messages of revoked subscriptions. Its machine then needs a Filter.
func (s *State) Restricted() bool {
	return s.ended != nil && (s.ended.Overflow || slices.ContainsFunc(s.ended.List, func(e endedSubscription) bool { return e.Revoked }))
}

// revoked reports whether a message belongs to a revoked subscription, and to no other.
func (s *State) revoked(msg *mqtt.Message, share *mqtt.Share, f Filter) (is bool) {
	if !s.Restricted() {
		return false
	}
	it := &mqtt.Queued{Message: msg, Delivery: mqtt.Delivery{Share: share}}
	for i := range s.ended.List {
		if e := &s.ended.List[i]; delivers(e.subscription(), it) {
			if is = e.Revoked; !is {
				return false
			}
		}
	}
	return (is || s.ended.Overflow) && !s.Subscribes(it, f) && (is || !f.MaySubscribe(it.Message.Topic))
}

// Subscribes reports whether an active subscription delivers a message. It asks r only if the session has many.
func (s *State) Subscribes(it *mqtt.Queued, r Routes) bool {
	if share := it.Delivery.Share; share != nil {
		return s.InGroup(*share)
	}
	if s.SubscriptionCount() > maxScan {
		sub, exact := s.Subscription(it.Message.Topic)
		return exact && delivers(sub, it) || r.Subscribes(it.Message)
	}
	for _, sub := range s.Subscriptions() {
		if delivers(sub, it) {
			return true
		}
	}
	return false
}
