package history

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// TestHistory: there are as many samples of each age as a chart needs, and no more.
func TestHistory(t *testing.T) {
	m := metric.NewBroker()
	h := New(metric.NewCatalogue(m, &metric.Gauges{}))
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	rounds := int64(longtest.Pick(13*time.Hour, 24*time.Hour) / Interval)
	for range rounds {
		now = now.Add(Interval + time.Millisecond)
		m.BytesSent.Inc(1000)
		m.StoreCommit.Observe(50 * time.Microsecond)
		h.take(now)
	}
	if n := len(h.samples); n < 240 || n > 300 {
		t.Errorf("%d samples", n)
	}
	for i, s := range h.samples[1:] {
		most := Interval
		switch age := now.Sub(h.samples[i].at); {
		case age > time.Hour:
			most = 6 * time.Minute
		case age > 5*time.Minute:
			most = 30 * time.Second
		}
		if gap := s.at.Sub(h.samples[i].at); gap > most+Interval+time.Second || gap < Interval {
			t.Errorf("%s before the end there is a gap of %s", now.Sub(s.at), gap)
		}
	}
	if span := now.Sub(h.samples[0].at); span < 11*time.Hour || span > 13*time.Hour {
		t.Errorf("the first is %s old", span)
	}

	reg := admin.NewRegistry()
	if err := reg.Add(h.Command(func() time.Time { return now.Add(3 * time.Second) })); err != nil {
		t.Fatal(err)
	}
	ask := func(words ...string) (admin.Table, error) {
		c, err := reg.Parse(append([]string{"metrics", "history"}, words...))
		if err != nil {
			t.Fatal(err)
		}
		res, err := reg.Execute(t.Context(), c)
		x, _ := res.(admin.Table)
		return x, err
	}
	x, err := ask("bytes_sent", "store_commit_microseconds_count")
	if err != nil || len(x.Columns) != 4 || x.Columns[3] != "store_commit_microseconds_count" {
		t.Fatal(err, x.Columns)
	}
	last := x.Rows[len(x.Rows)-1]
	if last[1] != 3.0 || last[2] != 1000*rounds || last[3] != rounds {
		t.Errorf("the last row is %v", last)
	}
	if x, err := ask(); err != nil || len(x.Columns) != 2+len(columns()) {
		t.Error(err, x.Columns)
	}
	if _, err := ask("bytes_snet"); err == nil {
		t.Error("an unknown name is accepted")
	}
}

// TestHistory_CoversTheDashboard: each metric of the overview's charts has a history, and the page keeps polling it.
func TestHistory_CoversTheDashboard(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile("../../plugins/dashboard/assets/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	charted, polled := regexp.MustCompile(`\bs\.\w+\(("(\w+)")\)`).FindAllStringSubmatch(read("overview.js"), -1), read("samples.js")
	if len(charted) == 0 {
		t.Fatal("no metrics found in overview.js")
	}
	for _, match := range charted {
		quoted, name := match[1], match[2]
		if !slices.Contains(plain, name) && !slices.Contains(timed, name) {
			t.Errorf("%s has no history", name)
		}
		if !strings.Contains(polled, quoted) {
			t.Errorf("samples.js does not poll %s", name)
		}
	}
}
