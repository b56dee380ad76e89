package mib

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/telemetry/metric"
)

func TestTree_Custom(t *testing.T) {
	long := strings.Repeat("x", 100)
	tree, buckets := customTrees(enterprise.Append(1), []metric.CustomMetric{
		{Spec: &metric.Spec{Name: "energy", Decimals: 1}, Series: []metric.Series{{Value: 5e9 + 0.26}}},
		{Spec: &metric.Spec{Name: "size", Kind: metric.KindHistogram, Buckets: []float64{0.5}, Decimals: 3},
			Series: []metric.Series{{Value: 3, Buckets: []int64{1, 2}}}},
		{Spec: &metric.Spec{Name: "temp", Kind: metric.KindGauge, Labels: []string{"site", "device"}, Decimals: 3}, Series: []metric.Series{
			{Labels: []string{"a,b", "c"}, Value: -21.5}, {Labels: []string{"a", "b,c"}, Value: -1e300},
			{Labels: []string{long, "1"}}, {Labels: []string{long, "2"}}}},
	})
	f := func(tree *customTree, column int, name, series, more string, want any) {
		t.Helper()
		oid := tree.entry.Append(numbers(fmt.Sprintf("%d.%s.%s%s", column, metric.TextIndex(name), metric.TextIndex(series), more))...)
		if got, ok := tree.Get(oid); !ok || got.String() != fmt.Sprint(want) {
			t.Errorf("column %d of %s{%s}: got %v, want %v", column, name, series, got, want)
		}
	}
	f(tree, 4, "temp", "a%2Cb,c", "", -21500)
	f(tree, 6, "temp", "a%2Cb,c", "", "-21.5")
	f(tree, 102, "temp", "a%2Cb,c", "", "site=a,b,device=c")
	f(tree, 4, "temp", "a,b%2Cc", "", math.MinInt32)
	f(tree, 7, "energy", "", "", 50_000_000_003)
	f(tree, 4, "size", "", "", 1500)
	f(tree, 7, "size", "", "", 2)
	f(buckets, 4, "size", "", ".1", "0.5")
	f(buckets, 5, "size", "", ".2", 2)
	cells := 0
	for at := enterprise; ; cells++ {
		next, value, ok := tree.Next(at)
		if !ok {
			break
		}
		if got, _ := tree.Get(next); next.Compare(at) <= 0 || got != value || len(next) > 128 {
			t.Fatalf("%s follows %s with %v, but has %v", next, at, value, got)
		}
		at = next
	}
	if cells != 6*len(customColumns) {
		t.Errorf("a walk finds %d cells", cells)
	}
}
