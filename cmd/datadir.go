package cmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/progress"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/datadir"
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
	if err == nil {
		err = renewMember(broker.Core(res).DataDir)
	}
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq rejoin:", err)
		return 1
	}
	fmt.Fprintln(p.stdout, "this node joins its cluster as a new member when it starts")
	return 0
}

func renewMember(data string) error {
	unlock, _, err := datadir.Lock(data)
	if err != nil {
		return err
	}
	defer unlock()
	dir := filepath.Join(data, datadir.Cluster)
	if err := etcd.Renew(dir); err != nil {
		return err
	}
	return copyOwner(data, dir, dir)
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
		err = datadir.Restore(ctx, data, p.args[0], o.replace, status.Writer(p.stdout), datadir.Adjustments{
			Store: cluster.PrepareRestore,
			Records: func(present, backup *shared.Replica) ([]string, error) {
				return p.program.RestoreRecords(ctx, res, present, backup)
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
