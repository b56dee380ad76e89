package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

// TestNodes: a command that runs on another node gives the answer that it gives there,
// however long it is; a node that cannot answer says why.
func TestNodes(t *testing.T) {
	x := clustertest.Start(t, 3)
	table := admin.Table{Columns: []string{"a", "b"}, Note: "a note", Failed: true}
	for i := range 20_000 {
		table.Rows = append(table.Rows, []any{i, fmt.Sprint("row ", i)}, []any{true, time.Unix(int64(i), 5).UTC()}, []any{nil, 1.5}, []any{uint64(i), -i})
	}
	answers := map[string]admin.Result{"a table": table, "some text": admin.Text("yes\nno"), "an alert": admin.Alert{"one", "two"}}
	answers["an ordered table"] = admin.Table{Columns: []string{"a"}, Rows: [][]any{{"x"}, {"y"}}, Order: &admin.Order{Keys: [][]any{{2, nil}, {1, "z"}}, Down: []bool{true, false}, Offset: 3, Limit: 7, Total: 99}}
	answers["groups"] = admin.Table{Columns: []string{"a"}, Rows: [][]any{{"x"}}, Order: &admin.Order{Keys: [][]any{{2}}, Down: []bool{true}, Sums: []int{1}}}
	answers["no sums"] = admin.Table{Columns: []string{"a"}, Rows: [][]any{{"x"}}, Order: &admin.Order{Keys: [][]any{{}}, Sums: []int{}, Same: true}}
	x.Node(2).Cluster.Serve(func(_ context.Context, words []string) (admin.Result, error) {
		if r := answers[strings.Join(words, " ")]; r != nil {
			return r, nil
		}
		return nil, errors.New("no such command")
	})
	nodes := x.Node(1).Cluster.Nodes()
	if got := nodes.Others(); len(got) != 2 || got[0] != x.Node(2).Name || got[1] != x.Node(3).Name {
		t.Errorf("others: %v", got)
	}
	answers["nothing"] = nil
	for words, want := range answers {
		got, err := nodes.Run(t.Context(), x.Node(2).Name, strings.Fields(words))
		if want == nil {
			want = admin.Alert{"no such command"}
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %.100v, %v", words, got, err)
		}
	}
	if got, err := nodes.Run(t.Context(), x.Node(3).Name, []string{"a"}); err != nil || !strings.Contains(fmt.Sprint(got), `unknown command "a"`) {
		t.Errorf("a node with the commands of its broker: %v, %v", got, err)
	}
	x.Node(3).Stop()
	if _, err := nodes.Run(t.Context(), x.Node(3).Name, []string{"a"}); err == nil {
		t.Error("a node that does not run has answered")
	}
}
