package router

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/store"
)

// PurgeExpired deletes the retained messages of a mountpoint that have expired at now, also from st, and returns their number, also after
// an error of the store or of ctx. Millions may expire together, so it has one small commit in progress at a time, and pauses for the
// commits of a tenant. Expired messages are not sent in any case.
//
// Spec: MQTT 5.0 §3.3.2.3.3.
func (r *Router) PurgeExpired(ctx context.Context, now time.Time, mountpoint string, st store.Committer) (n int, err error) {
	var page []*mqtt.Message
	var cursor retain.Cursor
	for more := true; more && err == nil; {
		page, cursor, more = r.retained.Expired(now, mountpoint, cursor, tenancy.BackgroundPage, page[:0])
		if len(page) > 0 {
			err = r.accountOf(mountpoint).InBackground(ctx, len(page), func() error {
				k, err := r.purge(ctx, page, st)
				n += k
				return err
			})
		}
	}
	return n, err
}

// purge deletes those of some messages of one mountpoint that are still retained, and waits for their commit.
func (r *Router) purge(ctx context.Context, page []*mqtt.Message, st store.Committer) (n int, err error) {
	var b store.Batch
	var local, replicated []*mqtt.Message
	for _, m := range page {
		if r.replicates(m.Topic) {
			replicated = append(replicated, m)
		} else {
			local = append(local, m)
		}
	}
	if len(replicated) > 0 {
		n = r.cluster.retained.Expire(replicated, b.AddDependency())
	}
	stored := make(chan error, 1)
	r.retained.DeleteAllIf(page[0].Mountpoint, local, func(deleted []*mqtt.Message) { // so the store gets a new message of these topics later
		for _, m := range deleted {
			b.Add(store.Op{Kind: store.DropRetained, Message: m})
		}
		n += len(deleted)
		b.Submit(st, func(err error) { stored <- err })
	})
	select {
	case err = <-stored:
		return n, err
	case <-ctx.Done():
		return n, ctx.Err()
	}
}
