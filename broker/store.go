package broker

import (
	"context"
	"path/filepath"
	"time"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// storeOptions returns the sizes of a store on this machine.
func storeOptions(watch *pressure.Watch, alarms *alarm.List) pebblestore.Options {
	o := pebblestore.Options{Stalled: func(err error) {
		if err != nil {
			alarms.Raise(alarm.StoreFailing, "", err.Error())
		} else {
			alarms.Clear(alarm.StoreFailing, "")
		}
	}}
	if _, limit := watch.Memory(); limit > 0 {
		o.CacheBytes = min(pebblestore.DefaultCache, limit/16)
		o.MaxWaiting = int(min(pebblestore.DefaultWaiting, max(1<<20, limit/16)))
		o.MemTableBytes = int(min(pebblestore.DefaultMemTable, max(1<<20, limit/128)))
		o.MemTables = int(min(pebblestore.DefaultMemTables, max(4, limit/32/int64(o.MemTableBytes))))
	}
	if limit, reserve := pressure.Descriptors(); limit > 0 { // fewer than the reserve for files
		o.MaxOpenFiles = min(1000, max(32, reserve-64))
	}
	return o
}

// openStore returns the replicated store of the cluster, or else the one that persistence.engine names.
func (b *Broker) openStore(cfg *core.Config, watch *pressure.Watch, alarms *alarm.List) (store.Store, error) {
	c, o := conf.Section[pebblestore.Config](b.res), storeOptions(watch, alarms)
	o.Sync, o.Log, o.FS = c.Sync, b.log.area("store"), b.options.System.StoreFS()
	if cluster := b.program.Cluster; cluster != nil {
		replicated, disk, err := cluster.OpenStore(b.ctx, o)
		if b.disk = disk; replicated != nil || err != nil {
			return replicated, err
		}
	}
	if c.Engine == "memory" {
		b.log.Warn("persistent sessions and retained messages are kept in memory only and are lost when this process exits",
			"setting", "persistence.engine")
		return memstore.New(), nil
	}
	d, err := pebblestore.Open(filepath.Join(cfg.DataDir, datadir.Store), o)
	if err != nil {
		return nil, err
	}
	b.disk = d
	go restartAfterFullDisk(b.ctx, d, watch.LowDisk, func() {
		b.log.Warn("disk space is available again; restarting the broker to reopen the store")
		b.requestStop(ErrRestart)
	})
	if d.Crashed() && b.crashedPID != "" {
		b.log.Warn("unclean shutdown detected: lunemq was killed or crashed, or the machine went down", "pid", b.crashedPID,
			"remedy", "look for the cause in the log before this line and in the kernel log (journalctl -k)")
	}
	return d, nil
}

// failable is a store that reports its failure.
type failable interface {
	Failing() <-chan struct{}
	Failed() error
}

// spaceInterval is the time between two checks whether a failed store has disk space again.
const spaceInterval = 5 * time.Second

// restartAfterFullDisk calls restart when a store has failed for lack of space, and there is space
// again. Writes wait for space by themselves, but some file systems, such as NFS, report a full disk
// only in fsync, which cannot be repeated.
func restartAfterFullDisk(ctx context.Context, d failable, low func() bool, restart func()) {
	select {
	case <-d.Failing():
	case <-ctx.Done():
		return
	}
	for pebblestore.OutOfSpace(d.Failed()) {
		select {
		case <-time.After(spaceInterval):
		case <-ctx.Done():
			return
		}
		if !low() {
			restart()
			return
		}
	}
}
