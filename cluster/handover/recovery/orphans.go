package recovery

import (
	"context"
	"errors"
	"io"

	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// orphansRequest is the request of call.Orphans. The answer is an error if the node takes no orphans now.
type orphansRequest struct {
	Revision int64 `cbor:"1,keyasint,omitempty"` // of the caller's members
}

var errRemoving = errors.New("the node has not completed the removal of a member")

// PassOrphans gives the orphans of this node, which leaves, to the first member that takes them. The caller tries again
// while some remain.
func (r *Recovery) PassOrphans(ctx context.Context) {
	if !r.migrator.HasOrphans() {
		return
	}
	select {
	case r.passing <- struct{}{}:
		defer func() { <-r.passing }()
	case <-ctx.Done():
		return
	}
	request := wire.Marshal(orphansRequest{r.node.Directory.View().Revision})
	for _, n := range r.members.Reachable() {
		step, cancel := context.WithTimeout(ctx, r.Step())
		err := r.calls.Call(step, n, call.Orphans, request, nil)
		cancel()
		if p := r.members.Peer(n); err == nil && p != nil {
			if err := r.migrator.PassOrphans(ctx, p); ctx.Err() == nil {
				r.node.Committed(err)
			}
			return
		}
	}
}

// serveOrphans handles call.Orphans. A node that still has the records of the removed owner would not know orphans as such.
func (r *Recovery) serveOrphans(ctx context.Context, _ membership.Node, request []byte, _ io.Writer) error {
	var q orphansRequest
	switch err := wire.Unmarshal(request, &q); {
	case err != nil:
		return err
	case r.members.Leaving():
		return members.ErrLeaves
	case r.node.Directory.View().Revision < q.Revision || r.RemovalPending():
		return errRemoving
	}
	select {
	case <-r.Opened: // so its store is replicated
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitPassing waits until a PassOrphans that runs has returned. Its target may have begun to leave since it agreed, and
// must get the orphans before its last check.
func (r *Recovery) awaitPassing(ctx context.Context) error {
	select {
	case r.passing <- struct{}{}:
		<-r.passing
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
