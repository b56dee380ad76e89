package router

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/retain"
)

// retainColumns are the columns of retain show.
var retainColumns = []string{"payload", "topic", "mountpoint"}

// retainQuery has the arguments of retain show.
type retainQuery struct {
	limit      int            // rows, 0 = all
	filter     string         // of topics, unless there is names
	names      *admin.Pattern // of topics, nil for none
	mountpoint textFilter
	payload    *textFilter // nil for any
	columns    []string
	from       retain.Cursor // zero = the beginning
	fromMount  string        // its mountpoint
}

// textFilter selects texts. The zero value matches all.
type textFilter struct {
	only    bool // text is the only one
	text    string
	pattern *admin.Pattern // nil for none
}

func (w *textFilter) matches(ctx context.Context, text string) bool {
	return (!w.only || text == w.text) && (w.pattern == nil || w.pattern.Matches(ctx, text))
}

// parseRetainQuery reads the flags of retain show.
func parseRetainQuery(c *admin.Call) (q retainQuery, err error) {
	if q.limit, err = c.Int("limit", 100, 0); err != nil {
		return q, err
	}
	q.filter = "#"
	if after, given := c.Flag("after"); given {
		q.fromMount, _ = c.Flag("after_mountpoint")
		q.from = retain.After(q.fromMount, after)
	}
	for _, o := range c.Options {
		if !o.Set && slices.Contains(retainColumns, o.Name) && !slices.Contains(q.columns, o.Name) {
			q.columns = append(q.columns, o.Name)
		}
		expr, isRegexp := strings.CutPrefix(o.Value, "~")
		var re *admin.Pattern
		if isRegexp && o.Name != "after" {
			if re, err = admin.CompilePattern(expr); err != nil {
				return q, fmt.Errorf("%w: --%s=%s: %v", admin.ErrUsage, o.Name, o.Value, err)
			}
		}
		switch {
		case o.Name == "topic" && isRegexp:
			q.names = re
		case o.Name == "topic" && o.Value != "":
			if err := topic.ValidateFilter(o.Value, 0); err != nil {
				return q, fmt.Errorf("%w: %w", admin.ErrUsage, err)
			}
			q.filter = o.Value
		case o.Name == "payload" && o.Set:
			q.payload = &textFilter{!isRegexp, o.Value, re}
		case o.Name == "mountpoint":
			q.mountpoint = textFilter{o.Set && !isRegexp, o.Value, re}
		}
	}
	if q.columns == nil {
		q.columns = []string{"payload", "topic"}
	}
	return q, nil
}

func (rc retainedCommands) showRetained(ctx context.Context, c *admin.Call) (admin.Result, error) {
	q, err := parseRetainQuery(c)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: q.columns}
	var last *mqtt.Message
	rc.eachRetained(ctx, time.Now(), &q, func(m *mqtt.Message) bool {
		if q.limit > 0 && len(t.Rows) == q.limit {
			at := ""
			if last.Mountpoint != "" {
				at = " --after_mountpoint=" + last.Mountpoint
			}
			t.Note = "more rows follow; --limit=0 shows all, --after=" + last.Topic + at + " shows the next page"
			return false
		}
		last = m
		var cells []any
		for _, column := range q.columns {
			cells = append(cells, map[string]string{"topic": m.Topic, "payload": string(m.Payload), "mountpoint": m.Mountpoint}[column])
		}
		err = t.Append(ctx, cells)
		return err == nil
	})
	return t, cmp.Or(err, ctx.Err())
}

// eachRetained calls f for the messages that q selects, by mountpoint and topic, until f returns
// false.
func (rc retainedCommands) eachRetained(ctx context.Context, now time.Time, q *retainQuery, f func(*mqtt.Message) bool) {
	more := func(m *mqtt.Message) bool {
		return q.payload != nil && !q.payload.matches(ctx, string(m.Payload)) || f(m)
	}
	if q.names != nil {
		from, only := q.from, q.mountpoint.only
		switch { // the duration of a tenant's scan must not depend on a position among the topics of others
		case only && q.fromMount > q.mountpoint.text:
			return
		case only && q.fromMount < q.mountpoint.text:
			from = retain.At(q.mountpoint.text, "", 0)
		}
		rc.router.retained.From(from, func(m *mqtt.Message) bool {
			if only && m.Mountpoint != q.mountpoint.text {
				return false
			}
			return m.Expired(now) || !q.mountpoint.matches(ctx, m.Mountpoint) || !q.names.Matches(ctx, m.Topic) || more(m)
		})
		return
	}
	var page []*mqtt.Message
	for _, mountpoint := range rc.router.retained.Mountpoints() {
		if !q.mountpoint.matches(ctx, mountpoint) || mountpoint < q.fromMount {
			continue
		}
		var cursor retain.Cursor
		if mountpoint == q.fromMount {
			cursor = q.from
		}
		for rest := true; rest; {
			page, cursor, rest = rc.router.retained.Page(now, mountpoint, q.filter, cursor, 256, page[:0])
			for _, m := range page {
				if !more(m) {
					return
				}
			}
		}
	}
}
