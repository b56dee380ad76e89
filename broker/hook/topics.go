package hook

import (
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// MessagePoints are the hooks to which topic filters apply, see Plugin.Topics.
var MessagePoints = []string{"auth_on_publish", "on_publish", "on_deliver", "on_message_acked", "on_offline_message", "on_message_drop"}

// topics returns the result of Topics for a point.
func (p *Plugin) topics(point string) func(string) bool {
	if p.Topics == nil || !slices.Contains(MessagePoints, point) {
		return nil
	}
	return p.Topics(point)
}

// wants reports whether the hook is called for messages with a topic name.
func (e *entry[T]) wants(topic string) bool { return e.topics == nil || e.topics(topic) }

// anyWants reports whether a hook of the list is called for messages with a topic name.
func anyWants[T any](list []entry[T], topic string) bool {
	for i := range list {
		if list[i].wants(topic) {
			return true
		}
	}
	return false
}

// skipped records that a deciding hook is not called because of its topic filters. r may be nil.
func (r Recorder) skipped(point, plugin string) {
	if r != nil {
		r(Call{Point: point, Plugin: plugin, Began: time.Now(), Verdict: Verdict{Reason: "the topic does not match its topic filters"}})
	}
}

// SelectsPublish reports whether a plugin must see each message with a topic name: in OnPublish, or in an
// AuthOnPublish whose topic filters match.
func (c *Chain) SelectsPublish(topic string) bool {
	if c == nil {
		return false
	}
	for i := range c.authOnPublish {
		if e := &c.authOnPublish[i]; e.topics != nil && e.topics(topic) {
			return true
		}
	}
	return anyWants(c.publish, topic)
}

// SelectsDeliveries reports whether a plugin with OnDeliver has topic filters.
func (c *Chain) SelectsDeliveries() bool {
	return c != nil && slices.ContainsFunc(c.onDeliver, func(e entry[OnDeliver]) bool { return e.topics != nil })
}

// DecidesDelivery reports whether OnDeliver calls a plugin for messages with a topic name.
func (c *Chain) DecidesDelivery(topic string) bool { return c != nil && anyWants(c.onDeliver, topic) }

// ObservesAck reports whether OnMessageAcked calls a plugin for messages with a topic name.
func (c *Chain) ObservesAck(topic string) bool { return c != nil && anyWants(c.acked, topic) }

// slowMessages says for which messages hooks may block or take long, and must be called outside the event loop.
type slowMessages struct {
	least int // the smallest payload of all rules, in bytes
	rules []slowRule
}

// slowRule selects messages with at least a payload size.
type slowRule struct {
	payload int
	topics  func(string) bool // nil = all
}

func noSlowMessages() slowMessages { return slowMessages{least: math.MaxInt} }

// add adds the rules for a hook of the plugins. Only a hook that decides can block.
func (s *slowMessages) add(point string, decides bool, plugins []Plugin) {
	for _, p := range plugins {
		if !slices.Contains(p.Points(), point) {
			continue
		}
		topics := p.topics(point)
		if p.Large > 0 {
			s.least, s.rules = min(s.least, p.Large), append(s.rules, slowRule{p.Large, topics})
		}
		if decides && p.Blocks != nil && p.Blocks(point) {
			if p.BlockingTopics != nil {
				topics = p.BlockingTopics(point)
			}
			s.least, s.rules = 0, append(s.rules, slowRule{0, topics})
		}
	}
}

// has reports whether a rule selects a message.
func (s *slowMessages) has(topic string, payload int) bool {
	return payload >= s.least && s.matches(topic, payload)
}

func (s *slowMessages) matches(topic string, payload int) bool {
	for _, r := range s.rules {
		if payload >= r.payload && (r.topics == nil || r.topics(topic)) {
			return true
		}
	}
	return false
}

// rewriter is a plugin that may rewrite topic names into the topic filters of a hook that blocks. Whether it does is known
// only afterwards. From then on, all messages that it is asked about count as slow.
type rewriter struct {
	slow *slowMessages
	seen atomic.Bool
}

// watchRewrites gives each entry a rewriter, if it depends on the topic name whether a hook blocks.
func watchRewrites[T any](s *slowMessages, list []entry[T]) {
	if !slices.ContainsFunc(s.rules, func(r slowRule) bool { return r.payload == 0 && r.topics != nil }) {
		return
	}
	for i := range list {
		e := &list[i]
		e.rewriter = &rewriter{slow: s}
		s.rules = append(s.rules, slowRule{topics: func(name string) bool { return e.rewriter.seen.Load() && e.wants(name) }})
	}
}

// note records that the plugin has passed on a message under another topic name. r and to may be nil.
func (r *rewriter) note(from string, to *string) {
	if r != nil && to != nil && !r.slow.has(from, 0) && r.slow.has(*to, 0) {
		r.seen.Store(true)
	}
}
