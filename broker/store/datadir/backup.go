package datadir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/atomicfile"
)

// syncDir is replaced by tests.
var syncDir = atomicfile.SyncDir

// backupFiles are the files that a backup may have besides Store and BackupFile.
var backupFiles = []string{Keys, Shared, SettingsApplied, conf.RuntimeFile}

// BackupInfo says which broker made a backup, and when.
type BackupInfo struct {
	Node    string    `json:"node"`
	Version string    `json:"version"`
	Made    time.Time `json:"made"`
	// Files has the names in its directory, so that an incomplete copy is noticed.
	Files []string `json:"files"`
}

// FinishBackup adds the names in a directory to info, writes it there as BackupFile, and syncs the directory.
func FinishBackup(dir string, info BackupInfo) error {
	for _, name := range append([]string{Store}, backupFiles...) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			info.Files = append(info.Files, name)
		}
	}
	text, err := json.Marshal(info)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, BackupFile), append(text, '\n'), 0o600)
}

// OpenBackup returns the description and the shared records of the backup in a directory. It fails if a file is missing or the
// records are damaged. VerifyStore checks the rest.
func OpenBackup(dir string) (info BackupInfo, records *shared.Replica, err error) {
	text, err := os.ReadFile(filepath.Join(dir, BackupFile))
	if err == nil {
		err = json.Unmarshal(text, &info)
	}
	if err != nil {
		return info, nil, fmt.Errorf("%s was not written by store backup: %w", dir, err)
	}
	for _, name := range info.Files {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return info, nil, fmt.Errorf("the backup is incomplete; copy it again, or use another one: %w", err)
		}
	}
	records, err = shared.Open(filepath.Join(dir, Shared))
	return info, records, err
}

// CopyFile copies a file, if it exists, and waits until it is on disk.
func CopyFile(from, to string) error {
	text, err := os.ReadFile(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	f, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// VerifyStore opens a store that is not in use, reads all of it, and calls f, if set, which may
// change it.
func VerifyStore(ctx context.Context, dir string, f func(*pebblestore.Store) error) (x pebblestore.Content, err error) {
	d, err := pebblestore.Open(dir, pebblestore.Options{Sync: true, CacheBytes: 8 << 20, NoCompactions: f == nil})
	if err != nil {
		return x, err
	}
	x, err = d.Verify(ctx)
	if err == nil && f != nil {
		err = f(d)
	}
	return x, errors.Join(err, d.Close())
}

// ForgetInbound deletes the packet identifiers of unreleased QoS 2 messages from a store that has gone back in time. Their clients may
// have released them since, and the next messages with these identifiers would be acknowledged and discarded as duplicates.
//
// Spec: MQTT 5.0 §4.3.3 [MQTT-4.3.3-10].
func ForgetInbound(st store.Store) error {
	var keys []mqtt.SessionKey
	if err := st.Sessions(func(s *store.Session) bool {
		if s.Key.Mountpoint != store.InternalMountpoint {
			keys = append(keys, s.Key)
		}
		return true
	}); err != nil {
		return err
	}
	b := store.Batch{Sync: true}
	for _, key := range keys {
		ids, err := st.Queue(key, 0, func(store.Entry) bool { return false })
		if err != nil {
			return err
		}
		for _, id := range ids {
			b.Add(store.Op{Kind: store.DropInbound, Key: key, PacketID: id})
		}
	}
	done := make(chan error, 1)
	st.Commit(&b, func(err error) { done <- err })
	return <-done
}

// RestoreHooks are called before a backup replaces the present data. Their errors cancel the restore.
type RestoreHooks struct {
	// Check is broker.RestoreChecker.CheckRestore.
	Check func(present, backup *shared.Replica) (warnings []string, err error)
	// Prepare deletes the outdated records about other nodes from the restored store.
	Prepare func(d store.Store, made time.Time) (deleted int, err error)
}

// Restore replaces the store in the data directory data by the backup in from, and reports the result to out. An existing
// store is an error unless replace is set; it is then kept beside the new one. No broker may use data meanwhile.
func Restore(ctx context.Context, data, from string, replace bool, out io.Writer, hooks RestoreHooks) error {
	info, records, err := OpenBackup(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(data, 0o750); err != nil {
		return err
	}
	unlock, _, err := Lock(data)
	if err != nil {
		return err
	}
	defer unlock()
	final := filepath.Join(data, Store)
	if _, err := os.Stat(final); err == nil && !replace {
		return fmt.Errorf("%s already exists; use --replace to replace it and keep the old one next to it", final)
	}
	present, err := shared.Open(filepath.Join(data, Shared))
	if errors.Is(err, shared.ErrDamaged) { // which may be the reason for the restore
		present = shared.New()
	} else if err != nil {
		return err
	}
	warnings, err := hooks.Check(present, records)
	if err != nil {
		return err
	}
	fresh := filepath.Join(data, "restoring")
	if err := os.RemoveAll(fresh); err != nil { // left by a restore that was killed
		return err
	}
	if err := CopyStore(filepath.Join(from, Store), fresh); err != nil {
		return errors.Join(err, os.RemoveAll(fresh))
	}
	deleted := 0
	x, err := VerifyStore(ctx, fresh, func(d *pebblestore.Store) (err error) {
		if err = ForgetInbound(d); err == nil {
			deleted, err = hooks.Prepare(d, info.Made)
		}
		return err
	})
	if err != nil {
		return errors.Join(err, os.RemoveAll(fresh))
	}
	aside := AsideSuffix()
	replaced := []string{Store, Replicas, Cluster, Keys, Shared, conf.RuntimeFile}
	applied, _ := fs.Glob(os.DirFS(data), "*"+AppliedSuffix) // the pattern is valid
	for _, name := range append(replaced, applied...) {
		old := filepath.Join(data, name)
		if err := os.Rename(old, old+aside); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	// The old replicas and cluster identity must not reappear beside the restored store after a power failure.
	if err := syncDir(data); err != nil {
		return err
	}
	for _, name := range backupFiles { // before the store, which must not be served without its tenants
		if err := CopyFile(filepath.Join(from, name), filepath.Join(data, name)); err != nil {
			return err
		}
	}
	if err := os.Rename(fresh, final); err != nil {
		return err
	}
	if err := syncDir(data); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s: %d sessions with %d messages, and %d retained messages, backed up from %s at %s\n", final, x.Sessions, x.Messages, x.Retained, info.Node, info.Made.Format(time.RFC3339))
	if deleted > 0 {
		fmt.Fprintf(out, "If this node is part of a cluster, it joins as a new member and fetches the retained messages from the other nodes (%d cluster records were reset).\n", deleted)
	}
	for _, text := range warnings {
		fmt.Fprintln(out, "warning:", text)
	}
	return nil
}

// CopyStore copies the files of a store that is not open, and syncs the new directory.
func CopyStore(from, to string) error { return cloneStore(from, to, CopyLarge) }

// LinkStore is CopyStore, but makes symbolic links to the tables, which a store never changes. So it needs little space.
func LinkStore(from, to string) error {
	from, err := filepath.Abs(from)
	if err != nil {
		return err
	}
	return cloneStore(from, to, func(from, to string) error {
		if isTable(from) {
			return os.Symlink(from, to)
		}
		return CopyLarge(from, to)
	})
}

func isTable(path string) bool { return filepath.Ext(path) == ".sst" }

// UnlinkStore replaces the tables of a store that is not open by copies, so that it shares no space with another one through hard links.
// Before each it calls mayCopy with the bytes that are still to be copied, and returns its error.
func UnlinkStore(dir string, mayCopy func(left int64) error) error {
	list, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	sizes, left := map[string]int64{}, int64(0)
	for _, f := range list {
		info, err := f.Info()
		if err != nil {
			return err
		}
		if isTable(f.Name()) {
			sizes[filepath.Join(dir, f.Name())], left = info.Size(), left+info.Size()
		}
	}
	for path, size := range sizes {
		if err = mayCopy(left); err == nil {
			err = CopyLarge(path, path+".copy")
		}
		if err == nil {
			err = os.Rename(path+".copy", path)
		}
		if err != nil {
			return err
		}
		left -= size
	}
	return syncDir(dir)
}

func cloneStore(from, to string, clone func(from, to string) error) error {
	list, err := os.ReadDir(from)
	if err != nil {
		return fmt.Errorf("the backup has no store: %w", err)
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, f := range list {
		if err := clone(filepath.Join(from, f.Name()), filepath.Join(to, f.Name())); err != nil {
			return err
		}
	}
	return syncDir(to)
}

// CopyLarge copies a file in pieces and waits until it is on disk.
func CopyLarge(from, to string) error {
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer r.Close()
	w, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, w.Sync(), w.Close())
}

// AsideSuffix returns the suffix of the names under which replaced files and directories are kept.
func AsideSuffix() string { return ".before-" + time.Now().UTC().Format("20060102T150405") }
