package bridge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
)

// A batch of dead letters is full at either limit.
const (
	maxRejects     = 1024
	maxRejectBytes = 1 << 20
)

// rejectQueue stores the incoming messages of a connection that the local broker would refuse as dead letters, and then
// acknowledges them. The reader of the connection fills one batch while run commits another.
type rejectQueue struct {
	r        *runner
	acks     *ackQueue
	progress chan struct{} // room or stored may have changed; capacity 1

	open context.Context // ends with close
	end  context.CancelFunc

	mu      sync.Mutex
	changed sync.Cond
	next    rejectBatch
	storing bool // run has a batch
}

type rejectBatch struct {
	entries []spool.Entry
	acks    []*pendingAck // for each entry
	bytes   int
}

func newRejectQueue(r *runner, acks *ackQueue) *rejectQueue {
	q := &rejectQueue{r: r, acks: acks, progress: make(chan struct{}, 1)}
	q.changed.L = &q.mu
	q.open, q.end = context.WithCancel(context.Background())
	return q
}

// add queues a message for which there is room. After an error the connection must end.
func (q *rejectQueue) add(p *packet.Publish, why string) error {
	e := spool.Entry{Message: q.messageOf(p), Reason: why}
	// A known refusal ends the connection before later messages are published, which each reconnect would repeat.
	if err := q.r.inbox.spool.DeadLetters().Refuses(e.Message); err != nil {
		return q.notStored(e, err)
	}
	ack := q.acks.reserve(p)
	q.mu.Lock()
	defer q.mu.Unlock()
	b := &q.next
	b.entries, b.acks, b.bytes = append(b.entries, e), append(b.acks, ack), b.bytes+e.Message.Size()+len(why)
	q.changed.Broadcast()
	return nil
}

func (q *rejectQueue) messageOf(p *packet.Publish) *mqtt.Message {
	key := q.r.sessionKey(q.r.node)
	m := &mqtt.Message{Mountpoint: key.Mountpoint, Topic: strings.Clone(p.Topic), Payload: slices.Clone(p.Payload),
		Properties: slices.Clone(p.Properties), Publisher: key, QoS: p.QoS, Retain: p.Retain}
	if peer, ok := q.r.peerClient(); ok { // see localHooks.AuthOnPublish
		m.Publisher = peer.key
	}
	if p.HasMessageExpiry {
		m.Expires = time.Now().Add(time.Duration(p.MessageExpiry) * time.Second)
	}
	return m
}

// notStored drops a message with QoS 0. For others it returns the error that ends the connection.
func (q *rejectQueue) notStored(e spool.Entry, err error) error {
	if e.Message.QoS == mqtt.AtMostOnce {
		q.r.drop(e.Message.Topic, e.Reason+", and no dead letter can be stored")
		return nil
	}
	return fmt.Errorf("a message cannot be stored as a dead letter, and will be received again: %w", err)
}

// room reports whether another message may be added.
func (q *rejectQueue) room() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.next.entries) < maxRejects && q.next.bytes < min(maxRejectBytes, q.r.inputBytes())
}

// stored reports whether no message is left in memory.
func (q *rejectQueue) stored() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.storing && len(q.next.entries) == 0
}

// close follows the last add.
func (q *rejectQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.end()
	q.changed.Broadcast()
}

// take waits for the next batch, which is empty at the end.
func (q *rejectQueue) take() (b rejectBatch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.storing = false
	signal(q.progress)
	defer signal(q.progress)
	for len(q.next.entries) == 0 && q.open.Err() == nil {
		q.changed.Wait()
	}
	q.storing = len(q.next.entries) > 0
	b, q.next = q.next, rejectBatch{}
	return b
}

// run commits batches until the queue is closed and empty. fail ends the connection.
func (q *rejectQueue) run(fail func(error)) {
	for b := q.take(); len(b.entries) > 0; b = q.take() {
		// The last two batches do not wait, because a stop or leave of the node waits for them.
		_ = q.r.set.host.Tenants().Of(q.r.spec.mountpoint()).AwaitCommits(q.open)
		err := q.r.inbox.spool.Reject(b.entries)
		for i, e := range b.entries {
			if err == nil {
				q.r.noteDeadLetter(e.Message.Topic, e.Reason)
				q.r.status.last.Record(fmt.Sprintf("an incoming message with the topic %.200s is a dead letter: %s", e.Message.Topic, e.Reason))
				q.acks.finish(b.acks[i])
			} else if err := q.notStored(e, err); err != nil {
				fail(fmt.Errorf("bridge: %w", err))
			}
		}
	}
}
