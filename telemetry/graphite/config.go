package graphite

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/conf/value"
)

// Config holds the settings for Graphite.
type Config struct {
	_ struct{} `doc:"Graphite"`

	Default Default
	// Targets are the additional targets, by name.
	Targets map[string]Target `key:"graphite.NAME" reload:"live" doc:"An additional target for metrics. The graphite_* settings configure the target named default."`
}

// Default is the target that VerneMQ knows; its fields are those of Target.
type Default struct {
	Enabled   bool          `key:"graphite_enabled" default:"off" reload:"live" doc:"Send the metrics to Graphite."`
	Host      string        `key:"graphite_host" default:"localhost" reload:"live" doc:"Host of the carbon receiver."`
	Port      int           `key:"graphite_port" default:"2003" range:"1..65535" reload:"live" doc:"Port of the carbon receiver. Carbon's defaults are 2003 for tcp and udp, and 2004 for pickle."`
	Protocol  string        `key:"graphite_protocol" default:"tcp" enum:"tcp,udp,pickle" reload:"live" doc:"tcp = lines over TCP, udp = lines in datagrams, pickle = batches in Python's format over TCP."`
	Interval  time.Duration `key:"graphite_interval" default:"20000" unit:"ms" range:"1..24h" reload:"live" doc:"Interval between sends, rounded up to whole seconds. Timestamps are multiples of it. It must equal the step of the storage schema, or a multiple of it."`
	Prefix    string        `key:"graphite_prefix" default:"lunemq.{node}" vernemq:"" reload:"live" doc:"Prefix of all names. {node} is the nodename without lunemq@ and with underscores for dots, or the host name while nodename has its default. The shipped dashboards expect lunemq and one more level."`
	APIKey    value.Secret  `key:"graphite_api_key" protects:"graphite_" reload:"live" doc:"API key of a hosted Graphite service, prepended to each metric name."`
	Labels    bool          `key:"graphite_include_labels" default:"off" reload:"live" doc:"Also send a series for each label value, under the name of the total: mqtt.publish.received.mqtt_version_5. This includes the buckets of histograms. The few series that the shipped dashboards need are always sent."`
	Tags      bool          `key:"graphite_tags" default:"off" reload:"live" doc:"Send the labels of custom metrics as tags, custom.gauge.temp;device=b1, instead of in the path, custom.gauge.temp.device_b1. Needs Graphite 1.1 or later."`
	Connect   time.Duration `key:"graphite_connect_timeout" default:"5000" unit:"ms" range:"1..10min" reload:"live" doc:"Timeout for connecting, and for each write."`
	Reconnect time.Duration `key:"graphite_reconnect_timeout" default:"15000" unit:"ms" range:"1..1h" reload:"live" doc:"Maximum delay between connection attempts; the delay starts shorter and doubles."`
	Buffer    int           `key:"graphite_buffer" default:"100000" range:"1000..10000000" unit:"points" reload:"live" doc:"Number of points buffered while the target is unreachable. They are sent later with their original timestamps. When the buffer is full, the oldest are dropped. A point takes about 32 bytes."`
}

// Target is one graphite.NAME.
type Target struct {
	Enabled   bool          `key:"enabled" default:"on" doc:"Enable the target."`
	Host      string        `key:"host" default:"localhost" doc:"Host of the carbon receiver."`
	Port      int           `key:"port" default:"2003" range:"1..65535" doc:"Port of the carbon receiver. Carbon's defaults are 2003 for tcp and udp, and 2004 for pickle."`
	Protocol  string        `key:"protocol" default:"tcp" enum:"tcp,udp,pickle" doc:"See graphite_protocol."`
	Interval  time.Duration `key:"interval" default:"20000" unit:"ms" range:"1..24h" doc:"See graphite_interval."`
	Prefix    string        `key:"prefix" default:"lunemq.{node}" doc:"See graphite_prefix."`
	APIKey    value.Secret  `key:"api_key" doc:"API key of a hosted Graphite service, prepended to each metric name."`
	Labels    bool          `key:"include_labels" default:"off" doc:"Also send a series for each label value."`
	Tags      bool          `key:"tags" default:"off" doc:"See graphite_tags."`
	Connect   time.Duration `key:"connect_timeout" default:"5000" unit:"ms" range:"1..10min" doc:"Timeout for connecting, and for each write."`
	Reconnect time.Duration `key:"reconnect_timeout" default:"15000" unit:"ms" range:"1..1h" doc:"Maximum delay between connection attempts."`
	Buffer    int           `key:"buffer" default:"100000" range:"1000..10000000" unit:"points" doc:"See graphite_buffer."`
}

// defaultName is the name of the target that the graphite_* settings configure.
const defaultName = "default"

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	def := Target(c.Default)
	def.check("graphite_", report)
	for _, name := range slices.Sorted(maps.Keys(c.Targets)) {
		t := c.Targets[name]
		if name == defaultName {
			report("graphite.default", "graphite.default: the target default has its own settings", "write graphite_host, graphite_protocol and so on, or choose another name")
			continue
		}
		t.check("graphite."+name+".", report)
	}
}

// check reports values with which carbon could not read the lines.
func (t *Target) check(key string, report func(key, text, remedy string)) {
	if t.Host == "" && t.Enabled {
		report(key+"host", key+"host is empty", "set it to the host of the carbon receiver")
	}
	if !printable(t.Prefix) || strings.Contains("."+t.Prefix+".", "..") && t.Prefix != "" {
		report(key+"prefix", fmt.Sprintf("%sprefix %q is not a valid Graphite name prefix", key, t.Prefix), "use parts without spaces, separated by single dots, such as lunemq.node1")
	}
	if strings.ContainsAny(strings.ReplaceAll(t.Prefix, nodePlaceholder, ""), "{}") {
		report(key+"prefix", fmt.Sprintf("%sprefix %q has an unknown placeholder", key, t.Prefix), "the only one is "+nodePlaceholder)
	}
	if !printable(t.APIKey.Reveal()) {
		report(key+"api_key", key+"api_key has spaces or control characters", "enter it exactly as the service provides it")
	}
}

func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f })
}

// targets returns the targets that are on, by name.
func (c *Config) targets() map[string]Target {
	all := map[string]Target{}
	if c.Default.Enabled {
		all[defaultName] = Target(c.Default)
	}
	for name, t := range c.Targets {
		if t.Enabled && name != defaultName {
			all[name] = t
		}
	}
	return all
}

func (t *Target) address() string { return net.JoinHostPort(t.Host, strconv.Itoa(t.Port)) }

// seconds is the interval in whole seconds, at least one.
func (t *Target) seconds() int64 { return max(int64((t.Interval+time.Second-1)/time.Second), 1) }
