package broker

import (
	"errors"
	"fmt"
	"path/filepath"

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
	r, err := shared.Open(filepath.Join(dir, datadir.Shared))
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
