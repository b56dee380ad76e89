package metric

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"
)

var epoch = time.Unix(1_700_000_000, 0)

func declare(t testing.TB, c *Custom, owner string, s Spec) *Family {
	t.Helper()
	f, err := c.Declare(owner, s)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func wantSeries(t *testing.T, c *Custom, now time.Time, want string) {
	t.Helper()
	var list []string
	for _, m := range c.Snapshot(now) {
		for _, s := range m.Series {
			list = append(list, strings.TrimSuffix(fmt.Sprintf("%s{%s}=%s%v", m.Name, s.Key(), FormatValue(s.Value), s.Buckets), "[]"))
		}
	}
	if got := strings.Join(list, " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCustom_Values(t *testing.T) {
	var c Custom
	counter := declare(t, &c, "a", Spec{Name: "c"})
	gauge := declare(t, &c, "a", Spec{Name: "g", Kind: KindGauge, Labels: []string{"x", "y"}})
	histogram := declare(t, &c, "a", Spec{Name: "h", Kind: KindHistogram, Buckets: []float64{-1, 0.5}})
	wantSeries(t, &c, epoch, "c{}=0 h{}=0[0 0 0]")
	counter.Add(epoch, 1.5)
	gauge.Set(epoch, -21.25, "a,b", "c")
	gauge.Add(epoch, 1, "a", "b,c")
	gauge.Set(epoch, math.Copysign(0, -1), "", "")
	for _, v := range []float64{-1, 0.5, 0.75} {
		histogram.Observe(epoch, v)
	}
	if counter.Add(epoch, -1) || gauge.Set(epoch, math.NaN(), "n", "n") || histogram.Observe(epoch, math.Inf(1)) || gauge.Set(epoch, 1, "one") {
		t.Error("an invalid update was recorded")
	}
	wantSeries(t, &c, epoch, "c{}=1.5 g{,}=0 g{a,b%2Cc}=1 g{a%2Cb,c}=-21.25 h{}=0.25[1 2 3]")
	if counter.Add(epoch, math.MaxFloat64); counter.Add(epoch, math.MaxFloat64) || c.Invalid.Count() != 5 {
		t.Errorf("a sum became infinite, or %d invalid updates were counted", c.Invalid.Count())
	}
	c.reset()
	wantSeries(t, &c, epoch, "c{}=0 g{,}=0 g{a,b%2Cc}=1 g{a%2Cb,c}=-21.25 h{}=0[0 0 0]")
	if n := testing.AllocsPerRun(100, func() { gauge.Set(epoch, 1, "a", "b,c") }); n > 0 {
		t.Errorf("an update allocates %v times", n)
	}
}

func TestCustom_HostileLabelsStayDistinct(t *testing.T) {
	var c Custom
	f := declare(t, &c, "a", Spec{Name: "c", Labels: []string{"l"}})
	values := []string{"\xff", "\xfe", "?", "a\nb", "a\x00b", "a\u0085b", "é", strings.Repeat("é", 500) + "1", strings.Repeat("é", 500) + "2"}
	for _, v := range slices.Concat(values, values) {
		f.Add(epoch, 1, v)
	}
	series := c.Snapshot(epoch)[0].Series
	for _, s := range series {
		if v := s.Labels[0]; s.Value != 2 || len(v) > maxLabelValue || !utf8.ValidString(v) || strings.ContainsAny(v, "\n\x00\u0085") {
			t.Errorf("%q = %v", v, s.Value)
		}
	}
	if len(series) != len(values) {
		t.Errorf("%d series for %d values", len(series), len(values))
	}
}

func TestCustom_LimitsAndExpiry(t *testing.T) {
	var c Custom
	woken := 0
	c.OnOverflow = func() { woken++ }
	c.SetLimit(7)
	g := declare(t, &c, "a", Spec{Name: "g", Kind: KindGauge, Labels: []string{"l"}, MaxSeries: 2, Expire: time.Minute})
	h := declare(t, &c, "a", Spec{Name: "h", Kind: KindHistogram, Labels: []string{"l"}, Buckets: []float64{1}})
	for _, l := range []string{"a", "b", "c"} {
		g.Set(epoch, 1, l)
		h.Observe(epoch, 1, l)
	}
	g.Set(epoch.Add(30*time.Second), 2, "b")
	wantSeries(t, &c, epoch, "g{a}=1 g{b}=2 h{a}=1[1 1]")
	if got := fmt.Sprint(c.Overflow.Count(), woken, c.Overflowing(epoch)); got != "3 2 map[g:its max_series = 2 (a) h:metrics.max_series = 7]" {
		t.Error(got)
	}
	later := epoch.Add(time.Minute)
	wantSeries(t, &c, later, "g{b}=2 h{a}=1[1 1]")
	if !g.Set(later, 3, "c") || c.Expired.Count() != 1 || len(c.Overflowing(later)) > 0 {
		t.Error("an expired series has not made room")
	}
	c.Release("a")
	if g.Set(later, 1, "b") || c.Series.Value() != 0 || c.Overflow.Count() != 3 {
		t.Errorf("after the release: %d series, %d dropped", c.Series.Value(), c.Overflow.Count())
	}
}

func TestCustom_Owners(t *testing.T) {
	var c Custom
	shared, own := Spec{Name: "shared"}, Spec{Name: "own"}
	declare(t, &c, "a", shared).Add(epoch, 1)
	declare(t, &c, "b", shared).Add(epoch, 1)
	declare(t, &c, "a", own).Add(epoch, 5)
	for _, s := range []Spec{{Name: "shared", Kind: KindGauge}, {Name: "shared", Labels: []string{"l"}}, {Name: "shared_total", Kind: KindGauge}} {
		if _, err := c.Replace("a", s); !errors.Is(err, ErrConflict) {
			t.Errorf("%+v: %v", s, err)
		}
	}
	own.Help = "Another text."
	if _, err := c.Replace("a", own); err != nil {
		t.Fatal(err)
	}
	wantSeries(t, &c, epoch, "own{}=5 shared{}=2")
	own.Kind = KindGauge
	declare(t, &c, "a", own)
	c.Release("b")
	wantSeries(t, &c, epoch, "")
}

func TestSpec_Validate(t *testing.T) {
	for want, s := range map[string]Spec{
		"invalid metric name": {Name: "a.b"},
		"invalid label name":  {Name: "a", Labels: []string{"1"}},
		"occurs twice":        {Name: "a", Labels: []string{"l", "l"}},
		"needs buckets":       {Name: "a", Kind: KindHistogram},
		"ascending":           {Name: "a", Kind: KindHistogram, Buckets: []float64{2, 2}},
		"one line":            {Name: "a", Help: "a\nb"},
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Each concurrent update is either recorded or counted as dropped.
func TestCustom_Concurrent(t *testing.T) {
	var c Custom
	f := declare(t, &c, "a", Spec{Name: "c", Labels: []string{"l"}, MaxSeries: 50})
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for i := range 1000 {
				f.Add(epoch, 1, fmt.Sprint(i%80))
			}
			c.Snapshot(epoch)
		})
	}
	wg.Wait()
	sum := float64(c.Overflow.Count())
	for _, s := range c.Snapshot(epoch)[0].Series {
		sum += s.Value
	}
	if sum != 4000 || c.Series.Value() != 50 {
		t.Errorf("%v updates in %d series", sum, c.Series.Value())
	}
}

func BenchmarkCustom_Set(b *testing.B) {
	f := declare(b, new(Custom), "a", Spec{Name: "g", Kind: KindGauge, Labels: []string{"site", "device"}})
	for b.Loop() {
		f.Set(epoch, 21.5, "north", "boiler1")
	}
}

// TestPrintable_Noncharacters: libmosquitto disconnects when a topic in $SYS has one.
func TestPrintable_Noncharacters(t *testing.T) {
	for _, text := range []string{"a\uFFFF", "a\uFDD0", "a\U0001FFFE"} {
		if got := Printable(text, maxLabelValue); !strings.HasPrefix(got, "a?~") {
			t.Errorf("%+q: got %+q", text, got)
		}
	}
}

func TestCustom_TenantsHaveShares(t *testing.T) {
	for name, limits := range map[string][2]int{"of one metric": {100, 1000}, "of all metrics": {1000, 100}} {
		var c Custom
		c.SetLimit(limits[1])
		f := declare(t, &c, "a", Spec{Name: "g", Kind: KindGauge, Labels: []string{"l"}, MaxSeries: limits[0], Expire: time.Minute})
		fill := func(now time.Time, tenant string) (n int) {
			for n < 200 && f.For(tenant).Set(now, 1, fmt.Sprint(tenant, n)) {
				n++
			}
			return n
		}
		if acme, beta, rest := fill(epoch, "acme"), fill(epoch, "beta"), fill(epoch, ""); acme != 90 || beta != 9 || rest != 1 {
			t.Errorf("series %s: the tenants get %d and %d, the operator %d", name, acme, beta, rest)
		}
		later := epoch.Add(time.Hour)
		c.Snapshot(later)
		if n := fill(later, "beta"); n != 90 {
			t.Errorf("series %s: a tenant gets %d after all have expired", name, n)
		}
		if c.Release("a"); len(c.shares) != 0 || c.Series.Value() != 0 {
			t.Errorf("series %s: %d and the shares %v remain", name, c.Series.Value(), c.shares)
		}
	}
}
