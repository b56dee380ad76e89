package bridge

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/retry"
)

// runner runs a bridge on one node. The goroutine of bridge.run owns it.
type runner struct {
	*bridge
	node  *broker.Node
	inbox *inbox // nil without incoming patterns
	// imported are the local filters whose retained messages were sent through the session that importSession found.
	imported     map[string]bool
	noBridgeFlag bool          // the remote broker refuses CONNECT with the bridge flag
	notified     string        // the last state that notify has published
	lastAddress  string        // see adoptAddress
	returns      retry.Backoff // to the first address, since that last accepted the bridge
	probeEvery   time.Duration // its last result; 0 = none

	// Only one CONNACK reports that the remote session is new. These flags keep that until a connection is used.
	sessionLost bool // it is certain
	resubscribe bool // it is possible
}

// initialBackoff is the delay after the first failure. It doubles up to restart_timeout.
const initialBackoff = 200 * time.Millisecond

// run implements broker.Service.Run.
func (b *bridge) run(ctx context.Context, n *broker.Node) {
	b.history.running.RLock()
	defer b.history.running.RUnlock()
	r := &runner{bridge: b, node: n, imported: map[string]bool{}}
	if !r.persist(ctx, "importing the queue of its local session", func() error { return r.importSessions(ctx) }) {
		return
	}
	if b.hasIncoming() { // also on a node that is no longer the active one
		r.inbox = newInbox(r)
		if !r.inbox.consumer.Retry(ctx, r.inbox.index) {
			return
		}
		var draining sync.WaitGroup
		defer draining.Wait()
		draining.Go(func() { r.inbox.run(ctx) })
	}
	if !b.set.clustered() {
		r.lead(ctx)
		return
	}
	r.runInCluster(ctx)
	r.notifyMirrored(down)
}

// persist calls f, which uses the store, until it succeeds. It returns false if ctx ends first.
func (r *runner) persist(ctx context.Context, what string, f func() error) bool {
	for logged := false; ctx.Err() == nil; logged = true {
		err := f()
		if err == nil {
			return true
		}
		if !logged && ctx.Err() == nil {
			r.log().Warn("bridge is waiting for the store", "task", what, "err", err)
		}
		retry.Sleep(ctx, time.Second)
	}
	return false
}

// lead keeps the bridge connected to the remote broker until ctx ends.
func (r *runner) lead(ctx context.Context) {
	r.active.Add(1)
	defer r.active.Add(-1)
	defer r.recovered()
	r.mirror(starting, "")
	r.notify(stateDisconnected)
	r.moveTo(0)
	if err := r.queueRetained(ctx); err != nil && ctx.Err() == nil {
		// The backlog must be sent all the same: that may be what frees the disk.
		r.log().Warn("bridge could not queue the existing retained messages, and tries again at its next start", "err", err)
	}
	out := newOutbox(r.bridge, r.node, r.spoolsOf(r.node))
	if !r.persist(ctx, "reading its state", out.load) || !r.persist(ctx, "reading its state", r.loadAddress) {
		return
	}
	defer out.close()
	subs := newSubscriptions(r.bridge)
	var backoff retry.Backoff
	for {
		began := time.Now()
		err := r.relayOnce(ctx, out, subs)
		if !r.set.clustered() || r.claim().Node == r.node.Name() {
			r.notify(stateDisconnected)
		}
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errFirstIsBack) {
			r.probeEvery = r.returns.Next(2*r.set.timing.Probe, maxProbeInterval)
			r.moveTo(0)
			r.mirror(starting, "")
			backoff.Reset()
			continue
		}
		r.failed(err)
		searching := out.searching()
		if !searching { // the search for a refused message needs the same broker
			r.moveTo(r.position.Load() + 1)
		}
		if time.Since(began) > r.spec.Restart || searching {
			backoff.Reset()
		}
		t := time.NewTimer(backoff.Next(initialBackoff, r.spec.Restart))
		select {
		case <-ctx.Done():
		case <-t.C:
		case <-r.retryNow:
			backoff.Reset()
		}
		t.Stop()
	}
}
