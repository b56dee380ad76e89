package recovery

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Recovery is this node's part in recoveries. Safe for concurrent use; callers hold no lock unless a method says so.
type Recovery struct {
	node     *local.Node
	table    *table.Table
	members  *members.Members
	calls    *call.Calls
	migrator *migrator.Migrator

	removed map[membership.Node]*removal // guarded by the table's lock

	indexing sync.Mutex // guards index; before the table's lock
	index    index

	mu       sync.Mutex // a leaf; guards what follows, and the drains
	probes   map[membership.Node]*probe
	drains   map[*drain]struct{}
	flushing map[membership.Node]bool // members that are being asked for the drains
}

// New returns a Recovery that handles its calls, and takes the drains of the migrator.
func New(n *local.Node, t *table.Table, m *members.Members, calls *call.Calls, migrator *migrator.Migrator) *Recovery {
	r := &Recovery{node: n, table: t, members: m, calls: calls, migrator: migrator,
		removed: map[membership.Node]*removal{}, probes: map[membership.Node]*probe{},
		drains: map[*drain]struct{}{}, flushing: map[membership.Node]bool{}}
	migrator.Drain = r.addDrain
	calls.Handle(call.Reach, r.serveReach)
	calls.Handle(call.Line, r.serveLine)
	calls.Handle(call.Fork, r.serveFork)
	return r
}

// Step returns how long Probe takes at most. Drawing the lines in Replace takes as long.
func (r *Recovery) Step() time.Duration { return r.node.Config.TakeoverTimeout / 5 }

// Reach says which nodes a node answers.
type Reach uint8

// The results of Probe.
const (
	Silent   Reach = iota // none
	Indirect              // other nodes, but not this one
	Direct                // this node
)

// probe is one that runs. reach is valid when done is closed.
type probe struct {
	done  chan struct{}
	reach Reach
}

// Probe finds out which nodes a node answers. Calls at the same time share the result.
func (r *Recovery) Probe(n membership.Node) Reach {
	r.mu.Lock()
	p, runs := r.probes[n]
	if !runs {
		p = &probe{done: make(chan struct{})}
		r.probes[n] = p
	}
	r.mu.Unlock()
	if !runs {
		p.reach = r.probe(n)
		r.mu.Lock()
		delete(r.probes, n)
		r.mu.Unlock()
		close(p.done)
	}
	<-p.done
	return p.reach
}

func (r *Recovery) probe(n membership.Node) Reach {
	ctx, cancel := context.WithTimeout(r.node.Context, r.Step())
	defer cancel()
	errs := call.Each(append([]membership.Node{r.node.Self}, r.others(n)...), func(via membership.Node) error {
		return r.calls.Call(ctx, via, call.Reach, wire.Marshal(reachRequest{n}), nil)
	})
	switch slices.Index(errs, nil) {
	case -1:
		return Silent
	case 0:
		return Direct
	}
	return Indirect
}

// others returns the peers that take messages, without one.
func (r *Recovery) others(without membership.Node) []membership.Node {
	return slices.DeleteFunc(r.members.Reachable(), func(n membership.Node) bool { return n == without })
}

// serveReach handles call.Reach. The request is a node, which must answer.
func (r *Recovery) serveReach(ctx context.Context, _ membership.Node, request []byte, _ io.Writer) error {
	var q reachRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	return r.calls.Call(ctx, q.Node, call.Ping, nil, nil)
}

// Replace ends a wait with a new generation of the session that a silent owner has.
func (r *Recovery) Replace(w *migrator.Wait, name string, owner membership.Node) {
	rec := &store.Session{Key: format.ParseSession(name), Offline: time.Now()}
	r.table.Lock()
	old := r.table.Ownership(name)
	r.table.Unlock()
	rec.Subscriptions = r.subscriptions(cmp.Or(old.Node, owner), name) // this node may have no records of the owner
	user := store.ParseUser(rec.Key.Mountpoint, old.User)
	user.Principal = user.Principal.NameOnly() // routes do not say how the subscriptions were authorized
	rec.Username, rec.Expiry = cmp.Or(user.Encode(), store.UnknownUser), cmp.Or(old.Expiry, store.Forever)
	w.Replace(owner, rec, func() (uint64, table.Facts) {
		f := table.Facts{Connected: old.Connected, Expiry: old.Expiry, User: old.User, NotPresent: true, Without: owner,
			Lines: map[membership.Node]uint64{}}
		r.node.Log.Info("cluster: replacing a session because its node is unreachable; queued messages are delivered when that node is back",
			"client_id", rec.Key.ClientID, "node", r.node.NameOf(owner))
		r.node.Report(local.Event{Kind: local.SessionReplaced, Session: rec.Key})
		r.table.Publish()
		marks := r.table.Marks(r.node.Self)
		ctx, cancel := context.WithTimeout(r.node.Context, r.Step())
		defer cancel()
		var mu sync.Mutex
		call.Each(append(r.others(owner), r.node.Self), func(n membership.Node) error {
			return r.line(ctx, n, marks, false, func(line uint64) {
				mu.Lock()
				defer mu.Unlock()
				f.Lines[n] = line
			})
		})
		r.table.Lock()
		defer r.table.Unlock()
		f.Generation = r.table.Clock(time.Now())
		return max(old.Stamp.Epoch, r.table.Ownership(name).Stamp.Epoch) + table.GenerationStep, f
	})
}

// line asks a member for the number above which its messages follow the records up to marks. With flush it also waits
// until this node has acknowledged the member's earlier messages.
func (r *Recovery) line(ctx context.Context, n membership.Node, marks table.Marks, flush bool, f func(uint64)) error {
	return r.calls.Call(ctx, n, call.Line, wire.Marshal(lineRequest{marks, flush}), func(part []byte) error {
		var a lineAnswer
		err := wire.Unmarshal(part, &a)
		if err == nil {
			f(a.Line)
		}
		return err
	})
}

// catchUp fetches the records that some members have now. It returns the members that have not answered in time.
func (r *Recovery) catchUp(ctx context.Context, nodes []membership.Node) (silent []membership.Node) {
	ctx, cancel := context.WithTimeout(ctx, r.Step())
	defer cancel()
	errs := call.Each(nodes, func(n membership.Node) error {
		var a lineAnswer
		err := r.calls.Call(ctx, n, call.Line, wire.Marshal(lineRequest{}), func(part []byte) error {
			return wire.Unmarshal(part, &a)
		})
		return errors.Join(err, r.table.Await(ctx, n, a.Marks))
	})
	for i, err := range errs {
		if err != nil {
			silent = append(silent, nodes[i])
		}
	}
	return silent
}

// nodes returns all members.
func (r *Recovery) nodes() []membership.Node {
	return slices.AppendSeq([]membership.Node{r.node.Self}, maps.Keys(r.members.Peers()))
}

// Flush returns when a member has this node's records, and this node has acknowledged all that it has sent before.
func (r *Recovery) Flush(ctx context.Context, n membership.Node) error {
	return r.line(ctx, n, r.table.Marks(r.node.Self), true, func(uint64) {})
}

// serveLine handles call.Line.
func (r *Recovery) serveLine(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
	var q lineRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	if err := r.table.Await(ctx, from, q.Marks); err != nil {
		return err
	}
	_, err := w.Write(wire.Marshal(lineAnswer{Marks: r.table.Marks(r.nodes()...), Line: r.node.Line()}))
	if p := r.members.Peer(from); q.Flush && p != nil && err == nil {
		done := make(chan struct{})
		p.After(func() { close(done) })
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	return err
}

// index has the subscriptions of one node by session. The table has them in the order of their changes. The index is
// only built when a node has failed.
type index struct {
	node membership.Node
	upTo gossip.Seq
	used time.Time
	subs map[string][]mqtt.Subscription
}

// subscriptions returns those that a session has at a node.
func (r *Recovery) subscriptions(n membership.Node, name string) []mqtt.Subscription {
	r.indexing.Lock()
	defer r.indexing.Unlock()
	if upTo := r.table.Marks(n)[n]; r.index.node != n || r.index.upTo != upTo {
		r.index = index{node: n, upTo: upTo, subs: map[string][]mqtt.Subscription{}}
		r.table.Scan(n, table.Subscription, func(x gossip.Record) {
			if name, sub, ok := parseSubscription(x); ok {
				r.index.subs[name] = append(r.index.subs[name], sub)
			}
		})
	}
	r.index.used = time.Now()
	return slices.Clone(r.index.subs[name])
}

// parseSubscription reads a record of kind table.Subscription.
func parseSubscription(x gossip.Record) (name string, sub mqtt.Subscription, ok bool) {
	i := strings.LastIndexByte(x.Key, 0)
	r := format.Read(x.Value)
	sub = r.Subscription()
	var err error
	sub.ShareName, sub.Filter, err = topic.Split(x.Key[i+1:])
	return x.Key[:max(i, 0)], sub, err == nil && i >= 0
}

// Sweep frees the index if it has not been used for a minute.
func (r *Recovery) Sweep(now time.Time) {
	if r.indexing.TryLock() {
		defer r.indexing.Unlock()
		if now.Sub(r.index.used) > time.Minute {
			r.index = index{}
		}
	}
}
