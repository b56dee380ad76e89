package sink_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/httpjson"
	"github.com/lunemq/lunemq/broker/plugins/sink/influx"
	"github.com/lunemq/lunemq/conf"
)

// rig is a broker with the sink web, which writes a/# to an HTTP server.
type rig struct {
	*brokertest.Broker
	t        *testing.T
	plugin   broker.Plugin
	client   *brokertest.Client
	log      brokertest.Output
	received brokertest.Output
	down     atomic.Bool
}

func start(t *testing.T, set ...string) *rig {
	r := &rig{t: t, plugin: sink.Plugin(httpjson.Driver())}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if body, _ := io.ReadAll(request.Body); r.down.Load() {
			http.Error(w, "cannot serve "+request.RequestURI, http.StatusServiceUnavailable)
		} else {
			_, _ = r.received.Write(body)
		}
	}))
	t.Cleanup(s.Close)
	r.Broker = brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{r.plugin}, Log: slog.New(slog.NewTextHandler(&r.log, nil)),
		Set: append([]string{"sink.web.topic=a/#", "sink.web.url=" + s.URL + "/?key=s3cret", "sink.web.batch_delay=0"}, set...)})
	r.client, _ = r.Connect(packet.Connect{ClientID: "c", CleanStart: true})
	return r
}

func (r *rig) publish(topic, payload string) mqtt.ReasonCode {
	return r.client.Publish(packet.Publish{Topic: topic, QoS: 1, PacketID: 1, Payload: []byte(payload)})
}

func (r *rig) receives(want string) {
	r.t.Helper()
	brokertest.Eventually(r.t, func() bool { return strings.Contains(r.received.String(), want) })
}

func (r *rig) shows(command, want string) {
	r.t.Helper()
	brokertest.Eventually(r.t, func() bool { return strings.Contains(r.Admin(command), want) })
}

func TestReload(t *testing.T) {
	r := start(t)
	r.publish("b/1", "ignored")
	r.publish("a/1", "first")
	r.receives(`"topic":"a/1","client_id":"c","payload":"first"}`)

	r.down.Store(true)
	r.publish("a/2", `{"v": 2}`)
	r.shows("sink show", "503")
	found := r.plugin.(broker.Examiner).Examine(t.Context(), r.Host.Config())
	if len(found) != 1 || found[0].State != diagnose.Bad || !strings.Contains(found[0].Text, "503") {
		t.Errorf("doctor: got %v", found)
	}
	if err := r.Host.Set("sink.web.topic=c/#", "sink.web.table=t"); err == nil || !strings.Contains(err.Error(), "sink.web.table") {
		t.Errorf("got %v", err)
	}
	r.publish("a/3", `{"v": 3}`)
	r.Set("sink.web.topic=b/#", "sink.web.field.v=payload.v")
	r.publish("b/4", `{"v": 4}`)
	r.down.Store(false)
	r.receives(`"v":4}`)
	if all := r.received.String(); strings.Count(all, "\n") != 4 || !strings.Contains(all, `"v":2}`) || !strings.Contains(all, `"v":3}`) {
		t.Errorf("the backlog is not written once with the new settings:\n%s", all)
	}
	if all := r.log.String() + found[0].Text; strings.Contains(all, "s3cret") || !strings.Contains(all, "a sink cannot write") {
		t.Errorf("got the log\n%s", all)
	}
}

func TestDeadLetters(t *testing.T) {
	r := start(t, "sink.web.field.v=payload.v")
	r.publish("a/1", "warm")
	r.publish("a/2", `{"v": 2}`)
	r.shows("spool list name=sink.web.rejected", "sink.web.field.v = payload.v: the payload cannot be read")
	r.Set("sink.web.field.v=payload")
	r.Admin("spool retry name=sink.web")
	r.receives(`"v":"warm"`)
}

func TestDeadLetters_OneAtATime(t *testing.T) {
	r := start(t, "sink.web.field.v=payload.v")
	long := strings.Repeat("x", 300) + "end"
	for topic, payload := range map[string]string{"a/long": long, "a/binary": "\xff\x00", "a/other": "warm"} {
		r.publish(topic, payload)
		r.publish("a/good", `{"v": 1}`) // a sink gives up on a message once a later one is accepted
		r.shows("spool list name=sink.web.rejected", topic)
	}
	id := func(topic string) string {
		return "id=" + regexp.MustCompile(`[0-9a-f]{32}`).FindString(r.Admin("spool list name=sink.web.rejected --search="+topic))
	}
	r.shows("spool list name=sink.web.rejected "+id("LONG"), long)
	r.shows("spool list name=sink.web.rejected "+id("binary"), "/wA=")
	r.shows("spool purge name=sink.web "+id("binary"), "NAME.rejected")
	binary := id("binary")
	r.Admin("spool purge name=sink.web.rejected " + binary)
	r.shows("spool retry name=sink.web "+binary, "no dead letter has the ID")
	r.Set("sink.web.field.v=payload")
	r.Admin("spool retry name=sink.web " + id("long"))
	r.receives(long)
	if left := r.Admin("spool list name=sink.web.rejected"); strings.Count(left, "a/") != 1 || !strings.Contains(left, "a/other") {
		t.Error(left)
	}
}

func TestLastErrorOutlastsTheOutage(t *testing.T) {
	r := start(t)
	r.down.Store(true)
	r.publish("a/1", "first")
	r.shows("sink show", "503")
	r.down.Store(false)
	r.shows("sink show", "| up ")
	r.shows("sink show", "503")
}

func TestFull(t *testing.T) {
	r := start(t, "sink.web.max_bytes=10kB")
	r.down.Store(true)
	large := strings.Repeat("x", 1000)
	brokertest.Eventually(t, func() bool { return r.publish("a/old", large) == mqtt.QuotaExceeded })
	r.Set("sink.web.when_full=drop_oldest")
	for range 20 {
		if code := r.publish("a/new", large); code.IsError() {
			t.Fatal(code)
		}
	}
	brokertest.Eventually(t, func() bool { return !strings.Contains(r.Admin("spool list name=sink.web"), "a/old") })
	r.down.Store(false)
	r.publish("a/last", "")
	r.receives("a/last")
}

func TestCheck(t *testing.T) {
	p := &broker.Program{Plugins: []broker.Plugin{sink.Plugin(httpjson.Driver(), influx.Driver())}}
	for setting, want := range map[string]string{
		"topic=a/b":                     "",
		"topic=a/#/b":                   "not a valid topic filter",
		"topic=$share/g/a":              "shared subscription",
		"topic=":                        "set sink.x.topic",
		"url=":                          "set sink.x.url",
		"url=db:5432":                   "not a valid URL",
		"url=postgres://ann:s3cret@a/b": "no driver for postgres://********@a/b; write one of https://HOST/PATH",
		"field.a=temp":                  "is not a source",
		"field.a=":                      "has no source",
		"tag.a=topic":                   "sink.x.tag.a: a sink of the type http does not have this setting",
		"max_ahead=5":                   "sink.x.max_ahead: ",
		"cafile=/nowhere":               "sink.x.cafile: ",
		"certfile=/nowhere":             "only one of certfile and keyfile",
	} {
		cfg, err := p.Load(conf.Sources{Set: []string{"sink.x.topic=a", "sink.x.url=https://a/", "sink.x." + setting},
			ReadFile: func(string) ([]byte, error) { return nil, os.ErrNotExist }})
		if err != nil {
			t.Fatal(err)
		}
		bad := slices.DeleteFunc(append(p.CheckFiles(cfg), cfg.Err()), func(err error) bool { return err == nil })
		if (want == "") != (len(bad) == 0) || want != "" && !slices.ContainsFunc(bad, func(err error) bool { return strings.Contains(err.Error(), want) }) {
			t.Errorf("%s: got %v, want %q", setting, bad, want)
		}
	}
}

func TestSinkTest(t *testing.T) {
	r := start(t, "sink.web.rows=payload", "sink.web.field.v=row as integer")
	for arguments, want := range map[string]string{
		"":                                    "give topic=",
		`topic=a/1 payload=[1,"2"]`:           `"v":2}`,
		"topic=a/1 payload-base64=WzNd":       `"v":3}`,
		"topic=a/1 payload=[1,2.5]":           "row 2: sink.web.field.v",
		"topic=a/1 payload=[2.5] field.v=row": `"v":2.5}`,
		"topic=a/1 payload=[]":                "skipped",
		"topic=b/1 payload=[]":                "matches a/#",
		"topic=a/1 field.v=match.1":           "no pattern",
		"topic=a/1 url=http://other/":         "cannot be tried",
	} {
		if got := r.Admin("sink test name=web " + arguments); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", arguments, got, want)
		}
	}
	r.publish("a/1", "[7]")
	r.receives(`"v":7}`)
	r.shows("sink test name=web", strings.TrimSpace(r.received.String())) // and nothing else was sent
	r.down.Store(true)
	r.publish("a/1", "[8]")
	r.shows("sink test name=web", `"v":8}`)
}
