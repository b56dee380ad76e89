package workqueue

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has all work queues of the configuration. Immutable.
type Config struct {
	_ struct{} `doc:"Work queues: keep messages until one subscriber of $queue/NAME has acknowledged them"`

	Queues map[string]Settings `key:"queue.NAME" reload:"live" doc:"A work queue."`
}

// Settings are those of one work queue. Immutable.
type Settings struct {
	Topics      []string       `key:"topic" doc:"Topic filters, separated by commas. Each message that matches one of them is a job. Put the value in single quotes if it contains #."`
	Mountpoint  string         `key:"mountpoint" doc:"Mountpoint of the publishers and the subscribers."`
	Prefetch    int            `key:"prefetch" default:"16" range:"1..1000" unit:"messages" doc:"Maximum number of unacknowledged jobs of one subscriber. Use 1 for jobs that take long."`
	MaxAttempts int            `key:"max_attempts" default:"5" range:"1..1000000" doc:"A job becomes a dead letter after it has failed this many times: its subscriber disconnected, refused it, could not receive it, or exceeded ack_timeout."`
	AckTimeout  time.Duration  `key:"ack_timeout" default:"1800" unit:"s" range:"0.." doc:"A job that is not acknowledged within this time is offered to another subscriber. 0 = no limit."`
	RetryDelay  time.Duration  `key:"retry_delay" default:"1000" unit:"ms" range:"0..1d" doc:"How long a job waits after a subscriber has refused it with an error code in PUBACK."`
	MaxBytes    value.ByteSize `key:"max_bytes" default:"1GB" range:"1kB.." doc:"Maximum size of the jobs on each node. With when_full = refuse, one user can fill about 90 % of it. The dead letters have the same limit."`
	WhenFull    string         `key:"when_full" default:"refuse" enum:"refuse,drop_oldest" doc:"What happens when the queue reaches max_bytes. refuse: publishers are refused, and QoS 0 messages are dropped. drop_oldest: the oldest jobs of the user with the most are dropped."`
}

// definition returns a text that is equal for settings that select the same messages. Subscribers are authorized for one
// definition, and get no jobs under another.
func (s *Settings) definition() string {
	return fmt.Sprintf("%q in the mountpoint %q", slices.Sorted(slices.Values(s.Topics)), s.Mountpoint)
}

// selects reports whether a message belongs to the queue.
func (s *Settings) selects(m *mqtt.Message) bool {
	return m.Mountpoint == s.Mountpoint && slices.ContainsFunc(s.Topics, func(filter string) bool { return topic.Match(filter, m.Topic) })
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Queues)) {
		key, topics := spoolName(name)+".topic", c.Queues[name].Topics
		if !validName.MatchString(name) || name == "rejected" {
			report(key, "a work queue cannot have the name "+name, "use up to 64 letters, digits, - and _, but not the word rejected")
		}
		if len(topics) == 0 {
			report(key, "the work queue "+name+" has no topic filter", "set "+key+", in single quotes if it contains #")
		}
		for _, filter := range topics {
			if strings.HasPrefix(filter, "$share/") || strings.HasPrefix(filter, prefix) {
				report(key, "no message is published to "+filter, "name the topics of the publishers, such as jobs/+; workers subscribe to "+prefix+name)
			} else if topic.ValidateFilter(filter, 0) != nil {
				report(key, filter+" is not a valid topic filter", "use + for one whole level, and # as the last level")
			}
		}
	}
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Queues)) {
		for _, filter := range c.Queues[name].Topics {
			if strings.HasSuffix(filter, "/") {
				report(spoolName(name)+".topic", "the filter "+filter+" ends with an empty level; a # without quotes begins a comment", "write '"+filter+"#' in single quotes")
			}
		}
	}
}
