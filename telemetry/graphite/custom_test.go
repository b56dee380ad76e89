package graphite

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/telemetry/metric"
)

func TestNames_Custom(t *testing.T) {
	s := &metric.Snapshot{Custom: []metric.CustomMetric{
		{Spec: &metric.Spec{Name: "boiler_temp", Kind: metric.KindGauge, Labels: []string{"name"}}, Series: []metric.Series{
			{Labels: []string{"a.b"}, Value: -21.5}, {Labels: []string{"a_b"}, Value: 1e21}, {Labels: []string{""}, Value: 3},
			{Labels: []string{"~ 1;x=*/é%"}, Value: 0.001}}},
		{Spec: &metric.Spec{Name: "size", Kind: metric.KindHistogram, Buckets: []float64{0.5}}, Series: []metric.Series{{Value: 7.25, Buckets: []int64{1, 3}}}},
	}}
	for tags, want := range map[bool]string{false: `snapshot.number 0
custom.gauge.boiler_temp.name_a%2Eb -21.5
custom.gauge.boiler_temp.name_a_b 1e+21
custom.gauge.boiler_temp.name_ 3
custom.gauge.boiler_temp.name_%7E%201%3Bx%3D%2A%2F%C3%A9%25 0.001
custom.histogram.size.count 3
custom.histogram.size.sum 7.25
custom.histogram.size.bucket.0_5 1
custom.histogram.size.bucket.infinity 3
`, true: `snapshot.number 0
custom.gauge.boiler_temp;exported_name=a.b -21.5
custom.gauge.boiler_temp;exported_name=a_b 1e+21
custom.gauge.boiler_temp 3
custom.gauge.boiler_temp;exported_name=%7E%201%3Bx%3D%2A/%C3%A9%25 0.001
custom.histogram.size.count 3
custom.histogram.size.sum 7.25
custom.histogram.size.bucket;le=0.5 1
custom.histogram.size.bucket;le=infinity 3
`} {
		if got := strings.ReplaceAll(text(newNamer(&Target{Tags: tags}, &Deps{}).points(s)), " 1700000000", ""); got != want {
			t.Errorf("tags %v:\n%s", tags, got)
		}
	}
	if long := escape(strings.Repeat("é", 64), false); len(long) > maxValue || long == escape(strings.Repeat("é", 63)+"è", false) {
		t.Errorf("a long value is %q", long)
	}
}
