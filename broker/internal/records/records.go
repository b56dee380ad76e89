package records

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Deps has what Records need from their broker.
type Deps struct {
	DataDir string
	Log     *slog.Logger
	Alarms  *alarm.List
	// Applied is called when all mirrors have been brought up to date.
	Applied func()
}

// Records are the shared records of a broker, with their mirrors. Safe for concurrent use.
type Records struct {
	*shared.Replica
	deps  Deps
	ready chan struct{} // closed when the node has caught up

	mu      sync.Mutex // a leaf
	mirrors []*mirror
}

// New returns the Records of a replica.
func New(replica *shared.Replica, d Deps) *Records {
	return &Records{Replica: replica, deps: d, ready: make(chan struct{})}
}

// Load reads the replica in a data directory. Its error names the remedy.
func Load(disk shared.FS, dir string) (*shared.Replica, error) {
	r, err := shared.OpenFS(disk, filepath.Join(dir, datadir.Shared))
	if errors.Is(err, shared.ErrDamaged) {
		return nil, fmt.Errorf("%w: in a cluster, move it away, and the node fetches the records from the others; "+
			"otherwise replace it by the file of that name in a backup, and list newer tenants in tenant.mountpoints", err)
	} else if err != nil {
		return nil, fmt.Errorf("cannot read the shared records: %w", err)
	}
	return r, nil
}

// StartMirrors applies all records. It is called once, when the node has those of the reachable members, or has none to ask.
func (r *Records) StartMirrors() {
	r.applyMirrors()
	close(r.ready)
}

// Started reports whether StartMirrors has applied the records.
func (r *Records) Started() bool {
	select {
	case <-r.ready:
		return true
	default:
		return false
	}
}

// ImportKeys adds the API keys of a file in the data directory to those of the cluster, as soon as that has a quorum.
func (r *Records) ImportKeys(ctx context.Context, keys *admin.Keys) {
	path := filepath.Join(r.deps.DataDir, datadir.Keys)
	err := keys.ImportFile(ctx, path)
	if err == nil {
		return
	}
	r.deps.Log.Warn("the API keys of a file are not valid yet; trying again in the background", "err", err)
	go func() {
		for err != nil && retry.Sleep(ctx, time.Second) {
			err = keys.ImportFile(ctx, path)
		}
	}()
}

// SetAside implements shared.SyncConfig.SetAside.
func (r *Records) SetAside(save func(path string) error) error {
	path := filepath.Join(r.deps.DataDir, datadir.Shared+datadir.AsideSuffix())
	if err := save(path); err != nil {
		return fmt.Errorf("cannot set the shared records of this node aside: %w", err)
	}
	r.deps.Log.Warn("this node has joined a cluster that has other shared records (users, API keys and more): its own were set aside",
		"file", path, "remedy", "to add them to those of the cluster: lunemq-admin records import "+path)
	return nil
}

var recordsColumns = []string{"collection", "records"}

// Commands returns the commands about the shared records.
func (r *Records) Commands() []admin.Command {
	return []admin.Command{
		{
			Path: "records show", Scope: admin.ScopeAll, Columns: append(slices.Clone(recordsColumns), "bytes", "checksum"),
			Doc:   "Show the shared records of each node\n\nShared records are users, API keys and other data that is the same on all nodes. Nodes\nwith the same records have the same checksum.",
			Flags: []admin.Flag{{Name: "collections", Doc: "a row for each collection"}},
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				if !c.Bool("collections", false) {
					s := r.Status()
					return admin.Table{Columns: []string{"records", "bytes", "checksum"},
						Rows: [][]any{{s.Records, s.Bytes, fmt.Sprintf("%016x", s.Checksum)}}}, nil
				}
				t := admin.Table{Columns: recordsColumns}
				for _, name := range r.Collections() {
					t.Rows = append(t.Rows, []any{name, r.Collection(name).Len()})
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
			Run: r.importRecords,
		},
		{
			Path: "records apply", Internal: true, Changes: true, Doc: "Wait until this node has applied the shared settings and scripts",
			Run: func(context.Context, *admin.Call) (admin.Result, error) {
				if r.Started() { // else the start applies them
					r.applyMirrors()
				}
				return admin.Done, nil
			},
		},
	}
}

// errDryRun ends a transaction that only counts.
var errDryRun = errors.New("dry run")

// importRecords implements the command records import.
func (r *Records) importRecords(ctx context.Context, c *admin.Call) (admin.Result, error) {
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
		receipt, err := r.Collection(name).Update(ctx, func(tx *shared.Tx) error {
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
