package workqueue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/spool"
)

// A pool makes three kinds of calls to a dispatcher, directly or as JSON through broker.Node.Call:
//
//	wait    returns when the dispatcher may have new jobs. It leases nothing, so its answer may be lost.
//	take    leases jobs for the subscribers that have room, and does not wait.
//	report  gives the results of jobs, and is repeated until it succeeds. Each heartbeat it also lists the jobs that
//	        the pool still has, which ends the leases of a take whose answer was lost.
//
// All leases of a pool end when it has not called for leaseTime. That is no attempt, since no subscriber has failed.
const (
	heartbeat   = 2 * time.Second
	leaseTime   = 10 * time.Second
	longPoll    = 10 * time.Second // the longest wait
	callTimeout = 2 * time.Second
	retryPause  = 500 * time.Millisecond
)

// request has one of Wait, Take and Report. Without any, the answer has only the definition.
type request struct {
	Pool       uint64  `json:",omitzero"` // random
	Definition string  `json:",omitzero"` // Settings.definition of the caller, for Wait and Take
	Wait       *uint64 `json:",omitzero"` // the last answer.Version, or 0
	Take       *take   `json:",omitzero"`
	Report     *report `json:",omitzero"`
}

type take struct {
	Serial uint64 // ascends within a pool, from 1
	Wants  []want
}

// want is a subscriber that has room.
type want struct {
	Subscriber uint64         // random
	User       mqtt.Principal `json:",omitzero"`
	Room       int
	Load       int  `json:",omitzero"` // the jobs that it has
	Repeats    bool `json:",omitzero"` // one of them has failed before
	Last       bool `json:",omitzero"` // one of them has failed before, and is on its last attempt
}

type report struct {
	Results []result `json:",omitzero"`
	// Settled, unless it is 0, is the serial up to which all takes have returned. Held has the numbers of the jobs that
	// the pool has from them.
	Settled uint64   `json:",omitzero"`
	Held    []uint64 `json:",omitzero"`
}

// result is the end of one attempt.
type result struct {
	Number  uint64  // of the spool entry
	Serial  uint64  // of the take
	Outcome outcome `json:",omitzero"`
	Reason  string  `json:",omitzero"` // of a failure, for the dead letter
}

// outcome says what has become of a job at a subscriber. Other nodes read the values.
type outcome uint8

const (
	completed outcome = iota
	expired
	unsent    // the subscriber has not seen it
	abandoned // the connection ended before PUBACK
	refused   // PUBACK with an error code
	skipped   // this subscriber cannot receive it
	timedOut  // the subscriber still has it, and may yet complete it
	denied    // this subscriber may not receive it
)

type answer struct {
	Definition string `json:",omitzero"`
	// Version changes whenever a job may have become available. It is never 0.
	Version uint64  `json:",omitzero"`
	Grants  []grant `json:",omitzero"`
	// More is set if another take may get further jobs at once. Withheld is set if there are jobs that the subscribers
	// of this take could not have.
	More     bool   `json:",omitzero"`
	Withheld bool   `json:",omitzero"`
	Encoded  []byte `json:",omitzero"` // entries, between nodes

	entries []spool.Entry // one for each grant
}

// grant is the lease of a job.
type grant struct {
	Subscriber uint64
	Attempt    int  // from 1
	Last       bool `json:",omitzero"` // see want.Last
}

var (
	errStopped = errors.New("the work queue does not run on this node")
	errDiffers = errors.New("the work queue has other topics or another mountpoint on this node")
)

// call sends a request to the dispatcher of a node.
func (p *part) call(ctx context.Context, node string, r *request) (*answer, error) {
	if node == p.node.Name() {
		return p.dispatcher.serve(ctx, r)
	}
	body, err := json.Marshal(r)
	if err == nil {
		body, err = p.node.Call(ctx, node, spoolName(p.queue.name), body)
	}
	a := new(answer)
	if err == nil {
		err = json.Unmarshal(body, a)
	}
	if err == nil && len(a.Grants) > 0 {
		a.entries, err = spool.ParseEntries(a.Encoded)
	}
	if err == nil && len(a.entries) != len(a.Grants) {
		err = fmt.Errorf("%s has sent %d jobs for %d leases", node, len(a.entries), len(a.Grants))
	}
	return a, err
}

// serve is broker.Service.Serve.
func (q *queue) serve(ctx context.Context, n *broker.Node, _ string, body []byte) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	a, err := q.part(n).dispatcher.serve(ctx, &r)
	if err != nil {
		return nil, err
	}
	if len(a.entries) > 0 {
		a.Encoded = spool.AppendEntries(nil, a.entries)
		n.ChargeCall(ctx, ledger.Mountpoint(q.settings.Load().Mountpoint), len(a.Encoded))
	}
	return json.Marshal(a)
}

// signal wakes the goroutine that receives from a channel of capacity 1. It does not block.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// at returns a channel that receives at a time, or never for the zero time.
func at(t time.Time) <-chan time.Time {
	if t.IsZero() {
		return nil
	}
	return time.After(time.Until(t))
}

// earliest returns the earlier of two times, of which a may be zero for never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
