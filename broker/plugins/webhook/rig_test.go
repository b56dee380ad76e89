package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// rig is an engine with one endpoint, whose answers the test sets.
type rig struct {
	t       *testing.T
	e       *Engine
	hooks   *Hooks
	url     string
	alarms  *alarm.List
	metrics *Metrics
	log     *syncBuffer

	mu     sync.Mutex
	says   string // the answer's body
	status int
	header string // Cache-Control
	got    chan request
}

type request struct {
	hook string
	body string
}

type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// defaults is the configuration as conf fills it, without webhooks.
func defaults() *Config {
	return &Config{MaxConnections: 100, IdleTimeout: time.Minute, MaxWaiting: 1000, Hooks: map[string]HookConfig{},
		Security: Security{MinVersion: "tlsv1.2", Verify: true, Depth: 100, UseCRLs: true}}
}

func urlOf(t *testing.T, text string) (u URL) {
	t.Helper()
	if err := u.UnmarshalText([]byte(text)); err != nil {
		t.Fatal(err)
	}
	return u
}

// unstartedRig returns a rig without a server and an engine.
func unstartedRig(t *testing.T, url string) *rig {
	return &rig{t: t, url: url, alarms: new(alarm.List), metrics: new(Metrics), log: &syncBuffer{}, says: `{"result":"ok"}`, status: 200, got: make(chan request, 1000)}
}

func newRig(t *testing.T, cfg *Config) *rig {
	t.Helper()
	r := unstartedRig(t, "")
	server := httptest.NewServer(http.HandlerFunc(r.serve))
	t.Cleanup(server.Close)
	r.url = server.URL
	r.start(cfg)
	return r
}

func (r *rig) start(cfg *Config) {
	r.t.Helper()
	e, err := Start(cfg, Deps{Edits: &Edits{}, Log: slog.New(slog.NewTextHandler(r.log, nil)), Metrics: r.metrics, Alarms: r.alarms, Changed: func() {}})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { e.End()() })
	r.e, r.hooks = e, &Hooks{engine: e}
}

func (r *rig) serve(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.Method != http.MethodPost || q.Header.Get("Content-Type") != "application/json" {
		r.t.Errorf("got %s with %v", q.Method, q.Header)
	}
	r.got <- request{q.Header.Get("vernemq-hook"), string(body)}
	if r.header != "" {
		w.Header().Set("Cache-Control", r.header)
	}
	w.WriteHeader(r.status)
	_, _ = io.WriteString(w, r.says)
}

func (r *rig) answers(status int, body string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status, r.says = status, body
}

// register registers the rig's endpoint for a hook.
func (r *rig) register(name string, change func(*Webhook)) {
	r.t.Helper()
	w := Webhook{Hook: name, Endpoint: urlOf(r.t, r.url), Base64: true, Timeout: 5 * time.Second}
	if change != nil {
		change(&w)
	}
	if err := r.e.Register(w); err != nil {
		r.t.Fatal(err)
	}
}

// next returns the next request.
func (r *rig) next() request {
	r.t.Helper()
	select {
	case q := <-r.got:
		return q
	case <-time.After(10 * time.Second):
		r.t.Fatal("no request")
		return request{}
	}
}

// silent checks that there was no request.
func (r *rig) silent() {
	r.t.Helper()
	select {
	case q := <-r.got:
		r.t.Errorf("an unexpected request: %+v", q)
	default:
	}
}

// same compares JSON texts.
func same(t *testing.T, what, got, want string) {
	t.Helper()
	var g, w any
	if err := json.Unmarshal([]byte(got), &g); err != nil {
		t.Errorf("%s: %v: %s", what, err, got)
		return
	}
	if err := json.Unmarshal([]byte(want), &w); err != nil {
		t.Fatal(err)
	}
	a, _ := json.MarshalIndent(g, "", " ")
	b, _ := json.MarshalIndent(w, "", " ")
	if string(a) != string(b) {
		t.Errorf("%s: got\n%s\nwant\n%s", what, a, b)
	}
}

func client(v mqtt.Version) *hook.Client {
	return &hook.Client{Key: mqtt.SessionKey{Mountpoint: "m", ClientID: "c"}, Username: "u", HasUser: true, Version: v, Peer: netip.MustParseAddrPort("192.0.2.1:1234")}
}

func message(payload string) *mqtt.Message {
	return &mqtt.Message{Topic: "a/b", Payload: []byte(payload), QoS: 1}
}

var background = context.Background()

func has(t *testing.T, what, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("%s: got %s, want %q", what, got, w)
		}
	}
}
