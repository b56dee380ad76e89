package sink

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/conf"
)

// Config has all sinks of the configuration. Immutable.
type Config struct {
	_ struct{} `doc:"Sinks: write messages to PostgreSQL, MySQL, Kafka, InfluxDB, VictoriaMetrics, Graphite or HTTP servers"`

	Sinks map[string]target.Config `key:"sink.NAME" reload:"live" doc:"A sink."`
}

// list returns the sinks, sorted by name.
func (c *Config) list() (list []*target.Config) {
	for _, name := range slices.Sorted(maps.Keys(c.Sinks)) {
		s := c.Sinks[name]
		s.Name = name
		list = append(list, &s)
	}
	return list
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// CheckConfig implements conf.Checker. It reports the errors that do not depend on the driver.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, s := range c.list() {
		if !validName.MatchString(s.Name) || s.Name == "rejected" {
			report(s.Key("url"), "a sink cannot have the name "+s.Name, "use up to 64 letters, digits, - and _, but not the word rejected")
		}
		if s.URL.IsZero() {
			report(s.Key("topic"), "the sink "+s.Name+" has no target", "set "+s.Key("url"))
		}
		if len(s.Topics) == 0 {
			report(s.Key("url"), "the sink "+s.Name+" has no topic filter", "set "+s.Key("topic")+", in single quotes if it contains #")
		}
		for _, filter := range s.Topics {
			if strings.HasPrefix(filter, "$share/") {
				report(s.Key("topic"), "a sink cannot use a shared subscription", "remove $share/NAME/; in a cluster each message is written once anyway")
			} else if topic.ValidateFilter(filter, 0) != nil {
				report(s.Key("topic"), filter+" is not a valid topic filter", "use + for one whole level, and # as the last level")
			}
		}
		for _, f := range s.AllFields() {
			if f.Source.IsZero() {
				report(f.Setting, f.Setting+" has no source", "set one, such as payload.PATH, or remove the line")
			}
		}
		if (s.TLS.CertFile == "") != (s.TLS.KeyFile == "") {
			report(s.Key("certfile"), "only one of certfile and keyfile is set", "set both, or neither")
		}
	}
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, s := range c.list() {
		if s.TLS.Insecure {
			report(s.Key("insecure"), "the sink "+s.Name+" does not verify its target, so a server that impersonates it gets the password and the messages",
				"set "+s.Key("cafile")+" instead")
		}
		for _, filter := range s.Topics {
			if strings.HasSuffix(filter, "/") {
				report(s.Key("topic"), "the filter "+filter+" ends with an empty level; a # without quotes begins a comment", "write '"+filter+"#' in single quotes")
			}
		}
	}
}

// warnWithoutBirths warns of sinks that could not resolve aliases.
func warnWithoutBirths(cfg *conf.Result, report func(key, text, remedy string)) {
	for _, s := range conf.Section[Config](cfg).list() {
		if aware, exists := cfg.Get("sparkplug.enabled"); exists && s.Decode == "sparkplug" && aware.Value != "on" {
			report(s.Key("decode"), "the sink "+s.Name+" decodes Sparkplug payloads, but births are not kept, so aliases get no names", "set sparkplug.enabled = on")
		}
	}
}

// warnWithoutScripts warns of sinks that would wait for on_sink for ever.
func warnWithoutScripts(cfg *conf.Result, report func(key, text, remedy string)) {
	for _, s := range conf.Section[Config](cfg).list() {
		if _, exists := cfg.Get("plugins.lua"); exists && s.UsesHook() && !broker.Enabled(cfg, "lua") {
			report(s.Key("url"), "the sink "+s.Name+" calls the hook on_sink, but scripts are disabled, so its messages wait", "set plugins.lua = on")
		}
	}
}

// driverFor returns the driver of a sink, and checks the settings for it. An error is a *target.Error.
func driverFor(drivers []target.Driver, c *target.Config) (*target.Driver, error) {
	i := slices.IndexFunc(drivers, func(d target.Driver) bool { return d.Accepts(c) })
	if i < 0 {
		var examples []string
		for _, d := range drivers {
			examples = append(examples, d.Example)
		}
		return nil, c.Errorf("url", "write one of "+strings.Join(examples, ", "), "this program has no driver for %s", c.URL)
	}
	d := &drivers[i]
	if settings := c.Unsupported(d); len(settings) > 0 {
		return nil, c.Errorf(settings[0], "remove it, or check "+c.Key("url"), "a sink of the type %s does not have this setting", d.Name)
	}
	if _, err := c.Mapping(); err != nil {
		return nil, err
	}
	_, err := d.New(c)
	return d, err
}
