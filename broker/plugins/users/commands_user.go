package users

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
)

func (p *plugin) userCommands() []admin.Command {
	username := admin.Arg{Name: "username", Doc: "name of the user", Required: true}
	password := admin.Arg{Name: "password", Secret: true, Doc: "the password; with - lunemq-admin reads it from the terminal or standard input"}
	hash := admin.Arg{Name: "hash", Secret: true, Doc: "instead of the password, its hash from a password file; such a user cannot use SCRAM"}
	clientID := admin.Arg{Name: "client-id", Doc: "the only client identifier that the user may connect with; empty = any"}
	membership := []admin.Arg{username, {Name: "role", Doc: "name of a role"}, {Name: "group", Doc: "name of a group"}}
	disable := func(disabled bool) admin.RunFunc {
		return p.editingUser(func(_ *admin.Call, u *user) error { u.Disabled = disabled; return nil })
	}
	return []admin.Command{
		{Path: "user add", Changes: true, Run: p.addUser,
			Doc: "Add a user, on all nodes\n\nOnly hashes of the password are stored. A user without a password has roles, but is\nauthenticated by a client certificate or by another plugin.",
			Args: []admin.Arg{username, password, hash, {Name: "roles", Doc: "comma-separated names of roles"},
				{Name: "groups", Doc: "comma-separated names of groups"}, clientID, descriptionArg}},
		{Path: "user passwd", Changes: true, Args: []admin.Arg{username, password, hash}, Run: p.setPassword,
			Doc: "Change the password of a user\n\nClients that have connected with the previous one are disconnected."},
		{Path: "user set", Changes: true,
			Args: []admin.Arg{username, allRolesArg, {Name: "groups", Doc: "comma-separated names of all its groups; empty = none"}, clientID, descriptionArg},
			Doc:  "Change the roles, groups, client identifier or description of a user\n\nWhat is not given stays as it is. Subscriptions that are no longer permitted are removed.",
			Run: p.editingUser(func(c *admin.Call, u *user) error {
				if !gives(c, "roles", "groups", "client-id", "description") {
					return fmt.Errorf("%w: user set needs roles=, groups=, client-id= or description=", admin.ErrUsage)
				}
				if id, given := c.Args["client-id"]; given {
					u.ClientID = id
				}
				replaceRefs(c, "roles", &u.Roles)
				replaceRefs(c, "groups", &u.Groups)
				describe(c, &u.texts)
				return nil
			})},
		{Path: "user grant", Changes: true, Args: membership, Doc: "Give a role to a user, or add the user to a group",
			Run: p.editingUser(eachMembership(func(l *refs, _ kind, name string) error {
				l.add(ref{name, noPriority})
				return nil
			}))},
		{Path: "user revoke", Changes: true, Args: membership,
			Doc: "Take a role from a user, or remove the user from a group\n\nSubscriptions that are no longer permitted are removed.",
			Run: p.editingUser(eachMembership(func(l *refs, k kind, name string) error {
				if !l.remove(name) {
					return fmt.Errorf("the user does not have the %s %q; see user show", k, name)
				}
				return nil
			}))},
		{Path: "user disable", Changes: true, Args: []admin.Arg{username}, Run: disable(true),
			Doc: "Disconnect the clients of a user, and refuse them until user enable\n\nPersistent sessions of the user are kept."},
		{Path: "user enable", Changes: true, Args: []admin.Arg{username}, Run: disable(false), Doc: "Let a disabled user connect again"},
		{Path: "user delete", Changes: true, Args: []admin.Arg{username},
			Doc: "Delete a user and disconnect its clients\n\nIts sessions end, and its wills and delayed messages are not published. A new user of\nthe same name starts empty.",
			Run: p.editing(func(e editor, c *admin.Call) error { return e.delete(kindUser, c.Arg("username")) })},
		{Path: "user show", Doc: "Show users with their roles", Flags: listFlags("name"), Run: p.listing(kindUser, "username", userRows),
			Columns: []string{"username", "enabled", "login", "roles", "groups", "client_id", "description"},
			Args: []admin.Arg{{Name: "username", Doc: "show only this user"}, {Name: "role", Doc: "show only users to whom this role was granted directly"},
				{Name: "group", Doc: "show only the users of this group"}}},
	}
}

var allRolesArg = admin.Arg{Name: "roles", Doc: "comma-separated names of all its roles; empty = none"}

func (p *plugin) editingUser(edit func(*admin.Call, *user) error) admin.RunFunc {
	return p.editing(func(e editor, c *admin.Call) error {
		return e.editUser(c.Arg("username"), func(u *user) error { return edit(c, u) })
	})
}

// eachMembership returns an edit that calls f for the arguments role and group.
func eachMembership(f func(l *refs, k kind, name string) error) func(*admin.Call, *user) error {
	return func(c *admin.Call, u *user) (err error) {
		role, group := c.Arg("role"), c.Arg("group")
		if role == "" && group == "" {
			return fmt.Errorf("%w: %s needs role= or group=", admin.ErrUsage, c.Command.Path)
		}
		if role != "" {
			err = f(&u.Roles, kindRole, role)
		}
		if group != "" && err == nil {
			err = f(&u.Groups, kindGroup, group)
		}
		return err
	}
}

// credentialsIn returns those of the argument password or hash, and none if there is neither.
func (p *plugin) credentialsIn(c *admin.Call) (credentials, error) {
	password, hasPassword := c.Args["password"]
	hash, hasHash := c.Args["hash"]
	switch {
	case !p.running.Load():
		return credentials{}, errOff
	case hasPassword && hasHash:
		return credentials{}, usageError("hash", errors.New("give either a password or a hash"))
	case hasHash:
		if err := checkGivenHash(hash); err != nil {
			return credentials{}, usageError("hash", err)
		}
		return credentials{hash: hash}, nil
	case !hasPassword:
		return credentials{}, nil
	}
	made, err := p.newCredentials(password)
	if err != nil {
		return made, usageError("password", err)
	}
	return made, nil
}

// maxCost limits stored hashes to about 0.2 s of a processor. Each refusal of a login takes as long as the slowest
// hash of its mountpoint.
const maxCost = 400_000

// maxMemory limits the memory of stored hashes, in KiB. Any client can have one computed on half of the processors.
const maxMemory = 64 << 10

// checkGivenHash checks a hash that was made elsewhere.
func checkGivenHash(hash string) error {
	if !printable(hash) { // NUL would end the hash in the user's record
		return errors.New("the hash contains a control character")
	}
	h, err := pwhash.ParseStored(hash)
	if err == nil && h.Cost() > maxCost {
		return errors.New("the hash takes too long to check; set the password instead")
	}
	if err == nil && h.Memory() > maxMemory {
		return errors.New("the hash needs more than 64 MiB to check; set the password instead")
	}
	return err
}

func (p *plugin) addUser(ctx context.Context, c *admin.Call) (admin.Result, error) {
	login, err := p.credentialsIn(c)
	if err != nil {
		return nil, err
	}
	name := c.Arg("username")
	u := &user{credentials: login, ClientID: c.Arg("client-id"), Roles: refsTo(list(c, "roles")), Groups: refsTo(list(c, "groups"))}
	describe(c, &u.texts)
	answer := string(admin.Done)
	if login.hash == "" {
		answer += "; the user has no password, so a client certificate or another plugin must authenticate it"
	}
	return p.change(ctx, c, answer, func(e editor) error {
		if err := e.absent(kindUser, name); err != nil {
			return fmt.Errorf("%w; user passwd changes its password", err)
		}
		return e.putUser(name, u)
	})
}

func (p *plugin) setPassword(ctx context.Context, c *admin.Call) (admin.Result, error) {
	login, err := p.credentialsIn(c)
	if err != nil {
		return nil, err
	}
	if login.hash == "" {
		return nil, fmt.Errorf("%w: user passwd needs password= or hash=", admin.ErrUsage)
	}
	return p.editingUser(func(_ *admin.Call, u *user) error { u.credentials = login; return nil })(ctx, c)
}

func userRows(_ directory, c *admin.Call) func(name, record string) [][]any {
	search, role, group := c.Search(), c.Arg("role"), c.Arg("group")
	roleRef, groupRef := `"name":`+encode(role), `"name":`+encode(group)
	return func(name, record string) [][]any {
		// Decoding a million users takes seconds, so the text of a record is checked first.
		if !search.Matches(name) || role != "" && !strings.Contains(record, roleRef) || group != "" && !strings.Contains(record, groupRef) {
			return nil
		}
		u := decodeUser(record)
		if role != "" && !u.Roles.has(role) || group != "" && !u.Groups.has(group) {
			return nil
		}
		login := "none"
		if u.scram != "" {
			login = "password,scram"
		} else if u.provisional() {
			login = "password,weak"
		} else if u.hash != "" {
			login = "password"
		}
		return [][]any{{name, !u.Disabled, login, strings.Join(u.Roles.names(), ","), strings.Join(u.Groups.names(), ","), u.ClientID, u.texts.String()}}
	}
}

func (p *plugin) groupCommands() []admin.Command {
	name := admin.Arg{Name: "group", Doc: "name of the group", Required: true}
	role := admin.Arg{Name: "role", Doc: "name of the role", Required: true}
	anonymous := []admin.Flag{{Name: "anonymous", Doc: "make it the group of all clients without a user name"}}
	return []admin.Command{
		{Path: "group add", Changes: true, Doc: "Add a group, which gives its roles to its users\n\nuser grant adds a user to it.",
			Args:  []admin.Arg{name, {Name: "roles", Doc: "comma-separated names of roles"}, descriptionArg},
			Flags: anonymous,
			Run: p.editing(func(e editor, c *admin.Call) error {
				g := &group{Roles: refsTo(list(c, "roles"))}
				if err := e.absent(kindGroup, c.Arg("group")); err != nil {
					return err
				}
				describe(c, &g.texts)
				if c.Bool("anonymous", false) {
					e.editDefaults(func(d *defaults) { d.AnonymousGroup = c.Arg("group") })
				}
				return e.putGroup(c.Arg("group"), g)
			})},
		{Path: "group set", Changes: true, Args: []admin.Arg{name, allRolesArg, descriptionArg}, Flags: anonymous, Run: p.editing(setGroup),
			Doc: "Change the roles or the description of a group, or whether anonymous clients are in it\n\nWhat is not given stays as it is."},
		{Path: "group grant", Changes: true, Args: []admin.Arg{name, role}, Doc: "Give a role to a group",
			Run: p.editing(func(e editor, c *admin.Call) error {
				return e.editGroup(c.Arg("group"), func(g *group) error { g.Roles.add(ref{c.Arg("role"), noPriority}); return nil })
			})},
		{Path: "group revoke", Changes: true, Args: []admin.Arg{name, role}, Doc: "Take a role from a group",
			Run: p.editing(func(e editor, c *admin.Call) error {
				return e.editGroup(c.Arg("group"), func(g *group) error {
					if !g.Roles.remove(c.Arg("role")) {
						return fmt.Errorf("the group does not have the role %q; see group show", c.Arg("role"))
					}
					return nil
				})
			})},
		{Path: "group delete", Changes: true, Args: []admin.Arg{name}, Doc: "Delete a group\n\nIts users remain, without its roles.",
			Run: p.editing(func(e editor, c *admin.Call) error { return e.delete(kindGroup, c.Arg("group")) })},
		{Path: "group show", Doc: "Show groups with their roles", Flags: listFlags("name"), Args: []admin.Arg{{Name: "group", Doc: "show only this group"}},
			Columns: []string{"group", "roles", "users", "anonymous", "description"},
			Run: p.listing(kindGroup, "group", func(d directory, c *admin.Call) func(name, record string) [][]any {
				members, anonymous, search := d.memberCounts(), d.defaults().AnonymousGroup, c.Search()
				return func(name, record string) [][]any {
					if !search.Matches(name) {
						return nil
					}
					g := decode[group](record)
					return [][]any{{name, strings.Join(g.Roles.names(), ","), members[name], name == anonymous, g.texts.String()}}
				}
			})},
	}
}

func setGroup(e editor, c *admin.Call) error {
	name := c.Arg("group")
	if _, given := c.Flag("anonymous"); given {
		e.editDefaults(func(d *defaults) {
			if c.Bool("anonymous", false) {
				d.AnonymousGroup = name
			} else if d.AnonymousGroup == name {
				d.AnonymousGroup = ""
			}
		})
	} else if !gives(c, "roles", "description") {
		return fmt.Errorf("%w: group set needs roles=, description= or --anonymous", admin.ErrUsage)
	}
	return e.editGroup(name, func(g *group) error {
		replaceRefs(c, "roles", &g.Roles)
		describe(c, &g.texts)
		return nil
	})
}
