package router

import (
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// Tap selects messages that are published on this node. Unlike a subscription it is not announced to other nodes,
// and never gets their messages. Immutable.
type Tap struct {
	// A message of Mountpoint that matches any of Filters is given to To once, if Accept is nil or returns true.
	// Accept must not block or keep the message, whose payload may be missing.
	Mountpoint string
	Filters    []string
	Accept     func(*mqtt.Message) bool
	// Prefix, such as "$delayed/", is used instead of the fields above. It begins with "$". Messages of any mountpoint
	// whose topic name begins with it go to To and nowhere else. Their names have the form PREFIX ARGUMENT/TOPIC, see
	// SplitDiverted.
	Prefix string
	// Closed limits a tap with a Prefix to the wills that were accepted for it. Other names with the prefix are ordinary ones.
	Closed bool
	To     Recorder
	// Observe is used instead of To by a tap with Filters that stores nothing. It is called concurrently for each message
	// that is routed, and must not block or keep its arguments.
	Observe func(now time.Time, topic string, payload []byte)
}

// Recorder stores the messages of a Tap. Implementations are safe for concurrent use and do not block.
type Recorder interface {
	Name() string
	// Refuses returns an error if m must be refused. The payload of m may be missing.
	Refuses(m *mqtt.Message) error
	// Record adds the messages of a burst to b, and returns their number. It may drop them only if acked is false.
	Record(now time.Time, burst *packet.Burst, acked bool, b *store.Batch) int
}

// tapTable has all taps. Immutable; nil has none.
type tapTable struct {
	filters      subtrie.Handle[*Tap] // zero = none
	prefixed     []*Tap
	interceptors []Interceptor
	recorders    map[string]int // MaxRecorders, by mountpoint
}

// SetTaps replaces all taps and interceptors. Each message passes either the previous ones or these. The filters must be valid.
func (r *Router) SetTaps(taps []Tap, interceptors ...Interceptor) {
	if len(taps)+len(interceptors) == 0 {
		r.taps.Store(nil)
		return
	}
	t := &tapTable{interceptors: interceptors, recorders: map[string]int{}}
	filters := map[string][]string{} // of recorders
	for _, x := range taps {
		if x.Prefix != "" {
			t.prefixed = append(t.prefixed, &x)
		} else if x.To != nil && len(x.Filters) > 0 {
			t.recorders[x.Mountpoint]++
			filters[x.Mountpoint] = append(filters[x.Mountpoint], x.Filters...)
		}
		for _, f := range x.Filters {
			if subtrie.Of(t.filters) == nil {
				t.filters = subtrie.NewHandle[*Tap]()
			}
			subtrie.Of(t.filters).Put(x.Mountpoint, mqtt.Share{Filter: f}, subtrie.Options{}, &x)
		}
	}
	for mountpoint, list := range filters {
		t.recorders[mountpoint] = min(t.recorders[mountpoint], maxMatches(list))
	}
	r.taps.Store(t)
}

// maxMatches returns an upper bound for the number of filters that match one topic name.
func maxMatches(filters []string) (n int) {
	type level struct {
		last bool
		name string
	}
	rests := map[level][]string{}
	for _, f := range filters {
		name, rest, more := strings.Cut(f, "/")
		rests[level{!more, name}] = append(rests[level{!more, name}], rest)
	}
	byName := map[string]int{}
	for l, list := range rests {
		if l.last {
			byName[l.name] += len(list)
		} else {
			byName[l.name] += maxMatches(list)
		}
	}
	for name, count := range byName {
		if name != "+" && name != "#" {
			n = max(n, count)
		}
	}
	return n + byName["+"] + byName["#"]
}

// mayMatch is a quick test that is true for each topic name that has a tap or an interceptor.
func (t *tapTable) mayMatch(name string) bool {
	return t != nil && (subtrie.Of(t.filters) != nil || t.interceptors != nil || strings.HasPrefix(name, "$"))
}

// diverter returns the tap whose prefix a topic name has, or nil.
func (t *tapTable) diverter(name string) *Tap {
	if t == nil {
		return nil
	}
	for _, x := range t.prefixed {
		if strings.HasPrefix(name, x.Prefix) {
			return x
		}
	}
	return nil
}

// takes reports whether a tap, which may be nil, diverts a message that has its prefix.
func (x *Tap) takes(m *mqtt.Message) bool {
	return x != nil && (!x.Closed || m.Permit != nil && m.Permit.Diverted)
}

// Diverts reports whether m goes to a tap with a Prefix, and nowhere else.
func (r *Router) Diverts(m *mqtt.Message) bool { return r.taps.Load().diverter(m.Topic).takes(m) }

// match returns the taps that get m. The result is valid until the next call.
func (t *tapTable) match(m *mqtt.Message, b *Batch) (list []subtrie.Match[*Tap], diverted bool) {
	b.tapped.Reset()
	if x := t.diverter(m.Topic); x.takes(m) {
		b.tapped.Plain = append(b.tapped.Plain, subtrie.Match[*Tap]{Subscriber: x})
		return b.tapped.Plain, true
	}
	if subtrie.Of(t.filters) != nil {
		subtrie.Of(t.filters).Match(m.Mountpoint, m.Topic, &b.tapped)
	}
	list = b.tapped.Plain[:0]
	for _, x := range b.tapped.Plain {
		if accept := x.Subscriber.Accept; (b.tapped.Filters == 1 || !slices.Contains(list, x)) && (accept == nil || accept(m)) {
			list = append(list, x)
		}
	}
	return list, false
}

// take gives a burst to its taps, and returns the number of messages that they have stored.
func (t *tapTable) take(now time.Time, burst *packet.Burst, b *Batch) (stored int, diverted bool) {
	list, diverted := t.match(burst.Template, b)
	for _, x := range list {
		switch tap, m := x.Subscriber, burst.Template; {
		case tap.To != nil:
			stored += tap.To.Record(now, burst, !b.NoAck && m.QoS > mqtt.AtMostOnce, &b.Store)
		case burst.Packets == nil:
			tap.Observe(now, m.Topic, m.Payload)
		default:
			for _, payload := range burst.Payloads() {
				tap.Observe(now, m.Topic, payload)
			}
		}
	}
	return stored, diverted
}

// TapRefuses returns an error if a tap refuses m. It changes nothing.
func (r *Router) TapRefuses(m *mqtt.Message, b *Batch) error {
	t := r.taps.Load()
	if !t.mayMatch(m.Topic) {
		return nil
	}
	list, _ := t.match(m, b)
	for _, x := range list {
		if x.Subscriber.To == nil {
			continue
		}
		if err := x.Subscriber.To.Refuses(m); err != nil {
			return err
		}
	}
	return nil
}

// MaxRecorders returns an upper bound for the number of recorders that get one message of a mountpoint.
func (r *Router) MaxRecorders(mountpoint string) int {
	if t := r.taps.Load(); t != nil {
		return t.recorders[mountpoint]
	}
	return 0
}

// Copies returns the number of recorders that would get m, but at least 1.
func (r *Router) Copies(m *mqtt.Message, b *Batch) (n int) {
	t := r.taps.Load()
	if t == nil || t.recorders[m.Mountpoint] <= 1 {
		return 1
	}
	list, _ := t.match(m, b)
	for _, x := range list {
		if x.Subscriber.To != nil {
			n++
		}
	}
	return max(1, n)
}

// Annotator is a Recorder that may store more than the message.
type Annotator interface {
	// NoteBytes returns how many more bytes Record would store with m at present.
	NoteBytes(m *mqtt.Message) int
}

// RecordedBytes returns what all recorders together would store for m.
func (r *Router) RecordedBytes(m *mqtt.Message) (bytes int) {
	t := r.taps.Load()
	if !t.mayMatch(m.Topic) {
		return 0
	}
	list, _ := t.match(m, &Batch{})
	for _, x := range list {
		if x.Subscriber.To != nil {
			bytes += m.Size()
		}
		if a, ok := x.Subscriber.To.(Annotator); ok {
			bytes += a.NoteBytes(m)
		}
	}
	return bytes
}

// Recorders returns the names of the recorders that would get m, and whether no subscriber would.
func (r *Router) Recorders(m *mqtt.Message) (names []string, diverted bool) {
	t := r.taps.Load()
	if !t.mayMatch(m.Topic) {
		return nil, false
	}
	list, diverted := t.match(m, &Batch{})
	for _, x := range list {
		if x.Subscriber.To != nil {
			names = append(names, x.Subscriber.To.Name())
		}
	}
	return names, diverted
}

// SplitDiverted splits a topic name that begins with the Prefix of a tap into "PREFIX ARGUMENT/" and TOPIC, the topic
// that the message is meant for. target is "" if it is missing, and ok is false for other names.
func (r *Router) SplitDiverted(name string) (head, target string, ok bool) {
	x := r.taps.Load().diverter(name)
	if x == nil || x.Closed {
		return "", "", false
	}
	_, target, _ = strings.Cut(name[len(x.Prefix):], "/")
	return name[:len(name)-len(target)], target, true
}
