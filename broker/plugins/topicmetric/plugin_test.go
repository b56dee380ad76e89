package topicmetric_test

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/topicmetric"
)

// pipes is a network in memory, so that the clock can be simulated.
type pipes struct {
	conns  chan net.Conn
	closed <-chan struct{}
}

// stream is a pipe with the methods of a TCP connection.
type stream struct{ net.Conn }

func (s stream) CloseRead() error                    { return s.Close() }
func (s stream) CloseWrite() error                   { return s.Close() }
func (stream) SetReadBuffer(int) error               { return nil }
func (stream) SetWriteBuffer(int) error              { return nil }
func (stream) SyscallConn() (syscall.RawConn, error) { return nil, errors.ErrUnsupported }

func (p pipes) Dial() (net.Conn, error) {
	client, server := net.Pipe()
	p.conns <- stream{server}
	return client, nil
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (pipes) Close() error   { return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1883} }

type rig struct {
	*brokertest.Broker
	t      *testing.T
	client *brokertest.Client
}

func run(t *testing.T, set []string, f func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Set: set, Network: pipes{make(chan net.Conn), t.Context().Done()}, Plugins: []broker.Plugin{topicmetric.Plugin()}})
		c, _ := b.Connect(packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "c"})
		f(&rig{b, t, c})
	})
}

// send publishes pairs of topic and payload in one write.
func (r *rig) send(pairs ...string) {
	var list []packet.Packet
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, &packet.Publish{Topic: pairs[i], Payload: []byte(pairs[i+1])})
	}
	r.client.Send(list...)
}

// expect compares the lines of the custom metrics in a new snapshot.
func (r *rig) expect(want ...string) {
	r.t.Helper()
	timetest.Sleep(time.Second)
	var got []string
	for line := range strings.Lines(r.Admin("metrics show")) {
		if _, series, ok := strings.Cut(strings.TrimSpace(line), ".custom_"); ok {
			got = append(got, series)
		}
	}
	if got, want := strings.Join(got, "\n"), strings.Join(want, "\n"); got != want {
		r.t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestGaugeAndCounters(t *testing.T) {
	run(t, []string{"topic_metric.t.filter=plant/+/temp/#", "topic_metric.t.value=a.b", "topic_metric.t.expire=1min"}, func(r *rig) {
		r.send("plant/x/temp", `{"a":{"b":1}}`, "plant/x/temp", `{"a":{"b":-2.5}}`, "plant//temp/1/2", `{"a":{"b":true}}`,
			"plant/y/temp/", `{"a":{"b":"7"}}`, "plant/z/temp", `{"a":{"b":"NaN"}}`, "plant/z/temp", `{`, "plant/x/other", `{}`)
		r.expect("t{level2=,level4=1/2} = 1", "t{level2=x,level4=} = -2.5", "t{level2=y,level4=} = 7", "t_bytes = 78", "t_invalid = 2", "t_messages = 6")
		timetest.Sleep(30 * time.Second)
		r.send("plant/x/temp", `{"a":{"b":3}}`, "plant/y/temp", "")
		r.expect("t{level2=,level4=1/2} = 1", "t{level2=x,level4=} = 3", "t_bytes = 91", "t_invalid = 2", "t_messages = 8")
		timetest.Sleep(30 * time.Second)
		r.expect("t{level2=x,level4=} = 3", "t_bytes = 91", "t_invalid = 2", "t_messages = 8")
	})
}

func TestPattern(t *testing.T) {
	run(t, []string{"topic_metric.t.filter=+", `topic_metric.t.pattern=:([^:\x00]+)`}, func(r *rig) {
		r.send("a", "17.5:2.5\x00", "b", "17.5:nan\x00", "c", "7", "d", strings.Repeat("x", 1024)+":1")
		r.expect("t{level1=a} = 2.5", "t_bytes = 1045", "t_invalid = 3", "t_messages = 4")
	})
}

func TestReload(t *testing.T) {
	run(t, []string{"topic_metric.a.filter=a", "topic_metric.b.filter=b"}, func(r *rig) {
		r.send("a", "1", "b", "1")
		r.expect("a_bytes = 1", "a_messages = 1", "b_bytes = 1", "b_messages = 1")
		r.Set("topic_metric.b.filter=+", "topic_metric.b.value=.", "topic_metric.b.labels=name", "topic_metric.b.per_topic=on")
		r.send("a", "+021.5")
		r.expect("a_bytes = 7", "a_messages = 2", "b{name=a} = 21.5", "b_bytes{name=a} = 6", "b_messages{name=a} = 1")
	})
}

func TestOverflowRaisesAnAlarm(t *testing.T) {
	run(t, []string{"topic_metric.t.filter=#", "topic_metric.t.value=.", "topic_metric.t.max_series=1"}, func(r *rig) {
		r.send("a", "1", "b", "2", "c", "3")
		r.expect("t{level1=a} = 1", "t_bytes = 3", "t_invalid = 0", "t_messages = 3")
		if got := r.Admin("metrics show metric_series_overflow") + r.Admin("alarm show"); !strings.Contains(got, "overflow = 2") ||
			!strings.Contains(got, "metric_series_limit") {
			r.t.Error(got)
		}
		if timetest.Sleep(2 * time.Minute); r.Alarms.Len() > 0 {
			r.t.Error(r.Admin("alarm show"))
		}
	})
}

func TestInvalidSettings(t *testing.T) {
	for want, set := range map[string]broker.Settings{
		"topic_metric.t.filter: it is missing": {"topic_metric.t.value": "x"},
		"shared subscription":                  {"topic_metric.t.filter": "$share/g/a"},
		"the filter has 1 wildcards":           {"topic_metric.t.filter": "+", "topic_metric.t.labels": "a,b"},
		"topic_metric.t.value":                 {"topic_metric.t.filter": "+", "topic_metric.t.value": "a..b"},
		"invalid metric name":                  {"topic_metric.a-b.filter": "+"},
		"conflicting metrics":                  {"topic_metric.t.filter": "+", "topic_metric.t_bytes.filter": "+", "topic_metric.t_bytes.value": "x"},
	} {
		if _, err := broker.New(set, topicmetric.Plugin()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTenantHasAShareOfAllSeries(t *testing.T) {
	run(t, []string{"listener.tcp.default.mountpoint=acme", "topic_metric.t.mountpoint=acme", "topic_metric.t.filter=+", "topic_metric.t.value=v",
		"metrics.max_series=100"}, func(r *rig) {
		r.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		for i := range 200 {
			r.send(strconv.Itoa(i), `{"v":1}`)
		}
		timetest.Sleep(time.Second)
		if n := strings.Count(r.Admin("metrics show"), ".custom_t"); n < 80 || n > 95 {
			r.t.Errorf("the tenant has %d of 100 series", n)
		}
	})
}
