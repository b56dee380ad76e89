package storage

import (
	"context"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Between two compactions, a store may grow by this part of the space that is left above min_free_disk, and by at least minGrowth bytes. The
// ledger does not know of replaced data, so this is what bounds it.
const (
	growthDivisor = 4
	minGrowth     = 16 << 20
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
	o.MayCompact = func() error { return roomToCompact(watch) }
	o.Lagging = watch.NoteLag
	o.MaxGrowth = func() int64 {
		if watch.DiskSize() == 0 {
			return 0
		}
		return max(minGrowth, (watch.FreeDisk()-watch.MinDisk())/growthDivisor)
	}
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

// roomToCompact returns an error if another step of a compaction could fill the disk. It may use the space below min_free_disk, because it is
// the remedy for a lack of that.
func roomToCompact(watch *pressure.Watch) error {
	if watch == nil {
		return nil
	}
	watch.SpareDisk() // takes a sample
	if free := watch.FreeDisk(); watch.DiskSize() > 0 && free < 4*pebblestore.CompactionStep {
		return fmt.Errorf("compaction has stopped, because only %d MB are free: delete other files or enlarge the disk, and run the command again", free>>20)
	}
	return nil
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
