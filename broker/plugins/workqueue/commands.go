package workqueue

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/spool"
)

var (
	listColumns = []string{"node", "name", "topic", "subscribers", "waiting", "in_progress", "oldest", "dead_letters", "refused", "dropped",
		"last_error", "last_error_at"}
	countColumns = []string{"node", "messages"}
)

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	name := admin.Arg{Name: "name", Doc: "name of the work queue", Required: true}
	list := []admin.Command{
		{
			Path: "queue list", Columns: listColumns, Args: []admin.Arg{{Name: "name", Doc: "only this work queue"}},
			Doc: "Show work queues\n\n" +
				"Each node has the jobs that were published to it, and its own subscribers. To see jobs or dead\n" +
				"letters, use spool list with name=queue.NAME or name=queue.NAME.rejected. queue show without\n" +
				"client-id is the same command. last_error says why an attempt has last failed.",
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return p.list(c, host.Node(ctx)) },
		},
		{
			Path: "queue retry", Args: []admin.Arg{name}, Changes: true, Columns: countColumns,
			Doc: "Offer the dead letters of a work queue again\n\nThey move to the end of the queue, keep their IDs, and have all attempts again.",
			Run: p.change(host, func(ctx context.Context, _ *admin.Call, s *spool.Spool) (int, error) { return s.Retry(ctx) }),
		},
		{
			Path: "queue purge", Args: []admin.Arg{name}, Changes: true, Columns: countColumns,
			Flags: []admin.Flag{{Name: "dead-letters", Kind: admin.FlagBool, Doc: "delete the dead letters instead"}},
			Doc:   "Delete all jobs of a work queue\n\nSubscribers keep the jobs that they have, but those are not offered again.",
			Run: p.change(host, func(ctx context.Context, c *admin.Call, s *spool.Spool) (int, error) {
				if c.Bool("dead-letters", false) {
					s = s.DeadLetters()
				}
				count, err := s.Purge(ctx)
				if count > 0 {
					host.Log.Warn("messages of a spool were deleted by an operator", "spool", s.Name(), "node", host.Node(ctx).Name(), "messages", count)
				}
				return count, err
			}),
		},
	}
	for i := range list {
		list[i].Scope, list[i].PerNode = admin.ScopeAllByDefault, true
	}
	return list
}

// unknown returns the result for a queue that this node lacks. In a cluster other nodes may have it.
func unknown(c *admin.Call, columns []string) (admin.Result, error) {
	text := fmt.Sprintf("no work queue %q; queue list shows them", c.Arg("name"))
	if len(c.Others()) > 0 {
		return admin.Table{Columns: columns, Note: text}, nil
	}
	return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, text)
}

// change returns the Run of a command that changes the spool of one queue.
func (p *plugin) change(host *broker.Host, f func(context.Context, *admin.Call, *spool.Spool) (int, error),
) func(context.Context, *admin.Call) (admin.Result, error) {
	return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
		n := host.Node(ctx)
		s := n.Spool(spoolName(c.Arg("name")))
		if s == nil || s.DeadLetters() == nil {
			return unknown(c, countColumns)
		}
		count, err := f(ctx, c, s)
		if err != nil {
			return nil, fmt.Errorf("stopped after %d messages: %w", count, err)
		}
		return admin.Table{Columns: countColumns, Rows: [][]any{{n.Name(), count}}}, nil
	}
}

func (p *plugin) list(c *admin.Call, n *broker.Node) (admin.Result, error) {
	t, only := admin.Table{Columns: listColumns}, c.Arg("name")
	for _, q := range p.running() {
		s := n.Spool(spoolName(q.name))
		if s == nil || only != "" && only != q.name {
			continue
		}
		part, stats, dead := q.part(n), s.Stats(), s.DeadLetters().Stats()
		leased := min(part.dispatcher.inProgress.Load(), stats.Entries)
		lastError, lastErrorAt := part.dispatcher.lastError.Cells()
		var oldest any
		if !stats.Oldest.IsZero() {
			oldest = stats.Oldest.Truncate(time.Second)
		}
		t.Rows = append(t.Rows, []any{n.Name(), q.name, strings.Join(q.settings.Load().Topics, ", "), part.subscribers(),
			stats.Entries - leased, leased, oldest, dead.Entries, stats.Refused, stats.Dropped() + dead.Dropped(), lastError, lastErrorAt})
	}
	if only != "" && len(t.Rows) == 0 {
		return unknown(c, listColumns)
	}
	return t, nil
}
