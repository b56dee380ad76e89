package acl

import (
	"iter"
	"strings"
)

// Identity has the values of the placeholders for one client. Username is "" if it has none.
type Identity struct{ Mountpoint, Username, ClientID string }

// Placeholders are the levels of a rule that stand for the fields of Identity.
var Placeholders = [...]string{"%m", "%u", "%c"}

// is reports whether a topic level is the value of the token of one of the Placeholders.
//
// Clients choose their names, so a name must not widen a rule. It is compared with one level and
// never inserted into the rule: a name with a slash equals no level, and a wildcard equals no name.
// An empty user name or client identifier matches nothing. The default mountpoint matches the empty
// level.
func (id *Identity) is(token byte, level string) bool {
	switch {
	case level == "+" || level == "#":
		return false
	case token == tokenLevel:
		return level == id.Mountpoint
	case level == "":
		return false
	case token == tokenLevel+1:
		return level == id.Username
	}
	return level == id.ClientID
}

// text returns the value of tokenUserText or tokenClientText.
func (id *Identity) text(token byte) string {
	if token == tokenUserText {
		return id.Username
	}
	return id.ClientID
}

// Namespace is a class of topics. A rule covers only topics of its own namespace, which keeps "#"
// and "%c/#" away from $SYS.
//
// Spec: MQTT 5.0 §4.7.2.
type Namespace uint8

// The namespaces.
const (
	Plain        Namespace = iota // a/b
	Dollar                        // $SYS/a
	Shared                        // $share/NAME/a/b
	SharedDollar                  // $share/NAME/$SYS/a
)

// SharePrefix begins the filter of a shared subscription.
const SharePrefix = "$share/"

// Classify returns the namespace of a rule, topic name or filter.
func Classify(filter string) Namespace {
	if filter == "" || filter[0] != '$' {
		return Plain
	}
	return classifyDollar(filter)
}

// classifyDollar is separate so that Classify is inlined.
func classifyDollar(filter string) Namespace {
	named, shared := strings.CutPrefix(filter, SharePrefix)
	if !shared {
		return Dollar
	}
	if _, rest, _ := strings.Cut(named, "/"); strings.HasPrefix(rest, "$") {
		return SharedDollar
	}
	return Shared
}

// Forms yields the forms of a subscription. A rule that covers any of them
// permits the subscription. sent is a valid filter of a SUBSCRIBE, with its share name if it has one.
// If wildcardsMatchSys is set, rules that begin with a wildcard cover $SYS too, as in VerneMQ.
func Forms(sent string, wildcardsMatchSys bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		filter := sent
		named, shared := strings.CutPrefix(sent, SharePrefix)
		if shared {
			_, filter, _ = strings.Cut(named, "/")
		}
		if !yield(filter) {
			return
		}
		// Only a wildcard covers "+". A placeholder would cover "$SYS" for a client of that name.
		if rest, sys := strings.CutPrefix(filter, "$SYS/"); sys && wildcardsMatchSys && !yield("+/"+rest) {
			return
		}
		if shared {
			yield(sent)
		}
	}
}
