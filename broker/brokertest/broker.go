package brokertest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/explain"
	"github.com/lunemq/lunemq/broker/plugins/httppub"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/plugins/pubsub"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Options of a broker under test. The zero value is a broker that permits everything, on a free port.
type Options struct {
	Set   []string    // settings, as KEY=VALUE
	ACL   string      // content of the ACL file; "topic #" unless given
	Store store.Store // a new memstore unless given
	Log   *slog.Logger
	// Pressure may be nil.
	Pressure *pressure.Watch
	// Alarms receives the broker's alarms; a new list unless given.
	Alarms *alarm.List
	// Plugins are added to acl, passwd, explain, pubsub and http_pub. One with hooks needs plugins.NAME=on in Set.
	Plugins []broker.Plugin
	// Loading leaves the broker in its startup phase: the test calls Load.
	Loading bool
	// Prepare is called before the first client may connect.
	Prepare func(*core.Broker)
	// Network accepts the clients of listener.tcp.default instead of a socket; no goroutine of the broker
	// then blocks in a system call.
	Network Network
}

// Network is a listener in memory, and how to reach it.
type Network interface {
	net.Listener
	Dial() (net.Conn, error)
}

// keeper is a listener.Keeper that has the Network.
type keeper struct{ Network }

// Take implements listener.Keeper.
func (k keeper) Take(value.Address) net.Listener { return k.Network }

// Keep implements listener.Keeper.
func (keeper) Keep(string, net.Listener) {}

// Forget implements listener.Keeper.
func (keeper) Forget(string) {}

// Broker is a broker under test; the test's end stops it.
type Broker struct {
	*core.Broker
	Host      *broker.Broker    // has the plugins and the configuration
	Addr      string            // of listener.tcp.default
	Addrs     map[string]string // "tcp.default" -> address
	t         testing.TB
	dial      func() (net.Conn, error)
	publisher broker.RouteProvider
}

// program returns a program with the plugins of every broker under test, and more.
func program(more ...broker.Plugin) *broker.Program {
	return &broker.Program{Plugins: append([]broker.Plugin{acl.Plugin(), passwd.Plugin(), explain.Plugin(), pubsub.Plugin()}, more...)}
}

// schemas caches the results of schemaOf. Building a schema costs more than the rest of a broker's start.
var schemas sync.Map

// schemaOf returns the schema of a program. Cross-checks are told apart by their code, so they must not capture state.
func schemaOf(t testing.TB, p *broker.Program) *conf.Schema {
	t.Helper()
	key := ""
	for _, x := range p.Plugins {
		key += x.Name() + " "
	}
	for _, section := range p.Sections() {
		if typ := reflect.TypeOf(section); typ.Kind() == reflect.Pointer {
			key += fmt.Sprintf("%p ", typ)
		} else {
			key += fmt.Sprintf("%v ", section)
		}
	}
	if s, ok := schemas.Load(key); ok {
		return s.(*conf.Schema)
	}
	s, err := p.Schema()
	if err != nil {
		t.Fatal(err)
	}
	schemas.Store(key, s)
	return s
}

func load(t testing.TB, p *broker.Program, set []string) *conf.Result {
	t.Helper()
	noFiles := func(string) ([]byte, error) { return nil, os.ErrNotExist } // not the runtime.conf of an installed broker
	res, err := schemaOf(t, p).Load(conf.Sources{Set: set, ReadFile: noFiles})
	if err == nil {
		err = res.Err()
	}
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// Config returns the configuration of a core for assignments (KEY=VALUE).
func Config(t testing.TB, set ...string) *core.Config {
	t.Helper()
	return broker.Core(load(t, program(), set))
}

// Assemble returns a broker with plugins as in Options, see broker.Program.Assemble. The test opens and closes it.
func Assemble(t testing.TB, parts core.Parts, plugins []broker.Plugin, set ...string) *broker.Broker {
	t.Helper()
	p := program(plugins...)
	b, err := p.Assemble(load(t, p, set), parts)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// settings returns o.Set after the settings of every broker under test.
func (o Options) settings(t testing.TB) []string {
	t.Helper()
	if o.ACL == "" {
		o.ACL = "topic #\n"
	}
	rules := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(rules, []byte(o.ACL), 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"listener.tcp.default=127.0.0.1:0", "allow_anonymous=on", "plugins.passwd=off", "acl.acl_file=" + rules}, o.Set...)
}

// Node makes a broker under test a whole program, with a data directory and a cluster.
type Node struct {
	broker.Options // the log goes to the test
	Cluster        broker.Cluster
	Dial           func() (net.Conn, error) // connects a client
}

// NewNode returns a broker as lunemq serve makes it, with Set, ACL and Plugins of o. The caller starts and closes its
// Host, and sets its core.
func NewNode(t testing.TB, o Options, n Node) *Broker {
	t.Helper()
	publisher := httppub.Plugin()
	p := program(append([]broker.Plugin{publisher}, o.Plugins...)...)
	p.Cluster, n.Stderr = n.Cluster, writer{t}
	host, err := p.New(load(t, p, o.settings(t)), n.Options)
	if err != nil {
		t.Fatal(err)
	}
	return &Broker{Host: host, publisher: publisher.(broker.RouteProvider), t: t, dial: n.Dial}
}

// Start starts a broker.
func Start(t testing.TB, o Options) *Broker {
	t.Helper()
	if o.Store == nil {
		o.Store = memstore.New()
	}
	if o.Log == nil {
		o.Log = slog.New(slog.NewTextHandler(writer{t}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	panicked := func(err error, stack []byte) { t.Errorf("%v\n%s", err, stack) }
	parts := core.Parts{Log: o.Log, Store: o.Store, Pressure: o.Pressure, Alarms: o.Alarms}
	if o.Network != nil {
		parts.Engine, parts.Sockets = goroutine.New(goroutine.Options{Linger: time.Second, Panicked: panicked}), keeper{o.Network}
	} else {
		parts.Engine = core.NewEngine(time.Second, panicked)
	}
	publisher := httppub.Plugin()
	host := Assemble(t, parts, append([]broker.Plugin{publisher}, o.Plugins...), o.settings(t)...)
	b := host.Core()
	if o.Prepare != nil {
		o.Prepare(b)
	}
	ready, err := b.Open()
	if err != nil {
		t.Fatal(err)
	}
	if !o.Loading {
		if err := b.Load(context.Background()); err != nil {
			t.Fatal(err)
		}
		b.SetReady()
	}
	x := &Broker{Broker: b, Host: host, publisher: publisher.(broker.RouteProvider), Addrs: map[string]string{}, t: t}
	x.dial = func() (net.Conn, error) { return net.Dial("tcp", x.Addr) }
	if o.Network != nil {
		x.dial = o.Network.Dial
	}
	for _, part := range ready {
		name, addr, _ := strings.Cut(part, "=")
		x.Addrs[name] = addr
	}
	x.Addr = x.Addrs["tcp.default"]
	t.Cleanup(x.Stop)
	return x
}

// Stop stops the broker; further calls do nothing.
func (b *Broker) Stop() {
	if b.Broker == nil {
		return
	}
	if err := b.Host.Close(); err != nil {
		b.t.Errorf("stop: %v", err)
	}
	b.Broker = nil
}

// Commands returns the admin commands of the core and of the plugins.
func (b *Broker) Commands() []admin.Command {
	return append(b.Broker.Commands(), b.Host.PluginCommands()...)
}

// Set changes settings of the running broker, and reloads the files of its plugins.
func (b *Broker) Set(assignments ...string) {
	b.t.Helper()
	if err := b.Host.Set(assignments...); err != nil {
		b.t.Fatal(err)
	}
}

// Dial opens a network connection to the broker.
func (b *Broker) Dial() net.Conn {
	b.t.Helper()
	c, err := b.dial()
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { _ = c.Close() })
	return c
}

// writer logs to the test.
type writer struct{ t testing.TB }

// Write implements io.Writer. After the test's end it is silent.
func (w writer) Write(p []byte) (int, error) {
	defer func() { _ = recover() }()
	w.t.Log(strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}

// Balanced waits until every message and delivery is accounted for, and fails the test if that does not happen.
func (b *Broker) Balanced() {
	b.t.Helper()
	diff := ""
	if !timetest.Until(Patience, func() bool { diff = b.Imbalance(); return diff == "" }) {
		b.t.Error(diff)
	}
}

// Inject routes a message as if the broker had published it.
func (b *Broker) Inject(m *mqtt.Message) int { return b.Server.Inject(time.Now(), nil, m, nil) }
