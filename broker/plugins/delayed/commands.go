package delayed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/spool"
)

var (
	showColumns   = []string{"node", "id", "due", "topic", "qos", "retain", "size", "client_id", "user", "mountpoint", "arrived"}
	deleteColumns = []string{"node", "cancelled"}
)

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	selectors := []admin.Arg{
		{Name: "id", Doc: "only the message with this ID"},
		{Name: "topic", Doc: "only messages whose final topic matches this filter; # is all"},
		{Name: "client-id", Doc: "only messages that this client has published"},
		{Name: "username", Doc: "only messages that this user has published"},
	}
	mountpoint := admin.Flag{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "only messages of this mountpoint (default: of all)"}
	return []admin.Command{
		{
			Path: "delayed show", Doc: "Show delayed messages, the next one first", Args: selectors,
			Flags:   []admin.Flag{mountpoint, {Name: "limit", Short: "l", Kind: admin.FlagValue, Doc: "messages of each node (default 100)"}},
			Columns: showColumns, Timeline: "due", Scope: admin.ScopeAllByDefault, PerNode: true, Confine: admin.ConfineFlag("mountpoint"),
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return p.show(ctx, c, host.Node(ctx)) },
		},
		{
			Path: "delayed delete", Args: selectors, Flags: []admin.Flag{mountpoint}, Changes: true,
			Doc: "Cancel delayed messages\n\n" +
				"It needs id=, topic=, client-id= or username=; a message must match all that are given.\n" +
				"A message that is counted as cancelled is not published.",
			Columns: deleteColumns, Scope: admin.ScopeAllByDefault, PerNode: true, Confine: admin.ConfineFlag("mountpoint"),
			Compare: func(t *admin.Table, _ []string) { noteIfNone(t) },
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				return p.cancel(ctx, c, host.Node(ctx))
			},
		},
	}
}

// A search may also read messages of other mountpoints. The keys of a tenant can search for searchBurst at full speed, and then for a fifth
// of the time. A slice that was interrupted counts with longestSlice.
const (
	searchSlice  = 5 * time.Millisecond
	longestSlice = 50 * time.Millisecond
	searchBurst  = 5 * time.Second
)

// searchTime returns the limiter for the searches of a mountpoint, in microseconds.
func (p *plugin) searchTime(mountpoint string) *rate.Limiter {
	l, _ := p.searches.LoadOrStore(strings.Clone(mountpoint), rate.NewLimiter(1e6/5, int(searchBurst.Microseconds())))
	return l.(*rate.Limiter)
}

// selection returns the test for the messages that a call is about. The test pauses a tenant's search.
func (p *plugin) selection(ctx context.Context, c *admin.Call) (match func(*spool.Entry) bool, err error) {
	var id spool.ID
	text, filter, client, user := c.Arg("id"), c.Arg("topic"), c.Arg("client-id"), c.Arg("username")
	if text != "" {
		id, err = spool.ParseID(text)
	}
	if err == nil && filter != "" {
		err = topic.ValidateFilter(filter, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	mountpoint, oneMountpoint := c.Flag("mountpoint")
	confined, began, seen := admin.Memory(ctx) != nil, time.Now(), uint64(0)
	return func(e *spool.Entry) bool {
		if confined && e.Number > seen && time.Since(began) > searchSlice { // Delete holds a lock when it tests a page again
			worked := int(min(time.Since(began), longestSlice).Microseconds())
			time.Sleep(p.searchTime(mountpoint).ReserveN(time.Now(), worked).Delay())
			began = time.Now()
		}
		seen = max(seen, e.Number)
		m := e.Message
		return (!oneMountpoint || m.Mountpoint == mountpoint) && // first, so that the duration reveals nothing about others
			(text == "" || e.ID == id) && (filter == "" || topic.Match(filter, m.Topic)) &&
			(client == "" || m.Publisher.ClientID == client) && (user == "" || m.Owner.Username() == user)
	}, nil
}

func (p *plugin) show(ctx context.Context, c *admin.Call, n *broker.Node) (admin.Result, error) {
	match, err := p.selection(ctx, c)
	if err != nil {
		return nil, err
	}
	limit, err := c.Int("limit", 100, 1)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: showColumns}
	var refused error
	mountpoint, _ := c.Flag("mountpoint")
	err = n.Schedule(name).Each(mountpoint, func(e spool.Entry) bool {
		switch m := e.Message; {
		case !match(&e):
		case len(t.Rows) == limit:
			t.Note = "more messages match; see --limit"
			return false
		default:
			// The texts are copied, because they may share their memory with the payload.
			refused = t.Append(ctx, []any{n.Name(), e.ID.String(), e.Due.Truncate(time.Second), strings.Clone(m.Topic), int(m.QoS), m.Retain,
				len(m.Payload), strings.Clone(m.Publisher.ClientID), m.Owner.Username(), strings.Clone(m.Mountpoint), e.Time().Truncate(time.Second)})
		}
		return refused == nil && ctx.Err() == nil
	})
	err = cmp.Or(refused, err)
	if err != nil {
		return nil, err
	}
	return t, ctx.Err()
}

func (p *plugin) cancel(ctx context.Context, c *admin.Call, n *broker.Node) (admin.Result, error) {
	if c.Arg("id")+c.Arg("topic")+c.Arg("client-id")+c.Arg("username") == "" {
		return nil, fmt.Errorf("%w: delayed delete needs id=, topic=, client-id= or username=; topic=# cancels all messages", admin.ErrUsage)
	}
	match, err := p.selection(ctx, c)
	if err != nil {
		return nil, err
	}
	mountpoint, _ := c.Flag("mountpoint")
	schedule := n.Schedule(name)
	moving := schedule.Moving(match)
	count, err := schedule.Delete(ctx, mountpoint, match)
	p.cancelled.Inc(int64(count))
	if err == nil && (moving || schedule.Moving(match)) {
		err = errors.New("delayed messages are moving to another node because of cluster leave; repeat the command when that has ended")
	}
	if err != nil {
		return nil, fmt.Errorf("stopped after %d messages: %w", count, err)
	}
	t := admin.Table{Columns: deleteColumns, Rows: [][]any{{n.Name(), count}}}
	if len(c.Others()) == 0 {
		noteIfNone(&t)
	}
	return t, nil
}

// noteIfNone makes delayed delete fail if all nodes have answered, and none had such a message.
func noteIfNone(t *admin.Table) {
	if !t.Failed && !slices.ContainsFunc(t.Rows, func(row []any) bool { return fmt.Sprint(row[len(row)-1]) != "0" }) {
		t.Failed, t.Note = true, "no delayed message matches; it may have been published already"
	}
}
