package workqueue

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
)

var listColumns = []string{"node", "name", "topic", "subscribers", "waiting", "in_progress", "oldest", "dead_letters", "refused", "dropped",
	"last_error", "last_error_at"}

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	return []admin.Command{{
		Path: "queue list", Columns: listColumns, Args: []admin.Arg{{Name: "name", Doc: "only this work queue"}},
		Scope: admin.ScopeAllByDefault, PerNode: true,
		Doc: "Show work queues\n\n" +
			"Each node has the jobs that were published to it, and its own subscribers. For jobs and dead\n" +
			"letters, use spool list, spool retry and spool purge with name=queue.NAME or\n" +
			"name=queue.NAME.rejected. queue show without client-id is the same command. last_error says\n" +
			"why an attempt has last failed.",
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return p.list(c, host.Node(ctx)) },
	}}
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
		lastError, lastErrorAt := s.LastError()
		var oldest any
		if !stats.Oldest.IsZero() {
			oldest = stats.Oldest.Truncate(time.Second)
		}
		t.Rows = append(t.Rows, []any{n.Name(), q.name, strings.Join(q.settings.Load().Topics, ", "), part.subscribers(),
			stats.Entries - leased, leased, oldest, dead.Entries, stats.Refused, stats.Dropped() + dead.Dropped(), lastError, lastErrorAt})
	}
	if only != "" && len(t.Rows) == 0 {
		t.Note = fmt.Sprintf("no work queue %q; queue list shows them", only)
		if len(c.Others()) == 0 { // otherwise another node may have it
			return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, t.Note)
		}
	}
	return t, nil
}
