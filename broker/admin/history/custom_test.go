package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// TestSeries: a metric with many series leaves room for the history of a later one.
func TestSeries(t *testing.T) {
	many := metric.CustomMetric{Spec: &metric.Spec{Name: "many", Kind: metric.KindGauge, Labels: []string{"id"}}}
	for i := range 2 * maxCustomSeries {
		many.Series = append(many.Series, metric.Series{Labels: []string{fmt.Sprint(i)}, Value: -float64(i)})
	}
	took := metric.CustomMetric{Spec: &metric.Spec{Name: "took", Kind: metric.KindHistogram}, Series: []metric.Series{{Value: 6, Buckets: []int64{1, 4}}}}
	now := time.Now()
	h := &History{samples: []sample{{at: now, custom: readCustom(&metric.Snapshot{Custom: []metric.CustomMetric{many, took}})}}}
	if n := len(h.samples[0].custom); n != maxCustomSeries {
		t.Errorf("%d series are kept", n)
	}
	command := h.SeriesCommand(func() time.Time { return now.Add(time.Second) })
	for want, args := range map[string]map[string]string{
		"[1  1.5 4]":        {"name": "took"},
		"[1 id=7 -7 <nil>]": {"name": "many", "labels": "id=7"},
	} {
		got, err := command.Run(t.Context(), &admin.Call{Args: args})
		if err != nil {
			t.Fatal(err)
		}
		if rows := got.(admin.Table).Rows; len(rows) != 1 || fmt.Sprint(rows[0][1:]) != want {
			t.Errorf("%v: got %v, want %s", args, rows, want)
		}
	}
}
