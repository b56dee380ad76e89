package tenant

import (
	"context"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/shared"
)

var usageColumns = []string{"mountpoint", "connections", "sessions", "queued_bytes", "retained_messages", "retained_bytes",
	"messages_received", "deliveries", "connections_refused", "throttled", "messages_dropped", "retain_refused", "memory_bytes"}

// Commands implements broker.CommandProvider.
func (*plugin) Commands(host *broker.Host) []admin.Command {
	x := commands{host, host.Shared(collection)}
	which := admin.Arg{Name: "mountpoint", Doc: "mountpoint of the tenant", Required: true}
	only := []admin.Arg{{Name: "mountpoint", Doc: "only this tenant"}}
	withLimits, columns := []admin.Arg{which}, []string{"mountpoint"}
	for _, l := range limits {
		withLimits, columns = append(withLimits, admin.Arg{Name: l.name, Doc: l.doc + "; or " + l.unset}), append(columns, l.name)
	}
	return []admin.Command{
		{Path: "tenant add", Args: withLimits, Changes: true, Run: x.add,
			Flags: []admin.Flag{{Name: "yes", Short: "y", Kind: admin.FlagBool, Doc: "also if a deleted tenant had this name, and may have left data"}},
			Doc:   "Make a mountpoint a tenant, with limits and metrics\n\nLimits that are not given are unlimited. In a cluster the tenant exists on all nodes. From now on, its\nlisteners admit only its own users, unless their auth_plugins lists another login source."},
		{Path: "tenant set", Args: withLimits, Changes: true, Run: x.set,
			Doc: "Change limits of a tenant\n\nOther limits stay as they are. A lower limit disconnects no client and deletes no message."},
		{Path: "tenant delete", Args: []admin.Arg{which}, Changes: true, Run: x.delete,
			Flags: []admin.Flag{
				{Name: "release", Kind: admin.FlagBool, Doc: "make it an ordinary mountpoint, whose listeners admit all login sources"},
				{Name: "yes", Short: "y", Kind: admin.FlagBool, Doc: "release it even if listeners or settings of this node still name it"}},
			Doc: "Delete the limits and metrics of a tenant\n\nIts clients, sessions, retained messages, users and API keys stay. So the mountpoint stays\nisolated and its name reserved, unless you use --release, now or later."},
		{Path: "tenant show", Args: only, Columns: columns, Confine: admin.ConfineArg("mountpoint"), Run: x.show,
			Flags: []admin.Flag{{Name: "deleted", Kind: admin.FlagBool, Doc: "show the deleted tenants instead"}},
			Doc:   "Show the tenants with their limits"},
		{Path: "tenant usage", Args: only, Columns: usageColumns, Confine: admin.ConfineArg("mountpoint"), Scope: admin.ScopeAllByDefault, Run: x.usage,
			Doc: "Show what the tenants use on each node, and how often they have reached a limit"},
	}
}

type commands struct {
	host    *broker.Host
	records *shared.Collection
}

func errUnknown(mountpoint string) error {
	return fmt.Errorf("%w: the mountpoint %q is not a tenant; tenant add makes it one", admin.ErrNotFound, mountpoint)
}

// change calls f with the record of the call's tenant in a transaction.
func (cmds commands) change(ctx context.Context, c *admin.Call,
	f func(tx *shared.Tx, mountpoint string, l *tenancy.Limits, exists bool) error) (admin.Result, error) {
	mountpoint := c.Arg("mountpoint")
	if err := admin.ValidateMountpoint(mountpoint); err != nil {
		return nil, err
	}
	receipt, err := cmds.records.Update(ctx, func(tx *shared.Tx) error {
		record, exists := tx.Get(mountpoint)
		l := decode(record)
		if err := applyArgs(&l, c); err != nil {
			return err
		}
		return f(tx, mountpoint, &l, exists)
	})
	if err != nil {
		return nil, err
	}
	return admin.Text(receipt.Text(string(admin.Done))), nil
}

func (cmds commands) add(ctx context.Context, c *admin.Call) (admin.Result, error) {
	return cmds.change(ctx, c, func(tx *shared.Tx, mountpoint string, l *tenancy.Limits, exists bool) error {
		if exists {
			return fmt.Errorf("the tenant %q exists; tenant set changes its limits", mountpoint)
		}
		if _, deleted := tx.Get(deletedPrefix + mountpoint); deleted && !c.Bool("yes", false) {
			return fmt.Errorf("a deleted tenant had the name %q, and the new one would get the users, keys and data that it has left; "+
				"choose another name, or use --yes for the same customer", mountpoint)
		}
		tx.Put(mountpoint, encode(*l))
		return nil
	})
}

func (cmds commands) set(ctx context.Context, c *admin.Call) (admin.Result, error) {
	if len(c.Args) < 2 {
		return nil, fmt.Errorf("%w: tenant set needs a limit, such as max_connections=100", admin.ErrUsage)
	}
	return cmds.change(ctx, c, func(tx *shared.Tx, mountpoint string, l *tenancy.Limits, exists bool) error {
		if !exists {
			return errUnknown(mountpoint)
		}
		tx.Put(mountpoint, encode(*l))
		return nil
	})
}

// references returns the listeners and the other settings of this node that name a mountpoint.
func (cmds commands) references(mountpoint string) (names []string) {
	for _, l := range cmds.host.LoginPolicies() {
		if l.Mountpoint == mountpoint {
			names = append(names, "listener."+l.Listener)
		}
	}
	for _, v := range cmds.host.ActiveConfig().Values() {
		if name, is := strings.CutSuffix(v.Key, ".mountpoint"); is && v.Value == mountpoint && !strings.HasPrefix(name, "listener") {
			names = append(names, name)
		}
	}
	return names
}

func (cmds commands) delete(ctx context.Context, c *admin.Call) (admin.Result, error) {
	left, release := cmds.references(c.Arg("mountpoint")), c.Bool("release", false)
	return cmds.change(ctx, c, func(tx *shared.Tx, mountpoint string, _ *tenancy.Limits, exists bool) error {
		switch _, deleted := tx.Get(deletedPrefix + mountpoint); {
		case !exists && !(deleted && release):
			return errUnknown(mountpoint)
		case !release:
			tx.Put(deletedPrefix+mountpoint, encode(tenancy.NoLimits()))
		case pinned(cmds.host.ActiveConfig(), mountpoint):
			return fmt.Errorf("%s keeps the mountpoint %q isolated; remove it there on all nodes first", pinKey, mountpoint)
		case len(left) > 0 && !c.Bool("yes", false):
			return fmt.Errorf("these would use the mountpoint %q without the isolation of a tenant: %s; remove them first, or use --yes",
				mountpoint, strings.Join(left, ", "))
		default:
			tx.Delete(deletedPrefix + mountpoint)
		}
		tx.Delete(mountpoint)
		return nil
	})
}

// selected returns the tenant that a call names, "" for all.
func (cmds commands) selected(c *admin.Call) (string, error) {
	mountpoint, given := c.Args["mountpoint"]
	if given && !isTenant(cmds.host, mountpoint) && !c.Bool("deleted", false) {
		return "", errUnknown(mountpoint)
	}
	return mountpoint, nil
}

func (cmds commands) show(_ context.Context, c *admin.Call) (admin.Result, error) {
	only, err := cmds.selected(c)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: c.Command.Columns}
	prefix := ""
	if c.Bool("deleted", false) {
		prefix = deletedPrefix
	}
	for key, record := range cmds.records.Scan(prefix + only) {
		mountpoint, deleted := strings.CutPrefix(key, deletedPrefix)
		if only != "" && mountpoint != only {
			break
		}
		if deleted && (prefix == "" || isTenant(cmds.host, mountpoint)) {
			continue
		}
		l, row := decode(record), []any{mountpoint}
		for _, limit := range limits {
			if n := *limit.field(&l); n == tenancy.Unlimited {
				row = append(row, limit.unset)
			} else {
				row = append(row, limit.cell(n))
			}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, nil
}

func (cmds commands) usage(_ context.Context, c *admin.Call) (admin.Result, error) {
	only, err := cmds.selected(c)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: usageColumns}
	for _, r := range usage(cmds.host, only) {
		t.Rows = append(t.Rows, []any{r.Mountpoint, r.Connections, r.Sessions, r.QueuedBytes, r.RetainedMessages, r.RetainedBytes,
			r.Received, r.Deliveries, r.ConnectionsRefused, r.Throttled, r.Dropped, r.RetainRefused, r.MemoryBytes})
	}
	return t, nil
}
