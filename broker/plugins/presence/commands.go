package presence

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
)

var columns = []string{"mountpoint", "client_id", "state", "since", "reason", "last_node", "rule"}

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	return host.AfterLoad([]admin.Command{{
		Path: "presence show", Confine: admin.ConfineFlag("mountpoint"), Columns: columns,
		Doc: "Show which clients are online, and when and why the others left\n\n" +
			"It lists the clients of the whole cluster that match a presence.NAME.clients. A client is\n" +
			"missing if it has been offline for longer than presence.NAME.alarm_after.",
		Args: []admin.Arg{{Name: "client-id", Doc: "only this client"}},
		Flags: []admin.Flag{
			{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "only this mountpoint (default: all)"},
			{Name: "state", Kind: admin.FlagValue, Doc: "only clients that are online, offline (which includes missing) or missing"},
			{Name: "search", Kind: admin.FlagValue, Doc: "only client identifiers that contain this text"},
			{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default 100)"},
		},
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			return show(ctx, c, host.Node(ctx), p.activeRules())
		},
	}})
}

func show(ctx context.Context, call *admin.Call, n *broker.Node, all rules) (admin.Result, error) {
	limit, err := call.Int("limit", 100, 1)
	if err != nil {
		return nil, err
	}
	wanted, _ := call.Flag("state")
	if !slices.Contains([]string{"", online, offline, missing}, wanted) {
		return nil, fmt.Errorf("%w: --state=%s: use online, offline or missing", admin.ErrUsage, wanted)
	}
	t := admin.Table{Columns: columns}
	mountpoint, only := call.Flag("mountpoint")
	if len(all) == 0 || only && all[mountpoint] == nil {
		t.Note = "presence is off: set presence.NAME.clients"
		return t, nil
	}
	if only {
		all = rules{mountpoint: all[mountpoint]}
	}
	level := "+"
	if id := call.Arg("client-id"); id != "" {
		level = lifecycle.TopicLevel(id)
	}
	search, _ := call.Flag("search")
	now := time.Now()
	for c := range all.clients(n, level) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		status := c.status(now)
		if wanted != "" && wanted != status && (wanted != offline || status != missing) || !strings.Contains(c.key.ClientID, search) {
			continue
		}
		if len(t.Rows) == limit {
			t.Note = "there are more clients; narrow the search, or raise --limit"
			break
		}
		if err := t.Append(ctx, []any{c.key.Mountpoint, c.key.ClientID, status, c.since(), c.state.Reason, c.state.Node, c.rule.name}); err != nil {
			return nil, err
		}
	}
	return t, nil
}
