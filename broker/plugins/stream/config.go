package stream

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has all streams of the configuration. Immutable.
type Config struct {
	_ struct{} `doc:"Streams: keep a history of messages that clients can replay"`

	Streams map[string]Settings `key:"stream.NAME" reload:"live" doc:"A stream."`
}

// Settings are those of one stream.
type Settings struct {
	Topics     []string       `key:"topic" doc:"Topic filters, separated by commas. The stream keeps each message that matches one of them. Put the value in single quotes if it contains #."`
	Mountpoint string         `key:"mountpoint" doc:"Mountpoint whose messages the stream keeps. Only its clients can read the stream."`
	MaxAge     time.Duration  `key:"max_age" default:"7d" unit:"s" range:"1s..3650d" doc:"Messages are deleted when they are older than this."`
	MaxBytes   value.ByteSize `key:"max_bytes" default:"1GB" range:"1kB.." doc:"Maximum size of the messages that each node has received for the stream. The oldest ones are deleted to make room, first those of a user that has more than 90 % of it."`
	MaxReaders int            `key:"max_readers" default:"1000" range:"1.." unit:"subscriptions" doc:"Maximum number of subscriptions of connected clients to the stream, on each node. One user can have about 90 % of them."`
}

// selection describes which messages the stream keeps.
func (s *Settings) selection() string {
	return fmt.Sprintf("topic = %s, mountpoint = %q", strings.Join(slices.Sorted(slices.Values(s.Topics)), ","), s.Mountpoint)
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Streams)) {
		key, topics := logPrefix+name+".topic", c.Streams[name].Topics
		if !validName.MatchString(name) || name == "rejected" {
			report(key, "a stream cannot have the name "+name, "use up to 64 letters, digits, - and _, but not the word rejected")
		}
		if len(topics) == 0 {
			report(key, "the stream "+name+" has no topic filter", "set "+key+", in single quotes if it contains #")
		}
		for _, filter := range topics {
			switch {
			case strings.HasPrefix(filter, "$share/"):
				report(key, "a stream cannot use a shared subscription", "remove $share/NAME/; in a cluster each message is kept once anyway")
			case strings.HasPrefix(filter, feedPrefix):
				report(key, "nothing is published to "+filter, "name the topics to keep; clients read them by subscribing to "+feedPrefix+name)
			case topic.ValidateFilter(filter, 0) != nil:
				report(key, filter+" is not a valid topic filter", "use + for one whole level, and # as the last level")
			}
		}
	}
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Streams)) {
		for _, filter := range c.Streams[name].Topics {
			if strings.HasSuffix(filter, "/") {
				report(logPrefix+name+".topic", "the filter "+filter+" ends with an empty level; a # without quotes begins a comment",
					"write '"+filter+"#' in single quotes")
			}
		}
	}
}
