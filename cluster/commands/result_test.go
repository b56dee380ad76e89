package commands

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
)

// FuzzResult: an answer that parseResult accepts is the same after it is passed on.
func FuzzResult(f *testing.F) {
	for _, want := range []admin.Result{admin.Text("a"), admin.Alert{"a", "b"}, admin.Table{
		Columns: []string{"a", "b", "c"}, Note: "n", Failed: true,
		Rows:  [][]any{{nil, true, -1}, {uint64(2), 0.5, time.Unix(1e9, 0).UTC()}},
		Order: &admin.Order{Down: []bool{true}, Keys: [][]any{{"x"}, {"y"}}, Offset: 1, Limit: 2, Total: 3, Sums: []int{2}},
	}} {
		p := appendResult(nil, want)
		if got, err := parseResult(p); err != nil || !reflect.DeepEqual(got, want) {
			f.Errorf("got %+v, %v, want %+v", got, err, want)
		}
		f.Add(p)
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if r, err := parseResult(p); err == nil {
			want := appendResult(nil, r)
			if r, err = parseResult(want); err != nil || !bytes.Equal(appendResult(nil, r), want) {
				t.Fatalf("%x became %+v, %v", want, r, err)
			}
		}
	})
}
