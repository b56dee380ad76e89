package users

import (
	"context"
	"fmt"
	"hash/maphash"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// compiledRole is a role that is ready for decisions. Immutable.
type compiledRole struct {
	rules       acl.Trie
	withheld    acl.Trie     // the rules that deny receiving
	outcomes    []outcome    // by rank
	overrides   bool         // some rules are overriding
	denies      bool         // it may refuse to publish or subscribe
	filters     bool         // withheld is not empty
	noWildcards *outcome     // the refusal of subscriptions with wildcards; nil = they are allowed
	only        matcher      // see role.Only; nil = all clients
	wide        *wideDenials // nil = none
}

// kind and overridingKind select the rules for an action in compiledRole.rules.
func (a action) kind() acl.Kinds           { return 1 << a }
func (a action) overridingKind() acl.Kinds { return 1 << (actions + a) }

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
	tooManyRoles = &outcome{hook.Deny, "", fmt.Sprintf("the client has more than %d roles; combine some of them", maxClientRoles)}
	tooManySteps = &outcome{hook.Deny, "", "too many of the client's rules partly match the topic; use fewer roles, or fewer rules with +"}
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
	c, source := &compiledRole{outcomes: make([]outcome, 0, len(r.Rules)), denies: r.NoWildcards}, "role "+name
	if r.NoWildcards {
		c.noWildcards = &outcome{hook.Deny, source, "the role does not allow subscriptions with wildcards"}
	}
	if r.Only != nil {
		c.only = r.Only.compile()
	}
	var withheld []acl.Entry
	var wide wideEntries
	entries := make([]acl.Entry, 0, len(r.Rules))
	for _, x := range r.Rules {
		if x.Action >= actions { // of a later version
			continue
		}
		verb := [actions]string{"write", "read", "read exactly", "read", "unsubscribe exactly", "unsubscribe"}[x.Action]
		e := acl.Entry{Filter: x.Filter, Kinds: x.Action.kind(), Rank: int32(len(entries))}
		if x.Action.literal() { // looked up with the patterns, which follow in Rules whatever their priority
			e.Syntax, e.Kinds = acl.Literal, (x.Action + 1).kind()
		} else if x.Priority == overriding {
			e.Kinds, c.overrides = e.Kinds|x.Action.overridingKind(), true
		} else if r.Only != nil && !x.Allow && !strings.HasPrefix(x.Filter, anyShare) { // match also tries the filter alone
			e.Syntax = acl.MosquittoDeny
		}
		if !x.Allow && x.Action == receive {
			withheld = append(withheld, e)
		} else if !x.Allow && x.Action <= subscribePattern {
			c.denies = true
		}
		wide.add(x, e)
		entries = append(entries, e)
		c.outcomes = append(c.outcomes, outcome{decisionOf(x.Allow), source, effect(x.Allow) + " " + verb + " " + x.Filter})
	}
	c.rules, c.filters = acl.Compile(entries), len(withheld) > 0
	c.withheld, _ = acl.CompileOverlapping(withheld, receive.kind()) // recordCost has charged the maximum
	c.wide = wide.compile()
	return c
}

// match returns the rank of the first rule about a topic name or a filter as it was sent.
func (r *compiledRole) match(q *acl.Query, a action, sent string) int32 {
	rank := r.covering(q, a, sent)
	if r.only != nil && a == subscribePattern && strings.HasPrefix(sent, acl.SharePrefix) {
		_, filter, _ := topic.Split(sent)
		rank = min(rank, r.covering(q, a, filter))
	}
	return rank
}

func (r *compiledRole) covering(q *acl.Query, a action, topic string) int32 {
	rank := r.rules.Covering(q, a.kind(), topic)
	if r.wide != nil {
		rank = min(rank, r.wide.covering(q, a, topic))
	}
	return rank
}

// outcome returns the outcome for the result of a lookup other than acl.NoMatch.
func (r *compiledRole) outcome(rank int32) *outcome {
	if rank == acl.Exhausted {
		return tooManySteps
	}
	return &r.outcomes[rank]
}

// policy has the permissions of one client.
type policy struct {
	*keptPolicy
	realm *realm
}

// keptPolicy is the part of a policy that is kept with the client until it changes. It does not point into the realm, or each idle
// client could keep another version of all roles in memory. Immutable, except for the first two fields.
type keptPolicy struct {
	version      atomic.Uint64                // of the last snapshot for which it is valid
	answers      atomic.Pointer[receiveCache] // nil for most clients
	id           acl.Identity
	grants       *acl.Grants
	record       uint64 // digest of recordOf; the text may be superseded, and is then no longer charged
	realmVersion uint64

	own       *acl.CompiledRules // of grants; nil = none
	roles     []int32            // in realm.list, in the order in which they are tried
	overrides bool               // one of them has overriding rules
	excessive bool               // there are more than maxClientRoles
	stored    bool               // recordOf is not empty
	disabled  bool
	managed   bool // the defaults apply: the client is a stored user, is anonymous, or has grants
}

var recordSeed = maphash.MakeSeed()

// policyOf returns the permissions of a client, and keeps them with it.
func (s *snapshot) policyOf(c *hook.Client) policy {
	p, _ := c.KeptPolicy().(*keptPolicy)
	r := s.realm(c.Key.Mountpoint)
	if p == nil || p.grants != c.Grants() || p.id != identityOf(c) {
		p = nil
	} else if p.version.Load() == s.version {
		return policy{p, r}
	}
	if record := s.recordOf(c); p == nil || p.record != maphash.String(recordSeed, record) || p.realmVersion != r.version {
		p = s.newPolicy(c, record).keptPolicy
		c.KeepPolicy(p)
	}
	p.version.Store(s.version)
	return policy{p, r}
}

func (p policy) role(i int) *compiledRole { return p.realm.list[p.roles[i]] }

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

func (s *snapshot) newPolicy(c *hook.Client, record string) policy {
	r := s.realm(c.Key.Mountpoint)
	p := policy{&keptPolicy{id: identityOf(c), grants: c.Grants(), record: maphash.String(recordSeed, record), realmVersion: r.version, managed: true}, r}
	added := map[*compiledRole]bool{}
	switch {
	case p.grants != nil:
		p.own = p.grants.Compiled()
		p.addRoles(added, p.grants.Roles)
	case record != "":
		u := decodeUser(record)
		p.stored, p.disabled = true, u.Disabled
		p.addRoles(added, u.Roles.names())
		for _, g := range u.Groups {
			p.addRoles(added, p.realm.groups[g.Name].names())
		}
	case p.id.Username == "":
		p.addRoles(added, p.realm.groups[p.realm.defaults.AnonymousGroup].names())
	default:
		p.managed = false
	}
	p.addRoles(added, p.realm.defaults.Everyone.names())
	return p
}

// addRoles adds the roles that exist and have not been added.
func (p policy) addRoles(added map[*compiledRole]bool, names []string) {
	for _, name := range names {
		switch r := p.realm.roles[name]; {
		case r == nil || added[r] || r.only != nil && !r.only(&p.id):
		case len(p.roles) == maxClientRoles && limited(p.id.Mountpoint):
			p.excessive = true
			return
		default:
			p.roles, p.overrides, added[r] = append(p.roles, p.realm.index[name]), p.overrides || r.overrides, true
		}
	}
}

// stepLimit returns acl.Query.MaxSteps for a decision.
func (p policy) stepLimit(topic string) int {
	switch {
	case !limited(p.id.Mountpoint):
		return 0
	case p.own != nil:
		return maxSteps + len(topic) + stepsPerOwnRule*len(p.grants.Rules)
	}
	return maxSteps + len(topic)
}

// conditions are what the rules of a client's grants may depend on besides the topic.
type conditions struct {
	qos    uint8
	retain bool
}

// matchOwn looks up the rules that the client got when it authenticated.
func (p policy) matchOwn(q *acl.Query, a action, topic string, c *conditions) int32 {
	switch a {
	case send:
		return p.own.Publish(q, topic, c.qos, c.retain)
	case receive:
		return p.own.Receive(q, topic)
	}
	return p.own.Subscribe(q, topic, c.qos)
}

// decide decides on send, receive, subscribePattern or unsubscribePattern. The order is: overriding rules, the client's
// own rules unless c is nil, its roles, and the default.
func (p policy) decide(a action, topic string, c *conditions) *outcome {
	return p.decideIn(p.query(topic), a, topic, c)
}

// query returns the state for the lookups of one decision.
func (p policy) query(topic string) *acl.Query {
	return &acl.Query{ID: &p.id, MaxSteps: p.stepLimit(topic)}
}

// decideIn is decide with the result of query, which has the steps afterwards.
func (p policy) decideIn(q *acl.Query, a action, topic string, c *conditions) *outcome {
	if p.excessive {
		return tooManyRoles
	}
	for i := 0; p.overrides && i < len(p.roles); i++ {
		if rank := p.role(i).rules.Covering(q, a.overridingKind(), topic); rank != acl.NoMatch {
			return p.role(i).outcome(rank)
		}
	}
	if p.own != nil && c != nil {
		if i := p.matchOwn(q, a, topic, c); i == acl.Exhausted {
			return tooManySteps
		} else if i != acl.NoMatch {
			return ownOutcome(int(i), &p.grants.Rules[i])
		}
	}
	wildcards := a == subscribePattern && strings.ContainsAny(topic, "+#")
	for i := range p.roles {
		r := p.role(i)
		if wildcards && r.noWildcards != nil {
			return r.noWildcards
		}
		if rank := r.match(q, a, topic); rank != acl.NoMatch {
			return r.outcome(rank)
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

func (p policy) publish(topic string, qos uint8, retain bool) *outcome {
	if p.disabled {
		return userDisabled
	}
	return p.decide(send, topic, &conditions{qos, retain})
}

func (p policy) subscribe(sent string, qos uint8) *outcome {
	return p.decide(subscribePattern, sent, &conditions{qos: qos})
}

// receive decides on a message, except by the client's own deny rules.
func (p policy) receive(topic string) *outcome {
	return p.decide(receive, topic, &conditions{})
}

// withheldByOwn reports whether a client's own deny rules keep a message from it. A hook, a rewritten filter or an operator may bring one.
func withheldByOwn(c *hook.Client, topic string) (withheld bool, steps int) {
	grants := c.Grants()
	own := grants.Compiled()
	if own == nil || !own.Withholds {
		return false, 0
	}
	p := policy{keptPolicy: &keptPolicy{id: identityOf(c), grants: grants, own: own}} // policyOf would find the roles of an offline client each time
	q := p.query(topic)
	i := own.Deliver(q, topic)
	return i == acl.Exhausted || i != acl.NoMatch && p.grants.Rules[i].Deny, q.Steps
}

// withholds returns the outcome of a rule that keeps some messages of a subscription from the client, or nil.
func (p policy) withholds(sent string) *outcome {
	_, filter, _ := topic.Split(sent)
	q := p.query(filter)
	for i := range p.roles {
		r := p.role(i)
		if rank := r.withheld.Overlapping(q, receive.kind(), filter); rank != acl.NoMatch {
			return r.outcome(rank)
		}
	}
	if p.excessive {
		return tooManyRoles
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
	if policy.own != nil && policy.own.Conditional {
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
	s, grants := p.current.Load(), c.Grants()
	if kept, _ := c.KeptPolicy().(*keptPolicy); kept != nil && kept.answers.Load() != nil {
		if may, found := s.policyOf(c).answers.Load().get(topic); found {
			return may
		}
	}
	may, steps := s.mayReceive(c, topic)
	if steps >= costlySteps {
		if policy := s.policyOf(c); policy.grants == grants { // else the answer may be for earlier ones
			policy.remember(topic, may)
		}
	}
	return may
}

// mayReceive is plugin.mayReceive without the cache.
func (s *snapshot) mayReceive(c *hook.Client, topic string) (may bool, steps int) {
	withheld, steps := withheldByOwn(c, topic)
	if withheld || !s.realm(c.Key.Mountpoint).filters && !isControl(topic) {
		return !withheld, steps
	}
	policy := s.policyOf(c)
	q := policy.query(topic)
	o := policy.decideIn(q, receive, topic, &conditions{})
	return o.Decision == hook.OK || o == noRule && !policy.managed && !isControl(topic), steps + q.Steps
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
