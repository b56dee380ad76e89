package query

import (
	"context"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// Command returns the command "query" for some sources.
func Command(sources []Source) admin.Command {
	doc := "Query sessions, queues, subscriptions and messages\n\n" + Grammar + "\n\nSources, and the fields that * selects:"
	for _, s := range sources {
		doc += "\n  " + s.Name + ": " + strings.Join(s.All, " ")
	}
	return admin.Command{
		Path: "query", Words: "QUESTION", Verbatim: true, Scope: admin.ScopeAll, Doc: doc,
		Flags:   []admin.Flag{{Name: "mountpoint", Kind: admin.FlagValue, Doc: "only rows of this mountpoint"}},
		Confine: admin.ConfineFlag("mountpoint"),
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			q, err := Parse(strings.Join(c.Words, " "), sources)
			if err != nil {
				return nil, err
			}
			if mountpoint, given := c.Flag("mountpoint"); given {
				if err := q.restrict("mountpoint", mountpoint); err != nil {
					return nil, err
				}
			}
			return q.Run(ctx)
		},
	}
}

// restrict limits a query to the rows in which a field has a value, whatever its conditions are.
func (q *Query) restrict(name, text string) error {
	field, err := q.source.field(name)
	if err != nil {
		return err
	}
	v, err := q.source.Fields[field].value(text)
	if err != nil {
		return err
	}
	parts := []*condition{{op: opIn, field: field, values: []Value{v}}}
	if q.where != nil {
		parts = append(parts, q.where)
	}
	q.where = and(parts)
	return nil
}
