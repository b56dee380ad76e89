package users

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// kind is the first byte of a record's key, which continues with the mountpoint, U+0000 and a name.
type kind byte

const (
	kindUser     kind = 'u'
	kindGroup    kind = 'g'
	kindRole     kind = 'r'
	kindDefaults kind = 'd' // one for each mountpoint, without a name
)

// Keys of records that belong to no mountpoint.
const (
	keySecret = "secret" // random; the SCRAM salts of unknown users are derived from it
	// keyGeneration is what earlier versions had in place of directory.generationKey, for all mountpoints.
	keyGeneration = "generation"
	keyImported   = "imported" // exists once users.dynamic_security_file has been imported
)

func (k kind) key(mountpoint, name string) string { return string(k) + mountpoint + "\x00" + name }

// inRealm reports whether records of the kind are part of a realm.
func (k kind) inRealm() bool { return k == kindRole || k == kindGroup || k == kindDefaults }

func (k kind) String() string {
	switch k {
	case kindUser:
		return "user"
	case kindGroup:
		return "group"
	}
	return "role"
}

// parseKey reverses kind.key. k is 0 for other keys.
func parseKey(key string) (k kind, mountpoint, name string) {
	mountpoint, name, found := strings.Cut(key[1:], "\x00")
	if !found {
		return 0, "", ""
	}
	return kind(key[0]), mountpoint, name
}

// maxName limits names and mountpoints, so that both fit into a key.
const maxName = 16 << 10

// checkName returns what is wrong with the name of a user, group or role.
func checkName(name string) error {
	switch {
	case name == "":
		return errors.New("the name is empty")
	case len(name) > maxName:
		return fmt.Errorf("the name has more than %d bytes", maxName)
	case !printable(name):
		return errors.New("the name must be UTF-8 without control characters")
	}
	return nil
}

func printable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// Priorities. Higher ones are tried first.
const (
	noPriority  = -1 // of a role or group for which none was given
	maxPriority = 100_000
	// overriding marks the rules of the command role deny. They are tried before all other rules of all roles of a client.
	overriding = maxPriority + 1
)

// ref refers to a role or group.
type ref struct {
	Name     string `json:"name"`
	Priority int    `json:"prio"`
}

// refs are ordered by priority, and then by name.
type refs []ref

func (rs refs) has(name string) bool {
	return slices.ContainsFunc(rs, func(r ref) bool { return r.Name == name })
}

// add adds those whose name is not there yet, and reports whether there were any.
func (rs *refs) add(more ...ref) bool {
	before, seen := len(*rs), map[string]bool{}
	*rs = slices.DeleteFunc(append(*rs, more...), func(r ref) (repeated bool) {
		repeated, seen[r.Name] = seen[r.Name], true
		return repeated
	})
	slices.SortFunc(*rs, func(a, b ref) int { return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Name, b.Name)) })
	return len(*rs) > before
}

// remove reports whether the name was there.
func (rs *refs) remove(name string) bool {
	before := len(*rs)
	*rs = slices.DeleteFunc(*rs, func(r ref) bool { return r.Name == name })
	return len(*rs) < before
}

func (rs refs) names() []string {
	names := make([]string, len(rs))
	for i, r := range rs {
		names[i] = r.Name
	}
	return names
}

// texts describe a user, group or role to operators. The dynamic security protocol distinguishes nil from "".
type texts struct {
	TextName    *string `json:"title,omitempty"`
	Description *string `json:"description,omitempty"`
}

func (t texts) String() string {
	var parts []string
	for _, p := range []*string{t.TextName, t.Description} {
		if p != nil && *p != "" {
			parts = append(parts, *p)
		}
	}
	return strings.Join(parts, ": ")
}

// credentials are what is stored of a password. They are empty for a user without one.
type credentials struct {
	hash  string // see pwhash.ParseStored
	scram string // see newVerifier; "" if only the hash is known
	// Proof identifies a password whose hash may be replaced, so that its clients stay connected. 0 = the hash does.
	Proof uint64 `json:"proof,omitempty"`
}

// user is stored as its hash, U+0000, its verifier, U+0000 and JSON, so that the first two need no decoding.
type user struct {
	credentials
	texts
	// Generation is mqtt.Identity.Generation; 0 for a user of an earlier version.
	Generation uint32 `json:"gen,omitempty"`
	Inherits   string `json:"inherits,omitempty"`  // see hook.Login.Inherits
	ClientID   string `json:"client_id,omitempty"` // the only one that the user may connect with; "" = any
	Disabled   bool   `json:"disabled,omitempty"`
	Roles      refs   `json:"roles,omitempty"`
	Groups     refs   `json:"groups,omitempty"`
}

func (u *user) encode() string { return u.hash + "\x00" + u.scram + "\x00" + encode(u) }

func splitUser(record string) (c credentials, rest string) {
	c.hash, rest, _ = strings.Cut(record, "\x00")
	c.scram, rest, _ = strings.Cut(rest, "\x00")
	return c, rest
}

// decodeUser returns a disabled user for a record that it cannot read.
func decodeUser(record string) *user {
	c, rest := splitUser(record)
	u := &user{credentials: c}
	if json.Unmarshal([]byte(rest), u) != nil {
		return &user{Disabled: true}
	}
	return u
}

// group gives roles to its members, which refer to it.
type group struct {
	texts
	Roles refs `json:"roles,omitempty"`
}

// role is a list of rules.
type role struct {
	texts
	Rules       []rule `json:"rules,omitempty"`        // by action, then by priority, then as added
	NoWildcards bool   `json:"no_wildcards,omitempty"` // subscriptions with wildcards are refused
	// Only is set in a role from EMQX's acl.conf, and selects the clients that it applies to. As there, its literal rules
	// ignore share names, and in its deny rules the value of a placeholder may span levels.
	Only *selector `json:"only,omitempty"`
}

// action is what a rule is about. The numbers are stored.
type action uint8

const (
	send action = iota
	receive
	subscribeLiteral
	subscribePattern
	unsubscribeLiteral
	unsubscribePattern
	actions // their number
)

func (a action) literal() bool { return a == subscribeLiteral || a == unsubscribeLiteral }

// actionNames are those of the dynamic security protocol.
var actionNames = [actions]string{"publishClientSend", "publishClientReceive", "subscribeLiteral", "subscribePattern",
	"unsubscribeLiteral", "unsubscribePattern"}

type rule struct {
	Action   action `json:"action"`
	Filter   string `json:"filter"`
	Allow    bool   `json:"allow"`
	Priority int    `json:"prio"`
	// Dollar makes wildcards match a leading "$" too. It is set in the subscribePattern and unsubscribePattern rules of dynamic
	// security that deny, as in Mosquitto 2.0.
	Dollar bool `json:"dollar,omitempty"`
}

func (r *role) has(a action, filter string) bool {
	return slices.ContainsFunc(r.Rules, func(x rule) bool { return x.Action == a && x.Filter == filter })
}

// remove reports whether there was such a rule.
func (r *role) remove(a action, filter string) bool {
	before := len(r.Rules)
	r.Rules = slices.DeleteFunc(r.Rules, func(x rule) bool { return x.Action == a && x.Filter == filter })
	return len(r.Rules) < before
}

// sort restores the order of Rules after some were appended.
func (r *role) sort() {
	slices.SortStableFunc(r.Rules, func(a, b rule) int {
		return cmp.Or(cmp.Compare(a.Action, b.Action), cmp.Compare(b.Priority, a.Priority))
	})
}

// expand returns the rules that mean what a line of an ACL file means: reading includes shared subscriptions.
func expand(from acl.Rule, priority int) (list []rule) {
	add := func(a action, filter string) {
		list = append(list, rule{Action: a, Filter: filter, Allow: !from.Deny, Priority: priority})
	}
	if from.Write {
		add(send, from.Filter)
	}
	if from.Read {
		add(subscribePattern, from.Filter)
		if !strings.HasPrefix(from.Filter, acl.SharePrefix) {
			add(subscribePattern, anyShare+from.Filter)
			add(receive, from.Filter)
		}
	}
	return list
}

const anyShare = acl.SharePrefix + "+/"

// defaults has what applies to the clients of a mountpoint besides their own roles. The zero value is the default of
// Mosquitto.
type defaults struct {
	AllowSend       bool   `json:"allow_send,omitempty"`
	DenyReceive     bool   `json:"deny_receive,omitempty"`
	AllowSubscribe  bool   `json:"allow_subscribe,omitempty"`
	DenyUnsubscribe bool   `json:"deny_unsubscribe,omitempty"`
	AnonymousGroup  string `json:"anonymous_group,omitempty"` // of clients without a user name
	Everyone        refs   `json:"everyone,omitempty"`        // roles of all clients, after their own
}

// allows reports whether an action is allowed if no rule is about it.
func (d *defaults) allows(a action) bool {
	switch a {
	case send:
		return d.AllowSend
	case receive:
		return !d.DenyReceive
	case subscribeLiteral, subscribePattern:
		return d.AllowSubscribe
	}
	return !d.DenyUnsubscribe
}

func (d *defaults) set(a action, allow bool) {
	switch a {
	case send:
		d.AllowSend = allow
	case receive:
		d.DenyReceive = !allow
	case subscribeLiteral, subscribePattern:
		d.AllowSubscribe = allow
	default:
		d.DenyUnsubscribe = !allow
	}
}

// defaultNames are the actions that have a default, as the dynamic security protocol calls them.
var defaultNames = []struct {
	name   string
	action action
}{{"publishClientSend", send}, {"publishClientReceive", receive}, {"subscribe", subscribePattern}, {"unsubscribe", unsubscribePattern}}

func encode(v any) string {
	text, _ := json.Marshal(v) // records have only strings, numbers and booleans
	return string(text)
}

// decode returns the zero value for a record that it cannot read.
func decode[T any](record string) *T {
	v := new(T)
	if json.Unmarshal([]byte(record), v) != nil {
		return new(T)
	}
	return v
}
