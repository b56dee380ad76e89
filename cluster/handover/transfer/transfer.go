package transfer

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Kind says what a queue is. Values are part of the protocol.
type Kind byte

// The kinds, with the package that holds each.
const (
	Backlog Kind = iota // migrator
	Outbox              // spools
	kinds
)

// Request is the request of call.Page. The answer is a Page.
type Request struct {
	Kind Kind   `cbor:"1,keyasint,omitempty"`
	ID   uint64 `cbor:"2,keyasint,omitempty"` // of the queue
	// The caller has committed the entries up to After, and wants the next page of those up to UpTo. If both are equal, it only confirms.
	After uint64 `cbor:"3,keyasint,omitempty"`
	UpTo  uint64 `cbor:"4,keyasint,omitempty"`
}

// Holder answers the requests for one kind of queue, concurrently. It deletes the entries up to q.After, waits for that commit, and
// returns the next page. If there are no further entries, or it does not know the queue, it returns an empty one through q.UpTo.
type Holder func(from membership.Node, q Request) (*Page, error)

// pagesPerLane is how many pages this node fetches in one Lane at a time.
const pagesPerLane = 4

// Transfers are the transfers to and from this node. Safe for concurrent use.
type Transfers struct {
	node      *local.Node
	calls     *call.Calls
	linked    func(membership.Node) bool
	holders   [kinds]Holder
	turns     Turns
	sending   fair.Gate  // its pool also has the pages that are received
	receiving fair.Slots // of large pages
}

// New returns Transfers without holders. linked reports whether a link to another node is open.
func New(n *local.Node, calls *call.Calls, linked func(membership.Node) bool) *Transfers {
	t := &Transfers{node: n, calls: calls, linked: linked}
	calls.Handle(call.Page, t.serve)
	return t
}

// Hold sets the holder of a kind. It is called before links open.
func (t *Transfers) Hold(k Kind, h Holder) { t.holders[k] = h }

var (
	errKind      = errors.New("the request is for an unknown kind of queue")
	errOtherPage = errors.New("the node has answered with another part of the queue")
)

func (t *Transfers) serve(_ context.Context, from membership.Node, request []byte, w io.Writer) error {
	var q Request
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	if q.Kind >= kinds || t.holders[q.Kind] == nil {
		return errKind
	}
	p, err := t.holders[q.Kind](from, q)
	if err == nil {
		defer p.Release()
		_, err = w.Write(wire.Marshal(p))
	}
	return err
}

// Fetch waits for its turn in a lane, requests a page from that node, which may be this one, and passes it to commit. It returns the
// error of commit, or that of call.Calls.Call.
func (t *Transfers) Fetch(ctx context.Context, from Lane, q Request, commit func(*Page) error) error {
	defer t.turns.Await(from, pagesPerLane)()
	if from.Node != t.node.Self && !t.linked(from.Node) {
		return call.ErrNoLink
	}
	in := t.incoming(from)
	defer in.reset()
	if err := t.calls.CallInPieces(ctx, from.Node, call.Page, wire.Marshal(q), func(piece []byte, _ bool) error { return in.add(ctx, piece) }); err != nil {
		return err
	}
	var p Page
	if err := wire.Unmarshal(in.data, &p); err != nil {
		return err
	}
	if p.Through > q.UpTo || p.Through <= q.After && p.Through != q.UpTo {
		return errOtherPage
	}
	return commit(&p)
}

// Lane stands for the queues of one mountpoint at a node. Each has its own limits, so no tenant waits for the sessions of another.
// All spools of a node share one lane.
type Lane struct {
	Node       membership.Node
	Mountpoint string
}

// Turns limit how many pages are in memory for each Lane. The zero value is ready. Safe for concurrent use; its lock is a leaf.
type Turns struct {
	mu    sync.Mutex
	lanes map[Lane]chan struct{}
}

// Await waits until fewer than limit turns run in a lane. limit must always be the same. The caller calls end when it has stored its data.
func (t *Turns) Await(l Lane, limit int) (end func()) {
	t.mu.Lock()
	if t.lanes == nil {
		t.lanes = map[Lane]chan struct{}{}
	}
	turns := t.lanes[l]
	if turns == nil {
		turns = make(chan struct{}, limit)
		t.lanes[l] = turns
	}
	t.mu.Unlock()
	turns <- struct{}{}
	return func() { <-turns }
}
