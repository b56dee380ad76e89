package trace

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
)

var (
	journalColumns = []string{"time", "client_id", "times", "event"}
	detailColumns  = []string{"time", "client_id", "user", "mountpoint", "peer", "step", "topic", "answer", "rule",
		"reason", "times", "first"}
)

// Command returns the command explain last.
func (j *Journal) Command() admin.Command {
	return admin.Command{
		Path: "explain last",
		Doc: `Show the last refusals and dropped messages, with their reasons

There is a row for each client and reason, with the number of events and the time of the last
one. The newest is at the end. Each node keeps up to 10000 rows about refusals and as many about
drops. The reasons are those of explain connect, publish and subscribe.`,
		Args: []admin.Arg{
			{Name: "client-id", Doc: "only this client identifier"},
			{Name: "topic", Doc: "only this topic name or filter; each row keeps its last 8 topics"},
			{Name: "address", Doc: "only clients with this address: 10.0.0.7 or 10.0.0.0/8"},
		},
		Flags: []admin.Flag{
			{Name: "mountpoint", Kind: admin.FlagValue, Doc: "only in this mountpoint"},
			{Name: "limit", Kind: admin.FlagValue, Doc: "number of rows per node (default 100)"},
			{Name: "details", Kind: admin.FlagBool, Doc: "show user, mountpoint, address, topic, rule and the time of the first event as well"},
		},
		Columns: journalColumns, Timeline: "time", Scope: admin.ScopeAll,
		Run: j.show,
	}
}

func (j *Journal) show(_ context.Context, c *admin.Call) (admin.Result, error) {
	n, err := c.Int("limit", 100, 1)
	if err != nil {
		return nil, err
	}
	f, err := filterOf(c)
	if err != nil {
		return nil, err
	}
	t, row := admin.Table{Columns: journalColumns}, (*group).row
	if c.Bool("details", false) {
		t.Columns, row = detailColumns, (*group).details
	}
	for _, g := range j.last(n, func(g *group) bool {
		return f.matchesClient(&hook.Client{Peer: g.Peer}, g.Key) && f.matchesTopic(g.topics...)
	}) {
		t.Rows = append(t.Rows, row(&g))
	}
	return t, nil
}

// row returns the cells for journalColumns. The event has the step, its topics, the answer and the reason.
func (g *group) row() []any {
	name, parts := g.Key.ClientID, []string{strings.TrimSpace(g.What + " " + ListTopics(g.topics))}
	if name == "" && g.Peer.IsValid() {
		name = g.Peer.Addr().String()
	}
	reason := g.Why()
	if g.What != "deliver" || reason == "" { // the reason of a drop says the same as its answer
		parts = append(parts, g.Answer)
	}
	if reason != "" {
		parts = append(parts, reason)
	}
	event := strings.Join(parts, ": ")
	if rule := g.Rule(); rule != "" {
		event += " (" + rule + ")"
	}
	return []any{g.At, name, g.n, event}
}

// ListTopics returns topics in one line: at most two, and whether there are others.
func ListTopics(topics []string) string {
	if n := len(topics); n > 2 {
		return topics[n-1] + " and others"
	}
	return strings.Join(topics, ", ")
}

// details returns the cells for detailColumns.
func (g *group) details() []any {
	peer := ""
	if g.Peer.IsValid() {
		peer = g.Peer.String()
	}
	return []any{g.At, g.Key.ClientID, g.User, g.Key.Mountpoint, peer, g.What, g.Topic, g.Answer, g.Rule(),
		g.Why(), g.n, g.first}
}

// Rule returns FILE:LINE of the rule that decided, or "".
func (r *Refusal) Rule() string { return (&hook.Verdict{File: r.File, Line: r.Line}).Where() }

// Why returns the reason with the limit that was reached.
func (r *Refusal) Why() string {
	if r.Limit == "" {
		return r.Reason
	}
	return fmt.Sprintf("%s: %s", cmp.Or(r.Reason, "the limit is reached"), r.Limit)
}
