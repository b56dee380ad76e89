package pebblestore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// firstSeq is the sequence number that Pebble gives to the first change of a database.
const firstSeq = 10

func logName(number uint64) string { return fmt.Sprintf("%06d.log", number) }

// numbered returns the numbers of the files for which is returns true, in ascending order.
func (s *files) numbered(is func(name string) bool) (numbers []uint64, err error) {
	names, err := s.options.FS.List(s.dir)
	for _, name := range names {
		if n := fileNumber(name); n != 0 && is(name) {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// readLogs reads the write-ahead logs that m has not flushed, and calls batch with each intact batch. It
// returns a sentence for each loss. What was never synced may be torn and is no loss, so each sentence is
// backed by evidence that the missing part was in stable storage:
//
//   - syncedFile or the header of a later chunk says so.
//   - A newer log exists. Pebble ends a log with a marker and syncs it before it creates the next.
//   - A later log continues with a greater sequence number. Pebble numbers changes without gaps.
func (s *files) readLogs(m manifest, synced syncState, batch func([]byte)) (damage []string, err error) {
	present, err := s.numbered(isLog)
	if err != nil {
		return nil, err
	}
	logs := map[uint64]extent{}
	for _, n := range present {
		logs[n] = extent{}
	}
	for _, e := range synced.logs {
		logs[e.number] = e
	}
	maps.DeleteFunc(logs, func(n uint64, _ extent) bool { return n < m.firstLog })
	next := max(m.lastSeq+1, firstSeq) // no batch begins with a greater sequence number
	var gaps uint64
	for _, n := range slices.Sorted(maps.Keys(logs)) {
		var before, within uint64 // missing changes
		begun := false
		x, err := scanChunks(s.options.FS, s.options.FS.PathJoin(s.dir, logName(n)), n, func(record []byte) {
			h, ok := batchrepr.ReadHeader(record)
			if !ok {
				return
			}
			seq := uint64(h.SeqNum)
			if gap := seq - min(seq, next); begun {
				within += gap
			} else {
				before, begun = gap, true
			}
			next = seq + uint64(h.Count)
			batch(record)
		})
		text := logName(n) + " is missing"
		if err == nil {
			text = logDamage(logName(n), x, logs[n].size, n != present[len(present)-1])
		} else if !errors.Is(err, iofs.ErrNotExist) {
			return nil, err
		}
		if x.badStart { // the missing changes may be those of a torn write to this log
			before, within = 0, before+within
		}
		gaps += before
		if text == "" {
			continue
		}
		gaps += within
		if logs[n].at != 0 {
			text += " (commits up to " + time.Unix(logs[n].at, 0).UTC().Format(time.RFC3339) + ")"
		}
		damage = append(damage, "the write-ahead log "+text)
	}
	if gaps > 0 {
		damage = append(damage, fmt.Sprintf("at least %d changes are missing from the write-ahead log", gaps))
	}
	if len(damage) == 0 && len(present) == 0 && m.firstLog != 0 {
		damage = append(damage, "the write-ahead log (NUMBER.log) is missing, and the store was not closed properly")
	}
	return damage, nil
}

// logDamage describes what a log has lost, or returns "". synced is its length in syncedFile. older
// is set if a newer log exists.
func logDamage(name string, x chunkScan, synced int64, older bool) string {
	synced = max(synced, x.declaredSynced)
	switch {
	case x.readErr != nil:
		return fmt.Sprintf("%s cannot be read: %v", name, x.readErr)
	case x.valid < synced:
		return shortfall(name, x, synced)
	case older && !x.closed:
		return fmt.Sprintf("%s is truncated at byte %d, although a newer log follows it", name, x.valid)
	}
	return ""
}

// checkFiles returns an error if the manifest at path or the logs have lost something. Pebble would open such
// a database silently, and then delete the evidence. Otherwise checkFiles returns the state from which
// syncedFile continues. It changes nothing.
func (s *files) checkFiles(path string) (syncState, error) {
	synced, err := s.readSynced()
	if err != nil {
		return synced, err
	}
	clean, err := s.readFile(cleanFile)
	if err != nil {
		return synced, err
	}
	m, text, err := s.readManifest(path, synced, clean != "")
	if err != nil || text != "" {
		return synced, cmp.Or(err, errors.New(text))
	}
	if synced.manifest.number != m.number { // it never became the current one, and its number may be used again
		synced.manifest = extent{}
	}
	if clean != "" { // Close has flushed the logs
		return synced, nil
	}
	damage, err := s.readLogs(m, synced, func([]byte) {})
	if err != nil || len(damage) == 0 {
		return synced, err
	}
	return synced, fmt.Errorf("committed data is lost: %s", strings.Join(damage, "; "))
}

// writeSyncedFile writes syncedFile for a checkpoint, whose files are in stable storage. Later damage
// to the logs of a backup is then detected, too. live is what the store had synced of its newest log
// before the checkpoint.
//
// That log is copied while it is written. If it is a reused file, the copy can have old content and
// then later commits, which looks like damage. So a log is cut off where its commits end.
func (s *files) writeSyncedFile(live extent) error {
	names, err := s.options.FS.List(s.dir)
	if err != nil {
		return err
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(fileNumber(a), fileNumber(b)) })
	var state syncState
	for _, name := range names {
		e := extent{number: fileNumber(name), at: time.Now().Unix()}
		if e.number == 0 || isTable(name) {
			continue
		}
		var log uint64
		if isLog(name) {
			log = e.number
		}
		x, err := scanChunks(s.options.FS, s.options.FS.PathJoin(s.dir, name), log, func([]byte) {})
		if err := cmp.Or(err, x.readErr); err != nil {
			return err
		}
		e.size = x.valid
		if log == 0 {
			state.manifest = e
			continue
		}
		if log == live.number {
			e.size = max(e.size, live.size)
		}
		if log >= live.number && x.declaredSynced > e.size {
			if err := s.truncate(name, e.size); err != nil {
				return err
			}
		}
		if e.size > middleHead {
			state.setLog(e)
		}
	}
	return writeSynced(s.options.FS, s.options.FS.PathJoin(s.dir, syncedFile), bytes.NewReader(state.encode(new([syncedBytes]byte))))
}

// truncate replaces a file by its first size bytes. It does not sync the directory.
func (s *files) truncate(name string, size int64) error {
	fs := s.options.FS
	path := fs.PathJoin(s.dir, name)
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	if err := errors.Join(writeSynced(fs, path+".new", io.LimitReader(f, size)), f.Close()); err != nil {
		return err
	}
	return fs.Rename(path+".new", path)
}
