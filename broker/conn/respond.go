package conn

import (
	"errors"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// reply is the response to a packet, due at the end of its batch.
type reply struct {
	slot     session.Slot
	more     int // number of identical responses that follow
	code     mqtt.ReasonCode
	reason   string
	subs     []mqtt.ReasonCode   // of SUBSCRIBE and UNSUBSCRIBE
	user     []mqtt.UserProperty // to SUBACK
	kind     session.EventKind
	stored   bool        // of PUBLISH, SUBSCRIBE and UNSUBSCRIBE: the response depends on the commit
	jobs     []retainJob // subscriptions that get retained messages after the SUBACK
	feedings []*feeding  // subscriptions to feeds that start after the SUBACK
	made     []*change   // subscription changes, reverted if the commit fails
}

// endBatch commits what the packets of one read have changed, answers them, and flushes the
// receivers. If later is not nil and no packet needs an answer, the receivers are flushed later.
// Those of a slow publisher are paced instead (pace.go).
func (in *reader) endBatch(now time.Time, later router.Postponer) {
	b := &in.batch
	in.hooks.Flush()
	in.releaseAfterCommit()
	if in.slow {
		in.scratch.receivers = pacedReceivers{now}
		later = &in.scratch.receivers
	} else if len(in.replies) > 0 { // receivers that acknowledge need their messages soon
		later = nil
	}
	in.published += int(in.received.publish)
	in.received.flush(in.conn.srv.Metrics, in.conn.level == mqtt.V5)
	acks := in.timeAcknowledgements(now)
	switch {
	case b.Store.Empty():
		in.replyNow(now)
	case !b.Store.Sync:
		b.Submit(in.conn.srv.Router, in.conn.srv.Store, in.asyncCommitCallback())
		in.replyNow(now)
	default:
		waiting, what, timed := in.replies, in.weigh(), acks
		in.replies, acks = nil, timing{}
		cl := in.conn.lock()
		in.conn.uncommitted.add(what)
		in.dropStaleOps(cl, waiting)
		in.conn.unlock(cl)
		done := in.conn.commitDone // the reader may serve another connection by then
		b.Submit(in.conn.srv.Router, in.conn.srv.Store, in.conn.afterCommit(func(err error) { done(waiting, what, timed, err) }))
	}
	in.counts = batchCounts{}
	b.Store.Reset()
	b.Postpone(now, in.conn.srv.Router, later)
	for _, f := range in.flushes {
		f()
	}
	in.flushes = nil
	in.conn.send(now)
	acks.end(&in.conn.srv.Metrics.PubackLatency)
}

// replyNow sends the replies that wait for no commit.
func (in *reader) replyNow(now time.Time) {
	sent := in.conn.sendReplies(now, in.replies, nil)
	clear(in.replies) // releases their references to subscriptions
	in.replies = in.replies[:0]
	if sent != nil {
		sent()
	}
}

// asyncCommitCallback returns the callback for a batch that no reply waits for. If the store is busy and
// the batch retains messages or appends them to a spool, further input waits for it. Otherwise unwritten messages
// would fill the memory.
func (in *reader) asyncCommitCallback() func(error) {
	keeps := func(op store.Op) bool {
		return op.Kind == store.PutRetained || op.Kind == store.DropRetained || store.IsSpool(op.Key)
	}
	if !in.conn.srv.Store.Busy() || !slices.ContainsFunc(in.batch.Store.Ops, keeps) {
		return in.conn.srv.committed
	}
	what := weight{bytes: in.weigh().bytes}
	cl := in.conn.lock()
	in.conn.uncommitted.add(what)
	in.conn.unlock(cl)
	done := in.conn.commitDone
	return in.conn.afterCommit(func(err error) { done(nil, what, timing{}, err) })
}

// commitDone answers the packets of a batch after its commit; err is the result.
func (c *Conn) commitDone(waiting []reply, what weight, acks timing, err error) {
	now := time.Now()
	if err != nil {
		c.srv.committed(err)
	}
	if sent := c.sendReplies(now, waiting, err); sent != nil {
		c.spawn(sent)
	}
	cl := c.lock() // only now: a connection that has ended closes when no commit is pending
	wake := c.uncommitted.remove(what) || c.paused.has(forCommits)
	c.unlock(cl)
	c.sendWithoutWait(now)
	if err == nil {
		acks.end(&c.srv.Metrics.PubackLatency)
	}
	if wake {
		c.ec.Wake()
	}
}

// sendReplies gives the replies to the machine. The connection is closed, without an acknowledgement, at the
// first reply that depends on a failed commit, unless the client can be told of a refusal.
// The caller calls sent, if it is not nil, without any lock.
func (c *Conn) sendReplies(now time.Time, list []reply, commit error) (sent func()) {
	if len(list) == 0 {
		return nil
	}
	confirmed, why := unconfirmed(list)
	var pages []retainedPage
	for i := range confirmed {
		if s := &list[i]; len(s.jobs) > 0 && (commit == nil || !s.stored) {
			pages = c.appendFirstRetained(now, pages, s.jobs)
		}
	}
	cl := c.lock()
	defer c.unlock(cl)
	c.lendBuffer()
	c.finishChanges(cl, list, commit)
	for i := range list {
		s, err := &list[i], commit
		if s.kind != session.WantCommit && !s.stored {
			err = nil
		}
		if err != nil && s.kind == session.WantUnsubscribe {
			c.countFailed(packet.TypeUnsubscribe)
		}
		if err != nil && !c.canRefuse(s, err) {
			c.freePacketIDs(list[i:])
			c.fail(now, mqtt.Errorf("conn: store", storeCode(err), "%v", err))
			break
		}
		if err == nil && i == confirmed {
			c.fail(now, mqtt.Errorf("conn: subscribe", storeCode(why), "%v", why))
			break
		}
		switch s.kind {
		case session.WantSubscribe:
			if err != nil {
				refuseAll(s.subs, storeCode(err))
				s.user, s.reason = nil, ""
				c.endLive()
			}
			c.m.RespondSubscribe(s.slot, s.subs, s.reason, s.user)
			for _, f := range s.feedings {
				f.held = false
			}
		case session.WantUnsubscribe:
			if err != nil {
				refuseAll(s.subs, mqtt.ImplementationSpecificError)
			}
			c.m.RespondUnsubscribe(s.slot, s.subs)
		default:
			if err != nil {
				s.code = storeCode(err)
				c.freePacketIDs(list[i : i+1])
			}
			if s.more > 0 {
				c.m.RespondBurst(s.slot, s.more+1, s.code)
				continue
			}
			c.m.Respond(s.slot, s.code, s.reason)
		}
	}
	return c.sendFirstRetained(now, cl, pages)
}

// canRefuse reports whether a reply can tell the client that its commit has failed. That needs MQTT 5.0
// and the certainty that nothing was written: after any other error the commit may still take effect, for
// example on other replicas. PUBREL and PUBCOMP have no code for a refusal (MQTT 5.0 §3.6.2.1, §3.7.2.1).
func (c *Conn) canRefuse(r *reply, commit error) bool {
	return c.m.Version() == mqtt.V5 && r.kind != session.WantCommit && errors.Is(commit, store.ErrFull)
}

// freePacketIDs frees the packet identifiers of QoS 2 messages that could not be stored. Another
// connection of the session takes no messages before: its registration is a later commit. Called
// with the lock held.
func (c *Conn) freePacketIDs(list []reply) {
	for i := range list {
		if s := &list[i]; s.kind == session.WantPublish && s.stored {
			for k := range s.more + 1 {
				c.m.Forget(s.slot + session.Slot(k))
			}
		}
	}
}

// weight is what packets hold until they are answered.
type weight struct {
	answers int32
	bytes   int32 // of packets and of what they store
}

// Limits of one batch, and of all batches that wait for commits. Above them, input is paused until commits
// have finished. The last packet may exceed them.
const (
	maxAnswers = 4096
	maxBytes   = 1 << 20
)

// opBytes is the approximate size of one operation in a batch.
const opBytes = 160

func (w *weight) add(x weight) { w.answers, w.bytes = w.answers+x.answers, w.bytes+x.bytes }

// remove subtracts x and reports whether the total has just dropped below the limits.
func (w *weight) remove(x weight) bool {
	was := w.tooMuch()
	w.answers, w.bytes = w.answers-x.answers, w.bytes-x.bytes
	return was && !w.tooMuch()
}

func (w *weight) tooMuch() bool { return w.answers > maxAnswers || w.bytes > maxBytes }

// weigh returns the weight of the present batch.
func (in *reader) weigh() weight {
	return weight{answers: int32(len(in.replies) + in.counts.moreReplies),
		bytes: int32(in.counts.bytesRead + in.counts.expanded + opBytes*len(in.batch.Store.Ops))}
}

// maxDeliveries is the maximum number of deliveries in one batch. They take about 50 ms, during which the
// other clients of the event loop wait.
const maxDeliveries = 200_000

// batchFull reports whether the batch must end before the next packet is read. Called with the lock
// held.
func (in *reader) batchFull() bool {
	if len(in.replies) > 0 && in.conn.m.Crowded() {
		return true
	}
	w := in.weigh()
	w.add(in.conn.uncommitted)
	return w.tooMuch() || in.batch.Deliveries() > maxDeliveries
}
