package recovery

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
)

// tiebreaker is the value of the register membership.Tiebreaker.
type tiebreaker struct {
	// Holders are the nodes that have claims of which only half of the members may know.
	Holders []membership.Node `json:"holders"`
	// Nonce is new with each write, so that a release fails if the tiebreaker was taken again since it began.
	Nonce uint64 `json:"nonce"`

	stored string // the encoded value that was read
}

var (
	errNoEtcd  = fmt.Errorf("%w, and etcd cannot break the tie because it is unreachable", ErrNoQuorum)
	errChanged = fmt.Errorf("%w, and the members or the tiebreaker have just changed", ErrNoQuorum)
)

// readTiebreaker returns the tiebreaker, without holders that are no longer members. It fails if view is out of date.
func (r *Recovery) readTiebreaker(view *membership.View) (t tiebreaker, err error) {
	if !r.node.Directory.View().Reachable {
		return t, errNoEtcd
	}
	ctx, cancel := context.WithTimeout(r.node.Context, r.Step())
	defer cancel()
	switch t.stored, err = r.node.Directory.Read(ctx, membership.Tiebreaker); {
	case err != nil:
		return t, errNoEtcd
	case r.node.Directory.View().Revision != view.Revision:
		return t, errChanged
	case t.stored != "" && json.Unmarshal([]byte(t.stored), &t) != nil:
		return t, fmt.Errorf("%w, and the key %s in etcd is malformed; delete it while all nodes run", ErrNoQuorum, membership.Tiebreaker)
	}
	t.Holders = slices.DeleteFunc(t.Holders, func(n membership.Node) bool {
		_, member := view.Member(n)
		return !member
	})
	return t, nil
}

// writeTiebreaker adds this node to the holders, or removes it. It fails if the tiebreaker is no longer t.
func (r *Recovery) writeTiebreaker(t tiebreaker, holds bool) error {
	t.Nonce = rand.Uint64()
	t.Holders = slices.DeleteFunc(t.Holders, func(n membership.Node) bool { return n == r.node.Self })
	if holds {
		t.Holders = append(t.Holders, r.node.Self)
	}
	next, _ := json.Marshal(t) // numbers always encode
	ctx, cancel := context.WithTimeout(r.node.Context, r.Step())
	defer cancel()
	switch now, err := r.node.Directory.Swap(ctx, membership.Tiebreaker, t.stored, string(next)); {
	case err != nil:
		return errNoEtcd
	case now != string(next):
		return errChanged
	}
	return nil
}

// checkHalf returns the tiebreaker if this node and some others are half of the members, and include all its holders. Fewer never
// suffice, since the rest may be a majority that is cut off from etcd.
func (r *Recovery) checkHalf(view *membership.View, others []membership.Node) (tiebreaker, error) {
	if 2*(len(others)+1) != len(view.Members) {
		return tiebreaker{}, ErrNoQuorum
	}
	t, err := r.readTiebreaker(view)
	for _, n := range t.Holders {
		if err == nil && n != r.node.Self && !slices.Contains(others, n) {
			err = fmt.Errorf("%w, and %s has created sessions without this half of the cluster; start it or repair its link, "+
				"or remove it with cluster leave", ErrNoQuorum, r.node.NameOf(n))
		}
	}
	return t, err
}

// takeTiebreaker is checkHalf, and makes this node a holder.
func (r *Recovery) takeTiebreaker(view *membership.View, others []membership.Node) error {
	for {
		t, err := r.checkHalf(view, others)
		if err != nil {
			return err
		}
		err = r.writeTiebreaker(t, true)
		r.mayHold.Store(true) // also after an error
		if err != errChanged {
			return err
		}
	}
}

// startRelease starts releaseTiebreaker if this node may be a holder, and has links to a majority.
func (r *Recovery) startRelease() {
	if !r.mayHold.Load() || len(r.members.Reachable()) < len(r.node.Directory.View().Members)/2 || r.releasing.Swap(true) {
		return
	}
	r.mayHold.Store(false)
	r.node.Go(func() {
		defer r.releasing.Store(false)
		if r.releaseTiebreaker() != nil {
			r.mayHold.Store(true)
			r.node.Sleep(r.node.Context, local.Patience/2)
		}
	})
}

// releaseTiebreaker has a majority commit the records of this node, and then removes it from the holders.
func (r *Recovery) releaseTiebreaker() error {
	t, err := r.readTiebreaker(r.node.Directory.View())
	if err != nil || !slices.Contains(t.Holders, r.node.Self) {
		return err
	}
	if err := r.SyncWithQuorum(false); err != nil {
		return err
	}
	return r.writeTiebreaker(t, false)
}
