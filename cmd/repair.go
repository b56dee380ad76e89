package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/progress"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
	"github.com/lunemq/lunemq/conf/atomicfile"
)

// repairStore implements lunemq store repair.
func repairStore(ctx context.Context, p process, o options) int {
	res := p.configured(o)
	if res == nil {
		return 1
	}
	if o.fromReplicas && o.salvage {
		fmt.Fprintln(p.stderr, "lunemq store repair: give either --from-replicas or --salvage")
		return 2
	}
	err := res.Err()
	if err == nil {
		status := progress.Start(p.stderr, "store repair")
		r := repair{data: broker.Core(res).DataDir, suffix: datadir.AsideSuffix(), out: status.Writer(p.stdout), status: status}
		err = r.run(ctx, o)
		status.Stop()
	}
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq store repair:", err)
		return 1
	}
	return 0
}

// repair is one run of lunemq store repair.
type repair struct {
	data   string // data_dir
	suffix string // for the names under which originals are kept
	out    io.Writer
	status *progress.Line
}

// errChoice is the answer on a node with replicas. The command cannot ask the other nodes what they
// have, and a wrong guess loses data either way.
var errChoice = errors.New(`nothing was changed: this node keeps replicas, and a salvaged replica would differ from the others. Run the command again with
  --from-replicas  if the other nodes have replicas, which "lunemq-admin cluster show" on one of them shows.
                   The damaged directories are set aside, and the node fetches their content when it starts. Nothing is lost.
  --salvage        if no other replica is left, as in a cluster of one or two nodes.
                   What is readable of this node's store is kept, and the node joins its cluster as a new member`)

func (r repair) run(ctx context.Context, o options) error {
	dir := filepath.Join(r.data, datadir.Store)
	_, err := os.Stat(filepath.Join(r.data, datadir.Replicas))
	replicated := err == nil
	if _, err := os.Stat(dir); err != nil && !replicated {
		return fmt.Errorf("there is no store: %w; check data_dir", err)
	}
	if o.fromReplicas && !replicated {
		return errors.New("this node has no replicas: run the command without --from-replicas")
	}
	unlock, _, err := datadir.Lock(r.data)
	if err != nil {
		return fmt.Errorf("%w; stop the broker first", err)
	}
	defer unlock()
	damaged, err := r.check(ctx)
	switch {
	case err != nil:
		return err
	case len(damaged) == 0:
		fmt.Fprintln(r.out, "No damage found. Nothing was changed.")
		return nil
	case o.fromReplicas:
		if err := r.setAside(damaged...); err != nil {
			return err
		}
		fmt.Fprintln(r.out, `Start this node, and wait for "lunemq-admin cluster show --wait=300" before you stop another one.`)
		return nil
	case replicated && !o.salvage:
		return errChoice
	}
	return r.salvage(ctx, dir, replicated)
}

// check reads the store, the replicas of other nodes and the replicated log. It prints what is damaged,
// and returns those directories.
func (r repair) check(ctx context.Context) (damaged []string, err error) {
	replicas := filepath.Join(r.data, datadir.Replicas)
	journal := filepath.Join(replicas, "log")
	dirs := []string{filepath.Join(r.data, datadir.Store), journal}
	list, err := os.ReadDir(replicas)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range list {
		if _, err := strconv.ParseUint(f.Name(), 16, 64); err == nil { // the number of a node
			dirs = append(dirs, filepath.Join(replicas, f.Name()))
		}
	}
	for _, dir := range dirs {
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		r.status.Set("checking " + dir)
		check := pebblestore.Check
		if dir == journal {
			check = pebblestore.CheckJournal
		}
		if err := check(ctx, dir, pebblestore.Options{}); errors.Is(err, pebblestore.ErrDamaged) {
			fmt.Fprintln(r.out, err)
			damaged = append(damaged, dir)
		} else if err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// setAside renames those of the directories that exist, and syncs each rename to disk.
func (r repair) setAside(dirs ...string) error {
	for _, dir := range dirs {
		if err := os.Rename(dir, dir+r.suffix); err == nil {
			fmt.Fprintf(r.out, "%s is kept as %s\n", dir, dir+r.suffix)
			if err := atomicfile.SyncDir(filepath.Dir(dir)); err != nil {
				return err
			}
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// salvage replaces the store in dir by what is readable of it.
func (r repair) salvage(ctx context.Context, dir string, replicated bool) error {
	r.status.Set("salvaging " + dir)
	report, err := pebblestore.Salvage(ctx, dir, pebblestore.Options{})
	if pebblestore.OutOfSpace(err) {
		return fmt.Errorf("%w; the repair needs twice the size of the store in free space; the store was not changed", err)
	} else if err != nil {
		return err
	}
	// Other nodes rely on what this one has confirmed to them. If some of that may be gone, it must not
	// continue as the same member.
	clusterDir := filepath.Join(r.data, datadir.Cluster)
	_, err = os.Stat(clusterDir)
	newMember := replicated || err == nil && report.Inexact
	if newMember {
		_, err := datadir.VerifyStore(ctx, report.Dir, func(d *pebblestore.Store) error {
			err := datadir.ForgetInbound(d) // even an intact replica may be behind
			if err == nil {
				_, err = cluster.PrepareRepaired(d)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := copyOwner(r.data, dir, report.Dir); err != nil {
		return err
	}
	if newMember {
		if err := r.renew(clusterDir); err != nil {
			return err
		}
	}
	if err := pebblestore.Install(dir, dir+r.suffix, pebblestore.Options{}); err != nil {
		return err
	}
	for _, text := range report.Lost {
		fmt.Fprintln(r.out, "Lost:", text)
	}
	switch {
	case report.Inexact:
		fmt.Fprintln(r.out, "Changes in the damaged parts are rolled back: messages may be missing or delivered again, and deleted sessions, subscriptions or retained messages may reappear.")
	case replicated:
		fmt.Fprintln(r.out, "Commits from the last second before a crash are lost if they were only in the replicated log.")
	default:
		fmt.Fprintln(r.out, "No data was lost.")
	}
	x := report.Kept
	fmt.Fprintf(r.out, "Salvaged: %d sessions, %d subscriptions, %d queued messages, %d retained messages\n", x.Sessions, x.Subscriptions, x.Messages, x.Retained)
	fmt.Fprintf(r.out, "The original is kept as %s. Delete it once the broker is running.\n", dir+r.suffix)
	if newMember {
		fmt.Fprintln(r.out, "This node joins its cluster as a new member when it starts.")
	}
	return nil
}

// renew makes the node a new member, as lunemq rejoin does, and sets its replicas aside. The data of the
// embedded etcd stays in dir: a small cluster has no quorum without it.
func (r repair) renew(dir string) error {
	if err := etcd.Renew(dir); err == nil {
		if err := copyOwner(r.data, dir, dir); err != nil {
			return err
		}
	} else if !errors.Is(err, fs.ErrNotExist) { // without the file it is a new member anyway
		return err
	}
	return r.setAside(filepath.Join(r.data, datadir.Replicas))
}

// copyOwner gives to, and all files below it, the owner of from if this process runs as root. The
// broker's user could not open them otherwise. to is below the data directory data.
func copyOwner(data, from, to string) error {
	info, err := os.Stat(from)
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	root, err := os.OpenRoot(data) // that user can write there, so links must not lead out of it
	if err != nil {
		return err
	}
	defer root.Close()
	if to, err = filepath.Rel(data, to); err != nil {
		return err
	}
	return fs.WalkDir(root.FS(), to, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
}
