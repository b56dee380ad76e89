package users

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// readDynamicSecurity reads the dynamic-security.json of Mosquitto 2.0 or 2.1. It skips what Mosquitto skips, with a note.
// alone is set if the file replaces Mosquitto as a whole, so that its absent defaults apply too.
func readDynamicSecurity(path, text string, alone bool) (*imported, error) {
	parsed, err := parseJSON(path, text)
	if err != nil {
		return nil, err
	}
	file, _ := newObject(parsed)
	x := newImported(path)
	_, found := file.get("defaultACLAccess")
	for _, section := range []struct {
		name string
		kind kind
		read func(name string, o object)
	}{{"roles", kindRole, x.readRole}, {"clients", kindUser, x.readClient}, {"groups", kindGroup, x.readGroup}} {
		v, given := file.get(section.name)
		if _, isArray := v.([]any); given && !isArray {
			return nil, x.errorAt(file.line(), fmt.Errorf("%s is not an array", section.name))
		}
		found = found || given
		seen := map[string]object{}
		for _, o := range x.entries(file, section.name) {
			name := o.name(section.kind)
			switch first, repeated := seen[name]; {
			case *o.err != nil && section.kind != kindUser && o.optional(nameMembers[section.kind], "") != nil:
				return nil, x.errorAt(o.line(), fmt.Errorf("%s %.80q: %w; rename it, since Mosquitto applies its rules", section.kind, name, checkName(name)))
			case x.tolerate(o, "the entry is skipped"):
			case repeated && sameJSON(first.members, o.members):
			case repeated:
				return nil, x.errorAt(o.line(), fmt.Errorf("%s %q is also in line %d, and Mosquitto's versions differ in which one they use; remove one", section.kind, name, first.line()))
			default:
				seen[name], x.lines[section.kind.key("", name)] = o, o.line()
				section.read(name, o)
				x.tolerate(o, "the value is ignored")
			}
		}
	}
	if !found {
		return nil, x.errorAt(1, protocolError("it has no clients, groups or roles"))
	}
	for _, u := range x.users {
		u.Groups.add() // sorts what readGroup has appended
	}
	x.readDefaults(file, alone)
	return x, nil
}

// sameJSON reports whether two results of parseJSON differ only in their lines.
func sameJSON(a, b any) bool {
	switch a := a.(type) {
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, sameJSON)
	case map[string]any:
		b, ok := b.(map[string]any)
		for name, v := range a {
			other, has := b[name]
			ok = ok && has && (name == lineMember || sameJSON(v, other))
		}
		return ok && len(a) == len(b)
	}
	return a == b
}

// tolerate turns the error of an object into a note, and reports whether it had one.
func (imp *imported) tolerate(o object, consequence string) bool {
	err := *o.err
	*o.err = nil
	if err != nil {
		imp.note(o.line(), "%v; %s", err, consequence)
	}
	return err != nil
}

// entries returns the objects of an array, each with an error of its own.
func (imp *imported) entries(o object, name string) []object {
	o.err = new(error)
	list, _ := o.objects(name)
	imp.tolerate(o, "it is skipped")
	for i := range list {
		list[i].err = new(error)
	}
	return slices.DeleteFunc(list, func(entry object) bool { return entry.members == nil })
}

// existing returns the references in an array that name a role or client of the file.
func (imp *imported) existing(o object, array string, k kind) (list refs) {
	var all []ref
	for _, entry := range imp.entries(o, array) {
		r := entry.ref(k)
		imp.tolerate(entry, "the value is ignored")
		imp.notePriority(entry)
		if k == kindRole && imp.roles[r.Name] != nil || k == kindUser && imp.users[r.Name] != nil {
			all = append(all, r)
		} else {
			imp.note(entry.line(), "the file has no %s %q; the reference is skipped, as in Mosquitto", k, r.Name)
		}
	}
	list.add(all...)
	return list
}

func (imp *imported) notePriority(o object) {
	v, _ := o.get("priority")
	if n, _ := v.(float64); max(n, -n) > maxPriority {
		imp.note(o.line(), "the priority is limited to %d, as in Mosquitto 2.1; 2.0 has no limit", maxPriority)
	}
}

func (imp *imported) readRole(name string, o object) {
	r := &role{NoWildcards: !o.boolean("allowwildcardsubs", true)}
	o.texts(&r.texts)
	if r.NoWildcards {
		imp.note(o.line(), "role %.80q: allowwildcardsubs applies, as in Mosquitto 2.1; 2.0 ignores it", name)
	}
	seen := map[rule]bool{}
	for _, entry := range imp.entries(o, "acls") {
		y := entry.ruleTarget()
		if imp.tolerate(entry, "the rule is skipped") {
			continue
		}
		repeated := seen[y]
		seen[y] = true
		y = entry.rule()
		imp.tolerate(entry, "the value is ignored")
		imp.notePriority(entry)
		if why := versionDifference(y); why != "" {
			imp.note(entry.line(), "role %.80q: %s", name, why)
		}
		if repeated {
			imp.note(entry.line(), "role %.80q has this type and topic twice; the second rule is kept only if it denies, while Mosquitto 2.0.11 keeps it and 2.1 skips it", name)
		}
		if !repeated || !y.Allow {
			r.Rules = append(r.Rules, y)
		}
	}
	imp.roles[name] = r
}

// versionDifference returns how the meaning of a rule depends on the version of Mosquitto, or "".
func versionDifference(r rule) string {
	levels := strings.Split(r.Filter, "/")
	switch {
	case r.Action.literal():
	case slices.ContainsFunc(levels, func(l string) bool { return slices.Contains(acl.Placeholders[:], l) }):
		return "in " + r.Filter + ", the levels %u and %c are placeholders, as in Mosquitto 2.1, and so is %m; in 2.0 they are ordinary text"
	case r.Action <= receive || levels[0] != "#" && levels[0] != "+":
	case r.Dollar:
		return "as in Mosquitto 2.0, " + r.Filter + " also denies filters that begin with $, such as shared subscriptions; in 2.1 it does not"
	default:
		return "as in Mosquitto 2.1, " + r.Filter + " does not cover filters that begin with $, such as shared subscriptions; in 2.0 it does"
	}
	return ""
}

func (imp *imported) readClient(name string, o object) {
	u := new(user)
	u.hash = o.hash()
	if imp.tolerate(o, fmt.Sprintf("client %q has no password", name)) {
		u.hash = ""
	}
	u.Disabled = o.boolean("disabled", false)
	if err := checkGivenHash(u.hash); u.hash != "" && err != nil {
		imp.note(o.line(), "password: %v; client %q is disabled", err, name)
		u.hash, u.Disabled = "", true
	}
	o.texts(&u.texts)
	o.clientID("clientid", &u.ClientID)
	if id, _ := o.get("clientid"); id == "" {
		imp.note(o.line(), "clientid is empty, which matches no client in Mosquitto; client %q is disabled", name)
		u.Disabled = true
	}
	u.Roles = imp.existing(o, "roles", kindRole)
	if len(imp.entries(o, "groups")) > 0 {
		imp.note(o.line(), "client %q: groups is ignored, as in Mosquitto; only the clients of a group are its members", name)
	}
	imp.users[name] = u
}

// hash returns the hashed password of a client, or "".
func (o object) hash() string {
	if encoded := o.optional("encoded_password", "encoded_password"); encoded != nil { // Mosquitto 2.1
		return *encoded
	}
	if password := o.optional("password", "password"); password != nil {
		return fmt.Sprintf("$7$%d$%s$%s", o.number("iterations", 0, 1<<30), o.text("salt"), *password)
	}
	return ""
}

func (imp *imported) readGroup(name string, o object) {
	g := &group{Roles: imp.existing(o, "roles", kindRole)}
	o.texts(&g.texts)
	imp.groups[name] = g
	for _, member := range imp.existing(o, "clients", kindUser) {
		u := imp.users[member.Name]
		u.Groups = append(u.Groups, ref{name, member.Priority})
	}
}

func (imp *imported) readDefaults(file object, alone bool) {
	anonymous := file.optional("anonymousGroup", "anonymousGroup")
	if anonymous != nil && *anonymous != "" && imp.groups[*anonymous] == nil {
		imp.note(0, "anonymousGroup: the file has no group %q, so anonymous clients have none, as in Mosquitto", *anonymous)
		*anonymous = ""
	}
	v, _ := file.get("defaultACLAccess")
	access, given := newObject(v)
	if !given && !alone {
		imp.note(0, "the file has no defaultACLAccess, so the defaults stay as they are; Mosquitto would also deny receiving and unsubscribing without a rule")
	}
	allow := map[action]bool{}
	for _, d := range defaultNames {
		if given || alone {
			allow[d.action] = access.boolean(d.name, false)
		}
	}
	imp.tolerate(file, "the value is ignored")
	imp.tolerate(access, "it counts as false")
	imp.defaults = func(d *defaults) {
		if anonymous != nil {
			d.AnonymousGroup = *anonymous
		}
		for a := range allow {
			d.set(a, allow[a])
		}
	}
}
