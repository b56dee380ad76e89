package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// tiebreaker is the value of the register membership.Tiebreaker.
type tiebreaker struct {
	// Released has, for each node, the revision of the members of which a majority has its claims; 0 = it has relied on a half
	// since. A member holds the tiebreaker unless it has released it at the present revision.
	Released map[membership.Node]int64 `json:"released"`
	// Nonce is new with each write, so that a release fails if the tiebreaker was taken again since it began.
	Nonce uint64 `json:"nonce"`

	stored string // the encoded value that was read
}

var (
	errNoEtcd  = fmt.Errorf("%w, and etcd cannot break the tie because it is unreachable", ErrNoQuorum)
	errChanged = fmt.Errorf("%w, and the members or the tiebreaker have just changed", ErrNoQuorum)
)

// readTiebreaker returns the tiebreaker, without nodes that are no longer members. It fails if view is out of date.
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
	if t.Released == nil {
		t.Released = map[membership.Node]int64{}
	}
	maps.DeleteFunc(t.Released, func(n membership.Node, _ int64) bool {
		_, member := view.Member(n)
		return !member
	})
	return t, nil
}

// writeTiebreaker sets this node's entry in Released. It fails if the tiebreaker is no longer t.
func (r *Recovery) writeTiebreaker(t tiebreaker, released int64) error {
	t.Nonce, t.Released[r.node.Self] = rand.Uint64(), released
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
	for _, n := range r.absent(view, others) {
		if err == nil && t.Released[n] != view.Revision {
			err = r.missedSessions(n)
		}
	}
	return t, err
}

// absent returns the members other than this node and some others.
func (r *Recovery) absent(view *membership.View, others []membership.Node) (nodes []membership.Node) {
	for _, m := range view.Members {
		if m.ID != r.node.Self && !slices.Contains(others, m.ID) {
			nodes = append(nodes, m.ID)
		}
	}
	return nodes
}

func (r *Recovery) missedSessions(n membership.Node) error {
	return fmt.Errorf("%w, and %s may have created sessions without this part of the cluster; start it or repair its link, "+
		"or remove it with cluster leave", ErrNoQuorum, r.node.NameOf(n))
}

// takeTiebreaker is checkHalf, and makes this node a holder.
func (r *Recovery) takeTiebreaker(view *membership.View, others []membership.Node) error {
	for {
		t, err := r.checkHalf(view, others)
		if err != nil {
			return err
		}
		err = r.writeTiebreaker(t, 0)
		r.released.Store(0) // also after an error
		if err != errChanged {
			return err
		}
	}
}

// startRelease starts promote and releaseTiebreaker if they may have work, and this node has links to a majority. After a
// failure it pauses until the links or the members change, for half a second at most.
func (r *Recovery) startRelease() {
	view := r.node.Directory.View()
	if _, member := view.Member(r.node.Self); !member || r.released.Load() == view.Revision {
		return
	}
	links, last := len(r.members.Reachable()), r.lastRelease
	pauses := last.view == view && last.links == links && time.Since(last.at) < local.Patience/2
	if links < len(view.Members)/2 || pauses || r.releasing.Swap(true) {
		return
	}
	r.lastRelease = attempt{time.Now(), view, links}
	r.released.Store(view.Revision)
	r.node.Go(func() {
		if errors.Join(r.promote(view), r.releaseTiebreaker(view)) != nil {
			r.released.Store(0)
		}
		r.releasing.Store(false)
		r.node.Wake()
	})
}

// Settled reports whether this node counts in quorums, and has released the tiebreaker since the members last changed.
func (r *Recovery) Settled() bool {
	return r.released.Load() == r.node.Directory.View().Revision && !r.releasing.Load()
}

// attempt is when, and in which situation, startRelease has begun its work.
type attempt struct {
	at    time.Time
	view  *membership.View
	links int
}

// releaseTiebreaker has a majority commit the records of this node, and then removes it from the holders.
func (r *Recovery) releaseTiebreaker(view *membership.View) error {
	for {
		t, err := r.readTiebreaker(view)
		if err != nil || t.Released[r.node.Self] == view.Revision {
			return err
		}
		request := r.syncRequest()
		others := r.answer(r.members.Reachable(), len(view.Members)/2, func(ctx context.Context, n membership.Node) error {
			return r.calls.Call(ctx, n, call.Line, request, func([]byte) error { return nil }) // learners store them too
		})
		if !r.isMajority(view, others) {
			return ErrNoQuorum
		}
		if err := r.writeTiebreaker(t, view.Revision); err != errChanged {
			return err
		}
	}
}
