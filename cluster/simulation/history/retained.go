package history

import (
	"fmt"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// replaces reports whether the message sent at by takes the place of the one sent at old, if that
// is retained: it was acknowledged, and is behind that in their publisher's order, or was sent when
// that had been acknowledged. A repeat of QoS 1 is a message of its own, and one of QoS 2 is none.
//
// Spec: MQTT 5.0 §4.3.2, §4.3.3.
func (f *facts) replaces(by, old int) bool {
	x, y := &f.events[by], &f.events[old]
	if _, acked := f.acked[x.Message]; !acked || x.Topic != y.Topic {
		return false
	}
	if at, acked := f.acked[y.Message]; acked && at < by {
		return true
	}
	return x.Client == y.Client && (x.QoS < mqtt.ExactlyOnce || y.QoS == mqtt.ExactlyOnce || f.lately[y.Message] < by)
}

// Stale returns what nodes have retained at last though it was replaced or deleted, and what
// they lack. Clocks decide between writes, so it returns nothing if they have differed.
func Stale(events []Event) (bad []Finding) {
	f := read(events)
	if f.skewed {
		return nil
	}
	latest := map[string][]int{} // places of messages that nothing replaces, by topic
	for i, e := range events {
		if e.Kind != Sent || !e.Retain {
			continue
		}
		rest := []int{i}
		for _, old := range latest[e.Topic] {
			if !f.replaces(i, old) {
				rest = append(rest, old)
			}
		}
		latest[e.Topic] = rest
	}
	for _, e := range events {
		if e.Kind != Kept {
			continue
		}
		fine, any, last := false, false, e.Message
		for _, i := range latest[e.Topic] {
			x := &events[i]
			_, acked := f.acked[x.Message]
			if acked {
				any, last = true, x.Message
			}
			fine = fine || x.Message == e.Message || x.Empty && e.Message == 0
		}
		if fine || e.Message == 0 && !any {
			continue
		}
		text := fmt.Sprintf("node %d has retained message %d of %s, sent at %d, not one of those at %v", e.Node, e.Message, e.Topic, f.sent[e.Message], latest[e.Topic])
		if e.Message == 0 {
			text = fmt.Sprintf("node %d has nothing retained of %s, not one of the messages at %v", e.Node, e.Topic, latest[e.Topic])
		}
		bad = append(bad, Finding{Rule: RetainedStale, Message: last, Text: text})
	}
	return bad
}

// Unequal returns the topics of which nodes have retained different messages at last.
func Unequal(events []Event) (bad []Finding) {
	first := map[string]Event{}
	for _, e := range events {
		if e.Kind != Kept {
			continue
		}
		if x, had := first[e.Topic]; !had {
			first[e.Topic] = e
		} else if x.Message != e.Message {
			bad = append(bad, found(RetainedDiffers, "", max(x.Message, e.Message), "of %s node %d has retained message %d, node %d message %d", e.Topic, x.Node, x.Message, e.Node, e.Message))
		}
	}
	return bad
}
