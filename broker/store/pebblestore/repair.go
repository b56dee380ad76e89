package pebblestore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Directories of Check and Salvage, beside those of snapshots. Open deletes what a crash has left.
const (
	checkDir = "check"
	sortDir  = "sort"
)

// Report is the result of Salvage. Its sentences name files, client identifiers and topics, but no
// payloads.
type Report struct {
	Dir    string   // the new store
	Kept   Content  // what it holds
	Damage []string // a sentence for each damaged file
	Lost   []string // a sentence for each loss that can be attributed
	// Inexact is set if the new store may differ from the last committed state: data may be missing,
	// and deleted data may be back. It is false if only indexes and the like were damaged.
	Inexact bool
}

// Check reads all of the store in dir, which must not be open, and changes nothing in it. It returns
// nil for an intact store, and an error that wraps ErrDamaged for one that Salvage can improve. Other
// errors, such as ErrNewer or a lack of permissions, say nothing about the data.
func Check(ctx context.Context, dir string, o Options) error {
	return check(ctx, dir, o, func(copied string, o Options) error {
		s, err := Open(copied, o)
		if err != nil {
			return err
		}
		_, err = s.Verify(ctx)
		return cmp.Or(err, s.Close())
	})
}

// CheckJournal is Check for the directory of a Journal.
func CheckJournal(ctx context.Context, dir string, o Options) error {
	return check(ctx, dir, o, func(copied string, o Options) error {
		j, err := OpenJournal(copied, o, func(error) {})
		if err != nil {
			return err
		}
		return j.Close()
	})
}

// check verifies all checksums. Then it has probe open a copy, since opening changes a database.
func check(ctx context.Context, dir string, o Options, probe func(string, Options) error) (err error) {
	o.setDefaults()
	o.SpaceTimeout = time.Nanosecond
	x, err := (&files{dir: dir, options: o}).survey(ctx, func(version) {})
	if err != nil {
		return err
	}
	// If dir is set aside, Open would mistake the remains of an interrupted Salvage for the store.
	fs := o.FS
	if err := fs.RemoveAll(dir + snapshotsSuffix); err != nil {
		return fmt.Errorf("pebblestore: %w", err)
	}
	if len(x.damage) > 0 {
		return fmt.Errorf("%s is %w: %s", dir, ErrDamaged, strings.Join(x.damage, "; "))
	}
	copied := fs.PathJoin(dir+snapshotsSuffix, checkDir)
	defer func() {
		err = errors.Join(err, fs.RemoveAll(copied))
		_ = fs.Remove(dir + snapshotsSuffix) // if it is empty
	}()
	if err := cloneDir(fs, dir, copied); err != nil {
		return fmt.Errorf("pebblestore: copying %s to check it: %w", dir, err)
	}
	if err = probe(copied, o); errors.Is(err, ErrDamaged) {
		text := strings.NewReplacer(copied, dir, "; "+remedy, "").Replace(err.Error())
		return fmt.Errorf("%s is %w: %s", dir, ErrDamaged, text)
	}
	return err
}

// cloneDir copies the files of a database. Tables never change, so they are linked if possible.
func cloneDir(fs vfs.FS, from, to string) error {
	names, err := fs.List(from)
	err = errors.Join(err, fs.RemoveAll(to), fs.MkdirAll(to, 0o700))
	if err != nil {
		return err
	}
	for _, name := range names {
		source, clone := fs.PathJoin(from, name), vfs.Copy
		if isTable(name) {
			clone = vfs.LinkOrCopy
		}
		if info, err := fs.Stat(source); err == nil && info.IsDir() { // such as lost+found
			continue
		}
		if err := clone(fs, source, fs.PathJoin(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// findings are the results of a survey.
type findings struct {
	damage  []string
	holes   []keyRange
	logLoss bool   // commits are missing from the logs
	inexact bool   // see Report.Inexact
	clean   string // content of cleanFile
}

// survey reads the tables and logs of a database without opening it, and calls visit for each change
// that is readable, in no order.
func (s *files) survey(ctx context.Context, visit func(version)) (x findings, err error) {
	marked, err := s.checkVersion()
	if errors.Is(err, ErrNewer) || environmental(err) {
		return x, err
	} else if err != nil {
		x.damage = append(x.damage, versionFile+" is unreadable")
	}
	synced, err := s.readSynced()
	if err != nil {
		return x, err
	}
	if x.clean, err = s.readFile(cleanFile); err != nil {
		return x, err
	}
	tables, err := s.numbered(isTable)
	if err != nil {
		return x, err
	}
	m, trusted, err := s.surveyManifest(&x, synced, marked)
	if err != nil {
		return x, err
	}
	if !trusted { // logs that are gone may have been flushed, so their absence proves nothing
		logs, err := s.numbered(isLog)
		if err != nil {
			return x, err
		}
		synced.logs = slices.DeleteFunc(synced.logs, func(e extent) bool { return !slices.Contains(logs, e.number) })
		m.lastSeq = math.MaxInt64
		maps.DeleteFunc(m.tables, func(n uint64, _ keyRange) bool { return !slices.Contains(tables, n) })
	}
	if x.clean == "" {
		damage, err := s.readLogs(m, synced, func(b []byte) { visitBatch(b, visit) })
		if err != nil {
			return x, err
		}
		if len(damage) > 0 {
			x.damage, x.logLoss, x.inexact = append(x.damage, damage...), true, true
		}
	}
	for _, n := range slices.Sorted(maps.Keys(m.tables)) {
		if err := cmp.Or(ctx.Err(), s.surveyTable(&x, n, m.tables[n], visit)); err != nil {
			return x, err
		}
	}
	// Tables that an intact manifest does not list are unfinished or obsolete. An obsolete one would undo
	// later changes, whose sequence numbers and deletions a compaction has dropped.
	for _, n := range tables {
		if _, listed := m.tables[n]; listed || trusted {
			continue
		}
		if err := cmp.Or(ctx.Err(), s.surveyTable(&x, n, keyRange{}, visit)); err != nil {
			return x, err
		}
	}
	return x, nil
}

// surveyManifest returns the readable part of the manifest, and whether it is complete. marked means that the
// version file exists.
func (s *files) surveyManifest(x *findings, synced syncState, marked bool) (m manifest, trusted bool, err error) {
	d, err := pebble.Peek(s.dir, s.options.FS)
	damage := "the manifest is missing"
	switch {
	case environmental(err):
		return m, false, err
	case err == nil && d.Exists:
		if m, damage, err = s.readManifest(d.ManifestFilename, synced, x.clean != ""); err != nil || damage == "" {
			return m, true, err
		}
	case err == nil && !marked && s.checkUnused() == nil: // nothing was ever stored
		return m, true, nil
	}
	x.damage, x.inexact = append(x.damage, damage), true
	return m, false, nil
}

func (s *files) surveyTable(x *findings, number uint64, bounds keyRange, visit func(version)) error {
	name := fmt.Sprintf("%06d.sst", number)
	t, err := scanTable(s.options.FS, s.options.FS.PathJoin(s.dir, name), bounds, visit)
	switch {
	case environmental(err):
		return err
	case errors.Is(err, iofs.ErrNotExist):
		t = tableScan{damage: "is missing", holes: []keyRange{bounds}}
	case err != nil:
		t = tableScan{damage: "cannot be read: " + err.Error(), holes: []keyRange{bounds}}
	}
	if t.damage != "" {
		x.damage = append(x.damage, "the table "+name+" "+t.damage)
	}
	x.holes = append(x.holes, t.holes...)
	x.inexact = x.inexact || len(t.holes) > 0 || t.deletionsLost
	return nil
}

// visitBatch calls visit for the changes of a batch from a log.
func visitBatch(batch []byte, visit func(version)) {
	seq := uint64(batchrepr.ReadSeqNum(batch))
	for r := batchrepr.Read(batch); ; {
		kind, key, value, ok, _ := r.Next() // the checksum was right, so there is no error
		if !ok {
			return
		}
		if kind != pebble.InternalKeyKindLogData {
			visit(version{seq, kind, key, value})
			seq++
		}
	}
}

// Salvage builds a new store from all that is readable in the store in dir, which must not be open. It
// changes nothing in dir. The new store is beside it, is closed and has been verified; Install puts it
// in place. Salvage temporarily needs disk space for two copies of the store, and removes both after an
// error.
func Salvage(ctx context.Context, dir string, o Options) (r Report, err error) {
	o.setDefaults()
	o.SpaceTimeout = time.Nanosecond
	fs, work := o.FS, dir+snapshotsSuffix
	if _, err := fs.Stat(dir); err != nil { // work may hold the store itself, see finishReplace
		return r, fmt.Errorf("pebblestore: %w", err)
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("pebblestore: salvaging %s: %w", dir, errors.Join(err, fs.RemoveAll(work)))
		}
	}()
	if err := fs.RemoveAll(work); err != nil {
		return r, err
	}
	h := &history{}
	if h.journal, err = OpenJournal(fs.PathJoin(work, sortDir), o, func(error) {}); err != nil {
		return r, err
	}
	r.Dir = fs.PathJoin(work, receivedDir)
	x, err := (&files{dir: dir, options: o}).survey(ctx, h.add)
	if err == nil {
		err = rebuild(ctx, &r, o, h, x)
	}
	err = cmp.Or(err, h.journal.Close(), fs.RemoveAll(fs.PathJoin(work, sortDir)))
	if err != nil {
		return r, err
	}
	s, err := Open(r.Dir, o)
	if err != nil {
		return r, err
	}
	r.Kept, err = s.Verify(ctx)
	return r, cmp.Or(err, s.Close(), syncDir(fs, work))
}

// rebuild writes the newest state in h to a new store, and fills in the report.
func rebuild(ctx context.Context, r *Report, o Options, h *history, x findings) error {
	s, err := Open(r.Dir, o)
	if err != nil {
		return err
	}
	// The committer has nothing to do, and reads none of this before the store is opened again.
	m := newReconciler(&s.files)
	var closings uint64
	err, _ = s.attempt(func() error {
		err := h.newest(func(key, value []byte) error {
			switch {
			case bytes.Equal(key, keyClean):
				d := view(value)
				closings = d.sessionNumber()
			case bytes.Equal(key, keyFormat) && !bytes.Equal(value, []byte{format}):
				return fmt.Errorf("its records have format %d, and this version reads format %d", value, format)
			default:
				m.set(key, value)
			}
			return cmp.Or(m.err, ctx.Err())
		})
		if x.clean != "" && x.clean != strconv.FormatUint(closings, 10) && !x.inexact {
			x.damage, x.inexact = append(x.damage, cleanFile+" does not match the last commit"), true
		}
		return cmp.Or(err, m.reconcile(x.inexact))
	})
	err = cmp.Or(s.Close(), err)
	if err != nil {
		return err
	}
	r.Damage = x.damage
	if x.logLoss {
		r.Lost = append(r.Lost, "the commits in the damaged part of the write-ahead log, which may concern any session or retained message")
	}
	for _, hole := range x.holes {
		r.Lost = append(r.Lost, m.describeHole(hole))
	}
	r.Lost = append(r.Lost, m.losses()...)
	r.Inexact = x.inexact || len(r.Lost) > 0
	return nil
}

// Install replaces the store in dir by the one that Salvage has built, and renames the original to
// keep. After a crash, Open finds one of the two in dir.
func Install(dir, keep string, o Options) error {
	o.setDefaults()
	fs := o.FS
	if _, err := fs.Stat(fs.PathJoin(dir+snapshotsSuffix, receivedDir, cleanFile)); err != nil {
		return fmt.Errorf("pebblestore: there is no salvaged store for %s: %w", dir, err)
	}
	err := fs.Rename(dir, keep)
	if err == nil {
		err = finishReplace(fs, dir)
	}
	if err == nil {
		err = fs.RemoveAll(dir + snapshotsSuffix)
	}
	if err != nil {
		return fmt.Errorf("pebblestore: installing the salvaged store in %s: %w", dir, err)
	}
	return nil
}

// salvageBatch is the number of bytes that Salvage writes at a time.
const salvageBatch = 4 << 20

// history sorts the changes of a database on disk, by key and then from newest to oldest. It does not
// depend on the levels of tables, which are lost with the manifest.
//
// A key in the journal is the database's key with each byte 0 followed by 255, then 0 1, the inverted
// sequence number, and the kind.
type history struct {
	journal   *Journal
	pending   []Change
	bytes     int
	deletions []version // of ranges
	err       error
}

const historySuffix = 2 + 8 + 1

// add records a change. newest returns the error, if any.
func (h *history) add(v version) {
	if v.kind == pebble.InternalKeyKindRangeDelete {
		h.deletions = append(h.deletions, version{v.seq, v.kind, bytes.Clone(v.key), bytes.Clone(v.value)})
		return
	}
	key := append(bytes.ReplaceAll(v.key, []byte{nameEscape}, []byte{nameEscape, nameZero}), nameEscape, nameEnd)
	key = append(binary.BigEndian.AppendUint64(key, ^v.seq), byte(v.kind))
	h.pending = append(h.pending, Change{Key: key, Value: bytes.Clone(v.value)})
	h.bytes += len(key) + len(v.value)
	if h.bytes > salvageBatch {
		h.flush()
	}
}

func (h *history) flush() {
	if h.err == nil {
		h.err = h.journal.Write(h.pending)
	}
	h.pending, h.bytes = nil, 0
}

// newest calls f with each key that exists after all changes, in ascending order.
func (h *history) newest(f func(key, value []byte) error) (err error) {
	h.flush()
	if h.err != nil {
		return h.err
	}
	slices.SortFunc(h.deletions, func(a, b version) int { return bytes.Compare(a.key, b.key) })
	ahead, covering := h.deletions, []version(nil)
	var previous []byte
	readErr := h.journal.Read(nil, nil, func(k, value []byte) bool {
		key := bytes.ReplaceAll(k[:len(k)-historySuffix], []byte{nameEscape, nameZero}, []byte{nameEscape})
		if bytes.Equal(key, previous) {
			return true
		}
		previous = key
		for ; len(ahead) > 0 && bytes.Compare(ahead[0].key, key) <= 0; ahead = ahead[1:] {
			covering = append(covering, ahead[0])
		}
		covering = slices.DeleteFunc(covering, func(d version) bool { return bytes.Compare(d.value, key) <= 0 })
		seq, kind := ^binary.BigEndian.Uint64(k[len(k)-9:]), pebble.InternalKeyKind(k[len(k)-1])
		if (kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindSetWithDelete) &&
			!slices.ContainsFunc(covering, func(d version) bool { return d.seq > seq }) {
			err = f(key, value)
		}
		return err == nil
	})
	return cmp.Or(err, readErr)
}
