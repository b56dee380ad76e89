package users

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// commands are those of Mosquitto 2.0, and getDetails of 2.1.
var commands = []command{
	{name: "getDefaultACLAccess", read: getDefaultAccess},
	{name: "setDefaultACLAccess", prepare: setDefaultAccess},
	{name: "getAnonymousGroup", read: func(d directory, o object) (any, error) {
		return members{"group": members{"groupname": d.defaults().AnonymousGroup}}, o.reserve(jsonCost(d.defaults().AnonymousGroup))
	}},
	{name: "setAnonymousGroup", prepare: func(_ *plugin, o object) func(editor) error {
		name := o.name(kindGroup)
		return func(e editor) error {
			e.editDefaults(func(d *defaults) { d.AnonymousGroup = name })
			return e.exist(kindGroup, name)
		}
	}},
	{name: "getDetails", read: func(d directory, _ object) (any, error) {
		return members{"clientCount": d.count(kindUser), "groupCount": d.count(kindGroup), "roleCount": d.count(kindRole)}, nil
	}},

	{name: "createClient", prepare: createClient},
	{name: "modifyClient", prepare: modifyClient},
	{name: "deleteClient", prepare: deleting(kindUser)},
	{name: "getClient", read: getting(kindUser)},
	{name: "listClients", read: listingAll(kindUser)},
	{name: "enableClient", prepare: editingClient(func(_ editor, _ object, u *user) error { u.Disabled = false; return nil })},
	{name: "disableClient", prepare: editingClient(func(_ editor, _ object, u *user) error { u.Disabled = true; return nil })},
	{name: "setClientId", prepare: editingClient(func(_ editor, o object, u *user) error {
		u.ClientID = ""
		o.clientID("client ID", &u.ClientID)
		return nil
	})},
	{name: "setClientPassword", prepare: setClientPassword},
	{name: "addClientRole", prepare: editingClient(func(_ editor, o object, u *user) error {
		if !u.Roles.add(o.ref(kindRole)) {
			return fmt.Errorf("%w: the user already has the role", protocolError("Internal error"))
		}
		return nil
	}, kindRole)},
	{name: "removeClientRole", prepare: editingClient(func(e editor, o object, u *user) error {
		u.Roles.remove(o.name(kindRole))
		return e.exist(kindRole, o.name(kindRole))
	}, kindRole)},
	{name: "addGroupClient", prepare: editingClient(func(_ editor, o object, u *user) error {
		if !u.Groups.add(o.ref(kindGroup)) {
			return protocolError("Client is already in this group")
		}
		return nil
	}, kindGroup)},
	{name: "removeGroupClient", prepare: editingClient(func(e editor, o object, u *user) error {
		u.Groups.remove(o.name(kindGroup))
		return e.exist(kindGroup, o.name(kindGroup))
	}, kindGroup)},

	{name: "createGroup", prepare: createGroup},
	{name: "modifyGroup", prepare: modifyGroup},
	{name: "deleteGroup", prepare: deleting(kindGroup)},
	{name: "getGroup", read: getting(kindGroup)},
	{name: "listGroups", read: listingAll(kindGroup)},
	{name: "addGroupRole", prepare: editingGroup(func(_ editor, role ref, g *group) error {
		if !g.Roles.add(role) {
			return protocolError("Group is already in this role")
		}
		return nil
	})},
	{name: "removeGroupRole", prepare: editingGroup(func(e editor, role ref, g *group) error {
		g.Roles.remove(role.Name)
		return e.exist(kindRole, role.Name)
	})},

	{name: "createRole", prepare: createRole},
	{name: "modifyRole", prepare: modifyRole},
	{name: "deleteRole", prepare: deleting(kindRole)},
	{name: "getRole", read: getting(kindRole)},
	{name: "listRoles", read: listingAll(kindRole)},
	{name: "addRoleACL", prepare: editingRule(func(r *role, x rule) error {
		if r.has(x.Action, x.Filter) {
			return protocolError("ACL with this topic already exists")
		}
		r.Rules = append(r.Rules, x)
		return nil
	})},
	{name: "removeRoleACL", prepare: editingRule(func(r *role, x rule) error {
		if !r.remove(x.Action, x.Filter) {
			return protocolError("ACL not found")
		}
		return nil
	})},
}

// members is a JSON object of a reply.
type members map[string]any

func getDefaultAccess(d directory, _ object) (any, error) {
	settings := d.defaults()
	var list []members
	for _, x := range defaultNames {
		list = append(list, members{"acltype": x.name, "allow": settings.allows(x.action)})
	}
	return members{"acls": list}, nil
}

func setDefaultAccess(_ *plugin, o object) func(editor) error {
	if v, _ := o.get("acls"); v == nil {
		o.fail("Missing/invalid actions array")
	}
	entries, _ := o.objects("acls")
	allow := map[action]bool{}
	for _, entry := range entries {
		name, known := entry.text("acltype"), false
		_, hasAllow := entry.get("allow")
		access := entry.optional("access", "access") // mosquitto_ctrl 2.0.11 sends this instead
		if !hasAllow && (access == nil || !strings.EqualFold(*access, "allow") && !strings.EqualFold(*access, "deny")) {
			o.fail("Invalid/missing allow")
		}
		for _, x := range defaultNames {
			if strings.EqualFold(x.name, name) {
				allow[x.action], known = entry.boolean("allow", access != nil && strings.EqualFold(*access, "allow")), true
			}
		}
		if !known {
			o.fail("Unknown acltype")
		}
	}
	return func(e editor) error {
		e.editDefaults(func(d *defaults) {
			for a, allowed := range allow {
				d.set(a, allowed)
			}
		})
		return nil
	}
}

// password returns the credentials for the member password or encoded_password, and none if both are absent or empty.
func (p *plugin) password(o object) credentials {
	if encoded := o.optional("encoded_password", "encoded_password"); encoded != nil {
		if *encoded != "" && checkGivenHash(*encoded) != nil {
			o.fail("Invalid/missing encoded_password")
		}
		return credentials{hash: *encoded}
	}
	password := o.optional("password", "password")
	if password == nil || *password == "" || *o.err != nil {
		return credentials{}
	}
	c, err := p.newCredentials(*password)
	if err != nil {
		o.fail("Invalid/missing password")
	}
	return c
}

// client sets what the object says about a user, except for its password.
func (o object) client(u *user) {
	o.clientID("client id", &u.ClientID)
	o.texts(&u.texts)
	o.refs("roles", kindRole, &u.Roles)
	o.refs("groups", kindGroup, &u.Groups)
}

func createClient(p *plugin, o object) func(editor) error {
	name := o.name(kindUser)
	u := &user{credentials: p.password(o)}
	o.client(u)
	return func(e editor) error { return cmp.Or(e.absent(kindUser, name), e.putUser(name, u)) }
}

func modifyClient(p *plugin, o object) func(editor) error {
	name, login := o.name(kindUser), p.password(o)
	return func(e editor) error {
		return e.editUser(name, func(u *user) error {
			u.credentials = cmp.Or(login, u.credentials)
			o.client(u)
			return nil
		})
	}
}

func setClientPassword(p *plugin, o object) func(editor) error {
	name, login := o.name(kindUser), p.password(o)
	if login.hash == "" && o.text("password") == "" {
		o.fail("Empty password is not allowed")
	}
	return func(e editor) error {
		return e.editUser(name, func(u *user) error { u.credentials = login; return nil })
	}
}

// editingClient returns a command that changes a user. It also needs the names of the other kinds.
func editingClient(edit func(editor, object, *user) error, others ...kind) func(*plugin, object) func(editor) error {
	return func(_ *plugin, o object) func(editor) error {
		name := o.name(kindUser)
		for _, k := range others {
			o.name(k)
		}
		return func(e editor) error { return e.editUser(name, func(u *user) error { return edit(e, o, u) }) }
	}
}

func createGroup(_ *plugin, o object) func(editor) error {
	name, g := o.name(kindGroup), new(group)
	o.texts(&g.texts)
	o.refs("roles", kindRole, &g.Roles)
	return func(e editor) error { return cmp.Or(e.absent(kindGroup, name), e.putGroup(name, g)) }
}

func modifyGroup(_ *plugin, o object) func(editor) error {
	name := o.name(kindGroup)
	clients, replace := o.objects("clients")
	return func(e editor) error {
		err := e.editGroup(name, func(g *group) error {
			o.texts(&g.texts)
			o.refs("roles", kindRole, &g.Roles)
			return nil
		})
		if replace {
			e.removeMembers(name)
		}
		for i := 0; i < len(clients) && err == nil; i++ {
			member := clients[i].ref(kindUser)
			err = e.editUser(member.Name, func(u *user) error { u.Groups.add(ref{name, member.Priority}); return nil })
		}
		return err
	}
}

func editingGroup(edit func(e editor, role ref, g *group) error) func(*plugin, object) func(editor) error {
	return func(_ *plugin, o object) func(editor) error {
		name, role := o.name(kindGroup), o.ref(kindRole)
		return func(e editor) error { return e.editGroup(name, func(g *group) error { return edit(e, role, g) }) }
	}
}

func createRole(_ *plugin, o object) func(editor) error {
	name, r := o.name(kindRole), new(role)
	o.role(r)
	return func(e editor) error { return cmp.Or(e.absent(kindRole, name), e.putRole(name, r)) }
}

func modifyRole(_ *plugin, o object) func(editor) error {
	name := o.name(kindRole)
	return func(e editor) error {
		if e.exist(kindRole, name) != nil {
			return protocolError("Role does not exist")
		}
		return e.editRole(name, func(r *role) error { o.role(r); return nil })
	}
}

func editingRule(edit func(*role, rule) error) func(*plugin, object) func(editor) error {
	return func(_ *plugin, o object) func(editor) error {
		name := o.name(kindRole)
		return func(e editor) error { return e.editRole(name, func(r *role) error { return edit(r, o.rule()) }) }
	}
}

func deleting(k kind) func(*plugin, object) func(editor) error {
	return func(_ *plugin, o object) func(editor) error {
		name := o.name(k)
		return func(e editor) error {
			if k == kindGroup && e.defaults().AnonymousGroup == name {
				return protocolError("Deleting the anonymous group is forbidden")
			}
			return e.delete(k, name)
		}
	}
}

func getting(k kind) func(directory, object) (any, error) {
	return func(d directory, o object) (any, error) {
		name := o.name(k)
		record, err := d.get(k, name)
		if err != nil {
			return nil, err
		}
		entry, err := d.presenter(k, o)(name, record)
		return members{strings.ToLower(titles[k]): entry}, err
	}
}

func listingAll(k kind) func(directory, object) (any, error) {
	return func(d directory, o object) (any, error) {
		skip, count := o.number("offset", 0, math.MaxInt32), o.number("count", -1, math.MaxInt32)
		present := func(name, _ string) (any, error) { return name, o.reserve(admin.CellBytes + jsonCost(name)) }
		if o.boolean("verbose", false) {
			present = d.presenter(k, o)
		}
		total, page := 0, []any{}
		for name, record := range d.all(k) {
			total++
			if total > skip && (count < 0 || len(page) < max(count, 1)) { // Mosquitto gives one entry for 0
				entry, err := present(name, record)
				if err != nil {
					return nil, err
				}
				page = append(page, entry)
			}
		}
		return members{"totalCount": total, strings.ToLower(titles[k]) + "s": page}, nil
	}
}

func (d directory) count(k kind) (n int) {
	for range d.all(k) {
		n++
	}
	return n
}

// presenter returns a function that makes the JSON of records of a kind, for the reply to a command.
func (d directory) presenter(k kind, command object) func(name, record string) (any, error) {
	var users map[string][]string
	if k == kindGroup {
		users = d.members()
	}
	return func(name, record string) (any, error) {
		bytes := jsonCost(name) + jsonCost(record)
		for _, username := range users[name] {
			bytes += jsonCost("{" + username)
		}
		switch err := command.reserve(bytes); {
		case err != nil:
			return nil, err
		case k == kindUser:
			return presentUser(name, record), nil
		case k == kindRole:
			return presentRole(name, record), nil
		}
		g, clients := decode[group](record), []members{}
		for _, username := range users[name] {
			clients = append(clients, members{"username": username})
		}
		return g.texts.with(members{"groupname": name, "clients": clients, "roles": g.Roles.present(kindRole)}), nil
	}
}

func presentUser(name, record string) any {
	u := decodeUser(record)
	m := u.texts.with(members{"username": name, "roles": u.Roles.present(kindRole), "groups": u.Groups.present(kindGroup)})
	if u.ClientID != "" {
		m["clientid"] = u.ClientID
	}
	if u.Disabled {
		m["disabled"] = true
	}
	return m
}

func presentRole(name, record string) any {
	r, rules := decode[role](record), []members{}
	for _, x := range r.Rules {
		if x.Action < actions {
			rules = append(rules, members{"acltype": actionNames[x.Action], "topic": x.Filter, "priority": min(x.Priority, maxPriority), "allow": x.Allow})
		}
	}
	m := r.texts.with(members{"rolename": name, "acls": rules})
	if r.NoWildcards {
		m["allowwildcardsubs"] = false
	}
	return m
}

// with adds the texts to m.
func (t texts) with(m members) members {
	if t.TextName != nil {
		m["textname"] = *t.TextName
	}
	if t.Description != nil {
		m["textdescription"] = *t.Description
	}
	return m
}

func (rs refs) present(k kind) []members {
	list := []members{}
	for _, r := range rs {
		m := members{nameMembers[k]: r.Name}
		if r.Priority != noPriority {
			m["priority"] = r.Priority
		}
		list = append(list, m)
	}
	return list
}
