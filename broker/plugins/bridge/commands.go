package bridge

import (
	"context"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/broker/admin"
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
			Doc: "Show bridges to other brokers with their queues and errors\n\nbuffer_size is the number of queued messages, buffer_max its limit (-1 = none), and\nmqtt_process_mailbox_len the number of messages sent and not acknowledged.\nbuffer_dropped_msgs counts lost messages, and dead_letters is the number of those that\none of the brokers did not accept. In a cluster only active_node is connected, and all\nnodes show its state. error says why a bridge is not up; last_error stays after a recovery.\nset_aside is the number of messages, in both directions, that wait because one of their\ntopic was refused. spool show, spool list and spool retry handle the dead letters.",
			Run: with(func(_ context.Context, s *Bridges, _ *admin.Call) (admin.Result, error) { return s.show(), nil })},
		{Path: "bridge start", Args: []admin.Arg{{Name: "name", Doc: "name of the bridge, as in bridge.tcp.NAME (default all)"}}, Changes: true, Scope: admin.ScopeSelected,
			Doc: "Reconnect disconnected bridges immediately\n\nOtherwise they retry within restart_timeout.",
			Run: with(func(_ context.Context, s *Bridges, c *admin.Call) (admin.Result, error) {
				if name := c.Arg("name"); s.Retry(name) == 0 && name != "" {
					return nil, fmt.Errorf("unknown bridge %q; bridge show lists them", name)
				}
				return admin.Done, nil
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
