package pebblestore

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Config holds the persistence settings.
type Config struct {
	_      struct{} `doc:"Storage of persistent sessions and retained messages"`
	Engine string   `key:"persistence.engine" default:"pebble" enum:"pebble,memory" reload:"restart" doc:"Where persistent sessions, their messages and retained messages are stored: on disk in data_dir (pebble), or in memory, which loses them at a restart (memory)."`
	Sync   bool     `key:"persistence.sync" default:"on" reload:"restart" doc:"Acknowledge QoS 1 and 2 messages only after they are on stable storage (fsync). off: kill -9 or a power failure may lose acknowledged messages of the last second."`
}

// FS is a file system. Packages that must not import Pebble pass it on.
type FS = vfs.FS

// Disk returns the file system of the operating system.
func Disk() FS { return vfs.Default }

// Options for opening a store. Zero values select the defaults.
type Options struct {
	// Sync delays the done function of a batch with Batch.Sync until its changes are in stable
	// storage (persistence.sync). Default off.
	Sync bool
	// Log gets the messages for the operator. nil discards them.
	Log *slog.Logger
	// CacheBytes is the minimum size of the block cache. It can also use the memory
	// that in-memory tables leave. Without a cache each search for a key reads a
	// filter of hundreds of kB. Default 32 MB.
	CacheBytes int64
	// MemTableBytes is the size of an in-memory table before it is written to a file.
	// Two are always allocated, and more while the disk is slow. Default 2 MB.
	MemTableBytes int
	// MemTables is how many in-memory tables may wait for the disk before commits do. The block
	// cache is larger by as many. Default 16.
	MemTables int
	// MaxWaiting is the number of queued bytes above which the store is Busy. Default 32 MB.
	MaxWaiting int
	// MaxOpenFiles bounds the table files that are kept open. Default 1000.
	MaxOpenFiles int
	// Stalled, if set, is called when the store begins to wait for disk space or file
	// descriptors, and with nil when it continues. It must not call the store.
	Stalled func(err error)
	// SpaceTimeout is how long a write waits for disk space before the store fails. Set it if a
	// replica can take over. Default: no limit.
	SpaceTimeout time.Duration
	// Replica records damage in the store's directory, so that Store.Damage reports it after a restart too.
	Replica bool
	// NoCompactions is for a store that is only read, and so must not need more space.
	NoCompactions bool
	// MaxGrowth, if set, returns by how many bytes the store may grow before it compacts itself entirely; 0 = no limit. Once writes are
	// half as many ahead of it, freeing the messages of deleted sessions takes precedence over the speed of commits. It is called for each commit,
	// and must not block.
	MaxGrowth func() int64
	// Lagging, if set, is called for each commit while they are an eighth of MaxGrowth ahead. It must not block.
	Lagging func()
	// MayCompact must be set with MaxGrowth. It is called before each step of such a compaction, and an error ends that.
	MayCompact func() error
	// FS is the file system. Default Disk().
	FS FS
	// Now is the wall clock, for tests. Default time.Now.
	Now func() time.Time
}

// Limits of the database: memTables is the number of in-memory tables that may wait for the disk, newTables
// the number of overlapping level 0 tables that starts a compaction, and levelBytes the size of the level
// they are merged into. Each compaction reads and writes most of that level.
const (
	memTables  = 16
	newTables  = 16
	levelBytes = 64 << 20
)

// Reserve returns the disk space in bytes that a store needs beside its data. restart is for
// opening after a crash, when logs are converted to tables before they are deleted. running is for
// the largest compaction.
func (o Options) Reserve() (restart, running int64) {
	o.setDefaults()
	table := int64(o.MemTableBytes)
	return (memTables+1)*table + table/10 + int64(o.MaxWaiting), memTables*table + levelBytes
}

// Defaults of Options.
const (
	DefaultCache     = 32 << 20
	DefaultMemTable  = 2 << 20
	DefaultMemTables = memTables
	DefaultWaiting   = 32 << 20
)

var discard = slog.New(slog.DiscardHandler)

func (o *Options) setDefaults() {
	if o.Log == nil {
		o.Log = discard
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = DefaultCache
	}
	if o.MemTableBytes == 0 {
		o.MemTableBytes = DefaultMemTable
	}
	if o.MemTables == 0 {
		o.MemTables = DefaultMemTables
	}
	if o.MaxWaiting == 0 {
		o.MaxWaiting = DefaultWaiting
	}
	if o.FS == nil {
		o.FS = Disk()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
}
