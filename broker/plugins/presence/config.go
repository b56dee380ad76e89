package presence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_     struct{}        `doc:"Presence"`
	Rules map[string]Rule `key:"presence.NAME" reload:"live" doc:"Keeps a retained message at $SYS/presence/CLIENTID that says whether a client is online. Of several rules that match a client, the one with the shortest alarm_after applies, and then the first by name."`
}

// Rule is one presence.NAME.
type Rule struct {
	Clients    []string      `key:"clients" default:"" doc:"Client identifiers, in which * stands for any text, such as pump-*,gateway. Required."`
	Mountpoint string        `key:"mountpoint" default:"" doc:"Mountpoint of the clients and their messages."`
	AlarmAfter time.Duration `key:"alarm_after" default:"never" unit:"s" range:"0s..366d" words:"never=0" doc:"Watch the clients: raise the alarm clients_missing when one has been offline for this long, and list them in the SNMP table lmqWatchedClientTable."`
	Expire     time.Duration `key:"expire" default:"30d" unit:"s" range:"0s..3660d" words:"never=0" doc:"Delete the message of a client that has been offline for this long, unless it is watched."`
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	const remedy = "list client identifiers, with * for any text, such as pump-*"
	for _, name := range slices.Sorted(maps.Keys(c.Rules)) {
		r, key := c.Rules[name], "presence."+name
		if len(r.Clients) == 0 {
			report(key+r.givenOption(), key+".clients is missing", remedy)
		}
		for _, p := range r.Clients {
			if p == "" || p == "#" || p == "+" || p == ".*" || p[0] == '^' || strings.Contains(p, "${") {
				report(key+".clients", fmt.Sprintf("%s.clients: %q is not a pattern of client identifiers", key, p), remedy)
			}
		}
	}
}

// givenOption returns the option at whose line a rule without clients is reported.
func (r *Rule) givenOption() string {
	switch {
	case r.AlarmAfter > 0:
		return ".alarm_after"
	case r.Mountpoint != "":
		return ".mountpoint"
	}
	return ".expire"
}

// rule is a compiled Rule.
type rule struct {
	name               string
	patterns           [][]string // each is split at its stars
	alarmAfter, expire time.Duration
}

// rules has the rules of each mountpoint, in the order of precedence. Immutable.
type rules map[string][]*rule

func compile(c *Config) rules {
	all := rules{}
	for name, r := range c.Rules {
		x := &rule{name: name, alarmAfter: r.AlarmAfter, expire: r.Expire}
		for _, p := range r.Clients {
			x.patterns = append(x.patterns, strings.Split(p, "*"))
		}
		all[r.Mountpoint] = append(all[r.Mountpoint], x)
	}
	const never = 1<<63 - 1
	for _, list := range all {
		slices.SortFunc(list, func(a, b *rule) int {
			return cmp.Or(cmp.Compare(cmp.Or(a.alarmAfter, never), cmp.Or(b.alarmAfter, never)), cmp.Compare(a.name, b.name))
		})
	}
	return all
}

// of returns the rule of a client, or nil.
func (all rules) of(key mqtt.SessionKey) *rule {
	for _, r := range all[key.Mountpoint] {
		if slices.ContainsFunc(r.patterns, func(p []string) bool { return matches(p, key.ClientID) }) {
			return r
		}
	}
	return nil
}

func matches(parts []string, id string) bool {
	rest, found := strings.CutPrefix(id, parts[0])
	last := len(parts) - 1
	if last == 0 {
		return found && rest == ""
	}
	for i := 1; found && i < last; i++ {
		_, rest, found = strings.Cut(rest, parts[i])
	}
	return found && strings.HasSuffix(rest, parts[last])
}
