package users

import (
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
		return absent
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
		*id = *text
		if !printable(*id) {
			o.fail("Client ID not valid UTF-8")
		}
	}
}

func (o object) rule() rule {
	r := o.ruleTarget()
	r.Allow, r.Priority = o.boolean("allow", false), o.number("priority", 0, maxPriority)
	r.Dollar = !r.Allow && r.Action > receive && !r.Action.literal() && strings.IndexAny(r.Filter, "#+$/") == 0
	return r
}

// ruleTarget returns a rule with only its action and filter.
func (o object) ruleTarget() rule {
	name := o.text("acltype")
	a := slices.IndexFunc(actionNames[:], func(known string) bool { return strings.EqualFold(known, name) })
	if a < 0 {
		o.fail("Unknown acltype")
	}
	r := rule{Action: action(max(a, 0)), Filter: o.text("topic")}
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
		if kept := (rule{Action: x.Action, Filter: x.Filter, Allow: x.Allow, Priority: overriding}); x.Priority == maxPriority && before[kept] {
			x = kept
		}
		r.Rules = append(r.Rules, x)
	}
}
