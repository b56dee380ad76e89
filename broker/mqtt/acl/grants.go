package acl

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Grants are the permissions that an authentication plugin gives to a client, for example from the claims of a
// token. They stay with the client and with its persistent session. The plugin users enforces them. Immutable once
// they are given.
type Grants struct {
	// Roles are names of roles in the client's mountpoint. They are looked up for each decision, and unknown names
	// are ignored.
	Roles []string `json:"roles,omitempty"`
	// Rules are tried in order, and the first one that matches decides.
	Rules []Rule `json:"rules,omitempty"`
}

// Rule allows or denies access to the topics of a filter.
type Rule struct {
	// Filter may have the Placeholders as whole levels.
	Filter string `json:"filter"`
	Read   bool   `json:"read,omitempty"`  // the rule is about subscriptions
	Write  bool   `json:"write,omitempty"` // the rule is about publishing
	// Deny refuses. With Read, it refuses each subscription that has a topic in common with Filter.
	Deny bool `json:"deny,omitempty"`
	// Literal makes wildcards and placeholders ordinary text: the rule matches only Filter itself.
	Literal bool `json:"literal,omitempty"`
	// QoS restricts the rule to messages and subscriptions whose QoS q has the bit 1<<q. 0 = any.
	QoS uint8 `json:"qos,omitempty"`
	// OnlyRetained and OnlyUnretained restrict the rule to messages with and without the RETAIN flag. Subscriptions
	// ignore them.
	OnlyRetained   bool `json:"retained,omitempty"`
	OnlyUnretained bool `json:"unretained,omitempty"`
}

// Validate returns an error that says what is wrong with the rule, or nil.
func (r Rule) Validate() error {
	if !r.Read && !r.Write {
		return errors.New("the rule is about neither reading nor writing")
	}
	if err := CheckFilter(r.Filter); err != nil || r.Literal {
		return err
	}
	return CheckPlaceholders(r.Filter)
}

// MatchesPublish reports whether the rule decides about a message.
func (r *Rule) MatchesPublish(name string, qos uint8, retain bool, id *Identity) bool {
	switch {
	case !r.Write || !r.hasQoS(qos) || r.OnlyRetained && !retain || r.OnlyUnretained && retain:
		return false
	case r.Literal:
		return r.Filter == name
	}
	return PermitsPublish(r.Filter, name, id)
}

// MatchesSubscribe reports whether the rule decides about a subscription. sent is a valid filter, with its share
// name if it has one.
func (r *Rule) MatchesSubscribe(sent string, qos uint8, id *Identity) bool {
	if !r.Read || !r.hasQoS(qos) {
		return false
	}
	own, pattern := Classify(r.Filter)
	for ns, levels := range Forms(sent, false) {
		switch {
		case ns != own:
		case r.Literal && levels == pattern,
			!r.Literal && r.Deny && Overlaps(pattern, levels, id),
			!r.Literal && !r.Deny && Covers(pattern, levels, id):
			return true
		}
	}
	return false
}

func (r *Rule) hasQoS(qos uint8) bool { return r.QoS == 0 || r.QoS&(1<<qos) != 0 }

// Overlaps reports whether a topic may match the levels of both a rule and a filter.
func Overlaps(rule, levels string, id *Identity) bool {
	for {
		want, ruleRest, ruleMore := strings.Cut(rule, "/")
		level, rest, more := strings.Cut(levels, "/")
		switch {
		case want == "#" || level == "#":
			return true
		case want == "+" || level == "+":
		case slices.Contains(Placeholders[:], want):
			if !id.Is(want, level) {
				return false
			}
		case want != level:
			return false
		}
		if !ruleMore || !more {
			return ruleMore == more || ruleRest == "#" || rest == "#"
		}
		rule, levels = ruleRest, rest
	}
}

// CheckFilter returns an error if the filter of a rule is not a topic filter.
//
// Spec: MQTT 5.0 §4.7.1, §4.7.3.
func CheckFilter(filter string) error {
	switch {
	case filter == "":
		return errors.New("the topic filter is empty")
	case len(filter) > 65535 || !utf8.ValidString(filter) || strings.ContainsRune(filter, 0):
		return errors.New("the topic filter must be UTF-8 without U+0000, and at most 65535 bytes")
	}
	for rest, more := filter, true; more; {
		var level string
		level, rest, more = strings.Cut(rest, "/")
		if len(level) > 1 && strings.ContainsAny(level, "+#") || level == "#" && more {
			return fmt.Errorf("%q is not a topic filter: use + only as a whole level, and # only as the whole last level", filter)
		}
	}
	return nil
}

// CheckPlaceholders returns an error if a placeholder is only a part of a level, where it would not be replaced.
func CheckPlaceholders(filter string) error {
	for level := range strings.SplitSeq(filter, "/") {
		for _, p := range Placeholders {
			if level != p && strings.Contains(level, p) {
				return fmt.Errorf("%s must be a whole level in %q", p, filter)
			}
		}
	}
	return nil
}

// Equal reports whether g and o give the same roles and rules. Either may be nil, which differs from empty Grants.
func (g *Grants) Equal(o *Grants) bool {
	return g == o || g != nil && o != nil && slices.Equal(g.Roles, o.Roles) && slices.Equal(g.Rules, o.Rules)
}

// Bytes returns the approximate memory of g, which may be nil.
func (g *Grants) Bytes() (n int) {
	if g == nil {
		return 0
	}
	for _, name := range g.Roles {
		n += 16 + len(name)
	}
	for i := range g.Rules {
		n += 24 + len(g.Rules[i].Filter)
	}
	return 48 + n
}

// Encode returns the stored form of g: JSON, or "" for nil.
func (g *Grants) Encode() string {
	if g == nil {
		return ""
	}
	text, _ := json.Marshal(g) // strings, numbers and booleans cannot fail
	return string(text)
}

// DecodeGrants reverses Encode. A text that it cannot read grants nothing.
func DecodeGrants(text string) *Grants {
	if text == "" {
		return nil
	}
	g := new(Grants)
	if json.Unmarshal([]byte(text), g) != nil {
		return new(Grants)
	}
	return g
}
