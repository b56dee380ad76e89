package history

import (
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// facts is a history made ready for the checks.
type facts struct {
	events  []Event
	sent    map[int]int       // place of Sent, by message
	again   map[int]int       // place of the first Repeated
	lately  map[int]int       // place of the last one
	roamed  map[int]bool      // messages that were sent to more than one node
	acked   map[int]int       // place of Acked
	members map[string]string // group of a client

	subscribed map[string]int // place of the first Subscribed, by client
	skewed     bool           // the history has Skewed events
}

func read(events []Event) *facts {
	f := &facts{events: events, sent: map[int]int{}, again: map[int]int{}, lately: map[int]int{}, roamed: map[int]bool{},
		subscribed: map[string]int{}, acked: map[int]int{}, members: map[string]string{}}
	for i, e := range events {
		switch e.Kind {
		case Subscribed:
			if _, is := f.subscribed[e.Client]; !is {
				f.subscribed[e.Client] = i
			}
			if e.Group != "" {
				f.members[e.Client] = e.Group
			}
		case Sent, Willed:
			f.sent[e.Message] = i
		case Repeated:
			if _, is := f.again[e.Message]; !is {
				f.again[e.Message] = i
			}
			f.lately[e.Message] = i
			if e.Node != events[f.sent[e.Message]].Node {
				f.roamed[e.Message] = true
			}
		case Acked:
			f.acked[e.Message] = i
		case Skewed:
			f.skewed = true
		}
	}
	return f
}

// reader is who reads a message once: a client, or a share group.
func (f *facts) reader(client string) string {
	if g := f.members[client]; g != "" {
		return "$share/" + g
	}
	return client
}

// Missing returns the messages of QoS 1 and 2 that were acknowledged and that a subscriber lacks.
func Missing(events []Event) (bad []Finding) {
	f := read(events)
	type delivery struct {
		reader  string
		message int
	}
	got := map[delivery]bool{}
	for _, e := range events {
		if e.Kind == Got {
			got[delivery{f.reader(e.Client), e.Message}] = true
		}
	}
	done := map[[2]string]bool{}
	for i, s := range events {
		who := f.reader(s.Client)
		if s.Kind != Subscribed || done[[2]string{who, s.Topic}] {
			continue
		}
		done[[2]string{who, s.Topic}] = true
		for j := range events[i:] {
			e := &events[i+j]
			if e.Kind != Sent || e.QoS == 0 || e.Topic != s.Topic {
				continue
			}
			if _, acked := f.acked[e.Message]; !acked || got[delivery{who, e.Message}] {
				continue
			}
			bad = append(bad, found(MessageLost, who, e.Message, "%s lacks message %d (QoS %d, %s, sent at %d, acknowledged at %d)", who, e.Message, e.QoS, e.Topic, i+j, f.acked[e.Message]))
		}
	}
	return bad
}

// Stray returns the messages that a client got although they were not sent to that topic or tenant, or not due yet.
func Stray(events []Event) (bad []Finding) {
	f := read(events)
	for i, e := range events {
		if e.Kind != Got {
			continue
		}
		at, sent := f.sent[e.Message]
		if s := events[at]; !sent || s.Topic != e.Topic {
			bad = append(bad, found(StrayMessage, e.Client, e.Message, "%s got message %d at %d, which was not sent to %s", e.Client, e.Message, i, e.Topic))
		} else if e.At < s.At+s.Wait && !f.skewed {
			bad = append(bad, found(StrayMessage, e.Client, e.Message, "%s got message %d at %d, before its delay of %v", e.Client, e.Message, i, s.Wait))
		}
	}
	return bad
}

// Unrefused returns the messages that a client got although their only PUBLISH was refused. A publisher that believes
// the refusal sends them twice. Without disk space, a message is refused after connected clients have got it.
func Unrefused(events []Event) (bad []Finding) {
	f, rejected, noSpace := read(events), map[int]int{}, false
	for i, e := range events {
		noSpace = e.Kind == NoSpace || noSpace && e.Kind != Healed
		if e.Kind == Rejected && !noSpace && f.again[e.Message] == 0 {
			rejected[e.Message] = i
		}
	}
	for i, e := range events {
		if at, is := rejected[e.Message]; is && e.Kind == Got {
			bad = append(bad, found(FalseRefusal, e.Client, e.Message, "%s got message %d at %d, which was refused at %d", e.Client, e.Message, i, at))
		}
	}
	return bad
}

// Twice returns the messages that a reader got more than once with QoS 2.
func Twice(events []Event) (bad []Finding) {
	f := read(events)
	first := map[string]map[int]int{}
	for i, e := range events {
		if e.Kind != Got || e.QoS != mqtt.ExactlyOnce {
			continue
		}
		who := f.reader(e.Client)
		if first[who] == nil {
			first[who] = map[int]int{}
		}
		at, had := first[who][e.Message]
		if !had {
			first[who][e.Message] = i
		} else {
			bad = append(bad, found(Duplicate, who, e.Message, "%s got message %d of QoS 2 at %d and again at %d (sent at %d)", who, e.Message, at, i, f.sent[e.Message]))
		}
	}
	return bad
}

// onlyRepeat reports whether a client may have got only the repeat of a repeated message: it had not subscribed at the
// first PUBLISH, its node may have refused that for lack of space, or it had QoS 1 and its node was killed.
func (f *facts) onlyRepeat(client string, message int) bool {
	sent := f.sent[message]
	if since, is := f.subscribed[client]; !is || since > sent {
		return true
	}
	first := f.events[sent]
	for i, e := range slices.Backward(f.events[:f.lately[message]]) {
		if e.Kind == NoSpace && e.Node == first.Node {
			return true
		} else if e.Kind == Healed && i < sent {
			break
		}
	}
	return first.QoS == mqtt.AtLeastOnce && slices.ContainsFunc(f.events[sent:f.lately[message]], func(e Event) bool {
		return e.Kind == Killed && e.Node == first.Node
	})
}

// Inverted returns the messages that a client got for the first time behind a later one of the same publisher, node,
// topic and QoS, unless docs/concepts/cluster-guarantees.md has an exception for that. Order is not defined for a message that
// was published at two nodes, for a will, a relayed message, or in a share group.
func Inverted(events []Event) (bad []Finding) {
	f := read(events)
	type flow struct {
		client, publisher string
		node              int
		topic             string
		qos               mqtt.QoS
	}
	last := map[flow]int{}
	had := map[string]map[int]bool{}
	for i, e := range events {
		if e.Kind != Got || f.roamed[e.Message] || events[f.sent[e.Message]].Kind == Willed || events[f.sent[e.Message]].Relayed || f.members[e.Client] != "" {
			continue
		}
		if had[e.Client] == nil {
			had[e.Client] = map[int]bool{}
		}
		if had[e.Client][e.Message] {
			continue
		}
		had[e.Client][e.Message] = true
		s := events[f.sent[e.Message]]
		in := flow{e.Client, s.Client, s.Node, s.Topic, s.QoS}
		if before, is := last[in]; is && f.sent[before] > f.sent[e.Message] {
			repeat := f.lately[e.Message] > f.sent[before] && f.onlyRepeat(e.Client, e.Message)
			if !repeat {
				bad = append(bad, found(OutOfOrder, e.Client, e.Message, "%s got message %d (QoS %d, %s) at %d behind message %d", e.Client, e.Message, s.QoS, s.Topic, i, before))
			}
			continue
		}
		last[in] = e.Message
	}
	return bad
}

// Absent returns the clients that got session present 0 although they had a persistent session.
func Absent(events []Event) (bad []Finding) {
	known := map[string]bool{}
	for i, e := range events {
		if e.Kind == Subscribed || e.Kind == Known {
			known[e.Client] = true
		} else if e.Kind == Ended {
			known[e.Client] = false
		} else if e.Kind == Opened && !e.Present && known[e.Client] {
			bad = append(bad, found(SessionLost, e.Client, 0, "%s did not find its session at %d", e.Client, i))
		}
	}
	return bad
}

// Mixed returns the messages that a client discarded because an earlier one had
// their packet identifier, and that a subscriber lacks for that.
func Mixed(events []Event) (bad []Finding) {
	for i, e := range events {
		if e.Kind == Confused {
			bad = append(bad, found(IdentifierReused, e.Client, e.Message, "%s took message %d at %d for a repeat of another one", e.Client, e.Message, i))
		}
	}
	return bad
}
