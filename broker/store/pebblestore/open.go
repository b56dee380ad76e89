package pebblestore

import (
	"bytes"
	"errors"
	"fmt"
	iofs "io/fs"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Reasons why Open refuses a directory.
var (
	// ErrLocked: another process, or another store of this one, has it open.
	ErrLocked = errors.New("in use by another process")
	// ErrNewer: it was written by a newer version of LuneMQ.
	ErrNewer = errors.New("written by a newer version")
	// ErrDamaged: a file of it is missing or unreadable.
	ErrDamaged = errors.New("damaged")
)

// format is the version of keys and records. It changes when an older program would misread them.
// Open must then convert the stores of released versions. Records also have versions of their own.
const format = 2

// pebbleFormat is the format of Pebble's files. chunks.go, manifest.go and tablescan.go depend on it.
const pebbleFormat = pebble.FormatWALSyncChunks

// versionFile is the file that marks a directory as a store and has its format.
const (
	versionFile = "LUNEMQ-STORE"
	versionText = "LuneMQ store, format "
)

// Open opens the store in dir, or creates one. Errors wrap ErrLocked, ErrNewer or ErrDamaged if one
// applies. They name the directory and the remedy.
func Open(dir string, o Options) (*Store, error) {
	o.setDefaults()
	if err := errors.Join(finishReplace(o.FS, dir), o.FS.MkdirAll(dir, 0o700)); err != nil {
		return nil, fmt.Errorf("pebblestore: %s: %w", dir, err)
	}
	lock, err := pebble.LockDirectory(dir, o.FS)
	if err != nil {
		return nil, fmt.Errorf("pebblestore: %s is %w: stop it, or set another data_dir for this broker (%v)", dir, ErrLocked, err)
	}
	s := &Store{lock: lock, waiting: &commitQueue{}, gatherFor: gatherFor, syncAfter: syncAfter,
		work:    make(chan struct{}, 1),
		failing: make(chan struct{}), committed: make(chan struct{}), finished: make(chan struct{}),
		ticked: make(chan struct{})}
	s.dir, s.options, s.log, s.sessionCache, s.closed = dir, o, o.Log, newSessions(), make(chan struct{})
	s.guard = newGuard(dir, o, s.closed, s.failing, s.fail, s.stalled)
	s.idle.L, s.finish.more.L = &s.mu, &s.finish.mu
	if text := o.MarkedDamage(dir); text != "" {
		s.damage.Store(&text)
	}
	if err = o.FS.RemoveAll(dir + snapshotsSuffix); err == nil {
		err = s.open()
	}
	if err != nil {
		s.guard.synced.close()
		lock.Close()
		return nil, err
	}
	s.guard.arm()
	go s.runCommitter()
	go s.runFinisher()
	go s.runClock()
	return s, nil
}

// open checks the directory, opens the database and reads the state of the committer. It does not
// wait for a flush that cannot succeed.
func (s *Store) open() error {
	exists, synced, err := s.inspect()
	if err != nil {
		return err
	}
	if err := s.guard.synced.open(s.options.FS, s.dir, synced); err != nil {
		return s.openError(err)
	}
	err, ended := s.attempt(func() error { return s.begin(exists) })
	if failure := s.failed(); failure != nil { // a background goroutine has failed
		err = s.openError(failure)
	}
	if err != nil && ended && s.db != nil {
		s.closeDB()
	}
	return err
}

// begin opens the database, after inspect has checked the directory, and loads the committer's
// state.
func (s *Store) begin(exists bool) (err error) {
	if s.db, err = s.openDB(exists); err != nil {
		return s.openError(err)
	}
	if err := s.load(); err != nil {
		return s.openError(err)
	}
	return nil
}

// remedy is the advice in errors that wrap ErrDamaged.
const remedy = "stop the broker and run `lunemq store repair`, which salvages what is readable, or restore a backup"

// environmental reports whether an error comes from a shortage or from permissions, and so says
// nothing about the files.
func environmental(err error) bool {
	return outOfDescriptors(err) || OutOfSpace(err) || errors.Is(err, iofs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// openError returns the error for a store that cannot be read or written, with the remedy.
func (s *files) openError(err error) error {
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil && !errors.Is(err, ErrDamaged) {
		err = info.Details // without the line that Pebble appends to carry them
	}
	switch {
	case errors.Is(err, ErrDamaged):
		return fmt.Errorf("pebblestore: %s: %w", s.dir, err)
	case outOfDescriptors(err) || OutOfSpace(err):
		return fmt.Errorf("pebblestore: cannot open the store in %s: free disk space or file descriptors and try again: %w", s.dir, err)
	case environmental(err):
		return fmt.Errorf("pebblestore: cannot open the store in %s: this user must be able to read and write its files: %w", s.dir, err)
	}
	return fmt.Errorf("pebblestore: the store in %s is %w: %w; %s", s.dir, ErrDamaged, err, remedy)
}

// load checks the format in the database. It reads the reserved numbers, the deleted sessions and
// the newest time stamp.
func (s *Store) load() error {
	if err := s.checkFormat(); err != nil {
		return err
	}
	// The version file promises that the database exists, so it is written after the database.
	if _, err := s.options.FS.Stat(s.options.FS.PathJoin(s.dir, versionFile)); err != nil {
		if err := s.writeVersion(); err != nil {
			return err
		}
	}
	err := s.ensureSummaries()
	if err != nil {
		return err
	}
	s.plan, s.growth.base = newPlan(s.db, s.sessionCache, &s.trimEnds), s.tableBytes()
	if err := s.plan.ids.read(s.db); err != nil {
		return err
	}
	if err := s.plan.sharing.read(s.db); err != nil {
		return err
	}
	if s.plan.deleted, err = readDeleted(s.db); err != nil {
		return err
	}
	n, err := readCounter(s.db, keyClock)
	s.newest.Store(int64(n))
	return err
}

// checkFormat checks the format of the records in the database, and writes it into a new one.
func (s *Store) checkFormat() error {
	v, c, err := s.db.Get(keyFormat)
	if errors.Is(err, pebble.ErrNotFound) {
		if err := s.checkClean(false); err != nil {
			return err
		}
		return s.db.Set(keyFormat, []byte{format}, pebble.Sync)
	}
	if err != nil {
		return err
	}
	known := string(v) == string([]byte{format})
	c.Close()
	if !known {
		return damaged(keyFormat, errVersion)
	}
	return s.checkClean(true)
}

// writeVersion writes the file with the store's format.
func (s *files) writeVersion() error {
	return s.writeFile(versionFile, versionText+strconv.Itoa(format)+"\n")
}

// openDB opens the database. If exists is false, it creates one.
func (s *Store) openDB(exists bool) (db *pebble.DB, err error) {
	defer func() {
		if r := recover(); r != nil {
			db, err = nil, fmt.Errorf("%v", r)
		}
	}()
	o := &pebble.Options{
		FS: s.guard, Lock: s.lock, Logger: logger{s.log}, EventListener: listener(s.fail),
		CacheSize: s.options.CacheBytes + int64(s.options.MemTables)*int64(s.options.MemTableBytes), MemTableSize: uint64(s.options.MemTableBytes),
		MemTableStopWritesThreshold: s.options.MemTables,
		L0CompactionThreshold:       newTables, L0CompactionFileThreshold: 4 * newTables,
		L0StopWritesThreshold: 4 * newTables, LBaseMaxBytes: levelBytes,
		MaxOpenFiles: s.options.MaxOpenFiles, FormatMajorVersion: pebbleFormat,
		ErrorIfNotExists: exists, ErrorIfExists: !exists, DisableAutomaticCompactions: s.options.NoCompactions,
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[i].BlockSizeThreshold = 1 // per cent; a large value gets its own block, so that it is not read with the small ones before it
	}
	o.Experimental.SpanPolicyFunc = s.tableEnd
	return openPebble(s.dir, o, s.failing)
}

// manifestBytes is the size at which a manifest is rewritten. Two are kept, so Pebble's default of 128 MB could use up min_free_disk.
const manifestBytes = 8 << 20

// openPebble opens a database so that a failure leaves no work in the background and no damage. failing is that of newScheduler.
//
// Pebble's Open flushes the logs, and can fail after that. It then closes its caches without waiting for the compactions and
// the collection of statistics that the flush has started. So compactions are held until Open has returned. Statistics cannot be
// held: the database is first opened without them, after which the flush has nothing to write. That also replaces the first
// log of a new database, which has an older format in which damage looks like the log's end.
func openPebble(dir string, o *pebble.Options, failing <-chan struct{}) (*pebble.DB, error) {
	logs := &logKeeper{FS: o.FS}
	o.FS, o.MaxManifestFileSize = logs, manifestBytes
	open := func(o *pebble.Options) (*pebble.DB, *scheduler, error) {
		s := newScheduler(failing)
		s.held, o.Experimental.CompactionScheduler = true, s
		o.EnsureDefaults()
		db, err := pebble.Open(dir, o)
		return db, s, err
	}
	first := o.Clone()
	first.DisableTableStats = true
	db, _, err := open(first)
	if err != nil {
		return nil, err
	}
	if err := db.Close(); err != nil {
		return nil, err
	}
	o.ErrorIfExists, o.ErrorIfNotExists = false, true
	db, compactions, err := open(o)
	if err != nil {
		return nil, err
	}
	logs.release()
	compactions.release()
	return db, nil
}

// logKeeper is a file system that postpones the removal of logs until release. Pebble removes the logs that Open has flushed before it
// creates the next one. After a crash or an error in between, the database would look as if it had lost its log. Safe for concurrent use.
type logKeeper struct {
	vfs.FS
	mu       sync.Mutex
	released bool
	kept     []string
}

// Remove implements vfs.FS.
func (k *logKeeper) Remove(name string) error {
	k.mu.Lock()
	keeps := !k.released && isLog(name)
	if keeps {
		k.kept = append(k.kept, name)
	}
	k.mu.Unlock()
	if keeps {
		return nil
	}
	return k.FS.Remove(name)
}

func (k *logKeeper) release() {
	k.mu.Lock()
	kept := k.kept
	k.released, k.kept = true, nil
	k.mu.Unlock()
	for _, name := range kept {
		_ = k.FS.Remove(name) // it may be listed twice; one that stays is removed at the next start
	}
}

// Unwrap implements vfs.FS.
func (k *logKeeper) Unwrap() vfs.FS { return k.FS }

// tableEnd returns the key before which a table must end. Entries and shared messages get tables of their own. Their
// numbers rise, so a new table of a growing queue overlaps no older one, and is not merged with them. A table
// also ends where a queue was trimmed: with the range deletion and the newest entries it would span the whole queue.
func (s *Store) tableEnd(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	if end = s.trimEnds.after(first); end != nil {
		return pebble.SpanPolicy{}, end, nil
	}
	for _, tag := range [...]byte{tagEntry, tagEntry + 1, tagMessage, tagMessage + 1} {
		if end = []byte{tag}; bytes.Compare(first, end) < 0 {
			return pebble.SpanPolicy{}, end, nil
		}
	}
	return pebble.SpanPolicy{}, nil, nil
}

// checkVersion reports whether the version file exists. It returns an error if this program must not
// open the store.
func (s *files) checkVersion() (exists bool, err error) {
	text, err := s.readFile(versionFile)
	if err != nil || text == "" {
		return false, err
	}
	n, err := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(text, versionText)))
	if err != nil || !strings.HasPrefix(text, versionText) {
		return true, s.openError(fmt.Errorf("%s says %q", versionFile, text))
	}
	if n > format {
		return true, fmt.Errorf("pebblestore: the store in %s has format %d, %w of LuneMQ than this one, which reads up to format %d: start that version, or move the directory away to start with an empty store",
			s.dir, n, ErrNewer, format)
	}
	return true, nil
}

// inspect reports whether dir holds a store, and what of it is known to be synced. It returns an
// error if this program must not open it. It changes nothing.
func (s *files) inspect() (exists bool, synced syncState, err error) {
	marked, err := s.checkVersion()
	if err != nil {
		return false, synced, err
	}
	exists, synced, err = s.inspectDB()
	if err == nil && marked && !exists {
		err = errors.New("its manifest is missing")
	}
	if err != nil {
		return false, synced, s.openError(err)
	}
	return exists, synced, nil
}

// inspectDB is the part of inspect that a Journal shares.
func (s *files) inspectDB() (exists bool, synced syncState, err error) {
	d, err := pebble.Peek(s.dir, s.options.FS)
	if err != nil {
		return false, synced, err
	}
	if !d.Exists {
		return false, synced, s.checkUnused()
	}
	synced, err = s.checkFiles(d.ManifestFilename)
	return true, synced, err
}

// checkUnused returns an error if a directory without a valid manifest holds
// messages. If the creation of a store was interrupted, it holds none.
func (s *files) checkUnused() error {
	names, err := s.options.FS.List(s.dir)
	if err != nil {
		return err
	}
	for _, n := range names {
		filled := strings.HasSuffix(n, ".sst")
		if strings.HasSuffix(n, ".log") {
			info, err := s.options.FS.Stat(s.options.FS.PathJoin(s.dir, n))
			filled = err != nil || info.Size() > 0
		}
		if filled {
			return fmt.Errorf("it holds %s, but its manifest is missing", n)
		}
	}
	return nil
}
