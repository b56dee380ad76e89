package pressure

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// minShare is the minimum in bytes of a share of the disk.
const minShare = 1 << 30

// min_free_disk = auto is this share of the disk, up to so many bytes. What the store needs to work does not grow with the disk.
const (
	autoPercent = 5
	autoMax     = 4 << 30
)

// DiskReserve is the value of min_free_disk: auto, a size, or a percentage of the disk. The zero value is 0 bytes.
type DiskReserve struct {
	auto  bool
	share value.Share
}

// of returns the bytes to keep free on a disk of size bytes, with and without the limit autoMax.
func (r DiskReserve) of(size int64) (need, uncapped int64) {
	n := int64(r.share.Of(value.ByteSize(size)))
	if r.share.Percent > 0 {
		n = max(n, minShare)
	}
	if r.auto {
		return min(n, autoMax), n
	}
	return n, n
}

// UnmarshalText parses the written form.
func (r *DiskReserve) UnmarshalText(text []byte) error {
	next := DiskReserve{auto: string(text) == "auto"}
	if next.auto {
		next.share.Percent = autoPercent
	} else if next.share.UnmarshalText(text) != nil {
		return fmt.Errorf("%q is neither a percentage nor a size; accepted: auto, or for example 10%% or 2GB", text)
	}
	*r = next
	return nil
}

// String returns the written form.
func (r DiskReserve) String() string {
	if r.auto {
		return "auto"
	}
	return r.share.String()
}

// MarshalText returns String.
func (r DiskReserve) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// MinDiskReserve is the minimum free space for a store on disk, in bytes. Half is for its next start,
// half for temporary files during compaction.
const MinDiskReserve = 256 << 20

// space is the state of the disk. Safe for concurrent use.
type space struct {
	reserve          atomic.Int64 // minimum of need, set by Reserve
	size, free, need atomic.Int64 // bytes in all, free, and to be kept free
	uncapped         atomic.Int64 // see DiskReserve.of; the space that tenants share grows with the disk
	stores, snapshot atomic.Int64 // of SetReplicas
	quotas           atomic.Pointer[func() Quotas]
	elsewhere        atomic.Pointer[DiskShortage] // of SetReplicaShortage; nil = none
	forSnapshot      atomic.Int64                 // bytes that all tenants must leave free, at the last sample
	forQuotas        atomic.Int64                 // bytes that those with NoQuota must leave free besides
	storing          atomic.Int64                 // total of Storing
	stored           atomic.Int64                 // total of Stored
	counted          atomic.Int64                 // stored at the last sample
	sampled          atomic.Int64                 // storing at the last sample
	lagged           atomic.Pointer[time.Time]    // the last call of NoteLag, nil if that was long ago
	scarce           atomic.Bool                  // less than need, Watch.zone and these two were left at the last sample, or elsewhere is set
	low, full        atomic.Bool
	requested        atomic.Bool // the next sample includes the disk
}

// The disk is sampled after each sampleStep bytes passed to the store, and once per interval. While space is scarce it is
// an eighth of that, because left is too low by up to writeFactor times as much.
const sampleStep = 32 << 20

// writeFactor is the number of bytes written for each byte passed to the store: to the log, and
// soon after to a table.
const writeFactor = 2

// CheckLimits reports values that are not applied as written.
func (c *Config) CheckLimits(report func(key, text, remedy string)) {
	if c.MinFree.share.Percent == 0 && c.MinFree.share.Bytes < MinDiskReserve {
		report("min_free_disk", fmt.Sprintf("min_free_disk = %s is too low for the store to start on a full disk: %d MB are kept free while persistence.engine is pebble", c.MinFree, MinDiskReserve>>20),
			fmt.Sprintf("set it to %dMB or more", MinDiskReserve>>20))
	}
}

// Reserve keeps at least n bytes free, whatever min_free_disk says.
func (w *Watch) Reserve(n int64) {
	w.space.reserve.Store(n)
	w.sampleDisk()
}

// Storing counts n bytes that are passed to the store. They reduce the free space at once and
// request a sample, so that the reserve holds at any speed.
func (w *Watch) Storing(n int) {
	if w == nil {
		return
	}
	d := &w.space
	total := d.storing.Add(int64(n))
	if passed := total - d.sampled.Load(); d.checkLow() || passed > sampleStep || passed > sampleStep/8 && d.scarce.Load() {
		d.requested.Store(true)
		w.requestSample()
	}
}

// Stored counts n bytes of Storing that are on the disk.
func (w *Watch) Stored(n int) {
	if w != nil {
		w.space.stored.Add(int64(n))
	}
}

// left returns the free bytes after all passed bytes are written.
func (s *space) left() int64 { return s.free.Load() - writeFactor*(s.storing.Load()-s.counted.Load()) }

// checkLow sets low and full if too little space is left, and reports whether that is new. Only a
// sample clears them.
func (s *space) checkLow() (changed bool) {
	left, need := s.left(), s.need.Load()
	if need == 0 {
		return false
	}
	if left < need && !s.low.Load() {
		changed = !s.low.Swap(true)
	}
	if left < need/2 && !s.full.Load() {
		changed = !s.full.Swap(true) || changed
	}
	return changed
}

func (w *Watch) sampleDisk() {
	if w.disk == nil { // of NewFixed
		return
	}
	w.sampling.Lock()
	defer w.sampling.Unlock()
	cfg, d := w.cfg.Load(), &w.space
	d.requested.Store(false)
	// before the sample: bytes written meanwhile count twice, not never
	looked, counted := d.storing.Load(), d.stored.Load()
	free, size, err := w.disk(w.dir)
	if err != nil {
		return
	}
	need, uncapped := cfg.MinFree.of(size)
	need = max(need, d.reserve.Load())
	d.uncapped.Store(uncapped)
	d.size.Store(size)
	d.free.Store(free)
	d.need.Store(need)
	d.sampled.Store(looked)
	d.counted.Store(counted)
	w.classifyDisk()
	if !d.low.Load() {
		w.alarms.Clear(alarm.DiskLow, w.dir)
		return
	}
	w.alarms.Raise(alarm.DiskLow, w.dir, fmt.Sprintf("less than %d MB (min_free_disk) free: new persistent sessions, subscriptions and messages are refused; below half of that, so are retained QoS 0 messages", need>>20))
}

// classifyDisk sets what follows from the free space.
func (w *Watch) classifyDisk() {
	d := &w.space
	left, need := d.left(), d.need.Load()
	q := w.readQuotas()
	snapshot, quotas := w.keptFromTenants(q)
	d.forSnapshot.Store(snapshot)
	d.forQuotas.Store(quotas)
	w.setScarce(left < need+w.zone()+snapshot+quotas || d.elsewhere.Load() != nil)
	d.low.Store(left < need)
	d.full.Store(left < need/2)
	w.reportShortage(q)
}

// SessionRoom returns how many bytes sessions may still take of 90 % of memory_limit. Above that, a hundredth remains for users that
// have little. The result is -1 while more than a tenth of memory_limit is left. w may be nil.
func (w *Watch) SessionRoom() int64 {
	if w == nil || w.Level() < High {
		return -1
	}
	limit := w.limit.Load()
	return max(limit/100, limit/10*9-w.estimate())
}

// QueueRoom returns how many bytes the queued messages of a class may still take above min_free_disk, or -1 while that is plenty. It is
// also -1 if the disk has no room at all, since the store then refuses messages and their publishers keep them. Without a store on
// disk it is SessionRoom. w may be nil.
func (w *Watch) QueueRoom(c Class) int64 {
	if w == nil || w.space.reserve.Load() == 0 {
		return w.SessionRoom()
	}
	if _, zone := w.ShortDiskFor(c); zone == 0 {
		return -1
	}
	return max(-1, w.withoutQuotas(c, w.space.left()-w.MinDisk()))
}

// DiskRoom is QueueRoom for spools and retained messages, and -1 without a store on disk. Below min_free_disk the store still takes
// retained QoS 0 messages. Tenants then share a hundredth of it, so that a large one cannot prolong a short dip.
func (w *Watch) DiskRoom(c Class) int64 {
	if _, zone := w.ShortDiskFor(c); zone == 0 {
		return -1
	}
	room := w.QueueRoom(c)
	if room < 0 && c != NoTenant && w.LowDisk() {
		return w.MinDisk() / 100
	}
	return room
}

// ShortDisk returns the free bytes and min_free_disk while less than zone is free above it. Otherwise, and without a store on
// disk, both are 0. If zone is more than min_free_disk, both are higher by the difference, so that all margins are parts of zone.
// w may be nil.
func (w *Watch) ShortDisk() (free, minFree int64) { return w.ShortDiskFor(NoTenant) }

// ShortDiskFor is ShortDisk without the space that a class must leave free. The room for a snapshot is deducted only down to the margin,
// which remains for tenants that store little.
func (w *Watch) ShortDiskFor(c Class) (free, minFree int64) {
	if w == nil || !w.space.scarce.Load() || w.space.reserve.Load() == 0 {
		return 0, 0
	}
	if zone, room := w.zone(), w.roomFor(c); room < zone {
		return zone + room, zone
	}
	return 0, 0
}

// roomFor returns the bytes above min_free_disk that a class may use, here and on the machines with replicas.
func (w *Watch) roomFor(c Class) int64 {
	room := w.localRoomFor(c)
	if s := w.space.elsewhere.Load(); s != nil && s[c] > 0 {
		room = min(room, w.zone()*(shortageSteps-int64(s[c]))/shortageSteps)
	}
	return room
}

// localRoomFor is roomFor on this disk alone.
func (w *Watch) localRoomFor(c Class) int64 {
	room := w.space.left() - w.MinDisk()
	if c == NoTenant {
		return room
	}
	return w.withoutQuotas(c, deduct(room, w.space.forSnapshot.Load(), w.zone()/2))
}

// SpareDisk samples the disk, and returns the bytes that can be written before space is short for tenants with a quota. It may be negative.
func (w *Watch) SpareDisk() int64 {
	w.sampleDisk()
	return w.space.left() - w.MinDisk() - w.zone() - w.space.forSnapshot.Load()
}

// minZone is the least zone, in multiples of the amount of Reserve. Half of the zone is the margin, which must hold the output of a
// compaction until its input is deleted. That reaches 400 MB in a large store.
const minZone = 4

// zone returns the bytes above min_free_disk in which space is scarce.
func (w *Watch) zone() int64 {
	return max(w.MinDisk(), w.space.uncapped.Load(), minZone*w.space.reserve.Load())
}

// lagRest is DiskRest for a second after NoteLag. It limits a tenant to 1 MB a second, which is less than the store frees at worst.
const lagRest = 4 * time.Second

// NoteLag records that a store frees the messages of deleted sessions more slowly than it is written to. w may be nil.
func (w *Watch) NoteLag() {
	if w != nil {
		w.space.lagged.Store(new(time.Now()))
	}
}

// DiskRest returns how long the commits of tenants count after their end: from 0 at 1.5 times min_free_disk to a second at 1.25 times.
// Writes that replace data are not refused there, and must leave compactions the time to free its space. In a cluster, the writes of all
// nodes reach this disk several times, so it is clusterStores times as long. See also lagRest.
func (w *Watch) DiskRest() time.Duration {
	if w == nil {
		return 0
	}
	if at := w.space.lagged.Load(); at != nil {
		if time.Since(*at) < time.Second {
			return lagRest
		}
		w.space.lagged.CompareAndSwap(at, nil)
	}
	free, minFree := w.ShortDisk()
	if minFree == 0 {
		return 0
	}
	longest := time.Second
	if w.clustered.Load() {
		longest *= clusterStores
	}
	return time.Duration(min(max(0, 4*(1.5-float64(free)/float64(minFree))), 1) * float64(longest))
}

// setScarce records whether the disk is nearly full.
func (w *Watch) setScarce(is bool) {
	if f := w.onLevel.Load(); w.space.scarce.Swap(is) != is && f != nil {
		(*f)(w.Level())
	}
}

// SetDisk sets the sample of a Watch of NewFixed. All passed bytes count as written. The disk is as large as the most that was free.
func (w *Watch) SetDisk(free, need int64) {
	d := &w.space
	d.free.Store(free)
	d.need.Store(need)
	d.counted.Store(d.storing.Load())
	d.size.Store(max(free, d.size.Load()))
	w.classifyDisk()
}

// FreeDisk returns the free bytes of data_dir's file system at the last sample.
func (w *Watch) FreeDisk() int64 { return w.space.free.Load() }

// DiskSize returns the size in bytes of that file system.
func (w *Watch) DiskSize() int64 { return w.space.size.Load() }

// MinDisk returns the bytes to keep free, at the last sample.
func (w *Watch) MinDisk() int64 { return w.space.need.Load() }

// FullDisk reports whether less than half of min_free_disk is left.
func (w *Watch) FullDisk() bool { return w != nil && w.space.full.Load() }

// LowDisk reports whether less than min_free_disk is left.
func (w *Watch) LowDisk() bool { return w != nil && w.space.low.Load() }
