package topicmetric

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_ struct{} `doc:"Metrics about topics"`

	Rules map[string]Rule `key:"topic_metric.NAME" reload:"live" doc:"Counts the messages that match a topic filter as NAME_messages and NAME_bytes, and can export a number in their payload as the gauge NAME."`
}

// Rule is one topic_metric.NAME.
type Rule struct {
	Filter     string        `key:"filter" default:"" doc:"Topic filter, such as plant/+/temp. Required."`
	Mountpoint string        `key:"mountpoint" default:"" doc:"Mountpoint of the topics."`
	Value      string        `key:"value" default:"" doc:"Field of the JSON payload to export as the gauge NAME, such as temp or readings[0].value. A dot stands for the whole payload. The gauge has a label for each wildcard of the filter. Messages without a number there are counted in NAME_invalid."`
	Pattern    string        `key:"pattern" default:"" doc:"Instead of value, for payloads that are text: a regular expression (RE2) whose only group is the number. Payloads above 1 kB count as invalid."`
	Labels     []string      `key:"labels" default:"" doc:"Names of the labels, one for each wildcard of the filter. By default they are named by their position in the topic: level2 for plant/+/temp."`
	PerTopic   bool          `key:"per_topic" default:"off" doc:"Give the counters the same labels as the gauge, instead of counting all matching messages together."`
	Expire     time.Duration `key:"expire" default:"10min" unit:"s" range:"0s..366d" words:"never=0" doc:"Remove a series of the gauge, or a labelled one of a counter, when it has had no message for this long."`
	MaxSeries  int           `key:"max_series" default:"1000" range:"1..1000000" unit:"series" doc:"Maximum number of series of each of its metrics. Updates that need a further one are dropped and counted. metrics.max_series also applies."`
	Unit       string        `key:"unit" default:"" doc:"Unit of the gauge, for SNMP and the dashboard."`
	Decimals   int           `key:"decimals" default:"3" range:"0..9" doc:"Decimal places of the gauge in SNMP, which has only integers: with 3, the value 21.5 is sent as 21500."`
}

// wholePayload is the Rule.Value for a payload that is a number.
const wholePayload = "."

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	var valid []metric.Spec
	for _, name := range slices.Sorted(maps.Keys(c.Rules)) {
		r, key := c.Rules[name], "topic_metric."+name
		if option, remedy, err := r.check(); err != nil {
			report(key+option, fmt.Sprintf("%s%s: %v", key, option, err), remedy)
			continue
		}
		all := slices.Concat(valid, r.specs(name))
		if err := new(metric.Custom).Check(owner, all...); err != nil {
			report(key+".filter", key+": "+err.Error(), "change the name, or the option that the message mentions")
			continue
		}
		valid = all
	}
}

// check returns the first invalid option with the remedy and its error.
func (r *Rule) check() (option, remedy string, err error) {
	if r.Filter == "" {
		return ".filter", "set it to a topic filter such as plant/+/temp", errors.New("it is missing")
	}
	if err := (topic.Filters{r.Filter}).Validate(); err != nil {
		return ".filter", "use a topic filter such as plant/+/temp", err
	}
	if n := len(r.wildcards()); len(r.Labels) > 0 && len(r.Labels) != n {
		return ".labels", "give one name for each + and #", fmt.Errorf("it has %d names, but the filter has %d wildcards", len(r.Labels), n)
	}
	if _, err := r.path(); err != nil {
		return ".value", "name a field such as temp or readings[0].value, or write a dot for the whole payload", err
	}
	if r.Pattern == "" {
		return "", "", nil
	}
	pattern, err := regexp.Compile(r.Pattern)
	switch {
	case r.Value != "":
		return ".pattern", "remove one of them", errors.New("value is set too")
	case err == nil && pattern.NumSubexp() != 1:
		err = fmt.Errorf("it has %d groups", pattern.NumSubexp())
	}
	return ".pattern", "write a regular expression with one group around the number, and (?:...) for other groups", err
}

func (r *Rule) hasGauge() bool { return r.Value != "" || r.Pattern != "" }

func (r *Rule) path() (jsonpath.Path, error) {
	if r.Value == wholePayload {
		return jsonpath.Parse("")
	}
	return jsonpath.Parse(r.Value)
}

// wildcards returns the indexes of the filter's levels that are wildcards.
func (r *Rule) wildcards() (levels []int) {
	for i, level := range strings.Split(r.Filter, "/") {
		if level == "+" || level == "#" {
			levels = append(levels, i)
		}
	}
	return levels
}

// The metrics of a rule, in the order of specs. The last two exist only with a Value or a Pattern.
const (
	messages = iota
	bytes
	invalid
	gauge
)

// specs returns the metrics of a rule.
func (r *Rule) specs(name string) []metric.Spec {
	labels := r.Labels
	if len(labels) == 0 {
		for _, i := range r.wildcards() {
			labels = append(labels, "level"+strconv.Itoa(i+1))
		}
	}
	filter := metric.Printable(r.Filter, 100)
	counter := func(suffix, unit, help string) metric.Spec {
		s := metric.Spec{Name: name + suffix, Unit: unit, Help: fmt.Sprintf(help, filter), MaxSeries: r.MaxSeries}
		if r.PerTopic && len(labels) > 0 {
			s.Labels, s.Expire = labels, r.Expire
		}
		return s
	}
	list := []metric.Spec{
		counter("_messages", "messages", "Messages published to %s."),
		counter("_bytes", "bytes", "Payload bytes published to %s."),
	}
	if !r.hasGauge() {
		return list
	}
	what := "The field " + metric.Printable(r.Value, 100)
	if r.Value == wholePayload {
		what = "The payload"
	} else if r.Pattern != "" {
		what = "A number in the payload"
	}
	return append(list, counter("_invalid", "messages", "Messages published to %s that did not have the number."),
		metric.Spec{Name: name, Kind: metric.KindGauge, Labels: labels, Unit: r.Unit, Expire: r.Expire, MaxSeries: r.MaxSeries,
			Decimals: r.Decimals, Help: what + " of the last message to " + filter + "."})
}
