package users

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

func (p *plugin) roleCommands() []admin.Command {
	name := admin.Arg{Name: "role", Doc: "name of the role", Required: true}
	topic := admin.Arg{Name: "topic", Required: true, Doc: "a topic filter; the levels %u, %c and %m stand for user name, client identifier and mountpoint"}
	ruleArgs := []admin.Arg{name, topic, {Name: "access", Doc: "read, write or readwrite (default)"},
		{Name: "old-topic", Doc: "remove the rule for this topic in the same step, so that clients keep what both rules permit"},
		{Name: "old-access", Doc: "with old-topic: the access of that rule, as for role remove"}}
	everyone := []admin.Flag{{Name: "everyone", Doc: "all clients of the mountpoint have the role, including anonymous ones and users of other plugins"}}
	return []admin.Command{
		{Path: "role add", Changes: true, Args: []admin.Arg{name, descriptionArg}, Flags: everyone,
			Doc: "Add a role, on all nodes\n\nrole allow and role deny add its rules, and user grant gives it to a user.",
			Run: p.editing(func(e editor, c *admin.Call) error {
				if err := e.absent(kindRole, c.Arg("role")); err != nil {
					return err
				}
				if err := e.putRole(c.Arg("role"), new(role)); err != nil {
					return err
				}
				return setRole(e, c)
			})},
		{Path: "role set", Changes: true, Args: []admin.Arg{name, descriptionArg}, Flags: everyone, Run: p.editing(setRole),
			Doc: "Change the description of a role, or whether all clients have it"},
		{Path: "role allow", Changes: true, Args: ruleArgs, Run: p.addingRule(false),
			Doc: "Allow a role to read or write topics\n\nA subscription needs a rule that covers its whole filter. The rule replaces one of the\nsame topic and access."},
		{Path: "role deny", Changes: true, Args: ruleArgs, Run: p.addingRule(true),
			Doc: "Deny a role to read or write topics\n\nThe rule takes precedence over the allow rules of all roles of a client. Messages with\nthese topics are also kept from wider subscriptions."},
		{Path: "role remove", Changes: true,
			Args: []admin.Arg{name, topic, {Name: "access", Doc: "read, write, readwrite (default), or another access that role show prints"}},
			Run:  p.editing(func(e editor, c *admin.Call) error { return removeRule(e, c, "") }),
			Doc:  "Remove the allow or deny rule for a topic from a role"},
		{Path: "role delete", Changes: true, Args: []admin.Arg{name}, Doc: "Delete a role, and take it from all users and groups",
			Run: p.editing(func(e editor, c *admin.Call) error { return e.delete(kindRole, c.Arg("role")) })},
		{Path: "role show", Doc: "Show roles with their rules\n\nOnly rules from the dynamic security protocol and from imports have a priority.",
			Args: []admin.Arg{{Name: "role", Doc: "show only this role"}}, Flags: listFlags("name or topic"), Run: p.showRoles,
			Columns: []string{"role", "effect", "access", "topic", "priority", "everyone", "description"}},
	}
}

func setRole(e editor, c *admin.Call) error {
	name := c.Arg("role")
	if _, given := c.Flag("everyone"); given {
		before := e.defaults().Everyone
		e.editDefaults(func(d *defaults) {
			if c.Bool("everyone", false) {
				d.Everyone.add(ref{name, noPriority})
			} else {
				d.Everyone.remove(name)
			}
		})
		if err := e.checkRefs(kindRole, e.defaults().Everyone, func() refs { return before }); err != nil {
			return err
		}
	}
	return e.editRole(name, func(r *role) error { describe(c, &r.texts); return nil })
}

// ruleIn returns the rule of the arguments topic and access, whose names have a prefix.
func ruleIn(c *admin.Call, prefix string) (acl.Rule, error) {
	r := acl.Rule{Filter: c.Arg(prefix + "topic")}
	switch access, given := c.Args[prefix+"access"]; {
	case access == "read":
		r.Read = true
	case access == "write":
		r.Write = true
	case access == "readwrite" || !given:
		r.Read, r.Write = true, true
	default:
		return r, usageError(prefix+"access", fmt.Errorf("%q is not read, write or readwrite", access))
	}
	return r, nil
}

// checkRule returns what is wrong with the filter of a rule that is written as in an ACL file.
func checkRule(r acl.Rule) error {
	if named, shared := strings.CutPrefix(r.Filter, acl.SharePrefix); shared {
		if name, filter, _ := strings.Cut(named, "/"); name == "" || filter == "" {
			return errors.New("write $share/NAME/FILTER, or the filter alone, which includes shared subscriptions")
		}
	}
	return r.Validate()
}

func (p *plugin) addingRule(deny bool) admin.RunFunc {
	return p.editing(func(e editor, c *admin.Call) error {
		line, err := ruleIn(c, "")
		if err != nil {
			return err
		}
		if err := checkRule(line); err != nil {
			return usageError("topic", err)
		}
		if gives(c, "old-topic", "old-access") {
			if err := removeRule(e, c, "old-"); err != nil {
				return err
			}
		}
		priority := 0
		line.Deny = deny
		if deny {
			priority = overriding
		}
		return e.editRole(c.Arg("role"), func(r *role) error {
			for _, x := range expand(line, priority) {
				r.remove(x.Action, x.Filter)
				r.Rules = append(r.Rules, x)
			}
			return nil
		})
	})
}

// rulesToRemove returns the stored rules that the arguments topic and access name, as ruleIn reads them.
func rulesToRemove(c *admin.Call, prefix string) ([]rule, error) {
	if a := slices.Index(actionNames[:], c.Arg(prefix+"access")); a >= 0 {
		return []rule{{Action: action(a), Filter: c.Arg(prefix + "topic")}}, nil
	}
	line, err := ruleIn(c, prefix)
	rules := expand(line, 0)
	if line.Read { // of the dynamic security protocol
		for _, a := range []action{subscribeLiteral, unsubscribeLiteral, unsubscribePattern} {
			rules = append(rules, rule{Action: a, Filter: line.Filter})
		}
	}
	return rules, err
}

func removeRule(e editor, c *admin.Call, prefix string) error {
	rules, err := rulesToRemove(c, prefix)
	if err != nil {
		return err
	}
	return e.editRole(c.Arg("role"), func(r *role) error {
		before := len(r.Rules)
		for _, x := range rules {
			r.remove(x.Action, x.Filter)
		}
		if len(r.Rules) == before {
			return fmt.Errorf("%stopic=: the role has no such rule for %q; see role show", prefix, c.Arg(prefix+"topic"))
		}
		return nil
	})
}

func (p *plugin) showRoles(ctx context.Context, c *admin.Call) (admin.Result, error) {
	var settings *defaults
	result, err := p.listing(kindRole, "role", func(d directory, _ *admin.Call) func(name, record string) [][]any {
		settings = d.defaults()
		search := c.Search()
		return func(name, record string) [][]any {
			r := decode[role](record)
			if !search.Matches(name) && !slices.ContainsFunc(r.Rules, func(x rule) bool { return search.Matches(x.Filter) }) {
				return nil
			}
			// The rows exist before the table reserves them.
			rows := workMemory{ctx: ctx}
			defer rows.reset()
			if !rows.reserve(int64(len(r.Rules)) * 2 * entryBytes) {
				d.memory.err = rows.err
				return nil
			}
			return roleRows(name, r, settings.Everyone.has(name))
		}
	})(ctx, c)
	if err != nil {
		return nil, err
	}
	t := result.(admin.Table)
	for _, x := range defaultNames {
		if allow := settings.allows(x.action); allow != new(defaults).allows(x.action) {
			t.Note = strings.TrimSpace(fmt.Sprintf("%s\nwithout a rule, the default for %s is %s", t.Note, x.name, effect(allow)))
		}
	}
	return t, nil
}

// roleRows returns a row for each rule, deny rules first. Rules that expand has made together share one.
func roleRows(name string, r *role, everyone bool) (rows [][]any) {
	left, description := map[rule]bool{}, r.texts.String()
	for _, x := range r.Rules {
		left[x] = true
	}
	take := func(x rule, read, write bool) bool {
		all := expand(acl.Rule{Filter: x.Filter, Read: read, Write: write, Deny: !x.Allow}, x.Priority)
		if !slices.Contains(all, x) || slices.ContainsFunc(all, func(y rule) bool { return !left[y] }) {
			return false
		}
		for _, y := range all {
			delete(left, y)
		}
		return true
	}
	for _, x := range r.Rules {
		if !left[x] || x.Action >= actions {
			continue
		}
		access := actionNames[x.Action]
		switch {
		case take(x, true, true):
			access = "readwrite"
		case take(x, true, false):
			access = "read"
		case take(x, false, true):
			access = "write"
		}
		var priority any
		if x.Priority != 0 && x.Priority != overriding {
			priority = x.Priority
		}
		rows = append(rows, []any{name, effect(x.Allow), access, x.Filter, priority, everyone, description})
	}
	if len(rows) == 0 {
		return [][]any{{name, nil, nil, nil, nil, everyone, description}}
	}
	slices.SortStableFunc(rows, func(a, b []any) int { return strings.Compare(b[1].(string), a[1].(string)) })
	return rows
}
