package tenant

import (
	"context"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
)

// Restore implements broker.Restorer. It keeps the tenants that are newer than the backup, because their listeners stay in the
// configuration and would admit all login sources. If the present records are lost, it can only name such listeners.
func (*plugin) Restore(ctx context.Context, cfg *conf.Result, present, backup *shared.Replica) (notes []string, err error) {
	records := backup.Collection(collection)
	old := records.View()
	_, err = records.Update(ctx, func(tx *shared.Tx) error {
		notes = nil
		for key, record := range present.Collection(collection).Scan("") {
			if mountpoint := strings.TrimPrefix(key, deletedPrefix); !isolated(old, mountpoint) {
				tx.Put(key, record)
				if key == mountpoint {
					notes = append(notes, "The tenant "+mountpoint+" is newer than the backup. It stays a tenant, so that its listeners stay isolated.")
				}
			}
		}
		return nil
	})
	if len(present.Collections()) > 0 {
		return notes, err
	}
	for _, l := range declared(cfg) {
		if l.Mountpoint != "" && !isolated(records.View(), l.Mountpoint) {
			notes = append(notes, fmt.Sprintf("Warning: %s is no tenant in this backup, so listener.%s admits all login sources. "+
				"If it has become one since, start the broker without that listener and repeat tenant add.", l.Mountpoint, l.Listener))
		}
	}
	return notes, err
}

// isolated reports whether a mountpoint is a tenant or a deleted one.
func isolated(records shared.View, mountpoint string) bool {
	_, exists := records.Get(mountpoint)
	_, deleted := records.Get(deletedPrefix + mountpoint)
	return exists || deleted
}
