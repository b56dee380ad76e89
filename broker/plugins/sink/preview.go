package sink

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/conf"
)

var (
	testColumns = []string{"result", "detail"}
	testArgs    = []admin.Arg{{Name: "name", Doc: "name of the sink", Required: true},
		{Name: "topic", Doc: "topic name of the message"},
		{Name: "payload", Doc: "its payload", Secret: true},
		{Name: "payload-base64", Doc: "its payload, if that is binary", Secret: true}}
	// triable are the settings that sink test may replace. None of them decides where the credentials are sent.
	triable = []string{"field", "tag", "header", "rows", "pattern", "decode", "hook", "time", "key", "measurement", "metric"}
)

// maxShown is the number of rows that sink test prints.
const maxShown = 1000

func (p *plugin) testCommand(host *broker.Host) admin.Command {
	return admin.Command{Path: "sink test", Args: testArgs, FreeArgs: true, Columns: testColumns, Scope: admin.ScopeSelected, PerNode: true, Secret: true, Changes: true,
		Doc: "Show the rows that a sink would write for a message, or why it would be a dead letter\n\n" +
			"Without topic=, it takes the last message that the sink has got on this node, or else a retained\n" +
			"one. Further arguments such as field.celsius=payload.temp replace settings for this test only.\n" +
			"Nothing is stored, but on_sink runs, and an SQL sink inserts the rows and rolls them back.\n" +
			"The exit status is 1 for a dead letter, or if the target cannot be checked.",
		Run: func(ctx context.Context, call *admin.Call) (admin.Result, error) {
			running := p.find(call.Arg("name"))
			if running == nil {
				return nil, fmt.Errorf("%w: no sink %q; sink show lists them", admin.ErrNotFound, call.Arg("name"))
			}
			s, err := p.variant(host, running.config, call)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
			}
			e, err := running.sample(host.Node(ctx), call)
			if err != nil {
				return nil, err
			}
			ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
			defer cancel()
			return s.preview(ctx, e), nil
		}}
}

// variant returns a sink that does not run, with the settings in the free arguments of a call.
func (p *plugin) variant(host *broker.Host, c *target.Config, call *admin.Call) (*sink, error) {
	var set []string
	for _, key := range slices.Sorted(maps.Keys(call.Args)) {
		if first, _, _ := strings.Cut(key, "."); slices.Contains(triable, first) {
			set = append(set, c.Key(key)+"="+call.Args[key])
		} else if !slices.ContainsFunc(testArgs, func(a admin.Arg) bool { return a.Name == key }) {
			return nil, fmt.Errorf("%s cannot be tried; these settings can: %s", key, strings.Join(triable, ", "))
		}
	}
	if len(set) > 0 {
		next, _, err := host.ActiveConfig().Set(set...)
		if err != nil {
			return nil, err
		}
		changed := conf.Section[Config](next).Sinks[c.Name]
		changed.Name, c = c.Name, &changed
	}
	return p.newSink(c)
}

// sample returns the message that a call of sink test means.
func (s *sink) sample(n *broker.Node, call *admin.Call) (*spool.Entry, error) {
	c := s.config
	binary, err := base64.StdEncoding.DecodeString(call.Arg("payload-base64"))
	m := &mqtt.Message{Mountpoint: c.Mountpoint, Topic: call.Arg("topic"), Payload: append(binary, call.Arg("payload")...), QoS: mqtt.AtLeastOnce,
		Publisher: mqtt.SessionKey{Mountpoint: c.Mountpoint, ClientID: "sink-test"}}
	switch {
	case err != nil || len(binary) > 0 && call.Arg("payload") != "":
		return nil, fmt.Errorf("%w: give either payload=, or payload-base64= with valid base64", admin.ErrUsage)
	case m.Topic == "" && len(m.Payload) == 0:
		return s.lastMessage(n)
	case topic.ValidateName(m.Topic, 0) != nil || !topic.Filters(c.Topics).Match(m.Topic):
		return nil, fmt.Errorf("%w: topic= must be a topic name that matches %s", admin.ErrUsage, strings.Join(c.Topics, " or "))
	}
	return s.asEntry(m), nil
}

// asEntry returns the entry that a message would get if it arrived now.
func (s *sink) asEntry(m *mqtt.Message) *spool.Entry {
	note, hold := s.noteBirth(m)
	if hold != nil {
		hold.Close()
	}
	return &spool.Entry{ID: spool.ID{Time: uint64(time.Now().UnixNano())}, Message: m, Note: note}
}

// lastMessage returns the newest message that was written, waits, or is a dead letter; or else a retained one.
func (s *sink) lastMessage(n *broker.Node) (*spool.Entry, error) {
	last := s.latest.Load()
	if backlog := n.Spool(s.spoolName()); backlog != nil {
		for _, from := range []*spool.Spool{backlog, backlog.DeadLetters()} {
			_, newest := from.Span()
			page, err := from.Read(max(newest, 1)-1, 1, 1)
			if err != nil {
				return nil, err
			}
			if len(page) > 0 && (last == nil || page[0].ID.Time > last.ID.Time) {
				last = &page[0]
			}
		}
	}
	if last != nil {
		return last, nil
	}
	for _, filter := range s.config.Topics {
		for m := range n.Retained(s.config.Mountpoint, filter) {
			return s.asEntry(m), nil
		}
	}
	return nil, fmt.Errorf("%w: the sink has not got a message on %s; give topic= and payload=", admin.ErrNotFound, n.Name())
}

// preview takes an entry along the way of a batch, up to the write.
func (s *sink) preview(ctx context.Context, e *spool.Entry) admin.Table {
	t := admin.Table{Columns: testColumns, Note: fmt.Sprintf("message: %q %.200q", e.Message.Topic, e.Message.Payload)}
	add := func(result, detail string, failed bool) admin.Table {
		t.Rows, t.Failed = append(t.Rows, []any{result, strings.ToValidUTF8(detail, "\uFFFD")}), failed
		return t
	}
	x := item{entry: e}
	s.prepare(ctx, &x, s.maxExpanded())
	switch {
	case ctx.Err() != nil && (x.reason != "" || x.certain && x.failure != nil):
		return add("timeout", "the other sinks of the tenant are busy with large messages; try again", true)
	case x.reason != "":
		return add("dead letter", x.reason, true)
	case x.failure != nil && !x.certain:
		return add("hook failed", describe(s.config, x.failure), true)
	case x.failure != nil:
		return add("dead letter", describe(s.config, x.failure), true)
	case x.skipped:
		return add("skipped", "on_sink has returned false, or the list of rows is empty", false)
	}
	to, _ := s.driver.New(s.config) // driverFor has checked the settings
	defer to.Close()
	var lines []string
	var err error
	if previewer, ok := to.(target.Previewer); ok {
		lines, err = previewer.Preview(ctx, x.rows)
	}
	if len(lines) == 0 && x.rows[0].Invalid == nil { // without the target only the declared fields are known
		fields := s.config.AllFields()
		lines = target.Preview(x.rows, func(b []byte, r *target.Record) ([]byte, error) { return target.AppendObject(b, r, fields) })
	}
	if x.rows[0].Invalid != nil || isRejection(err) {
		return add("dead letter", describe(s.config, cmp.Or(x.rows[0].Invalid, err)), true)
	}
	for _, line := range lines[:min(len(lines), maxShown)] {
		add("row", strings.TrimSuffix(line, "\n"), false)
	}
	if len(lines) > maxShown {
		t.Note += fmt.Sprintf("; %d more rows are not shown", len(lines)-maxShown)
	}
	if err != nil {
		add("not checked", describe(s.config, err), true)
	}
	return t
}
