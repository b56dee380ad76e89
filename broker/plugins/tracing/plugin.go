package tracing

import (
	"context"
	"fmt"
	"sync/atomic"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Plugin returns the plugin tracing.
func Plugin() broker.Plugin { return &plugin{connect: connect} }

type plugin struct {
	connect  func(context.Context, collector) (sdktrace.SpanExporter, error)
	host     *broker.Host
	metrics  metrics
	pipeline atomic.Pointer[pipeline] // nil while tracing is off
	limiter  *limiter                 // of spans; a reload does not refill it
}

type metrics struct{ exported, failed, dropped, limited, skipped metric.Counter }

func (*plugin) Name() string    { return "tracing" }
func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	return p.Reload(ctx)
}

func (p *plugin) Stop(context.Context) error {
	p.host.Spans().Set(nil)
	p.replace(nil)
	return nil
}

// Validate implements broker.Validator.
func (*plugin) Validate(next *conf.Result) error {
	c := conf.Section[Config](next)
	if protocol := c.collector().protocol; c.enabled() && protocol != "grpc" && protocol != "http/protobuf" {
		return fmt.Errorf("tracing: the OTLP protocol %q of the environment is not supported; set tracing.protocol to grpc or http/protobuf", protocol)
	}
	return nil
}

// Reload keeps the queued spans unless the collector changes.
func (p *plugin) Reload(ctx context.Context) error {
	if err := p.Validate(p.host.Config()); err != nil {
		return err
	}
	c, out := conf.Section[Config](p.host.Config()), p.pipeline.Load()
	if !c.enabled() {
		return p.Stop(ctx)
	}
	if out == nil || out.collector != c.collector() {
		exporter, err := p.connect(ctx, c.collector())
		if err != nil {
			return fmt.Errorf("tracing: create the OTLP exporter: %w", err)
		}
		out = newPipeline(p.host, c.collector(), exporter, &p.metrics)
	}
	if p.limiter == nil || p.limiter.size != c.MaxSpanRate {
		p.limiter = newLimiter(c.MaxSpanRate)
	}
	t := &tracer{config: c, pipeline: out, limiter: p.limiter, metrics: &p.metrics}
	t.ratio, t.parentBased = c.sampling()
	p.host.Spans().Set(t)
	p.replace(out)
	return nil
}

// replace closes the previous pipeline in the background, unless it stays.
func (p *plugin) replace(next *pipeline) {
	old := p.pipeline.Swap(next)
	if old != nil && old != next {
		p.host.Go(old.close)
	}
}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	m := &p.metrics
	list := []metric.Definition{
		{Name: "tracing_spans_exported", OID: "15.21", Unit: "spans", Instrument: &m.exported, Help: "Spans that the OpenTelemetry collector has accepted."},
		{Name: "tracing_spans_failed", OID: "15.22", Unit: "spans", Instrument: &m.failed, Help: "Spans in exports that the collector has refused, wholly or in part, or has not answered in time."},
		{Name: "tracing_spans_dropped", OID: "15.23", Unit: "spans", Instrument: &m.dropped, Help: "Spans discarded because the export queue was full: the collector is down or slow."},
		{Name: "tracing_spans_limited", OID: "15.24", Unit: "spans", Instrument: &m.limited, Help: "Spans discarded because tracing.max_span_rate was reached."},
		{Name: "tracing_traces_skipped", OID: "15.25", Unit: "traces", Instrument: &m.skipped, Help: "Traces that were not begun because tracing.max_span_rate was nearly reached; a burst of similar messages counts once."},
	}
	for i := range list {
		list[i].Enabled = func() bool { return p.pipeline.Load() != nil }
	}
	return list
}
