package stream

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/spool"
)

var (
	showColumns = []string{"node", "name", "state", "topic", "mountpoint", "messages", "bytes", "max_bytes", "oldest", "max_age", "readers", "gaps",
		"dropped", "last_error", "last_error_at"}
	purgeColumns = []string{"node", "messages"}
)

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	name := admin.Arg{Name: "name", Doc: "name of the stream", Required: true}
	mountpoint := admin.Flag{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "only this mountpoint (default: all)"}
	return []admin.Command{
		{
			Path: "stream show", Args: []admin.Arg{{Name: "name", Doc: "only this stream"}}, Flags: []admin.Flag{mountpoint},
			Doc: "Show streams with their sizes and readers\n\n" +
				"Each node has its own part of a stream. The state is ok, or unused if the stream is no\n" +
				"longer configured. gaps counts how often messages were deleted before a subscription had\n" +
				"read them. last_error names the last such client, or one whose position is stuck at an\n" +
				"unacknowledged message. dropped counts the messages that the store could not write.",
			Columns: showColumns, Scope: admin.ScopeAllByDefault, PerNode: true, Confine: admin.ConfineFlag("mountpoint"),
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return p.show(c, host.Node(ctx)), nil },
		},
		{
			Path: "stream read", Streams: true, Secret: true, Confine: admin.ConfineFlag("mountpoint"),
			Doc: "Print the messages of a stream as JSON lines, the oldest first\n\n" +
				"It reads all nodes. A time is an age such as -90s, -15m, -2h or -7d, microseconds since\n" +
				"1970, or a time such as 2026-01-31T08:00:00Z. A payload that is not UTF-8 is encoded as\n" +
				"base64. If a node stops answering, the last line is an object with the key error.",
			Args: []admin.Arg{name,
				{Name: "from", Doc: "only messages that arrived at this time or later (default: earliest)"},
				{Name: "to", Doc: "only messages that arrived before this time (default: latest)"},
				{Name: "topic", Doc: "only messages that match this topic filter"}},
			Flags: []admin.Flag{mountpoint,
				{Name: "limit", Short: "l", Kind: admin.FlagValue, Doc: "stop after so many messages (default: all)"},
				{Name: "partial", Doc: "leave out the nodes that do not answer, instead of failing"}},
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return p.read(ctx, c, host.Node(ctx)) },
		},
		{
			Path: "stream purge", Args: []admin.Arg{name}, Changes: true,
			Doc:     "Delete all messages of a stream\n\nSubscriptions stay, and continue with the next message that is published.",
			Columns: purgeColumns, Scope: admin.ScopeAllByDefault, PerNode: true,
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return p.purge(ctx, c, host.Node(ctx)) },
		},
	}
}

func (p *plugin) show(c *admin.Call, n *broker.Node) admin.Table {
	t, logs := admin.Table{Columns: showColumns}, storedLogs(n)
	mountpoint, confined := c.Flag("mountpoint")
	for _, name := range slices.Sorted(maps.Keys(logs)) {
		s, x := p.configured()[name], logs[name].Stats()
		if only := c.Arg("name"); only != "" && only != name || s == nil && (x.Entries == 0 || confined) || confined && s.Mountpoint != mountpoint {
			continue
		}
		var messages, bytes, oldest any = x.Entries, x.Bytes, nil
		if confined && beginsElsewhere(logs[name], mountpoint) {
			messages, bytes = nil, nil
		} else if !x.Oldest.IsZero() {
			oldest = x.Oldest.Truncate(time.Second)
		}
		use := p.usageOf(name, n)
		var lastError, lastErrorAt any
		if e := use.lastError.Load(); e != nil && (!confined || e.mountpoint == mountpoint) {
			lastError, lastErrorAt = e.Cells()
		}
		if s == nil {
			t.Rows = append(t.Rows, []any{n.Name(), name, "unused", nil, nil, x.Entries, x.Bytes, nil, oldest, nil, 0, use.gaps.Load(),
				x.DroppedStore, lastError, lastErrorAt})
		} else {
			t.Rows = append(t.Rows, []any{n.Name(), name, "ok", strings.Join(s.Topics, ","), s.Mountpoint, messages, bytes, x.MaxBytes,
				oldest, formatAge(s.MaxAge), use.readers.Used(), use.gaps.Load(), x.DroppedStore, lastError, lastErrorAt})
		}
	}
	return t
}

// beginsElsewhere reports whether a stream may still have messages from when it belonged to another mountpoint. It may block for the disk.
func beginsElsewhere(log *spool.Log, mountpoint string) bool {
	return slices.ContainsFunc(log.Partitions(), func(p *spool.Partition) (foreign bool) {
		_, err := p.Scan(0, func(e spool.Entry) bool {
			foreign = e.Message.Mountpoint != mountpoint
			return false
		})
		return foreign || err != nil
	})
}

// formatAge returns a duration with the largest unit of the configuration that keeps it a whole number.
func formatAge(d time.Duration) string {
	for _, unit := range []struct {
		name string
		size time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}, {"s", time.Second}} {
		if d%unit.size == 0 {
			return fmt.Sprint(int64(d/unit.size), unit.name)
		}
	}
	return d.String()
}

func (p *plugin) purge(ctx context.Context, c *admin.Call, n *broker.Node) (admin.Result, error) {
	name := c.Arg("name")
	log := n.Log(logPrefix + name)
	if log == nil && len(c.Others()) > 0 { // other nodes may have it
		return admin.Table{Columns: purgeColumns, Note: unknown(name)}, nil
	} else if log == nil {
		return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, unknown(name))
	}
	count, err := log.Purge(ctx)
	if count > 0 {
		p.host.Log.Warn("messages of a stream were deleted by an operator", "stream", name, "node", n.Name(), "messages", count)
	}
	p.checkUnused(n, p.configured())
	if err != nil {
		return nil, fmt.Errorf("stopped after %d messages: %w", count, err)
	}
	return admin.Table{Columns: purgeColumns, Rows: [][]any{{n.Name(), count}}}, nil
}

func unknown(name string) string { return fmt.Sprintf("no stream %q; stream show lists them", name) }
