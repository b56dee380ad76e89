package users

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
)

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(*broker.Host) []admin.Command {
	list := slices.Concat(p.userCommands(), p.roleCommands(), p.groupCommands(), []admin.Command{p.importCommand()})
	for i := range list {
		c := &list[i]
		c.Args = append(c.Args, admin.Arg{Name: "mountpoint", Doc: "the mountpoint, which has its own users, groups and roles (default: none)"})
		c.Confine = admin.ConfineArg("mountpoint")
		run := c.Run
		c.Run = func(ctx context.Context, call *admin.Call) (admin.Result, error) {
			if err := checkArgs(call); err != nil {
				return nil, err
			}
			if call.Arg("mountpoint") == admin.DefaultMountpoint {
				call.Args["mountpoint"] = ""
			}
			return run(ctx, call)
		}
	}
	return list
}

func usageError(arg string, err error) error {
	return fmt.Errorf("%w: %s=: %w", admin.ErrUsage, arg, err)
}

// checkArgs checks the arguments that several commands have.
func checkArgs(c *admin.Call) error {
	for _, arg := range c.Keys {
		value := c.Args[arg]
		names := []string{value}
		switch arg {
		case "roles", "groups":
			if limited(c.Arg("mountpoint")) && strings.Count(value, ",") >= maxClientRoles { // before the list takes memory
				return usageError(arg, fmt.Errorf("a user may have %d roles and %d groups", maxRoles, maxGroups))
			}
			names = list(c, arg)
		case "mountpoint", "client-id", "description":
			if value == "" {
				continue
			}
		case "username", "role", "group":
		default:
			continue
		}
		for _, name := range names {
			if err := checkName(name); err != nil {
				return usageError(arg, err)
			}
		}
	}
	return nil
}

// list returns the comma-separated values of an argument.
func list(c *admin.Call, arg string) []string {
	if c.Arg(arg) == "" {
		return nil
	}
	return strings.Split(c.Arg(arg), ",")
}

func refsTo(names []string) (l refs) {
	all := make([]ref, len(names))
	for i, name := range names {
		all[i] = ref{name, noPriority}
	}
	l.add(all...)
	return l
}

// replaceRefs applies an argument that lists all roles or groups, if it is given. Those that stay keep their priority.
func replaceRefs(c *admin.Call, arg string, l *refs) {
	if _, given := c.Args[arg]; !given {
		return
	}
	names := list(c, arg)
	*l = slices.DeleteFunc(*l, func(r ref) bool { return !slices.Contains(names, r.Name) })
	l.add(refsTo(names)...)
}

// gives reports whether a call has any of the arguments.
func gives(c *admin.Call, args ...string) bool {
	return slices.ContainsFunc(c.Keys, func(arg string) bool { return slices.Contains(args, arg) })
}

// describe applies the argument description.
func describe(c *admin.Call, t *texts) {
	switch text, given := c.Args["description"]; {
	case text != "":
		t.Description = &text
	case given:
		t.Description = nil
	}
}

var descriptionArg = admin.Arg{Name: "description", Doc: "a note for operators"}

// change makes the change of a command, and returns its answer.
func (p *plugin) change(ctx context.Context, c *admin.Call, answer string, edit func(editor) error) (admin.Result, error) {
	if err := admin.ReserveOutput(ctx, admin.Text(answer), false); err != nil {
		return nil, err
	}
	receipt, err := p.update(ctx, c.Arg("mountpoint"), edit)
	if err != nil {
		return nil, err
	}
	return admin.Text(receipt.Text(answer)), nil
}

// editing returns the Run of a command that consists of one edit.
func (p *plugin) editing(edit func(editor, *admin.Call) error) admin.RunFunc {
	return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
		return p.change(ctx, c, string(admin.Done), func(e editor) error { return edit(e, c) })
	}
}

const defaultLimit = 100

// listFlags returns the flags of a list. searched is what --search looks at.
func listFlags(searched string) []admin.Flag {
	return []admin.Flag{
		{Name: "limit", Kind: admin.FlagValue, Doc: "number of entries (default 100); 0 = all"},
		{Name: "after", Kind: admin.FlagValue, Doc: "begin after this name, to show the next page"},
		admin.SearchFlag(searched),
	}
}

// listing returns the Run of a command that shows the records of a kind, or the one that the argument arg names. rows
// returns the function that makes the rows for a record.
func (p *plugin) listing(k kind, arg string, rows func(directory, *admin.Call) func(name, record string) [][]any) admin.RunFunc {
	return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
		limit, err := c.Int("limit", defaultLimit, 0)
		if err != nil {
			return nil, err
		}
		d, err := p.read(ctx, c.Arg("mountpoint"))
		if err != nil {
			return nil, err
		}
		defer d.memory.reset()
		t, rowsOf := admin.Table{Columns: c.Command.Columns}, rows(d, c)
		if name := c.Arg(arg); name != "" {
			record, err := d.load(k, name)
			if err != nil {
				return nil, err
			}
			err = t.Append(ctx, rowsOf(name, record)...)
			return t, cmp.Or(d.memory.err, err)
		}
		after, _ := c.Flag("after")
		shown := 0
		for name, record := range d.after(k, after) {
			if err := ctx.Err(); err != nil { // a search may visit millions
				return nil, err
			}
			if !d.memory.mayDecode(record) {
				break
			}
			more := rowsOf(name, record)
			if len(more) == 0 {
				continue
			}
			shown++
			if limit > 0 && shown > limit {
				t.Note = fmt.Sprintf("there are more %ss; continue with --after=%q, or use --limit=0", k, after)
				break
			}
			if err := t.Append(ctx, more...); err != nil {
				return nil, err
			}
			after = name
		}
		return t, d.memory.err
	}
}
