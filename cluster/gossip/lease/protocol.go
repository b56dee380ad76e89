package lease

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// position says how much a node knows. The revision is part of it because a node ignores the logs of unknown members.
type position struct {
	revision int64
	marks    table.Marks
}

// message is the encoded form of a request, and of its answer.
type message struct {
	Op          byte        `cbor:"1,keyasint,omitempty"`
	TermMillis  int64       `cbor:"2,keyasint,omitempty"`
	Revision    int64       `cbor:"3,keyasint,omitempty"`
	Marks       table.Marks `cbor:"4,keyasint,omitempty"`
	Have        uint64      `cbor:"5,keyasint,omitempty"`
	Incarnation uint32      `cbor:"6,keyasint,omitempty"`
}

func (q request) marshal() []byte {
	return wire.Marshal(message{q.op, q.term.Milliseconds(), q.at.revision, q.at.marks, q.have, q.incarnation})
}

func parseRequest(b []byte) (request, error) {
	var m message
	err := wire.Unmarshal(b, &m)
	return request{m.Op, time.Duration(m.TermMillis) * time.Millisecond, position{m.Revision, m.Marks}, m.Have, m.Incarnation}, err
}

// Operations. Values are part of the protocol.
const (
	opGrant   byte = iota + 1 // grant a lease for the term
	opPublish                 // put the latest subscriptions into the table
	opConfirm                 // reach and store the position
	opRevoke                  // opConfirm, then revoke the grants that were made before
)

// request is the body of a call.Lease. The answer is the position of the node. Every node asks every other one, so the
// answer omits the marks, one for each member, unless the caller needs them.
type request struct {
	op   byte
	term time.Duration // requested, or granted
	at   position
	have uint64 // the caller's table.Table.Fingerprint; 0 = unknown
	// incarnation is that of the caller of opGrant. In an answer it is 0, unless an earlier incarnation of the answering node
	// may still hold a lease. A confirmation is then valid only for the one that is named.
	incarnation uint32
}

var (
	errNotLeader = errors.New("a quorum of its replicas does not follow it")
	errNoVoter   = errors.New("it is still joining, or has left")
)

// call sends a request to a node, which may be this one.
func (l *Lease) call(ctx context.Context, to membership.Node, q request) (a request, err error) {
	err = l.calls.Call(ctx, to, call.Lease, q.marshal(), func(answer []byte) (err error) {
		a, err = parseRequest(answer)
		return err
	})
	return a, err
}

// serve is the call.Handler for a request.
func (l *Lease) serve(ctx context.Context, from membership.Node, body []byte, w io.Writer) error {
	q, err := parseRequest(body)
	if err != nil {
		return err
	}
	var a request
	switch q.op {
	case opGrant:
		a.term, err = l.grant(holder{from, q.incarnation}, q.term)
	case opPublish:
		l.table.Publish()
	case opConfirm:
		err = l.confirm(ctx, from, q.at)
	case opRevoke:
		if err = l.confirm(ctx, from, q.at); err == nil {
			err = l.revoke(ctx, q.at)
		}
	default:
		err = format.ErrMalformed
	}
	if err == nil {
		a.at = l.answer(q)
		if l.overlaps() {
			a.incarnation = l.node.Incarnation
		}
		_, err = w.Write(a.marshal())
	}
	return err
}

// grant records a grant, and returns its term. The position must be read afterwards: a grant that revoke misses then has
// its subscriptions.
func (l *Lease) grant(to holder, term time.Duration) (time.Duration, error) {
	if _, member := l.node.Directory.View().Member(l.node.Self); !member || l.Uninformed() {
		return 0, errNoVoter
	}
	term = min(term, cmp.Or(l.term, term), l.tenure())
	if term <= 0 {
		return 0, errNotLeader
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if expiry := time.Now().Add(withDrift(term)); expiry.After(l.granted[to]) {
		l.granted[to] = expiry
	}
	return term, nil
}

// withDrift returns the time after which a term has ended also on a slower clock.
func withDrift(term time.Duration) time.Duration { return term + term/16 }

// confirm returns when this node has reached and stored a position of the node from.
func (l *Lease) confirm(ctx context.Context, from membership.Node, at position) error {
	if err := l.reach(ctx, from, at); err != nil {
		return err
	}
	return l.table.Sync(ctx)
}

// answer returns this node's position for a request. It has no marks if the caller has just sent its own, or had exactly
// this node's when it asked.
func (l *Lease) answer(q request) position {
	l.table.Lock()
	defer l.table.Unlock()
	if q.op == opConfirm || q.op == opRevoke || q.have != 0 && q.have == l.table.Fingerprint() {
		return position{revision: l.members.View().Revision}
	}
	return l.positionLocked()
}

// fingerprint returns the value of request.have.
func (l *Lease) fingerprint() uint64 {
	l.table.Lock()
	defer l.table.Unlock()
	return l.table.Fingerprint()
}

// position returns this node's position in the logs of all members.
func (l *Lease) position() position {
	l.table.Lock()
	defer l.table.Unlock()
	return l.positionLocked()
}

func (l *Lease) positionLocked() position {
	v := l.members.View()
	at := position{revision: v.Revision, marks: table.Marks{}}
	for _, m := range v.Members {
		at.marks[m.ID] = l.table.Have(gossip.Log{Node: m.ID, Durable: true})
	}
	return at
}

// reach waits until the router of this node has the routes up to a position of the node from. Missing records are
// usually on their way, so it requests them only after a pause.
func (l *Lease) reach(ctx context.Context, from membership.Node, at position) error {
	const fetchAfter = 32 * time.Millisecond
	for fetch := false; ctx.Err() == nil; fetch = true {
		attempt, cancel := context.WithTimeout(ctx, fetchAfter)
		err := l.table.Until(attempt, func() bool {
			reached := l.reached(from, at, fetch)
			fetch = false
			return reached
		})
		cancel()
		if err == nil {
			return nil
		}
	}
	return ErrNoQuorum
}

// reached reports whether this node is at a position. With fetch, it requests what is missing. Called with the table's lock held.
func (l *Lease) reached(from membership.Node, at position, fetch bool) bool {
	if l.members.View().Revision < at.revision {
		return false
	}
	complete := true
	for n, upTo := range at.marks {
		log := gossip.Log{Node: n, Durable: true}
		if !l.table.Keeps(n) || l.table.Have(log) >= upTo {
			continue
		}
		complete = false
		if fetch {
			l.table.Fetch(time.Now(), from, log, upTo)
			l.node.Wake()
		}
	}
	return complete
}
