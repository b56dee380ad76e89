package acl

import (
	"cmp"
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

	compiled *CompiledRules // nil until Compile is called
	escapes  int            // the bytes that Encode adds to the texts; set by Compile
}

// Rule allows or denies access to the topics of a filter.
type Rule struct {
	// Filter may have the Placeholders as whole levels.
	Filter string `json:"filter"`
	Read   bool   `json:"read,omitempty"`  // the rule is about subscriptions
	Write  bool   `json:"write,omitempty"` // the rule is about publishing
	// Deny refuses. With Read, it refuses each subscription that has a topic in common with Filter, and see Withholds.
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

// The kinds of requests in CompiledRules. All but the last two are shifted by the QoS.
const (
	kindPublish Kinds = 1 << (3 * iota)
	kindRetain
	kindSubscribe
	kindOverlap
	kindReceive
	kindWithhold = kindReceive << 1
)

func (r *Rule) kinds() (k Kinds) {
	qos := Kinds(cmp.Or(r.QoS, 7) & 7)
	if r.Write && !r.OnlyRetained {
		k |= qos * kindPublish
	}
	if r.Write && !r.OnlyUnretained {
		k |= qos * kindRetain
	}
	switch {
	case !r.Read:
		return k
	case !r.Deny:
		return k | qos*kindSubscribe | kindReceive | kindWithhold
	case r.Literal:
		return k | qos*kindSubscribe
	case r.Withholds():
		k |= kindWithhold
	}
	return k | qos*kindOverlap
}

// Withholds reports whether the rule also keeps messages from the client, by whatever subscription they come. A rule for some QoS or for
// one filter is only about requests, and so is the denial of "#", which ends a list of permissions.
func (r Rule) Withholds() bool {
	return r.Read && r.Deny && !r.Literal && r.QoS%7 == 0 && r.Filter != "#"
}

// delivered returns an entry for the topics that a literal or shared rule lets a client receive, which its own entry does not match.
func (r *Rule) delivered(rank int32) (e Entry, differs bool) {
	e = Entry{Filter: r.Filter, Kinds: kindWithhold, Rank: rank}
	if r.Literal {
		e.Syntax = Wildcards
	}
	named, shared := strings.CutPrefix(r.Filter, SharePrefix)
	if shared {
		e.Filter = named[strings.IndexByte(named, '/')+1:]
	}
	return e, r.Read && !r.Deny && (shared || r.Literal)
}

// CompiledRules are Grants.Rules, ready for decisions. The methods return the index of the first rule that matches,
// NoMatch or Exhausted. Immutable.
type CompiledRules struct {
	trie  Trie
	added int // bytes of the trie beyond one entry for each rule
	// Conditional is set if a rule depends on the QoS or the RETAIN flag.
	Conditional bool
	// Withholds is set if a rule does.
	Withholds bool
}

// Compile makes g keep the result of Compiled. Call it when Rules are complete, before g is given to a client.
func (g *Grants) Compile() {
	g.compiled, g.escapes = g.Compiled(), 0
	for _, name := range g.Roles {
		g.escapes += escapes(name)
	}
	for i := range g.Rules {
		g.escapes += escapes(g.Rules[i].Filter)
	}
}

// escapes returns at least the bytes that encoding/json adds to the ASCII characters of a text.
func escapes(text string) (n int) {
	for _, c := range []byte(text) {
		if c < ' ' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			n += 5
		}
	}
	return n
}

// Compiled returns the rules of g, or nil if g is nil or has none. Unless Compile was called, it compiles them each time.
func (g *Grants) Compiled() *CompiledRules {
	if g == nil || len(g.Rules) == 0 {
		return nil
	} else if g.compiled != nil {
		return g.compiled
	}
	c, entries := new(CompiledRules), make([]Entry, len(g.Rules))
	c.Withholds = slices.ContainsFunc(g.Rules, Rule.Withholds)
	for i, r := range g.Rules {
		if e, differs := r.delivered(int32(i)); differs && c.Withholds {
			entries, c.added = append(entries, e), c.added+projectedBytes+len(e.Filter)
		}
		entries[i] = (Entry{Filter: r.Filter, Kinds: r.kinds(), Rank: int32(i)})
		if r.Literal {
			entries[i].Syntax = Literal
		}
		c.Conditional = c.Conditional || r.QoS != 0 || r.OnlyRetained || r.OnlyUnretained
	}
	trie, added := CompileOverlapping(entries, 7*kindOverlap)
	c.trie, c.added = trie, c.added+added
	return c
}

// Publish finds the rule that decides about a message.
func (c *CompiledRules) Publish(q *Query, name string, qos uint8, retain bool) int32 {
	if retain {
		return c.trie.Covering(q, kindRetain<<qos, name)
	}
	return c.trie.Covering(q, kindPublish<<qos, name)
}

// Subscribe finds the rule that decides about a subscription. sent is a valid filter, with its share name if it has one.
func (c *CompiledRules) Subscribe(q *Query, sent string, qos uint8) int32 {
	first := int32(NoMatch)
	for form := range Forms(sent, false) {
		first = min(first, c.trie.Covering(q, kindSubscribe<<qos, form), c.trie.Overlapping(q, kindOverlap<<qos, form))
	}
	return first
}

// Receive finds a rule that allows reading a topic name, with whatever QoS.
func (c *CompiledRules) Receive(q *Query, name string) int32 {
	first := int32(NoMatch)
	for form := range Forms(name, false) {
		first = min(first, c.trie.Covering(q, kindReceive, form))
	}
	return first
}

// Deliver finds the first rule that Withholds a topic name, or allows a subscription that receives it.
func (c *CompiledRules) Deliver(q *Query, name string) int32 {
	return c.trie.Covering(q, kindWithhold, name)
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

// Bytes returns the approximate memory of g, which may be nil. Texts count in their stored form, which a restart has to read.
func (g *Grants) Bytes() (n int) {
	if g == nil {
		return 0
	}
	for _, name := range g.Roles {
		n += 16 + len(name)
	}
	for i := range g.Rules {
		n += 104 + 2*len(g.Rules[i].Filter) // with its key and two nodes
	}
	if g.compiled != nil {
		n += g.compiled.added
	}
	return 48 + n + 2*g.escapes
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
	g.Compile()
	return g
}
