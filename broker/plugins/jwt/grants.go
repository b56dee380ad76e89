package jwt

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// grants returns the roles and rules that a token gives to a client with the names of id. The rules of the ACL claim
// come first, so they can deny what the templates allow.
func (p *provider) grants(c claims, id acl.Identity) (*acl.Grants, *refusal) {
	g := new(acl.Grants) // never nil, or the client would get the roles of a stored user with its name
	if p.RolesClaim != "" {
		roles, err := c.texts(p.RolesClaim)
		if err != nil {
			return nil, p.refuse("roles_claim", err)
		}
		slices.Sort(roles)
		g.Roles = slices.Compact(roles)
	}
	var rules ruleList
	var denyRest bool
	if v := c.find(p.ACLClaim); v != nil && p.ACLClaim != "off" {
		var err error
		if denyRest, err = rules.addClaim(v, id); err != nil {
			return nil, p.refuse("acl_claim", wrap("the claim "+p.ACLClaim, err))
		}
	}
	if err := rules.addTemplates(p.Publish, acl.Rule{Write: true}, c.texts); err != nil {
		return nil, p.refuse("publish", err)
	}
	if err := rules.addTemplates(p.Subscribe, acl.Rule{Read: true}, c.texts); err != nil {
		return nil, p.refuse("subscribe", err)
	}
	if denyRest {
		rules = append(rules, acl.Rule{Filter: "#", Read: true, Write: true, Deny: true})
	}
	g.Rules = slices.Clone(rules) // without spare capacity: a session keeps them
	g.Compile()
	return g, nil
}

type ruleList []acl.Rule

func (l *ruleList) add(r acl.Rule, filters ...string) error {
	for _, r.Filter = range filters {
		if len(*l) == maxRules {
			return fmt.Errorf("more than %d rules", maxRules)
		}
		if err := r.Validate(); err != nil {
			return err
		}
		*l = append(*l, r)
	}
	return nil
}

// addTemplates adds a rule like r for each filter that the templates stand for.
func (l *ruleList) addTemplates(templates []string, r acl.Rule, values lookup) error {
	for _, t := range templates {
		filters, err := expandFilter(t, values)
		if err == nil {
			err = l.add(r, filters...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// claimRule is an element of the ACL claim in EMQX's list format.
type claimRule struct {
	Permission, Action, Topic string
	QoS                       json.RawMessage // a number or an array of them
	Retain                    any             // true, false or "all"
}

// addClaim adds the rules of an ACL claim in one of EMQX's formats: a list of rules that are tried in order, or an
// object with the topics that are allowed. With the object, all other topics are denied, which denyRest reports.
func (l *ruleList) addClaim(v any, id acl.Identity) (denyRest bool, err error) {
	if list, isList := v.([]any); isList {
		for i, element := range list {
			if err := l.addClaimRule(element, id); err != nil {
				return false, fmt.Errorf("rule %d: %w", i+1, err)
			}
		}
		return false, nil
	}
	var allowed struct{ Pub, Sub, All []string }
	if convert(v, &allowed) != nil {
		return false, errors.New("want an array of rules, or an object with the arrays pub, sub and all")
	}
	return true, errors.Join(l.addTopics(acl.Rule{Write: true}, id, allowed.Pub...), l.addTopics(acl.Rule{Read: true}, id, allowed.Sub...),
		l.addTopics(acl.Rule{Read: true, Write: true}, id, allowed.All...))
}

// convert stores a claim in a struct. An unknown member is an error, because it might restrict a rule.
func convert(v, to any) error {
	text, _ := json.Marshal(v) // it was decoded from JSON
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(to)
}

func (l *ruleList) addClaimRule(v any, id acl.Identity) error {
	var x claimRule
	if convert(v, &x) != nil {
		return errors.New("want an object with permission, action and topic, and optionally qos and retain")
	}
	r := acl.Rule{Deny: x.Permission == "deny", OnlyRetained: x.Retain == true, OnlyUnretained: x.Retain == false,
		Write: slices.Contains([]string{"publish", "pub", "all"}, x.Action), Read: slices.Contains([]string{"subscribe", "sub", "all"}, x.Action)}
	switch {
	case !r.Deny && x.Permission != "allow":
		return errors.New("permission: want allow or deny")
	case !r.Read && !r.Write:
		return errors.New("action: want publish, subscribe or all")
	case !r.OnlyRetained && !r.OnlyUnretained && x.Retain != nil && x.Retain != "all":
		return errors.New("retain: want true or false")
	}
	if x.QoS != nil {
		var levels []uint
		text := x.QoS
		if text[0] != '[' {
			text = slices.Concat([]byte("["), text, []byte("]"))
		}
		if string(x.QoS) == "null" || json.Unmarshal(text, &levels) != nil || len(levels) == 0 || slices.Max(levels) > 2 {
			return errors.New("qos: want an array of 0, 1 and 2")
		}
		for _, q := range levels {
			r.QoS |= 1 << q
		}
	}
	return l.addTopics(r, id, x.Topic)
}

// addTopics adds a rule like r for each topic of an ACL claim: "eq FILTER", or a filter with ${username} and ${clientid}.
func (l *ruleList) addTopics(r acl.Rule, id acl.Identity, topics ...string) error {
	names := func(name string) ([]string, error) {
		switch name {
		case "username":
			return []string{id.Username}, nil
		case "clientid":
			return []string{id.ClientID}, nil
		}
		return nil, fmt.Errorf("unknown placeholder ${%.40s}; want ${username} or ${clientid}", name)
	}
	for _, topic := range topics {
		var err error
		if topic, r.Literal = strings.CutPrefix(topic, "eq "); r.Literal {
			err = l.add(r, topic)
		} else {
			err = l.addTemplates([]string{topic}, r, names)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
