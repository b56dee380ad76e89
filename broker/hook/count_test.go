package hook

import (
	"context"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// counted gives plugins their instruments.
func counted(m *metric.Broker, plugins ...Plugin) []Plugin {
	for i := range plugins {
		plugins[i].Stats = func(point string) *metric.HookRow { return m.Hooks.Row(plugins[i].Name, point) }
	}
	return plugins
}

func TestCounts_EveryHook(t *testing.T) {
	for point, f := range ask {
		m := metric.NewBroker()
		var calls []string
		c := NewChain(counted(m, named(&calls, Verdict{}, boom)...), nil)
		f(c)
		f(c)
		next, failing := m.Hooks.Row("a", point), m.Hooks.Row("b", point)
		if next.Calls.Count() != 2 || next.Next.Count() != 2 || failing.Calls.Count() != 2 || failing.Errors.Count() != 2 || failing.Refused.Count() != 0 {
			t.Errorf("%s: %d calls, %d next; %d calls, %d errors, %d refused", point, next.Calls.Count(), next.Next.Count(), failing.Calls.Count(), failing.Errors.Count(), failing.Refused.Count())
		}
		want := int64(2)
		if perMessage[point] {
			want = 1
		}
		if n := next.Latency.Count(); n != want {
			t.Errorf("%s: %d calls timed, want %d", point, n, want)
		}
	}
}

func TestCounts_Observers(t *testing.T) {
	m := metric.NewBroker()
	c := NewChain(counted(m, Plugin{Name: "w", Hooks: &watcher{}}), nil)
	for range 130 {
		c.OnPublish(&Publish{})
	}
	c.OnClientGone(mqtt.SessionKey{}, Disconnect{})
	if r := m.Hooks.Row("w", "on_publish"); r.Calls.Count() != 130 || r.Next.Count() != 130 || r.Latency.Count() != 3 {
		t.Errorf("on_publish: %d calls, %d next, %d timed", r.Calls.Count(), r.Next.Count(), r.Latency.Count())
	}
	if r := m.Hooks.Row("w", "on_client_gone"); r.Calls.Count() != 1 || r.Latency.Count() != 1 {
		t.Errorf("on_client_gone: %d calls, %d timed", r.Calls.Count(), r.Latency.Count())
	}
}

// TestCounts_Batch: what a batch has counted is there after Flush, also when the
// chain changes in its middle, and of short batches one call of 64 is timed too.
func TestCounts_Batch(t *testing.T) {
	m := metric.NewBroker()
	chain := func() *Chain {
		return NewChain(counted(m, Plugin{Name: "a", Hooks: permissive{}}, Plugin{Name: "b", Hooks: permissive{Refuse}}, Plugin{Name: "c", Hooks: permissive{}}), nil)
	}
	var n Counts
	q, first, second := &Publish{Counts: &n}, chain(), chain()
	row := m.Hooks.Row("b", "auth_on_publish")
	for range 3 {
		first.AuthOnPublish(context.Background(), q)
	}
	if row.Calls.Count() != 0 {
		t.Error("counted before the end of the batch")
	}
	second.AuthOnPublish(context.Background(), q)
	n.Flush()
	n.Flush()
	for range 124 {
		second.AuthOnPublish(context.Background(), q)
		n.Flush()
	}
	if a := m.Hooks.Row("a", "auth_on_publish"); row.Calls.Count() != 128 || row.Refused.Count() != 128 || a.Next.Count() != 128 || a.Latency.Count() != 2 || row.Latency.Count() != 2 {
		t.Errorf("%d calls, %d refused, %d next, %d and %d timed", row.Calls.Count(), row.Refused.Count(), a.Next.Count(), a.Latency.Count(), row.Latency.Count())
	}
	if c := m.Hooks.Row("c", "auth_on_publish").Calls.Count(); c != 0 {
		t.Errorf("a plugin that was not asked has %d calls", c)
	}
}

func TestCounts_AllocateNothing(t *testing.T) {
	m := metric.NewBroker()
	c := NewChain(counted(m, Plugin{Name: "a", Hooks: permissive{Accept}}), nil)
	var n Counts
	ctx, p := context.Background(), &Publish{Counts: &n}
	c.AuthOnPublish(ctx, p)
	if got := testing.AllocsPerRun(200, func() { c.AuthOnPublish(ctx, p); n.Flush() }); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}

// BenchmarkAuthOnPublish_Counted is what counting adds to a plugin that answers
// at once: in batches of 64 messages, alone, and without batches.
func BenchmarkAuthOnPublish_Counted(b *testing.B) {
	m := metric.NewBroker()
	ctx := context.Background()
	plugin := Plugin{Name: "a", Hooks: permissive{Accept}}
	plain, counting := NewChain([]Plugin{plugin}, nil), NewChain(counted(m, plugin), nil)
	run := func(name string, c *Chain, batch int, with *Counts) {
		b.Run(name, func(b *testing.B) {
			p := &Publish{Counts: with}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				c.AuthOnPublish(ctx, p)
				if with != nil && i%batch == 0 {
					with.Flush()
				}
			}
		})
	}
	run("not counted", plain, 0, nil)
	run("batch of 64", counting, 64, &Counts{})
	run("batch of 1", counting, 1, &Counts{})
	run("no batch", counting, 0, nil)
}
