package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/debug"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/internal/adminserver"
	"github.com/lunemq/lunemq/broker/internal/logging"
	"github.com/lunemq/lunemq/broker/internal/records"
	"github.com/lunemq/lunemq/broker/internal/settings"
	"github.com/lunemq/lunemq/broker/internal/storage"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// start opens the parts of the broker, each after those that it needs.
func (b *Broker) start() (err error) {
	cfg := b.config()
	if b.log, err = logging.Open(cfg.Log, b.options.console(cfg.Log)); err != nil {
		return err
	}
	b.onClose(b.log.Close)
	alarms := new(alarm.List)
	if err := b.openDataDir(cfg, alarms); err != nil {
		return err
	}
	parts, err := b.openParts(cfg, alarms)
	if err != nil {
		return err
	}
	var gc *pressure.Collector
	if b.options.TuneGC {
		gc = pressure.NewCollector(parts.Pressure)
		b.onClose(gc.Close)
	}
	b.log.Info("lunemq starting", "version", b.program.Version, "node", cfg.NodeName.String(), "data_dir", cfg.DataDir)
	if err := b.assemble(parts); err != nil {
		return err
	}
	b.settings.Follow(b.ctx)
	if !b.records.Clustered() {
		b.caughtUp()
	}
	if first := b.pluginStatus(b.Config()); first != "" {
		b.log.Warn(first)
	}
	if err := b.listen(Core(b.Config())); err != nil {
		return err
	}
	if err := b.load(cfg, gc); err != nil {
		return err
	}
	cluster := b.program.Cluster
	if cluster != nil {
		if err := cluster.Join(b.ctx); err != nil {
			return err
		}
	}
	if b.records.Clustered() && b.ctx.Err() == nil {
		b.caughtUp()
	}
	b.core.SetReady()
	if cluster != nil {
		cluster.Ready()
	}
	for _, o := range b.log.Outputs() { // whoever has seen Start return finds the start in the log
		if o.Flush != nil {
			o.Flush()
		}
	}
	return nil
}

// openDataDir creates data_dir and the directory of the admin socket, and locks data_dir against other processes.
func (b *Broker) openDataDir(cfg *core.Config, alarms *alarm.List) error {
	unlock, died, err := b.options.System.LockDataDir(cfg)
	if err != nil {
		return err
	}
	b.crashedPID = died
	b.onClose(unlock)
	replica, err := records.Load(b.options.System.RecordsFS(), cfg.DataDir)
	if err != nil {
		return err
	}
	b.onClose(replica.Close)
	b.prepare(replica, alarms)
	if cluster := b.program.Cluster; cluster != nil && cluster.ID(b.Config()) != "" {
		b.records.ExpectCluster()
	}
	if err := b.keys.ImportFile(b.ctx, filepath.Join(cfg.DataDir, datadir.Keys)); !errors.Is(err, shared.ErrNoQuorum) {
		return err
	}
	return nil // see caughtUp
}

// prepare creates the parts that a broker needs before it has a core.
func (b *Broker) prepare(replica *shared.Replica, alarms *alarm.List) {
	b.records = records.New(replica, records.Deps{DataDir: b.config().DataDir, Log: b.log.Logger, Alarms: alarms, Applied: b.plugins.rebuildIfStale})
	b.keys = admin.NewKeys(replica, keysConfig(b.config().Admin), rand.Reader)
	b.admin = adminserver.New(adminserver.Deps{Version: b.program.Version, Log: b.log.Log, Keys: b.keys, Routes: b.program.routes})
}

// caughtUp is called once, when the node has the shared records of the reachable members, or has none to ask.
func (b *Broker) caughtUp() {
	if b.records.Clustered() {
		b.records.ImportKeys(b.ctx, b.keys)
	}
	b.records.StartMirrors()
	b.plugins.rebuild() // also waits for one that is running
	b.core.Server.Admission.Open()
}

// limitProcessors lowers GOMAXPROCS to what memory_limit has room for. It comes before the parts whose size depends on that.
func (b *Broker) limitProcessors(w *pressure.Watch) {
	available := runtime.GOMAXPROCS(0)
	if n := w.Processors(available); b.options.TuneGC && n < available {
		b.log.Info("the broker uses one processor for each 64 MB of memory_limit; for more, raise it and restart", "processors", n, "available", available)
		runtime.GOMAXPROCS(n)
		b.onClose(func() { runtime.GOMAXPROCS(available) })
	}
}

// openParts opens what the core is made of. In a cluster it may wait for other nodes.
func (b *Broker) openParts(cfg *core.Config, alarms *alarm.List) (p core.Parts, err error) {
	p = core.Parts{Version: b.program.Version, Log: b.log.Logger, Keys: b.keys, Alarms: alarms, Sockets: b.options.Sockets}
	p.Pressure = pressure.NewWithMeter(&cfg.Pressure, cfg.DataDir, p.Alarms, b.options.System.Meter())
	b.onClose(p.Pressure.Close)
	b.limitProcessors(p.Pressure)
	if cluster := b.program.Cluster; cluster != nil {
		parent := &Parent{Config: b.Config(), Version: p.Version, Log: p.Log, Alarms: p.Alarms, Pressure: p.Pressure, Shared: b.records.Replica,
			System: b.options.System, broker: b}
		if err := cluster.Open(parent); err != nil {
			return p, err
		}
	}
	if conf.Section[pebblestore.Config](b.Config()).Engine != "memory" {
		p.Pressure.Reserve(pressure.MinDiskReserve)
	}
	if p.Store, err = b.openStore(cfg, p.Pressure, p.Alarms); err != nil {
		return p, err
	}
	p.Engine = b.options.System.NewEngine(func(err error, stack []byte) { b.log.Error("panic", "err", err, "stack", string(stack)) })
	return p, nil
}

// openStore returns the replicated store of the cluster, or else the one that persistence.engine names.
func (b *Broker) openStore(cfg *core.Config, watch *pressure.Watch, alarms *alarm.List) (store.Store, error) {
	c, o := conf.Section[pebblestore.Config](b.Config()), storage.Options(watch, alarms)
	o.Sync, o.Log, o.FS = c.Sync, b.log.Area("store"), b.options.System.StoreFS()
	if cluster := b.program.Cluster; cluster != nil {
		replicated, disk, err := cluster.OpenStore(b.ctx, o)
		b.disk = disk
		if replicated != nil || err != nil {
			return replicated, err
		}
	}
	if c.Engine == "memory" {
		b.log.Warn("persistent sessions and retained messages are kept in memory only and are lost when this process exits",
			"setting", "persistence.engine")
		if _, err := o.FS.Stat(filepath.Join(cfg.DataDir, datadir.Store)); err == nil {
			b.log.Warn("data_dir has a store, whose sessions and messages are ignored", "remedy", "remove the setting persistence.engine to use it, "+
				"or delete it so that they cannot return later")
		}
		return memstore.New(), nil
	}
	d, err := pebblestore.Open(filepath.Join(cfg.DataDir, datadir.Store), o)
	if err != nil {
		return nil, err
	}
	b.disk = d
	go storage.RestartAfterFullDisk(b.ctx, d, watch.LowDisk, func() {
		b.log.Warn("disk space is available again; restarting the broker to reopen the store")
		b.requestStop(ErrRestart)
	})
	if d.Crashed() && b.crashedPID != "" {
		b.log.Warn("unclean shutdown detected: lunemq was killed or crashed, or the machine went down", "pid", b.crashedPID,
			"remedy", "look for the cause in the log before this line and in the kernel log (journalctl -k)")
	}
	return d, nil
}

// assemble creates the core and starts the plugins. After an error the engine and the store are closed, and b.core is nil.
func (b *Broker) assemble(parts core.Parts) error {
	parts.ParseListeners = conf.Fill[listener.Config]
	parts.Shared = b.records.Replica
	parts.PluginMetrics = b.program.pluginMetrics(b.Config)
	var c *core.Broker
	var err error
	if parts.AlarmNames, err = b.program.Alarms(); err == nil {
		c, err = core.New(b.config(), parts)
	}
	if err != nil {
		parts.Engine.Close(err)
		_ = parts.Store.Close()
		return err
	}
	b.core, b.plugins.broker, c.Drained, c.Exits = c, b, b.plugins.endClose, b.options.Exits
	b.admin.Audit.Open(c.Ledger)
	b.log.LimitTenants(logs.Tenants{
		Has: func(mountpoint string) bool { return c.Server.Tenants.Of(mountpoint) != nil },
		ShortDisk: func() bool {
			_, minFree := c.Pressure.ShortDisk()
			return minFree > 0
		},
	})
	b.settings.Deps = settings.Deps{Program: b.program, Plugins: &b.plugins, Records: b.records, Log: b.log.Logger, Metrics: c.Metrics,
		Alarms: c.Alarms, Reloading: b.reloading, Changed: b.reconfigure}
	for _, x := range b.program.Plugins {
		b.plugins.hosts = append(b.plugins.hosts, newHost(b, x))
	}
	c.Metrics.Exporters.Set(b.plugins.exporterTargets)
	if err := b.plugins.start(b.Config()); err != nil {
		_ = c.Stop(b.config().ShutdownTimeout) // err is the cause
		b.core = nil
		return err
	}
	return nil
}

// listen opens the listeners for other nodes, clients and operators, in this order.
func (b *Broker) listen(cfg *core.Config) (err error) {
	var links []string
	if cluster := b.program.Cluster; cluster != nil {
		if links, err = cluster.Attach(b.core); err != nil {
			return err
		}
	}
	clients, err := b.core.Open()
	if err != nil {
		return err
	}
	operators, err := b.openAdmin(cfg)
	if err != nil {
		return err
	}
	b.addresses = slices.Concat(clients, links, operators)
	for _, x := range running[AddressProvider](&b.plugins) {
		b.addresses = append(b.addresses, x.Addresses()...)
	}
	return nil
}

// openAdmin serves the commands of all parts, and returns the addresses of the HTTP listeners.
func (b *Broker) openAdmin(cfg *core.Config) (addresses []string, err error) {
	r := admin.NewRegistry()
	r.Memory, r.Log = b.core.Node.RequestMemory(), b.core.Log
	r.HasTenants = func() bool { return len(b.core.Tenants.All()) > 0 }
	if cluster := b.program.Cluster; cluster == nil {
		r.Join(cfg.NodeName.String(), nil)
	} else if err := cluster.ServeCommands(r); err != nil {
		return nil, err
	}
	disk, _ := b.disk.(*pebblestore.Store)
	stored := &storage.Admin{Disk: disk, Shared: b.records.Replica, DataDir: cfg.DataDir, Node: b.core.NodeName(), Version: b.program.Version,
		FailedOver: b.core.Failovers.Stores, Tenants: b.core.Tenants, Pressure: b.core.Pressure}
	commands := slices.Concat(b.settings.WithPersistFlag(b.core.Commands()), b.PluginCommands(), stored.Commands(), b.log.Commands(),
		debug.Commands(b.program.FullVersion(), b.log.Recent), b.records.Commands(), b.settings.Commands(), r.HelpCommands())
	commands = append(commands, b.admin.Audit.Command(), adminserver.LedgerCommand(b.core), adminserver.ExporterCommand(b.plugins.exporterTargets))
	if err := r.Add(commands...); err != nil {
		return nil, err
	}
	b.registry = r
	socket, err := b.options.System.ListenAdmin(cfg.Admin.Socket)
	if err != nil {
		return nil, err
	}
	b.onClose(b.awaitRequests) // also if the start is interrupted: a command may have caused that
	return b.admin.Open(b.ctx, b.core, socket, r)
}

// loadingGC is the lowest GOGC while persistent sessions are loaded.
const loadingGC = 400

// load restores the persistent sessions while clients already connect. A stop waits up to shutdown_timeout for
// that, since wills may have to be stored for them. gc may be nil.
func (b *Broker) load(cfg *core.Config, gc *pressure.Collector) error {
	loading, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(b.ctx, func() {
		defer time.AfterFunc(cfg.ShutdownTimeout, cancel).Stop()
		<-loading.Done()
	})()
	if gc != nil {
		gc.SetMinimum(loadingGC)
		defer gc.ResetMinimum()
	}
	return b.core.Load(loading)
}
