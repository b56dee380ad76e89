package broker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

func newBroker(t *testing.T, settings broker.Settings, plugins ...broker.Plugin) *broker.Broker {
	t.Helper()
	all := broker.Settings{"log.console": "off", "min_free_disk": "300MB"}
	maps.Copy(all, settings)
	b, err := broker.New(all, plugins...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

func start(t *testing.T, settings broker.Settings, plugins ...broker.Plugin) *broker.Broker {
	t.Helper()
	b := newBroker(t, settings, plugins...)
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// trusted returns a trusted client with subscriptions of QoS q.
func trusted(t *testing.T, b *broker.Broker, q mqtt.QoS, filters ...string) *broker.Client {
	t.Helper()
	c, err := b.Connect(t.Context(), broker.ClientOptions{Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range filters {
		if _, err := c.Subscribe(t.Context(), f, q); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// TestNew_Defaults: a broker needs neither settings nor plugins, and leaves no files behind.
func TestNew_Defaults(t *testing.T) {
	b, err := broker.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Connect(t.Context(), broker.ClientOptions{Trusted: true}); err == nil {
		t.Error("a client has connected before Start")
	}
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	trusted(t, b, 0, "#")
	if err := errors.Join(b.Close(), b.Close(), b.Err()); err != nil {
		t.Error(err)
	}
	<-b.Done()
	if _, err := os.Stat(broker.Core(b.Config()).DataDir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the temporary directory: %v", err)
	}
	if b.Start(t.Context()) == nil || !errors.Is(b.Set("max_qos=1"), broker.ErrClosed) {
		t.Error("a closed broker goes on")
	}
}

// counting is a plugin with one metric.
type counting struct {
	recorder
	definition metric.Definition
}

func (p *counting) Metrics() []metric.Definition { return []metric.Definition{p.definition} }

func TestNew_Errors(t *testing.T) {
	named := func(name string) broker.Plugin { return brokertest.Hooks(name, nil) }
	withMetric := func(name string, instrument any) []broker.Plugin {
		return []broker.Plugin{&counting{recorder{name: "p", log: new(events)}, metric.Definition{Name: name, Instrument: instrument}}}
	}
	for _, x := range []struct {
		settings broker.Settings
		plugins  []broker.Plugin
		want     string
	}{
		{broker.Settings{"max_qos": "7"}, nil, "max_qos"},
		{broker.Settings{"script.script_dir": "x"}, nil, "script.script_dir"}, // of a plugin that is not linked
		{broker.Settings{"plugins.lua": "on"}, nil, "plugins.lua"},
		{nil, []broker.Plugin{nil}, "plugin 1 is nil"},
		{nil, []broker.Plugin{named("a.b")}, "lower-case letters"},
		{nil, []broker.Plugin{named("a"), named("a")}, `two plugins are named "a"`},
		{nil, withMetric("socket_open", new(metric.Counter)), "already exists"},
		{nil, withMetric("p-count", new(metric.Counter)), "lower-case words"},
		{nil, withMetric("p_count", 1), "its instrument is int"},
	} {
		b, err := broker.New(x.settings, x.plugins...)
		if err == nil {
			err = b.Start(t.Context())
			_ = b.Close()
		}
		if err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("got %v, want %q", err, x.want)
		}
	}
}

// TestNew_DataDir: with data_dir, retained messages and the state of plugins outlast the broker.
func TestNew_DataDir(t *testing.T) {
	dir, err := os.MkdirTemp("", "data") // t.TempDir may be too long for the admin socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p, other := &recorder{name: "p", log: new(events)}, &recorder{name: "p2", log: new(events)}
	b := start(t, broker.Settings{"data_dir": dir}, p, other)
	err = trusted(t, b, 0).Publish(t.Context(), &mqtt.Message{Topic: "a", Payload: []byte("kept"), QoS: 1, Retain: true})
	if err = errors.Join(err, other.host.SaveState([]byte("state")), b.Close()); err != nil {
		t.Fatal(err)
	}
	b = start(t, broker.Settings{"data_dir": dir}, p, other)
	if m, err := trusted(t, b, 1, "a").Receive(t.Context()); err != nil || string(m.Payload) != "kept" {
		t.Errorf("got %v, %v", m, err)
	}
	for x, want := range map[*recorder]string{p: "", other: "state"} {
		if got, err := x.host.LoadState(); err != nil || string(got) != want {
			t.Errorf("state of %s: %q, %v", x.name, got, err)
		}
	}
}

// events is a list of calls.
type events struct {
	mu   sync.Mutex
	list []string
}

func (e *events) add(words ...string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = append(e.list, strings.Join(words, " "))
}

func (e *events) expect(t *testing.T, want ...string) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Equal(e.list, want) {
		t.Errorf("got %q, want %q", e.list, want)
	}
	e.list = nil
}

// recorder is a plugin without hooks that logs its life cycle. The one named b refuses max_qos = 0.
type recorder struct {
	name      string
	log       *events
	startErr  error
	reloadErr error
	host      *broker.Host
	ctx       context.Context
}

func (p *recorder) Name() string { return p.name }

func (p *recorder) Start(ctx context.Context, host *broker.Host) error {
	p.log.add("start", p.name)
	p.ctx, p.host = ctx, host
	host.OnReady(ctx, func() { p.log.add("ready", p.name) })
	return p.startErr
}

func (p *recorder) Reload(context.Context) error {
	qos, _ := p.host.Config().Get("max_qos")
	p.log.add("reload", p.name, qos.Value)
	return p.reloadErr
}

func (p *recorder) Validate(next *conf.Result) error {
	if qos, _ := next.Get("max_qos"); qos.Value == "0" && p.name == "b" {
		return errors.New("refused")
	}
	return nil
}

func (p *recorder) Stop(context.Context) error {
	p.log.add("stop", p.name, fmt.Sprint(p.ctx.Err()))
	return nil
}

// hooked is a recorder with hooks.
type hooked struct{ recorder }

func (*hooked) Hooks() hook.Plugin { return hook.Plugin{} }

func TestPlugins_LifeCycle(t *testing.T) {
	log := new(events)
	b := start(t, nil, &recorder{name: "a", log: log}, &hooked{recorder{name: "h", log: log}}, &recorder{name: "b", log: log})
	log.expect(t, "start a", "start h", "start b", "ready a", "ready h", "ready b")
	if err := b.Set("max_qos=0"); err == nil {
		t.Error("a change that a plugin refuses has succeeded")
	}
	log.expect(t)
	if err := errors.Join(b.Set("plugins.h=off"), b.Set("plugins.h=on")); err != nil {
		t.Fatal(err)
	}
	log.expect(t, "reload a 2", "reload b 2", "stop h context canceled", "start h", "ready h", "reload a 2", "reload b 2")
	_ = b.Close() // checked by the cleanup
	log.expect(t, "stop b context canceled", "stop a context canceled", "stop h context canceled")
}

func TestSet_FailedStartReachesNoRunningPlugin(t *testing.T) {
	log, failure := new(events), errors.New("planted")
	b := start(t, broker.Settings{"plugins.g": "off", "plugins.h": "off"}, &recorder{name: "a", log: log},
		&hooked{recorder{name: "g", log: log}}, &hooked{recorder{name: "h", log: log, startErr: failure}})
	log.expect(t, "start a", "ready a")
	if err := b.Set("plugins.g=on", "plugins.h=on", "max_qos=1"); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	log.expect(t, "start g", "ready g", "start h", "ready h", "stop g context canceled")
}

func TestSet_FailedReloadRaisesAlarm(t *testing.T) {
	p := &recorder{name: "a", log: new(events)}
	b := start(t, nil, p)
	for _, p.reloadErr = range []error{errors.New("planted"), nil} {
		if _, err := b.Reload(); !errors.Is(err, p.reloadErr) {
			t.Fatal(err)
		}
		if active := fmt.Sprint(p.host.Alarms.Active()); strings.Contains(active, "planted") != (p.reloadErr != nil) {
			t.Errorf("after %v: %s", p.reloadErr, active)
		}
	}
}

func TestPlugins_FailedStart(t *testing.T) {
	log, failure := new(events), errors.New("planted")
	b := newBroker(t, nil, &hooked{recorder{name: "h", log: log}}, &recorder{name: "a", log: log, startErr: failure}, &recorder{name: "b", log: log})
	if err := b.Start(t.Context()); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	log.expect(t, "start h", "start a", "stop h context canceled")
}

// onlyAnn admits the user ann, who may publish to "ann" only.
type onlyAnn struct{}

func (onlyAnn) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	if r.Client.Username == "ann" && string(r.Password) == "secret" {
		return hook.Accept, nil
	}
	return hook.Refuse, nil
}

func (onlyAnn) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if p.Message.Topic == "ann" {
		return hook.Accept, nil
	}
	return hook.Refuse, nil
}

// TestConnect_Checks: a client for a user passes the plugins, with and without a listener; a trusted one only the limits.
func TestConnect_Checks(t *testing.T) {
	b := start(t, broker.Settings{"listener.tcp.default": "127.0.0.1:0", "topic_max_depth": "2"}, brokertest.Hooks("ann", onlyAnn{}))
	refused := func(what string, err error, want mqtt.ReasonCode) {
		t.Helper()
		if r := (*client.Refusal)(nil); !errors.As(err, &r) || r.Code != want {
			t.Errorf("%s: got %v, want %v", what, err, want)
		}
	}
	for _, listener := range []string{"", "tcp.default", broker.AnyListener} {
		_, err := b.Connect(t.Context(), broker.ClientOptions{Username: "bob", Listener: listener})
		refused("login", err, mqtt.BadUserNameOrPassword)
		c, err := b.Connect(t.Context(), broker.ClientOptions{Username: "ann", Password: "secret", Listener: listener})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Publish(t.Context(), &mqtt.Message{Topic: "ann", QoS: 2}); err != nil {
			t.Error(err)
		}
		refused("publish", c.Publish(t.Context(), &mqtt.Message{Topic: "bob", QoS: 1}), mqtt.NotAuthorized)
		_, err = c.Subscribe(t.Context(), "#", 0)
		refused("subscribe", err, mqtt.NotAuthorized)
	}
	c := trusted(t, b, 1, "#")
	if err := c.Publish(t.Context(), &mqtt.Message{Topic: "bob", QoS: 1}); err != nil {
		t.Error(err)
	}
	if err := c.Publish(t.Context(), &mqtt.Message{Topic: "a/b/c", QoS: 1}); err == nil {
		t.Error("topic_max_depth does not apply to a trusted client")
	}
	remote, ack := brokertest.Connect(t, b.Address("tcp.default"), packet.Connect{Version: mqtt.V5, ClientID: "x", CleanStart: true})
	if remote.Close(); !ack.Code.IsError() {
		t.Error("a network client is trusted")
	}
}

// TestClient_PublishesWhileMessagesWait: a client that has not received yet still gets its acknowledgements, and then all
// messages in order.
func TestClient_PublishesWhileMessagesWait(t *testing.T) {
	const n = 500
	for _, q := range []mqtt.QoS{0, 1, 2} {
		c := trusted(t, start(t, nil), q, "a")
		for i := range n {
			if err := c.Publish(t.Context(), &mqtt.Message{Topic: "a", Payload: fmt.Append(nil, i), QoS: max(1, q)}); err != nil {
				t.Fatal(q, i, err)
			}
		}
		for i := range n {
			if m, err := c.Receive(t.Context()); err != nil || string(m.Payload) != fmt.Sprint(i) || m.QoS != q {
				t.Fatalf("QoS %d, message %d: got %+v, %v", q, i, m, err)
			}
		}
	}
}

// TestClient_Ends: a client ends with its context, and with the broker.
func TestClient_Ends(t *testing.T) {
	b := start(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	short, err := b.Connect(ctx, broker.ClientOptions{Trusted: true})
	if cancel(); err != nil {
		t.Fatal(err)
	}
	<-short.Done()
	c := trusted(t, b, 0)
	_ = b.Close() // checked by the cleanup
	if _, err := c.Receive(t.Context()); err == nil {
		t.Error("Receive succeeds after Close")
	}
	if err := c.Publish(t.Context(), &mqtt.Message{Topic: "a", QoS: 1}); err == nil {
		t.Error("Publish succeeds after Close")
	}
}
