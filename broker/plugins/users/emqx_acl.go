package users

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// emqxRolePrefix begins the names of the roles that the rules of an acl.conf become.
const emqxRolePrefix = "emqx-rule-"

// maxSelectors is the number of conditions in one rule of a tenant.
const maxSelectors = 64

// inexpressible is the error for a valid part of a rule that a role cannot have.
type inexpressible string

func (e inexpressible) Error() string { return string(e) }

// emqxACL reads the acl.conf of EMQX 5. Each rule becomes a role for everyone, with a selector and a lower priority than
// the one before. In a long file, rules share roles.
//
// Source: EMQX's manual, "Use ACL File".
type emqxACL struct {
	*imported
	tenant   bool
	everyone []ref
	complete bool // a rule is about all requests of all clients
	// Indexes into everyone:
	latest   map[string]int // of the last role with an encoded selector
	lastWith map[bool]int   // of the last role with a rule that denies, or that allows

	// Of the current rule:
	line, selectors int
	deny            bool
}

func readEMQXACL(path, text string, tenant bool) (*imported, error) {
	x := &emqxACL{imported: newImported(path), tenant: tenant, latest: map[string]int{}, lastWith: map[bool]int{}}
	var bad []error
	for r := (termReader{text, 1}); r.more() && len(bad) < maxNotes; {
		x.line, x.selectors = r.line, 0
		t, err := r.next()
		if err != nil {
			bad = append(bad, x.errorAt(x.line, err))
			break
		}
		if err := x.skipAllow(x.addRule(t), "the allow rule is skipped"); err != nil {
			if _, valid := errors.AsType[inexpressible](err); valid {
				err = fmt.Errorf("%w, and a deny rule cannot be skipped; change it, or replace it with a ban or a script", err)
			}
			bad = append(bad, x.errorAt(x.line, err))
		}
	}
	if !x.complete {
		x.note(0, "where no rule matches, the next plugin decides, such as the ACL file; for EMQX's no_match, end the file with {allow, all}. or {deny, all}.")
	}
	x.ownedRoles = emqxRolePrefix
	x.defaults = func(d *defaults) {
		d.Everyone = slices.DeleteFunc(d.Everyone, func(r ref) bool { return strings.HasPrefix(r.Name, emqxRolePrefix) })
		d.Everyone.add(x.everyone...)
	}
	return x.imported, errors.Join(bad...)
}

// skipAllow turns an inexpressible part of an allow rule into a note, and returns any other error.
func (x *emqxACL) skipAllow(err error, consequence string) error {
	if _, valid := errors.AsType[inexpressible](err); valid && !x.deny {
		x.note(x.line, "%v; %s", err, consequence)
		return nil
	}
	return err
}

func (x *emqxACL) addRule(term any) error {
	const all = atom("all")
	t, _ := term.(tuple)
	if len(t) == 2 && t[1] == all {
		t = tuple{t[0], all, all, all}
	}
	if len(t) != 4 || t[0] != atom("allow") && t[0] != atom("deny") {
		return errors.New("want {allow or deny, WHO, ACTION, TOPICS}, {allow, all} or {deny, all}")
	}
	x.deny = t[0] == atom("deny")
	who, err := x.selector(t[1])
	if err != nil {
		return err
	}
	access, err := emqxAction(t[2])
	if err != nil {
		return err
	}
	topics, isList := t[3].([]any)
	switch {
	case t[3] == all && x.deny:
		topics = []any{"#", "$SYS/#"}
	case t[3] == all:
		topics = []any{"#"}
		x.note(x.line, "the rule does not cover topics that begin with $; those need a rule that names them")
	case !isList:
		return errors.New("want a list of topics")
	}
	r := &role{Only: &who, Description: new("from acl.conf, for " + who.String())}
	for _, topic := range topics {
		rules, err := x.rules(access, topic)
		err = x.skipAllow(err, "the allow rule is imported without this topic")
		if err != nil {
			return err
		}
		r.Rules = append(r.Rules, rules...)
		x.complete = x.complete || topic == "#" && who.Kind == "all" && access.Read && access.Write
	}
	return x.addRole(r)
}

func (x *emqxACL) addRole(r *role) error {
	n, most := len(x.everyone), maxPriority
	if x.tenant {
		most = maxRoles
	}
	if !x.tenant && n >= separateRoles && x.merge(r) {
		return nil
	}
	if n == most {
		return fmt.Errorf("the file has more than %d rules; combine some of them", most)
	}
	if len(r.Rules) > 0 {
		name := fmt.Sprintf("%s%04d", emqxRolePrefix, n+1)
		x.roles[name], x.lines[kindRole.key("", name)] = r, x.line
		x.everyone = append(x.everyone, ref{name, maxPriority - n})
		x.latest[encode(r.Only)], x.lastWith[x.deny] = n, n
	}
	return nil
}

// separateRoles is the number of roles from which rules are merged. A decision takes one lookup for each role of the client.
const separateRoles = 16

// merge appends the rules of r to the latest role with its selector, and reports whether it could without a change of their meaning.
func (x *emqxACL) merge(r *role) bool {
	at, found := x.latest[encode(r.Only)]
	opposite := x.lastWith[!x.deny]
	precedes := slices.ContainsFunc(r.Rules, func(y rule) bool { return y.Action.literal() }) // all patterns of its role
	if !found || opposite > at || opposite == at && precedes {
		return false
	}
	into := x.roles[x.everyone[at].Name]
	into.Rules = append(into.Rules, r.Rules...) // rules of equal priority keep their order
	x.lastWith[x.deny] = max(x.lastWith[x.deny], at)
	return true
}

var errWho = errors.New(`want all, or a condition such as {username, "NAME"}`)

func (x *emqxACL) selector(term any) (s selector, err error) {
	t, _ := term.(tuple)
	x.selectors++
	switch {
	case x.tenant && x.selectors > maxSelectors:
		return s, fmt.Errorf("the rule has more than %d conditions", maxSelectors)
	case term == atom("all"):
		return selector{Kind: "all"}, nil
	case len(t) < 2:
		return s, errWho
	}
	switch kind, _ := t[0].(atom); kind {
	case "user", "username":
		return x.nameSelector("username", t)
	case "client", "clientid":
		return x.nameSelector("clientid", t)
	case "ipaddr", "ipaddrs", "client_attr", "zone", "listener":
		return s, inexpressible("a role cannot depend on " + kind)
	case "and", "or":
		s.Kind = string(kind)
	}
	parts, isList := t[1].([]any)
	if s.Kind == "" || !isList || len(t) != 2 {
		return s, errWho
	}
	for _, part := range parts {
		p, err := x.selector(part)
		if err == nil {
			s.Parts = append(s.Parts, p)
		} else if s.Kind == "and" || x.skipAllow(err, "the allow rule is imported without this alternative") != nil {
			return s, err
		}
	}
	return s, nil
}

func (x *emqxACL) nameSelector(kind string, t tuple) (selector, error) {
	s, value := selector{Kind: kind}, t[1]
	if re, _ := value.(tuple); len(re) == 2 && re[0] == atom("re") {
		s.Pattern, value = true, re[1]
	}
	var isText bool
	switch s.Value, isText = value.(string); {
	case !isText || len(t) != 2 || !printable(s.Value):
		return s, errWho
	case !s.Pattern:
		return s, nil
	case x.tenant: // their time and memory are not bounded
		return s, inexpressible("only the default mountpoint can have regular expressions")
	}
	if _, err := regexp.Compile(s.Value); err != nil {
		return s, inexpressible(err.Error())
	}
	return s, nil
}

func emqxAction(term any) (r acl.Rule, err error) {
	if t, _ := term.(tuple); len(t) == 2 {
		if options, isList := t[1].([]any); !isList || len(options) > 0 {
			err = inexpressible("a role cannot depend on qos or retain")
		}
		term = t[0]
	}
	switch term {
	case atom("publish"):
		r.Write = true
	case atom("subscribe"):
		r.Read = true
	case atom("all"), atom("pubsub"):
		r.Read, r.Write = true, true
	default:
		err = errors.New("the action must be publish, subscribe or all")
	}
	return r, err
}

var emqxPlaceholders = strings.NewReplacer("${username}", "%u", "${clientid}", "%c")

// rules returns the rules of a role for one topic of the file.
func (x *emqxACL) rules(r acl.Rule, term any) ([]rule, error) {
	text, isText := term.(string)
	if t, _ := term.(tuple); len(t) == 2 && t[0] == atom("eq") {
		text, isText = t[1].(string)
		r.Literal = true
	} else {
		text, r.Literal = strings.CutPrefix(text, "eq ")
	}
	r.Deny, r.Filter = x.deny, text
	if !isText {
		return nil, errors.New(`a topic must be "FILTER" or {eq, "FILTER"}`)
	}
	if !r.Literal {
		r.Filter = emqxPlaceholders.Replace(text)
	}
	if why := x.unusable(r, text); why != "" {
		return nil, inexpressible(fmt.Sprintf("%q: %s", text, why))
	}
	if r.Literal && strings.ContainsAny(text, "+#") { // no topic name equals it
		switch {
		case !r.Read:
			return nil, nil
		case r.Deny:
			return []rule{{Action: subscribeLiteral, Filter: text}}, nil
		}
		return []rule{{Action: subscribeLiteral, Filter: text, Allow: true}, {Action: receive, Filter: text, Allow: true}}, nil
	}
	rules := expand(r, 0)
	switch {
	case !r.Deny || !r.Read:
	case text == "#" || text == "$SYS/#": // no wider filter exists, so deliveries need no check
		rules = slices.DeleteFunc(rules, func(y rule) bool { return y.Action == receive })
	default:
		x.note(x.line, "unlike in EMQX, messages of %q are also kept from subscriptions with a wider filter", text)
	}
	return rules, nil
}

// unusable returns why a role cannot have the rule r, whose topic in the file is text, or "".
func (x *emqxACL) unusable(r acl.Rule, text string) string {
	switch {
	case acl.CheckFilter(r.Filter) != nil:
		return "it is not a topic filter"
	case slices.ContainsFunc(acl.Placeholders[:], func(p string) bool { return strings.Contains(text, p) }):
		return "%u and %c are placeholders in EMQX 4 and text in EMQX 5 (write ${username} or ${clientid}), and %m is reserved"
	case !r.Literal && strings.Contains(r.Filter, "${"):
		return "the only placeholders are ${username} and ${clientid}"
	case (!r.Deny || x.tenant) && acl.CheckPlaceholders(r.Filter) != nil:
		return "a placeholder must be a whole level"
	case !r.Deny && (strings.HasPrefix(text, acl.SharePrefix) || strings.HasPrefix(text, "$queue/")):
		return "a shared subscription is checked by its filter alone (remove the prefix)"
	case strings.HasPrefix(text, "$delayed/") || !r.Deny && isControl(text):
		return "this prefix has another meaning in LuneMQ"
	}
	return ""
}
