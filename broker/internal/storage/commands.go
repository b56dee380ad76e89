package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/atomicfile"
)

// Admin implements the commands about a node's store. Safe for concurrent use.
type Admin struct {
	Disk          *pebblestore.Store // nil = sessions are kept in memory only
	Shared        *shared.Replica
	DataDir       string
	Node, Version string // recorded in backups
	// FailedOver returns the stores of the nodes that have failed over to this machine, by name. It may be nil.
	FailedOver func() map[string]store.Store
	// Tenants and Pressure may be nil.
	Tenants  *tenancy.Accounts
	Pressure *pressure.Watch

	verifying sync.Mutex // guards the directory that store verify uses
}

// Commands returns the commands for the store on disk.
func (a *Admin) Commands() []admin.Command {
	with := func(f func(context.Context, *pebblestore.Store, *admin.Call) (admin.Result, error)) admin.RunFunc {
		return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			if a.Disk == nil {
				return nil, errors.New("there is no store on disk: persistence.engine is memory")
			}
			return f(ctx, a.Disk, c)
		}
	}
	return []admin.Command{
		{
			Path: "store backup", Words: "DIR", Changes: true, SocketOnly: admin.NamesFiles, Run: with(a.backup),
			Doc: "Write a consistent backup of this broker's data to a new directory\n\nClients are not interrupted. The backup contains sessions, their messages, retained\nmessages, API keys and the values saved by set. Restore it with lunemq restore DIR. The\nbroker writes the directory, so give an absolute path.",
		},
		{
			Path: "store stats", Doc: "Show the size of the store on disk and in memory", Columns: []string{"statistic", "value"}, Statistics: true,
			Run: with(func(_ context.Context, d *pebblestore.Store, _ *admin.Call) (admin.Result, error) {
				x, err := d.Stats()
				return admin.Table{Columns: []string{"statistic", "value"}, Rows: [][]any{
					{"bytes on disk", x.DiskBytes}, {"bytes of the log", x.LogBytes}, {"tables", x.Tables}, {"bytes not yet in tables", x.MemTableBytes},
					{"bytes cached", x.CacheBytes}, {"bytes pending compaction", x.UnsortedBytes}, {"compactions since the start", x.Compactions},
				}}, err
			}),
		},
		{
			Path: "store compact", Changes: true,
			Doc: "Free the disk space of deleted data\n\nThe store compacts itself over time, and more often as the disk fills. This command compacts it\nnow, which takes minutes per 10 GB and keeps the disk busy. Compaction continues if you interrupt\nlunemq-admin. It works in steps, and stops if less than 128 MB are free.",
			Run: with(func(ctx context.Context, d *pebblestore.Store, c *admin.Call) (admin.Result, error) {
				defer c.ReportEvery(time.Second, func() string {
					x, _ := d.Stats() // Compact reports a store that has failed
					return fmt.Sprintf("%d MB on disk", x.DiskBytes>>20)
				})()
				return admin.Done, d.CompactWhile(context.WithoutCancel(ctx), func() error { return roomToCompact(a.Pressure) })
			}),
		},
		{
			Path: "store verify", Words: "DIR", SocketOnly: admin.NamesFiles, Columns: []string{"sessions", "subscriptions", "messages", "retained"}, Run: with(a.verify),
			Doc: "Check that the store, or a backup, is fully readable\n\nThe command reads a copy, so any damage that it finds does not stop the broker.",
		},
	}
}

// backup implements the command store backup.
func (a *Admin) backup(_ context.Context, d *pebblestore.Store, c *admin.Call) (admin.Result, error) {
	if len(c.Words) != 1 {
		return nil, fmt.Errorf("%w: store backup needs the path of a new directory", admin.ErrUsage)
	}
	dir, err := filepath.Abs(c.Words[0]) // the operator may be in another folder than the broker
	if err != nil {
		return nil, err
	}
	if err = os.Mkdir(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the backup directory: %w", err)
	}
	defer c.ReportEvery(time.Second, func() string { return fmt.Sprintf("%d MB written", sizeOf(dir)>>20) })()
	var text string
	if a.sparesDisk(dir) {
		x, _ := d.Stats() // Backup reports a store that has failed
		err = a.hasRoom(x.DiskBytes)
	}
	if err == nil {
		text, err = a.backupFailedOver(dir)
	}
	if err == nil {
		err = a.write(dir, a.Node, d)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return admin.Text(text + "Done; lunemq restore " + dir + " restores it"), nil
}

// backupSource is a store on disk.
type backupSource interface{ Backup(dir string) error }

// backupFailedOver writes a backup of each node that has failed over to this machine, into a folder of dir. No other machine could. It
// returns a line about each.
func (a *Admin) backupFailedOver(dir string) (text string, err error) {
	if a.FailedOver == nil {
		return "", nil
	}
	stores := a.FailedOver()
	for _, node := range slices.Sorted(maps.Keys(stores)) {
		d, onDisk := stores[node].(backupSource)
		if !onDisk {
			continue
		}
		sub := filepath.Join(dir, "node-"+url.PathEscape(node))
		if err = os.Mkdir(sub, 0o700); err == nil {
			err = a.write(sub, node, d)
		}
		if err != nil {
			return "", fmt.Errorf("%s, which has failed over to this machine: %w", node, err)
		}
		text += fmt.Sprintf("%s has failed over to this machine; its backup is %s\n", node, sub)
	}
	return text, nil
}

// write fills the directory of a node's backup.
func (a *Admin) write(dir, node string, d backupSource) error {
	err := d.Backup(filepath.Join(dir, datadir.Store))
	// Hard links take their space when the store replaces the files, and a tenant can cause that after it has filled the disk.
	if err == nil && a.sparesDisk(dir) && a.mayHaveLinks(dir) {
		err = datadir.UnlinkStore(filepath.Join(dir, datadir.Store), a.hasRoom)
	}
	if err == nil {
		err = a.Shared.Backup(filepath.Join(dir, datadir.Shared))
	}
	for _, name := range []string{datadir.SettingsApplied, conf.RuntimeFile} {
		if err == nil && node == a.Node { // they belong to the machine
			err = datadir.CopyFile(filepath.Join(a.DataDir, name), filepath.Join(dir, name))
		}
	}
	if err == nil {
		err = datadir.FinishBackup(dir, datadir.BackupInfo{Node: node, Version: a.Version, Made: time.Now().UTC().Truncate(time.Second)})
	}
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(dir))
	}
	return err
}

// sparesDisk reports whether a backup in a directory competes with tenants for space.
func (a *Admin) sparesDisk(dir string) bool {
	return len(a.Tenants.All()) > 0 && a.Pressure != nil && pressure.SameDisk(a.DataDir, dir)
}

// mayHaveLinks reports whether a directory can have hard links to the files of data_dir. Another mount of the same disk cannot.
func (a *Admin) mayHaveLinks(dir string) bool {
	link := filepath.Join(dir, datadir.LockFile)
	return os.Link(filepath.Join(a.DataDir, datadir.LockFile), link) == nil && os.Remove(link) == nil
}

// smallBackup is the divisor of min_free_disk for a backup that is written however little is free.
const smallBackup = 16

// hasRoom returns an error if so many more bytes would take the space that tenants leave to each other.
func (a *Admin) hasRoom(bytes int64) error {
	if room := a.Pressure.SpareDisk(); bytes > max(room, a.Pressure.MinDisk()/smallBackup) {
		return fmt.Errorf("the backup needs %d MB more, and the disk of data_dir can spare %d MB: write it to another file system, "+
			"or limit the tenants with max_queued_bytes", bytes>>20, max(0, room)>>20)
	}
	return nil
}

// sizeOf returns the bytes in the files below dir, as far as they can be read.
func sizeOf(dir string) (size int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			size += info.Size()
		}
		return nil
	})
	return size
}

// verify implements the command store verify.
func (a *Admin) verify(ctx context.Context, d *pebblestore.Store, c *admin.Call) (res admin.Result, err error) {
	a.verifying.Lock()
	defer a.verifying.Unlock()
	copied := filepath.Join(a.DataDir, "verify")
	if err := os.RemoveAll(copied); err != nil { // left by a process that was killed
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(copied)) }()
	stop := c.ReportEvery(time.Second, func() string { return fmt.Sprintf("%d MB copied", sizeOf(copied)>>20) })
	switch len(c.Words) {
	case 0:
		err = d.Backup(copied)
	case 1:
		if _, _, err = datadir.OpenBackup(c.Words[0]); err == nil {
			err = datadir.LinkStore(filepath.Join(c.Words[0], datadir.Store), copied)
		}
	default:
		err = fmt.Errorf("%w: store verify takes one directory", admin.ErrUsage)
	}
	stop()
	if err != nil {
		return nil, err
	}
	if c.Progress != nil {
		c.Progress(fmt.Sprintf("reading %d MB", sizeOf(copied)>>20))
	}
	x, err := datadir.VerifyStore(ctx, copied, nil)
	if errors.Is(err, pebblestore.ErrDamaged) && len(c.Words) == 1 {
		fault, _, _ := strings.Cut(err.Error(), "; ") // the remedy is for a running store
		err = fmt.Errorf("the backup in %s is damaged; copy it again, or take a new one (%s)", c.Words[0], strings.ReplaceAll(fault, copied, "the backup"))
	}
	return admin.Table{Columns: []string{"sessions", "subscriptions", "messages", "retained"},
		Rows: [][]any{{x.Sessions, x.Subscriptions, x.Messages, x.Retained}}}, err
}
