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
	users    map[string]acl.Trie // topic lines; "" = clients without a user name
	patterns acl.Trie
}

// mosquittoPatterns are the pattern lines of a file.
type mosquittoPatterns struct{ deny, allow []rule }

// denied is an access that only deny lines have, so that a lookup can ignore the others.
const denied access = 4

// decide returns the line that decides whether a client may read or write a topic name, or 0 if there is none.
func (m *mosquittoRules) decide(name string, want access, c *hook.Client) (line int32, permitted bool) {
	id := acl.Identity{ClientID: c.Key.ClientID}
	if c.HasUser {
		id.Username = c.Username
	}
	q, own := acl.Query{ID: &id}, m.users[id.Username]
	rank := own.Covering(&q, want, name)
	if rank == acl.NoMatch && !strings.ContainsAny(id.Username, "+#") && !strings.ContainsAny(id.ClientID, "+#") {
		rank = m.patterns.Covering(&q, want, name)
	}
	return lineOf(rank), rank != acl.NoMatch && rank&rankAllow != 0
}

// withholds returns a deny line that overlaps the filter of a subscription, or 0. m may be nil.
func (m *mosquittoRules) withholds(sent string, c *hook.Client) int32 {
	if m == nil {
		return 0
	}
	_, filter, _ := topic.Split(sent)
	q, own := acl.Query{ID: &acl.Identity{Username: c.Username, ClientID: c.Key.ClientID}}, m.users[c.Username]
	if line := lineOf(own.Overlapping(&q, denied, filter)); line != 0 {
		return line
	}
	return lineOf(m.patterns.Overlapping(&q, denied, filter))
}

// parseMosquitto is parseRules for acl.format = mosquitto.
func parseMosquitto(path, text string) (*rules, error) {
	patterns, allow, deny, err := readMosquitto(path, text)
	m := &mosquittoRules{users: make(map[string]acl.Trie, len(allow))}
	m.patterns, _ = acl.CompileOverlapping(append(translate(patterns.allow, acl.Mosquitto, rankAllow), translate(patterns.deny, acl.MosquittoDeny, 0)...), denied)
	for name, list := range allow {
		m.users[name] = compile(list, deny[name])
	}
	for name, list := range deny {
		if allow[name] == nil {
			m.users[name] = compile(nil, list)
		}
	}
	return &rules{path: path, text: unchecked, source: text, mosquitto: m, none: len(allow)+len(patterns.allow) == 0}, err
}

// readMosquitto returns the patterns of a file in m, and its topic lines by user.
func readMosquitto(path, text string) (m mosquittoPatterns, allow, deny map[string][]rule, err error) {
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
			r.access, denies = readWrite|denied, true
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
