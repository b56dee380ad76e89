package acl

import (
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// mosquittoRules is the content of an ACL file with acl.format = mosquitto:
//
//	topic [read|write|readwrite|deny] FILTER      before the first user: for clients without a user name
//	user NAME
//	topic [read|write|readwrite|deny] FILTER      for that user
//	pattern [read|write|readwrite|deny] FILTER    for all clients, with %u and %c anywhere in FILTER
//
// The rules apply to the topic names of messages, not to subscriptions. The client's topic lines decide first, and
// then the patterns. Within each of the two groups, deny takes precedence. Immutable.
//
// Spec: mosquitto.conf(5), acl_file.
type mosquittoRules struct {
	users       map[string]userRules // "" = clients without a user name
	deny, allow []rule               // patterns
	userDeny    map[string][]rule    // the deny lines of users
}

// userRules are the topic lines of one user.
type userRules struct{ deny, allow ruleIndex }

// decide returns the line that decides whether a client may read or write a topic name, or 0 if there is none.
func (m *mosquittoRules) decide(name string, want access, c *hook.Client) (line int32, permitted bool) {
	id := acl.Identity{ClientID: c.Key.ClientID}
	if c.HasUser {
		id.Username = c.Username
	}
	if own, known := m.users[id.Username]; known {
		ns, levels := acl.Classify(name)
		if line = own.deny.permit(ns, levels, want, &id); line != 0 {
			return line, false
		}
		if line = own.allow.permit(ns, levels, want, &id); line != 0 {
			return line, true
		}
	}
	if len(m.deny)+len(m.allow) == 0 || strings.ContainsAny(id.Username, "+#") || strings.ContainsAny(id.ClientID, "+#") {
		return 0, false
	}
	for i := range m.deny {
		if matchesPattern(m.deny[i].filter, name, &id) {
			return m.deny[i].line, false
		}
	}
	for i := range m.allow {
		// A client must not reach $SYS by choosing that name.
		if r := &m.allow[i]; r.access&want != 0 && (r.filter[0] == '$') == strings.HasPrefix(name, "$") && matchesPattern(r.filter, name, &id) {
			return r.line, true
		}
	}
	return 0, false
}

// withholds returns a deny line that overlaps the filter of a subscription, or 0. m may be nil.
func (m *mosquittoRules) withholds(sent string, c *hook.Client) int32 {
	if m == nil {
		return 0
	}
	_, filter, _ := topic.Split(sent)
	for _, r := range m.userDeny[c.Username] {
		if topic.Overlap(r.filter, filter) {
			return r.line
		}
	}
	for _, r := range m.deny {
		if topic.Overlap(strings.NewReplacer("%u", c.Username, "%c", c.Key.ClientID).Replace(r.filter), filter) {
			return r.line
		}
	}
	return 0
}

// matchesPattern reports whether a valid topic filter matches a topic name after %u and %c have been replaced in it.
// A pattern with %u matches nothing for a client without a user name.
func matchesPattern(pattern, name string, id *acl.Identity) bool {
	if strings.HasPrefix(name, "$") && (pattern[0] == '+' || pattern[0] == '#') {
		return false
	}
	for pattern != "" {
		want, n := pattern[:1], 1
		switch {
		case pattern == "#", pattern == "/#" && name == "":
			return true
		case want == "+":
			want, _, _ = strings.Cut(name, "/")
		case strings.HasPrefix(pattern, "%c"):
			want, n = id.ClientID, 2
		case strings.HasPrefix(pattern, "%u"):
			if want, n = id.Username, 2; want == "" {
				return false
			}
		}
		rest, ok := strings.CutPrefix(name, want)
		if !ok {
			return false
		}
		pattern, name = pattern[n:], rest
	}
	return name == ""
}

// parseMosquitto is parseRules for acl.format = mosquitto.
func parseMosquitto(path, text string) (*rules, error) {
	m, allow, deny, err := readMosquitto(path, text)
	m.userDeny = deny
	for name, list := range allow {
		m.users[name] = userRules{allow: newScope(list)}
	}
	for name, list := range deny {
		m.users[name] = userRules{allow: m.users[name].allow, deny: newScope(list)}
	}
	return &rules{path: path, text: unchecked, source: text, mosquitto: m, none: len(allow)+len(m.allow) == 0}, err
}

// readMosquitto returns the patterns of a file in m, and its topic lines by user.
func readMosquitto(path, text string) (m *mosquittoRules, allow, deny map[string][]rule, err error) {
	m = &mosquittoRules{users: map[string]userRules{}}
	allow, deny = map[string][]rule{}, map[string][]rule{}
	var bad watched.BadLines
	user := ""
	for n, line := range watched.Lines(text) {
		var f *syntaxError
		switch word, rest := cutWord(line); word {
		case "user":
			if user = rest; user == "" {
				f = &syntaxError{"user without a name", "write user NAME"}
			}
		case "topic", "pattern":
			var r rule
			var denies bool
			r, denies, f = parseMosquittoRule(rest)
			r.line = int32(n)
			switch {
			case f != nil:
			case word == "pattern" && denies:
				m.deny = append(m.deny, r)
			case word == "pattern":
				m.allow = append(m.allow, r)
			case denies:
				deny[user] = append(deny[user], r)
			default:
				allow[user] = append(allow[user], r)
			}
		default:
			f = &syntaxError{"unknown word " + word, "a line begins with topic, user, pattern or #"}
		}
		if f != nil {
			bad.Add(&watched.LineError{File: path, Line: n, Text: line, Problem: f.problem, Remedy: f.remedy})
		}
	}
	return m, allow, deny, bad.Err()
}

// parseMosquittoRule parses the text after "topic" or "pattern". Only a space ends the access type.
func parseMosquittoRule(text string) (r rule, denies bool, f *syntaxError) {
	r = rule{filter: text, access: readWrite}
	if verb, rest, found := strings.Cut(text, " "); found {
		r.filter = strings.TrimLeft(rest, " \t")
		switch verb {
		case "read":
			r.access = read
		case "write":
			r.access = write
		case "readwrite":
		case "deny":
			denies = true
		default:
			return r, false, &syntaxError{"unknown access type " + verb, "write read, write, readwrite or deny before a filter that has spaces"}
		}
	}
	if r.filter == "" || topic.ValidateFilter(r.filter, 0) != nil {
		return r, false, &syntaxError{"not a topic filter", "use + as a whole level and # as the whole last one; a comment needs a line of its own"}
	}
	if strings.HasPrefix(text, "deny\t") {
		return r, false, &syntaxError{"a tab follows deny, which makes it part of the filter", "replace the tab with a space"}
	}
	return r, denies, nil
}
