package bridge

import (
	"context"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/spool"
)

// columns are those of bridge show. VerneMQ's come first.
var columns = []string{"name", "endpoint", "buffer_size", "buffer_max", "buffer_dropped_msgs", "mqtt_process_mailbox_len", "state", "since", "error",
	"dead_letters", "client_id", "active_node", "last_error", "last_error_at", "set_aside"}

// Commands returns the commands about bridges. running returns the bridges, or nil while the plugin
// is disabled.
func Commands(running func() *Bridges) []admin.Command {
	with := func(f func(ctx context.Context, s *Bridges, c *admin.Call) (admin.Result, error)) func(context.Context,
		*admin.Call) (admin.Result, error) {
		return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			s := running()
			if s == nil {
				return nil, errors.New("the plugin bridge is disabled; plugin enable --name=bridge enables it")
			}
			return f(ctx, s, c)
		}
	}
	return []admin.Command{
		{Path: "bridge show", Columns: columns, Scope: admin.ScopeAll,
			Doc: "Show bridges to other brokers with their queues and errors\n\nbuffer_size is the number of queued messages, buffer_max its limit (-1 = none), and\nmqtt_process_mailbox_len the number of messages sent and not acknowledged.\nbuffer_dropped_msgs counts lost messages, and dead_letters is the number of those that\none of the brokers did not accept. In a cluster only active_node is connected, and all\nnodes show its state. error says why a bridge is not up; last_error stays after a recovery.\nset_aside is the number of messages, in both directions, that wait because one of their\ntopic was refused.",
			Run: with(func(_ context.Context, s *Bridges, _ *admin.Call) (admin.Result, error) { return s.show(), nil })},
		{Path: "bridge start", Args: []admin.Arg{{Name: "name", Doc: "name of the bridge, as in bridge.tcp.NAME (default all)"}}, Changes: true, Scope: admin.ScopeSelected,
			Doc: "Reconnect disconnected bridges immediately\n\nOtherwise they retry within restart_timeout.",
			Run: with(func(_ context.Context, s *Bridges, c *admin.Call) (admin.Result, error) {
				if name := c.Arg("name"); s.Retry(name) == 0 && name != "" {
					return nil, fmt.Errorf("unknown bridge %q; bridge show lists them", name)
				}
				return admin.Done, nil
			})},
		{Path: "bridge retry", Changes: true,
			Args: []admin.Arg{{Name: "name", Required: true, Doc: "name of the bridge, as in bridge.tcp.NAME"},
				{Name: "id", Doc: "only the dead letter with this ID, as spool list shows it"}},
			Scope: admin.ScopeAll, PerNode: true, Columns: retryColumns,
			Doc: "Send the dead letters of a bridge again\n\nspool list name=bridge.NAME.rejected shows them with their reasons.",
			Run: with(func(ctx context.Context, s *Bridges, c *admin.Call) (admin.Result, error) {
				return s.retryDeadLetters(ctx, c)
			})},
	}
}

func (s *Bridges) show() admin.Table {
	t := admin.Table{Columns: columns}
	for _, r := range s.Rows() {
		var lastError, lastErrorAt any
		if b := s.find(r.Name); b != nil {
			lastError, lastErrorAt = b.status.last.Cells()
		}
		t.Rows = append(t.Rows, []any{r.Name, r.Remote, r.Waiting, r.MaxWaiting, r.Dropped, r.InFlight, r.State,
			r.Since, r.Error, r.DeadLetters, r.ClientID, r.Active, lastError, lastErrorAt, r.SetAside})
	}
	return t
}

var retryColumns = []string{"name", "messages"}

// retryDeadLetters moves the dead letters of the command's node back to the bridge's spools.
func (s *Bridges) retryDeadLetters(ctx context.Context, c *admin.Call) (admin.Result, error) {
	name, retry := c.Arg("name"), (*spool.Spool).Retry
	if text, one := c.Args["id"]; one {
		id, err := spool.ParseID(text)
		if err != nil {
			return nil, fmt.Errorf("%w: id=: %w", admin.ErrUsage, err)
		}
		retry = func(q *spool.Spool, ctx context.Context) (int, error) { return q.RetryOne(ctx, id) }
	}
	b := s.find(name)
	if b == nil {
		return nil, fmt.Errorf("unknown bridge %q; bridge show lists them", name)
	}
	b.retries.Add(1)
	total, node := 0, s.host.Node(ctx)
	spools := b.spoolsOf(node)
	if q := node.Spool(b.service() + incomingSuffix); q != nil {
		spools = append(spools, q)
	}
	for _, q := range spools {
		n, err := retry(q, ctx)
		if total += n; err != nil {
			return nil, err
		}
	}
	return admin.Table{Columns: retryColumns, Rows: [][]any{{name, total}}}, nil
}
