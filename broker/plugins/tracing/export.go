package tracing

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// connect returns an exporter without waiting for the collector. The headers of the environment usually hold a token, so they
// are not sent to tracing.endpoint, which an API key can change.
func connect(ctx context.Context, to collector) (sdktrace.SpanExporter, error) {
	var viaGRPC []otlptracegrpc.Option
	viaHTTP := []otlptracehttp.Option{otlptracehttp.WithEncoding(otlptracehttp.EncodingProtobuf)} // whatever the environment says
	switch {
	case to.endpoint != "":
		base := strings.TrimSuffix(strings.TrimSuffix(to.endpoint, "/"), "/v1/traces")
		viaGRPC = append(viaGRPC, otlptracegrpc.WithEndpointURL(base), otlptracegrpc.WithHeaders(nil))
		viaHTTP = append(viaHTTP, otlptracehttp.WithEndpointURL(base+"/v1/traces"), otlptracehttp.WithHeaders(nil))
	case variable("EXPORTER_OTLP_ENDPOINT") == "" && variable("EXPORTER_OTLP_TRACES_ENDPOINT") == "":
		// The standard's default is http://localhost, and that of the SDK https.
		viaGRPC, viaHTTP = append(viaGRPC, otlptracegrpc.WithInsecure()), append(viaHTTP, otlptracehttp.WithInsecure())
	}
	if to.protocol == "grpc" {
		return otlptracegrpc.New(ctx, viaGRPC...)
	}
	return otlptracehttp.New(ctx, viaHTTP...)
}

// pipeline queues spans and exports them to one collector. Safe for concurrent use.
type pipeline struct {
	collector collector
	exporter  sdktrace.SpanExporter
	provider  *sdktrace.TracerProvider
	tracer    trace.Tracer
	metrics   *metrics
	log       *slog.Logger

	// pending counts the spans that are queued or being exported. It stays within the capacity of the SDK's queue, which would
	// drop spans without telling.
	pending  atomic.Int64
	capacity int64
	failing  atomic.Bool

	aborted context.Context // ends exports
	abort   context.CancelFunc
}

func newPipeline(host *broker.Host, to collector, exporter sdktrace.SpanExporter, m *metrics) *pipeline {
	p := &pipeline{collector: to, exporter: exporter, metrics: m, log: host.Log}
	p.aborted, p.abort = context.WithCancel(context.Background())
	service, err := resource.New(p.aborted, resource.WithTelemetrySDK(), resource.WithAttributes(attribute.String("service.name", "lunemq"),
		attribute.String("service.version", host.Program().Version), attribute.String("service.instance.id", host.NodeName())), resource.WithFromEnv())
	if err != nil {
		p.log.Warn("a part of OTEL_RESOURCE_ATTRIBUTES is ignored", "err", err)
	}
	p.provider = sdktrace.NewTracerProvider(sdktrace.WithResource(service), sdktrace.WithSampler(sdktrace.AlwaysSample()),
		sdktrace.WithIDGenerator(givenIDs{}), sdktrace.WithBatcher(p, func(o *sdktrace.BatchSpanProcessorOptions) { // o has OTEL_BSP_*
			o.MaxQueueSize, o.MaxExportBatchSize = max(1, o.MaxQueueSize), max(1, o.MaxExportBatchSize)
			p.capacity = int64(o.MaxQueueSize)
		}))
	p.tracer = p.provider.Tracer("lunemq")
	return p
}

// closeTimeout is how long the collector may take for the last spans.
const closeTimeout = 2 * time.Second

// close exports the queued spans, or counts them as failed.
func (p *pipeline) close() {
	defer time.AfterFunc(closeTimeout, p.abort).Stop()
	_ = p.provider.Shutdown(context.Background()) // ExportSpans counts what fails
	p.abort()
}

// Shutdown implements sdktrace.SpanExporter.
func (p *pipeline) Shutdown(context.Context) error { return p.exporter.Shutdown(p.aborted) }

// ExportSpans implements sdktrace.SpanExporter. It logs errors itself, because the SDK would print each on standard error.
func (p *pipeline) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.aborted, cancel)()
	err := p.exporter.ExportSpans(ctx, spans)
	p.pending.Add(-int64(len(spans)))
	failedBefore := p.failing.Swap(err != nil)
	if err != nil {
		p.metrics.failed.Add(len(spans))
		if !failedBefore {
			p.log.Warn("spans cannot be exported and are discarded; messages are not affected", "err", err, "remedy", "check the collector and tracing.endpoint")
		}
		return nil
	}
	p.metrics.exported.Add(len(spans))
	if failedBefore {
		p.log.Info("spans are exported again")
	}
	return nil
}

// add queues a span that ends now, unless the queue is full.
func (p *pipeline) add(m *mqtt.Message, s span.Span) bool {
	pending := p.pending.Add(1)
	if pending > p.capacity {
		p.pending.Add(-1)
		p.metrics.dropped.Inc(1)
		return false
	}
	now := time.Now()
	if s.Began.IsZero() || s.Began.After(now) { // the clock of another node may be ahead
		s.Began = now
	}
	ctx := context.WithValue(context.Background(), givenIDs{}, mqtt.Trace{ID: m.Trace.ID, Span: s.ID})
	if s.Parent != [8]byte{} {
		ctx = trace.ContextWithSpanContext(ctx, trace.NewSpanContext(trace.SpanContextConfig{TraceID: m.Trace.ID, SpanID: s.Parent,
			TraceFlags: trace.FlagsSampled, TraceState: tracestateOf(m), Remote: s.Step == span.Publish || s.Step == span.Forward}))
	}
	name := string(s.Step)
	if s.Hook != "" {
		name += " " + s.Hook
	}
	_, out := p.tracer.Start(ctx, name, trace.WithTimestamp(s.Began), trace.WithSpanKind(conventions[s.Step].kind), trace.WithAttributes(attributes(m, &s)...))
	if s.Failure != "" {
		out.SetStatus(codes.Error, s.Failure)
	}
	out.End(trace.WithTimestamp(now))
	return true
}

// conventions has the kind and the messaging.operation.type of the steps that are not internal.
var conventions = map[span.Step]struct {
	kind      trace.SpanKind
	operation string
}{
	span.Publish:     {trace.SpanKindConsumer, "process"},
	span.Deliver:     {trace.SpanKindProducer, "send"},
	span.Acknowledge: {trace.SpanKindServer, "settle"},
	span.Webhook:     {kind: trace.SpanKindClient},
	span.Sink:        {kind: trace.SpanKindClient},
}

// maxAttribute is the length in bytes at which texts are cut off. Clients choose some of them.
const maxAttribute = 256

// attributes returns all that a span tells about a message. It copies the texts, which may share their memory with a payload.
func attributes(m *mqtt.Message, s *span.Span) []attribute.KeyValue {
	list := make([]attribute.KeyValue, 0, 9)
	add := func(key, text string) {
		if text != "" {
			list = append(list, attribute.String(key, strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxAttribute)], ""))))
		}
	}
	if operation := conventions[s.Step].operation; operation != "" {
		list = append(list, attribute.String("messaging.system", "mqtt"), attribute.String("messaging.operation.type", operation),
			attribute.String("messaging.operation.name", string(s.Step)))
		add("messaging.destination.name", m.Topic)
	}
	if s.Step == span.Publish {
		list = append(list, attribute.Int("messaging.message.body.size", len(m.Payload)), attribute.Int("lunemq.qos", int(m.QoS)))
	}
	add("messaging.client.id", s.ClientID)
	add("lunemq.mountpoint", m.Mountpoint)
	add("lunemq.target", originOf(s.Target))
	add("lunemq.result", s.Result)
	add("error.type", s.Failure)
	return list
}

// originOf reduces the URL of a webhook to scheme, host and port, because its path may be a token. Other targets stay as they are.
func originOf(target string) string {
	scheme, host, isURL := strings.Cut(target, "://")
	if !isURL {
		return target
	}
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	return scheme + "://" + host[strings.LastIndexByte(host, '@')+1:]
}

// givenIDs is a sdktrace.IDGenerator that returns the mqtt.Trace of which it is the context key. Spans reach the SDK only when
// they have ended, and their children need the identifiers earlier.
type givenIDs struct{}

func (g givenIDs) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	given := ctx.Value(g).(mqtt.Trace)
	return given.ID, given.Span
}

func (g givenIDs) NewSpanID(ctx context.Context, _ trace.TraceID) trace.SpanID {
	return ctx.Value(g).(mqtt.Trace).Span
}
