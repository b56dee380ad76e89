package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/datadir"
)

// Shared returns a collection of records that are stored, and equal on all nodes of a cluster. Its name should begin with
// that of the plugin. The stored records are loaded before plugins start, and a member of a cluster catches up before it
// admits clients. A backup contains them.
func (h *Host) Shared(collection string) *shared.Collection {
	return h.broker.shared.Collection(collection)
}

// openShared loads the shared records from the data directory.
func (b *Broker) openShared(dir string) error {
	r, err := shared.OpenFS(b.options.System.RecordsFS(), filepath.Join(dir, datadir.Shared))
	if errors.Is(err, shared.ErrDamaged) {
		return fmt.Errorf("%w: in a cluster, move it away, and the node fetches the records from the others; "+
			"otherwise replace it by the file of that name in a backup", err)
	} else if err != nil {
		return fmt.Errorf("cannot read the shared records: %w", err)
	}
	b.shared = r
	b.onClose(r.Close)
	return nil
}

// caughtUp is called once, when the node has the shared records of the reachable members, or has none to ask.
func (b *Broker) caughtUp() {
	if b.clustered() {
		b.importKeys()
	}
	b.applyMirrors()
	close(b.mirrors.ready)
	b.core.Server.Admission.Open()
}

// importKeys adds the API keys of a file in the data directory to those of the cluster, as soon as that has a quorum.
func (b *Broker) importKeys() {
	path := filepath.Join(Core(b.Config()).DataDir, datadir.Keys)
	err := b.keys.ImportFile(b.ctx, path)
	if err == nil {
		return
	}
	b.log.Warn("the API keys of a file are not valid yet; trying again in the background", "err", err)
	go func() {
		for ; err != nil; err = b.keys.ImportFile(b.ctx, path) {
			select {
			case <-b.ctx.Done():
				return
			case <-time.After(time.Second):
			}
		}
	}()
}

// setAside implements shared.SyncConfig.SetAside.
func (b *Broker) setAside(save func(path string) error) error {
	path := filepath.Join(Core(b.Config()).DataDir, datadir.Shared+datadir.AsideSuffix())
	if err := save(path); err != nil {
		return fmt.Errorf("cannot set the shared records of this node aside: %w", err)
	}
	b.log.Warn("this node has joined a cluster that has other shared records (users, API keys and more): its own were set aside",
		"file", path, "remedy", "to add them to those of the cluster: lunemq-admin records import "+path)
	return nil
}

var recordsColumns = []string{"collection", "records"}

// recordsCommands returns the commands about the shared records.
func (b *Broker) recordsCommands() []admin.Command {
	return []admin.Command{
		{
			Path: "records show", Scope: admin.ScopeAll, Columns: append(slices.Clone(recordsColumns), "bytes", "checksum"),
			Doc:   "Show the shared records of each node\n\nShared records are users, API keys and other data that is the same on all nodes. Nodes\nwith the same records have the same checksum.",
			Flags: []admin.Flag{{Name: "collections", Doc: "a row for each collection"}},
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				if !c.Bool("collections", false) {
					s := b.shared.Status()
					return admin.Table{Columns: []string{"records", "bytes", "checksum"},
						Rows: [][]any{{s.Records, s.Bytes, fmt.Sprintf("%016x", s.Checksum)}}}, nil
				}
				t := admin.Table{Columns: recordsColumns}
				for _, name := range b.shared.Collections() {
					t.Rows = append(t.Rows, []any{name, b.shared.Collection(name).Len()})
				}
				return t, nil
			},
		},
		{
			Path: "records import", Words: "FILE", Changes: true, SocketOnly: admin.NamesFiles, Columns: []string{"collection", "added", "skipped"},
			Doc: "Add the shared records of a file that are missing here\n\nFILE is shared.db of a backup, or a file that a node has set aside when it joined. Existing\n" +
				"records are not changed. Records that were deleted since are added again. Without --yes the\ncommand only counts.",
			Flags: []admin.Flag{{Name: "collection", Kind: admin.FlagValue, Doc: "only these collections, separated by commas"},
				{Name: "yes", Short: "y", Doc: "add the records"}},
			Run: b.importRecords,
		},
		{
			Path: "records apply", Internal: true, Changes: true, Doc: "Wait until this node has applied the shared settings and scripts",
			Run: func(context.Context, *admin.Call) (admin.Result, error) {
				select {
				case <-b.mirrors.ready:
					b.applyMirrors()
				default: // the start applies them
				}
				return admin.Done, nil
			},
		},
	}
}

// errDryRun ends a transaction that only counts.
var errDryRun = errors.New("dry run")

// importRecords implements the command records import.
func (b *Broker) importRecords(ctx context.Context, c *admin.Call) (admin.Result, error) {
	if len(c.Words) != 1 {
		return nil, fmt.Errorf("%w: records import needs the path of one file", admin.ErrUsage)
	}
	if _, err := os.Stat(c.Words[0]); err != nil {
		return nil, err
	}
	from, err := shared.Open(c.Words[0])
	if err != nil {
		return nil, err
	}
	names := from.Collections()
	if only := c.List("collection"); only != nil {
		for _, name := range only {
			if !slices.Contains(names, name) {
				return nil, fmt.Errorf("%w: the file has no collection %q%s", admin.ErrUsage, name, admin.Suggest(name, names))
			}
		}
		names = only
	}
	t := admin.Table{Columns: c.Command.Columns, Note: "nothing was changed; add --yes to add the records"}
	for _, name := range names {
		added, source := 0, from.Collection(name)
		receipt, err := b.shared.Collection(name).Update(ctx, func(tx *shared.Tx) error {
			added = 0
			for key, value := range source.Scan("") {
				if _, exists := tx.Get(key); !exists {
					tx.Put(key, value)
					added++
				}
			}
			if !c.Bool("yes", false) {
				return errDryRun
			}
			return nil
		})
		if err == nil {
			t.Note = receipt.Note()
		} else if !errors.Is(err, errDryRun) {
			t.Failed, t.Note = true, name+": "+err.Error()
			break
		}
		t.Rows = append(t.Rows, []any{name, added, source.Len() - added})
	}
	return t, nil
}
