package metric

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWindow_BinsAreNarrow(t *testing.T) {
	for v := int64(0); v <= math.MaxUint32; v += 1 + v/1000 {
		if got := binMiddle(binOf(v)); math.Abs(float64(got-v)) > 0.0625*float64(v) {
			t.Fatalf("%d is reported as %d", v, got)
		}
	}
	if binOf(math.MaxInt64) != bins-1 {
		t.Error("the last bin does not take long durations")
	}
}

func TestHistogram_QuantilesAreRecent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Histogram
		h.Update(123_456)
		<-time.After(time.Minute)
		if h.Update(7); h.Max() != 123_456 {
			t.Errorf("after a minute the maximum is %d", h.Max())
		}
		if <-time.After(10 * time.Second); h.Max() != 7 {
			t.Errorf("after 70 seconds the maximum is %d", h.Max())
		}
		if <-time.After(time.Minute); h.Max() != 0 || h.Count() != 2 {
			t.Errorf("an idle histogram has the maximum %d and the count %d", h.Max(), h.Count())
		}
	})
}

// The load changes, latency rises with it, and one subscriber of 64 is slow: none of that may bias the sample.
func TestSampler_QuantilesWithinTenPercent(t *testing.T) {
	var h Histogram
	var s Sampler
	var all []int64
	r, now, timed := rand.New(rand.NewPCG(1, 2)), time.Unix(1e9, 0), 0
	for second := range 60 {
		now = now.Add(time.Second)
		events := []int{100, 2000, 30_000}[second%3]
		for i := range events {
			us := int64(float64(events) / 10 * math.Exp(r.NormFloat64()/3))
			if i%64 == 63 {
				us *= 20
			}
			all = append(all, us)
			if weight := s.Take(now); weight > 0 {
				timed++
				h.ObserveAt(now, time.Duration(us)*time.Microsecond, weight)
			}
		}
	}
	slices.Sort(all)
	recent := h.recent.read(now)
	for name, x := range map[string][2]int64{"p50": {recent.Quantile(0.5), all[len(all)/2]},
		"p99": {recent.Quantile(0.99), all[len(all)*99/100]}, "count": {h.Count(), int64(len(all))}} {
		if math.Abs(float64(x[0])/float64(x[1])-1) > 0.1 {
			t.Errorf("%s is %d, want about %d", name, x[0], x[1])
		}
	}
	if timed > len(all)/10 {
		t.Errorf("%d of %d events were timed", timed, len(all))
	}
}

func TestSum_MergesQuantiles(t *testing.T) {
	var a, b Histogram
	a.ObserveAt(time.Now(), 5*time.Microsecond, 9)
	b.Update(1000)
	rows := make([]Row, 2)
	rows[0].readFrom(&a)
	rows[1].readFrom(&b)
	if r := Sum(rows)[0].Distribution.Recent; r.Quantile(0.5) != 5 || r.Quantile(1) != 1000 {
		t.Errorf("median %d, maximum %d", r.Quantile(0.5), r.Quantile(1))
	}
}
