package pebblestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// damagedFile exists in a replica or a Journal in which damage was found, and describes it. Without it a restart would
// forget damage that Open does not read.
const damagedFile = "LUNEMQ-DAMAGED"

// IsDamage reports whether err means that stored data is missing or unreadable.
func IsDamage(err error) bool { return errors.Is(err, ErrDamaged) || pebble.IsCorruptionError(err) }

// Describe returns the text of an error for which IsDamage is true, without the advice to repair it manually.
func Describe(err error) string {
	return strings.NewReplacer("; "+remedy, "", "; "+journalRemedy, "", "pebblestore: ", "").Replace(err.Error())
}

// Scrub verifies the checksums of the manifest, the write-ahead logs and all tables, while commits continue. pause is
// called with the size in bytes of each table that was read, and may sleep to limit the load.
//
// The error wraps ErrDamaged if there is damage, which Damage reports from then on. The store does not fail. Other
// errors say nothing about the data.
func (s *Store) Scrub(ctx context.Context, pause func(bytes int64)) error {
	before := s.damage.Load()
	err := s.scrub(ctx, &s.guard.synced, pause)
	select {
	case <-s.closed: // the directory may belong to another store by now
		return ErrClosed
	default:
	}
	if err == nil && before != nil && s.failed() == nil { // the damaged file is obsolete, or the error was transient
		s.damage.Store(nil)
		_ = s.options.FS.Remove(s.options.FS.PathJoin(s.dir, damagedFile))
	}
	return s.noteDamage(err)
}

// Scrub is Store.Scrub for a Journal. It does not record what it finds: see MarkDamaged.
func (j *Journal) Scrub(ctx context.Context, pause func(bytes int64)) error {
	return j.files.scrub(ctx, &j.guard.synced, pause)
}

// Damage describes the damage that a scrub, a snapshot or a read has found, "" if there is none. With Options.Replica
// this includes what was found before the store was opened.
func (s *Store) Damage() string {
	if text := s.damage.Load(); text != nil {
		return *text
	}
	return ""
}

// noteDamage records err if it reports damage, and returns it.
func (s *Store) noteDamage(err error) error {
	if IsDamage(err) && s.damage.CompareAndSwap(nil, new(Describe(err))) && s.options.Replica {
		if err := s.options.MarkDamaged(s.dir, err); err != nil {
			s.log.Warn("cannot record the damage; it must be detected again after a restart", "dir", s.dir, "err", err)
		}
	}
	return err
}

// MarkDamaged records in dir that the database there has the damage that cause describes.
func (o Options) MarkDamaged(dir string, cause error) error {
	o.setDefaults()
	return (&files{dir: dir, options: o}).writeFile(damagedFile, Describe(cause))
}

// MarkedDamage returns the first 256 bytes of the damage that is recorded in dir, "" if there is none.
func (o Options) MarkedDamage(dir string) string {
	o.setDefaults()
	text, _ := (&files{dir: dir, options: o}).readFile(damagedFile) // a scrub finds it again
	return text
}

// SetAside renames the database in dir to dir+suffix, and deletes an earlier one of that name. The next Open creates an
// empty database. The error wraps ErrLocked if the database is still open, as one that has failed may be.
func (o Options) SetAside(dir, suffix string) error {
	o.setDefaults()
	fs := o.FS
	lock, err := pebble.LockDirectory(dir, fs)
	if err != nil {
		return fmt.Errorf("pebblestore: %s is %w: %w", dir, ErrLocked, err)
	}
	// Open would mistake the remains of an interrupted Replace for the store.
	if err := errors.Join(lock.Close(), fs.RemoveAll(dir+snapshotsSuffix), fs.RemoveAll(dir+suffix)); err != nil {
		return fmt.Errorf("pebblestore: %w", err)
	}
	if err := fs.Rename(dir, dir+suffix); err != nil {
		return fmt.Errorf("pebblestore: %w", err)
	}
	return syncDir(fs, fs.PathDir(dir))
}

// Exists reports whether there is a directory or file at path.
func (o Options) Exists(path string) bool {
	o.setDefaults()
	_, err := o.FS.Stat(path)
	return err == nil
}

// Remove deletes a database that is not open, if it exists.
func (o Options) Remove(dir string) error {
	o.setDefaults()
	return o.FS.RemoveAll(dir)
}

// current returns what is known to be synced.
func (r *syncRecorder) current() syncState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return syncState{r.state.manifest, slices.Clone(r.state.logs)}
}

// scrub verifies the files of an open database. With a nil pause it checks only that the tables exist.
//
// The database deletes and reuses files meanwhile. It does so only after the manifest has released them, so a finding
// counts if the manifest still lists the file afterwards.
func (s *files) scrub(ctx context.Context, r *syncRecorder, pause func(int64)) error {
	synced := r.current()
	m, err := s.liveManifest(r)
	if err != nil {
		return err
	}
	confirm := func(text string, listed func(manifest) bool) error {
		m, err := s.liveManifest(r)
		if err != nil || !listed(m) {
			return err
		}
		return fmt.Errorf("%s is %w: %s", s.dir, ErrDamaged, text)
	}
	for _, e := range synced.logs {
		if e.number < m.firstLog {
			continue
		}
		text, err := s.checkExtent(logName(e.number), e, e.number, func([]byte) {})
		if err == nil && text != "" {
			err = confirm("the write-ahead log "+text, func(m manifest) bool { return e.number >= m.firstLog })
		}
		if err != nil {
			return err
		}
	}
	for _, n := range slices.Sorted(maps.Keys(m.tables)) {
		var x findings
		info, err := s.options.FS.Stat(s.options.FS.PathJoin(s.dir, fmt.Sprintf("%06d.sst", n)))
		if err == nil && pause == nil {
			continue
		}
		if err := cmp.Or(ctx.Err(), s.surveyTable(&x, n, keyRange{}, func(version) {})); err != nil {
			return err
		}
		if len(x.damage) > 0 {
			if err := confirm(x.damage[0], func(m manifest) bool { _, ok := m.tables[n]; return ok }); err != nil {
				return err
			}
		} else if err == nil {
			pause(info.Size())
		}
	}
	return nil
}

// liveManifest reads the manifest of an open database. The error wraps ErrDamaged if a synced part is unreadable.
func (s *files) liveManifest(r *syncRecorder) (manifest, error) {
	for {
		e := r.current().manifest
		m := manifest{number: e.number, tables: map[uint64]keyRange{}}
		var decodeErr error
		text, err := s.checkExtent(fmt.Sprintf("MANIFEST-%06d", e.number), e, 0, func(record []byte) {
			decodeErr = errors.Join(decodeErr, m.apply(record))
		})
		switch {
		case r.current().manifest.number != e.number: // it was replaced meanwhile
		case text != "":
			return m, fmt.Errorf("%s is %w: %s", s.dir, ErrDamaged, text)
		default:
			return m, cmp.Or(err, decodeErr)
		}
	}
}

// checkExtent describes what is wrong with the synced part of a log or manifest, or returns "". A write may
// be in progress after that part. log and record are those of scanChunks.
func (s *files) checkExtent(name string, e extent, log uint64, record func([]byte)) (string, error) {
	x, err := scanChunks(s.options.FS, s.options.FS.PathJoin(s.dir, name), log, record)
	switch {
	case errors.Is(err, iofs.ErrNotExist):
		return name + " is missing", nil
	case err == nil && x.valid < e.size:
		return shortfall(name, x, e.size), nil
	}
	return "", err
}
