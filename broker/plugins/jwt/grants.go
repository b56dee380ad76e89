package jwt

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// grants returns the roles and rules that a token gives to a client. The rules of the ACL claim
// come first, so they can deny what the templates allow.
func (p *provider) grants(s *subject) (*acl.Grants, *refusal) {
	c := s.claims
	g := new(acl.Grants) // never nil, or the client would get the roles of a stored user with its name
	if p.RolesClaim != "" {
		roles, err := c.texts(p.RolesClaim)
		if err != nil {
			return nil, p.refuse("roles_claim", err)
		}
		slices.Sort(roles)
		g.Roles = slices.Clone(slices.Compact(roles)) // a session keeps them, and must not keep more of the claim
	}
	var rules ruleList
	var denyRest bool
	if v := c.find(p.ACLClaim); v != nil && p.ACLClaim != "off" {
		var err error
		if denyRest, err = rules.addClaim(v, s); err != nil {
			return nil, p.refuse("acl_claim", wrap("the claim "+p.ACLClaim, err))
		}
	}
	if err := rules.addTemplates(p.Publish, acl.Rule{Write: true}, &s.expander, c.texts); err != nil {
		return nil, p.refuse("publish", err)
	}
	if err := rules.addTemplates(p.Subscribe, acl.Rule{Read: true}, &s.expander, c.texts); err != nil {
		return nil, p.refuse("subscribe", err)
	}
	if denyRest {
		rules = append(rules, acl.Rule{Filter: "#", Read: true, Write: true, Deny: true})
	}
	g.Rules = slices.Clone(rules)                               // without spare capacity: a session keeps them
	if 6*g.Bytes() > maxStored && len(g.Encode()) > maxStored { // JSON needs up to six bytes for one
		return nil, p.refuse("", errStored)
	}
	g.Compile()
	return g, nil
}

// maxStored limits acl.Grants.Encode, in bytes. That is written with each change of a persistent session, will and delayed message.
const maxStored = 128 << 10

var errStored = fmt.Errorf("the roles and rules of the token need more than %d bytes when they are stored; move the rules to a role", maxStored)

var errManyRules = fmt.Errorf("more than %d rules", maxRules)

type ruleList []acl.Rule

func (l *ruleList) add(r acl.Rule, filters ...string) error {
	for _, r.Filter = range filters {
		if len(*l) == maxRules {
			return errManyRules
		}
		if err := r.Validate(); err != nil {
			return err
		}
		if r.Deny && r.Write && strings.HasPrefix(r.Filter, "$delayed/") {
			return fmt.Errorf("%.200q cannot be denied, because a delayed message is checked by its target topic; deny that topic instead", r.Filter)
		}
		*l = append(*l, r)
	}
	return nil
}

// addTemplates adds a rule like r for each filter that the templates stand for.
func (l *ruleList) addTemplates(templates []string, r acl.Rule, x *expander, values lookup) error {
	for _, t := range templates {
		filters, err := x.expandFilter(t, values)
		if err == nil {
			err = l.add(r, filters...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
