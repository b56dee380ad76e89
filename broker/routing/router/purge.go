package router

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/store"
)

// purgePage is the number of retained messages per commit.
const purgePage = 256

// PurgeExpired deletes retained messages that have expired at now, also from st, and returns their
// number. Expired messages are not sent in any case.
//
// Spec: MQTT 5.0 §3.3.2.3.3.
func (r *Router) PurgeExpired(now time.Time, st store.Committer, done func(error)) (n int) {
	r.retained.Sweep()
	var page []*mqtt.Message
	var cursor retain.Cursor
	for more := true; more; {
		page, cursor, more = r.retained.Expired(now, cursor, purgePage, page[:0])
		var b store.Batch
		for _, m := range page {
			if r.replicates(m.Topic) {
				if r.cluster.retained.Expire(m) {
					n++
				}
			} else if r.retained.DeleteIf(m) {
				b.Add(store.Op{Kind: store.DropRetained, Message: m})
				n++
			}
		}
		if !b.Empty() {
			b.Submit(st, done)
		}
	}
	return n
}
