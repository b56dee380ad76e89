package query

import (
	"context"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
)

// foreignRow belongs to another tenant.
type foreignRow struct{ t *testing.T }

func (foreignRow) Exists() bool { return true }

func (r foreignRow) Value(field int) Value {
	if field != 0 {
		r.t.Error("a filter reads the row of another mountpoint, so its duration reveals the content")
	}
	return String("beta")
}

func TestConfined_FiltersSeeOnlyOwnRows(t *testing.T) {
	s := Source{Fields: []Field{{Name: "mountpoint", Kind: Text}, {Name: "payload", Kind: Text}},
		Scan: func(_ context.Context, _ *Plan, f func(Row) bool) error { f(foreignRow{t}); return nil }}
	c := &admin.Call{Command: &admin.Command{Flags: s.Flags(), Confine: admin.ConfineFlag("mountpoint")},
		Options: []admin.Option{{Name: "payload", Value: "~^b", Set: true}}}
	if err := c.Confine("acme"); err != nil {
		t.Fatal(err)
	}
	q, err := s.FromFlags(c, []string{"payload"})
	if err == nil {
		_, err = q.Run(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}
