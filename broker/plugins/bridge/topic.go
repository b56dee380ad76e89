package bridge

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Topic is one pattern of a bridge, which selects messages and how they are forwarded. It is
// written
//
//	PATTERN [out|in|both] [0|1|2] [retain] [LOCAL REMOTE]
//
// with * for # and $empty for an empty prefix. Immutable and comparable.
type Topic struct {
	Share         string // share name of the pattern, "" = none
	Pattern       string // topic filter between the prefixes
	Out, In       bool
	QoS           mqtt.QoS
	Retain        bool   // RETAIN is forwarded; otherwise it is cleared
	Local, Remote string // prefixes of topic names at this broker and the other one
}

// UnmarshalText parses the written form.
func (t *Topic) UnmarshalText(text []byte) error {
	words := strings.Fields(string(text))
	if len(words) == 0 {
		return fmt.Errorf("bridge: the pattern is missing; accepted: PATTERN [out|in|both] [0|1|2] [retain] [LOCAL REMOTE]")
	}
	x := Topic{Out: true}
	share, filter, err := topic.Split(strings.Replace(words[0], "*", "#", 1))
	if err != nil {
		return err
	}
	x.Share, x.Pattern = share, prefix(filter)
	words = words[1:]
	take := func(options ...string) int {
		for i, o := range options {
			if len(words) > 0 && words[0] == o {
				words = words[1:]
				return i
			}
		}
		return -1
	}
	if i := take("out", "in", "both"); i >= 0 {
		x.Out, x.In = i != 1, i != 0
	}
	if i := take("0", "1", "2"); i >= 0 {
		x.QoS = mqtt.QoS(i)
	}
	x.Retain = take("retain") >= 0
	switch len(words) {
	case 0:
	case 2:
		x.Local, x.Remote = prefix(words[0]), prefix(words[1])
	default:
		return fmt.Errorf("bridge: unexpected %q; accepted: PATTERN [out|in|both] [0|1|2] [retain] [LOCAL REMOTE], with $empty for an empty prefix", strings.Join(words, " "))
	}
	for _, p := range []string{x.Local, x.Remote} {
		if topic.HasWildcard(p) {
			return fmt.Errorf("bridge: the prefix %q has a wildcard", p)
		}
	}
	if x.Pattern == "" && (x.Local == "" || x.Remote == "") {
		return fmt.Errorf("bridge: the pattern $empty needs a topic name as LOCAL and as REMOTE")
	}
	if err := topic.ValidateFilter(cmp.Or(x.Pattern, x.Local), 0); err != nil {
		return err
	}
	*t = x
	return nil
}

func prefix(word string) string {
	if word == "$empty" {
		return ""
	}
	return word
}

// MarshalText returns the written form.
func (t Topic) MarshalText() ([]byte, error) {
	if t == (Topic{}) {
		return nil, nil
	}
	words := []string{strings.Replace(topic.Join(t.Share, cmp.Or(t.Pattern, "$empty")), "#", "*", 1), t.direction(), strconv.Itoa(int(t.QoS))}
	if t.Retain {
		words = append(words, "retain")
	}
	if t.Local != "" || t.Remote != "" {
		for _, p := range []string{t.Local, t.Remote} {
			if p == "" {
				p = "$empty"
			}
			words = append(words, p)
		}
	}
	return []byte(strings.Join(words, " ")), nil
}

func (t Topic) direction() string {
	switch {
	case t.Out && t.In:
		return "both"
	case t.In:
		return "in"
	}
	return "out"
}

// local returns the topic filter for the local broker.
func (t *Topic) local() string { return topic.Join(t.Share, t.Local+t.Pattern) }

// remote returns the topic filter for the remote broker.
func (t *Topic) remote() string { return topic.Join(t.Share, t.Remote+t.Pattern) }

// matchOut returns the first pattern that sends a topic of the local broker, or nil. there is the
// topic name at the remote broker, or "" if it has none.
func matchOut(topics []Topic, name string) (t *Topic, there string) {
	for i := range topics {
		if t := &topics[i]; t.Out && topic.Match(t.Local+t.Pattern, name) {
			return t, replacePrefix(name, t.Local, t.Remote)
		}
	}
	return nil, ""
}

// matchIn is matchOut for messages of the remote broker.
func matchIn(topics []Topic, name string) (t *Topic, here string) {
	for i := range topics {
		if t := &topics[i]; t.In && topic.Match(t.Remote+t.Pattern, name) {
			return t, replacePrefix(name, t.Remote, t.Local)
		}
	}
	return nil, ""
}

// replacePrefix replaces the prefix of a topic name. a/# also matches the name a, which lacks the
// end of the prefix a/.
func replacePrefix(name, from, to string) string {
	if rest, ok := strings.CutPrefix(name, from); ok {
		return to + rest
	}
	return strings.TrimSuffix(to, "/")
}

// brokerLevels are the first levels of the topics that belong to this broker. A bridge cannot open them.
var brokerLevels = []string{"$SYS", "$share", "$CONTROL", "$delayed", "$stream", "$queue", "$sparkplug", "$cluster"}

// isBrokerTopic reports whether a topic name or filter is among those of this broker itself.
func isBrokerTopic(name string) bool {
	first, _, _ := strings.Cut(name, "/")
	return slices.Contains(brokerLevels, first) || strings.HasPrefix(first, "$lunemq")
}

// reservedFilters returns the local filters of bridges that begin with $, by mountpoint. They are topics of the remote
// broker, such as $aws/things/+/shadow/#, which local clients may then use.
func reservedFilters(list []*bridge) map[string][]string {
	open := map[string][]string{}
	for _, b := range list {
		for _, t := range b.topics {
			if f := t.Local + t.Pattern; strings.HasPrefix(f, "$") && !isBrokerTopic(f) {
				open[b.spec.mountpoint()] = append(open[b.spec.mountpoint()], f)
			}
		}
	}
	return open
}
