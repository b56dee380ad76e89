package jwt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// subject is the client that the rules of an ACL claim are about.
type subject struct {
	id     acl.Identity // with the names that the token gives
	client *hook.Client
	claims claims

	listeners func() []string // the configured ones, see emqxListener
	expander  expander
	work      int64 // see maxPatternWork
}

// emqxListener returns EMQX's form of a name such as "tcp.default".
func emqxListener(name string) string { return strings.Replace(name, ".", ":", 1) }

// placeholder implements lookup for the topics of an ACL claim. A missing value is "".
func (s *subject) placeholder(name string) ([]string, error) {
	value := ""
	switch {
	case name == "username":
		value = s.id.Username
	case name == "clientid":
		value = s.id.ClientID
	case name == "cert_common_name":
		if cert := s.client.Through().Cert; cert != nil {
			value = cert.Subject.CommonName
		}
	case name == "peerhost":
		if a := s.client.Peer.Addr(); a.IsValid() {
			value = a.Unmap().String()
		}
	case strings.HasPrefix(name, "client_attrs.") && len(name) <= maxName: // find is quadratic in the length
		value, _ = s.claims.find(name).(string)
	case name != "zone":
		return nil, fmt.Errorf("unknown placeholder ${%.40s}; want username, clientid, cert_common_name, peerhost or client_attrs.NAME", name)
	}
	return []string{value}, nil
}

// claimRule is an element of the ACL claim in EMQX's list format.
//
// Source: EMQX 5.10, emqx_authz_rule_raw.erl.
type claimRule struct {
	Permission, Action string
	Topic              *string
	Topics             []string // without Topic
	QoS, Retain        any

	// Conditions, all of which must hold.
	IPAddr, Listener, Zone *string
	ClientIDPattern        *string `json:"clientid_re"`
	UsernamePattern        *string `json:"username_re"`
	ListenerPattern        *string `json:"listener_re"`
	ZonePattern            *string `json:"zone_re"`
}

// addClaim adds the rules of an ACL claim in one of EMQX's formats: a list of rules that are tried in order, or an
// object with the topics that are allowed. With the object, all other topics are denied, which denyRest reports.
func (l *ruleList) addClaim(v any, s *subject) (denyRest bool, err error) {
	if list, isList := v.([]any); isList {
		if len(list) > maxRules {
			return false, errManyRules
		}
		for i, element := range list {
			if err := l.addClaimRule(element, s); err != nil {
				return false, fmt.Errorf("rule %d: %w", i+1, err)
			}
		}
		return false, nil
	}
	var allowed struct{ Pub, Sub, All []string }
	if convert(v, &allowed) != nil {
		return false, errors.New("want an array of rules, or an object with the arrays pub, sub and all")
	}
	return true, errors.Join(l.addTopics(acl.Rule{Write: true}, s, allowed.Pub...), l.addTopics(acl.Rule{Read: true}, s, allowed.Sub...),
		l.addTopics(acl.Rule{Read: true, Write: true}, s, allowed.All...))
}

// convert stores a claim in a struct. An unknown member is an error, because it might restrict a rule.
func convert(v, to any) error {
	text, _ := json.Marshal(v) // it was decoded from JSON
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(to)
}

func (l *ruleList) addClaimRule(v any, s *subject) error {
	var x claimRule
	if err := convert(v, &x); err != nil {
		return fmt.Errorf("want an object with permission, action and topic: %w", err)
	}
	if x.Topic != nil {
		x.Topics = []string{*x.Topic}
	}
	retain := fmt.Sprint(x.Retain)
	r := acl.Rule{Deny: x.Permission == "deny", OnlyRetained: retain == "true" || retain == "1", OnlyUnretained: retain == "false" || retain == "0",
		Write: slices.Contains([]string{"publish", "pub", "all"}, x.Action), Read: slices.Contains([]string{"subscribe", "sub", "all"}, x.Action)}
	switch {
	case !r.Deny && x.Permission != "allow":
		return errors.New("permission: want allow or deny")
	case !r.Read && !r.Write:
		return errors.New("action: want publish, subscribe or all")
	case r.Write && !r.OnlyRetained && !r.OnlyUnretained && x.Retain != nil && retain != "all":
		return errors.New("retain: want true or false")
	case x.Topics == nil:
		return errors.New("topic: it is missing")
	}
	if x.QoS != nil {
		var err error
		if r.QoS, err = qosSet(x.QoS); err != nil || r.QoS == 0 { // an empty list matches nothing
			return err
		}
	}
	if applies, err := x.appliesTo(s); err != nil || !applies {
		return err
	}
	return l.addTopics(r, s, x.Topics...)
}

// qosSet returns acl.Rule.QoS for a number, a text such as "0,1", or an array of these.
func qosSet(v any) (set uint8, err error) {
	list, isList := v.([]any)
	if !isList {
		list = []any{v}
	}
	for _, element := range list {
		for level := range strings.SplitSeq(fmt.Sprint(element), ",") {
			q := slices.Index([]string{"0", "1", "2"}, strings.TrimSpace(level))
			if q < 0 {
				return 0, errors.New("qos: want an array of 0, 1 and 2")
			}
			set |= 1 << q
		}
	}
	return set, nil
}

// maxPatternWork limits the regular expressions of one token to some tens of milliseconds. Its unit is one instruction for
// one byte.
const maxPatternWork = 4 << 20

var errPatternWork = errors.New("the regular expressions of the token are too large; use fewer or simpler ones")

// matches reports whether a regular expression matches a part of one of the names.
func (s *subject) matches(pattern string, names ...string) (bool, error) {
	const compiling = 50
	s.work += parsingWork(pattern)
	if s.work > maxPatternWork {
		return false, errPatternWork
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return false, err
	}
	size := compiling
	for _, name := range names {
		size += len(name)
	}
	s.work += instructions(parsed) * int64(size)
	if s.work > maxPatternWork {
		return false, errPatternWork
	}
	re, err := admin.CompilePattern(pattern)
	return err == nil && slices.ContainsFunc(names, func(name string) bool { return re.Matches(context.Background(), name) }), err
}

var (
	ignoresCase  = regexp.MustCompile(`\(\?[msU]*i`)
	unicodeClass = regexp.MustCompile(`\\[pP]`)
	unicodeRange = regexp.MustCompile(`-(\\x|[^[:ascii:]])`)
)

// parsingWork estimates the cost of parsing. The parser copies and sorts a table for each Unicode class, and folds the case
// of a range character by character.
func parsingWork(pattern string) int64 {
	const perByte, perClass, perFoldedRange = 500, 50_000, 1_000_000
	count := func(re *regexp.Regexp) int64 { return int64(len(re.FindAllStringIndex(pattern, -1))) }
	work := perByte*int64(len(pattern)) + perClass*count(unicodeClass)
	if ignoresCase.MatchString(pattern) {
		work += perFoldedRange * count(unicodeRange)
	}
	return work
}

// instructions estimates the size of a compiled regular expression.
func instructions(re *syntax.Regexp) int64 {
	n := int64(1 + len(re.Rune))
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	return n * int64(max(1, re.Min, re.Max))
}

// appliesTo reports whether a client meets the conditions of a rule. There are no zones, so a condition on the zone holds for
// a deny rule, and never for an allow rule.
func (r *claimRule) appliesTo(s *subject) (bool, error) {
	applies, err := r.appliesToListener(s)
	if err != nil {
		return false, fmt.Errorf("listener_re: %w", err)
	}
	applies = applies && (r.Zone == nil && r.ZonePattern == nil || r.Permission == "deny")
	for _, c := range []struct {
		name, value string
		pattern     *string
	}{{"clientid_re", s.id.ClientID, r.ClientIDPattern}, {"username_re", s.id.Username, r.UsernamePattern}} {
		if c.pattern == nil {
			continue
		}
		matches, err := s.matches(*c.pattern, c.value)
		if err != nil {
			return false, fmt.Errorf("%s: %w", c.name, err)
		}
		applies = applies && matches
	}
	if r.IPAddr == nil {
		return applies, nil
	}
	network, err := netip.ParsePrefix(*r.IPAddr)
	if single, invalid := netip.ParseAddr(*r.IPAddr); invalid == nil {
		network = netip.PrefixFrom(single, single.BitLen())
	} else if err != nil {
		return false, errors.New("ipaddr: want an IP address or a network such as 10.0.0.0/8")
	}
	peer := s.client.Peer.Addr().Unmap().WithZone("")
	return applies && (network.Contains(peer) || peer.Is4() && network.Addr().Is4In6() && network.Contains(netip.AddrFrom16(peer.As16()))), nil
}

// appliesToListener reports whether the client's listener meets the conditions of a rule. A deny rule that selects no
// configured listener applies to all, since the one that it means may have another name here.
func (r *claimRule) appliesToListener(s *subject) (bool, error) {
	applies, err := r.selectsAny(s, emqxListener(s.client.Through().Name))
	if err != nil || applies || r.Permission != "deny" {
		return applies, err
	}
	known, err := r.selectsAny(s, s.listeners()...)
	return !known, err
}

func (r *claimRule) selectsAny(s *subject, listeners ...string) (bool, error) {
	if r.Listener != nil {
		listeners = slices.DeleteFunc(slices.Clone(listeners), func(name string) bool { return name != *r.Listener })
	}
	if r.ListenerPattern == nil {
		return len(listeners) > 0, nil
	}
	return s.matches(*r.ListenerPattern, listeners...)
}

// addTopics adds a rule like r for each topic of an ACL claim: "eq FILTER", or a filter with placeholders. If a value cannot be
// inserted, an allow rule grants nothing, and a deny rule is an error.
func (l *ruleList) addTopics(r acl.Rule, s *subject, topics ...string) error {
	for _, topic := range topics {
		var err error
		topic, r.Literal = strings.CutPrefix(topic, "eq ")
		if r.Literal {
			err = l.add(r, topic)
		} else {
			err = l.addTemplates([]string{topic}, r, &s.expander, s.placeholder)
		}
		if _, unsafe := errors.AsType[unsafeValue](err); err != nil && (r.Deny || !unsafe) {
			return err
		}
	}
	return nil
}
