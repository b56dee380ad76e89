package rewrite

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_ struct{} `doc:"Topic rewrite rules (plugins.rewrite = on)"`

	Rules map[string]Rule `key:"rewrite.NAME" reload:"live" doc:"A rule that rewrites topics. Of the rules that match, the first in the alphabetical order of their names applies."`
}

// Rule is one rewrite.NAME.
type Rule struct {
	Source     string `key:"source_topic" default:"" doc:"Topic filter that selects the topics. A subscription is rewritten only if this filter covers all of it. Required."`
	Pattern    string `key:"re" default:"" doc:"Regular expression (RE2) that the topic must match too. Its groups are $1 to $9 in dest_topic."`
	Dest       string `key:"dest_topic" default:"" doc:"The new topic. It may contain $1 to $9, ${clientid} and ${username}. If one of the last two is empty or contains /, + or #, the request is refused. Required."`
	Action     string `key:"action" default:"all" enum:"all,publish,subscribe" doc:"Whether the rule applies to messages and wills, to subscriptions, or to both."`
	Mountpoint string `key:"mountpoint" default:"" doc:"Mountpoint of the clients. * = all mountpoints."`
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Rules)) {
		if option, err := c.Rules[name].check(); err != nil {
			key := "rewrite." + name + "." + option
			report(key, key+": "+err.Error(), "write a rule such as source_topic = 'old/#', re = ^old/(.+)$ and dest_topic = new/$1")
		}
	}
}

// check returns the error of a rule, and the option at whose line to report it.
func (r Rule) check() (option string, err error) {
	switch {
	case r.Source == "":
		return "dest_topic", errors.New("the rule has no source_topic")
	case r.Dest == "":
		return "source_topic", errors.New("the rule has no dest_topic")
	}
	if err := (topic.Filters{r.Source}).Validate(); err != nil {
		return "source_topic", err
	}
	re, err := regexp.Compile(r.Pattern)
	if err != nil {
		return "re", err
	}
	example := &hook.Client{Key: mqtt.SessionKey{ClientID: "x"}, Username: "x"}
	_, err = r.expand(example, slices.Repeat([]string{"x"}, 1+re.NumSubexp()), r.Action == "subscribe")
	return "dest_topic", err
}

// expand returns the new topic name or filter.
func (r Rule) expand(c *hook.Client, groups []string, isFilter bool) (string, error) {
	to, err := topic.Expand(r.Dest, map[string]string{"clientid": c.Key.ClientID, "username": c.Username}, groups)
	switch {
	case err != nil:
		return "", err
	case strings.HasPrefix(to, "$"):
		return "", errors.New("the new topic cannot begin with $")
	case isFilter:
		return to, topic.ValidateFilter(to, 0)
	}
	return to, topic.ValidateName(to, 0)
}

// covers reports whether source_topic matches all that a topic name or filter does.
func (r Rule) covers(t string) bool {
	if strings.HasSuffix(t, "#") && (!strings.HasSuffix(r.Source, "#") || strings.Count(r.Source, "/") > strings.Count(t, "/")) {
		return false
	}
	return topic.Match(r.Source, t)
}

type compiled struct {
	Rule
	name string
	re   *regexp.Regexp
}

// rules are those for one action, in order. Immutable.
type rules []compiled

// compile returns the rules of a valid configuration for publish or subscribe.
func (c *Config) compile(action string) (list rules) {
	for _, name := range slices.Sorted(maps.Keys(c.Rules)) {
		if r := c.Rules[name]; r.Action == "all" || r.Action == action {
			list = append(list, compiled{r, name, regexp.MustCompile(r.Pattern)})
		}
	}
	return list
}

// apply returns what the first matching rule makes of a topic name or filter, or t itself.
func (list rules) apply(c *hook.Client, t string, isFilter bool) (string, error) {
	for _, r := range list {
		if r.Mountpoint != "*" && r.Mountpoint != c.Key.Mountpoint || !r.covers(t) {
			continue
		}
		if groups := r.re.FindStringSubmatch(t); groups != nil {
			to, err := r.expand(c, groups, isFilter)
			if err != nil {
				return "", fmt.Errorf("rewrite.%s: %w", r.name, err)
			}
			return to, nil
		}
	}
	return t, nil
}
