package clustertest

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/store"
)

// journal records the changes that nodes submit to their stores, for the trace of a simulation that fails. Safe for
// concurrent use; nil records nothing.
type journal struct {
	mu      sync.Mutex
	batches []journaled
}

type journaled struct {
	at   time.Time
	node string
	ops  []store.Op
}

func (j *journal) add(node string, b *store.Batch) {
	if j == nil || len(b.Ops) == 0 {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.batches = append(j.batches, journaled{time.Now(), node, slices.Clone(b.Ops)})
}

// opNames has the changes that write reports.
var opNames = map[store.OpKind]string{
	store.PutSession: "put", store.DeleteSession: "delete", store.Append: "append", store.Assign: "assign",
	store.Release: "release", store.Complete: "complete", store.Trim: "trim", store.MoveQueue: "move",
}

// write writes a line for each change of a queue. The lines begin like those of the log, so that both can be sorted
// together.
func (j *journal) write(w io.Writer) {
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for i, b := range j.batches {
		for _, op := range b.ops {
			if opNames[op.Kind] == "" {
				continue
			}
			var payload []byte
			if m := op.Entry.Message; m != nil {
				payload = m.Payload
			}
			fmt.Fprintf(w, "time=%s store self=%s batch=%d %s queue=%q number=%d packet_id=%d payload=%.12q\n",
				b.at.Format("2006-01-02T15:04:05.000Z07:00"), b.node, i, opNames[op.Kind], op.Key.ClientID, op.Entry.Number, op.Entry.PacketID, payload)
		}
	}
}
