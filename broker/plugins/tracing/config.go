package tracing

import (
	"cmp"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_ struct{} `doc:"OpenTelemetry traces"`

	Enabled        bool     `key:"tracing.enabled" default:"off" reload:"live" doc:"Export the spans of sampled messages with OTLP. The standard OTEL_ environment variables apply."`
	Endpoint       string   `key:"tracing.endpoint" reload:"live" doc:"URL of the collector, such as http://127.0.0.1:4317. If empty, OTEL_EXPORTER_OTLP_ENDPOINT applies, or else the standard port of localhost. OTEL_EXPORTER_OTLP_HEADERS is sent only if this setting is empty."`
	Protocol       string   `key:"tracing.protocol" default:"auto" enum:"auto,grpc,http/protobuf" reload:"live" doc:"Transport of OTLP. auto is OTEL_EXPORTER_OTLP_PROTOCOL, or else grpc."`
	Ratio          string   `key:"tracing.ratio" default:"auto" reload:"live" doc:"Percentage of the messages without a traceparent that are traced, such as 0.1%. auto follows OTEL_TRACES_SAMPLER, and is 1% without it."`
	Topics         []string `key:"tracing.topics" reload:"live" doc:"Topic filters whose messages are all traced, in any mountpoint."`
	Clients        []string `key:"tracing.clients" reload:"live" doc:"Client identifiers of the publishers whose messages are all traced, in any mountpoint."`
	MaxSpanRate    int      `key:"tracing.max_span_rate" default:"1000" range:"20..1000000" unit:"spans per second" reload:"live" doc:"Maximum rate of spans on each machine, whatever clients send. Near it no new traces begin, so that those under way stay complete."`
	SetTraceparent bool     `key:"tracing.set_traceparent" default:"off" reload:"live" doc:"Add or replace the user property traceparent of traced messages, so that the spans of subscribers become children of the broker's span. This deviates from MQTT 5.0, which requires unaltered user properties."`
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	u, err := url.Parse(c.Endpoint)
	if c.Endpoint != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "") {
		report("tracing.endpoint", "tracing.endpoint is not an http or https URL without credentials", "write it like http://127.0.0.1:4317")
	}
	if _, valid := parsePercent(c.Ratio); !valid && c.Ratio != "auto" {
		report("tracing.ratio", "tracing.ratio is not a percentage from 0% to 100%", "write it like 0.5%")
	}
	for _, filter := range c.Topics {
		if err := topic.ValidateFilter(filter, 0); err != nil {
			report("tracing.topics", "tracing.topics: "+err.Error(), "write topic filters, separated by commas")
		}
	}
}

func parsePercent(text string) (ratio float64, valid bool) {
	number, found := strings.CutSuffix(text, "%")
	percent, err := strconv.ParseFloat(number, 64)
	return percent / 100, found && err == nil && percent >= 0 && percent <= 100
}

// The methods below apply the variables that the SDK leaves to its caller.
//
// Spec: OpenTelemetry, "Environment Variable Specification".

func variable(name string) string {
	return strings.ToLower(strings.TrimSpace(os.Getenv("OTEL_" + name)))
}

func (c *Config) enabled() bool {
	return c.Enabled && variable("SDK_DISABLED") != "true" && variable("TRACES_EXPORTER") != "none"
}

// sampling returns the ratio from 0 to 1, and whether the flag "sampled" of a traceparent overrides it.
func (c *Config) sampling() (ratio float64, parentBased bool) {
	if ratio, valid := parsePercent(c.Ratio); valid {
		return ratio, true
	}
	sampler, parentBased := strings.CutPrefix(variable("TRACES_SAMPLER"), "parentbased_")
	switch sampler {
	case "always_on":
		return 1, parentBased
	case "always_off":
		return 0, parentBased
	case "traceidratio":
		if ratio, err := strconv.ParseFloat(variable("TRACES_SAMPLER_ARG"), 64); err == nil && ratio >= 0 && ratio <= 1 {
			return ratio, parentBased
		}
		return 1, parentBased
	}
	return 0.01, true
}

// collector says where spans are sent. Comparable.
type collector struct {
	endpoint string // "" = the environment decides
	protocol string
}

func (c *Config) collector() collector {
	if c.Protocol != "auto" {
		return collector{c.Endpoint, c.Protocol}
	}
	return collector{c.Endpoint, cmp.Or(variable("EXPORTER_OTLP_TRACES_PROTOCOL"), variable("EXPORTER_OTLP_PROTOCOL"), "grpc")}
}
