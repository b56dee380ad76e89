package timestamp

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_ struct{} `doc:"Arrival time of messages (plugins.timestamp = on)"`

	Property string   `key:"timestamp.property" default:"timestamp" reload:"live" doc:"Name of the user property. One of this name that the publisher has set is removed."`
	Format   string   `key:"timestamp.format" default:"rfc3339" enum:"rfc3339,unix_ms" reload:"live" doc:"Form of the time. rfc3339: in UTC, such as 2026-01-31T08:15:00.250Z. unix_ms: milliseconds since 1970."`
	Topics   []string `key:"timestamp.topics" default:"" reload:"live" doc:"Topic filters of the messages, in all mountpoints. If empty, all messages get the property."`
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	if err := topic.Filters(c.Topics).Validate(); err != nil {
		report("timestamp.topics", "timestamp.topics: "+err.Error(), "list topic filters such as plant/+/temp")
	}
	if c.Property == "" || len(c.Property) > math.MaxUint16 || !utf8.ValidString(c.Property) || strings.ContainsFunc(c.Property, unicode.IsControl) {
		report("timestamp.property", "timestamp.property is not the name of a user property", "write a name such as timestamp")
	}
}

// Plugin returns the plugin timestamp.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct{ host *broker.Host }

func (*plugin) Name() string               { return "timestamp" }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	p.host = host
	return nil
}

func (*plugin) Settings() []any { return []any{&Config{}} }

// DefaultPriority puts the plugin after rewrite. Both precede all others, see hook.Plugin.Prepares.
func (*plugin) DefaultPriority() int { return 3 }

func (p *plugin) Hooks() hook.Plugin {
	cfg := conf.Section[Config](p.host.Config())
	return hook.Plugin{Hooks: stamper{cfg}, Prepares: true,
		Topics: func(string) func(string) bool { return topic.Filters(cfg.Topics).Matcher() }}
}

type stamper struct{ cfg *Config }

// AuthOnPublish implements hook.AuthOnPublish. A will gets no time, because it arrives long before its event.
func (s stamper) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	props, err := packet.DecodeProperties(p.Message.Properties)
	if err != nil {
		return hook.Verdict{Decision: hook.Deny, Reason: err.Error()}, nil
	}
	props.UserProperties = slices.DeleteFunc(props.UserProperties, func(u mqtt.UserProperty) bool { return u.Key == s.cfg.Property })
	if !p.Will {
		props.UserProperties = append(props.UserProperties, mqtt.UserProperty{Key: s.cfg.Property, Value: s.format(time.Now())})
	}
	return hook.Verdict{}, &hook.PublishResult{Properties: new(props.Append(nil))}
}

func (s stamper) format(t time.Time) string {
	if s.cfg.Format == "unix_ms" {
		return strconv.FormatInt(t.UnixMilli(), 10)
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}
