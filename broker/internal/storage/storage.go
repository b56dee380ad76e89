package storage

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Options returns the sizes of a store on this machine.
func Options(watch *pressure.Watch, alarms *alarm.List) pebblestore.Options {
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

// failable is a store that reports its failure.
type failable interface {
	Failing() <-chan struct{}
	Failed() error
}

// spaceInterval is the time between two checks whether a failed store has disk space again.
const spaceInterval = 5 * time.Second

// RestartAfterFullDisk calls restart when a store has failed for lack of space, and there is space
// again. Writes wait for space by themselves, but some file systems, such as NFS, report a full disk
// only in fsync, which cannot be repeated.
func RestartAfterFullDisk(ctx context.Context, d failable, low func() bool, restart func()) {
	select {
	case <-d.Failing():
	case <-ctx.Done():
		return
	}
	for pebblestore.OutOfSpace(d.Failed()) && retry.Sleep(ctx, spaceInterval) {
		if !low() {
			restart()
			return
		}
	}
}
