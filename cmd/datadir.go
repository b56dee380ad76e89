package cmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/progress"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
	"github.com/lunemq/lunemq/conf"
)

// rejoin implements the command lunemq rejoin. After it, a node that was removed from its cluster
// joins again at its next start. Its sessions are still in its store; messages for sessions that
// clients have resumed on other nodes are sent there.
func rejoin(_ context.Context, p process, o options) int {
	res, err := p.load(o)
	if err == nil {
		err = res.Err()
	}
	replicated := false
	if err == nil {
		replicated = etcd.HasReplicas(filepath.Join(broker.Core(res).DataDir, datadir.Cluster))
		err = renewMember(broker.Core(res).DataDir)
	}
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq rejoin:", err)
		return 1
	}
	fmt.Fprintln(p.stdout, "this node has given up its identity; with cluster settings, it joins its cluster as a new member when it starts")
	if replicated {
		fmt.Fprintln(p.stdout, "warning: its store had replicas. If the node failed over before it was removed, this copy is out of date, "+
			"and its messages would be delivered again: empty data_dir instead")
	}
	return 0
}

func renewMember(data string) error {
	unlock, _, err := datadir.Lock(data)
	if err != nil {
		return err
	}
	defer unlock()
	dir := filepath.Join(data, datadir.Cluster)
	if _, err := os.Stat(dir); err == nil {
		if err := renewPartitions(data); err != nil {
			return err
		}
	}
	if err := etcd.Renew(dir); err != nil {
		return err
	}
	return copyOwner(data, dir, dir)
}

// renewPartitions has the store begin new partitions of streams. It may be a snapshot from before the node wrote more.
func renewPartitions(data string) error {
	dir := filepath.Join(data, datadir.Store)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	st, err := pebblestore.Open(dir, pebblestore.Options{Sync: true, CacheBytes: 8 << 20, NoCompactions: true})
	if err != nil {
		return err
	}
	return errors.Join(spool.RenewPartitions(st), st.Close(), copyOwner(data, dir, dir))
}

// loadRestored returns the configuration that applies after a restore, which replaces the saved settings in the data directory.
func (p process) loadRestored(o options, data string) (*conf.Result, error) {
	return p.program.Load(conf.Sources{File: o.file, Env: p.env, Set: o.set, ReadFile: func(path string) ([]byte, error) {
		if path == filepath.Join(data, conf.RuntimeFile) {
			path = filepath.Join(p.args[0], conf.RuntimeFile)
		}
		return os.ReadFile(path)
	}})
}

// restore implements lunemq restore.
func restore(ctx context.Context, p process, o options) int {
	res, err := p.load(o)
	if err == nil {
		err = res.Err()
	}
	if err == nil {
		data := broker.Core(res).DataDir
		status := progress.Start(p.stderr, "restore")
		status.Set("copying and verifying the backup")
		err = datadir.Restore(ctx, data, p.args[0], o.replace, status.Writer(p.stdout), datadir.RestoreHooks{
			Prepare: cluster.PrepareRestore,
			Check: func(present, backup *shared.Replica) ([]string, error) {
				after, err := p.loadRestored(o, data)
				if err != nil {
					return nil, err
				}
				return p.program.CheckRestore(after, present, backup)
			}})
		status.Stop()
		// A failed restore may have created the lock file.
		for _, name := range []string{datadir.LockFile, datadir.Store, datadir.Keys, datadir.Shared, datadir.SettingsApplied, conf.RuntimeFile} {
			if e := copyOwner(data, data, filepath.Join(data, name)); err == nil && !errors.Is(e, fs.ErrNotExist) {
				err = e
			}
		}
	}
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq restore:", err)
		return 1
	}
	return 0
}
