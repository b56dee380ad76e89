package users

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// compiledRole is a role that is ready for decisions. Immutable.
type compiledRole struct {
	rules       [actions][]compiledRule // in the order in which they are tried
	overrides   bool                    // some are overriding
	noWildcards *outcome                // the refusal of subscriptions with wildcards; nil = they are allowed
}

type compiledRule struct {
	filter     string
	namespace  acl.Namespace // with levels, the result of acl.Classify
	levels     string
	overriding bool
	verdict    outcome
}

// outcome is a decision with its source, for explain and traces. It is smaller than a hook.Verdict.
type outcome struct {
	Decision     hook.Decision
	source, rule string
}

func (o *outcome) verdict() hook.Verdict {
	return hook.Verdict{Decision: o.Decision, File: o.source, Reason: o.rule}
}

// The outcomes that belong to no role.
var (
	noRule       = &outcome{hook.Next, "", "no role of this client has a rule for the topic"}
	byDefault    = &outcome{hook.OK, "default access", "no role has a rule for the topic, and the default is to allow"}
	userDisabled = &outcome{hook.Deny, "", "the user is disabled"}
)

func effect(allow bool) string {
	if allow {
		return "allow"
	}
	return "deny"
}

func decisionOf(allow bool) hook.Decision {
	if allow {
		return hook.OK
	}
	return hook.Deny
}

func compile(name string, r *role) *compiledRole {
	c, source := new(compiledRole), "role "+name
	if r.NoWildcards {
		c.noWildcards = &outcome{hook.Deny, source, "the role does not allow subscriptions with wildcards"}
	}
	for _, x := range r.Rules {
		if x.Action >= actions { // of a later version
			continue
		}
		verb := [actions]string{"write", "read", "read exactly", "read", "unsubscribe exactly", "unsubscribe"}[x.Action]
		compiled := compiledRule{filter: x.Filter, overriding: x.Priority == overriding,
			verdict: outcome{decisionOf(x.Allow), source, effect(x.Allow) + " " + verb + " " + x.Filter}}
		compiled.namespace, compiled.levels = acl.Classify(x.Filter)
		c.rules[x.Action], c.overrides = append(c.rules[x.Action], compiled), c.overrides || compiled.overriding
	}
	return c
}

// match returns the outcome of the first rule for an action that matches a topic name or filter, or nil.
func (r *compiledRole) match(a action, topic string, id *acl.Identity, onlyOverriding bool) *outcome {
	literal := a == subscribeLiteral || a == unsubscribeLiteral
	namespace, levels := acl.Classify(topic)
	for i := range r.rules[a] {
		switch x := &r.rules[a][i]; {
		case onlyOverriding && !x.overriding:
			return nil
		case literal && x.filter == topic, !literal && x.namespace == namespace && acl.Covers(x.levels, levels, id):
			return &x.verdict
		}
	}
	return nil
}

// policy has the permissions of one client. It is kept with the client until they change. Immutable, except for version.
type policy struct {
	version atomic.Uint64 // of the last snapshot for which it is valid
	id      acl.Identity
	grants  *acl.Grants
	record  string // of the user; "" if there is none, or if the client has grants
	realm   *realm

	roles     []*compiledRole // in the order in which they are tried
	overrides bool            // one of them has overriding rules
	disabled  bool
	managed   bool // the defaults apply: the client is a stored user, is anonymous, or has grants
}

// policyOf returns the permissions of a client, and keeps them with it.
func (s *snapshot) policyOf(c *hook.Client) *policy {
	p, _ := c.KeptPolicy().(*policy)
	if p == nil || p.grants != c.Grants() || p.id != identityOf(c) {
		p = nil
	} else if p.version.Load() == s.version {
		return p
	}
	if record := s.recordOf(c); p == nil || p.record != record || p.realm != s.realm(c.Key.Mountpoint) {
		p = s.newPolicy(c, record)
		c.KeepPolicy(p)
	}
	p.version.Store(s.version)
	return p
}

func identityOf(c *hook.Client) acl.Identity {
	id := acl.Identity{Mountpoint: c.Key.Mountpoint, ClientID: c.Key.ClientID}
	if c.HasUser {
		id.Username = c.Username
	}
	return id
}

// recordOf returns the record of the user whose roles a client has, or "".
func (s *snapshot) recordOf(c *hook.Client) string {
	if !c.HasUser || c.Grants() != nil {
		return ""
	}
	return s.user(c.Key.Mountpoint, c.Username)
}

func (s *snapshot) newPolicy(c *hook.Client, record string) *policy {
	p := &policy{id: identityOf(c), grants: c.Grants(), record: record, realm: s.realm(c.Key.Mountpoint), managed: true}
	switch {
	case p.grants != nil:
		p.addRoles(p.grants.Roles)
	case record != "":
		u := decodeUser(record)
		p.disabled = u.Disabled
		p.addRoles(u.Roles.names())
		for _, g := range u.Groups {
			p.addRoles(p.realm.groups[g.Name].names())
		}
	case p.id.Username == "":
		p.addRoles(p.realm.groups[p.realm.defaults.AnonymousGroup].names())
	default:
		p.managed = false
	}
	p.addRoles(p.realm.defaults.Everyone.names())
	return p
}

func (p *policy) addRoles(names []string) {
	for _, name := range names {
		if r := p.realm.roles[name]; r != nil {
			p.roles, p.overrides = append(p.roles, r), p.overrides || r.overrides
		}
	}
}

// ownRules returns the rules that the client got when it authenticated.
func (p *policy) ownRules() []acl.Rule {
	if p.grants == nil {
		return nil
	}
	return p.grants.Rules
}

// decide decides on send, receive, subscribePattern or unsubscribePattern. The order is: overriding rules, the client's
// own rules for which matches reports true, its roles, and the default. matches may be nil.
func (p *policy) decide(a action, topic string, matches func(*acl.Rule) bool) *outcome {
	for i := 0; p.overrides && i < len(p.roles); i++ {
		if o := p.roles[i].match(a, topic, &p.id, true); o != nil {
			return o
		}
	}
	for i, own := 0, p.ownRules(); matches != nil && i < len(own); i++ {
		if matches(&own[i]) {
			return ownOutcome(i, &own[i])
		}
	}
	for _, r := range p.roles {
		if a == subscribePattern && r.noWildcards != nil && strings.ContainsAny(topic, "+#") {
			return r.noWildcards
		}
		if a == subscribePattern || a == unsubscribePattern { // literal rules first, whatever their priority
			if o := r.match(a-1, topic, &p.id, false); o != nil {
				return o
			}
		}
		if o := r.match(a, topic, &p.id, false); o != nil {
			return o
		}
	}
	if p.managed && p.realm.defaults.allows(a) && !isControl(topic) {
		return byDefault
	}
	return noRule
}

// isControl reports whether a topic name or filter is about services, for which only a rule can give permission.
func isControl(topic string) bool { return strings.HasPrefix(topic, "$CONTROL") }

// ownOutcomes are prepared for the first rules of a client's grants, by position and effect.
var ownOutcomes = func() (all [64][2]outcome) {
	for i := range all {
		all[i] = [2]outcome{describeOwn(i, true), describeOwn(i, false)}
	}
	return all
}()

func describeOwn(i int, allow bool) outcome {
	return outcome{decisionOf(allow), fmt.Sprintf("client's rule %d", i+1), effect(allow) + ", by a rule that the client got when it authenticated"}
}

func ownOutcome(i int, r *acl.Rule) *outcome {
	switch {
	case i >= len(ownOutcomes):
		return new(describeOwn(i, !r.Deny))
	case r.Deny:
		return &ownOutcomes[i][1]
	}
	return &ownOutcomes[i][0]
}

func (p *policy) publish(topic string, qos uint8, retain bool) *outcome {
	if p.disabled {
		return userDisabled
	}
	return p.decide(send, topic, func(r *acl.Rule) bool { return r.MatchesPublish(topic, qos, retain, &p.id) })
}

func (p *policy) subscribe(sent string, qos uint8) *outcome {
	return p.decide(subscribePattern, sent, func(r *acl.Rule) bool { return r.MatchesSubscribe(sent, qos, &p.id) })
}

// receive decides on a message. The client's own deny rules have already refused the subscriptions that match it.
func (p *policy) receive(topic string) *outcome {
	return p.decide(receive, topic, func(r *acl.Rule) bool {
		anyQoS := *r
		anyQoS.QoS = 0
		return !r.Deny && anyQoS.MatchesSubscribe(topic, 0, &p.id)
	})
}

// withholds returns the outcome of a rule that keeps some messages of a subscription from the client, or nil.
func (p *policy) withholds(sent string) *outcome {
	_, filter, _ := topic.Split(sent)
	namespace, levels := acl.Classify(filter)
	for _, r := range p.roles {
		for i := range r.rules[receive] {
			if x := &r.rules[receive][i]; x.verdict.Decision == hook.Deny && x.namespace == namespace && acl.Overlaps(x.levels, levels, &p.id) {
				return &x.verdict
			}
		}
	}
	return nil
}

// AuthOnPublish decides by the first rule that matches. Without one, the next plugin decides.
func (p *plugin) AuthOnPublish(_ context.Context, q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	m := q.AsSent().Message
	return p.current.Load().policyOf(q.Client).publish(m.Topic, uint8(m.QoS), m.Retain).verdict(), nil
}

// byTopic implements hook.Plugin.ByTopic.
func (p *plugin) byTopic(c *hook.Client, topic string) (d hook.Decision, known bool) {
	policy := p.current.Load().policyOf(c)
	if slices.ContainsFunc(policy.ownRules(), func(r acl.Rule) bool { return r.QoS != 0 || r.OnlyRetained || r.OnlyUnretained }) {
		return hook.Next, false
	}
	return policy.publish(topic, 0, false).Decision, true
}

// AuthOnSubscribe decides on each filter like AuthOnPublish.
func (p *plugin) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	policy := p.current.Load().policyOf(q.Client)
	var whole hook.Verdict // that on a permitted filter, if there is one
	var each hook.EntryVerdicts
	for i, t := range q.AsSent().Topics {
		if t.Code.IsError() {
			continue
		}
		v := policy.subscribe(t.Filter, uint8(t.Subscription.QoS)).verdict()
		if v.Decision == hook.OK || whole.Decision != hook.OK {
			whole = v
		}
		if v.Decision != hook.OK && len(q.Topics) > 1 {
			each.Set(q, i, v)
		}
	}
	return whole, each.Result()
}

// mayReceive implements hook.Plugin.MayReceive.
func (p *plugin) mayReceive(c *hook.Client, topic string) bool {
	s := p.current.Load()
	if !s.realm(c.Key.Mountpoint).filters && !isControl(topic) {
		return true
	}
	policy := s.policyOf(c)
	o := policy.receive(topic)
	return o.Decision == hook.OK || o == noRule && !policy.managed && !isControl(topic)
}

// withholds implements hook.Plugin.Withholds.
func (p *plugin) withholds(c *hook.Client, filter string) hook.Verdict {
	if o := p.current.Load().policyOf(c).withholds(filter); o != nil {
		return o.verdict()
	}
	return hook.Verdict{}
}

// allowsReceive implements hook.Plugin.AllowsReceive.
func (p *plugin) allowsReceive(c *hook.Client, topic string) bool {
	policy := p.current.Load().policyOf(c)
	byRule := func(o *outcome) bool { return o.Decision == hook.OK && o != byDefault }
	return byRule(policy.receive(topic)) || byRule(policy.decide(subscribePattern, topic, nil))
}

// mayUnsubscribe implements hook.Plugin.MayUnsubscribe.
func (p *plugin) mayUnsubscribe(c *hook.Client, filter string) bool {
	policy := p.current.Load().policyOf(c)
	o := policy.decide(unsubscribePattern, filter, nil)
	return o.Decision == hook.OK || o == noRule && (!policy.managed || !policy.realm.defaults.DenyUnsubscribe)
}
