package core

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/spool"
)

var (
	spoolColumns      = []string{"node", "name", "state", "entries", "bytes", "max_bytes", "oldest", "dead_letters", "refused", "dropped"}
	spoolEntryColumns = []string{"node", "id", "arrived", "client_id", "mountpoint", "topic", "qos", "size", "payload", "reason"}
	spoolCountColumns = []string{"node", "messages"}
)

// spoolCommands returns the commands about spools.
func (b *Broker) spoolCommands() []admin.Command {
	name := []admin.Arg{{Name: "name", Doc: "name of the spool, as spool show lists it; NAME.rejected for its dead letters", Required: true}}
	list := []admin.Command{
		{
			Path: "spool show", Columns: spoolColumns,
			Doc: "Show the backlogs of sinks, bridges, work queues and delayed messages\n\n" +
				"Each node has its own part of a spool. The state is ok, full, or unused if the spool is no\n" +
				"longer configured. refused and dropped count since the node has started.",
			Run: func(ctx context.Context, _ *admin.Call) (admin.Result, error) { return b.NodeOf(ctx).showSpools(), nil },
		},
		{
			Path: "spool list", Doc: "Show the oldest messages of a spool, or its dead letters with their reasons", Args: name,
			Flags:   []admin.Flag{{Name: "limit", Short: "l", Kind: admin.FlagValue, Doc: "messages of each node (default 20)"}},
			Columns: spoolEntryColumns, Timeline: "arrived", Secret: true,
			Run: b.withSpool(spoolEntryColumns, listSpool),
		},
		{
			Path: "spool retry", Args: name, Changes: true, Columns: spoolCountColumns,
			Doc: "Deliver the dead letters of a spool again\n\nThey move to the end of the spool, and keep their IDs and arrival times.",
			Run: b.withSpool(spoolCountColumns, func(ctx context.Context, c *admin.Call, n *Node, _ spool.Queue) (admin.Result, error) {
				s := n.Spool(strings.TrimSuffix(c.Arg("name"), spool.DeadLetterSuffix))
				if s == nil {
					return nil, fmt.Errorf("%s has no dead letters", c.Arg("name"))
				}
				return n.counted(s.Retry(ctx))
			}),
		},
		{
			Path: "spool purge", Args: name, Changes: true, Columns: spoolCountColumns,
			Doc: "Delete all messages of a spool\n\nThey are not delivered. Its dead letters stay, unless you name NAME.rejected.",
			Run: b.withSpool(spoolCountColumns, func(ctx context.Context, _ *admin.Call, n *Node, q spool.Queue) (admin.Result, error) {
				count, err := q.Purge(ctx)
				if count > 0 {
					b.Log.Warn("messages of a spool were deleted by an operator", "spool", q.Name(), "node", n.name, "messages", count)
				}
				return n.counted(count, err)
			}),
		},
	}
	for i := range list {
		list[i].Scope, list[i].PerNode = admin.ScopeAllByDefault, true
	}
	return list
}

// withSpool returns the Run of a command about one spool. In a cluster only some nodes may have that spool.
func (b *Broker) withSpool(columns []string, run func(context.Context, *admin.Call, *Node, spool.Queue) (admin.Result, error),
) func(context.Context, *admin.Call) (admin.Result, error) {
	return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
		n := b.NodeOf(ctx)
		if q := n.spools.Get(c.Arg("name")); q != nil {
			return run(ctx, c, n, q)
		}
		text := fmt.Sprintf("no spool %q; spool show lists them", c.Arg("name"))
		if len(c.Others()) > 0 {
			return admin.Table{Columns: columns, Note: text}, nil
		}
		return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, text)
	}
}

// counted returns the result of a command that has changed a number of messages.
func (n *Node) counted(messages int, err error) (admin.Result, error) {
	if err != nil {
		return nil, fmt.Errorf("stopped after %d messages: %w", messages, err)
	}
	return admin.Table{Columns: spoolCountColumns, Rows: [][]any{{n.name, messages}}}, nil
}

func (n *Node) showSpools() admin.Table {
	t := admin.Table{Columns: spoolColumns}
	for _, q := range n.spools.All() {
		if strings.HasSuffix(q.Name(), spool.DeadLetterSuffix) {
			continue
		}
		x, dead, state := q.Stats(), spool.Stats{}, "ok"
		if s, ok := q.(*spool.Spool); ok {
			if dead = s.DeadLetters().Stats(); s.Full() {
				state = "full"
			}
		}
		if x.MaxBytes == 0 {
			if state = "unused"; x.Entries+dead.Entries == 0 {
				continue
			}
		}
		var limit, oldest any
		if x.MaxBytes != spool.Unlimited {
			limit = x.MaxBytes
		}
		if !x.Oldest.IsZero() {
			oldest = x.Oldest.Truncate(time.Second)
		}
		t.Rows = append(t.Rows, []any{n.name, q.Name(), state, x.Entries, x.Bytes, limit, oldest, dead.Entries,
			x.Refused, x.Dropped() + dead.Dropped()})
	}
	return t
}

// Limits of spool list: the bytes that it shows of a payload, and that it reads of all.
const (
	shownPayload = 200
	listedBytes  = 64 << 20
)

func listSpool(_ context.Context, c *admin.Call, n *Node, q spool.Queue) (admin.Result, error) {
	limit, err := c.Int("limit", 20, 1)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: spoolEntryColumns}
	add := func(e spool.Entry) bool {
		m := e.Message
		t.Rows = append(t.Rows, []any{n.name, e.ID.String(), e.Time().Truncate(time.Millisecond), m.Publisher.ClientID,
			m.Mountpoint, m.Topic, int(m.QoS), len(m.Payload),
			strings.ToValidUTF8(string(m.Payload[:min(len(m.Payload), shownPayload)]), "\uFFFD"), strings.ToValidUTF8(e.Reason, "\uFFFD")})
		return len(t.Rows) < limit
	}
	switch s := q.(type) {
	case *spool.Schedule:
		err = s.Each(add)
	case *spool.Spool:
		var entries []spool.Entry
		entries, err = s.Read(0, limit, listedBytes)
		for _, e := range entries {
			add(e)
		}
	}
	if more := q.Stats().Entries - int64(len(t.Rows)); more > 0 {
		t.Note = fmt.Sprintf("%d more messages are not shown", more)
	}
	return t, err
}
