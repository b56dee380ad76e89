package core

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
)

var (
	spoolColumns      = []string{"node", "name", "state", "entries", "bytes", "max_bytes", "oldest", "dead_letters", "refused", "dropped", "last_error", "last_error_at"}
	spoolEntryColumns = []string{"node", "id", "arrived", "client_id", "mountpoint", "topic", "qos", "size", "payload", "reason"}
	spoolFullColumns  = append(slices.Clip(spoolEntryColumns), "encoding", "properties")
	spoolCountColumns = []string{"node", "messages"}
)

// spoolCommands returns the commands about spools.
func (b *Broker) spoolCommands() []admin.Command {
	name := []admin.Arg{{Name: "name", Doc: "name of the spool, as spool show lists it; NAME.rejected for its dead letters", Required: true}}
	deadLetter := append(slices.Clip(name), admin.Arg{Name: "id", Doc: "only the dead letter with this ID, as spool list shows it"})
	list := []admin.Command{
		{
			Path: "spool show", Columns: spoolColumns,
			Doc: "Show the backlogs of sinks, bridges, work queues and delayed messages\n\n" +
				"Each node has its own part of a spool. The state is ok, full, or unused if the spool is no\n" +
				"longer configured. refused and dropped count since the node has started. last_error says why\n" +
				"a delivery has last failed, and stays after a recovery.",
			Run: func(ctx context.Context, _ *admin.Call) (admin.Result, error) { return b.NodeOf(ctx).showSpools(), nil },
		},
		{
			Path: "spool list", Args: append(slices.Clip(name), admin.Arg{Name: "id", Doc: "only the message with this ID"}),
			Doc: "Show the oldest messages of a spool, or its dead letters with their reasons\n\n" +
				"It shows 200 bytes of each payload. With id= it shows up to 1 MiB, with the encoding text or\n" +
				"base64, and the MQTT 5.0 properties.",
			Flags: []admin.Flag{{Name: "limit", Short: "l", Kind: admin.FlagValue, Doc: "messages of each node (default 20)"},
				admin.SearchFlag("topic, client identifier or reason")},
			Columns: spoolFullColumns, Timeline: "arrived", Secret: true,
			Run: b.withSpool(spoolEntryColumns, listSpool),
		},
		{
			Path: "spool retry", Args: deadLetter, Changes: true, Columns: spoolCountColumns,
			Doc: "Deliver the dead letters of a spool again\n\nThey move to the end of the spool, and keep their IDs and arrival times.",
			Run: b.withSpool(spoolCountColumns, func(ctx context.Context, c *admin.Call, n *Node, _ spool.Queue) (admin.Result, error) {
				s := n.Spool(strings.TrimSuffix(c.Arg("name"), spool.DeadLetterSuffix))
				if s == nil {
					return nil, fmt.Errorf("%s has no dead letters", c.Arg("name"))
				}
				if _, one := c.Args["id"]; one {
					return n.changeDeadLetter(ctx, c, s.RetryOne)
				}
				return n.counted(s.Retry(ctx))
			}),
		},
		{
			Path: "spool purge", Args: deadLetter, Changes: true, Columns: spoolCountColumns,
			Doc: "Delete all messages of a spool\n\nThey are not delivered. Its dead letters stay, unless you name NAME.rejected.",
			Run: b.withSpool(spoolCountColumns, func(ctx context.Context, c *admin.Call, n *Node, q spool.Queue) (admin.Result, error) {
				if _, one := c.Args["id"]; one {
					owner, dead := strings.CutSuffix(q.Name(), spool.DeadLetterSuffix)
					if s := n.Spool(owner); dead && s != nil {
						return n.changeDeadLetter(ctx, c, s.DeleteDeadLetter)
					}
					return nil, fmt.Errorf("%w: id= selects a dead letter; use it with name=NAME.rejected", admin.ErrUsage)
				}
				count, err := n.purgeSpool(ctx, q)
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

// purgeSpool deletes the entries of a spool, including those that wait for another node, and returns their number.
func (n *Node) purgeSpool(ctx context.Context, q spool.Queue) (total int, err error) {
	// Entries may go either way meanwhile: into a parcel, and back.
	for _, purge := range []func() (int, error){
		func() (int, error) { return n.spools.PurgeParcels(q.Name()) },
		func() (int, error) { return q.Purge(ctx) },
		func() (int, error) { return n.spools.PurgeParcels(q.Name()) },
	} {
		count, err := purge()
		total += count
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// leaving returns the entries of a spool that wait for another node to confirm them.
func (n *Node) leaving(q spool.Queue) (list []spool.Entry) {
	for _, p := range n.spools.ParcelsFor(q.Name()) {
		list = append(list, p.Content()...)
	}
	return list
}

// spoolStats returns the statistics of a spool, including these entries.
func (n *Node) spoolStats(q spool.Queue) spool.Stats {
	x := q.Stats()
	_, ordered := q.(*spool.Spool)
	for _, e := range n.leaving(q) {
		x.Entries, x.Bytes = x.Entries+1, x.Bytes+int64(e.Message.Size())
		if ordered && (x.Oldest.IsZero() || e.Time().Before(x.Oldest)) {
			x.Oldest = e.Time()
		}
	}
	return x
}

// changeDeadLetter applies f to the dead letter of the argument id. In a cluster only one node has it.
func (n *Node) changeDeadLetter(ctx context.Context, c *admin.Call, f func(context.Context, spool.ID) (int, error)) (admin.Result, error) {
	id, err := spool.ParseID(c.Arg("id"))
	if err != nil {
		return nil, fmt.Errorf("%w: id=: %w", admin.ErrUsage, err)
	}
	count, err := f(ctx, id)
	if count == 0 && err == nil && len(c.Others()) == 0 {
		return nil, fmt.Errorf("%w: no dead letter has the ID %s; spool list shows them", admin.ErrNotFound, id)
	}
	return n.counted(count, err)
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
		x, dead, state := n.spoolStats(q), spool.Stats{}, "ok"
		if s, ok := q.(*spool.Spool); ok {
			dead = n.spoolStats(s.DeadLetters())
			if s.Full() {
				state = "full"
			}
		}
		if x.MaxBytes == 0 {
			state = "unused"
			if x.Entries+dead.Entries == 0 {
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
		lastError, lastErrorAt := q.LastError()
		t.Rows = append(t.Rows, []any{n.name, q.Name(), state, x.Entries, x.Bytes, limit, oldest, dead.Entries,
			x.Refused, x.Dropped() + dead.Dropped(), lastError, lastErrorAt})
	}
	return t
}

// Limits of spool list: the bytes that it shows of each payload, and of that of a single message.
const (
	shownPayload = 200
	fullPayload  = 1 << 20
)

func listSpool(ctx context.Context, c *admin.Call, n *Node, q spool.Queue) (admin.Result, error) {
	if _, one := c.Args["id"]; one {
		return showSpoolEntry(ctx, c, n, q)
	}
	limit, err := c.Int("limit", 20, 1)
	if err != nil {
		return nil, err
	}
	t, search := admin.Table{Columns: spoolEntryColumns}, c.Search()
	err = n.eachEntry(ctx, q, func(e spool.Entry) bool {
		if m := e.Message; search.Matches(m.Topic, m.Publisher.ClientID, e.Reason) {
			t.Rows = append(t.Rows, n.entryRow(e, strings.ToValidUTF8(string(m.Payload[:min(len(m.Payload), shownPayload)]), "\uFFFD")))
		}
		return len(t.Rows) < limit
	})
	if more := n.spoolStats(q).Entries - int64(len(t.Rows)); more > 0 && search == "" {
		t.Note = fmt.Sprintf("%d more messages are not shown", more)
	} else if more > 0 && len(t.Rows) == limit {
		t.Note = "more messages may match"
	}
	return t, err
}

func showSpoolEntry(ctx context.Context, c *admin.Call, n *Node, q spool.Queue) (admin.Result, error) {
	id, err := spool.ParseID(c.Arg("id"))
	if err != nil {
		return nil, fmt.Errorf("%w: id=: %w", admin.ErrUsage, err)
	}
	t := admin.Table{Columns: spoolFullColumns}
	err = n.eachEntry(ctx, q, func(e spool.Entry) bool {
		if e.ID != id {
			return true
		}
		shown := e.Message.Payload[:min(len(e.Message.Payload), fullPayload)]
		payload, encoding := strings.ToValidUTF8(string(shown), ""), "text" // the limit may have cut a character
		if !utf8.Valid(e.Message.Payload) || bytes.ContainsRune(shown, 0) {
			payload, encoding = base64.StdEncoding.EncodeToString(shown), "base64"
		}
		t.Rows = append(t.Rows, append(n.entryRow(e, payload), encoding, propertyLines(e.Message.Properties)))
		return false
	})
	return t, err
}

func (n *Node) eachEntry(ctx context.Context, q spool.Queue, f func(spool.Entry) bool) error {
	for _, e := range n.leaving(q) {
		if !f(e) {
			return nil
		}
	}
	switch s := q.(type) {
	case *spool.Schedule:
		return s.Each("", f)
	case *spool.Spool:
		return s.Each(ctx, f)
	}
	return nil
}

// entryRow returns the values of spoolEntryColumns.
func (n *Node) entryRow(e spool.Entry, payload string) []any {
	m := e.Message
	return []any{n.name, e.ID.String(), e.Time().Truncate(time.Millisecond), m.Publisher.ClientID, m.Mountpoint, m.Topic, int(m.QoS),
		len(m.Payload), payload, strings.ToValidUTF8(e.Reason, "\uFFFD")}
}

// propertyLines returns NAME=VALUE for each of the encoded properties of a message.
func propertyLines(encoded []byte) (lines admin.Lines) {
	p, err := packet.DecodeProperties(encoded)
	if err != nil {
		return nil
	}
	for _, x := range [][2]string{{"content_type", p.ContentType}, {"response_topic", p.ResponseTopic},
		{"correlation_data", hex.EncodeToString(p.CorrelationData)}} {
		if x[1] != "" {
			lines = append(lines, x[0]+"="+x[1])
		}
	}
	for _, u := range p.UserProperties {
		lines = append(lines, u.Key+"="+u.Value)
	}
	return lines
}
