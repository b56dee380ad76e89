package acltest

import (
	"math/rand/v2"
	"strings"
)

// Identity is convertible to acl.Identity.
type Identity struct{ Mountpoint, Username, ClientID string }

// equal compares a level of a rule, which is no wildcard, with one of a request. For a nil id placeholders are text.
func (id *Identity) equal(want, level string) bool {
	if id == nil || want != "%m" && want != "%u" && want != "%c" {
		return want == level
	}
	value := map[string]string{"%m": id.Mountpoint, "%u": id.Username, "%c": id.ClientID}[want]
	return level == value && level != "+" && level != "#" && (level != "" || want == "%m")
}

func namespace(levels []string) [2]bool {
	if len(levels) > 1 && levels[0] == "$share" {
		return [2]bool{true, len(levels) > 2 && strings.HasPrefix(levels[2], "$")}
	}
	return [2]bool{false, strings.HasPrefix(levels[0], "$")}
}

// Covers reports whether a valid rule matches all topics of a name or filter. id may be nil.
func Covers(rule, topic string, id *Identity) bool { return match(rule, topic, id, false) }

// Overlaps reports whether a valid rule may match a topic of a filter. id may be nil.
func Overlaps(rule, filter string, id *Identity) bool { return match(rule, filter, id, true) }

func match(rule, topic string, id *Identity, overlap bool) bool {
	r, t := strings.Split(rule, "/"), strings.Split(topic, "/")
	if namespace(r) != namespace(t) {
		return false
	}
	for ; ; r, t = r[1:], t[1:] {
		switch {
		case len(r) > 0 && r[0] == "#":
			return true
		case len(t) > 0 && t[0] == "#":
			return overlap
		case len(r) == 0 || len(t) == 0:
			return len(r) == len(t)
		case r[0] == "+", overlap && t[0] == "+":
		case !id.equal(r[0], t[0]):
			return false
		}
	}
}

// Random makes values from few words, so that they often match.
type Random struct{ *rand.Rand }

// NewRandom returns a Random with a fixed seed.
func NewRandom() Random { return Random{rand.New(rand.NewPCG(1, 2))} }

// Pick returns one of the words.
func (r Random) Pick(words ...string) string { return words[r.IntN(len(words))] }

// OneIn returns true with the probability 1/n.
func (r Random) OneIn(n int) bool { return r.IntN(n) == 0 }

// Identity returns names, including those with which a client might try to widen a rule.
func (r Random) Identity() Identity {
	name := func() string { return r.Pick("a", "a", "b", "ab", "", "+", "#", "a/b", "$SYS", "%u") }
	return Identity{name(), name(), name()}
}

// Name returns a topic name, whose levels may also be the extra ones.
func (r Random) Name(extra ...string) string {
	levels, words := make([]string, 1+r.IntN(3)), append([]string{"a", "a", "b", "ab", "", "%u"}, extra...)
	for i := range levels {
		levels[i] = r.Pick(words...)
	}
	if len(levels) == 1 && levels[0] == "" {
		return "$SYS"
	}
	return r.prefix() + strings.Join(levels, "/")
}

func (r Random) prefix() string {
	return r.Pick("", "", "", "", "$SYS/", "$share/a/", "$share/b/$SYS/")
}

// Filter is like Name for a valid filter, which may be shared.
func (r Random) Filter(extra ...string) string {
	if r.OneIn(30) {
		return r.prefix() + "#"
	}
	return r.Name(append([]string{"+", "+"}, extra...)...) + r.Pick("", "", "/#")
}

// Rule is like Filter with all placeholders.
func (r Random) Rule(extra ...string) string {
	return strings.Replace(r.Filter(append([]string{"%c", "%m"}, extra...)...), "$share/a", "$share/"+r.Pick("a", "+", "%u"), 1)
}
