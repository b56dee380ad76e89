package shipped

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/prometheus"
)

// baseUnits are the units in names of the catalogue for which Prometheus recommends another.
var baseUnits = map[string]string{
	"microseconds": "seconds", "milliseconds": "seconds", "minutes": "seconds", "hours": "seconds", "days": "seconds", "weeks": "seconds",
	"kilobytes": "bytes", "megabytes": "bytes", "gigabytes": "bytes", "bits": "bytes",
}

// remarks returns the expected output of promtool check metrics, sorted. It is about names
// that are VerneMQ's, and units that are those of the other exporters.
//
// Spec: Prometheus, client_golang's promlint.
func (c *catalogue) remarks() string {
	var list []string
	for i := range c.entries {
		e := &c.entries[i]
		name := prometheus.Name(e.Name, e.Kind)
		say := func(format string, args ...any) {
			list = append(list, namespace+name+" "+fmt.Sprintf(format, args...))
		}
		words := strings.Split(name, "_")
		if at := slices.IndexFunc(words, func(w string) bool { return baseUnits[w] != "" }); at >= 0 {
			say("use base unit %q instead of %q", baseUnits[words[at]], words[at])
		}
		if slices.Contains(words, "ms") {
			say("metric names should not contain abbreviated units")
		}
		counter, total := e.Kind == metric.KindCounter, strings.HasSuffix(name, "_total")
		switch {
		case counter && !total:
			say(`counter metrics should have "_total" suffix`)
		case !counter && total:
			say(`non-counter metrics should not have "_total" suffix`)
		}
		for _, end := range []string{"_bucket", "_count", "_sum"} {
			if e.Kind != metric.KindHistogram && strings.HasSuffix(name, end) {
				say("non-histogram and non-summary metrics should not have %q suffix", end)
			}
		}
	}
	slices.Sort(list)
	return strings.Join(list, "\n") + "\n"
}
