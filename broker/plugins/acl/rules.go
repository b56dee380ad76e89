package acl

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// access is the permission of a rule.
type access = acl.Kinds

const (
	read      access = 1 // subscribe
	write     access = 2 // publish
	readWrite        = read | write
)

// rule is one line. In a pattern the levels %m, %u and %c stand for mountpoint, user name and
// client identifier of the client.
type rule struct {
	filter  string
	access  access
	pattern bool
	line    int32 // of the file, from 1
}

// rules is the content of an ACL file:
//
//	# comment
//	topic [read|write|readwrite] FILTER      before the first user: for all clients
//	user NAME
//	topic [read|write|readwrite] FILTER      for that user
//	pattern [read|write|readwrite] FILTER    for all clients, at any place
//
// A rule for a filter permits shared subscriptions too. $share/NAME/FILTER permits only those with
// that share name, or with any if NAME is +.
//
// Words are separated by spaces or tabs. The filter is the rest of the line and may contain spaces.
// Without a verb both are permitted. A verb without a filter after it is the filter.
//
// In Mosquitto the lines before the first user are for clients without a user name. Here, as in
// VerneMQ, they are for all clients. Immutable.
type rules struct {
	path   string
	text   string // what subscriptions are checked against: source, or unchecked
	source string // the content of the file; filters are parts of it
	all    acl.Trie
	users  map[string]acl.Trie
	open   [readWrite + 1]int32 // by access, the line that permits "#" to all clients, or 0
	none   bool                 // there are no rules
	system bool                 // wildcards at the first level match $SYS

	everything bool            // the path is allow_all
	mosquitto  *mosquittoRules // replaces all and users; nil unless acl.format = mosquitto
}

// unchecked is the text of rules that grant all subscriptions. No file has it.
const unchecked = "\x00unchecked"

// grantsSubscriptions reports whether every subscription is granted.
func (r *rules) grantsSubscriptions() bool { return r.everything || r.mosquitto != nil }

// decide returns the decision on reading or writing a topic name, and the line that makes it, or 0.
func (r *rules) decide(name string, want access, client *hook.Client) (line int32, d hook.Decision) {
	permitted := true
	switch {
	case r.everything:
		return 0, hook.OK
	case r.mosquitto != nil:
		line, permitted = r.mosquitto.decide(name, want, client)
	default:
		line = r.permit(name, want, client)
	}
	switch {
	case line == 0:
		return 0, hook.Next
	case permitted:
		return line, hook.OK
	}
	return line, hook.Deny
}

func (r *rules) empty() bool { return r.none }

// permit returns the line that permits client to access a topic name or filter, or 0.
func (r *rules) permit(filter string, want access, client *hook.Client) int32 {
	if line := r.open[want]; line != 0 && acl.Classify(filter) == acl.Plain {
		return line
	}
	id := acl.Identity{Mountpoint: client.Key.Mountpoint, ClientID: client.Key.ClientID}
	if client.HasUser {
		id.Username = client.Username
	}
	q := acl.Query{ID: &id}
	if line := lineOf(r.all.Covering(&q, want, filter)); line != 0 {
		return line
	}
	if !client.HasUser || len(r.users) == 0 {
		return 0
	}
	if s, known := r.users[client.Username]; known {
		return lineOf(s.Covering(&q, want, filter))
	}
	return 0
}

// parseRules parses an ACL file. It returns all valid rules and joins a *LineError for
// each invalid line.
func parseRules(path, text string) (*rules, error) {
	common, users, err := readRules(path, text)
	r := &rules{path: path, text: text, source: text, all: compile(common, nil), users: make(map[string]acl.Trie, len(users)),
		none: len(common)+len(users) == 0}
	for _, want := range []access{read, write} {
		r.open[want] = r.permit("#", want, new(hook.Client))
	}
	for name, list := range users {
		r.users[name] = compile(list, nil)
	}
	return r, err
}

func readRules(path, text string) (common []rule, users map[string][]rule, err error) {
	users = map[string][]rule{}
	var bad watched.BadLines
	user, inUser := "", false
	unclear := false // an invalid line may have begun the rules of a user
	for n, line := range watched.Lines(text) {
		word, rest := cutWord(line)
		var f *syntaxError
		switch word {
		case "user":
			user, inUser, unclear = rest, true, rest == ""
			if rest == "" {
				f = &syntaxError{"user without a name", "write user NAME; rules for all clients precede the first user"}
			}
		case "topic", "pattern":
			var r rule
			r, f = parseRule(rest, word == "pattern")
			r.line = int32(n)
			switch {
			case f != nil:
			case r.pattern:
				common = append(common, r)
			case unclear: // the rule may be for one user only
			case inUser:
				users[user] = append(users[user], r)
			default:
				common = append(common, r)
			}
		default:
			unclear = true
			f = &syntaxError{"unknown word " + word, "a line begins with topic, user, pattern or #"}
		}
		if f != nil {
			bad.Add(&watched.LineError{File: path, Line: n, Text: line, Problem: f.problem, Remedy: f.remedy})
		}
	}
	return common, users, bad.Err()
}

// parseRule parses the text after "topic" or "pattern".
func parseRule(text string, pattern bool) (rule, *syntaxError) {
	r := rule{filter: text, access: readWrite, pattern: pattern}
	if verb, rest := cutWord(text); rest != "" {
		switch verb {
		case "read":
			r.access, r.filter = read, rest
		case "write":
			r.access, r.filter = write, rest
		case "readwrite":
			r.filter = rest
		case "deny":
			return r, &syntaxError{"deny rules are not supported", "rules can only allow: remove the line and narrow the other rules, or set acl.format = mosquitto"}
		default:
			if meant := misspelt(verb); meant != "" {
				return r, &syntaxError{"unknown word " + verb, "did you mean " + meant + "? If the filter begins with that word, write readwrite before it"}
			}
		}
	}
	if r.filter == "" {
		return r, &syntaxError{"no topic filter", "add one, such as a/b, a/+ or a/#"}
	}
	if named, ok := strings.CutPrefix(r.filter, acl.SharePrefix); ok {
		if name, filter, _ := strings.Cut(named, "/"); name == "" || filter == "" {
			return r, &syntaxError{"a share name without a filter", "write $share/NAME/FILTER, or the filter alone, which permits shared subscriptions too"}
		}
	}
	if err := topic.ValidateFilter(r.filter, 0); err != nil {
		remedy := "use + only as a whole level, and # only as the whole last level"
		if strings.Contains(r.filter, " #") || strings.Contains(r.filter, "\t#") {
			remedy = "a comment needs a line of its own"
		}
		return r, &syntaxError{"not a topic filter", remedy}
	}
	if pattern {
		return r, checkVariables(r.filter)
	}
	return r, nil
}

// misspelt returns the verb that word is a typo of, or "". Otherwise the word would
// become part of a filter that matches no topic. Only wrong case and transposed letters count,
// because a filter may begin with "ready to".
func misspelt(word string) string {
	letters := func(s string) string {
		b := []byte(s)
		slices.Sort(b[1:])
		return string(b)
	}
	for _, verb := range []string{"read", "write", "readwrite"} {
		if letters(strings.ToLower(word)) == letters(verb) {
			return verb
		}
	}
	return ""
}

// checkVariables rejects variables that are only a part of a level, which would not be replaced.
func checkVariables(filter string) *syntaxError {
	for level := range strings.SplitSeq(filter, "/") {
		for _, v := range acl.Placeholders {
			if level != v && strings.Contains(level, v) {
				return &syntaxError{v + " is not a whole level", "give it its own level, or use topic instead of pattern to match it literally"}
			}
		}
	}
	return nil
}

// cutWord returns the first word and the rest, without the space between them.
func cutWord(s string) (word, rest string) {
	s = strings.Trim(s, " \t")
	i := strings.IndexAny(s, " \t")
	if i < 0 {
		return s, ""
	}
	return s[:i], strings.TrimLeft(s[i:], " \t")
}

// syntaxError is a watched.LineError without its position.
type syntaxError struct{ problem, remedy string }
