package session

import (
	"iter"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
)

// subscriptions are those of one session, by the topic filter as the client sent it. A single one
// takes no memory of its own. Guarded by the client's lock; the zero value is empty.
type subscriptions struct {
	only subscription // the only subscription, unless more is set; sent "" = none
	more *several     // all of them; nil = at most one, and no extras
}

func (l *subscriptions) len() int {
	switch {
	case l.more != nil:
		return l.more.len()
	case l.only.sent != "":
		return 1
	}
	return 0
}

// SubscriptionBytes returns the approximate memory of a subscription to a filter as sent, in bytes.
// The session and the routing table each have the filter.
func SubscriptionBytes(sent string) int64 {
	n := 200 + 2*int64(len(sent))
	if strings.HasPrefix(sent, "$share/") { // it may be the only member of its group
		n += 300
	}
	return n
}

// bytes returns the sum of SubscriptionBytes, and the memory of the extras.
func (l *subscriptions) bytes() int64 {
	switch {
	case l.more != nil:
		return l.more.bytes
	case l.only.sent != "":
		return SubscriptionBytes(l.only.sent)
	}
	return 0
}

func (l *subscriptions) get(sent string) (sub mqtt.Subscription, had bool) {
	switch {
	case l.more != nil:
		return l.more.get(sent)
	case sent != "" && l.only.sent == sent:
		return l.only.options.of(sent), true
	}
	return sub, false
}

// grow allocates capacity for n subscriptions. There must be none yet.
func (l *subscriptions) grow(n int) {
	if n > 1 {
		l.more = new(several)
		l.more.grow(n)
	}
}

// put adds or replaces a subscription.
func (l *subscriptions) put(sent string, o options) (isNew bool) {
	if l.more == nil && sent != "" && (l.only.sent == "" || l.only.sent == sent) {
		isNew = l.only.sent == ""
		l.only = subscription{sent, o}
		return isNew
	}
	return l.expand().put(sent, o)
}

// expand returns l.more, to which it first moves the only subscription if necessary.
func (l *subscriptions) expand() *several {
	if l.more == nil {
		l.more = new(several)
		if l.only.sent != "" {
			l.more.put(l.only.sent, l.only.options)
			l.only = subscription{}
		}
	}
	return l.more
}

func (l *subscriptions) remove(sent string) {
	l.setRequest(sent, nil)
	l.dropCursor(sent)
	if l.more != nil {
		l.more.remove(sent)
		if l.more.len() == 0 {
			l.more = nil
		}
	} else if l.only.sent == sent {
		l.only = subscription{}
	}
}

// all yields each subscription with its filter as sent, in no particular order; they must not change
// meanwhile.
func (l *subscriptions) all() iter.Seq2[string, mqtt.Subscription] {
	if l.more != nil {
		return l.more.all()
	}
	return func(yield func(string, mqtt.Subscription) bool) {
		if l.only.sent != "" {
			yield(l.only.sent, l.only.options.of(l.only.sent))
		}
	}
}

// several holds more than one subscription of a session. Up to maxFew take 24 bytes each.
type several struct {
	few    []subscription // in no order, unless many is used
	many   *filters
	extras *subscriptionExtras // nil = none
	bytes  int64               // sum of SubscriptionBytes, and the memory of the extras
}

// subscriptionExtras holds what few subscriptions have, by filter; never empty.
type subscriptionExtras struct {
	cursors  map[string]*RetainedCursor // nil = none
	requests map[string]*mqtt.Request   // see mqtt.Subscription.Requested
	missed   bool                       // see MissedRetained

	peakCursors, peakRequests int // see shrink.Delete
}

// releaseExtras frees the extras if they have become empty.
func (l *subscriptions) releaseExtras() {
	more := l.more
	if len(more.extras.cursors)+len(more.extras.requests) > 0 {
		return
	}
	more.extras = nil
	if len(more.few) == 1 {
		l.only, l.more = more.few[0], nil
	}
}

// full returns one of the subscriptions with its request.
func (l *several) full(x subscription) mqtt.Subscription {
	sub := x.options.of(x.sent)
	if l.extras != nil {
		sub.Requested = l.extras.requests[x.sent]
	}
	return sub
}

// subscription is a subscription with its filter as sent, "$share/..." included.
type subscription struct {
	sent    string
	options options
}

// maxFew is the number of subscriptions up to which they are searched linearly.
const maxFew = 8

// options are the fields of a subscription other than filter and share name.
type options struct {
	id       uint32
	qos      mqtt.QoS
	handling mqtt.RetainHandling
	flags    uint8
}

// Bits of options.flags.
const (
	noLocal = 1 << iota
	retainAsPublished
	upgradeQoS
	byHook
)

func optionsOf(sub mqtt.Subscription) options {
	o := options{id: sub.ID, qos: sub.QoS, handling: sub.RetainHandling}
	set := func(is bool, bit uint8) {
		if is {
			o.flags |= bit
		}
	}
	set(sub.NoLocal, noLocal)
	set(sub.RetainAsPublished, retainAsPublished)
	set(sub.UpgradeQoS, upgradeQoS)
	set(sub.ByHook, byHook)
	return o
}

// of returns the subscription to a filter as sent.
func (o options) of(sent string) mqtt.Subscription {
	share, filter, err := topic.Split(sent)
	if err != nil { // a hook's filter
		share, filter = "", sent
	}
	return mqtt.Subscription{Filter: filter, ShareName: share, ID: o.id, QoS: o.qos, RetainHandling: o.handling,
		NoLocal: o.flags&noLocal != 0, RetainAsPublished: o.flags&retainAsPublished != 0,
		UpgradeQoS: o.flags&upgradeQoS != 0, ByHook: o.flags&byHook != 0}
}

func (l *several) len() int { return len(l.few) + l.many.len() }

// index returns the position of a filter in few, or -1.
func (l *several) index(sent string) int {
	for i := range l.few {
		if l.few[i].sent == sent {
			return i
		}
	}
	return -1
}

func (l *several) get(sent string) (sub mqtt.Subscription, had bool) {
	if x := l.many.get(sent); x != nil {
		return l.full(*x), true
	}
	if i := l.index(sent); i >= 0 {
		return l.full(l.few[i]), true
	}
	return sub, false
}

// grow allocates capacity for n subscriptions. There must be none yet.
func (l *several) grow(n int) {
	if n > maxFew {
		l.many = newFilters(nil, n)
	} else if n > 0 {
		l.few = make([]subscription, 0, n)
	}
}

// put adds or replaces a subscription.
func (l *several) put(sent string, o options) (isNew bool) {
	if isNew = l.set(sent, o); isNew {
		l.bytes += SubscriptionBytes(sent)
	}
	return isNew
}

// set is put without counting.
func (l *several) set(sent string, o options) (isNew bool) {
	if l.many == nil {
		if i := l.index(sent); i >= 0 {
			l.few[i].options = o
			return false
		}
		if len(l.few) < maxFew {
			l.few = append(l.few, subscription{sent, o})
			return true
		}
		l.many = newFilters(l.few, 2*maxFew)
		l.few = nil
	}
	return l.many.put(sent, o)
}

func (l *several) remove(sent string) {
	had := l.len()
	if l.many != nil {
		l.many.remove(sent)
		l.shrink()
	}
	if i := l.index(sent); i >= 0 {
		last := len(l.few) - 1
		l.few[i], l.few[last] = l.few[last], subscription{}
		l.few = l.few[:last]
	}
	if l.len() < had {
		l.bytes -= SubscriptionBytes(sent)
	}
}

// shrink replaces a hash table that is mostly empty.
func (l *several) shrink() {
	if old := l.many; 8*old.n < len(old.slots) {
		l.many = nil
		l.grow(old.n)
		for i := range old.n {
			l.set(old.at(i).sent, old.at(i).options)
		}
	}
}

// PutSubscription adds the subscription to a filter to b, or its removal, if the session is stored.
// isNew says that there was none before. The cost does not depend on the number of other
// subscriptions.
func (s *State) PutSubscription(b *store.Batch, sent string, isNew bool) {
	if !s.stored {
		return
	}
	op := store.Op{Kind: store.PutSubscription, Replaces: !isNew, Key: *s.Key}
	sub, had := s.Subscription(sent)
	if !had {
		op.Kind, sub = store.DeleteSubscription, options{}.of(sent)
	}
	sub.Retained = s.RetainedPosition(sent)
	op.Subscription = &sub
	b.Add(op)
	b.Sync = true
}

func (l *several) all() iter.Seq2[string, mqtt.Subscription] {
	return func(yield func(string, mqtt.Subscription) bool) {
		for _, x := range l.few {
			if !yield(x.sent, l.full(x)) {
				return
			}
		}
		for i := range l.many.len() {
			if x := l.many.at(i); !yield(x.sent, l.full(*x)) {
				return
			}
		}
	}
}
