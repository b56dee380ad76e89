package ban

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
)

var columns = []string{"kind", "value", "mountpoint", "since", "until", "source", "reason"}

const defaultLimit = 100

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(*broker.Host) []admin.Command {
	whom := []admin.Arg{
		{Name: byClientID, Doc: "client identifier"},
		{Name: byUsername, Doc: "user name"},
		{Name: byNetwork, Doc: "IP address, or network such as 192.0.2.0/24"},
		{Name: byCertificate, Doc: "SHA-256 fingerprint of a client certificate; behind a proxy that terminates TLS, ban its common name as username"},
		{Name: "mountpoint", Doc: "only in this mountpoint, off for the default one (default: in all)"},
	}
	list := []admin.Command{
		{Path: "ban add", Changes: true, Run: p.whileOn((*running).add),
			Doc: "Ban a client identifier, user, network or certificate on all nodes\n\n" +
				"Matching clients are disconnected, and refused until the ban ends, also if they are anonymous.\n" +
				"Their sessions stay. A ban replaces an earlier one for the same target.",
			Args: append(slices.Clone(whom),
				admin.Arg{Name: "duration", Doc: "how long the ban lasts, such as 90s, 10min, 12h or 7d (default: until it is deleted)"},
				admin.Arg{Name: "until", Doc: "when the ban ends, such as 2030-01-31T12:00:00Z"},
				admin.Arg{Name: "reason", Doc: "note for operators; clients do not see it"})},
		{Path: "ban delete", Changes: true, Args: whom, Run: p.whileOn((*running).delete),
			Doc: "Lift a ban on all nodes\n\nName it as it was added. For a client identifier this also lifts automatic bans."},
		{Path: "ban lift", Changes: true, Internal: true, Args: whom, Run: p.whileOn((*running).liftHere),
			Doc: "Lift the automatic bans of a client on this node"},
		{Path: "ban show", Scope: admin.ScopeSelected, Columns: columns, Args: whom, Run: p.whileOn((*running).show),
			Doc:   "List the active bans, newest first\n\nArguments select bans. Automatic bans exist only on the node that made them; --all shows those of each node.",
			Flags: []admin.Flag{{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default 100, 0 = all)"}, admin.SearchFlag("value or reason")}},
	}
	for i := range list {
		if !list[i].Internal {
			list[i].Confine = admin.ConfineArg("mountpoint")
		}
	}
	return list
}

func (p *plugin) whileOn(f func(*running, context.Context, *admin.Call) (admin.Result, error)) admin.RunFunc {
	return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
		r := p.run.Load()
		if r == nil {
			return nil, errOff
		}
		return f(r, ctx, c)
	}
}

func usage(err error) error { return fmt.Errorf("%w: %w", admin.ErrUsage, err) }

func (r *running) add(ctx context.Context, c *admin.Call) (admin.Result, error) {
	b, err := parseBan(time.Now(), c.Args, fromCommand)
	if err != nil {
		return nil, usage(err)
	}
	receipt, err := r.records.For(b.mountpoint).Update(ctx, func(tx *shared.Tx) error {
		put(tx, b)
		return r.meter.Check(ctx, tx)
	})
	if err != nil {
		return nil, fmt.Errorf("adding the ban: %w", err)
	}
	return admin.Text(receipt.Text(fmt.Sprintf("Banned %s %s", b.target, b.end()))), nil
}

func (r *running) delete(ctx context.Context, c *admin.Call) (admin.Result, error) {
	t, err := parseTarget(c.Args)
	if err != nil {
		return nil, usage(err)
	}
	lifted, found := r.lift(t), false
	receipt, err := r.records.For(t.mountpoint).Update(ctx, func(tx *shared.Tx) error {
		found = erase(tx, t, time.Now()) || lifted
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("deleting the ban: %w", err)
	}
	if t.kind == byClientID {
		words := []string{"ban", "lift", byClientID + "=" + t.value}
		if t.scoped {
			words = append(words, "mountpoint="+mountpointName(t.mountpoint))
		}
		reachable := slices.DeleteFunc(slices.Clone(c.Others()), func(n string) bool { return slices.Contains(receipt.Unreached, n) })
		if len(reachable) > 0 {
			replies, _ := c.On(ctx, reachable, words...) // the words are valid
			found = found || slices.ContainsFunc(replies, func(a admin.Reply) bool { return a.Result == admin.Result(admin.Done) })
		}
	}
	if !found {
		return nil, fmt.Errorf("%w: there is no ban of %s; ban show lists all", admin.ErrNotFound, t)
	}
	return admin.Text(receipt.Text(string(admin.Done))), nil
}

func (r *running) liftHere(_ context.Context, c *admin.Call) (admin.Result, error) {
	t, err := parseTarget(c.Args)
	if err != nil {
		return nil, usage(err)
	}
	if !r.lift(t) {
		return admin.Text("no automatic ban"), nil
	}
	return admin.Done, nil
}

func (r *running) show(ctx context.Context, c *admin.Call) (admin.Result, error) {
	limit, err := c.Int("limit", defaultLimit, 0)
	if err != nil {
		return nil, err
	}
	var only target
	if slices.ContainsFunc(kinds, func(kind string) bool { return c.Arg(kind) != "" }) {
		if only, err = parseTarget(c.Args); err != nil {
			return nil, usage(err)
		}
	}
	mountpoint, scoped := c.Args["mountpoint"]
	now, search := time.Now(), c.Search()
	list := slices.DeleteFunc(r.bans.all(), func(b *ban) bool {
		return scoped && (!b.scoped || mountpointName(b.mountpoint) != mountpointName(mountpoint)) || // first, so that the duration reveals nothing about others
			!b.active(now) || !search.Matches(b.value, b.Reason) || only.kind != "" && (b.kind != only.kind || b.value != only.value)
	})
	t := admin.Table{Columns: columns}
	if limit > 0 && len(list) > limit {
		t.Note = fmt.Sprintf("%d more bans; use --limit=0 to show all", len(list)-limit)
	}
	for _, b := range newest(list, cmp.Or(limit, len(list))) {
		var where, until any
		if b.scoped {
			where = mountpointName(b.mountpoint)
		}
		if b.until != 0 {
			until = time.Unix(b.until, 0)
		}
		if err := t.Append(ctx, []any{b.kind, b.value, where, time.Unix(b.Since, 0), until, b.Source, b.Reason}); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// newest returns the n newest bans of a list in order, without sorting all others. It reorders the list.
func newest(list []*ban, n int) []*ban {
	order := func(a, b *ban) int {
		return cmp.Or(cmp.Compare(b.Since, a.Since), strings.Compare(a.kind, b.kind), strings.Compare(a.value, b.value),
			strings.Compare(a.mountpoint, b.mountpoint))
	}
	n = min(n, len(list))
	top := list[:n:n]
	slices.SortFunc(top, order)
	for _, b := range list[n:] {
		if order(b, top[n-1]) < 0 {
			i, _ := slices.BinarySearchFunc(top, b, order)
			copy(top[i+1:], top[i:])
			top[i] = b
		}
	}
	return top
}
