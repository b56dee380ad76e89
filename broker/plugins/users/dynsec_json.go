package users

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// protocolError is the text of an error in a reply. The texts are Mosquitto's, since tools may compare them.
type protocolError string

func (e protocolError) Error() string { return string(e) }

// object is a JSON object of a request or of dynamic-security.json. Names of members are compared without case, as
// Mosquitto does. Its methods keep the first error, so that a caller can read all members and check once.
type object struct {
	members map[string]any
	err     *error // shared with nested objects
	// reserve reserves memory for the reply. It is set in the object of a command that reads.
	reserve func(bytes int64) error
}

func newObject(v any) (o object, ok bool) {
	o.err = new(error)
	o.members, ok = v.(map[string]any)
	return o, ok
}

func (o object) fail(text string) {
	if *o.err == nil {
		*o.err = protocolError(text)
	}
}

func (o object) get(name string) (any, bool) {
	if v, ok := o.members[name]; ok {
		return v, true
	}
	for _, key := range slices.Sorted(maps.Keys(o.members)) {
		if strings.EqualFold(key, name) {
			return o.members[key], true
		}
	}
	return nil, false
}

// optional returns a string, or nil if it is absent. label is its name in errors.
func (o object) optional(name, label string) *string {
	v, given := o.get(name)
	if text, ok := v.(string); ok {
		return &text
	}
	if given {
		o.fail("Invalid/missing " + label)
	}
	return nil
}

func (o object) text(name string) string {
	if text := o.optional(name, name); text != nil {
		return *text
	}
	o.fail("Invalid/missing " + name)
	return ""
}

// nameMembers and titles have the names of the kinds in the protocol.
var (
	nameMembers = map[kind]string{kindUser: "username", kindGroup: "groupname", kindRole: "rolename"}
	titles      = map[kind]string{kindUser: "Client", kindGroup: "Group", kindRole: "Role"}
)

// name returns the name of a user, group or role.
func (o object) name(k kind) string {
	name := o.text(nameMembers[k])
	switch {
	case !printable(name) && k == kindUser:
		o.fail("Username not valid UTF-8")
	case !printable(name):
		o.fail(titles[k] + " name not valid UTF-8")
	case checkName(name) != nil:
		o.fail("Invalid/missing " + nameMembers[k])
	}
	return name
}

func (o object) boolean(name string, absent bool) bool {
	v, given := o.get(name)
	b, ok := v.(bool)
	if !given {
		return absent
	} else if !ok {
		o.fail("Invalid/missing " + name)
	}
	return b
}

// number returns an integer, reduced to the range from -limit to limit.
func (o object) number(name string, absent, limit int) int {
	v, given := o.get(name)
	n, ok := v.(float64)
	if !given {
		return absent
	} else if !ok {
		o.fail("Invalid/missing " + name)
	}
	return int(max(-float64(limit), min(n, float64(limit))))
}

// objects returns the entries of an array, and whether it is there.
func (o object) objects(name string) (list []object, given bool) {
	v, given := o.get(name)
	entries, ok := v.([]any)
	if given && !ok {
		o.fail("'" + name + "' not an array")
	}
	for _, entry := range entries {
		members, ok := entry.(map[string]any)
		if !ok {
			o.fail("'" + name + "' has an entry that is not an object")
		}
		list = append(list, object{members: members, err: o.err})
	}
	return list, given
}

func (o object) ref(k kind) ref { return ref{o.name(k), o.number("priority", noPriority, maxPriority)} }

// refs replaces l if the object has the array name.
func (o object) refs(name string, k kind, l *refs) {
	entries, given := o.objects(name)
	if given {
		*l = nil
	}
	all := make([]ref, len(entries))
	for i, entry := range entries {
		all[i] = entry.ref(k)
	}
	l.add(all...)
}

// texts sets those that the object has.
func (o object) texts(t *texts) {
	if text := o.optional("textname", "textname"); text != nil {
		t.TextName = text
	}
	if text := o.optional("textdescription", "textdescription"); text != nil {
		t.Description = text
	}
}

// clientID sets id if the object has one. label is its name in errors.
func (o object) clientID(label string, id *string) {
	if text := o.optional("clientid", label); text != nil {
		if *id = *text; !printable(*id) {
			o.fail("Client ID not valid UTF-8")
		}
	}
}

func (o object) rule() rule {
	name := o.text("acltype")
	a := slices.IndexFunc(actionNames[:], func(known string) bool { return strings.EqualFold(known, name) })
	if a < 0 {
		o.fail("Unknown acltype")
	}
	r := rule{Action: action(max(a, 0)), Filter: o.text("topic"), Allow: o.boolean("allow", false), Priority: o.number("priority", 0, maxPriority)}
	if !printable(r.Filter) {
		o.fail("Topic not valid UTF-8")
	} else if acl.CheckFilter(r.Filter) != nil {
		o.fail("Invalid ACL topic")
	}
	return r
}

// role sets what the object says about a role.
func (o object) role(r *role) {
	o.texts(&r.texts)
	r.NoWildcards = !o.boolean("allowwildcardsubs", !r.NoWildcards)
	entries, given := o.objects("acls")
	if !given {
		return
	}
	before := map[rule]bool{}
	for _, x := range r.Rules {
		if x.Priority == overriding {
			before[x] = true
		}
	}
	r.Rules = nil
	for _, entry := range entries {
		x := entry.rule()
		// Tools send back all rules of a role, which must not weaken those of role deny.
		if kept := (rule{x.Action, x.Filter, x.Allow, overriding}); x.Priority == maxPriority && before[kept] {
			x = kept
		}
		r.Rules = append(r.Rules, x)
	}
}

// hash returns the hashed password of a client in dynamic-security.json, or "".
func (o object) hash() (hash string) {
	encoded, password := o.optional("encoded_password", "encoded_password"), o.optional("password", "password")
	switch {
	case encoded != nil: // Mosquitto 2.1
		hash = *encoded
	case password != nil:
		hash = fmt.Sprintf("$7$%d$%s$%s", o.number("iterations", 0, 1<<30), o.text("salt"), *password)
	default:
		return ""
	}
	if err := checkGivenHash(hash); err != nil {
		o.fail("password: " + err.Error())
	}
	return hash
}

// readDynamicSecurity reads the dynamic-security.json of Mosquitto 2.0 or 2.1.
func readDynamicSecurity(path, text string) (*imported, error) {
	var parsed any
	if err := json.Unmarshal([]byte(strings.TrimPrefix(text, "\ufeff")), &parsed); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			path = fmt.Sprintf("%s:%d", path, 1+strings.Count(text[:min(int(syntax.Offset), len(text))], "\n"))
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	file, _ := newObject(parsed)
	x, found := newImported(), false
	for _, section := range []struct {
		name string
		kind kind
		read func(name string, o object)
	}{{"roles", kindRole, x.readRole}, {"clients", kindUser, x.readClient}, {"groups", kindGroup, x.readGroup}} {
		entries, given := file.objects(section.name)
		found = found || given
		seen := map[string]bool{}
		for i := 0; i < len(entries) && *file.err == nil; i++ {
			name := entries[i].name(section.kind)
			if seen[name] {
				file.fail("the name occurs twice")
			}
			seen[name] = true
			if section.read(name, entries[i]); *file.err != nil {
				return nil, fmt.Errorf("%s: %s[%d] (%q): %w", path, section.name, i, name, *file.err)
			}
		}
	}
	if !found {
		file.fail("it has no clients, groups or roles")
	}
	if x.readDefaults(file); *file.err != nil {
		return nil, fmt.Errorf("%s: %w", path, *file.err)
	}
	return x, nil
}

func (x *imported) readRole(name string, o object) {
	r := new(role)
	o.role(r)
	x.roles[name] = r
	if slices.ContainsFunc(r.Rules, func(y rule) bool { return y.Action == subscribePattern && y.Filter == "#" && y.Allow }) && len(x.notes) == 0 {
		x.notes = append(x.notes, fmt.Sprintf("role %q: as in Mosquitto 2.1, # does not cover filters that begin with $, such as shared subscriptions", name))
	}
}

func (x *imported) readClient(name string, o object) {
	u := &user{credentials: credentials{hash: o.hash()}, Disabled: o.boolean("disabled", false)}
	o.texts(&u.texts)
	o.clientID("clientid", &u.ClientID)
	o.refs("roles", kindRole, &u.Roles)
	o.refs("groups", kindGroup, &u.Groups)
	x.users[name] = u
}

func (x *imported) readGroup(name string, o object) {
	g := new(group)
	o.texts(&g.texts)
	o.refs("roles", kindRole, &g.Roles)
	x.groups[name] = g
	members, _ := o.objects("clients")
	for _, entry := range members {
		member := entry.ref(kindUser)
		u := x.users[member.Name]
		if u == nil {
			o.fail(fmt.Sprintf("clients: the file has no client %q", member.Name))
			return
		}
		u.Groups.remove(name)
		u.Groups.add(ref{name, member.Priority})
	}
}

func (x *imported) readDefaults(file object) {
	anonymous := file.optional("anonymousGroup", "anonymousGroup")
	if anonymous != nil && *anonymous != "" && x.groups[*anonymous] == nil {
		file.fail(fmt.Sprintf("anonymousGroup: the file has no group %q", *anonymous))
	}
	v, given := file.get("defaultACLAccess")
	members, ok := v.(map[string]any)
	if given && !ok {
		file.fail("defaultACLAccess is not an object")
	}
	allow := map[action]bool{}
	for _, d := range defaultNames {
		allow[d.action] = object{members: members, err: file.err}.boolean(d.name, false)
	}
	x.defaults = func(d *defaults) {
		if anonymous != nil {
			d.AnonymousGroup = *anonymous
		}
		for a := range allow {
			if given {
				d.set(a, allow[a])
			}
		}
	}
}
