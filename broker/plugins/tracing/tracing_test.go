package tracing

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

const (
	traceID       = "4bf92f3577b34da6a3ce929d0e0e4736"
	parentID      = "00f067aa0ba902b7"
	sampledParent = "00-" + traceID + "-" + parentID + "-01"
)

// fakeCollector keeps spans in memory, or never answers.
type fakeCollector struct {
	tracetest.InMemoryExporter
	hangs atomic.Bool
}

func (c *fakeCollector) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	if c.hangs.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return c.InMemoryExporter.ExportSpans(ctx, spans)
}

type rig struct {
	*brokertest.Broker
	t         *testing.T
	plugin    plugin
	collector fakeCollector
	publisher *brokertest.Client
}

func run(t *testing.T, settings string, f func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t}
		r.plugin.connect = func(context.Context, collector) (sdktrace.SpanExporter, error) { return &r.collector, nil }
		r.Broker = brokertest.Start(t, brokertest.Options{Set: strings.Fields("tracing.enabled=on " + settings), ACL: "topic a/#\n",
			Network: brokertest.Pipes(), Plugins: []broker.Plugin{&r.plugin}})
		r.publisher = r.client("publisher")
		f(t, r)
	})
}

func (r *rig) client(id string) *brokertest.Client {
	c, _ := r.Connect(packet.Connect{Version: mqtt.V5, ClientID: id, SessionExpiry: 3600, HasSessionExpiry: true})
	return c
}

func (r *rig) subscriber(id string) *brokertest.Client {
	c := r.client(id)
	c.Subscribe(mqtt.AtLeastOnce, "a/#")
	return c
}

// spans returns those since the last call.
func (r *rig) spans() tracetest.SpanStubs {
	timetest.Sleep(6 * time.Second)
	defer r.collector.Reset()
	return r.collector.GetSpans()
}

// expect checks the sorted names of the new spans, and returns these by name.
func (r *rig) expect(want string) map[string]tracetest.SpanStub {
	r.t.Helper()
	var names []string
	byName := map[string]tracetest.SpanStub{}
	for _, s := range r.spans() {
		names, byName[s.Name] = append(names, s.Name), s
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		r.t.Fatalf("spans %q, want %q", got, want)
	}
	return byName
}

// message returns a PUBLISH with pairs of user properties.
func message(topic string, q mqtt.QoS, pairs ...string) packet.Publish {
	all := packet.MessageProperties{HasPayloadFormat: true, HasContentType: true, ContentType: "traceparent"}
	for pair := range slices.Chunk(pairs, 2) {
		all.UserProperties = append(all.UserProperties, mqtt.UserProperty{Key: pair[0], Value: pair[1]})
	}
	return packet.Publish{Topic: topic, QoS: q, Payload: []byte("confidential"), Properties: all.Append(nil)}
}

func (r *rig) burst(n int, p packet.Publish) {
	r.publisher.Send(slices.Repeat([]packet.Packet{&p}, n)...)
	synctest.Wait()
}

func TestTrace_FollowsAQueuedMessage(t *testing.T) {
	run(t, "tracing.ratio=0%", func(t *testing.T, r *rig) {
		r.subscriber("s").Close()
		synctest.Wait()
		sent := message("a/b", 1, "token", "confidential", "traceparent", sampledParent, "tracestate", "k=v")
		r.publisher.Publish(sent)
		timetest.Sleep(time.Minute)
		if got := r.client("s").Take(); !bytes.Equal(got.Properties, sent.Properties) {
			t.Errorf("the properties have changed: %q", got.Properties)
		}
		spans := r.expect("acknowledge commit deliver publish queue")
		for name, s := range spans {
			parent := spans["publish"].SpanContext.SpanID().String()
			if name == "publish" {
				parent = parentID
			}
			if c := s.SpanContext; c.TraceID().String() != traceID || s.Parent.SpanID().String() != parent || c.TraceState().String() != "k=v" ||
				strings.Contains(fmt.Sprint(s), "confidential") {
				t.Errorf("%+v", s)
			}
		}
		if s := spans["queue"]; s.EndTime.Sub(s.StartTime).Round(time.Second) != time.Minute {
			t.Errorf("waited from %v to %v", s.StartTime, s.EndTime)
		}
	})
}

func TestDrop_HasItsReason(t *testing.T) {
	run(t, "tracing.ratio=100%", func(t *testing.T, r *rig) {
		r.subscriber("s").Close()
		synctest.Wait()
		for topic, want := range map[string]string{"a/b": "offline", "forbidden": mqtt.NotAuthorized.String()} {
			r.burst(1, message(topic, 0))
			if got := r.expect("drop publish")["drop"].Status.Description; got != want {
				t.Errorf("%s: %q, want %q", topic, got, want)
			}
		}
	})
}

func TestRetained_LeavesTheTrace(t *testing.T) {
	run(t, "tracing.ratio=100%", func(_ *testing.T, r *rig) {
		r.publisher.Publish(packet.Publish{Topic: "a/b", QoS: 1, Retain: true, Payload: []byte("x")})
		r.subscriber("s").Take()
		r.expect("commit publish")
	})
}

func TestSample_ByParentTopicAndClient(t *testing.T) {
	run(t, "tracing.ratio=0% tracing.topics=a/x/# tracing.clients=chosen", func(_ *testing.T, r *rig) {
		for _, ignored := range []string{"", "x", sampledParent[:54] + "0", strings.ToUpper(sampledParent), "ff" + sampledParent[2:],
			strings.Replace(sampledParent, traceID, strings.Repeat("0", 32), 1)} {
			r.publisher.Publish(message("a/b", 1, "traceparent", ignored))
		}
		r.publisher.Publish(message("a/b", 1, "traceparent", sampledParent, "traceparent", sampledParent))
		r.expect("")
		r.burst(2, message("a/x/1", 0, "traceparent", "invalid"))
		r.client("chosen").Publish(message("a/b", 1))
		r.expect("publish publish publish")
		r.Set("tracing.enabled=off")
		r.burst(1, message("a/x/1", 0))
		r.expect("")
	})
}

func TestRatio_HoldsInBursts(t *testing.T) {
	run(t, "tracing.ratio=10% tracing.max_span_rate=100000", func(t *testing.T, r *rig) {
		for _, size := range []int{1, 4, 500} {
			for range 10_000 / size {
				r.burst(size, message("a/b", 0))
			}
			if n := len(r.spans()); n < 800 || n > 1200 { // more than six standard deviations
				t.Errorf("bursts of %d: %d of 10000 are traced", size, n)
			}
		}
	})
}

func TestSetTraceparent_NamesTheBrokersSpan(t *testing.T) {
	run(t, "tracing.ratio=100% tracing.set_traceparent=on", func(t *testing.T, r *rig) {
		s := r.subscriber("s")
		for _, given := range [][]string{{"k", "v"}, {"traceparent", sampledParent, "k", "v"}, {"traceparent", "x", "tracestate", "a=b", "k", "v"}} {
			r.publisher.Publish(message("a/b", 0, given...))
			got, c := s.Take().Properties, r.expect("deliver publish")["publish"].SpanContext
			if want := message("", 0, "k", "v", "traceparent", fmt.Sprintf("00-%s-%s-01", c.TraceID(), c.SpanID())).Properties; !bytes.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestRate_BoundsFloodsAndFanOut(t *testing.T) {
	run(t, "tracing.max_span_rate=20 tracing.topics=a/chosen", func(t *testing.T, r *rig) {
		m, forced := &r.plugin.metrics, message("a/b", 0, "traceparent", sampledParent)
		r.burst(200, forced)
		r.burst(1, message("a/chosen", 0))
		if list := r.spans(); len(list) > 20 || list[len(list)-1].Parent.IsValid() || m.skipped.Count() == 0 {
			t.Errorf("%d spans, %d traces skipped; the last must be the chosen one", len(list), m.skipped.Count())
		}
		for i := range 30 {
			r.subscriber(fmt.Sprint("s", i)).Close()
		}
		synctest.Wait()
		r.burst(1, forced)
		if n := len(r.spans()); n != 20 || m.limited.Count() != 11 {
			t.Errorf("%d spans and %d limited, want 20 and 11", n, m.limited.Count())
		}
	})
}

func TestHangingCollector_CostsOnlyCountedSpans(t *testing.T) {
	t.Setenv("OTEL_BSP_MAX_QUEUE_SIZE", "10")
	run(t, "tracing.ratio=100%", func(t *testing.T, r *rig) {
		r.collector.hangs.Store(true)
		began := time.Now()
		for range 50 {
			r.publisher.Publish(message("a/b", 1))
		}
		waited := time.Since(began)
		timetest.Sleep(time.Minute)
		if m := &r.plugin.metrics; waited > time.Second || m.failed.Count() != 10 || m.dropped.Count() != 40 {
			t.Errorf("waited %v; %d failed, %d dropped", waited, m.failed.Count(), m.dropped.Count())
		}
		r.collector.hangs.Store(false)
		r.publisher.Publish(message("a/b", 1))
		r.expect("publish")
	})
}

func TestEnvironment_AppliesAndKeepsItsToken(t *testing.T) {
	requests := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf("%s %q %v", r.URL.Path, r.Header.Get("Token"), bytes.Contains(body, []byte("plant-broker")))
	}))
	defer server.Close()
	for name, v := range map[string]string{"EXPORTER_OTLP_ENDPOINT": server.URL, "EXPORTER_OTLP_PROTOCOL": "http/protobuf",
		"EXPORTER_OTLP_HEADERS": "token=t", "SERVICE_NAME": "plant-broker", "TRACES_SAMPLER": "always_on", "BSP_MAX_EXPORT_BATCH_SIZE": "1"} {
		t.Setenv("OTEL_"+name, v)
	}
	b := brokertest.Start(t, brokertest.Options{Set: []string{"tracing.enabled=on"}, Plugins: []broker.Plugin{Plugin()}})
	for _, want := range []string{`/v1/traces "t" true`, `/other/v1/traces "" true`} {
		b.Inject(&mqtt.Message{Topic: "a"})
		if got := <-requests; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		b.Set("tracing.endpoint=" + server.URL + "/other")
	}
}

func TestSample_NoAllocation(t *testing.T) {
	x, m := &tracer{config: &Config{Topics: []string{"b/#"}}}, &mqtt.Message{Topic: "a", Properties: message("", 0, "k", "v").Properties}
	if n := testing.AllocsPerRun(100, func() { x.Sample(m, span.Undrawn) }); n > 0 {
		t.Errorf("%v allocations for a message that is not traced", n)
	}
}

func TestAttributes_OmitTokensInURLs(t *testing.T) {
	for target, want := range map[string]string{
		"https://example.com/hooks/token":       "https://example.com",
		"http://***@example.com:81/a@b?*** (2)": "http://example.com:81",
		"http://example.com#token":              "http://example.com",
		"etc/acl:7":                             "etc/acl:7",
	} {
		for _, step := range []span.Step{span.Webhook, span.Drop} {
			if got := attributes(new(mqtt.Message), &span.Span{Step: step, Target: target})[0].Value.AsString(); got != want {
				t.Errorf("%s %s: got %q, want %q", step, target, got, want)
			}
		}
	}
}
