package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/internal/adminserver"
	"github.com/lunemq/lunemq/broker/internal/logging"
	"github.com/lunemq/lunemq/broker/internal/records"
	"github.com/lunemq/lunemq/broker/internal/settings"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/logs"
)

var (
	// ErrClosed is the error of an operation on a broker that is closed, and of a start that was cancelled.
	ErrClosed = errors.New("broker: closed")
	// ErrRestart is the Broker.Err of a broker that must be replaced by a new one, for example to reopen its store
	// after the disk was full.
	ErrRestart = errors.New("broker: restart needed")
	// ErrPartlyApplied means that a change of settings was valid and is active, but a Reloader has failed to apply it.
	ErrPartlyApplied = settings.ErrPartlyApplied
)

// Settings are settings by name, with values as in the configuration file.
type Settings map[string]string

// Broker is an MQTT broker. Safe for concurrent use, except that Start must have returned before any other method
// but Config, Done, Err and Close is called.
type Broker struct {
	program *Program
	options Options

	ctx     context.Context // ends when the broker must stop
	cancel  context.CancelFunc
	cause   atomic.Pointer[error] // for Err
	started atomic.Bool           // Start was called
	serving atomic.Bool           // Start has succeeded, and Close was not called
	close   func() error          // runs once

	starting sync.Mutex // held during Start, so that Close waits for it

	settings   *settings.Manager
	timeSlices sync.Map // *timeslice.Group by mountpoint

	// These fields are set by Start.
	log           *logging.Log
	core          *core.Broker
	plugins       pluginSet
	records       *records.Records
	keys          *admin.Keys
	admin         *adminserver.Server
	registry      *admin.Registry
	disk          store.Store // a *pebblestore.Store (see TestPlugins_CompileLittle); nil = sessions are kept in memory only
	crashedPID    string      // process ID of the previous broker if it was killed or has crashed
	addresses     []string
	cleanups      []func() // called in reverse order after the stop
	requestsEnded sync.Once
}

// Options connect a broker with its process. The zero value suits a broker inside another program.
type Options struct {
	// Stdout and Stderr are the consoles that log.console.stream selects. nil = those of the process.
	Stdout, Stderr io.Writer
	// Sockets keeps listening sockets over a restart of the process. It may be nil.
	Sockets listener.Keeper
	// System is the machine; nil = the operating system.
	System System
	// TuneGC lets the broker adapt the garbage collector of the whole process to its load and to memory_limit. It also lowers
	// GOMAXPROCS to one for each 64 MB of that limit.
	TuneGC bool
	// Exits promises that the process exits after Close. That may then return while the work of a tenant, plugins and the store
	// still run, so that no tenant can delay a restart.
	Exits bool
	// Reloading, if set, is called when a reload of the configuration begins. done is called at its end, with Status.
	Reloading func() (done func(status string))
}

// New returns a broker with settings and plugins, which Start starts. Settings that are not given have the defaults
// of lunemq.conf(5), except:
//
//   - All plugins are on.
//   - Without data_dir, sessions and retained messages are kept in memory and end with the broker. Its other files are
//     in a temporary directory.
//   - admin.socket is DATA_DIR/admin.sock.
//
// The error names the first setting that is unknown or invalid. For a configuration file or a cluster, see Program.
func New(settings Settings, plugins ...Plugin) (*Broker, error) {
	p := &Program{Version: "embedded", Plugins: plugins}
	if _, err := p.Schema(); err != nil {
		return nil, err
	}
	all := Settings{}
	for _, x := range plugins {
		if hasHooks(x) {
			all["plugins."+x.Name()] = "on"
		}
	}
	dir, temporary := settings["data_dir"], settings["data_dir"] == ""
	if temporary {
		dir = filepath.Join(os.TempDir(), "lunemq-"+rand.Text()[:10])
		all["persistence.engine"] = "memory"
	}
	all["admin.socket"] = filepath.Join(dir, "admin.sock")
	maps.Copy(all, settings)
	all["data_dir"] = dir
	var from conf.Sources
	for _, key := range slices.Sorted(maps.Keys(all)) {
		from.Set = append(from.Set, key+"="+all[key])
	}
	cfg, err := p.Load(from)
	if err != nil {
		return nil, err
	}
	b, err := p.New(cfg, Options{})
	if err == nil && temporary {
		b.onClose(func() { _ = os.RemoveAll(dir) })
	}
	return b, err
}

// New returns a broker for a configuration that Load has returned. It fails if that has errors.
func (p *Program) New(cfg *conf.Result, o Options) (*Broker, error) {
	if err := cfg.Err(); err != nil {
		return nil, err
	}
	if o.System == nil {
		o.System = operatingSystem{}
	}
	b := &Broker{program: p, options: o, settings: settings.New(cfg)}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.close = sync.OnceValue(b.shutDown)
	return b, nil
}

// Assemble returns a broker that has only its core and its plugins: no data directory, log outputs, admin socket or
// cluster. The plugins run. The caller calls Open, Load and SetReady of Core, and then Close. It is meant for test
// kits, which supply the store and the network.
func (p *Program) Assemble(cfg *conf.Result, parts core.Parts) (*Broker, error) {
	b, err := p.New(cfg, Options{})
	if err != nil {
		return nil, err
	}
	b.started.Store(true)
	b.log = &logging.Log{Log: &logs.Log{Logger: parts.Log}}
	parts.Alarms = cmp.Or(parts.Alarms, new(alarm.List))
	b.prepare(shared.New(), parts.Alarms)
	if err := b.assemble(parts); err != nil {
		return nil, err
	}
	b.serving.Store(true)
	return b, nil
}

// config returns the settings of the core.
func (b *Broker) config() *core.Config { return Core(b.Config()) }

// Start opens the store and the listeners, starts the plugins, and returns when the broker serves clients. If ctx ends
// before that, the broker stops as with Done; afterwards ctx has no effect. After an error all resources are
// released. A broker can be started only once.
func (b *Broker) Start(ctx context.Context) error {
	if b.started.Swap(true) {
		return errors.New("broker: Start was already called; use New to create another broker")
	}
	b.starting.Lock()
	defer b.starting.Unlock()
	if b.ctx.Err() != nil {
		return ErrClosed
	}
	defer context.AfterFunc(ctx, b.cancel)()
	err := b.start()
	if err == nil {
		b.serving.Store(true)
		return nil
	}
	if cluster := b.program.Cluster; cluster != nil && b.Err() == nil {
		cluster.StartFailed(err)
	}
	b.cancel()
	if b.core != nil {
		b.plugins.beginClose()
		_ = b.core.Stop(Core(b.Config()).ShutdownTimeout) // err is the cause
	}
	if errors.Is(err, ErrClosed) && b.Err() == nil {
		b.log.Info("lunemq stopped")
	}
	_ = b.close()
	return err
}

// Addresses returns "NAME=ADDRESS" for each socket that Start has opened, such as "tcp.default=127.0.0.1:1883".
func (b *Broker) Addresses() []string { return slices.Clone(b.addresses) }

// Address returns the address of one of Addresses, or "". It has the actual port of a listener with the port 0.
func (b *Broker) Address(name string) string {
	for _, x := range b.addresses {
		if address, ok := strings.CutPrefix(x, name+"="); ok {
			return address
		}
	}
	return ""
}

// Config returns the active configuration. The caller must not change its values.
func (b *Broker) Config() *conf.Result { return b.settings.Active() }

// Reload reads the configuration and the files that it names again, and returns what has changed. An error raises the
// alarm config_reload_failed. Unless it is ErrPartlyApplied, everything stays as it was.
func (b *Broker) Reload() ([]conf.Change, error) {
	if !b.serving.Load() {
		return nil, ErrClosed
	}
	return b.settings.Reload()
}

// Set changes settings of the running broker until it is closed, like lunemq-admin set. Each assignment is KEY=VALUE.
// After an error other than ErrPartlyApplied nothing has changed.
func (b *Broker) Set(assignments ...string) error {
	if !b.serving.Load() {
		return ErrClosed
	}
	return b.settings.Set(assignments...)
}

// reloading implements settings.Deps.Reloading.
func (b *Broker) reloading() (done func()) {
	if b.options.Reloading == nil {
		return func() {}
	}
	report := b.options.Reloading()
	return func() { report(b.Status()) }
}

// reconfigure implements settings.Deps.Changed.
func (b *Broker) reconfigure(cfg *core.Config) {
	if b.core.Keys != nil { // not made by Assemble
		b.log.Apply(cfg.Log)
		b.keys.Apply(keysConfig(cfg.Admin))
	}
}

// Status returns one line for a service manager: what the operator has to do before clients can connect, or else the
// name of the node.
func (b *Broker) Status() string {
	cfg := b.Config()
	return cmp.Or(b.pluginStatus(cfg), "serves "+Core(cfg).NodeName.String())
}

// pluginStatus returns the status of a StatusReporter, unless there are users that the configuration does not show.
func (b *Broker) pluginStatus(cfg *conf.Result) string {
	if b.core != nil && b.core.Listeners.ChecksUsers() {
		return ""
	}
	return b.program.status(cfg)
}

// Commands returns the commands that lunemq-admin can run.
func (b *Broker) Commands() *admin.Registry { return b.registry }

// PluginCommands returns the admin commands of the plugins. Start includes them in Commands.
func (b *Broker) PluginCommands() (list []admin.Command) {
	for _, h := range b.plugins.hosts {
		if p, ok := h.plugin.(CommandProvider); ok {
			list = append(list, p.Commands(h)...)
		}
	}
	return list
}

// Log returns the log of the broker.
func (b *Broker) Log() *slog.Logger { return b.log.Logger }

// Core returns the internals of the broker. They are not a stable API.
func (b *Broker) Core() *core.Broker { return b.core }

// Done is closed when the broker cannot continue, or Close was called. The caller must then call Close.
func (b *Broker) Done() <-chan struct{} { return b.ctx.Done() }

// Err returns why Done was closed: ErrRestart, a failure such as that of the disk, or nil after an orderly end, as
// when the node has left its cluster.
func (b *Broker) Err() error {
	if cause := b.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// requestStop closes Done. The first cause that is not nil is kept, except that a restart has priority.
func (b *Broker) requestStop(cause error) {
	if errors.Is(cause, ErrRestart) {
		b.cause.Store(&cause)
	} else if cause != nil {
		b.cause.CompareAndSwap(nil, &cause)
	}
	b.cancel()
}

// Close stops the plugins, disconnects all clients, commits persistent data and releases all resources. It returns an
// error if the store fails, or if work is left after shutdown_timeout. Further calls return the same result. During
// Start it cancels the start, and waits for it.
//
// Spec: MQTT 5.0 §3.14 (0x8B).
func (b *Broker) Close() error {
	b.cancel()
	b.starting.Lock()
	defer b.starting.Unlock()
	return b.close()
}

func (b *Broker) shutDown() error {
	b.cancel()
	defer func() {
		for _, f := range slices.Backward(b.cleanups) {
			f()
		}
	}()
	if !b.serving.Swap(false) {
		return nil
	}
	b.log.Info("lunemq stopping")
	b.core.Alarms.Freeze()
	b.plugins.beginClose()
	err := b.core.Stop(Core(b.Config()).ShutdownTimeout)
	if errors.Is(err, core.ErrTenantBusy) {
		b.log.Warn("lunemq stopped early; stored wills are published after the restart or failover", "reason", err)
		return nil
	}
	b.awaitRequests()
	if err != nil && !errors.Is(err, store.ErrFenced) {
		b.log.Error("shutdown was not clean", "err", err)
		return err
	}
	b.log.Info("lunemq stopped")
	return nil
}

// awaitRequests waits for the admin socket and the HTTP listeners, once. A request may still be routing a tenant's message.
func (b *Broker) awaitRequests() {
	b.requestsEnded.Do(func() {
		ctx, served := b.core.WithTenantLimit(context.Background(), Core(b.Config()).ShutdownTimeout)
		go func() {
			b.admin.Wait()
			served()
		}()
		<-ctx.Done()
	})
}

// onClose adds a function that is called after the stop, before those that were added earlier.
func (b *Broker) onClose(f func()) { b.cleanups = append(b.cleanups, f) }

func keysConfig(a core.AdminConfig) admin.KeysConfig {
	return admin.KeysConfig{MinLength: a.MinKey, MaxDays: a.MaxExpiry}
}

// console returns the stream for log.console = console.
func (o Options) console(c core.LogConfig) io.Writer {
	if c.Stream == "stdout" {
		return cmp.Or[io.Writer](o.Stdout, os.Stdout)
	}
	return cmp.Or[io.Writer](o.Stderr, os.Stderr)
}
