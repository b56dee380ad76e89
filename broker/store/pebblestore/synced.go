package pebblestore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// syncedFile records how many bytes of the manifest and of the newest logs are in stable storage.
// A log alone cannot show that: one that was cut short looks like one that ends there.
//
// The file is overwritten after each fsync of a log, before any commit is acknowledged, but it is
// not synced with it. So it never claims too much, and a torn write never looks like damage. It is
// exact after a crash of the process. After a power failure it may lag by the kernel's writeback
// delay.
//
// It fits into one disk sector: the manifest's extent, those of the logs, unused ones that are zero,
// and a checksum. An extent is number 8 | size 8 | Unix time in seconds 8, big endian.
const (
	syncedFile  = "LUNEMQ-SYNCED"
	syncedLogs  = 20
	extentSize  = 24
	syncedBytes = (1+syncedLogs)*extentSize + 4
)

// extent is the part of a file that is in stable storage.
type extent struct {
	number uint64 // of the file, 0 = none
	size   int64  // bytes
	at     int64  // time of the last sync, in seconds since 1970
}

// syncState is the content of syncedFile. The zero value claims nothing.
type syncState struct {
	manifest extent
	logs     []extent // the newest last, at most syncedLogs
}

// setLog records the extent of the newest log.
func (s *syncState) setLog(e extent) {
	if n := len(s.logs); n > 0 && s.logs[n-1].number == e.number {
		s.logs[n-1] = e
		return
	}
	if len(s.logs) == syncedLogs {
		s.logs = slices.Delete(s.logs, 0, 1)
	}
	s.logs = append(s.logs, e)
}

func (s *syncState) encode(b *[syncedBytes]byte) []byte {
	put := func(i int, e extent) {
		binary.BigEndian.PutUint64(b[i*extentSize:], e.number)
		binary.BigEndian.PutUint64(b[i*extentSize+8:], uint64(e.size))
		binary.BigEndian.PutUint64(b[i*extentSize+16:], uint64(e.at))
	}
	clear(b[:])
	put(0, s.manifest)
	for i, e := range s.logs {
		put(1+i, e)
	}
	binary.BigEndian.PutUint32(b[syncedBytes-4:], checksum(b[:syncedBytes-4]))
	return b[:]
}

// readSynced reads syncedFile. It holds no data, so a missing or unreadable one only weakens the
// checks. Stores of earlier versions have none.
func (s *files) readSynced() (x syncState, err error) {
	f, err := s.options.FS.Open(s.options.FS.PathJoin(s.dir, syncedFile))
	if errors.Is(err, iofs.ErrNotExist) {
		return x, nil
	}
	if err != nil {
		return x, err
	}
	defer f.Close()
	b := make([]byte, syncedBytes)
	if _, err := io.ReadFull(f, b); err != nil || binary.BigEndian.Uint32(b[syncedBytes-4:]) != checksum(b[:syncedBytes-4]) {
		s.options.Log.Warn("the record of synced commits is unreadable: commits lost from the end of the write-ahead log cannot be detected at this start",
			"file", s.options.FS.PathJoin(s.dir, syncedFile))
		return x, nil
	}
	d := view(b)
	for i := range 1 + syncedLogs {
		switch e := (extent{d.uint64(), int64(d.uint64()), int64(d.uint64())}); {
		case i == 0:
			x.manifest = e
		case e.number != 0:
			x.logs = append(x.logs, e)
		}
	}
	return x, nil
}

// shortfall describes a file of which fewer bytes are intact than were synced.
func shortfall(name string, x chunkScan, synced int64) string {
	if x.size < synced {
		return fmt.Sprintf("%s has %d bytes, but %d were synced", name, x.size, synced)
	}
	return fmt.Sprintf("%s is unreadable at byte %d of the %d that were synced", name, x.valid, synced)
}

// syncRecorder keeps syncedFile up to date. It ignores errors of the disk, because outdated content only
// claims less. The zero value records nothing. Safe for concurrent use.
type syncRecorder struct {
	syncing sync.Mutex // keeps file open during its fsync; taken before mu

	mu    sync.Mutex // guards the fields below
	file  vfs.File   // nil = closed
	state syncState
	buf   [syncedBytes]byte
}

// open begins to record in dir, and continues from a state that has been checked.
func (r *syncRecorder) open(fs vfs.FS, dir string, state syncState) error {
	f, err := fs.OpenReadWrite(fs.PathJoin(dir, syncedFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := f.WriteAt(state.encode(&r.buf), 0); err != nil {
		return errors.Join(err, f.Close())
	}
	r.file, r.state = f, state
	return nil
}

// logSynced records that the first size bytes of a log are in stable storage.
func (r *syncRecorder) logSynced(number uint64, size int64) {
	if size <= middleHead { // only the end marker
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.setLog(extent{number, size, time.Now().Unix()})
	r.writeLocked()
}

// newestLog returns the extent of the log that was synced last, or the zero value.
func (r *syncRecorder) newestLog() extent {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.state.logs); n > 0 {
		return r.state.logs[n-1]
	}
	return extent{}
}

// manifestSynced records the same for the manifest, and syncs the record. Only flushes and
// compactions wait for that.
func (r *syncRecorder) manifestSynced(number uint64, size int64) {
	r.syncing.Lock()
	defer r.syncing.Unlock()
	r.mu.Lock()
	r.state.manifest = extent{number, size, time.Now().Unix()}
	r.writeLocked()
	f := r.file
	r.mu.Unlock()
	if f != nil {
		_ = f.SyncData()
	}
}

func (r *syncRecorder) writeLocked() {
	if r.file != nil {
		_, _ = r.file.WriteAt(r.state.encode(&r.buf), 0)
	}
}

// close ends the recording. Further calls do nothing.
func (r *syncRecorder) close() {
	r.syncing.Lock()
	defer r.syncing.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file != nil {
		_ = r.file.Close()
		r.file = nil
	}
}
