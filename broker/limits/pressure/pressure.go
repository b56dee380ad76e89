package pressure

import (
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Config has the memory and disk limits. Immutable.
type Config struct {
	_ struct{} `doc:"Memory and disk"`

	Memory   value.Share `key:"memory_limit" default:"70%" reload:"live" doc:"Memory limit of the whole broker, in bytes or as a percentage of the memory of the machine or its cgroup. At 90 %, the broker throttles publishers, starting with the busiest, and stores no new retained messages. At 95 %, it disconnects stalled clients that hold a lot of memory, starting with those of the user that holds the most. At 97 %, it refuses new connections. Tenants that use little memory can still connect and retain messages. At 100 %, or if that does not help within 5 s, it disconnects other clients in the same order. A PUBLISH is limited to 1/128 of this value (1/512 in a cluster) and other packets to 1/1024; packets up to 256kB are always accepted."`
	Retained value.Share `key:"max_retained_memory" default:"50%" reload:"live" doc:"Memory limit for retained messages, in bytes or as a percentage of memory_limit. When it is reached, or nearly reached with most of it held by the publishing user, new retained messages with QoS 1 or 2 are refused, and those with QoS 0 are delivered but not retained. 0 = unlimited."`
	Sessions value.Share `key:"max_session_memory" default:"40%" reload:"live" doc:"Memory limit for persistent sessions, subscriptions and wills, in bytes or as a percentage of memory_limit. Queued messages do not count. When it is nearly reached, users that hold a large part of it cannot create more persistent sessions, subscriptions, or wills above 1kB. Existing sessions can be resumed. 0 = unlimited."`
	MinFree  DiskReserve `key:"min_free_disk" default:"auto" reload:"live" doc:"Space to keep free on the disk of data_dir, in bytes or as a percentage of the disk (then at least 1GB). auto is 5 % of the disk, from 1GB to 4GB. With persistence.engine = pebble at least 256MB are kept free, which the store needs to start. If less is free, new persistent sessions, their new subscriptions, and QoS 1 and 2 messages for them are refused. Clients can still resume sessions, acknowledge and unsubscribe. Retained QoS 0 messages are stored down to half of this space."`
}

// Level is the use of memory in relation to its limit.
type Level int32

// Levels of memory use.
const (
	Normal Level = iota
	High         // 80 %: messages that are on disk are not kept in memory too
	Severe       // 90 %: publishers are slowed down, retained messages take little more
	Full         // 97 %: new clients are refused, except those of small tenants
)

// Watch samples memory and disk. Safe for concurrent use.
type Watch struct {
	alarms *alarm.List
	dir    string
	cfg    atomic.Pointer[Config]
	stop   chan struct{}
	done   sync.WaitGroup

	busy   atomic.Bool   // a client has sent something since the last sample
	asleep atomic.Bool   // the next sample is due after idle
	wake   chan struct{} // capacity 1

	used, limit atomic.Int64
	retained    atomic.Int64 // max_retained_memory in bytes
	sessions    atomic.Int64 // max_session_memory in bytes
	clustered   atomic.Bool
	input       input
	level       atomic.Int32
	space       space
	onLevel     atomic.Pointer[func(Level)]
	onShortage  atomic.Pointer[func(Shortage) bool]
	shortage    shortage
	growth      growth

	sampling  sync.Mutex // guards the order of samples, and these two
	program   int64      // the most bytes that were resident outside of Go's limit
	heapLimit int64

	machine
}

// input counts bytes from clients. Those that are not counted yet came after the last sample.
type input struct {
	held            atomic.Int64 // bytes of incomplete packets
	heldCounted     atomic.Int64 // held at the last sample
	received        atomic.Int64 // total bytes received
	receivedCounted atomic.Int64 // received at the last sample
}

// machine measures the machine and this process. Tests replace its functions.
type machine struct {
	memory   func() (used int64)
	collect  func(all bool) bool // garbage, before memory is read again; may be nil
	total    func() int64
	disk     func(dir string) (free, size int64, err error)
	scavenge func(now time.Time) bool
	// processorTime is nil for a simulated machine.
	processorTime func() time.Duration
	// These two are nil if the limit is not that of this process.
	outside      func() int64
	setHeapLimit func(bytes int64) int64
}

// interval is the time between two samples while clients send, and idle while no client does.
const (
	interval      = time.Second
	idle          = 10 * time.Second
	shortInterval = interval / 4 // while memory is short
)

// New starts a Watch, which Close ends. dir selects the file system. alarms may be nil.
func New(cfg *Config, dir string, alarms *alarm.List) *Watch {
	return NewWithMeter(cfg, dir, alarms, nil)
}

// Meter measures a simulated machine, in bytes.
type Meter interface {
	MemoryUsed() int64
	MemoryTotal() int64
	DiskSpace(dir string) (free, size int64, err error)
}

// NewWithMeter is New for the machine of a Meter, or for this one if m is nil.
func NewWithMeter(cfg *Config, dir string, alarms *alarm.List, m Meter) *Watch {
	w := &Watch{alarms: alarms, dir: dir, stop: make(chan struct{}), wake: make(chan struct{}, 1),
		growth: growth{signal: make(chan struct{}, 1)},
		memory: inUse, collect: collect, total: machineMemory, disk: diskSpace,
		scavenge: new(scavenger).run, outside: outsideRuntime, processorTime: processorTime, setHeapLimit: debug.SetMemoryLimit}
	if m != nil {
		w.machine = machine{memory: m.MemoryUsed, total: m.MemoryTotal, disk: m.DiskSpace,
			scavenge: func(time.Time) bool { return false }}
	}
	w.Apply(cfg)
	w.done.Go(w.run)
	return w
}

// addressable is the memory limit on 32-bit processors, whose address space ends at 3 or 4 GB.
const addressable = 2 << 30

// programBytes is about how much of the program file is resident under load. At a start it is less.
const programBytes = 24 << 20

// Apply changes the limits, also that of Go's garbage collector.
func (w *Watch) Apply(cfg *Config) {
	w.cfg.Store(cfg)
	limit := int64(cfg.Memory.Of(value.ByteSize(w.total())))
	if strconv.IntSize == 32 && (limit == 0 || limit > addressable) {
		limit = addressable
	}
	w.limit.Store(limit)
	w.retained.Store(int64(cfg.Retained.Of(value.ByteSize(limit))))
	w.sessions.Store(int64(cfg.Sessions.Of(value.ByteSize(limit))))
	w.sample()
}

// limitHeap gives Go's garbage collector what the program file leaves of the limit. More of that file becomes resident as
// features are used: twice programBytes in a cluster. Called with sampling held.
func (w *Watch) limitHeap(used, limit int64) {
	if limit <= 0 || w.setHeapLimit == nil {
		return
	}
	if used >= limit/4 {
		w.program = max(w.program, w.outside()>>20<<20) // in whole MB, because a change stops all goroutines
	}
	const smallHeap = 64 << 20 // below this, constant collections cost more than the excess
	program := min(max(w.program, programBytes), max(limit/4, limit-smallHeap), limit/2)
	// Go exceeds its limit by the large allocations that happen during a collection.
	if n := limit - program - limit/receiveShare; n != w.heapLimit {
		w.heapLimit = n
		w.setHeapLimit(n)
	}
}

// Close stops the sampling.
func (w *Watch) Close() {
	close(w.stop)
	w.done.Wait()
}

func (w *Watch) run() {
	next := time.NewTimer(interval)
	defer next.Stop()
	disk := time.Now()
	for {
		select {
		case <-next.C:
		case <-w.wake:
		case <-w.stop:
			return
		}
		w.sampleMemory()
		now := time.Now()
		if w.space.requested.Load() || now.Sub(disk) >= interval {
			disk = now
			w.sampleDisk()
		}
		busy := w.busy.Swap(false)
		w.scavenge(now)
		short := w.relieve(now)
		quiet := !busy && w.Level() == Normal
		w.asleep.Store(quiet)
		switch {
		case quiet:
			next.Reset(idle)
		case short:
			next.Reset(shortInterval)
		default:
			next.Reset(interval)
		}
	}
}

// noteInput records that a client has sent something.
func (w *Watch) noteInput() {
	if !w.busy.Load() {
		w.busy.Store(true)
	}
	if w.asleep.Load() && w.asleep.CompareAndSwap(true, false) {
		w.requestSample()
	}
}

// requestSample requests a sample soon.
func (w *Watch) requestSample() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// AddHeld adds n to the bytes of incomplete packets in memory; n may be negative. They count as
// used before the next sample.
func (w *Watch) AddHeld(n int64) {
	if w == nil || n == 0 {
		return
	}
	grown := w.input.held.Add(n) - w.input.heldCounted.Load()
	w.grown(max(grown, -grown))
}

// AddReceived adds n received or queued bytes. They count as used until the next sample, and
// request one, so that the limit holds at any speed.
func (w *Watch) AddReceived(n int) {
	if w == nil || n <= 0 {
		return
	}
	w.grown(w.input.received.Add(int64(n)) - w.input.receivedCounted.Load())
}

// A sample is taken when memory may have grown by a 64th of the limit, but at least minStep bytes.
const minStep = 1 << 20

// grown requests a sample if memory may have grown by too many bytes since the last one.
func (w *Watch) grown(n int64) {
	if limit := w.limit.Load(); limit > 0 && n > max(limit/64, minStep) {
		w.requestSample()
	}
}

// estimate returns the memory in use: the last sample and what was added since.
func (w *Watch) estimate() int64 {
	grown := w.input.held.Load() - w.input.heldCounted.Load()
	if grown > 0 {
		grown *= 2 // buffers double
	}
	return w.used.Load() + grown + max(0, w.input.received.Load()-w.input.receivedCounted.Load())
}

// sample samples memory and disk.
func (w *Watch) sample() {
	w.sampleMemory()
	w.sampleDisk()
}

func (w *Watch) sampleMemory() {
	w.sampling.Lock()
	defer w.sampling.Unlock()
	held, taken, limit := w.input.held.Load(), w.input.received.Load(), w.limit.Load()
	used := w.memory()
	w.limitHeap(used, limit)
	if limit > 0 && used >= limit/10*9 && w.collect != nil && w.collect(w.shortage.uncollected.Swap(false)) {
		held, taken = w.input.held.Load(), w.input.received.Load()
		used = w.memory()
	}
	w.record(used, held, taken)
	w.growth.note(used, taken, limit)
}

// record stores a sample of memory. It includes the given part of held and received bytes.
func (w *Watch) record(used, held, taken int64) {
	w.input.heldCounted.Store(held)
	w.input.receivedCounted.Store(taken)
	w.used.Store(used)
	level := Normal
	switch limit := w.limit.Load(); {
	case limit <= 0:
	case used >= limit/100*97:
		level = Full
	case used >= limit/10*9:
		level = Severe
	case used >= limit/10*8:
		level = High
	}
	if old := Level(w.level.Swap(int32(level))); old != level {
		if f := w.onLevel.Load(); f != nil {
			(*f)(level)
		}
	}
}

// OnLevel sets the function that is called when the level changes, or whether the disk is nearly
// full. It must not block.
func (w *Watch) OnLevel(f func(Level)) { w.onLevel.Store(&f) }

// Level returns the current level.
func (w *Watch) Level() Level {
	if w == nil {
		return Normal
	}
	return Level(w.level.Load())
}

// Memory returns the bytes in use and the limit, 0 for none.
func (w *Watch) Memory() (used, limit int64) {
	if w == nil {
		return 0, 0
	}
	return w.used.Load(), w.limit.Load()
}

// memoryPerProcessor is the part of memory_limit that a processor needs. Decoding one certificate, token or packet, a password hash and the
// call of a script each take megabytes outside the ledger, and as many of them run at once as there are processors.
const memoryPerProcessor = 64 << 20

// Processors returns how many of the available processors the memory limit has room for. Two always fit.
func (w *Watch) Processors(available int) int {
	if _, limit := w.Memory(); limit > 0 {
		return int(min(int64(available), max(2, limit/memoryPerProcessor)))
	}
	return available
}

// MaxRetained returns the limit for retained messages in bytes. 0 is unlimited.
func (w *Watch) MaxRetained() int64 {
	if w == nil {
		return 0
	}
	return w.retained.Load()
}

// SessionMemory returns max_session_memory and memory_limit in bytes. 0 is unlimited.
func (w *Watch) SessionMemory() (sessions, limit int64) {
	if w == nil {
		return 0, 0
	}
	return w.sessions.Load(), w.limit.Load()
}

// RoomForRetained returns the bytes that are free for retained messages, or -1 if only MaxRetained limits them. From 90 % of
// memory_limit to 93 %, a thousandth remains for users that have little.
func (w *Watch) RoomForRetained() int64 {
	if w.Level() < Severe {
		return -1
	}
	used, limit := w.Memory()
	return max(0, min(limit/1000, limit/100*93-used))
}

// Allowance returns how many bytes per second one connection may send. 0 is unlimited. It falls as
// memory approaches its limit, which slows down the fastest senders first. It must be called for
// each input.
func (w *Watch) Allowance() int {
	if w == nil {
		return 0
	}
	w.noteInput()
	used, limit := w.estimate(), w.limit.Load()
	if limit <= 0 || used < limit/10*9 {
		return 0
	}
	switch percent := used * 100 / limit; {
	case percent < 93:
		return 256 << 10
	case percent < 96:
		return 32 << 10
	case percent < 99:
		return 4 << 10
	}
	return 512
}

// String returns the level's name.
func (l Level) String() string { return [...]string{"normal", "high", "severe", "full"}[l] }

// ProcessorTime returns the CPU time of the process so far. It is 0 where that is not measured, and for nil.
func (w *Watch) ProcessorTime() time.Duration {
	if w == nil || w.processorTime == nil {
		return 0
	}
	return w.processorTime()
}

// NewFixed returns a Watch for tests that takes no samples. Its use of memory is what SetUsed,
// AddHeld and AddReceived say.
func NewFixed(used, limit int64) *Watch {
	w := new(Watch)
	w.cfg.Store(new(Config))
	w.limit.Store(limit)
	w.retained.Store(limit / 2)
	w.sessions.Store(limit / 5 * 2)
	w.SetUsed(used)
	return w
}

// SetUsed sets the sample of a Watch of NewFixed.
func (w *Watch) SetUsed(used int64) { w.record(used, w.input.held.Load(), w.input.received.Load()) }
