package sink

import (
	"cmp"
	"context"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
)

var columns = []string{"node", "name", "target", "state", "since", "backlog", "oldest", "sent", "dead_letters", "dropped", "errors", "error",
	"last_error", "last_error_at"}

// Commands implements broker.CommandProvider. The commands about spools list, retry and delete the messages of a sink.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	return []admin.Command{{Path: "sink show", Columns: columns, Scope: admin.ScopeAllByDefault, PerNode: true,
		Doc: "Show sinks with their backlogs and errors\n\n" +
			"backlog counts the messages that the target has not confirmed, and oldest is the arrival of\n" +
			"the first. To see, resend or delete dead letters, use spool list, spool retry or spool purge\n" +
			"with name=sink.NAME.rejected. error says why a sink is down; last_error stays after a recovery.\n" +
			"A sink is failing while its messages become dead letters.",
		Run: func(ctx context.Context, _ *admin.Call) (admin.Result, error) { return p.show(host.Node(ctx)), nil }},
		p.testCommand(host)}
}

func (p *plugin) show(n *broker.Node) admin.Table {
	t := admin.Table{Columns: columns}
	for _, s := range p.running() {
		backlog := n.Spool(s.spoolName())
		if backlog == nil { // the sink has just been removed
			continue
		}
		now, stats := s.status.Of(n.Name()), backlog.Stats()
		lastError, lastErrorAt := backlog.LastError()
		t.Rows = append(t.Rows, []any{n.Name(), s.config.Name, s.config.URL.Server(), cmp.Or(now.State, "starting"), moment(now.Since),
			stats.Entries, moment(stats.Oldest), now.Sent, backlog.DeadLetters().Stats().Entries, stats.Dropped(), stats.Failed, now.Error,
			lastError, lastErrorAt})
	}
	return t
}

// moment returns a time for a table, or nil for the zero time.
func moment(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.Truncate(time.Second)
}
