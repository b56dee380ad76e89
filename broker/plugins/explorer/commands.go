package explorer

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

var (
	treeColumns = []string{"topic", "children", "retained", "retained_capped", "rate", "byte_rate", "estimated", "messages", "last_seen",
		"payload", "encoding", "bytes"}
	valuesColumns  = append(slices.Clone(treeColumns), "live")
	showColumns    = []string{"topic", "rate", "byte_rate", "messages", "last_seen", "payload", "encoding", "bytes", "qos", "publisher", "content_type", "expires"}
	messageColumns = []string{"node", "number", "time_ms", "payload", "encoding", "bytes"}
)

const (
	defaultRows    = 100
	maxRows        = 1000
	previewPayload = 120      // bytes in a row of the tree
	shownPayload   = 64 << 10 // bytes of topic show
)

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	mountpoint := admin.Flag{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "mountpoint (default: the default mountpoint)"}
	confine := admin.ConfineFlag("mountpoint")
	name := []admin.Arg{{Name: "topic", Doc: "topic name", Required: true}}
	prefix := []admin.Arg{{Name: "prefix", Doc: "a/b/ lists the level below a/b, and a/b/c its names that begin with c (default: the first level)"}}
	paging := []admin.Flag{mountpoint,
		{Name: "after", Kind: admin.FlagValue, Doc: "only topics after this one, for the next page"},
		{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default 100, at most 1000)"}}
	x := commands{p, host}
	return host.AfterLoad([]admin.Command{
		{
			Path: "topic tree", Args: prefix, Flags: paging, Columns: treeColumns, Confine: confine,
			Doc: "Show one level of the topic tree with retained messages and message rates\n\n" +
				"Counts and rates include the topics below a row. Counting stops at 1000 retained messages.\n" +
				"The command makes all nodes sample their traffic for the next 15 seconds, so rates appear\n" +
				"when it is repeated. They are per second, averaged over up to 10 seconds. messages counts\n" +
				"since sampling began. payload is the beginning of the retained message.",
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return x.tree(ctx, c, false) },
		},
		{
			Path: "topic values", Args: prefix, Flags: paging, Columns: valuesColumns, Confine: confine, Secret: true,
			Doc: "Show one level of the topic tree with the latest payloads\n\n" +
				"It is like topic tree, but where live is true, payload is that of the last sampled message.",
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) { return x.tree(ctx, c, true) },
		},
		{
			Path: "topic show", Args: name, Flags: []admin.Flag{mountpoint}, Columns: showColumns, Confine: confine, Run: x.show,
			Doc: "Show the retained message and the message rate of one topic\n\n" +
				"The command makes all nodes count each message of the topic for the next 15 seconds, so\n" +
				"the rate appears when it is repeated. It shows up to 64 KiB of the payload.",
		},
		{
			Path: "topic messages", Args: name, Columns: messageColumns, Confine: confine, Secret: true, Run: x.messages,
			Flags: []admin.Flag{mountpoint, {Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default and at most 50)"}},
			Doc: "Show the latest messages of one topic\n\n" +
				"The command makes all nodes keep messages of the topic for the next 15 seconds, so they\n" +
				"appear when it is repeated. A node keeps up to 10 messages per second, always the last one,\n" +
				"and 16 KiB of each. number counts all messages on the node; 0 is an earlier sample.",
		},
		{
			Path: "topic report", Internal: true, Doc: "Report the topics and the traffic of this node to another node",
			Args: []admin.Arg{{Name: "request", Doc: "the request as JSON", Required: true}}, Run: x.answer,
		},
	})
}

type commands struct {
	plugin *plugin
	host   *broker.Host
}

func (cmds commands) answer(ctx context.Context, c *admin.Call) (admin.Result, error) {
	var q request
	if err := json.Unmarshal([]byte(c.Arg("request")), &q); err != nil || q.Limit < 0 || q.Limit > maxRows || q.Bytes < 0 {
		return nil, fmt.Errorf("%w: the request is invalid", admin.ErrUsage)
	}
	r := cmds.plugin.report(ctx, cmds.host, &q)
	if q.Mountpoint != "" {
		hold := cmds.host.RequestMemory().Hold(ledger.Mountpoint(q.Mountpoint))
		defer hold.Close()
		if err := admin.Reserve(admin.WithMemory(ctx, hold), r.transferBytes()); err != nil {
			return nil, err
		}
	}
	encoded, err := json.Marshal(r)
	return admin.Text(encoded), err
}

// limitOf returns the value of --limit.
func limitOf(c *admin.Call, def, most int) (int, error) {
	n, err := c.Int("limit", def, 1)
	if n > most {
		return 0, fmt.Errorf("%w: --limit=%d is above the maximum of %d", admin.ErrUsage, n, most)
	}
	return n, err
}

func (cmds commands) tree(ctx context.Context, c *admin.Call, live bool) (_ admin.Result, err error) {
	q := request{Prefix: c.Arg("prefix"), Bytes: previewPayload, Payloads: live}
	q.Mountpoint, _ = c.Flag("mountpoint")
	if after, given := c.Flag("after"); given {
		q.After = &after
	}
	if q.Prefix != "" && topic.ValidateName(q.Prefix, 0) != nil {
		return nil, fmt.Errorf("%w: prefix=%s is not the beginning of a topic name; leave out wildcards, as in prefix=a/b/", admin.ErrUsage, q.Prefix)
	}
	if level := q.Prefix[:strings.LastIndexByte(q.Prefix, '/')+1]; q.After != nil {
		if name, ok := strings.CutPrefix(*q.After, level); !ok || strings.Contains(name, "/") {
			return nil, fmt.Errorf("%w: --after=%s is not a topic of this level; use the topic of the last row", admin.ErrUsage, *q.After)
		}
	}
	if q.Limit, err = limitOf(c, defaultRows, maxRows); err != nil {
		return nil, err
	}
	r, err := cmds.plugin.gather(ctx, cmds.host, c, &q)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: c.Command.Columns, Note: strings.Join(treeNotes(r, q.Limit), "\n")}
	for _, b := range r.Rows[:min(len(r.Rows), q.Limit)] {
		// A sample need not be the last message, which the retained one usually is.
		shown, isLive := b.Last, b.Last != nil && (r.Stride == 0 || b.Message == nil)
		if !isLive && b.Message != nil {
			shown = &b.Message.Value
		}
		cells := slices.Concat([]any{b.Topic, b.Children, b.Retained, b.Capped}, b.Rate.cells(),
			[]any{r.Stride > 0, b.Messages, moment(b.Seen)}, shown.cells(), []any{isLive})
		if err := t.Append(ctx, cells[:len(t.Columns)]); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// treeNotes returns what the rows of a level do not show.
func treeNotes(r *report, limit int) (notes []string) {
	if len(r.Rows) > limit {
		notes = append(notes, "more rows follow; --after="+r.Rows[limit-1].Topic+" shows the next page")
	}
	if r.Stride > 0 {
		notes = append(notes, fmt.Sprintf("Traffic is high, so only about 1 in %d messages is sampled. "+
			"Rates are estimates, and quiet topics may be missed.", r.Stride))
	}
	if r.Incomplete {
		notes = append(notes, "Some active topics without a retained message are not listed, because of their number or length. "+
			"The rates of the levels above include them.")
	}
	return append(notes, r.Notes...)
}

// topic returns the report about the topic of a call.
func (cmds commands) topic(ctx context.Context, c *admin.Call, q request) (*report, error) {
	q.Topic = c.Arg("topic")
	q.Mountpoint, _ = c.Flag("mountpoint")
	if err := topic.ValidateName(q.Topic, 0); err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	return cmds.plugin.gather(ctx, cmds.host, c, &q)
}

func (cmds commands) show(ctx context.Context, c *admin.Call) (admin.Result, error) {
	r, err := cmds.topic(ctx, c, request{Bytes: shownPayload})
	if err != nil {
		return nil, err
	}
	b := r.Rows[0]
	cells := slices.Concat([]any{b.Topic}, b.Rate.cells(), []any{b.Messages, moment(b.Seen)})
	if m := b.Message; m != nil {
		cells = slices.Concat(cells, m.Value.cells(), []any{int(m.QoS), m.Publisher, m.ContentType, moment(m.Expires)})
	}
	cells = append(cells, make([]any, len(showColumns)-len(cells))...)
	return admin.Table{Columns: showColumns, Rows: [][]any{cells}, Note: strings.Join(r.Notes, "\n")}, nil
}

func (cmds commands) messages(ctx context.Context, c *admin.Call) (admin.Result, error) {
	limit, err := limitOf(c, maxRecent, maxRecent)
	if err != nil {
		return nil, err
	}
	if err := admin.Reserve(ctx, int64(limit*len(c.Nodes()))*recentPayload); err != nil {
		return nil, err
	}
	r, err := cmds.topic(ctx, c, request{Limit: limit})
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: messageColumns, Note: strings.Join(r.Notes, "\n")}
	for _, v := range r.Recent {
		t.Rows = append(t.Rows, append([]any{v.Node, v.Number, v.At.UnixMilli()}, v.cells()...))
	}
	return t, nil
}

// cells returns the columns rate and byte_rate.
func (r *rate) cells() []any {
	if r == nil {
		return []any{nil, nil}
	}
	return []any{math.Round(r.Messages*100) / 100, int64(math.Round(r.Bytes))}
}

// cells returns the columns payload, encoding and bytes.
func (v *value) cells() []any {
	if v == nil {
		return []any{nil, nil, nil}
	}
	text := v.Data
	for cut := 1; cut < utf8.UTFMax && len(text) > 0 && len(v.Data) < v.Size && !utf8.Valid(text); cut++ {
		text = text[:len(text)-1] // the limit has split a character
	}
	if utf8.Valid(text) && !bytes.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }) {
		return []any{string(text), "text", v.Size}
	}
	return []any{hex.EncodeToString(v.Data), "hex", v.Size}
}

func moment(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t
}
